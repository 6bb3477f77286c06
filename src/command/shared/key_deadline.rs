//! Sets the deadline of a key and publishes the event, for the generic and the string commands.

use headcount_store::{EventClasses, KeyRef, Keys};

/// Sets the deadline of a key, or removes it if `at_ms` is `None`. A deadline that has passed
/// deletes the key. Returns whether the key existed.
pub(crate) fn end_at(keys: &mut Keys<'_>, key: KeyRef<'_>, at_ms: Option<u64>) -> bool {
    // A deadline that has passed would lose to a concurrent renewal, and a deletion does not.
    let deletes = at_ms.is_some_and(|at_ms| at_ms <= keys.now_ms())
        && matches!(keys.kind(key), Ok(Some(kind)) if kind.rules().takes_deadline);
    let was_there = if deletes { keys.delete(key) } else { keys.set_deadline(key, at_ms) };
    if was_there {
        let event = match at_ms {
            None => "persist",
            Some(_) if deletes => "del",
            Some(_) => "expire",
        };
        keys.notify(EventClasses::GENERIC, event, key);
    }
    was_there
}
