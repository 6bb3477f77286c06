//! Commands on the connection itself: AUTH, CLIENT, ECHO, HELLO, PING, QUIT and RESET.

mod auth;
mod client;
mod hello;

use super::table::{Command, CommandGroup, Flags, Route};
use super::{After, Call, CommandError};
use headcount_resp::Protocol;

pub(crate) const ROWS: &[Command] =
    &[auth::AUTH, client::CLIENT, ECHO, hello::HELLO, PING, QUIT, RESET];

/// Defaults for the rows of this family.
const BASE: Command =
    Command { arity: -1, group: CommandGroup::Connection, ..Command::routed(Route::Local) };

/// Flags of the commands that work before authentication.
const HANDSHAKE_FLAGS: Flags = Flags::NOSCRIPT
    .or(Flags::LOADING)
    .or(Flags::STALE)
    .or(Flags::FAST)
    .or(Flags::NO_AUTH)
    .or(Flags::ALLOW_BUSY);

/// Flags of the commands that leave every mode of the connection.
const LEAVES: Flags =
    HANDSHAKE_FLAGS.or(Flags::UNQUEUED).or(Flags::ENDS_TRANSACTION).or(Flags::FOR_SUBSCRIBERS);

const PING: Command = Command {
    name: "ping",
    arity: -1,
    flags: Flags::FAST.or(Flags::FOR_SUBSCRIBERS).or(Flags::CHECKS_DISK),
    since: "1.0.0",
    summary: "Replies with PONG, or with its argument.",
    syntax: "[message]",
    tips: &["request_policy:all_shards", "response_policy:all_succeeded"],
    run: ping,
    ..BASE
};

const ECHO: Command = Command {
    name: "echo",
    arity: 2,
    flags: Flags::LOADING.or(Flags::STALE).or(Flags::FAST),
    since: "1.0.0",
    summary: "Replies with its argument.",
    syntax: "message",
    run: echo,
    ..BASE
};

const QUIT: Command = Command {
    name: "quit",
    arity: -1,
    flags: LEAVES,
    since: "1.0.0",
    summary: "Replies with OK and disconnects.",
    run: quit,
    ..BASE
};

const RESET: Command = Command {
    name: "reset",
    arity: 1,
    flags: LEAVES,
    since: "6.2.0",
    summary: "Puts this connection back into the state of a new one.",
    run: reset,
    ..BASE
};

fn ping(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let by_message = call.session.modes.subscribed && call.session.protocol == Protocol::Resp2;
    match call.args.len() {
        1 | 2 if by_message => {
            // A RESP2 subscriber expects only messages, so PONG is formatted as one.
            call.reply.array(2);
            call.reply.bulk(b"pong");
            call.reply.bulk(call.args.get(1).unwrap_or_default());
        }
        1 => call.reply.simple("PONG"),
        2 => call.reply.bulk(&call.args[1]),
        _ => return Err(CommandError::arity("ping")),
    }
    Ok(())
}

fn echo(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    call.reply.bulk(&call.args[1]);
    Ok(())
}

fn quit(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    if call.node.single_server.is_on() {
        // No node may count the subscriber once it has the reply.
        call.node.unsubscribe_all(&call.session.client);
    }
    call.session.after = After::Close;
    call.reply.ok();
    Ok(())
}

fn reset(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    call.node.monitors.remove(call.session.client.id);
    call.node.unsubscribe_all(&call.session.client);
    call.node.stop_tracking(&call.session.client);
    call.write_queued_messages();
    call.session.reset(&call.node.access, &call.node.keyspace);
    call.reply.set_protocol(call.session.protocol);
    call.reply.simple("RESET");
    Ok(())
}
