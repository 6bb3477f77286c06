//! Transactions: queuing commands after MULTI, and running them at EXEC.

use super::*;
use crate::dispatch::routing_exec::ExecDestination;
use crate::request::queue::{Queue, Queued};
use headcount_acl::DenialContext;
use headcount_store::{Keys, Keyspace, Scope, WatchedKey};
use smallvec::SmallVec;

const ABORTED: &str = "EXECABORT Transaction discarded because of previous errors.";
/// The beginning of the error for a transaction that was refused as a whole.
pub const ABORTED_BECAUSE: &str = "EXECABORT Transaction discarded because of: ";
const TOO_LONG: &str = "ERR the transaction is too long";

/// Why a transaction was not started.
enum NotOpened {
    /// A watched key has changed or expired.
    Changed,
    /// A running script held the transaction's keys for too long.
    HeldUp,
    /// The keys are contended, so other connections get their turn first: see
    /// [`Keyspace::try_open_once`].
    Contended,
}

impl<'b> Batch<'b, '_> {
    /// Handles a request after MULTI: it is queued, except for the few commands that run at once.
    pub(super) fn execute_after_multi(
        &mut self,
        request: &ResolvedRequest<'_>,
        session: &mut Session,
        out: &mut Vec<u8>,
    ) {
        let (start, entry) = (out.len(), request.entry);
        if !entry.command.flags.has(Flags::UNQUEUED) {
            self.queue(request, session, out);
        } else if entry.is_exec() {
            return self.exec(request, session, out);
        } else if session.forwarding.round.is_some() {
            // RESET would change the context in which the forwarding round is executed.
            return session.after = After::Repeat;
        } else {
            self.run(request, session, out, None);
        }
        if session.modes.reply != ReplyMode::On {
            out.truncate(start);
        }
    }

    fn queue(&self, request: &ResolvedRequest<'_>, session: &mut Session, out: &mut Vec<u8>) {
        let Some(queue) = &mut session.transaction.queue else { return };
        // The transaction will be aborted, so its commands need not be stored.
        if queue.is_doomed() {
            return out.extend_from_slice(b"+QUEUED\r\n");
        }
        if queue.push(request, self.node.keyspace.databases()) {
            out.extend_from_slice(b"+QUEUED\r\n");
            session.client.activity.set_queued(queue.requests().len(), queue.memory_bytes());
        } else {
            queue.doom();
            ReplyWriter::new(out, session.protocol).error(TOO_LONG);
            self.node.stats.error(TOO_LONG);
        }
    }

    /// Turns a refusal after MULTI into a reply. A refused command dooms the transaction; a refused
    /// EXEC ends it with EXECABORT.
    pub(super) fn refuse_after_multi(
        &self,
        entry: Option<&CommandEntry>,
        session: &mut Session,
        refusal: Refusal,
    ) -> Refusal {
        let is_exec = entry.is_some_and(CommandEntry::is_exec);
        match refusal {
            Refusal::Error(text) if is_exec => {
                session.release(&self.node.keyspace);
                let text = text.strip_prefix(b"ERR ").unwrap_or(&text);
                Refusal::Error([ABORTED_BECAUSE.as_bytes(), text].concat())
            }
            refusal => {
                session.transaction.queue.iter_mut().for_each(|queue| queue.doom());
                refusal
            }
        }
    }

    fn exec(&mut self, request: &ResolvedRequest<'_>, session: &mut Session, out: &mut Vec<u8>) {
        let exec = request.entry;
        let Some(queue) = session.transaction.queue.take() else { return };
        let is_doomed = queue.is_doomed();
        let destination = if is_doomed {
            ExecDestination::Here
        } else {
            self.destination_of_exec(exec, &queue, session)
        };
        match &destination {
            _ if is_doomed => self.abort(ABORTED, session, out),
            ExecDestination::Here => self.run_queue(&queue, session, out),
            ExecDestination::Later => session.after = After::Repeat,
            ExecDestination::Group(_) => {}
            // The client repeats the transaction, as after any change of a watched key.
            ExecDestination::WatchLost => {
                self.reply_in_exec(session, out, |reply| reply.null_array())
            }
            ExecDestination::Refused(text) => {
                let text = text.strip_prefix("ERR ").unwrap_or(text);
                self.abort(&format!("{ABORTED_BECAUSE}{text}"), session, out);
            }
        }
        if matches!(session.after, After::Repeat) {
            session.transaction.queue = Some(queue);
            return;
        }
        let spare = match destination {
            ExecDestination::Group(group) => {
                self.forward_transaction(exec, queue, (group, out.len()), session)
            }
            _ => Some(queue),
        };
        session.end_transaction(spare);
        session.unwatch(&self.node.keyspace);
        self.stopwatch.before(exec, true, self.thread_stats);
        self.stopwatch.after(exec, true, is_doomed, self.thread_stats);
        if self.node.monitors.any() {
            self.feed_monitors(exec, session, request.args);
        }
    }

    fn abort(&self, text: &str, session: &Session, out: &mut Vec<u8>) {
        self.node.stats.error(text);
        self.reply_in_exec(session, out, |reply| reply.error(text));
    }

    /// Runs the queued commands with all their keys locked throughout.
    fn run_queue(&mut self, queue: &Queue, session: &mut Session, out: &mut Vec<u8>) {
        let mut keys = match self.open_queue(queue, session) {
            Ok(keys) => keys,
            Err(NotOpened::Changed) => {
                return self.reply_in_exec(session, out, |reply| reply.null_array());
            }
            Err(NotOpened::Contended) => {
                session.after = After::Repeat;
                return;
            }
            Err(NotOpened::HeldUp) => {
                return self.abort(&format!("{ABORTED_BECAUSE}{}", busy(self.node)), session, out);
            }
        };
        self.reply_in_exec(session, out, |reply| reply.array(queue.requests().len()));
        session.execution.in_exec = true;
        let mut after = After::Nothing;
        for request in queue.requests() {
            self.run_queued(request, queue.args(request), session, Some(&mut keys), out);
            after.absorb(&mut session.after);
        }
        session.execution.in_exec = false;
        session.after = after;
    }

    /// Locks the keys of the transaction, and checks and clears the watched keys.
    fn open_queue(&self, queue: &Queue, session: &mut Session) -> Result<Keys<'b>, NotOpened> {
        let watched = session.take_watched();
        let keyspace = &self.node.keyspace;
        let opened = loop {
            let opened = open(keyspace, queue, &watched, self.now_ms);
            let is_here = || self.has_keys_of(queue, &watched, session);
            let opened = opened.filter(|keys| !keys.needs_purge() && is_here());
            if opened.is_some() || session.can_repeat() || keyspace.locks.is_held_up() {
                break opened;
            }
        };
        let Some(mut keys) = opened else {
            watched.into_iter().for_each(|key| session.note_watched(key));
            let is_held_up = keyspace.locks.is_held_up();
            return Err(if is_held_up { NotOpened::HeldUp } else { NotOpened::Contended });
        };
        if watched.is_empty() {
            return Ok(keys);
        }
        let watch = session.client.watch();
        let has_changed = watch.has_changed();
        keys.watchers().unwatch(&watched, &watch);
        session.client.end_watch();
        if has_changed {
            return Err(NotOpened::Changed);
        }
        Ok(keys)
    }

    fn reply_in_exec(
        &self,
        session: &Session,
        out: &mut Vec<u8>,
        write: impl FnOnce(&mut ReplyWriter<'_>),
    ) {
        if session.modes.reply == ReplyMode::On {
            write(&mut ReplyWriter::new(out, session.protocol));
        }
    }

    pub(super) fn run_queued(
        &mut self,
        request: &Queued,
        args: Args<'_>,
        session: &mut Session,
        held: Option<&mut Keys<'b>>,
        out: &mut Vec<u8>,
    ) {
        let (start, entry) = (out.len(), request.entry);
        let request = ResolvedRequest::with_hash(entry, args, request.hash);
        match permission::check(self.node, &session.account, &request) {
            Ok(()) => self.run(&request, session, out, held),
            // The user's rules may have changed since the command was queued.
            Err(denied) => {
                let (caller, context) = (session.caller(), DenialContext::Multi);
                permission::note(self.node, caller, denied, context, &request, self.now_ms);
                let text = permission::text_in_exec(denied);
                ReplyWriter::new(out, session.protocol).error(&text);
                self.node.stats.error(&text);
            }
        }
        // CLIENT REPLY SKIP applies to the command after EXEC, but has no reply itself.
        let is_silent = match session.modes.reply {
            ReplyMode::On => false,
            ReplyMode::Off => true,
            ReplyMode::SkipNext => entry.full_name == "client|reply",
        };
        if is_silent {
            out.truncate(start);
        }
    }
}

/// Locks the keys of the queued requests and the watched keys, in one order. All locks are
/// exclusive, so that nobody sees a write of the transaction before its last command has run. The
/// keys may turn out to be contended, as with [`Keyspace::try_open_once`].
fn open<'k>(
    keyspace: &'k Keyspace,
    queue: &Queue,
    watched: &[WatchedKey],
    now_ms: u64,
) -> Option<Keys<'k>> {
    let requests = queue.requests();
    let mut keys: SmallVec<KeyRef<'_>, 16> = watched.iter().map(WatchedKey::key).collect();
    let each_database = |request: &Queued| {
        let (request, args) = (*request, queue.args(request));
        queue.databases_of(&request).iter().map(move |db| (request, *db, args))
    };
    let (mut is_wide, mut needs_script_lock) = (false, false);
    for (request, db, args) in requests.iter().flat_map(each_database) {
        let request = ResolvedRequest::with_hash(request.entry, args, request.hash);
        is_wide |= locking::is_wide(&request);
        // Only the holder of the script lock may take the engine's lock after those of keys.
        needs_script_lock |= matches!(request.entry.command.reach, Reach::Script | Reach::Engine);
        match request.only_key(db) {
            Some((_, key)) => keys.push(key),
            None => keys.extend(locking::keys(keyspace, &request, db)),
        }
    }
    if !is_wide && !needs_script_lock {
        return keyspace.try_open_once(&*keys, Mode::Exclusive, now_ms);
    }
    let all_databases = requests.iter().flat_map(each_database);
    let named = all_databases.flat_map(|(_, db, args)| locking::databases_of(keyspace, db, args));
    let databases: Vec<u16> = named.chain(keys.iter().map(|key| key.db)).collect();
    if needs_script_lock {
        let mut scope = keyspace.try_open(Scope::Script, Mode::Exclusive, now_ms)?;
        if is_wide {
            scope.lock(Scope::All(&databases));
        }
        scope.lock(&*keys);
        return Some(scope);
    }
    let mut scope = keyspace.try_open(Scope::All(&databases), Mode::Exclusive, now_ms)?;
    keys.iter().for_each(|key| scope.purge_opened(*key));
    Some(scope)
}
