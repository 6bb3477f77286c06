//! Executes requests: checks them, locks their keys, runs the command, and records statistics.

use super::blocking;
use super::registry::{self, CommandEntry};
use super::request::linearizable;
use super::request::permission;
use super::request::refusal::{OUT_OF_MEMORY, Refusal, misconf, out_of_memory, resolve};
use super::shared::script_refusals::busy;
use super::table::class::Class;
use super::table::{Command, CommandGroup, Flags, Reach};
use super::{After, Args, Call, CommandError, ReplyMode, ResolvedRequest, Session};
use headcount_base::MonoMs;
use headcount_base::hash::hash_name;
use headcount_node::{CachedConfig, Node, ThreadStats, clock};
use headcount_replication::batch::WRITE_BYTES_MAX;
use headcount_resp::{Protocol, ReplyWriter};
use headcount_store::{KeyRef, Keys, Mode, Room};
use std::cell::OnceCell;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;
use stopwatch::{Stopwatch, alone};

const MOVED_AWAY: CommandError =
    CommandError::fixed("UNAVAILABLE the keys have just moved to another node; nothing was done");
const TOO_LARGE: CommandError = CommandError::fixed(
    "ERR the write is too large to be stored: a command may have at most 768 MB",
);
const INTERNAL: &str =
    "ERR internal error: the command failed. Please report what the server's log says";

/// Requests that are executed in sequence and see the same time: those that one read of a
/// connection brought.
pub struct Batch<'b, 'c> {
    node: &'b Node,
    thread_stats: &'b ThreadStats,
    config: &'c mut CachedConfig,
    now_ms: u64,
    /// The monotonic time at the first read that has needed it.
    arrived_ms: OnceCell<MonoMs>,
    stopwatch: Stopwatch,
    last: Option<&'static CommandEntry>,
}

/// What [`Batch::plan`] found out about a batch of requests. A plan is reused to avoid allocations.
#[derive(Default)]
pub struct Plan {
    requests: Vec<Planned>,
    /// Index of the next request to be executed.
    next: usize,
    /// Index up to which the keys of the requests were prefetched.
    loaded: usize,
    /// Index up to which [`Batch::execute`] has to run the requests one by one.
    singly: usize,
}

impl Plan {
    /// Takes the plan of the next request, for [`Batch::execute`].
    pub fn take(&mut self) -> Planned {
        let planned = self.requests.get(self.next).copied().unwrap_or_default();
        self.next += 1;
        planned
    }

    /// Whether the requests only count and read, within transactions or not. The replies of such
    /// requests wait for no other node.
    pub fn has_only_counts(&self) -> bool {
        let counts = |command: &Command| {
            command.group == CommandGroup::Transactions
                || !command.keys.is_empty() && command.usual_class() <= Class::Read
        };
        self.requests.iter().all(|it| it.entry.is_some_and(|entry| counts(entry.command)))
    }
}

/// What is known of one request before it is executed.
#[derive(Clone, Copy, Default)]
pub struct Planned {
    /// The command, or `None` if the request will be refused. The reason is determined when the
    /// request is executed.
    entry: Option<&'static CommandEntry>,
    /// The hash of the request's only key, or of a script's first key.
    hash: Option<u64>,
}

impl<'b, 'c> Batch<'b, 'c> {
    /// Creates a batch. `thread_stats` and `config` belong to the serving thread; `now_ms` is the
    /// time in Unix milliseconds that all requests of the batch see.
    pub fn new(
        node: &'b Node,
        thread_stats: &'b ThreadStats,
        config: &'c mut CachedConfig,
        now_ms: u64,
    ) -> Batch<'b, 'c> {
        if let Some(cluster) = &node.cluster {
            node.keyspace.extend_stamp_limit(now_ms, || cluster.now().mono_ms.get());
        }
        node.activity.raise();
        let (arrived_ms, stopwatch) = (OnceCell::new(), Stopwatch::start());
        Batch { node, thread_stats, config, now_ms, arrived_ms, stopwatch, last: None }
    }

    /// Runs one request of `session` and appends its reply to `out`.
    ///
    /// `session.after` then says what the connection has to do next.
    pub fn execute(
        &mut self,
        planned: Planned,
        session: &mut Session,
        args: Args<'_>,
        out: &mut Vec<u8>,
    ) {
        let (begin, mode) = (out.len(), session.modes.reply);
        let was_caching = session.modes.caching;
        let follows_linearizable = matches!(session.after, After::AwaitLinearizable(_));
        // The request is large, so it is built in its place and only lent.
        let request;
        // The lookup of a refused request is repeated to find the reason.
        let admitted = match planned.entry.map_or_else(|| resolve(args, None), Ok) {
            Ok(entry) => {
                request = ResolvedRequest::with_hash(entry, args, planned.hash);
                self.admit(&request, session).map(|()| &request)
            }
            Err(refused) => Err(refused),
        };
        // Messages from before the command, such as invalidations of keys evicted to make room for
        // it, precede its reply.
        while let Some(message) = session.client.pop() {
            out.extend_from_slice(&message);
        }
        let start = out.len();
        match admitted {
            Ok(request) if request.entry.command.reach == Reach::Wrapped => {
                self.execute_synced(request, session, out);
            }
            Ok(request) if self.is_linearizable(request) => {
                self.submit_linearizable(request, session, out);
            }
            Ok(request) if session.transaction.queue.is_some() => {
                self.execute_after_multi(request, session, out);
            }
            Ok(request) => match self.destination(request, session) {
                Destination::Here => {
                    self.run_here(request, session, out);
                    let is_heard = mode == ReplyMode::On && session.modes.reply == ReplyMode::On;
                    if !is_heard && !matches!(session.after, After::Repeat) {
                        silence(request.entry, mode, session, out, start);
                    }
                }
                elsewhere => self.dispatch_elsewhere(request, elsewhere, session, out),
            },
            Err(refused) => self.refuse_unadmitted(refused, session, args, out),
        }
        if follows_linearizable && let After::AwaitLinearizable(pending) = &mut session.after {
            // This reply must follow those that the session still awaits from the consensus thread.
            pending.say(out.split_off(begin));
        }
        if was_caching && !matches!(session.after, After::Repeat | After::AwaitSynced(_)) {
            end_caching(session, planned);
        }
        self.serve_waiting();
    }

    /// Runs a request whose keys this node has, or hands it over to the script thread.
    fn run_here(
        &mut self,
        request: &ResolvedRequest<'_>,
        session: &mut Session,
        out: &mut Vec<u8>,
    ) {
        match request.entry.command.reach {
            Reach::Script => self.execute_script(request, session, out),
            _ if is_heavy(request, session) => self.hand_over(request, session),
            _ => self.run(request, session, out, None),
        }
    }

    /// Serves blocked clients whose keys have changed. The caller must hold no key.
    fn serve_waiting(&self) {
        if self.node.keyspace.watchers().wakeups().has_any()
            && !self.node.pause.holds(true, clock::unix_ms())
        {
            blocking::serve(self.node);
        }
    }

    /// Looks up the commands of these requests, and hashes their keys.
    pub fn plan<'a>(
        &mut self,
        session: &Session,
        requests: impl ExactSizeIterator<Item = Args<'a>>,
        plan: &mut Plan,
    ) {
        plan.requests.clear();
        (plan.next, plan.loaded, plan.singly) = (0, 0, 0);
        let last = session.client.activity.last_command();
        self.last = last.and_then(|index| registry::all().get(index));
        let mut last = self.last;
        // Pipelines repeat commands: a request with the name and length of the last one needs no
        // lookup. Commands with subcommands do, because their second word counts as well.
        let mut known = None;
        plan.requests.extend(requests.map(|args| {
            let form = (args.len(), args.get(0));
            let entry = match known {
                Some((known, entry)) if known == form => Some(entry),
                _ => {
                    let entry = resolve(args, last).ok();
                    known = entry.filter(|entry| entry.has_own_name()).map(|entry| (form, entry));
                    entry
                }
            };
            let name = entry.and_then(|entry| args.get(entry.prefetched_key?));
            last = entry.or(last);
            Planned { entry, hash: name.map(hash_name) }
        }));
    }

    #[inline]
    fn note_last(&mut self, entry: &'static CommandEntry, session: &Session) {
        if self.last.is_none_or(|last| last.index != entry.index) {
            self.last = Some(entry);
            session.client.activity.set_last_command(entry.index);
        }
    }

    /// Records the time of the last commands. The caller must call this after the last request.
    pub fn finish(mut self) {
        self.stopwatch.settle(self.thread_stats);
        self.node.end_holding_messages();
    }

    fn refuse(
        &self,
        entry: Option<&CommandEntry>,
        refusal: Refusal,
        session: &mut Session,
        out: &mut Vec<u8>,
    ) {
        // If this was a request of SYNCED, its share of a wait must not go to a later one.
        session.synced = None;
        if let Some(entry) = entry {
            self.thread_stats.rejected(entry.index);
        }
        match self.refuse_after_multi(entry, session, refusal) {
            Refusal::Error(text) => {
                self.node.stats.error(&String::from_utf8_lossy(&text));
                ReplyWriter::new(out, session.protocol).error_bytes(&text);
            }
            Refusal::Attack => {
                self.report_attack(session);
                session.after = After::Close;
            }
        }
    }

    #[cold]
    fn refuse_unadmitted(
        &self,
        (entry, refusal): (Option<&CommandEntry>, Refusal),
        session: &mut Session,
        args: Args<'_>,
        out: &mut Vec<u8>,
    ) {
        let start = out.len();
        self.refuse(entry, refusal, session, out);
        // MONITOR shows an EXEC even if it is refused.
        if let Some(exec) = entry.filter(|entry| entry.is_exec())
            && self.node.monitors.any()
        {
            self.feed_monitors(exec, session, args);
        }
        if take_silence(session) {
            out.truncate(start);
        }
    }

    /// Logs a cross-protocol attack.
    fn report_attack(&self, session: &Session) {
        if !self.node.log_limits.clients.admits("attack") {
            return;
        }
        tracing::warn!(
            "Possible SECURITY ATTACK detected. It looks like somebody is sending POST or \
                     Host: commands to Headcount. This is likely due to an attacker attempting to \
                     use Cross Protocol Scripting to compromise your instance. Connection from {} \
                     aborted.",
            session.client.addr
        );
    }

    /// Runs a command, writes its reply or error, and records statistics. `held` are the keys of
    /// the transaction or script that it belongs to.
    fn run(
        &mut self,
        request: &ResolvedRequest<'_>,
        session: &mut Session,
        out: &mut Vec<u8>,
        held: Option<&mut Keys<'b>>,
    ) {
        let ResolvedRequest { entry, args, .. } = *request;
        let is_tracked = self.node.hot_keys.is_active() && !session.execution.in_script;
        let alone = is_tracked || alone(entry, args, self.config.get(&self.node.config));
        if !entry.command.flags.has(Flags::FAST) {
            self.node.keyspace.written.relieve_deputy();
            // Only CLIENT LIST shows the sizes, and it is not FAST.
            session.client.activity.set_request(args.iter().map(<[u8]>::len));
        }
        self.stopwatch.before(entry, alone, self.thread_stats);
        self.show_script(entry, session, args);
        let start = out.len();
        // If a command panics, unwinding releases its locks and only its own connection is closed.
        // In a transaction it counts as failed, and the rest runs before the connection is closed.
        let attempt = || self.lock_and_run(request, session, out, held);
        let failed = match catch_unwind(AssertUnwindSafe(attempt)) {
            Ok(Ok(())) => false,
            Ok(Err(CommandError::Contended)) => {
                session.after = After::Repeat;
                return;
            }
            Ok(Err(CommandError::Heavy)) => return self.hand_over(request, session),
            failure => {
                out.truncate(start);
                self.reply_failure(entry, failure.ok().and_then(Result::err), session, out);
                true
            }
        };
        if let Some(progress) = self.node.progress()
            && entry.command.flags.has(Flags::WRITE)
        {
            session.drains.wrote = progress.ticket();
        }
        self.note_if_urgent(entry.command, session);
        // DEBUG SLEEP sleeps after the command here, but Redis counts the time as the command's.
        if let After::SleepMs(ms) = session.after {
            self.stopwatch.add(Duration::from_millis(ms));
        }
        let elapsed = self.stopwatch.after(entry, alone, failed, self.thread_stats);
        if let Some(elapsed) = elapsed {
            self.note_if_slow(entry, session, args, elapsed);
            if is_tracked {
                self.note_keys(request, elapsed, out.len().saturating_sub(start));
            }
        }
        if self.node.monitors.any() && !showing::hidden_from_monitors(entry) {
            self.feed_monitors(entry, session, args);
        }
    }

    /// Locks the command's keys, unless they are `held` already, and runs it. If it needs exclusive
    /// access after it has begun with shared access, it runs again.
    fn lock_and_run(
        &self,
        request: &ResolvedRequest<'_>,
        session: &mut Session,
        out: &mut Vec<u8>,
        held: Option<&mut Keys<'b>>,
    ) -> Result<(), CommandError> {
        let (keyspace, db) = (&self.node.keyspace, session.db);
        let only_key = request.only_key(db);
        if let Some(keys) = held {
            if keys.is_of_script() {
                match only_key {
                    Some((_, key)) => keys.lock(key),
                    None => locking::lock(keys, keyspace, request, db),
                }
            }
            return self.run_locked(request, only_key, session, out, keys);
        }
        let start = out.len();
        // INCR counts with a shared lock. It could do so between a read and the moment in which the
        // read is remembered, and would then invalidate nothing.
        let mut mode = match session.remembers() && !request.key_arguments.is_empty() {
            true => Mode::Exclusive,
            false => locking::first_mode(request.entry.command),
        };
        let can_repeat = session.can_repeat();
        loop {
            let mut opened = match only_key {
                // This is by far the most frequent case.
                Some((_, key)) if can_repeat => keyspace.try_open_once(key, mode, self.now_ms),
                Some((_, key)) => keyspace.try_open(key, mode, self.now_ms),
                None => {
                    let how = (mode, can_repeat);
                    locking::open(keyspace, request, db, how, self.now_ms)
                }
            };
            let Some(keys) = opened.as_mut().filter(|keys| !keys.needs_purge()) else {
                return Err(match can_repeat && !keyspace.locks.is_held_up() {
                    true => CommandError::Contended,
                    false => CommandError::fixed(busy(self.node)),
                });
            };
            if !self.is_still_here(request, session) {
                return Err(if session.execution.in_exec {
                    MOVED_AWAY
                } else {
                    CommandError::Contended
                });
            }
            match self.run_locked(request, only_key, session, out, keys) {
                Err(CommandError::NeedsExclusive) if mode == Mode::Shared => {
                    out.truncate(start);
                    mode = Mode::Exclusive;
                }
                result => return result,
            }
        }
    }

    /// Calls the command's function with the keys that it may access.
    fn run_locked<'a>(
        &self,
        request: &ResolvedRequest<'a>,
        only_key: Option<(usize, KeyRef<'a>)>,
        session: &mut Session,
        out: &mut Vec<u8>,
        keys: &mut Keys<'b>,
    ) -> Result<(), CommandError> {
        let (command, args) = (request.entry.command, request.args);
        if args.bytes() > WRITE_BYTES_MAX && command.flags.has(Flags::DENYOOM) {
            return Err(TOO_LARGE);
        }
        keys.author = session.author();
        let reply = ReplyWriter::new(out, session.protocol);
        let (node, thread_stats) = (self.node, self.thread_stats);
        let mut call = Call { node, thread_stats, session, args, only_key, keys, reply };
        let result = (command.run)(&mut call);
        let (hits, misses) = call.keys.take_lookups();
        // As in Redis, only reads count as hits and misses of the keyspace.
        let was_read =
            command.flags.has(Flags::READONLY) && result != Err(CommandError::NeedsExclusive);
        if was_read {
            self.thread_stats.looked_up(hits, misses);
        }
        // Keys are registered only now, so that an expiry that this command has discovered does
        // not invalidate them.
        if was_read && command.reach != Reach::Script && call.session.remembers() {
            let reader = &call.session.client;
            request.keys().for_each(|key| self.node.tracking.reads(reader, key));
        }
        call.keys.notify_missed(was_read);
        if call.keys.take_changed() && command.flags.has(Flags::WRITE) {
            self.thread_stats.changed();
        }
        result
    }
}

mod admission;
mod direct;
mod exec;
mod failing;
mod linearizable_command;
mod locking;
mod modes;
mod monitor_line;
mod pausing;
mod routing;
mod routing_exec;
mod routing_primary;
mod script;
mod showing;
mod stopwatch;
mod synced;
mod target;
pub use exec::ABORTED_BECAUSE;
use modes::{allowed_to_subscribers, end_caching, silence, take_silence};
use routing::Destination;
use script::is_heavy;
pub(super) use script::run_script;
#[cfg(test)]
mod tests;
