//! SUBSCRIBE, UNSUBSCRIBE, and their variants for patterns and shard channels.
//!
//! Each name is confirmed by a separate push message, which is sent even if CLIENT REPLY suppresses
//! replies.

use super::{ALWAYS, BASE, EVERY, SHARD_CHANNELS};
use crate::table::{ChannelSpec, Command, Flags};
use crate::{Call, CommandError};
use headcount_node::Space;

const OF_N: &str = "O(N) for N given channels";
const FLAGS: Flags = ALWAYS.or(Flags::NOSCRIPT).or(Flags::PUSHES);

pub(crate) const SUBSCRIBE: Command = Command {
    name: "subscribe",
    arity: -2,
    flags: FLAGS,
    summary: "Makes this connection receive the messages of channels.",
    complexity: OF_N,
    syntax: "channel [channel ...]",
    channels: Some(ChannelSpec { place: EVERY, are_patterns: false }),
    run: |call| subscribe(call, Space::Channels),
    ..BASE
};

pub(crate) const PSUBSCRIBE: Command = Command {
    name: "psubscribe",
    summary: "Makes this connection receive the messages of all channels whose names fit glob \
              patterns.",
    complexity: "O(N) for N given patterns",
    syntax: "pattern [pattern ...]",
    channels: Some(ChannelSpec { place: EVERY, are_patterns: true }),
    run: |call| subscribe(call, Space::Patterns),
    ..SUBSCRIBE
};

pub(crate) const SSUBSCRIBE: Command = Command {
    name: "ssubscribe",
    keys: &[SHARD_CHANNELS],
    since: "7.0.0",
    summary: "Makes this connection receive the messages of shard channels.",
    complexity: "O(N) for N given channels",
    syntax: "shardchannel [shardchannel ...]",
    run: |call| subscribe(call, Space::ShardChannels),
    ..SUBSCRIBE
};

pub(crate) const UNSUBSCRIBE: Command = Command {
    name: "unsubscribe",
    arity: -1,
    flags: FLAGS,
    summary: "Ends subscriptions to the given channels, or to all.",
    complexity: "O(N) for N channels",
    syntax: "[channel [channel ...]]",
    run: |call| unsubscribe(call, Space::Channels),
    ..BASE
};

pub(crate) const PUNSUBSCRIBE: Command = Command {
    name: "punsubscribe",
    summary: "Ends subscriptions to the given patterns, or to all.",
    complexity: "O(N) for N patterns",
    syntax: "[pattern [pattern ...]]",
    run: |call| unsubscribe(call, Space::Patterns),
    ..UNSUBSCRIBE
};

pub(crate) const SUNSUBSCRIBE: Command = Command {
    name: "sunsubscribe",
    keys: &[SHARD_CHANNELS],
    since: "7.0.0",
    summary: "Ends subscriptions to the given shard channels, or to all.",
    complexity: "O(N) for N channels",
    syntax: "[shardchannel [shardchannel ...]]",
    run: |call| unsubscribe(call, Space::ShardChannels),
    ..UNSUBSCRIBE
};

fn subscribe(call: &mut Call<'_, '_>, space: Space) -> Result<(), CommandError> {
    for name in call.args.from(1).iter() {
        call.node.subscribe(space, name, &call.session.client);
        confirm(call, verb(space, true), Some(name), space);
    }
    Ok(())
}

/// Removes subscriptions, or all of them if the request names none.
fn unsubscribe(call: &mut Call<'_, '_>, space: Space) -> Result<(), CommandError> {
    let named: Vec<_> = match call.args.len() {
        1 => call.session.client.subscriptions().names(space),
        _ => call.args.from(1).iter().map(Into::into).collect(),
    };
    if named.is_empty() {
        confirm(call, verb(space, false), None, space);
    }
    for name in named {
        call.node.unsubscribe(space, &name, &call.session.client);
        call.write_queued_messages();
        confirm(call, verb(space, false), Some(&name), space);
    }
    Ok(())
}

fn verb(space: Space, begins: bool) -> &'static str {
    match (space, begins) {
        (Space::Channels, true) => "subscribe",
        (Space::Channels, false) => "unsubscribe",
        (Space::Patterns, true) => "psubscribe",
        (Space::Patterns, false) => "punsubscribe",
        (Space::ShardChannels, true) => "ssubscribe",
        (Space::ShardChannels, false) => "sunsubscribe",
    }
}

/// Writes a confirmation. Its final number counts channels and patterns together, but shard
/// channels separately.
fn confirm(call: &mut Call<'_, '_>, verb: &str, name: Option<&[u8]>, space: Space) {
    let subscriptions = call.session.client.subscriptions();
    let count = match space {
        Space::ShardChannels => subscriptions.count(space),
        _ => subscriptions.count(Space::Channels) + subscriptions.count(Space::Patterns),
    };
    call.session.modes.subscribed = !subscriptions.is_empty();
    let reply = &mut call.reply;
    reply.push(3);
    reply.bulk(verb.as_bytes());
    match name {
        Some(name) => reply.bulk(name),
        None => reply.null(),
    }
    reply.integer(count as i64);
}
