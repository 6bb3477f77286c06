//! ONCE: runs a command at most once for each idempotency token.
//!
//! The record of a token is in a hidden database
//! ([`once_tokens`](headcount_store::once_tokens)), written while the command's keys are
//! held. So it reaches peers and disk together with the command's effects, expires by its deadline,
//! and is replicated and garbage-collected like every key.

mod counted;
mod linearizable;
mod record;
mod transcode;
mod user_token;

use crate::registry::CommandEntry;
use crate::request::refusal::{Refusal, resolve};
use crate::table::{Command, Flags, KeyPositions, KeySpec, Reach, Route};
use crate::{Args, Call, CommandError, ResolvedRequest, request::permission};
use headcount_resp::{KnownError, ReplyWriter};
use headcount_store::KeyRef;
use record::Record;
use user_token::UserToken;

pub(crate) const ONCE: Command = Command {
    name: "once",
    arity: -3,
    flags: Flags::WRITE.or(Flags::DENYOOM).or(Flags::NOSCRIPT).or(Flags::MOVABLEKEYS),
    keys: &[KeySpec { place: KeyPositions::Nested { at: 2 }, access: &["RW"] }],
    reach: Reach::Token,
    linearizable: Some(linearizable::once),
    since: "headcount 0.1",
    summary: "Executes a write command only once per token: a retry with the same token returns the \
              first reply.",
    complexity: "That of the command, and O(1).",
    syntax: "token command [arg [arg ...]]",
    run: once,
    ..Command::routed(Route::ByKey)
};

const ANOTHER_COMMAND: CommandError = CommandError::fixed(KnownError::TokenReused.text());
const NO_ROOM: CommandError = CommandError::fixed(KnownError::TooManyTokens.text());

fn once(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let args = call.args;
    let request = args.from(2);
    let entry = command(request)?;
    permit(call, entry, request)?;
    let (hash, protocol) = (record::hash_of(call.session.db, request), call.reply.protocol());
    let account = call.session.account.clone();
    let token = UserToken::new(&args[1], &account)?;
    if let Some(known) = token.find(call.keys, hash)? {
        let known = Record::read(&known).ok_or(ANOTHER_COMMAND)?;
        call.reply.written(&transcode::transcode(known.reply, known.protocol, protocol));
        return Ok(());
    }
    let (config, now_ms) = (call.node.config(), call.now_ms());
    if !call.node.tokens.has_room(config.once.tokens_max, &account.name, now_ms) {
        return Err(NO_ROOM);
    }
    let mut reply = Vec::new();
    run(call, entry, &mut reply)?;
    let record = Record { protocol, request: hash, reply: &reply };
    let expires_at_ms = now_ms.saturating_add(u64::from(config.once.retention_s) * 1000);
    token.store(call.keys, &record.to_bytes(), expires_at_ms)?;
    if call.node.keyspace.has_peers()
        && let Some(amount) = counted::amount_of(entry.command.name, request, &reply)
    {
        let (key, user) = (KeyRef::new(call.session.db, &request[1]), token.user);
        call.keys.note_count(&args[1], user.unwrap_or_default(), key, amount, expires_at_ms);
    }
    call.node.tokens.note(&account.name, now_ms, expires_at_ms);
    call.reply.written(&reply);
    Ok(())
}

/// Checks whether the user may run the command without ONCE.
fn permit(
    call: &Call<'_, '_>,
    entry: &'static CommandEntry,
    request: Args<'_>,
) -> Result<(), CommandError> {
    let request = ResolvedRequest::new(entry, request);
    let (caller, context) = (call.session.caller(), permission::context(call.session));
    permission::permit(call.node, caller, &request, context, call.now_ms())
        .map_err(CommandError::text)
}

/// Runs the command with the keys that ONCE holds for it. A command that fails has changed nothing,
/// so it leaves no record.
fn run(
    call: &mut Call<'_, '_>,
    entry: &CommandEntry,
    out: &mut Vec<u8>,
) -> Result<(), CommandError> {
    let protocol = call.reply.protocol();
    // As in a transaction, blocking commands reply at once.
    let in_exec = std::mem::replace(&mut call.session.execution.in_exec, true);
    let mut nested = Call {
        node: call.node,
        recorder: call.recorder,
        session: &mut *call.session,
        args: call.args.from(2),
        only_key: None,
        keys: &mut *call.keys,
        reply: ReplyWriter::new(out, protocol),
    };
    let result = (entry.command.run)(&mut nested);
    call.session.execution.in_exec = in_exec;
    result
}

/// Returns the command that the arguments name, or the error for a request that cannot run.
fn resolved(request: Args<'_>) -> Result<&'static CommandEntry, CommandError> {
    resolve(request, None).map_err(|(_, refusal)| match refusal {
        Refusal::Error(text) => CommandError::text(String::from_utf8_lossy(&text)),
        Refusal::Attack => CommandError::SYNTAX,
    })
}

/// Returns the command to run, which must write, and access only keys that its arguments name.
fn command(request: Args<'_>) -> Result<&'static CommandEntry, CommandError> {
    let entry = resolved(request)?;
    let command = entry.command;
    let names_its_keys = matches!(command.reach, Reach::Keys | Reach::Databases);
    if names_its_keys && command.flags.has(Flags::WRITE) && !command.keys.is_empty() {
        return Ok(entry);
    }
    Err(CommandError::text(format!(
        "ERR ONCE cannot run '{}', but only commands that write to the keys they name",
        entry.full_name
    )))
}
