//! Blocking commands such as BLPOP: how a client starts to wait, and how it is served.
//!
//! A client that waits registers a [`BlockedOperation`] with its keys. Whichever thread changes one
//! of these keys later performs the operation and wakes the client with its reply.

use super::request::permission::{self, Caller};
use super::request::refusal::resolve;
use super::shared::popping::{Popped, move_element, reply_popped, take};
use super::shared::stream_keys;
use super::sorted_set::pop;
use super::stream;
use super::{After, Args, Call, CommandError, ResolvedRequest};
use headcount_acl::DenialContext;
use headcount_base::double::parse_f64;
use headcount_base::key_slot;
use headcount_config::KeyLevel;
use headcount_node::clients::flag;
use headcount_node::{ClientHandle, Node, clock};
use headcount_replication::Sender;
use headcount_resp::{Protocol, ReplyWriter, Words};
use headcount_store::{
    BlockedOperation, KeyRef, Keys, Kind, Mode, Requester, ScriptsBlocked, Served, WaitState,
    Waiter,
};

const NOT_FLOAT: CommandError = CommandError::fixed("ERR timeout is not a float or out of range");
const NEGATIVE: CommandError = CommandError::fixed("ERR timeout is negative");
const TOO_LATE: CommandError = CommandError::fixed("ERR timeout is out of range");

/// Converts a timeout in seconds to milliseconds; 0 means no timeout.
pub(crate) fn timeout_ms(text: &[u8], now_ms: u64) -> Result<u64, CommandError> {
    let seconds = parse_f64(text).ok_or(NOT_FLOAT)?;
    let timeout_ms = (seconds * 1000.0).ceil();
    if timeout_ms > i64::MAX as f64 {
        return Err(TOO_LATE);
    }
    if timeout_ms < 0.0 {
        return Err(NEGATIVE);
    }
    let timeout_ms = timeout_ms as i64;
    timeout_ms.checked_add_unsigned(now_ms).map(|_| timeout_ms.unsigned_abs()).ok_or(TOO_LATE)
}

/// Runs a blocking pop, and waits if that has found nothing. On a primary, `pop` gets the
/// ticket by which its elements return if the client misses the reply.
pub(crate) fn pop_or_wait<'a, 'k>(
    call: &mut Call<'a, 'k>,
    names: Args<'_>,
    operation: BlockedOperation,
    timeout_ms: u64,
    pop: impl FnOnce(&mut Call<'a, 'k>, Option<u64>) -> Result<bool, CommandError>,
) -> Result<(), CommandError> {
    let session = &*call.session;
    let is_in_doubt = session.drains.as_primary.get().or(session.forwarding.pop_ticket).is_some();
    let has_ticket = is_in_doubt && !session.execution.in_exec;
    let ticket = has_ticket.then(|| session.forwarding.pop_ticket.unwrap_or_else(rand::random));
    match pop(call, ticket)? {
        true => call.session.forwarding.note_pop(&call.node.keyspace, ticket),
        false => wait_with_ticket(call, names.iter(), operation, timeout_ms, ticket),
    }
    Ok(())
}

/// Blocks the client until the operation is possible on one of these keys, all of which the caller
/// holds. Within a transaction nothing blocks: the reply is empty at once.
pub(crate) fn wait<'n>(
    call: &mut Call<'_, '_>,
    names: impl Iterator<Item = &'n [u8]>,
    operation: BlockedOperation,
    timeout_ms: u64,
) {
    wait_with_ticket(call, names, operation, timeout_ms, None);
}

fn wait_with_ticket<'n>(
    call: &mut Call<'_, '_>,
    names: impl Iterator<Item = &'n [u8]>,
    operation: BlockedOperation,
    timeout_ms: u64,
    pop_ticket: Option<u64>,
) {
    if call.session.execution.in_exec {
        return reply_nothing(&operation, &mut call.reply);
    }
    let client = &call.session.client;
    let (protocol, request) = (call.reply.protocol(), call.args.to_words());
    let requester = Requester { client: client.id, protocol, request, pop_ticket };
    client.begin_waiting();
    let waiter = call.keys.watchers().wait(call.session.db, names, operation, requester);
    let silent = call.session.is_silent();
    call.session.after = After::AwaitKeys { waiter, timeout_ms, silent };
}

/// Writes the reply of a transaction's blocking command that found nothing. (After a timeout all
/// such commands reply with a null array.)
fn reply_nothing(operation: &BlockedOperation, reply: &mut ReplyWriter<'_>) {
    match operation {
        BlockedOperation::Move { .. } => reply.null(),
        _ => reply.null_array(),
    }
}

/// Serves the clients that wait for changed keys, in the order in which they began to wait. The
/// caller must hold no key. While a script runs, nobody is served, because the script may hold the
/// keys; its thread calls this function when it ends. While CLIENT PAUSE blocks writes, the wakeups
/// are kept for later.
pub fn serve(node: &Node) {
    let wakeups = node.keyspace.watchers().wakeups();
    while wakeups.has_any() {
        let Some(beside) = node.keyspace.locks.block_scripts_now() else { return };
        let (_alone, mut is_paused) = (node.serving_blocked.lock(), false);
        for (db, name) in wakeups.take() {
            let key = KeyRef::new(db, &name);
            is_paused = is_paused || serve_key(node, &beside, key).is_err();
            if is_paused {
                wakeups.add(key);
            }
        }
        if is_paused {
            return;
        }
    }
}

fn serve_key(node: &Node, beside: &ScriptsBlocked<'_>, key: KeyRef<'_>) -> Result<(), Paused> {
    let mut last = None;
    while let Some(waiter) = node.keyspace.watchers().next_waiter(key, last.as_deref()) {
        match try_to_serve(node, beside, key, &waiter)? {
            Try::Missing => break,
            Try::Unfit => last = Some(waiter),
            Try::Done => {}
        }
    }
    Ok(())
}

/// Clients that write are paused (CLIENT PAUSE).
struct Paused;

/// The outcome of an attempt to serve a client.
enum Try {
    /// The key does not exist.
    Missing,
    /// The key has another type than the client waits for.
    Unfit,
    /// The client no longer waits for the key.
    Done,
}

fn try_to_serve(
    node: &Node,
    beside: &ScriptsBlocked<'_>,
    key: KeyRef<'_>,
    waiter: &Waiter,
) -> Result<Try, Paused> {
    let destination = match &waiter.operation {
        BlockedOperation::Move { destination, .. } => KeyRef::new(key.db, destination),
        _ => key,
    };
    let named = [key, destination];
    let mut keys = node.keyspace.open_beside(beside, &named, Mode::Exclusive, clock::unix_ms());
    // The pause is checked while the key is held, because the transaction that filled the key may
    // have paused clients afterwards.
    if node.pause.holds(true, keys.now_ms()) {
        return Err(Paused);
    }
    let mut stage = waiter.stage();
    let WaitState::Waits(waker) = &mut *stage else {
        keys.watchers().stop_waiting(key, waiter);
        return Ok(Try::Done);
    };
    let client = node.clients.get(waiter.requester.client);
    if client.as_ref().is_some_and(|client| has_moved(node, client, &waiter.requester)) {
        let waker = waker.take();
        *stage = WaitState::Over;
        keys.watchers().stop_waiting(key, waiter);
        waker.into_iter().for_each(|waker| waker.wake());
        return Ok(Try::Done);
    }
    if let Some(outcome) = obstacle(node, &keys, key, waiter) {
        return Ok(outcome);
    }
    let Some(client) = client.filter(|client| client.begin_serving()) else {
        // The client was killed or unblocked, and its connection handles that itself.
        keys.watchers().stop_waiting(key, waiter);
        return Ok(Try::Done);
    };
    let waker = waker.take();
    let mut reply = Vec::new();
    let granted = permit(node, &client, &waiter.requester, keys.now_ms())
        .and_then(|()| grant(node, &mut keys, key, waiter, &mut reply));
    if let Err(error) = granted {
        reply.clear();
        write_error(node, error, waiter.requester.protocol, &mut reply);
    }
    keys.watchers().stop_waiting(key, waiter);
    let as_primary = node.quorum_ticket(named.iter().map(|key| key.name));
    drop(keys);
    let wrote = node.progress().map_or(0, |progress| progress.ticket());
    *stage = WaitState::Served(Served { reply, wrote, as_primary });
    drop(stage);
    waker.into_iter().for_each(|waker| waker.wake());
    Ok(Try::Done)
}

/// Why a key has nothing for the client; `None` if it may have.
fn obstacle(node: &Node, keys: &Keys<'_>, key: KeyRef<'_>, waiter: &Waiter) -> Option<Try> {
    match keys.kind(key) {
        Ok(Some(kind)) if kind == wanted(&waiter.operation) => {}
        // A consumer learns that its group is gone, even if the key has another type now.
        Ok(_) if is_consumer(&waiter.operation) => {}
        Ok(Some(_)) => return Some(Try::Unfit),
        Ok(None) | Err(_) => return Some(Try::Missing),
    }
    match &waiter.operation {
        BlockedOperation::Read(read) if !stream::has_new_entries(node, keys, key, read, waiter) => {
            Some(Try::Unfit)
        }
        _ => None,
    }
}

/// Whether the node no longer answers for all keys of a client that waits.
pub fn has_moved(node: &Node, client: &ClientHandle, requester: &Requester) -> bool {
    let Some(cluster) = &node.cluster else { return false };
    let (table, lacks_role) = (&cluster.slot_table, !cluster.is_primary());
    if !table.is_partial() && !lacks_role {
        return false;
    }
    let sender = if client.has(flag::FORWARDED) { Sender::Peer } else { Sender::Client };
    let args = Args::of(&requester.request);
    let is_elsewhere = |key| {
        !table.answers(key_slot(key), sender) || lacks_role && node.level_of(key) != KeyLevel::Local
    };
    resolve(args, None).is_ok_and(|it| ResolvedRequest::new(it, args).keys().any(is_elsewhere))
}

/// Returns the request with which a client continues to wait on another node. Its timeout is what
/// is left, and `$` is replaced by the id that it meant when the client began to wait.
pub fn resumed_request(waiter: &Waiter, timeout_ms: u64) -> Words {
    let args = Args::of(&waiter.requester.request);
    let mut words: Vec<Vec<u8>> = args.iter().map(<[u8]>::to_vec).collect();
    let mut replace = |at: usize, word: String| {
        words.get_mut(at).into_iter().for_each(|old| *old = word.clone().into_bytes());
    };
    let seconds = format!("{}.{:03}", timeout_ms / 1000, timeout_ms % 1000);
    match &waiter.operation {
        BlockedOperation::PopMany { .. } | BlockedOperation::PopManyScored { .. } => {
            replace(1, seconds);
        }
        BlockedOperation::Read(read) => {
            stream_keys::timeouts(args).for_each(|at| replace(at, timeout_ms.to_string()));
            let ids = (stream_keys::positions(args).end..).zip(&read.seen);
            for (at, (_, seen)) in ids.filter(|_| read.reader.is_none()) {
                replace(at, seen.to_string());
            }
        }
        _ => replace(args.len() - 1, seconds),
    }
    Words::new(words.iter().map(Vec::as_slice))
}

/// Checks the client's permissions again, because its user's rules may have changed while it
/// waited.
fn permit(
    node: &Node,
    client: &ClientHandle,
    requester: &Requester,
    now_ms: u64,
) -> Result<(), CommandError> {
    let args = Args::of(&requester.request);
    let Ok(entry) = resolve(args, None) else { return Ok(()) };
    let account = client.account().unwrap_or_else(|| node.access.default_account().clone());
    let caller = Caller { client, account: &account };
    let request = ResolvedRequest::new(entry, args);
    permission::permit(node, caller, &request, DenialContext::TopLevel, now_ms)
        .map_err(CommandError::text)
}

fn write_error(node: &Node, error: CommandError, protocol: Protocol, reply: &mut Vec<u8>) {
    let text = match error {
        CommandError::Reply(text) => text,
        CommandError::NeedsExclusive
        | CommandError::Contended
        | CommandError::Heavy
        | CommandError::Script(_) => "ERR internal error: keys are not held".into(),
    };
    node.stats.error(&text);
    ReplyWriter::new(reply, protocol).error(&text);
}

fn is_consumer(operation: &BlockedOperation) -> bool {
    matches!(operation, BlockedOperation::Read(read) if read.reader.is_some())
}

/// Returns the type of key that the operation needs.
fn wanted(operation: &BlockedOperation) -> Kind {
    match operation {
        BlockedOperation::Pop { .. }
        | BlockedOperation::PopMany { .. }
        | BlockedOperation::Move { .. } => Kind::List,
        BlockedOperation::PopScored { .. } | BlockedOperation::PopManyScored { .. } => {
            Kind::SortedSet
        }
        BlockedOperation::Read(_) => Kind::Stream,
    }
}

/// Performs a client's blocked operation on a key that exists, and writes the reply.
fn grant(
    node: &Node,
    keys: &mut Keys<'_>,
    key: KeyRef<'_>,
    waiter: &Waiter,
    out: &mut Vec<u8>,
) -> Result<(), CommandError> {
    let mut reply = ReplyWriter::new(out, waiter.requester.protocol);
    let ticket = waiter.requester.pop_ticket;
    match &waiter.operation {
        BlockedOperation::Pop { end } => {
            let texts = take(keys, key, *end, 1, ticket)?;
            reply_popped(&mut reply, key.name, &texts, Popped::One);
        }
        BlockedOperation::PopMany { end, count } => {
            let texts = take(keys, key, *end, *count, ticket)?;
            reply_popped(&mut reply, key.name, &texts, Popped::Many);
        }
        BlockedOperation::Move { from, to, destination } => {
            let destination = KeyRef::new(key.db, destination);
            match move_element(keys, key, *from, destination, *to)? {
                Some(text) => reply.bulk(&text),
                None => reply.null(),
            }
        }
        BlockedOperation::PopScored { edge } => {
            let popped = pop::pop(keys, key, *edge, 1, ticket)?.unwrap_or_default();
            pop::reply_one_popped(&mut reply, key.name, &popped);
        }
        BlockedOperation::PopManyScored { edge, count } => {
            let popped = pop::pop(keys, key, *edge, *count, ticket)?.unwrap_or_default();
            pop::reply_popped(&mut reply, key.name, &popped);
        }
        BlockedOperation::Read(read) => stream::serve(node, keys, key, read, &mut reply)?,
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected errors are those of Redis 7.0.15.
    #[test]
    fn timeouts_are_seconds_with_fractions() {
        assert_eq!(timeout_ms(b"0", 1), Ok(0));
        assert_eq!(timeout_ms(b"0.0001", 1), Ok(1));
        assert_eq!(timeout_ms(b"1.5", 1), Ok(1500));
        assert_eq!(timeout_ms(b"1e3", 1), Ok(1_000_000));
        assert_eq!(timeout_ms(b"-1", 1), Err(NEGATIVE));
        assert_eq!(timeout_ms(b"inf", 1), Err(TOO_LATE));
        assert_eq!(timeout_ms(b"1e16", 1), Err(TOO_LATE));
        assert_eq!(timeout_ms(b"9223372036854775", 1 << 41), Err(TOO_LATE));
        assert_eq!(timeout_ms(b"", 1), Err(NOT_FLOAT));
        assert_eq!(timeout_ms(b"nan", 1), Err(NOT_FLOAT));
    }
}
