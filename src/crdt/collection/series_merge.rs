//! Merges a member that has nothing to be merged with: a new element or entry, or the next write of
//! a stream's ledger. Nearly all members in the deltas of lists and streams are of that kind.

use super::{Collection, Index, Member, Series, Value};

impl<V: Value> Collection<V> {
    /// Has the result of [`Collection::merge_states`], with one search and no copy of the member.
    /// Returns false, and changes no member, if that function is needed.
    #[inline]
    pub(super) fn merge_into_series(&mut self, name: &[u8], theirs: &Member<V>) -> bool {
        let Collection { series, index, tracking, tombstones, reset_vector, .. } = self;
        let is_merged = V::Series::takes(name)
            && theirs.is_live()
            && theirs.only_tag().is_some_and(|tag| !reset_vector.includes(tag))
            && tombstones.get(name).is_none()
            && series.put_later(name, theirs, |earlier| {
                index.remove_member(name, &earlier.value);
                tracking.iter_mut().for_each(|it| it.remove_member(name, earlier));
            });
        if is_merged {
            index.add_member(name, &theirs.value);
            tracking.iter_mut().for_each(|it| it.add_member(name, theirs));
        }
        is_merged
    }
}

#[cfg(test)]
mod tests {
    use crate::{EntryId, GcCycle, Member, PartName, Stream, StreamPart, Tombstones};
    use headcount_base::{Replica, Stamp, Tag};
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn the_result_is_that_of_the_general_merge(
            steps in prop::collection::vec((0..12u32, 1..3u32, 1..20u64, 0..8u8), 1..60),
        ) {
            let [mut short, mut general]: [Stream; 2] = Default::default();
            short.track(Tombstones::KEEP);
            general.track(Tombstones::KEEP);
            for (number, node, at_ms, kind) in steps {
                let name = match number {
                    0..3 => PartName::Ledger { node: number },
                    ms => PartName::Entry(EntryId { ms: ms.into(), seq: 0 }),
                };
                let (name, tag) =
                    (name.to_name(), Tag::new(Stamp::at_ms(at_ms), Replica { node, epoch: 1 }));
                let mut theirs = Member::written(tag, StreamPart::new(tag, &[at_ms as u8; 5]));
                if kind == 0 {
                    theirs.remove();
                }
                short.merge_member(&name, &theirs, GcCycle(1));
                general.merge_states(&name, &theirs, GcCycle(1));
                prop_assert!(short == general);
                prop_assert_eq!(short.digest(), general.digest_from_scratch());
                prop_assert_eq!(short.ledger(), general.ledger());
                prop_assert_eq!(short.length_of(tag.replica), general.length_of(tag.replica));
            }
        }
    }
}
