//! Replaces sorted sets and publishes the events.

use crate::shared::stored_deadlines::{self, KeptBy, StoredDeadlines};
use headcount_base::Name;
use headcount_store::{AnySet, EventClasses, KeyRef, Keys};

/// The result of a STORE command, copied from its sources.
pub(super) struct StoredMembers {
    scores: Vec<(Name, f64)>,
    deadlines: StoredDeadlines,
}

impl StoredMembers {
    pub(super) fn new(
        scores: Vec<(Name, f64)>,
        sources: &[Option<AnySet<'_>>],
        kept_by: KeptBy,
    ) -> StoredMembers {
        let names = scores.iter().map(|(name, _)| &name[..]);
        StoredMembers { deadlines: stored_deadlines::of(names, sources, kept_by), scores }
    }
}

/// Replaces the destination of a STORE command by these members, or deletes it if there are none.
/// Returns their number.
pub(super) fn store(
    keys: &mut Keys<'_>,
    event: &'static str,
    key: KeyRef<'_>,
    members: &StoredMembers,
) -> usize {
    // Missing sources publish `keymiss`, as for a reading command.
    keys.notify_missed(true);
    let timed = members.scores.iter().zip(members.deadlines.iter());
    // As in ZADD, -0 is replaced by 0.
    let timed = timed.map(|((name, score), at_ms)| (&name[..], score + 0.0, at_ms));
    let was_there = keys.replace_sorted(key, timed);
    match members.scores.is_empty() {
        true => keys.notify_deleted(was_there, key),
        false => keys.notify(EventClasses::SORTED_SET, event, key),
    }
    members.scores.len()
}
