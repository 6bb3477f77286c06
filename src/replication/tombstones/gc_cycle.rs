//! The steps in which the garbage of one GC cycle is collected.

use super::closing::ListedGcCycle;
use super::collected::GcRecord;
use super::collector::{CollectorStep, Confirmations};
use crate::caller::Now;
use crate::wire::VersionVector;
use crate::wire::message::VersionReport;
use crate::wire::vector::{covers, join};
use headcount_base::{MonoMs, assert_rule};
use headcount_crdt::{Due, GcCycle};
use headcount_store::{
    CHUNK_KEYS, CollectionStep, ConfirmedBySide, ConfirmedGarbage, ExpiredKey, Keyspace, ListedKey,
    OldNames,
};
use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

/// Some of the keys with tombstones of one GC cycle, shared with anti-entropy rounds.
pub(crate) type SharedTombstones = Arc<[ListedKey]>;

/// How far the collection of a GC cycle has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum GcPhase {
    /// The keys wait until all members have confirmed the deletions.
    Noted,
    /// The tombstones are dropped, and only keys with expired generations are left.
    Confirmed,
    /// The expired generations are causally stable here, and wait until they are on all members.
    Stable,
}

/// What is known of some garbage, in whichever GC cycle it is listed.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct GarbageFacts {
    /// When the oldest of it was first listed.
    pub(super) since_ms: Option<MonoMs>,
    /// Whether an anti-entropy round waits until it is collected.
    pub(super) is_watched: bool,
}

impl GarbageFacts {
    pub(super) fn join(&mut self, other: GarbageFacts) {
        self.since_ms = self.since_ms.into_iter().chain(other.since_ms).min();
        self.is_watched |= other.is_watched;
    }
}

/// A closed GC cycle, with the keys in which something is left to collect.
#[derive(Debug)]
pub(super) struct ClosedGcCycle {
    pub(super) gc_cycle: GcCycle,
    pub(super) may: VersionVector,
    /// What this node held when the cycle was closed. It cannot declare generations of later
    /// batches causally stable.
    pub(super) holds: VersionVector,
    pub(super) closed: Now,
    /// Whether everything that had expired when the GC cycle was closed is recorded in it or in an
    /// earlier one.
    pub(super) is_swept: bool,
    /// Whether it lists the garbage that an earlier fence has held.
    pub(super) has_held: bool,
    pub(super) facts: GarbageFacts,
    pub(super) phase: GcPhase,
    /// The keys that have yet to take the step to the next phase.
    waiting: VecDeque<SharedTombstones>,
    /// How many of their first chunk have taken it, and what is left of the next key.
    position: (usize, Option<Due>),
    /// The keys that wait for the next phase.
    stepped: VecDeque<SharedTombstones>,
    /// The lock numbers of the shards that list causally stable generations for this GC cycle.
    stable_in: BTreeSet<u32>,
}

/// One call of the collector.
pub(super) struct Pass<'a, C> {
    pub(super) keyspace: &'a Keyspace,
    pub(super) members: &'a C,
    pub(super) old: Option<&'a OldNames>,
    pub(super) now: Now,
    /// The number of keys and members that may still be handled.
    pub(super) budget: usize,
    pub(super) steps: Vec<CollectorStep>,
}

impl ClosedGcCycle {
    pub(super) fn new(
        listed: ListedGcCycle,
        (holds, may): (&VersionVector, &VersionVector),
        facts: GarbageFacts,
    ) -> ClosedGcCycle {
        ClosedGcCycle {
            gc_cycle: listed.ended.gc_cycle,
            may: may.clone(),
            holds: listed.holds.unwrap_or_else(|| holds.clone()),
            closed: listed.at,
            is_swept: listed.is_swept,
            has_held: false,
            facts: GarbageFacts { since_ms: facts.since_ms.or(Some(listed.at.mono_ms)), ..facts },
            phase: GcPhase::Noted,
            waiting: listed.keys.into(),
            position: (0, None),
            stepped: VecDeque::new(),
            stable_in: BTreeSet::new(),
        }
    }

    pub(super) fn chunks(&self) -> impl Iterator<Item = &SharedTombstones> {
        self.stepped.iter().chain(&self.waiting)
    }

    pub(super) fn len(&self) -> usize {
        self.chunks().map(|chunk| chunk.len()).sum()
    }

    pub(super) fn is_done(&self) -> bool {
        self.chunks().next().is_none() && self.stable_in.is_empty()
    }

    /// Takes over the keys of an earlier GC cycle. Both wait for their confirmation.
    pub(super) fn absorb(&mut self, older: &ClosedGcCycle) {
        join(&mut self.may, &older.may);
        self.facts.join(older.facts);
        self.has_held |= older.has_held;
        let mut keys: Vec<_> =
            older.chunks().chain(self.chunks()).flat_map(|it| it.iter().copied()).collect();
        keys.sort();
        keys.dedup_by(|next, kept| kept.replaces(next));
        self.restart_phase(keys.chunks(CHUNK_KEYS).map(Arc::from).collect());
    }

    /// Brings back what has expired too early, if the clock was set back since the GC cycle.
    pub(super) fn follow_clock(&mut self, keyspace: &Keyspace, now: Now) {
        if self.closed.wall_ms > now.wall_ms && self.phase != GcPhase::Stable {
            let restored = self
                .chunks()
                .map(|it| keyspace.collector().restore_unexpired(it, now.wall_ms.get()).into());
            self.restart_phase(restored.collect());
            self.closed.wall_ms = now.wall_ms;
        }
    }

    pub(super) fn collect(&mut self, pass: &mut Pass<'_, impl Confirmations>, record: &GcRecord) {
        let Pass { keyspace, members, old, now, budget, .. } = *pass;
        let may = members.needed(&self.may);
        if !members.confirmed(&may, MonoMs::ZERO) {
            return;
        }
        assert_rule!(
            "R3",
            members.reports().all(|it| it.is_some_and(|it| covers(&it.holds, &may))),
            "tombstones are dropped before every member has reported {may:?}"
        );
        record.note(self.gc_cycle, &may);
        let passed_ms = members.passed_ms().min(now.wall_ms).get();
        let side = old.map(|old| ConfirmedBySide {
            old,
            reviews_held: self.has_held,
            settles_registers: members.is_majority(),
        });
        let confirmed = ConfirmedGarbage { upto: self.gc_cycle, passed_ms, side };
        let mut step = CollectionStep { budget, rest: self.position.1, dropped: Vec::new() };
        while let Some(chunk) = self.waiting.front().filter(|_| step.budget > 0) {
            if let Some(listings) = chunk[self.position.0..].chunk_by(ListedKey::is_same_key).next()
            {
                keyspace.collector().prefetch(&chunk[self.position.0..]);
                keyspace.collector().collect_listed(
                    listings,
                    &confirmed,
                    &mut step,
                    now.wall_ms.get(),
                );
                self.position.0 += if step.rest.is_none() { listings.len() } else { 0 };
            } else {
                let expired: Arc<[_]> =
                    chunk.iter().copied().filter(ListedKey::has_expired).collect();
                self.stepped.extend((!expired.is_empty()).then_some(expired));
                self.waiting.pop_front();
                self.position.0 = 0;
            }
        }
        (pass.budget, self.position.1) = (step.budget, step.rest);
        pass.steps.push(CollectorStep::Collected(step.dropped));
        self.enter_if_stepped(GcPhase::Confirmed);
    }

    pub(super) fn mark_stable(&mut self, pass: &mut Pass<'_, impl Confirmations>) {
        let Pass { keyspace, members, now, .. } = *pass;
        let is_due = members.passed_ms() >= self.closed.wall_ms
            && members.confirmed(&members.needed(&self.may), self.closed.mono_ms);
        if is_due {
            let keys = self.take_expired(pass);
            self.stable_in.extend(keyspace.collector().mark_stable(
                &keys,
                self.gc_cycle,
                now.wall_ms.get(),
            ));
            pass.steps.push(CollectorStep::Stable(keys));
            self.enter_if_stepped(GcPhase::Stable);
        }
    }

    pub(super) fn drop_generations(&mut self, pass: &mut Pass<'_, impl Confirmations>) {
        let (may, closed_ms) = (pass.members.needed(&self.may), self.closed.wall_ms);
        if pass.members.stable(&may, closed_ms) {
            let is_stable_in =
                |it: &VersionReport| it.swept_ms >= closed_ms && covers(&it.stable, &may);
            assert_rule!(
                "R5",
                self.phase == GcPhase::Stable
                    && pass.members.reports().all(|it| it.is_some_and(is_stable_in)),
                "expired generations are dropped before every member has marked them"
            );
            let keys = self.take_expired(pass);
            pass.keyspace.collector().drop_stable(&keys, pass.now.wall_ms.get());
            pass.steps.push(CollectorStep::Dropped(keys));
        }
    }

    /// Returns the expired generations of as many waiting keys as the budget allows.
    fn take_expired<C>(&mut self, pass: &mut Pass<'_, C>) -> Vec<ExpiredKey> {
        let mut keys = Vec::new();
        while pass.budget > 0
            && let Some(chunk) = self.next_chunk(pass.keyspace)
        {
            keys.extend(pass.keyspace.collector().expired_keys(&chunk, pass.old));
            pass.budget = pass.budget.saturating_sub(chunk.len());
        }
        keys
    }

    fn next_chunk(&mut self, keyspace: &Keyspace) -> Option<SharedTombstones> {
        while self.phase == GcPhase::Stable && self.waiting.is_empty() {
            let keys = keyspace.collector().stable_keys(self.stable_in.pop_first()?, self.gc_cycle);
            // The shard removes them from a sorted list, which costs least at its end.
            self.waiting.extend(keys.rchunks(CHUNK_KEYS).map(Arc::from));
        }
        self.waiting.pop_front()
    }

    fn enter_if_stepped(&mut self, phase: GcPhase) {
        if self.waiting.is_empty() {
            (self.phase, self.waiting) = (phase, std::mem::take(&mut self.stepped));
        }
    }

    fn restart_phase(&mut self, keys: VecDeque<SharedTombstones>) {
        (self.waiting, self.position, self.stepped) = (keys, (0, None), VecDeque::new());
    }
}
