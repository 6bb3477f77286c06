//! ONCE: runs a command at most once for each idempotency token.
//!
//! The record of a token is in a hidden database (docs/design/once.md), written while the command's
//! keys are held. So it reaches peers and disk together with the command's effects, expires by a
//! deadline, and is replicated and garbage-collected like every key.
//!
//! While a group is getting slots, its nodes can have a record before the command's effects,
//! because all groups keep the tokens, and the keys arrive only with the move.

mod counted;
mod linearizable;
mod record;
mod retention;
mod transcode;
mod user_token;

use crate::registry::CommandEntry;
use crate::request::refusal::{Refusal, resolve};
use crate::table::class::{Class, ClassRule};
use crate::table::{Command, Flags, KeyPositions, KeySpec, Reach, Route};
use crate::{Args, Call, CommandError, ResolvedRequest, request::permission};
use counted::Counting;
use headcount_config::KeyLevel;
use headcount_node::TokenLimit;
use headcount_resp::{KnownError, ReplyWriter};
use headcount_store::TokenRecord;
use record::Record;
use user_token::UserToken;

pub(crate) const ONCE: Command = Command {
    name: "once",
    class: ClassRule::DECISION.unless(class_of_command),
    arity: -3,
    flags: Flags::WRITE.or(Flags::DENYOOM).or(Flags::NOSCRIPT).or(Flags::MOVABLEKEYS),
    keys: &[KeySpec { place: KeyPositions::Nested { at: 2 }, access: &["RW"] }],
    reach: Reach::Token,
    linearizable: Some(linearizable::once),
    since: "headcount 0.1",
    summary: "Executes a write command only once per token: a retry with the same token returns the \
              first reply.",
    complexity: "That of the command, and O(1).",
    syntax: "token [RETENTION seconds] command [arg [arg ...]]",
    run: once,
    ..Command::routed(Route::ByKey)
};

const ANOTHER_COMMAND: CommandError = CommandError::fixed(KnownError::TokenReused.text());
const NO_ROOM: CommandError = CommandError::fixed(KnownError::TooManyTokens.text());
const NO_MEMORY: CommandError = CommandError::fixed(
    "ERR once-tokens-max-memory is reached: the command was not run. Raise that limit, or keep \
     tokens for less time with RETENTION",
);

/// A longer reply gives its token keys of its own, so that it is not sent again with each later
/// token of a page.
const PAGED_REPLY_BYTES_MAX: usize = 256;

/// Returns the class of the command within a request.
fn class_of_command(args: Args<'_>, now_ms: u64) -> Option<Class> {
    let (_, request) = retention::split(args).ok()?;
    // ONCE writes its token even if the command only reads.
    Some(match command(request).ok()?.command.class_of(request, now_ms) {
        Class::Read => Class::Update,
        class => class,
    })
}

fn once(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let args = call.args;
    let (retention, request) = retention::split(args)?;
    let entry = command(request)?;
    permit(call, entry, request)?;
    let (hash, protocol) = (record::hash_of(call.session.db, request), call.reply.protocol());
    let account = call.session.account.clone();
    let token = UserToken::new(&args[1], &account)?;
    if let Some(known) = token.find(call.keys, hash)? {
        call.reply.written(&transcode::transcode(&known.reply, known.protocol, protocol));
        call.keys.tokens().repeat(&args[1]);
        return Ok(());
    }
    let (config, now_ms) = (call.node.config(), call.now_ms());
    let retention_s = retention::seconds(retention, config.once.retention_s)?;
    match call.node.tokens.reached_limit(&config, &account.name, now_ms) {
        Some(TokenLimit::Number) => return Err(NO_ROOM),
        Some(TokenLimit::Memory) => return Err(NO_MEMORY),
        None => {}
    }
    let counting = Counting::begin(call.keys, call.session.db, entry.command.name, request);
    let mut reply = Vec::new();
    run(call, entry, request, &mut reply)?;
    let (counted, user) = (counting.finish(call, &reply), token.user.unwrap_or_default());
    let expires_at_ms = now_ms.saturating_add(u64::from(retention_s) * 1000);
    call.reply.written(&reply);
    let large_bytes = if reply.len() > PAGED_REPLY_BYTES_MAX { reply.len() as u64 } else { 0 };
    let decided_at = is_decided(call, entry, request).then(|| call.node.keyspace.stamp(now_ms));
    let paged = |reply| {
        let mut record = TokenRecord::new(user, hash, protocol, reply);
        record.decided_at = decided_at;
        record
    };
    if large_bytes == 0 {
        call.keys.tokens().add(&args[1], paged(reply), counted, expires_at_ms);
    } else {
        if decided_at.is_some() {
            call.keys.tokens().add(&token.of_users, paged(Vec::new()), None, expires_at_ms);
        }
        let record = Record { protocol, request: hash, reply: &reply };
        token.store(call.keys, &record.to_bytes(), expires_at_ms)?;
        if let Some(counted) = counted {
            call.keys.tokens().note_count(&args[1], user, counted, expires_at_ms);
        }
    }
    call.node.tokens.note(&account.name, large_bytes, now_ms, expires_at_ms);
    Ok(())
}

/// Whether a request has run as a decision whose reply waits for a majority (O7). Release 0.5.0
/// cannot read the records of such requests, so there are none while it is a member.
fn is_decided(call: &Call<'_, '_>, entry: &'static CommandEntry, request: Args<'_>) -> bool {
    let Some(cluster) = &call.node.cluster else { return false };
    let is_decision = entry.command.class_of(request, call.now_ms()) == Class::Decision;
    let needs_majority = |key: &[u8]| {
        call.node.keyspace.quorum_keys.tenure_of(key).is_some_and(|it| it.has_quorum)
            && (is_decision || call.node.level_of(key) == KeyLevel::Primary)
    };
    call.session.drains.as_primary.get().is_some()
        && !cluster.primary.has_old_member()
        && ResolvedRequest::new(entry, request).keys().any(needs_majority)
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
    request: Args<'_>,
    out: &mut Vec<u8>,
) -> Result<(), CommandError> {
    let protocol = call.reply.protocol();
    // As in a transaction, blocking commands reply at once.
    let in_exec = std::mem::replace(&mut call.session.execution.in_exec, true);
    let mut nested = Call {
        node: call.node,
        thread_stats: call.thread_stats,
        session: &mut *call.session,
        args: request,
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
