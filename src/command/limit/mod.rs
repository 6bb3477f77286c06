//! Rate limits, quotas and slots.

mod options;
mod take;
mod throttle;

use super::table::{Command, CommandGroup, Flags, KeyPositions, KeySpec, Route};
use crate::table::class::ClassRule;

/// These commands check the memory themselves, so that clients can query limits and release
/// reservations, even if none is left.
const WRITE: Flags = Flags::WRITE;

const BASE: Command =
    Command { group: CommandGroup::Limit, since: "headcount 0.1", ..Command::routed(Route::ByKey) };

pub(crate) const ROWS: &[Command] = &[
    Command {
        name: "limit",
        class: ClassRule::LIMIT,
        arity: -4,
        flags: WRITE.or(Flags::FAST),
        keys: &[KeySpec::first(&["RW", "access", "update"])],
        summary: "Takes an amount from a limit, if no more than the maximum is in use afterwards. It \
                  counts for the given number of seconds.",
        complexity: "O(log N) for N names that hold something; O(N) on a linearizable key",
        syntax: "key maximum seconds [BY amount] [ID name] [FORCE]",
        linearizable: Some(take::linearizable),
        run: take::limit,
        ..BASE
    },
    Command {
        name: "mlimit",
        class: ClassRule::LIMIT,
        arity: -6,
        flags: WRITE.or(Flags::FAST).or(Flags::MOVABLEKEYS),
        keys: &[KeySpec {
            place: KeyPositions::Counted { at: 1, step: 4 },
            access: &["RW", "access", "update"],
        }],
        summary: "Takes amounts from several limits, or from none of them.",
        complexity: "That of LIMIT for each limit.",
        syntax: "numkeys key maximum seconds amount [key maximum seconds amount ...] [ID name] \
                 [FORCE]",
        linearizable: Some(take::linearizable_mlimit),
        run: take::mlimit,
        ..BASE
    },
    Command {
        name: "cl.throttle",
        class: ClassRule::LIMIT,
        arity: -5,
        flags: WRITE.or(Flags::FAST),
        keys: &[KeySpec::first(&["RW", "access", "update"])],
        summary: "Limits a rate with bursts, by the generic cell rate algorithm, as the module \
                  redis-cell does.",
        complexity: "O(1)",
        syntax: "key max-burst count period [quantity]",
        linearizable: Some(throttle::linearizable),
        run: throttle::throttle,
        ..BASE
    },
];
