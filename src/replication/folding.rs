//! Schedules the folding of retired writers (docs/design/folding.md).
//!
//! Every node scans its keys, because each has to prune its own causal contexts. Only the *leader*
//! of a group proposes and commits folds, for one chunk of the keys after the other. Rule R10: it
//! commits only what all members have confirmed under the view in which it leads.

use crate::caller::Now;
use crate::wire::VersionVector;
use headcount_base::{MonoMs, Replica, UnixMs};
use headcount_crdt::{Fold, FoldStep, GcCycle, RetiredWriters};
use headcount_store::{FoldScan, Foldable, Keyspace};

/// The time from a retirement to its scan, which also covers those that follow soon.
const DELAY_MS: u64 = 2_000;
/// The longest time between two scans while something is left to fold.
const DELAY_MS_MAX: u64 = 3_600_000;
/// How long after a lost group was restored a newer backup of it may follow. Its counts could not
/// be told from a sum of restored and new ones.
const RESTORE_MS: u64 = 7 * 24 * 3_600_000;
/// Keys take several times their memory during a fold. So a chunk has as many as this many steps
/// read, or a share of all that the scan has read if that is more.
const CHUNK_STEPS: usize = 8;
const CHUNK_SHARE: usize = 32;

/// When and what this node folds.
#[derive(Debug, Default)]
pub(crate) struct Folding {
    /// The digest of the facts from which the retired writers were last computed.
    facts: u64,
    /// When the next scan is due, and how long it has then been waited for.
    due_ms: Option<MonoMs>,
    delay_ms: u64,
    pub(crate) pass: Option<Box<FoldPass>>,
    /// Whether the pass waits for a member, the disk or a restore.
    pub(crate) is_paused: bool,
    /// When a lost group was restored (Unix ms), if that was recently.
    pub(crate) restored_ms: Option<UnixMs>,
    /// The writers of the repeated commands of ONCE that this node remembers.
    pub(crate) retried_writers: Vec<Replica>,
}

/// A scan of all keys, with the folds that it leads to.
#[derive(Debug)]
pub(crate) struct FoldPass {
    fold: Fold,
    /// The hash of the membership view, from which the leader follows.
    view: u64,
    is_leader: bool,
    scan: FoldScan,
    /// The approximate number of keys and members that the scan has read.
    read: usize,
    proposed: Vec<Foldable>,
    /// The number of keys and members in `proposed`.
    chunk: usize,
    pub(crate) phase: Phase,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Phase {
    Scanning,
    /// The proposals have to be drained.
    Proposed,
    /// All members have to confirm these batches.
    Confirming(VersionVector),
    Committing,
    /// The tombstones of the commit, which are in this GC cycle, have to be collected.
    Collecting(GcCycle),
}

impl Folding {
    /// Records whether a group that has lost its data is merging a backup at present.
    pub(crate) fn note_restore(&mut self, is_restoring: bool, now: Now) {
        let recent = self.restored_ms.filter(|at_ms| now.wall_ms.abs_diff(*at_ms) < RESTORE_MS);
        self.restored_ms = is_restoring.then_some(now.wall_ms).or(recent);
    }

    pub(crate) fn awaits_backups(&self) -> bool {
        self.restored_ms.is_some()
    }

    /// Whether a scan has to begin. `facts` changes whenever other writers may have retired.
    pub(crate) fn is_due(&mut self, facts: u64, now: Now) -> bool {
        if std::mem::replace(&mut self.facts, facts) != facts {
            self.schedule(DELAY_MS, now);
        }
        self.pass.is_none() && self.due_ms.take_if(|due_ms| *due_ms <= now.mono_ms).is_some()
    }

    pub(crate) fn begin(&mut self, writers: RetiredWriters, id: u32, view: u64, is_leader: bool) {
        let (fold, scan, phase) = (Fold { writers, id }, FoldScan::default(), Phase::Scanning);
        self.pass = Some(Box::new(FoldPass {
            fold,
            view,
            is_leader,
            scan,
            read: 0,
            proposed: Vec::new(),
            chunk: 0,
            phase,
        }));
    }

    /// Has the proposals confirmed again under a new view, or gives up the pass if the leader has
    /// changed. Its proposals change no value, and the next commit resets them.
    pub(crate) fn follow_view(&mut self, view: u64, is_leader: bool, now: Now) {
        if self.pass.take_if(|pass| pass.is_leader != is_leader).is_some() {
            self.schedule(0, now);
        } else if let Some(pass) = self.pass.as_mut().filter(|pass| pass.view != view) {
            pass.view = view;
            if pass.chunk > 0 {
                pass.phase = Phase::Proposed;
            }
        }
    }

    pub(crate) fn is_busy(&self) -> bool {
        !self.is_paused
            && self
                .pass
                .as_ref()
                .is_some_and(|it| matches!(it.phase, Phase::Scanning | Phase::Committing))
    }

    /// Reads or changes about `budget` keys and members, unless the pass has to wait.
    pub(crate) fn step(&mut self, keyspace: &Keyspace, budget: usize, now: Now) {
        let Some(pass) = &mut self.pass else { return };
        match pass.phase {
            Phase::Scanning if pass.scan.has_ended => {
                if self.pass.take().is_some_and(|pass| pass.scan.has_found) {
                    self.schedule((2 * self.delay_ms).min(DELAY_MS_MAX), now);
                }
            }
            Phase::Scanning => pass.propose(keyspace, budget, now),
            Phase::Committing => pass.commit(keyspace, budget, now),
            Phase::Proposed | Phase::Confirming(_) | Phase::Collecting(_) => {}
        }
    }

    fn schedule(&mut self, delay_ms: u64, now: Now) {
        self.due_ms = Some(self.due_ms.unwrap_or(MonoMs::NEVER).min(now.mono_ms + delay_ms));
        self.delay_ms = delay_ms.max(DELAY_MS);
    }
}

impl FoldPass {
    fn propose(&mut self, keyspace: &Keyspace, budget: usize, now: Now) {
        let found = self.scan.step(keyspace, &self.fold, budget, now.wall_ms.get());
        self.read += budget;
        for foldable in found.into_iter().filter(|_| self.is_leader) {
            foldable.fold(keyspace, FoldStep::Propose, &self.fold, now.wall_ms.get());
            self.chunk += foldable.size();
            self.proposed.push(foldable);
        }
        let is_full = self.chunk >= (CHUNK_STEPS * budget).max(self.read / CHUNK_SHARE);
        if self.chunk > 0 && (is_full || self.scan.has_ended) {
            self.phase = Phase::Proposed;
        }
    }

    fn commit(&mut self, keyspace: &Keyspace, budget: usize, now: Now) {
        let left = self.chunk.saturating_sub(budget);
        while self.chunk > left
            && let Some(foldable) = self.proposed.pop()
        {
            foldable.fold(keyspace, FoldStep::Commit, &self.fold, now.wall_ms.get());
            self.chunk -= foldable.size();
        }
        if self.proposed.is_empty() {
            self.phase = Phase::Collecting(keyspace.gc_cycle());
        }
    }
}
