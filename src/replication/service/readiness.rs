//! Decides whether the node serves clients.
//!
//! A node that starts first catches up with its peers. Otherwise it would show counts that lack
//! writes, and count in key generations that have expired on other nodes. It waits for as long as
//! it makes progress. One that can reach no peer serves what it has.
//!
//! A *new* node has started without data, and has not joined its cluster yet. While peers refuse
//! it, it serves no client, because the cluster's data exists elsewhere. While it merely reaches
//! nobody, it may be the first node of a cluster. It then serves clients, but is *isolated*, so
//! that probes keep clients away.

use super::catch_up::Estimator;
use crate::caller::Now;
use crate::wire::CatchUp;
use headcount_base::{MonoMs, NodeId};
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// The reason for which a node without peers serves clients. It is not logged, since such a node
/// never waits.
pub(crate) const ALONE: &str = "no other node is known";
/// Longest time for which a node that has kept its state waits while no peer answers a dial.
const ANSWERED_WITHIN_MS: u64 = 1_000;
/// A node with a part of the data waits for this many times `cluster-node-timeout`.
const PARTIAL_TIMEOUTS: u64 = 6;
/// A node counts as current while writes take no longer than this to arrive.
const CURRENT_MS: u64 = 1_000;

/// Tells the command dispatcher, without the engine's lock, whether clients are served.
#[derive(Debug, Default)]
pub struct Readiness {
    is_ready: AtomicBool,
    is_isolated: AtomicBool,
    catch_up: Mutex<Option<CatchUp>>,
    refusal: Mutex<Option<String>>,
    garbage_waits_for: Mutex<Vec<NodeId>>,
}

impl Readiness {
    /// Whether clients are served. If not, the state still has to be fetched from peers.
    pub fn is_ready(&self) -> bool {
        // Relaxed ordering suffices: the locks of the shards make earlier merges visible.
        self.is_ready.load(Ordering::Relaxed)
    }

    /// How far a node that refuses clients has come; `None` until it knows of anything to fetch.
    pub fn catch_up(&self) -> Option<CatchUp> {
        *self.catch_up.lock()
    }

    /// Whether this node is new, and has the data of no peer.
    pub fn is_isolated(&self) -> bool {
        self.is_isolated.load(Ordering::Relaxed)
    }

    /// The members for which more deleted and expired data waits than the budget allows.
    pub fn garbage_waits_for(&self) -> Vec<NodeId> {
        self.garbage_waits_for.lock().clone()
    }

    pub(crate) fn set_garbage_waits_for(&self, nodes: Vec<NodeId>) {
        *self.garbage_waits_for.lock() = nodes;
    }

    /// Why a new node cannot join its cluster, and therefore refuses clients.
    pub fn refusal(&self) -> Option<String> {
        self.refusal.lock().clone()
    }
}

/// The data of a node that does not serve clients yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LocalData {
    /// The node has nothing, or an old snapshot.
    Lacking,
    /// The node has begun to fetch the data, and has not finished.
    Partial,
    /// The node lacks only what others have written while it was away.
    Kept,
}

/// What a closed gate waits for.
#[derive(Debug)]
struct Wait {
    data: LocalData,
    /// When the wait began, or last made progress.
    progress_ms: MonoMs,
    /// Whether anything has answered at the address of a peer.
    has_contact: bool,
    /// The shortest delay of writes so far, and when it was measured.
    delay_ms: u64,
    gained_ms: MonoMs,
    estimator: Estimator,
}

/// Decides whether clients are served, and publishes that as [`Readiness`].
#[derive(Debug, Default)]
pub(crate) struct Gate {
    published: Arc<Readiness>,
    /// `None` while clients are served.
    wait: Option<Wait>,
    /// Whether a node with its state waits for its peers as long as one without. It would otherwise
    /// become a second primary, on old data.
    pub(crate) is_patient: bool,
    /// Whether the gate stays closed for now, whatever reason there is to open it.
    is_held: bool,
    /// The reason for which the gate would have opened while it was held.
    held_reason: Option<&'static str>,
    /// Whether the node has started without data, and has not joined its cluster yet.
    is_new: bool,
    /// Whether the gate stays closed because a peer refuses this new node.
    is_refused: bool,
}

impl Gate {
    /// A handle by which other threads learn whether clients are served.
    pub(crate) fn published(&self) -> Arc<Readiness> {
        self.published.clone()
    }

    /// Creates the closed gate of a node that has just started.
    pub(crate) fn closed(now: Now) -> Gate {
        let mut gate = Gate::default();
        gate.close(LocalData::Lacking, now);
        gate
    }

    /// Whether clients are served.
    pub(crate) fn is_open(&self) -> bool {
        self.wait.is_none()
    }

    /// Whether the gate would be closed even if it were not held.
    pub(crate) fn is_waiting(&self) -> bool {
        !self.is_open() && self.held_reason.is_none()
    }

    /// The data of the node; `None` while it serves clients.
    pub(crate) fn data(&self) -> Option<LocalData> {
        self.wait.as_ref().map(|wait| wait.data)
    }

    /// Refuses clients. Closing a closed gate does not make the wait longer.
    pub(crate) fn close(&mut self, data: LocalData, now: Now) {
        self.published.is_ready.store(false, Ordering::Relaxed);
        let progress_ms = self.wait.as_ref().map_or(now.mono_ms, |wait| wait.progress_ms);
        let estimator = Estimator::default();
        self.wait = Some(Wait {
            data,
            progress_ms,
            has_contact: false,
            delay_ms: u64::MAX,
            gained_ms: MonoMs::ZERO,
            estimator,
        });
        self.held_reason = None;
    }

    /// Restarts the wait of a closed gate. Either data has arrived at this time, or the node itself
    /// was busy until then, which must not count as time without an answer from peers.
    pub(crate) fn note_progress(&mut self, at_ms: MonoMs) {
        self.wait.iter_mut().for_each(|wait| wait.progress_ms = wait.progress_ms.max(at_ms));
    }

    /// Records that a handshake with a peer has begun.
    pub(crate) fn note_contact(&mut self) {
        self.wait.iter_mut().for_each(|wait| wait.has_contact = true);
    }

    /// Records that a round has begun to bring data, or that the node has all that its peers have.
    pub(crate) fn note_partial(&mut self, is_partial: bool) {
        if let Some(wait) = self.wait.as_mut().filter(|it| is_partial || it.data != LocalData::Kept)
        {
            wait.data = if is_partial { LocalData::Partial } else { LocalData::Lacking };
        }
    }

    /// Publishes that `done` of `total` steps of the catch-up are.
    pub(crate) fn note_done(&mut self, (done, total): (u64, u64), now: Now) {
        if let Some(wait) = self.wait.as_mut().filter(|_| total > 0) {
            *self.published.catch_up.lock() = Some(wait.estimator.estimate(done, total, now));
        }
    }

    /// Serves clients once what was written during the catch-up has arrived, too. Writes now take
    /// `delay_ms`. The node makes progress while that gets shorter, and during a round that has
    /// begun right after it did (`round_ms`).
    pub(crate) fn open_if_current(&mut self, delay_ms: u64, round_ms: Option<MonoMs>, now: Now) {
        let Some(wait) = self.wait.as_mut().filter(|_| delay_ms > CURRENT_MS) else {
            return self.open("the node has caught up with the others");
        };
        if delay_ms < wait.delay_ms {
            (wait.delay_ms, wait.gained_ms) = (delay_ms, now.mono_ms);
        }
        let is_pulling = round_ms.is_some_and(|began_ms| began_ms <= wait.gained_ms + CURRENT_MS);
        wait.progress_ms =
            wait.progress_ms.max(if is_pulling { now.mono_ms } else { wait.gained_ms });
    }

    /// Whether the node has yet to join its cluster for the first time.
    pub(crate) fn is_new(&self) -> bool {
        self.is_new
    }

    /// Records whether the node is new, and whether it lacks the data of all its peers.
    pub(crate) fn set_new(&mut self, is_new: bool, is_isolated: bool) {
        self.is_new = is_new;
        self.published.is_isolated.store(is_isolated, Ordering::Relaxed);
    }

    /// Refuses clients until [`Gate::end_refusal`], because a peer refuses this new node.
    pub(crate) fn refuse(&mut self, reason: String, now: Now) {
        if !std::mem::replace(&mut self.is_refused, true) {
            tracing::warn!("This new node refuses clients until it has joined: {reason}");
        }
        *self.published.refusal.lock() = Some(reason);
        if self.is_open() {
            self.close(LocalData::Lacking, now);
        }
    }

    /// Ends [`Gate::refuse`]. The wait for the data of the peers begins now.
    pub(crate) fn end_refusal(&mut self, now: Now) {
        if std::mem::take(&mut self.is_refused) {
            *self.published.refusal.lock() = None;
            self.held_reason = None;
            self.note_progress(now.mono_ms);
        }
    }

    /// Keeps the gate closed until [`Gate::release`]. A node does this while it asks the members
    /// whether it may continue in its epoch, because until then it must not write.
    pub(crate) fn hold(&mut self) {
        self.is_held = true;
    }

    /// Ends [`Gate::hold`]. The gate opens at once if there was a reason to open it meanwhile.
    pub(crate) fn release(&mut self) {
        self.is_held = false;
        if let Some(why) = self.held_reason.take() {
            self.open(why);
        }
    }

    /// Starts serving clients, unless the gate is held or the node is refused. `why` is for the
    /// log.
    pub(crate) fn open(&mut self, why: &'static str) {
        if self.is_refused {
            return;
        }
        if self.is_held {
            self.held_reason = Some(why);
        } else if let Some(wait) = self.wait.take() {
            if wait.data == LocalData::Partial {
                tracing::warn!("Accepting clients with only a part of the data: {why}");
            } else if why != ALONE {
                tracing::info!("Accepting clients: {why}");
            }
            *self.published.catch_up.lock() = None;
            self.published.is_ready.store(true, Ordering::Relaxed);
        }
    }

    /// Serves clients if the node has made no progress for the longest time allowed.
    pub(crate) fn open_if_overdue(&mut self, why: &'static str, timeout_ms: u64, now: Now) {
        let Some(wait) = &self.wait else { return };
        let wait_ms = match wait.data {
            LocalData::Kept if !wait.has_contact && !self.is_patient => {
                timeout_ms.min(ANSWERED_WITHIN_MS)
            }
            LocalData::Kept | LocalData::Lacking => timeout_ms,
            LocalData::Partial => timeout_ms.saturating_mul(PARTIAL_TIMEOUTS),
        };
        if now.mono_ms >= wait.progress_ms.saturating_add(wait_ms) {
            self.open(why);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use headcount_base::UnixMs;

    fn at(mono_ms: u64) -> Now {
        Now::new(UnixMs::new(1), MonoMs::new(mono_ms))
    }

    /// Returns when the gate opens, if `step` runs in each millisecond.
    fn opens_at_ms(data: LocalData, step: impl Fn(&mut Gate, u64)) -> Option<u64> {
        let mut gate = Gate::default();
        gate.close(data, at(0));
        (0..100_000).find(|ms| {
            step(&mut gate, *ms);
            gate.open_if_overdue("overdue", 5_000, at(*ms));
            gate.is_open()
        })
    }

    #[test]
    fn the_wait_without_progress_depends_on_what_the_node_has_and_has_reached() {
        assert_eq!(opens_at_ms(LocalData::Kept, |_, _| {}), Some(1_000));
        assert_eq!(opens_at_ms(LocalData::Kept, |it, _| it.is_patient = true), Some(5_000));
        assert_eq!(opens_at_ms(LocalData::Kept, |it, _| it.note_contact()), Some(5_000));
        assert_eq!(opens_at_ms(LocalData::Kept, |it, _| it.note_partial(true)), Some(30_000));
        assert_eq!(opens_at_ms(LocalData::Lacking, |_, _| {}), Some(5_000));
        assert_eq!(opens_at_ms(LocalData::Lacking, |it, _| it.note_partial(true)), Some(30_000));
        assert_eq!(
            opens_at_ms(LocalData::Lacking, |it, ms| it.note_progress(MonoMs::new(ms))),
            None
        );
    }

    #[test]
    fn a_node_waits_for_later_writes_only_while_it_gains_on_them() {
        let gaining = |it: &mut Gate, ms| it.open_if_current(20_000 - ms / 2, None, at(ms));
        let losing = |it: &mut Gate, ms| it.open_if_current(20_000 + ms / 2, None, at(ms));
        assert_eq!(opens_at_ms(LocalData::Lacking, gaining), Some(38_000));
        assert_eq!(opens_at_ms(LocalData::Lacking, losing), Some(5_000));
    }
}
