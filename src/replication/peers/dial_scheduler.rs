//! Schedules which addresses to dial, and when to retry.

use headcount_base::{MonoMs, NodeId};
use rand::RngExt;
use rand::rngs::SmallRng;
use std::collections::BTreeMap;

/// Delay after the first failure; each further failure doubles it, up to [`BACKOFF_MAX_MS`].
const BACKOFF_MIN_MS: u64 = 50;
const BACKOFF_MAX_MS: u64 = 500;
/// Time after which an address is dialled again if the outcome of the last attempt is unknown.
const DIAL_TIMEOUT_MS: u64 = 10_000;

/// An address that is dialled until a connection is open.
#[derive(Clone, Debug)]
struct DialTarget {
    /// The node that was last known to answer there.
    node: Option<NodeId>,
    /// Whether an operator has named the address. It is then dialled even if its node is no longer
    /// a member.
    seed: bool,
    next_ms: MonoMs,
    backoff_ms: u64,
    /// Whether any attempt has ended.
    is_tried: bool,
    /// Why the node there has refused this one, unless a connection was opened since.
    refusal: Option<String>,
}

/// All addresses that this node dials.
#[derive(Clone, Debug, Default)]
pub(crate) struct DialScheduler {
    targets: BTreeMap<String, DialTarget>,
}

impl DialScheduler {
    /// Adds an address that an operator has named.
    pub(crate) fn add_seed(&mut self, address: &str) {
        self.add(address, None).seed = true;
    }

    /// Adds an address named by an operator, to be dialled at once. Returns false if the node that
    /// answers there is already `connected`.
    pub(crate) fn meet(&mut self, address: &str, connected: impl Fn(NodeId) -> bool) -> bool {
        let target = self.add(address, None);
        target.seed = true;
        let is_due = !target.node.is_some_and(connected);
        if is_due {
            target.next_ms = MonoMs::ZERO;
        }
        is_due
    }

    /// Undoes [`DialScheduler::meet`]. If the address is that of a member (`of_member`), it is
    /// still dialled until that member leaves or moves.
    pub(crate) fn unmeet(&mut self, address: &str, of_member: bool) {
        match self.targets.get_mut(address).filter(|_| of_member) {
            Some(target) => target.seed = false,
            None => self.remove_address(address),
        }
    }

    /// Adds the address of a member.
    pub(crate) fn add_member(&mut self, address: &str, node: NodeId) {
        self.add(address, Some(node)).node = Some(node);
    }

    /// Records that `node` has answered at an address, and resets the address's backoff.
    pub(crate) fn opened(&mut self, address: &str, node: NodeId) {
        if let Some(target) = self.targets.get_mut(address) {
            (target.node, target.is_tried, target.refusal) = (Some(node), true, None);
            target.backoff_ms = BACKOFF_MIN_MS;
            target.next_ms = MonoMs::ZERO;
        }
    }

    /// Schedules the next attempt at an address that could not be reached or has refused this node.
    pub(crate) fn failed(&mut self, address: &str, now_ms: MonoMs, rng: &mut SmallRng) {
        if let Some(target) = self.targets.get_mut(address) {
            let jitter_ms = rng.random_range(0..=target.backoff_ms / 2);
            target.next_ms = now_ms + target.backoff_ms + jitter_ms;
            target.backoff_ms = (target.backoff_ms * 2).min(BACKOFF_MAX_MS);
        }
    }

    /// Records that an attempt has failed, and why if a node has refused it. An attempt without an
    /// answer leaves an earlier refusal in place, because that node may only be slow or restarting.
    pub(crate) fn set_refusal(&mut self, address: &str, refusal: Option<String>) {
        if let Some(target) = self.targets.get_mut(address) {
            target.is_tried = true;
            target.refusal = refusal.or(target.refusal.take());
        }
    }

    /// Whether the first attempt at an address has yet to end, and its node is not `connected`.
    pub(crate) fn has_untried(&self, connected: impl Fn(NodeId) -> bool) -> bool {
        self.targets.values().any(|it| !it.is_tried && !it.node.is_some_and(&connected))
    }

    /// An address whose node has refused this one and is not `connected`, and the reason.
    pub(crate) fn refusal(&self, connected: impl Fn(NodeId) -> bool) -> Option<(&str, &str)> {
        let mut waiting = self.targets.iter().filter(|(_, it)| !it.node.is_some_and(&connected));
        waiting.find_map(|(address, target)| Some((address.as_str(), target.refusal.as_deref()?)))
    }

    /// Ends the backoff of a node that has proven to be reachable. A dial that is in progress is
    /// left alone.
    pub(crate) fn retry_now(&mut self, node: NodeId, now_ms: MonoMs) {
        let waits = |target: &&mut DialTarget| {
            target.node == Some(node) && target.next_ms <= now_ms + 2 * BACKOFF_MAX_MS
        };
        self.targets.values_mut().filter(waits).for_each(|target| target.next_ms = MonoMs::ZERO);
    }

    /// The addresses, each with the node that was last known to answer there.
    pub(crate) fn nodes(&self) -> impl Iterator<Item = (&str, Option<NodeId>)> {
        self.targets.iter().map(|(address, target)| (address.as_str(), target.node))
    }

    /// Whether there are no addresses to dial.
    pub(crate) fn is_empty(&self) -> bool {
        self.targets.is_empty()
    }

    /// Removes the addresses of a node, except those that an operator has named.
    pub(crate) fn remove_node(&mut self, node: NodeId) {
        self.targets.retain(|_, target| target.seed || target.node != Some(node));
    }

    /// Removes the former address of a node that has moved, unless an operator has named it.
    pub(crate) fn remove_member(&mut self, address: &str, node: NodeId) {
        self.targets
            .retain(|known, target| target.seed || target.node != Some(node) || known != address);
    }

    /// Removes all addresses, including those that an operator has named.
    pub(crate) fn clear(&mut self) {
        self.targets.clear();
    }

    /// Removes an address that turned out to be this node's own.
    pub(crate) fn remove_address(&mut self, address: &str) {
        self.targets.remove(address);
    }

    /// Returns the addresses to dial now, except those of nodes that are `connected`.
    pub(crate) fn due(
        &mut self,
        now_ms: MonoMs,
        connected: impl Fn(NodeId) -> bool,
    ) -> Vec<String> {
        let mut due = Vec::new();
        for (address, target) in &mut self.targets {
            if target.next_ms <= now_ms && !target.node.is_some_and(&connected) {
                target.next_ms = now_ms + DIAL_TIMEOUT_MS;
                due.push(address.clone());
            }
        }
        due
    }

    /// When the next address is due, except those of nodes that are `connected`.
    pub(crate) fn next_ms(&self, connected: impl Fn(NodeId) -> bool) -> MonoMs {
        let waiting = self.targets.values().filter(|target| !target.node.is_some_and(&connected));
        waiting.map(|target| target.next_ms).min().unwrap_or(MonoMs::NEVER)
    }

    fn add(&mut self, address: &str, node: Option<NodeId>) -> &mut DialTarget {
        let new = || DialTarget {
            node,
            seed: false,
            next_ms: MonoMs::ZERO,
            backoff_ms: BACKOFF_MIN_MS,
            is_tried: false,
            refusal: None,
        };
        self.targets.entry(address.to_owned()).or_insert_with(new)
    }
}
