//! Runs requests of a pipeline directly, which saves most of the dispatcher's work.
//!
//! [`Batch::execute`] handles every condition under which a request may be refused, delayed, shown
//! to others or answered differently. Nearly always none of these conditions holds. So they are
//! checked once for up to 16 requests, whose commands then run by their direct functions
//! ([`crate::shared::direct`]). A request that these cannot answer goes through
//! [`Batch::execute`], and so do the others of its group, since they are probably alike.

use super::*;
use crate::dispatch::stopwatch::is_precise;
use crate::request::placement::Placement;
use crate::shared::direct::{DirectCall, DirectEffect, RunDirectly};
use headcount_base::key_slot;
use headcount_replication::Owner;
use headcount_replication::forwarding::Target;
use headcount_store::{DIRECT_MAX_KEYS, DirectAccess, DirectKey};
use smallvec::SmallVec;

struct DirectRequest<'a> {
    entry: &'static CommandEntry,
    run: RunDirectly,
    args: Args<'a>,
}

impl DirectRequest<'_> {
    /// The member that the request names, to be prefetched.
    fn member(&self) -> Option<&[u8]> {
        self.args.get(self.entry.command.direct_member?.into())
    }
}

impl Plan {
    /// The next requests, up to the maximum of a group.
    #[inline]
    fn ahead(&self) -> &[Planned] {
        let ahead = self.requests.get(self.next..).unwrap_or_default();
        &ahead[..ahead.len().min(DIRECT_MAX_KEYS)]
    }
}

impl Planned {
    fn direct(&self) -> Option<(&'static CommandEntry, RunDirectly)> {
        let entry = self.entry?;
        Some((entry, entry.command.direct?))
    }
}

impl Batch<'_, '_> {
    /// Runs some of the next `requests`, and returns their number. If it is 0, [`Batch::execute`]
    /// has to run the next one. Stops once `out` has `full_bytes`.
    pub fn execute_directly<'a>(
        &mut self,
        plan: &mut Plan,
        mut requests: impl Iterator<Item = Args<'a>>,
        session: &mut Session,
        out: &mut Vec<u8>,
        full_bytes: usize,
    ) -> usize {
        if plan.next < plan.singly {
            return 0;
        }
        let next = plan.ahead().first().and_then(|planned| planned.entry);
        if let Some((entry, run)) = next.and_then(|entry| Some((entry, entry.command.direct_each?)))
        {
            let is_done = requests.next().is_some_and(|args| {
                self.read_each(DirectRequest { entry, run, args }, session, out)
            });
            plan.next += usize::from(is_done);
            plan.singly = plan.next + usize::from(!is_done);
            return usize::from(is_done);
        }
        let direct = plan.ahead().iter().take_while(|planned| planned.direct().is_some()).count();
        if direct == 0 || !self.is_usual(session) {
            self.load(session.db, plan, requests);
            plan.singly = plan.next + direct.max(1);
            return 0;
        }
        // Collecting would copy all of the vector's inline room, however few requests there are.
        let mut group = SmallVec::<_, DIRECT_MAX_KEYS>::new();
        group.extend(join(session.db, &plan.ahead()[..direct], requests));
        if !session.account.is_unrestricted() {
            let is_permitted =
                |(_, request): &&(_, DirectRequest<'_>)| self.permits(request, session);
            group.truncate(group.iter().take_while(is_permitted).count());
        }
        let done = self.run_group(&group, session, out, full_bytes);
        plan.loaded = plan.loaded.max(plan.next + direct);
        if done < direct {
            plan.singly = plan.next + direct;
        }
        plan.next += done;
        done
    }

    /// Runs a request that reads several keys, with all of them locked. Returns false, and does
    /// nothing, if [`Batch::execute`] has to run it.
    fn read_each(
        &mut self,
        request: DirectRequest<'_>,
        session: &Session,
        out: &mut Vec<u8>,
    ) -> bool {
        let (node, &DirectRequest { entry, run, args }) = (self.node, &request);
        let names = args.from(1);
        // Keys that a peer has written atomically must be read atomically, which takes another
        // lock.
        let is_alone = node.consensus.is_none() && !node.keyspace.has_peers();
        // A request that runs again would report its missing keys again.
        let is_quiet = !node.keyspace.observed.reports_events();
        let is_short = (1..=DIRECT_MAX_KEYS).contains(&names.len());
        let placement = || self.placement(&ResolvedRequest::new(entry, args), session);
        let has_all_keys = || {
            node.cluster.is_none()
                || self.slot_table(session).is_none() && self.needs_no_primary(placement())
        };
        if !(is_short
            && is_alone
            && is_quiet
            && has_all_keys()
            && self.is_usual(session)
            && self.permits(&request, session))
        {
            return false;
        }
        let keys: SmallVec<(KeyRef<'_>, ()), DIRECT_MAX_KEYS> =
            names.iter().map(|name| (KeyRef::new(session.db, name), ())).collect();
        let (start, protocol) = (out.len(), session.protocol);
        let access =
            DirectAccess { author: session.author(), will_write: false, now_ms: self.now_ms };
        ReplyWriter::new(out, protocol).array(keys.len());
        let mut hits = 0;
        let read = |(): &(), key: &mut DirectKey<'_>| {
            let effect = run(&mut DirectCall { key, args, reply: ReplyWriter::new(out, protocol) });
            hits += u32::from(effect == Ok(DirectEffect::Hit));
            effect.is_ok()
        };
        // As in `run_group`, the request runs again if it panics.
        let attempt = || node.keyspace.access_directly(access, &keys, read);
        if catch_unwind(AssertUnwindSafe(attempt)).ok() != Some(keys.len()) {
            out.truncate(start);
            return false;
        }
        self.note_last(entry, session);
        self.stopwatch.before(entry, false, self.thread_stats);
        self.stopwatch.after(entry, false, false, self.thread_stats);
        self.thread_stats.looked_up(hits, keys.len() as u32 - hits);
        true
    }

    /// Prefetches the keys of the next requests, up to two of each, unless that has been done.
    pub(crate) fn load<'a>(
        &self,
        db: u16,
        plan: &mut Plan,
        requests: impl Iterator<Item = Args<'a>>,
    ) {
        if plan.next < plan.loaded {
            return;
        }
        let mut hashes: SmallVec<u64, { 2 * DIRECT_MAX_KEYS }> = SmallVec::new();
        for (planned, args) in plan.ahead().iter().zip(requests) {
            hashes.extend(planned.hash);
            let second = planned.entry.and_then(|entry| entry.fixed_keys.as_ref()?.get(1));
            if let Some(name) = second.and_then(|key| args.get(key.at)) {
                hashes.push(hash_name(name));
            }
        }
        // A request may name one key twice, and its neighbours may name the same.
        hashes.dedup();
        if hashes.len() > 1 {
            let mut entries = plan.ahead().iter().filter_map(|planned| planned.entry);
            let will_write = entries.any(|entry| entry.command.flags.has(Flags::WRITE));
            self.node.keyspace.prefetch(db, &hashes, will_write);
        }
        plan.loaded = plan.next + DIRECT_MAX_KEYS;
    }

    /// Whether the connection and the node are in none of the states that only [`Batch::execute`]
    /// handles.
    pub(super) fn is_usual(&mut self, session: &Session) -> bool {
        let node = self.node;
        self.config.get(&node.config);
        let Some(config) = self.config.last() else { return false };
        session.is_usual()
            && (session.authenticated || node.access.is_open())
            && !self.redirects_to_primary(session)
            && !node.pause.is_set()
            && !node.monitors.any()
            && !node.hot_keys.is_active()
            && !node.keyspace.locks.is_held_up()
            && !node.is_loading()
            && !is_precise(config)
            && node.disk().is_none_or(|disk| misconf(disk, config).is_none())
            && (config.maxmemory_bytes == 0
                || node.make_room(config, self.now_ms, false) == Room::Enough)
    }

    /// Whether the user may run a request. [`Batch::execute`] reports a denial.
    fn permits(&self, request: &DirectRequest<'_>, session: &Session) -> bool {
        let resolved = || ResolvedRequest::new(request.entry, request.args);
        session.account.is_unrestricted()
            || permission::check(self.node, &session.account, &resolved()).is_ok()
    }

    fn run_group(
        &mut self,
        group: &[(KeyRef<'_>, DirectRequest<'_>)],
        session: &mut Session,
        out: &mut Vec<u8>,
        full_bytes: usize,
    ) -> usize {
        let (node, mut done, mut end, mut has_written) = (self.node, 0, out.len(), false);
        let will_write = group.iter().any(|(_, it)| it.entry.command.flags.has(Flags::WRITE));
        let access = DirectAccess { author: session.author(), will_write, now_ms: self.now_ms };
        let (consensus, slot_table) = (node.consensus.as_ref(), self.slot_table(session));
        let has_exceptions =
            consensus.is_some() || slot_table.is_some() || self.may_need_primary(group, session);
        let runs_here = |batch: &Batch<'_, '_>, request: &DirectRequest<'_>, name: &[u8]| {
            let owner = slot_table.and_then(|table| session.other_owner(key_slot(name), table));
            consensus.is_none_or(|it| it.prefix_of(name).is_none())
                && batch.runs_directly(owner, batch.place_directly(request, name, session), session)
        };
        if has_exceptions && group.first().is_some_and(|(key, it)| !runs_here(self, it, key.name)) {
            return 0;
        }
        let is_exclusive =
            group.iter().any(|(_, it)| it.entry.command.direct_mode == Mode::Exclusive);
        let run = |request: &DirectRequest<'_>, key: &mut DirectKey<'_>| {
            let DirectRequest { entry, run, args } = *request;
            if end >= full_bytes && done > 0
                || has_exceptions && !runs_here(self, request, key.name())
            {
                return false;
            }
            self.note_last(entry, session);
            self.stopwatch.before(entry, false, self.thread_stats);
            // The store may pass a request again that has failed after a part of its reply.
            out.truncate(end);
            let reply = ReplyWriter::new(out, session.protocol);
            let Ok(effect) = run(&mut DirectCall { key, args, reply }) else { return false };
            (done, end) = (done + 1, out.len());
            has_written |= entry.command.flags.has(Flags::WRITE);
            self.stopwatch.after(entry, false, false, self.thread_stats);
            self.count(effect);
            true
        };
        // If a command panics, its request runs again by `Batch::execute`, which handles that.
        let attempt = || match is_exclusive {
            true => node.keyspace.write_directly(access, group, DirectRequest::member, run),
            false => node.keyspace.access_directly(access, group, run),
        };
        let _ = catch_unwind(AssertUnwindSafe(attempt));
        out.truncate(end);
        if let Some(progress) = self.node.progress().filter(|_| has_written) {
            session.drains.wrote = progress.ticket();
            for (_, request) in group.iter().take(done).filter(|_| node.cluster.is_some()) {
                self.note_if_urgent(request.entry.command, session);
            }
        }
        self.serve_waiting();
        done
    }

    /// Whether any of these requests may have to run on the primary, or to wait for it.
    #[inline]
    fn may_need_primary(
        &self,
        group: &[(KeyRef<'_>, DirectRequest<'_>)],
        session: &Session,
    ) -> bool {
        let Some(placer) = self.placer(session) else { return false };
        let needs_primary = |(key, it): &(KeyRef<'_>, DirectRequest<'_>)| {
            let placement = placer.place_on_key(it.entry, it.args, key.name);
            !self.needs_no_primary(self.in_session(placement, session))
        };
        group.iter().any(needs_primary)
    }

    fn place_directly(
        &self,
        request: &DirectRequest<'_>,
        name: &[u8],
        session: &Session,
    ) -> Placement {
        let placement =
            self.placer(session).map(|it| it.place_on_key(request.entry, request.args, name));
        placement.map_or(Placement::NONE, |it| self.in_session(it, session))
    }

    /// Whether a request runs here, and by its direct function. That of SET cannot keep the origin
    /// of a string, as an update without a primary has to (D7).
    fn runs_directly(&self, owner: Option<Owner>, placement: Placement, session: &Session) -> bool {
        match self.target(owner, placement, session) {
            Target::Local => !placement.needs_primary(),
            target => target == Target::AsPrimary,
        }
    }

    #[inline]
    fn count(&self, effect: DirectEffect) {
        match effect {
            DirectEffect::Changed => self.thread_stats.changed(),
            DirectEffect::Unchanged => {}
            DirectEffect::Hit => self.thread_stats.looked_up(1, 0),
            DirectEffect::Miss => self.thread_stats.looked_up(0, 1),
        }
    }
}

/// Joins requests with their plans.
fn join<'a>(
    db: u16,
    planned: &[Planned],
    requests: impl Iterator<Item = Args<'a>>,
) -> impl Iterator<Item = (KeyRef<'a>, DirectRequest<'a>)> {
    let join = move |(planned, args): (&Planned, Args<'a>)| {
        let (entry, run) = planned.direct()?;
        let key = KeyRef { db, name: args.get(entry.only_key?)?, hash: planned.hash? };
        Some((key, DirectRequest { entry, run, args }))
    };
    planned.iter().zip(requests).map_while(join)
}
