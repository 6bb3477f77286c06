//! Decides whether the node serves clients.
//!
//! A node that starts without its state first compares itself with a peer. Otherwise it would show
//! counts that lack writes, and count in key incarnations that have expired on other nodes. A node
//! that has kept its state compares itself with a peer as well: others may have written since, and
//! they may hold writes that this node has lost in a crash. But no node refuses clients for long.
//! One that can reach no peer serves what it has.

use crate::caller::Now;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// The reason for which a node without peers serves clients. It is not logged, since such a node
/// never waits.
const ALONE: &str = "no other node is known";
/// Longest time for which a node that has kept its state waits for a peer.
const COMPARED_WITHIN_MS: u64 = 1_000;

/// Tells the command dispatcher, without the engine's lock, whether clients are served.
#[derive(Debug, Default)]
pub struct Readiness {
    is_ready: AtomicBool,
}

impl Readiness {
    /// Whether clients are served. If not, the state still has to be fetched from peers.
    pub fn is_ready(&self) -> bool {
        // Relaxed ordering suffices: the locks of the shards make earlier merges visible.
        self.is_ready.load(Ordering::Relaxed)
    }
}

/// Decides whether clients are served, and publishes that as [`Readiness`].
#[derive(Debug)]
pub(crate) struct Gate {
    published: Arc<Readiness>,
    /// Since when clients are refused (monotonic ms); `None` if they are served.
    closed_ms: Option<u64>,
    /// Whether the state is complete except for what other nodes have written meanwhile.
    has_state: bool,
    /// Whether a node with its state waits for its peers as long as one without. It would otherwise
    /// become a second primary, on old data.
    pub(crate) is_patient: bool,
    /// Whether the gate stays closed for now, whatever reason there is to open it.
    is_held: bool,
    /// The reason for which the gate would have opened while it was held.
    held_reason: Option<&'static str>,
}

impl Gate {
    /// A handle by which other threads learn whether clients are served.
    pub(crate) fn published(&self) -> Arc<Readiness> {
        self.published.clone()
    }

    /// Creates the closed gate of a node that has just started.
    pub(crate) fn closed(now: Now) -> Gate {
        Gate {
            published: Arc::default(),
            closed_ms: Some(now.mono_ms),
            has_state: false,
            is_patient: false,
            is_held: false,
            held_reason: None,
        }
    }

    /// Whether clients are served.
    pub(crate) fn is_open(&self) -> bool {
        self.closed_ms.is_none()
    }

    /// Refuses clients. Closing a closed gate does not make the wait longer. `has_state` indicates
    /// whether the node lacks only what other nodes have written meanwhile.
    pub(crate) fn close(&mut self, has_state: bool, now: Now) {
        self.published.is_ready.store(false, Ordering::Relaxed);
        self.closed_ms.get_or_insert(now.mono_ms);
        (self.has_state, self.held_reason) = (has_state, None);
    }

    /// Restarts the wait of a closed gate. The node itself was busy, for example with a large merge
    /// or with loading its data, and that time must not count as time without an answer from peers.
    pub(crate) fn restart_wait(&mut self, now: Now) {
        self.closed_ms = self.closed_ms.map(|_| now.mono_ms);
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

    /// Starts serving clients, unless the gate is held. `why` is for the log.
    pub(crate) fn open(&mut self, why: &'static str) {
        if self.is_held {
            self.held_reason = Some(why);
            return;
        }
        if self.closed_ms.take().is_some() {
            if why != ALONE {
                tracing::info!("Accepting clients: {why}");
            }
            self.published.is_ready.store(true, Ordering::Relaxed);
        }
    }

    /// Serves clients if the node knows no other (`is_alone`), or has reached none in time. A node
    /// that lacks its state waits longer while it compares itself with a peer (`is_syncing`).
    pub(crate) fn open_without_peers(
        &mut self,
        is_alone: bool,
        is_syncing: bool,
        timeout_ms: u64,
        now: Now,
    ) {
        if is_alone {
            self.open(ALONE);
        } else if self.has_state || !is_syncing {
            self.open_if_overdue("no other node was reached in time", timeout_ms, now);
        }
    }

    /// Serves clients if they have been refused for the longest time allowed, which is `timeout_ms`
    /// or less.
    pub(crate) fn open_if_overdue(&mut self, why: &'static str, timeout_ms: u64, now: Now) {
        let is_brief = self.has_state && !self.is_patient;
        let wait_ms = if is_brief { timeout_ms.min(COMPARED_WITHIN_MS) } else { timeout_ms };
        if self.closed_ms.is_some_and(|closed_ms| now.mono_ms >= closed_ms.saturating_add(wait_ms))
        {
            self.open(why);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_that_could_become_a_primary_waits_the_whole_timeout() {
        let at = |mono_ms| Now::new(1, mono_ms);
        for (is_patient, wait_ms) in [(false, 1_000), (true, 5_000)] {
            let mut gate = Gate { is_patient, has_state: true, ..Gate::closed(at(0)) };
            gate.open_without_peers(false, false, 5_000, at(wait_ms - 1));
            assert!(!gate.is_open());
            gate.open_without_peers(false, false, 5_000, at(wait_ms));
            assert!(gate.is_open());
        }
    }
}
