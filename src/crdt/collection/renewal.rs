//! What a delta leaves out of a member that this node has written again, because peers get it from
//! other nodes or from an earlier delta.
//!
//! A member that many nodes write is sent with only the latest two additions of other nodes, and
//! their latest two changes of its deadline. The older dots come from their own writers, so a
//! heartbeat takes the same room on nine nodes as on three. The two are repeated so that a removal
//! also covers a heartbeat whose own network link is slow or broken. A removal carries all dots,
//! and so does a write whose deadline a concurrent write may override.
//!
//! A new deadline of a field is sent without a value of 64 bytes or more, unless the field has
//! increments.

use super::dots::{Dot, Dots};
use super::member::Member;
use super::recreation::CREATED_LATER;
use super::tracking::DotRange;
use super::{Structured, Value};
use headcount_base::{Stamp, Tag};
use std::collections::BTreeSet;

/// How many additions of other replicas a delta repeats, and how many of their deadlines. One of
/// them may be the receiver's own, so it takes two to get round a broken link.
pub(super) const REPEATED_DOTS: usize = 2;

/// The scores of other replicas that this node may have reset since its last delta.
#[derive(Clone, Debug, Default)]
pub(super) struct UnsentResets {
    /// The stamps of the scores that were live when this node wrote their members.
    pub(super) replaced: BTreeSet<Stamp>,
    /// Whether this node has also removed members.
    pub(super) has_removals: bool,
    /// Whether it has raised the reset vector of a hash or sorted set.
    pub(super) has_vector: bool,
}

impl UnsentResets {
    pub(super) const NONE: &UnsentResets =
        &UnsentResets { replaced: BTreeSet::new(), has_removals: false, has_vector: false };

    /// Whether a reset score belongs to the writer of this live dot, and is not among these. A
    /// removal would have killed the dot that came with the score.
    fn excludes(&self, base: Tag, dot: &Dot) -> bool {
        base.replica == dot.replica
            && (base.stamp == dot.stamp || !self.has_removals)
            && !self.replaced.contains(&base.stamp)
    }
}

impl DotRange {
    /// Returns what the delta needs of a member, unless that is all of it.
    #[inline]
    pub(super) fn renewal_of<V: Value>(
        &self,
        member: &Member<V>,
        resets: &UnsentResets,
    ) -> Option<Member<V>> {
        if let Some(written) = member.value.long_write()
            && let Some(renewal) = self.without_value(member, written)
        {
            return Some(renewal);
        }
        let has_many = V::STAMPS_DEADLINES && member.dots().len() > 1 + REPEATED_DOTS;
        has_many.then(|| self.without_old_dots(member, resets))?
    }

    /// Whether this range has a dot of the member. It says nothing of this node's external writers,
    /// so a member that they have written never counts.
    fn renews<V: Value>(&self, member: &Member<V>) -> bool {
        let mut reported = member.dots().iter().filter(|dot| self.replica.reports(dot.replica));
        reported.clone().any(|dot| dot.stamp > self.since)
            && reported.all(|dot| self.replica.has_written_as(dot.replica))
    }

    /// Leaves out the additions of others, and a long value that was `written` before.
    fn without_value<V: Value>(&self, member: &Member<V>, written: Tag) -> Option<Member<V>> {
        let dots = member.dots().iter().copied();
        let is_sent = match written.replica == self.replica {
            true => written.stamp <= self.since,
            false => dots.clone().any(|dot| dot.replica == written.replica),
        };
        let changed = dots.filter(|dot| dot.replica == self.replica || !dot.is_addition());
        (is_sent && self.renews(member)).then(|| Member::new(changed.collect(), V::default()))
    }

    /// Leaves out all but the latest writes of other replicas, unless the deadline depends on more.
    fn without_old_dots<V: Value>(
        &self,
        member: &Member<V>,
        resets: &UnsentResets,
    ) -> Option<Member<V>> {
        member.undisputed().filter(|_| self.renews(member))?;
        let (mut old, mut kept): (Vec<Dot>, Vec<Dot>) = member.dots().iter().partition(|dot| {
            dot.is_write()
                && dot.replica != CREATED_LATER
                && !self.replica.has_written_as(dot.replica)
        });
        old.sort_unstable_by_key(|dot| std::cmp::Reverse(dot.tag()));
        for is_addition in [true, false] {
            let latest = old.extract_if(.., |dot| dot.is_addition() == is_addition);
            kept.extend(latest.take(REPEATED_DOTS));
        }
        kept.sort_unstable_by_key(|dot| dot.replica);
        let mut value = member.value.clone();
        // An amendment resets scores, too, and does not record which.
        if !member.is_recreated() {
            value.drop_reset_bases(&|base| old.iter().any(|dot| resets.excludes(base, dot)));
        }
        Some(Member::new(Dots::from_vec(kept), value))
    }
}
