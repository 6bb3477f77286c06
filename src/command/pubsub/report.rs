//! PUBSUB: lists channels and counts subscribers.

use super::{ALWAYS, BASE};
use crate::table::help;
use crate::table::{Command, CommandGroup, Flags};
use crate::{Call, CommandError, subcommand_refused};
use headcount_base::glob;
use headcount_node::Space;

pub(crate) const PUBSUB: Command = Command {
    name: "pubsub",
    arity: -2,
    flags: Flags::NONE,
    since: "2.8.0",
    summary: "Commands that report on channels and subscriptions.",
    complexity: "See each subcommand",
    subcommands: &[CHANNELS, HELP, NUMPAT, NUMSUB, SHARDCHANNELS, SHARDNUMSUB],
    ..BASE
};

const CHANNELS: Command = Command {
    name: "channels",
    arity: -2,
    flags: ALWAYS,
    since: "2.8.0",
    summary: "Lists the channels that have subscribers.",
    complexity: "O(N) for N channels with subscribers, if names and pattern are short",
    syntax: "[pattern]",
    run: |call| channels(call, Space::Channels),
    ..BASE
};

const SHARDCHANNELS: Command = Command {
    name: "shardchannels",
    since: "7.0.0",
    summary: "Lists the shard channels that have subscribers.",
    complexity: "O(N) for N shard channels with subscribers, if names and pattern are short",
    run: |call| channels(call, Space::ShardChannels),
    ..CHANNELS
};

const NUMSUB: Command = Command {
    name: "numsub",
    arity: -2,
    flags: ALWAYS,
    since: "2.8.0",
    summary: "Counts the subscribers of each given channel.",
    complexity: "O(N) for N given channels",
    syntax: "[channel [channel ...]]",
    run: |call| numsub(call, Space::Channels),
    ..BASE
};

const SHARDNUMSUB: Command = Command {
    name: "shardnumsub",
    since: "7.0.0",
    summary: "Counts the subscribers of each given shard channel.",
    complexity: "O(N) for N given channels",
    syntax: "[shardchannel [shardchannel ...]]",
    run: |call| numsub(call, Space::ShardChannels),
    ..NUMSUB
};

const NUMPAT: Command = Command {
    name: "numpat",
    since: "2.8.0",
    summary: "Counts the distinct patterns that have subscribers.",
    run: numpat,
    ..BASE
};

const HELP: Command = Command { since: "6.2.0", group: CommandGroup::PubSub, ..help::HELP };

fn channels(call: &mut Call<'_, '_>, space: Space) -> Result<(), CommandError> {
    if call.args.len() > 3 {
        return Err(subcommand_refused("PUBSUB", &call.args[1]));
    }
    let pattern = call.args.get(2);
    let mut names = call.node.subscribed_names(space);
    names.retain(|name| pattern.is_none_or(|pattern| glob::matches(pattern, name, false)));
    call.reply.array(names.len());
    names.iter().for_each(|name| call.reply.bulk(name));
    Ok(())
}

fn numsub(call: &mut Call<'_, '_>, space: Space) -> Result<(), CommandError> {
    call.node.single_server.note_sum_asked();
    let names = call.args.from(2);
    call.reply.array(2 * names.len());
    for name in names.iter() {
        call.reply.bulk(name);
        call.reply.integer(call.node.subscribers(space, name) as i64);
    }
    Ok(())
}

fn numpat(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    call.reply.integer(call.node.subscribed_patterns() as i64);
    Ok(())
}
