//! Replaces sorted sets and publishes the events.

use headcount_store::{EventClasses, KeyRef, Keys};

/// Replaces the destination of a STORE command by these members, or deletes it if there are none.
pub(super) fn store(
    keys: &mut Keys<'_>,
    event: &'static str,
    key: KeyRef<'_>,
    members: &[(Vec<u8>, f64)],
) {
    // Missing sources publish `keymiss`, as for a reading command.
    keys.notify_missed(true);
    let members_by_score = members.iter().map(|(name, score)| (&name[..], *score));
    // As in ZADD, -0 is replaced by 0.
    let members_by_score = members_by_score.map(|(name, score)| (name, score + 0.0));
    let was_there = keys.replace_sorted(key, members_by_score);
    match members.is_empty() {
        true => keys.notify_deleted(was_there, key),
        false => keys.notify(EventClasses::SORTED_SET, event, key),
    }
}
