//! List commands.

mod blocking;
mod edit;
mod pop;
mod position;
mod push;
mod read;
mod transfer;
mod transfer_many;

use super::table::common::{
    ADDS, GROW, GROW_FAST, LOOKS, MOVES, POPS, POPS_ALL, POPS_COUNTED, POPS_COUNTED_SECOND, READS,
    REMOVES, UPDATES, WRITE_FAST,
};
use super::table::{Command, CommandGroup, Flags, Route};
use super::{Call, CommandError};
use crate::table::class::ClassRule;
use headcount_store::{End, Missing};

const READ_FAST: Flags = Flags::READONLY.or(Flags::FAST);
const POP_MANY: Flags = Flags::WRITE.or(Flags::MOVABLEKEYS);

const BLOCKING_POP: Flags = Flags::WRITE.or(Flags::BLOCKING);
const BLOCKING_MOVE: Flags = GROW.or(Flags::BLOCKING);

const BASE: Command = Command { group: CommandGroup::List, ..Command::routed(Route::ByKey) };

pub(crate) const ROWS: &[Command] = &[
    Command {
        name: "lpush",
        class: ClassRule::UPDATE,
        arity: -3,
        flags: GROW_FAST,
        keys: ADDS,
        since: "1.0.0",
        summary: "Inserts elements at the head of a list, starting a new one if needed.",
        complexity: "O(N) for N given elements",
        syntax: "key element [element ...]",
        run: |call| push::push(call, End::Left, Missing::Create),
        ..BASE
    },
    Command {
        name: "rpush",
        class: ClassRule::UPDATE,
        arity: -3,
        flags: GROW_FAST,
        keys: ADDS,
        since: "1.0.0",
        summary: "Inserts elements at the tail of a list, starting a new one if needed.",
        complexity: "O(N) for N given elements",
        syntax: "key element [element ...]",
        run: |call| push::push(call, End::Right, Missing::Create),
        ..BASE
    },
    Command {
        name: "lpushx",
        arity: -3,
        flags: GROW_FAST,
        keys: ADDS,
        since: "2.2.0",
        summary: "Inserts elements at the head of an existing list.",
        complexity: "O(N) for N given elements",
        syntax: "key element [element ...]",
        run: |call| push::push(call, End::Left, Missing::Skip),
        ..BASE
    },
    Command {
        name: "rpushx",
        arity: -3,
        flags: GROW_FAST,
        keys: ADDS,
        since: "2.2.0",
        summary: "Inserts elements at the tail of an existing list.",
        complexity: "O(N) for N given elements",
        syntax: "key element [element ...]",
        run: |call| push::push(call, End::Right, Missing::Skip),
        ..BASE
    },
    Command {
        name: "lpop",
        arity: -2,
        flags: WRITE_FAST,
        keys: POPS,
        since: "1.0.0",
        summary: "Takes elements from the head of a list. The key disappears with its last \
                  element.",
        complexity: "O(N) for N elements in the reply",
        syntax: "key [count]",
        run: |call| pop::pop(call, "lpop", End::Left),
        ..BASE
    },
    Command {
        name: "rpop",
        arity: -2,
        flags: WRITE_FAST,
        keys: POPS,
        since: "1.0.0",
        summary: "Takes elements from the tail of a list. The key disappears with its last \
                  element.",
        complexity: "O(N) for N elements in the reply",
        syntax: "key [count]",
        run: |call| pop::pop(call, "rpop", End::Right),
        ..BASE
    },
    Command {
        name: "llen",
        arity: 2,
        flags: READ_FAST,
        keys: LOOKS,
        since: "1.0.0",
        summary: "Counts the elements of a list.",
        syntax: "key",
        run: read::llen,
        ..BASE
    },
    Command {
        name: "lrange",
        arity: 4,
        flags: Flags::READONLY,
        keys: READS,
        since: "1.0.0",
        summary: "Reads the part of a list between two positions.",
        complexity: "O(log(S)+N) for N of a list's S elements",
        syntax: "key start stop",
        run: read::lrange,
        ..BASE
    },
    Command {
        name: "lindex",
        arity: 3,
        flags: Flags::READONLY,
        keys: READS,
        since: "1.0.0",
        summary: "Reads the list element at a position.",
        complexity: "O(log(N)) for a list of N elements",
        syntax: "key index",
        run: read::lindex,
        ..BASE
    },
    Command {
        name: "lset",
        arity: 4,
        flags: GROW,
        keys: UPDATES,
        since: "1.0.0",
        summary: "Overwrites the list element at a position.",
        complexity: "O(log(N)) for a list of N elements",
        syntax: "key index element",
        run: edit::lset,
        ..BASE
    },
    Command {
        name: "linsert",
        arity: 5,
        flags: GROW,
        keys: ADDS,
        since: "2.2.0",
        summary: "Puts an element into a list next to the first one that equals the pivot.",
        complexity: "O(N) for N elements between the head and the pivot",
        syntax: "key <BEFORE | AFTER> pivot element",
        run: edit::linsert,
        ..BASE
    },
    Command {
        name: "lrem",
        class: ClassRule::UPDATE,
        arity: 4,
        flags: Flags::WRITE,
        keys: REMOVES,
        since: "1.0.0",
        summary: "Removes some or all occurrences of a value in a list. The key disappears with \
                  its last element.",
        complexity: "O(N+M) to remove M of a list's N elements",
        syntax: "key count element",
        run: edit::lrem,
        ..BASE
    },
    Command {
        name: "ltrim",
        class: ClassRule::UPDATE,
        arity: 4,
        flags: Flags::WRITE,
        keys: REMOVES,
        since: "1.0.0",
        summary: "Keeps only the part of a list between two positions. The key disappears with its \
                  last element.",
        complexity: "O(N) for N removed elements",
        syntax: "key start stop",
        run: edit::ltrim,
        ..BASE
    },
    Command {
        name: "lpos",
        arity: -3,
        flags: Flags::READONLY,
        keys: READS,
        since: "6.0.6",
        summary: "Finds the positions at which a list has a value.",
        complexity: "O(N) for N compared elements, which MAXLEN limits",
        syntax: "key element [RANK rank] [COUNT num-matches] [MAXLEN len]",
        run: position::lpos,
        ..BASE
    },
    Command {
        name: "lmove",
        arity: 5,
        flags: GROW,
        keys: MOVES,
        since: "6.2.0",
        summary: "Transfers an element from either end of a list to either end of another, and \
                  replies with it.",
        syntax: "source destination <LEFT | RIGHT> <LEFT | RIGHT>",
        run: transfer::lmove,
        ..BASE
    },
    transfer_many::LMOVEM,
    Command {
        name: "rpoplpush",
        arity: 3,
        flags: GROW,
        keys: MOVES,
        since: "1.2.0",
        summary: "Transfers the tail of a list to the head of another, and replies with it.",
        syntax: "source destination",
        run: |call| transfer::transfer(call, End::Right, End::Left),
        ..BASE
    },
    Command {
        name: "lmpop",
        arity: -4,
        flags: POP_MANY,
        keys: POPS_COUNTED,
        since: "7.0.0",
        summary: "Takes elements from the first of several lists that has any.",
        complexity: "O(N+M) for N given keys and M elements in the reply",
        syntax: "numkeys key [key ...] <LEFT | RIGHT> [COUNT count]",
        run: pop::lmpop,
        ..BASE
    },
    Command {
        name: "blpop",
        arity: -3,
        flags: BLOCKING_POP,
        keys: POPS_ALL,
        since: "2.0.0",
        summary: "Takes the head of the first of several lists that has one, and waits if all are \
                  empty.",
        complexity: "O(N) for N given keys",
        syntax: "key [key ...] timeout",
        run: |call| blocking::pop(call, End::Left),
        ..BASE
    },
    Command {
        name: "brpop",
        arity: -3,
        flags: BLOCKING_POP,
        keys: POPS_ALL,
        since: "2.0.0",
        summary: "Takes the tail of the first of several lists that has one, and waits if all are \
                  empty.",
        complexity: "O(N) for N given keys",
        syntax: "key [key ...] timeout",
        run: |call| blocking::pop(call, End::Right),
        ..BASE
    },
    Command {
        name: "blmove",
        arity: 6,
        flags: BLOCKING_MOVE,
        keys: MOVES,
        since: "6.2.0",
        summary: "LMOVE that waits while the source is empty.",
        syntax: "source destination <LEFT | RIGHT> <LEFT | RIGHT> timeout",
        run: blocking::blmove,
        ..BASE
    },
    Command {
        name: "brpoplpush",
        arity: 4,
        flags: BLOCKING_MOVE,
        keys: MOVES,
        since: "2.2.0",
        summary: "RPOPLPUSH that waits while the source is empty.",
        syntax: "source destination timeout",
        run: |call| blocking::transfer(call, End::Right, End::Left),
        ..BASE
    },
    Command {
        name: "blmpop",
        arity: -5,
        flags: POP_MANY.or(Flags::BLOCKING),
        keys: POPS_COUNTED_SECOND,
        since: "7.0.0",
        summary: "LMPOP that waits while all of the lists are empty.",
        complexity: "O(N+M) for N given keys and M elements in the reply",
        syntax: "timeout numkeys key [key ...] <LEFT | RIGHT> [COUNT count]",
        run: blocking::blmpop,
        ..BASE
    },
];

/// Parses LEFT or RIGHT.
fn end(word: &[u8]) -> Result<End, CommandError> {
    if word.eq_ignore_ascii_case(b"left") {
        Ok(End::Left)
    } else if word.eq_ignore_ascii_case(b"right") {
        Ok(End::Right)
    } else {
        Err(CommandError::SYNTAX)
    }
}

fn reply_count(call: &mut Call<'_, '_>, count: usize) {
    call.reply.integer(i64::try_from(count).unwrap_or(i64::MAX));
}

/// Converts an index, where negative ones count from the right. Returns `None` if it is out of
/// range.
fn resolve_index(index: i64, len: usize) -> Option<usize> {
    let index = match usize::try_from(index) {
        Ok(index) => index,
        Err(_) => len.checked_sub(usize::try_from(index.unsigned_abs()).ok()?)?,
    };
    (index < len).then_some(index)
}

/// Converts two indexes, the second one inclusive, to a range of elements.
fn resolve_range(start: i64, stop: i64, len: usize) -> std::ops::Range<usize> {
    let at = |index: i64| match usize::try_from(index) {
        Ok(index) => Some(index),
        Err(_) => len.checked_sub(usize::try_from(index.unsigned_abs()).unwrap_or(usize::MAX)),
    };
    let start = at(start).unwrap_or(0);
    let end = at(stop).map_or(0, |stop| stop.saturating_add(1)).min(len);
    if start < end { start..end } else { 0..0 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn indexes_count_from_both_ends() {
        assert_eq!(
            (resolve_index(0, 3), resolve_index(2, 3), resolve_index(3, 3)),
            (Some(0), Some(2), None)
        );
        assert_eq!(
            (resolve_index(-1, 3), resolve_index(-3, 3), resolve_index(-4, 3)),
            (Some(2), Some(0), None)
        );
        assert_eq!((resolve_index(i64::MIN, 3), resolve_index(0, 0)), (None, None));
        assert_eq!(
            (resolve_range(0, -1, 3), resolve_range(-2, -1, 3), resolve_range(-9, 9, 3)),
            (0..3, 1..3, 0..3)
        );
        assert_eq!(
            (resolve_range(1, 0, 3), resolve_range(3, 9, 3), resolve_range(0, -4, 3)),
            (0..0, 0..0, 0..0)
        );
        assert_eq!(resolve_range(i64::MIN, i64::MAX, 3), 0..3);
    }
}
