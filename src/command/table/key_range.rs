//! The keys of a command as a single range, for clients that do not support key specs.

use crate::table::{Command, KeyPositions};

/// Returns the first key, the last one (negative counts from the end) and the step, or zeros if no
/// range describes the keys. Adjacent specs form a single range, as in Redis.
pub fn key_range(command: &Command) -> [i16; 3] {
    let mut whole: Option<[i16; 3]> = None;
    for spec in command.keys {
        let KeyPositions::Range { first, last, step } = spec.place else { continue };
        whole = match whole {
            None => Some([first, last, step]),
            // The next spec starts where this one ends, as in SMOVE, RENAME and SINTERSTORE.
            Some([start, end, step]) if end >= 0 && first == end + 1 => Some([start, last, step]),
            whole => whole,
        };
    }
    whole.unwrap_or_default()
}
