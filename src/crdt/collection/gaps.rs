//! Causal gaps in a stream: dots that have arrived before earlier ones of the same replica.
//! Consumer groups wait for the missing entries, which they would otherwise skip.

use super::dots::Dot;
use super::member::Member;
use super::tracking::DotRange;
use super::{Collection, Value, compat};
use crate::GcCycle;
use headcount_base::Tag;
use std::borrow::Cow;

/// A causal gap: the latest dot of a replica of which earlier dots are missing.
#[derive(Clone, Copy, Debug)]
struct DotGap {
    latest: Tag,
    noticed: GcCycle,
}

#[derive(Clone, Debug, Default)]
pub(super) struct DotGaps(Vec<DotGap>);

impl DotGaps {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn heap_bytes(&self) -> usize {
        self.0.capacity() * size_of::<DotGap>()
    }

    fn note(&mut self, latest: Tag, noticed: GcCycle) {
        match self.0.iter_mut().find(|gap| gap.latest.replica == latest.replica) {
            Some(gap) => gap.latest = gap.latest.max(latest),
            None => self.0.push(DotGap { latest, noticed }),
        }
    }
}

impl<V: Value> Collection<V> {
    /// Records which gaps the state that was just merged has opened and closed. It had these
    /// `members`, and this `dot_range` if it was a delta.
    pub(super) fn note_gaps<'m>(
        &mut self,
        dot_range: Option<DotRange>,
        members: impl Iterator<Item = Cow<'m, Member<V>>>,
        now: GcCycle,
    ) {
        let Some(tracking) = &mut self.tracking else { return };
        // A node's deltas include the entries of its external writers, but no dot range for them.
        let sender = dot_range.map(|dot_range| dot_range.replica);
        let is_external =
            |writer| sender.is_some_and(|node| node != writer && node.reports(writer));
        for member in members.filter(|member| member.is_live()) {
            // A write that is only repeated is not a gap.
            let is_repeated = |dot: &Dot| compat::is_repeated(dot, member.dots());
            for dot in member.dots().iter().filter(|dot| dot.is_live() && !is_repeated(dot)) {
                if dot.stamp > tracking.seen(dot.replica) && !is_external(dot.replica) {
                    tracking.gaps.note(dot.tag(), now);
                }
            }
        }
        let mut gaps = std::mem::take(&mut tracking.gaps);
        gaps.0.retain(|gap| gap.latest.stamp > tracking.seen(gap.latest.replica));
        // A state that arrives in parts opens a gap for each of its writers, until the last part.
        gaps.0.shrink_to(2 * gaps.0.len());
        tracking.gaps = gaps;
    }

    /// For each replica with a gap that was noticed in the GC cycle `since` or later, returns the
    /// stamp up to which all of its dots are known.
    pub(crate) fn gaps_since(&self, since: GcCycle) -> impl Iterator<Item = Tag> {
        self.tracking.iter().flat_map(move |tracking| {
            let recent = tracking.gaps.0.iter().filter(move |gap| gap.noticed >= since);
            recent.map(|gap| Tag::new(tracking.seen(gap.latest.replica), gap.latest.replica))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Expiry;
    use crate::collection::dots::DotState;
    use headcount_base::{Replica, Stamp};

    /// The number of gaps after merging one member with these dots, whose replicas are new to the
    /// stream.
    fn gaps_after(dots: &[Dot]) -> usize {
        let entry = Member::new(dots.iter().copied().collect(), ());
        let mut collection = Collection::<()>::default();
        collection.tracking.get_or_insert_default();
        collection.note_gaps(None, [Cow::Owned(entry)].into_iter(), GcCycle(1));
        collection.gaps_since(GcCycle(1)).count()
    }

    #[test]
    fn a_write_that_an_earlier_release_repeats_leaves_no_gap() {
        let dot =
            |epoch| Dot::new(Replica { node: 1, epoch }, Stamp(5), DotState::Live(Expiry::NONE));
        assert_eq!(gaps_after(&[dot(2)]), 1);
        assert_eq!(gaps_after(&[dot(1).killed(), dot(2)]), 0);
    }

    #[test]
    fn closed_gaps_take_no_memory() {
        let dot =
            |node| Dot::new(Replica { node, epoch: 1 }, Stamp(5), DotState::Live(Expiry::NONE));
        let entries = (1..100).map(|node| Member::new([dot(node)].into_iter().collect(), ()));
        let mut collection = Collection::<()>::default();
        collection.tracking.get_or_insert_default();
        collection.note_gaps(None, entries.map(Cow::Owned), GcCycle(1));
        assert_eq!(collection.gaps_since(GcCycle(1)).count(), 99);
        let tracking = collection.tracking.get_or_insert_default();
        (1..100).for_each(|node| tracking.raise_seen(dot(node).replica, Stamp(5)));
        collection.note_gaps(None, std::iter::empty(), GcCycle(1));
        assert_eq!(collection.tracking.map(|it| it.gaps.heap_bytes()), Some(0));
    }
}
