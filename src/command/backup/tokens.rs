//! TOKENS.DUMP and TOKENS.RESTORE. The keys in which ONCE keeps its tokens are opaque states here.

use super::{BAD_CURSOR, BAD_PAYLOAD, BASE, READS, WRITES, check_reads_all, check_writes_all};
use crate::shared::backup_page::reply_page;
use crate::shared::payload_checks::{check_disk, check_not_ahead};
use crate::table::{Command, Flags};
use crate::{Call, CommandError};
use headcount_base::number::parse_u64;
use headcount_crdt::Kind;
use headcount_replication::{Payload, PayloadError};
use headcount_store::{KeyRef, Mode, Scope, TOKENS, once_tokens};

pub(super) const DUMP: Command = Command {
    name: "tokens.dump",
    arity: 2,
    flags: READS,
    summary: "Encodes the tokens of ONCE that this node has, in pages.",
    complexity: "O(N) for all pages of N tokens",
    syntax: "cursor",
    tips: &["nondeterministic_output"],
    run: dump,
    ..BASE
};

pub(super) const RESTORE: Command = Command {
    name: "tokens.restore",
    arity: -3,
    flags: WRITES.or(Flags::DENYOOM),
    summary: "Merges what TOKENS.DUMP has encoded. `headcount restore` sends it.",
    complexity: "O(N) for N tokens",
    syntax: "name payload [name payload ...]",
    run: restore,
    ..BASE
};

/// About how many keys a page has.
const PAGE_KEYS: usize = 128;

/// As with DUMP, the reply is delayed until the states in it would survive a crash.
fn dump(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    check_reads_all(call)?;
    let cursor = parse_u64(&call.args[1]).ok_or(BAD_CURSOR)?;
    // The script thread reads the page, because it may be large and has to wait for its shards.
    if call.session.can_repeat() {
        return Err(CommandError::Heavy);
    }
    check_disk(call)?;
    let (keyspace, now_ms) = (&call.node.keyspace, call.now_ms());
    // A scan would create the database.
    if keyspace.loader().entries(TOKENS) == 0 {
        reply_page(b"0", &[], &mut call.reply);
        return Ok(());
    }
    let is_wanted = &mut |name: &[u8], _| once_tokens::is_backed_up(name);
    let page = keyspace
        .open(Scope::Scan, Mode::Shared, now_ms)
        .listing()
        .scan(TOKENS, cursor, PAGE_KEYS, is_wanted);
    let mut keys = Vec::with_capacity(page.names.len());
    for name in page.names {
        let key = KeyRef::new(TOKENS, &name);
        let state = keyspace.open(key, Mode::Exclusive, now_ms).states().replicated(key);
        let payload = state.map(|state| Payload { state, ..Payload::default() }.encode());
        keys.extend(payload.map(|payload| (name, payload)));
    }
    if let Some(cluster) = call.node.engine() {
        // This drains the writes that the page has. Tokens are merged without their origin.
        cluster.engine.lock().dump(keyspace, cluster.now(), || Some(Default::default()));
        call.session.drains.dumped = cluster.progress.begun();
    }
    reply_page(page.cursor.to_string().as_bytes(), &keys, &mut call.reply);
    Ok(())
}

fn restore(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    check_writes_all(call)?;
    let pairs = call.args.from(1);
    if !pairs.len().is_multiple_of(2) {
        return Err(CommandError::arity(RESTORE.name));
    }
    if call.session.can_repeat() {
        return Err(CommandError::Heavy);
    }
    let mut states = Vec::with_capacity(pairs.len() / 2);
    for (name, payload) in pairs.iter().step_by(2).zip(pairs.iter().skip(1).step_by(2)) {
        states.push((name, checked(call, name, payload)?.state));
    }
    for (name, state) in states {
        call.node.keyspace.tokens().restore(name, state, call.now_ms());
    }
    call.thread_stats.changed();
    call.reply.ok();
    Ok(())
}

fn checked(call: &Call<'_, '_>, name: &[u8], payload: &[u8]) -> Result<Payload, CommandError> {
    let payload = Payload::decode(payload).map_err(|error| match error {
        PayloadError::Newer { .. } => CommandError::text(format!("ERR the payload is {error}")),
        _ => BAD_PAYLOAD,
    })?;
    let kind = payload.state.kind(call.now_ms());
    let is_valid = once_tokens::is_backed_up(name)
        && matches!(kind, None | Some(Kind::String | Kind::Hash | Kind::Set));
    if !is_valid {
        return Err(BAD_PAYLOAD);
    }
    check_not_ahead(call, payload.state.max_stamp())?;
    Ok(payload)
}
