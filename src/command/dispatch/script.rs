//! Execution of scripts, and of the commands that they call.

use super::routing::refusal_with_groups;
use super::target::{NO_QUORUM, NO_REPLICAS};
use super::*;
use crate::call::MANY;
use crate::request::forwarding::may_write;
use crate::shared::lua::{ThreadState, is_brief, log, with_state};
use crate::shared::script_refusals as refusals;
use crate::table::CommandGroup;
use crate::{ScriptDone, ScriptRequest};
use headcount_acl::DenialContext;
use headcount_base::key_slot;
use headcount_node::Receipts;
use headcount_node::Scripts;
use headcount_node::scripts::Started;
use headcount_replication::forwarding::{Class, Target};
use headcount_resp::{Protocol, Span};
use headcount_script::{Code, Host, ScriptFlags};
use headcount_store::Scope;
use std::sync::atomic::Ordering;

/// Maximum number of requests that go to the script thread with another one.
const FURTHER_MAX: usize = 31;
/// Maximum size of such a request, and the size of the replies after which no further one runs.
const FURTHER_MAX_BYTES: usize = 16 * 1024;
/// The time after which no further request runs, because other clients wait for the thread.
const FURTHER_TIME: Duration = Duration::from_millis(1);

impl<'b> Batch<'b, '_> {
    /// Runs EVAL, FCALL and similar commands outside of a transaction. A brief script or function
    /// runs on this serving thread if no other one runs; all others go to the script thread,
    /// because this thread also serves other connections.
    pub(super) fn execute_script(
        &mut self,
        request: &ResolvedRequest<'_>,
        session: &mut Session,
        out: &mut Vec<u8>,
    ) {
        if !session.execution.hands_over {
            return self.run(request, session, out, None);
        }
        let ResolvedRequest { entry, args, .. } = *request;
        let keyspace = &self.node.keyspace;
        // The script thread can purge expired members of its keys without delaying others.
        let is_behind = || {
            keyspace.expirer().next_expiry_ms().is_some_and(|at_ms| at_ms <= self.now_ms)
                && request.keys().any(|name| {
                    keyspace.has_expired_members(KeyRef::new(session.db, name), self.now_ms)
                })
        };
        let version = keyspace.functions_version();
        let is_brief = is_brief(self.node, entry, args, version) && !is_behind();
        let open = || keyspace.open_nowait(Scope::Script, Mode::Exclusive, self.now_ms);
        // Until scripts are locked out, a function may be replaced by one that is not brief.
        match is_brief.then(open).flatten().filter(|_| keyspace.functions_version() == version) {
            Some(_) if !self.is_still_here(request, session) => session.after = After::Repeat,
            Some(mut keys) => self.run(request, session, out, Some(&mut keys)),
            None => self.hand_over(request, session),
        }
    }

    /// Hands a request over to the script thread.
    pub(super) fn hand_over(&self, request: &ResolvedRequest<'_>, session: &mut Session) {
        let ResolvedRequest { entry, args, .. } = *request;
        let request = Box::new(ScriptRequest::new(entry, session, args));
        session.after = After::AwaitScript { request, silent: session.is_silent() };
    }

    /// Lets the `next` requests of a pipeline share the way to the script thread with `first`, as
    /// long as they call the same script and would be admitted and routed like it.
    pub fn add_further<'a>(
        &mut self,
        first: &mut ScriptRequest,
        session: &Session,
        next: impl Iterator<Item = Args<'a>>,
    ) {
        let (node, entry, args) = (self.node, first.entry, Args::of(&first.words));
        if entry.command.script.is_none()
            || first.wrapper.is_some()
            || !self.is_usual(session)
            || self.slot_table(session).is_some()
        {
            return;
        }
        let placement = self.placement(&ResolvedRequest::new(entry, args), session);
        let is_same_call = |other: &Args<'_>| {
            other.bytes() <= FURTHER_MAX_BYTES && other.iter().take(3).eq(args.iter().take(3))
        };
        let runs_alike = |other: &Args<'_>| {
            let request = ResolvedRequest::new(entry, *other);
            let slot = request.keys().next().map(key_slot);
            permission::check(node, &session.account, &request).is_ok()
                && self.placement(&request, session) == placement
                && node
                    .consensus
                    .as_ref()
                    .is_none_or(|it| request.keys().all(|key| it.prefix_of(key).is_none()))
                && (node.cluster.is_none() || request.keys().all(|key| Some(key_slot(key)) == slot))
        };
        let alike = next.take(FURTHER_MAX).take_while(is_same_call).take_while(runs_alike);
        first.further = alike.map(Args::to_words).collect();
    }

    /// Runs a script that a connection has handed over to the script thread, and as many of the
    /// further requests as take little time.
    pub fn execute_handed_over(&mut self, request: ScriptRequest) -> ScriptDone {
        let ScriptRequest { entry, mut session, words, further, wrapper } = request;
        // Whether the request may still run here depends on the current prefixes.
        self.config.get(&self.node.config);
        let (mut reply, mut done, begun) = (Vec::new(), 0_usize, self.stopwatch.boundary());
        for words in std::iter::once(&words).chain(&further) {
            let request = ResolvedRequest::new(entry, Args::of(words));
            for name in request.keys() {
                self.node.keyspace.purge_in_steps(KeyRef::new(session.db, name), self.now_ms);
            }
            self.run(&request, &mut session, &mut reply, None);
            self.serve_waiting();
            done += usize::from(!matches!(session.after, After::Repeat));
            if !matches!(session.after, After::Nothing)
                || reply.len() >= FURTHER_MAX_BYTES
                || self.stopwatch.boundary().duration_since(begun) >= FURTHER_TIME
            {
                break;
            }
        }
        self.node.tracking.broadcast();
        ScriptDone {
            reply,
            further: done.saturating_sub(1),
            drains: session.drains.clone(),
            closes: matches!(session.after, After::Close),
            moved: (done == 0).then(|| wrapper.unwrap_or(words)),
            receipts: Receipts::take(),
        }
    }
}

/// Whether a request writes so much that it would keep the other clients of its thread waiting: a
/// command with thousands of members, or a large payload of DUMP.
pub(super) fn is_heavy(request: &ResolvedRequest<'_>, session: &Session) -> bool {
    let ResolvedRequest { entry, args, .. } = *request;
    let flags = entry.command.flags;
    args.len() > MANY
        && flags.has(Flags::WRITE)
        && !flags.has(Flags::BLOCKING)
        && session.can_repeat()
}

/// Runs a script or function with the locks of `call`, and writes its reply. `keys` and `arguments`
/// are what Lua sees as KEYS and ARGV.
pub(crate) fn run_script(
    call: &mut Call<'_, '_>,
    code: Code<'_>,
    flags: ScriptFlags,
    keys: &[&[u8]],
    arguments: &[&[u8]],
    is_read_only: bool,
) -> Result<(), CommandError> {
    with_state(call.node, |state| {
        if matches!(code, Code::Function(..)) {
            state.unload_old_libraries(call.node);
        }
        run_in(state, call, code, flags, (keys, arguments), is_read_only)
    })
    .map_err(CommandError::Script)?
}

fn run_in(
    ThreadState { engine, config: cached, .. }: &mut ThreadState,
    call: &mut Call<'_, '_>,
    code: Code<'_>,
    flags: ScriptFlags,
    (keys, arguments): (&[&[u8]], &[&[u8]]),
    is_read_only: bool,
) -> Result<(), CommandError> {
    let node = call.node;
    let mut batch = Batch::new(node, call.thread_stats, cached, call.keys.now_ms());
    let config = batch.config.get(&node.config);
    let is_out_of_memory = is_out_of_memory(node, config);
    refusals::before(node, config, flags, is_read_only, is_out_of_memory)?;
    let now = batch.stopwatch.boundary();
    let run = node.scripts.running.begin(config, now, started(code, call.args));
    let mut session = call.session.for_script();
    session.protocol = Protocol::Resp2;
    (session.execution.in_exec, session.execution.in_script) = (true, true);
    let mut host = Calls {
        batch: &mut batch,
        session,
        keys: call.keys,
        scripts: &node.scripts,
        is_read_only: is_read_only || flags.no_writes,
        is_out_of_memory: is_out_of_memory && !flags.allow_oom,
        slot: node.cluster.as_ref().and(keys.first()).map(|key| key_slot(key)),
        has_left_slot: false,
    };
    // Most replies fit, so that the buffer is allocated once.
    let mut reply = Vec::with_capacity(64);
    let ran = engine.run(code, (keys, arguments), &mut host, call.reply.protocol(), &mut reply);
    drop(run);
    let wrote = host.session.drains.wrote;
    call.session.drains.dumped = call.session.drains.dumped.max(host.session.drains.dumped);
    call.session.drains.note_as_primary(Class::Decision, host.session.drains.as_primary.get());
    // A request that declares keys of several slots has been counted already.
    if host.has_left_slot && keys.iter().all(|key| Some(key_slot(key)) == host.slot) {
        registry::named(call.args).into_iter().for_each(|entry| batch.count_cross_slot(entry));
    }
    batch.stopwatch.settle(batch.thread_stats);
    call.session.drains.wrote = wrote;
    // The script's SELECT does not affect the caller, so the caller's database is shown again.
    call.session.select(call.session.db);
    match ran {
        Ok(None) => call.reply.raw(&reply),
        // An error that a script returns counts like one that it raises.
        Ok(Some(failure)) | Err(failure) => return Err(CommandError::Script(failure)),
    }
    Ok(())
}

/// Returns what FUNCTION STATS shows while a function runs.
fn started(code: Code<'_>, args: Args<'_>) -> Option<Started> {
    match code {
        Code::Script(_) => None,
        Code::Function(_, name) => {
            // The framing before the first argument and after the last one needs room too.
            let mut request = Vec::with_capacity(args.bytes() + 32);
            let mut writer = ReplyWriter::new(&mut request, Protocol::Resp2);
            writer.array(args.len());
            args.iter().for_each(|word| writer.bulk(word));
            Some(Started { name: name.into(), request })
        }
    }
}

/// Whether memory use still exceeds `maxmemory` after eviction.
fn is_out_of_memory(node: &Node, config: &headcount_config::Config) -> bool {
    config.maxmemory_bytes != 0 && node.counted_memory().bytes > config.maxmemory_bytes
}

/// Runs the commands that a script calls.
struct Calls<'s, 'b, 'c> {
    batch: &'s mut Batch<'b, 'c>,
    session: Session,
    keys: &'s mut Keys<'b>,
    scripts: &'b Scripts,
    is_read_only: bool,
    is_out_of_memory: bool,
    /// On a node of a cluster, the slot of the script's first declared key.
    slot: Option<u16>,
    /// Whether the script has used a key of another slot, which may belong to another group one
    /// day.
    has_left_slot: bool,
}

impl Calls<'_, '_, '_> {
    /// Returns the command if the script may run it.
    fn admit<'a>(&mut self, args: Args<'a>) -> Result<ResolvedRequest<'a>, String> {
        let entry = match resolve(args, self.batch.last) {
            Ok(entry) => entry,
            Err((None, _)) => return Err(self.refused(None, refusals::UNKNOWN)),
            Err((entry, _)) => return Err(self.refused(entry, refusals::ARITY)),
        };
        self.batch.last = Some(entry);
        let hash = entry.only_key.and_then(|at| args.get(at)).map(hash_name);
        let request = ResolvedRequest::with_hash(entry, args, hash);
        let flags = entry.command.flags;
        if flags.has(Flags::NOSCRIPT) && !self.admits_by_debug(entry) {
            return Err(self.refused(Some(entry), refusals::NOT_ALLOWED));
        }
        if let Err(denied) = permission::check(self.batch.node, &self.session.account, &request) {
            let (caller, context) = (self.session.caller(), DenialContext::Script);
            let (node, now_ms) = (self.batch.node, self.batch.now_ms);
            permission::note(node, caller, denied, context, &request, now_ms);
            return Err(self.refused(Some(entry), refusals::denied(denied)));
        }
        if let Some(consensus) = &self.batch.node.consensus
            && let Some(text) = super::linearizable::refusal(consensus, &self.session, &request)
        {
            return Err(self.refused(Some(entry), &text));
        }
        if self.batch.node.cluster.is_some()
            && let Some(text) = self.refusal_by_groups(&request)
        {
            return Err(self.refused(Some(entry), &text));
        }
        let writes = flags.has(Flags::WRITE);
        // A read-only script is refused MAY_WRITE commands too, so that CLIENT PAUSE WRITE need not
        // block it.
        if self.is_read_only && (writes || flags.has(Flags::MAY_WRITE)) {
            return Err(self.refused(Some(entry), refusals::READ_ONLY));
        }
        if writes {
            let config = self.batch.config.get(&self.batch.node.config);
            let disk = self.batch.node.disk();
            if let Some(text) = disk.and_then(|disk| misconf(disk, config)) {
                return Err(self.refused(Some(entry), &text));
            }
        }
        // A script that has written may finish, even if memory is exhausted.
        let is_begun = self.scripts.running.has_written();
        if flags.has(Flags::DENYOOM) && self.is_out_of_memory && !is_begun {
            return Err(self.refused(Some(entry), OUT_OF_MEMORY));
        }
        if flags.has(Flags::WRITE) && !self.scripts.running.writes() {
            return Err("ERR Script killed by user with SCRIPT KILL...".to_owned());
        }
        Ok(request)
    }

    /// The error for a command that needs keys of another node.
    fn refusal_by_groups(&mut self, request: &ResolvedRequest<'_>) -> Option<String> {
        // A read-only script is refused such a command on every node.
        if self.is_read_only && may_write(request.entry) {
            return None;
        }
        let mut placement = self.batch.placement(request, &self.session);
        if placement.needs_primary() {
            // As in Redis, a script that has written may finish without followers.
            let has_written = self.scripts.running.has_written();
            placement.writes_primary_keys &= !has_written;
            request.placement.set(Some(placement));
            let needs_quorum =
                || self.batch.config.last().is_some_and(|it| it.one_address.rules.quorum);
            match self.batch.target(None, placement, &self.session) {
                Target::Local | Target::AsPrimary => {}
                Target::NoReplicas => return Some(NO_REPLICAS.to_owned()),
                Target::NoQuorum | Target::AfterHandover if needs_quorum() && !has_written => {
                    return Some(NO_QUORUM.to_owned());
                }
                _ => return Some(refusals::NOT_ON_PRIMARY.to_owned()),
            }
        }
        if let Some(reason) = request.entry.command.route.refusal_when_nested() {
            self.batch.count_cross_slot(request.entry);
            let is_divided = self.batch.slot_table(&self.session).is_some();
            return is_divided.then(|| refusal_with_groups(request.entry, reason));
        }
        self.has_left_slot |= request.keys().any(|key| Some(key_slot(key)) != self.slot);
        (!self.batch.is_still_here(request, &self.session)).then(|| refusals::NOT_LOCAL.to_owned())
    }

    /// DEBUG SET-DISABLE-DENY-SCRIPTS admits commands that scripts normally cannot call, but never
    /// blocking ones, transactions, subscriptions or scripts.
    fn admits_by_debug(&self, entry: &CommandEntry) -> bool {
        let command = entry.command;
        let waits = command.flags.has(Flags::BLOCKING) || command.reach == Reach::Script;
        let is_single = !matches!(command.group, CommandGroup::Transactions | CommandGroup::PubSub);
        self.scripts.allows_noscript.load(Ordering::Relaxed) && is_single && !waits
    }

    fn refused(&self, entry: Option<&CommandEntry>, text: &str) -> String {
        if let Some(entry) = entry {
            self.batch.thread_stats.rejected(entry.index);
        }
        self.batch.node.stats.error(text);
        text.to_owned()
    }
}

impl Host for Calls<'_, '_, '_> {
    fn call(&mut self, bytes: &[u8], spans: &[Span], reply: &mut Vec<u8>) -> Result<(), String> {
        let request = self.admit(Args::new(bytes, spans))?;
        self.batch.run(&request, &mut self.session, reply, Some(self.keys));
        if !matches!(self.session.after, After::Nothing)
            && let After::SleepMs(ms) = std::mem::take(&mut self.session.after)
        {
            std::thread::sleep(Duration::from_millis(ms));
        }
        Ok(())
    }

    fn may_call(&mut self, bytes: &[u8], spans: &[Span]) -> Option<bool> {
        let args = Args::new(bytes, spans);
        let request = ResolvedRequest::new(resolve(args, None).ok()?, args);
        Some(permission::check(self.batch.node, &self.session.account, &request).is_ok())
    }

    fn set_protocol(&mut self, protocol: Protocol) {
        self.session.protocol = protocol;
    }

    fn log(&mut self, level: i64, message: &str) {
        log(level, message);
    }
}
