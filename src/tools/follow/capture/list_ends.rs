//! Captures what a command does at the ends of lists.

use crate::follow::external_writes::{ExternalWrites, SourceKey};
use headcount_base::number::{parse_i64, parse_u64};
use headcount_command::Args;
use headcount_store::ListView;

/// Elements that a command pops from a list, the outermost first.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct PoppedElements {
    left: Vec<Vec<u8>>,
    right: Vec<Vec<u8>>,
}

impl PoppedElements {
    /// Returns what a command that has not run yet will pop from the list `key`.
    pub(crate) fn by(
        name: &str,
        args: Args<'_>,
        key: &[u8],
        list: &ListView<'_>,
    ) -> PoppedElements {
        let len = list.len();
        let (left, right) = match name {
            "lpop" | "rpop" => {
                let count = args.get(2).map_or(Some(1), parse_u64);
                let count = count.and_then(|count| usize::try_from(count).ok()).unwrap_or(0);
                side(name == "lpop", count)
            }
            "ltrim" => trimmed(args, len),
            _ if args.get(1) != Some(key) => (0, 0),
            "lmove" | "blmove" => {
                side(args.get(3).is_some_and(|end| end.eq_ignore_ascii_case(b"left")), 1)
            }
            "rpoplpush" | "brpoplpush" => (0, 1),
            _ => (0, 0),
        };
        let (left, right) = (left.min(len), right.min(len));
        PoppedElements {
            left: list.range(0..left).map(<[u8]>::to_vec).collect(),
            right: list.range(len - right..len).rev().map(<[u8]>::to_vec).collect(),
        }
    }

    /// Adds what the command has popped from the list and pushed to it.
    pub(crate) fn record(
        &self,
        name: &str,
        args: Args<'_>,
        key: SourceKey<'_>,
        list: &ListView<'_>,
        writes: &mut ExternalWrites<'_>,
    ) {
        for (change, texts) in [("lpop", &self.left), ("rpop", &self.right)] {
            writes.chunks(key, change, texts);
        }
        let is_target = args.get(2) == Some(key.name);
        let end =
            |word: Option<&[u8]>| match word.is_some_and(|end| end.eq_ignore_ascii_case(b"left")) {
                true => "lpush",
                false => "rpush",
            };
        let moved = match name {
            "lpush" | "lpushx" => return writes.chunks(key, "lpush", &pushed(args)),
            "rpush" | "rpushx" => return writes.chunks(key, "rpush", &pushed(args)),
            "lmove" | "blmove" if is_target => end(args.get(4)),
            "rpoplpush" | "brpoplpush" if is_target => "lpush",
            _ => return,
        };
        let index = if moved == "lpush" { 0 } else { list.len().saturating_sub(1) };
        if let Some(text) = list.get(index) {
            writes.change(key, moved, &[text]);
        }
    }
}

fn pushed(args: Args<'_>) -> Vec<&[u8]> {
    args.from(2).iter().collect()
}

fn side(is_left: bool, count: usize) -> (usize, usize) {
    if is_left { (count, 0) } else { (0, count) }
}

/// Returns how many elements LTRIM removes on the left and on the right.
fn trimmed(args: Args<'_>, len: usize) -> (usize, usize) {
    let signed = i64::try_from(len).unwrap_or(i64::MAX);
    let index = |at: usize| {
        let index = args.get(at).and_then(parse_i64).unwrap_or(0);
        if index < 0 { index.saturating_add(signed) } else { index }
    };
    let (first, last) = (index(2).clamp(0, signed), index(3).min(signed - 1));
    if first > last {
        return (len, 0);
    }
    let count = |number: i64| usize::try_from(number).unwrap_or(0);
    (count(first), count(signed - 1 - last))
}

#[cfg(test)]
mod tests {
    use super::*;
    use headcount_resp::Words;

    #[test]
    fn what_is_trimmed() {
        for (command, expected) in [
            ("LTRIM l 0 -1", (0, 0)),
            ("LTRIM l 1 -2", (1, 1)),
            ("LTRIM l 0 2", (0, 7)),
            ("LTRIM l -3 99", (7, 0)),
            ("LTRIM l 5 1", (10, 0)),
            ("LTRIM l 20 30", (10, 0)),
        ] {
            let words = Words::new(command.split(' ').map(str::as_bytes));
            assert_eq!(trimmed(Args::of(&words), 10), expected, "{command}");
        }
    }
}
