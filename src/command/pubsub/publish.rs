//! PUBLISH and SPUBLISH.

use super::{ALWAYS, BASE, SHARD_CHANNEL};
use crate::table::{ChannelSpec, Command, Flags, KeyPositions};
use crate::{Call, CommandError};
use headcount_node::{Space, is_sentinel_event};

const RESERVED: CommandError =
    CommandError::fixed("ERR this channel is reserved for the events of Sentinel");

pub(crate) const PUBLISH: Command = Command {
    name: "publish",
    arity: 3,
    flags: ALWAYS.or(Flags::FAST).or(Flags::MAY_WRITE),
    summary: "Sends a message to the subscribers of a channel.",
    complexity: "O(N+M) for N subscribers of the channel and M subscribed patterns",
    syntax: "channel message",
    channels: Some(ChannelSpec { place: KeyPositions::FIRST, are_patterns: false }),
    run: |call| publish(call, Space::Channels),
    ..BASE
};

pub(crate) const SPUBLISH: Command = Command {
    name: "spublish",
    arity: 3,
    flags: ALWAYS.or(Flags::FAST).or(Flags::MAY_WRITE),
    keys: &[SHARD_CHANNEL],
    since: "7.0.0",
    summary: "Sends a message to the subscribers of a shard channel.",
    complexity: "O(N) for N subscribers of the channel",
    syntax: "shardchannel message",
    channels: Some(ChannelSpec { place: KeyPositions::FIRST, are_patterns: false }),
    run: |call| publish(call, Space::ShardChannels),
    ..BASE
};

/// Replies with the number of receivers on this node, as a node of a Redis cluster does, or on
/// all nodes under `single-server-view`.
fn publish(call: &mut Call<'_, '_>, space: Space) -> Result<(), CommandError> {
    if is_sentinel_event(&call.args[1]) {
        return Err(RESERVED);
    }
    let heard = call.node.publish(space, &call.args[1], &call.args[2]);
    call.reply.integer(heard as i64);
    Ok(())
}
