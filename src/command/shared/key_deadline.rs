//! Sets the deadline of a key and publishes the event, for the generic and the string commands.

use headcount_store::{EventClasses, KeyRef, Keys};

/// Sets the deadline of a key, or removes it if `at_ms` is `None`. A deadline that has passed
/// deletes the key. Returns whether the key existed.
pub(crate) fn end_at(keys: &mut Keys<'_>, key: KeyRef<'_>, at_ms: Option<u64>) -> bool {
    let was_there = keys.set_deadline(key, at_ms);
    if was_there {
        let event = match at_ms {
            None => "persist",
            Some(at_ms) if at_ms <= keys.now_ms() => "del",
            Some(_) => "expire",
        };
        keys.notify(EventClasses::GENERIC, event, key);
    }
    was_there
}
