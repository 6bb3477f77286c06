//! Pub/sub commands: SUBSCRIBE and its variants, PUBLISH, and PUBSUB.

mod publish;
mod report;
mod subscribe;

use super::table::{Command, CommandGroup, Flags, KeyPositions, KeySpec, Route};

pub(crate) const ROWS: &[Command] = &[
    subscribe::PSUBSCRIBE,
    publish::PUBLISH,
    report::PUBSUB,
    subscribe::PUNSUBSCRIBE,
    publish::SPUBLISH,
    subscribe::SSUBSCRIBE,
    subscribe::SUBSCRIBE,
    subscribe::SUNSUBSCRIBE,
    subscribe::UNSUBSCRIBE,
];

/// Defaults for the rows of this family.
const BASE: Command = Command {
    arity: 2,
    flags: ALWAYS,
    group: CommandGroup::PubSub,
    since: "2.0.0",
    ..Command::routed(Route::Local)
};

const ALWAYS: Flags = Flags::PUBSUB.or(Flags::LOADING).or(Flags::STALE);

const EVERY: KeyPositions = KeyPositions::Range { first: 1, last: -1, step: 1 };

/// Shard channels are at the position of a key so that cluster clients can route the request, but
/// they are not keys.
const SHARD_CHANNEL: KeySpec = KeySpec::first(&["not_key"]);
const SHARD_CHANNELS: KeySpec = KeySpec { place: EVERY, access: &["not_key"] };
