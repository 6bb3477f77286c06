//! Forwards operations that this node had kept for itself because, when they arrived, it knew no
//! reachable proposer of their range.
//!
//! A ballot that is not prepared does not make its node the proposer. Voters let no ballot through
//! while another lease is renewed, so such a node would keep its operations forever.

use super::{BatchPosition, BatchedRequest, HOPS_MAX, Router};
use crate::Engine;
use crate::settings::Now;
use std::collections::BTreeMap;

/// An operation that this node's engine executes.
#[derive(Clone, Copy, Debug)]
pub(super) struct LocalOperation {
    pub(crate) position: BatchPosition,
    /// Number of times the operation was forwarded before it arrived here.
    pub(crate) hops: u64,
    /// When this node submitted the operation to its engine.
    pub(crate) since_ms: u64,
}

/// Time for which a node keeps an operation that was already forwarded [`HOPS_MAX`] times, before
/// it may forward the operation again. If two nodes take each other for the proposer, this gives
/// one of them the time to become the proposer.
const HOLD_MS: u64 = 200;

impl LocalOperation {
    fn may_be_forwarded(&self, now: Now) -> bool {
        self.hops < HOPS_MAX || now.elapsed_ms >= self.since_ms + HOLD_MS
    }
}

impl Router {
    /// Forwards operations that wait for a ballot while another node is the proposer of their
    /// range. If they stayed, they would wait until that node's lease ends, and it is renewed while
    /// the range is in use. If several nodes kept such operations, each node would even have to
    /// wait for the leases of all nodes before it.
    pub(super) fn forward_waiting(&mut self, now: Now) {
        let waiting = self.engine.as_ref().map(Engine::ranges_without_ballot).unwrap_or_default();
        for range in waiting {
            if self.target(range, 0, now).is_none() {
                continue;
            }
            let (Some(engine), local) = (&mut self.engine, &self.local) else { return };
            let may_be_forwarded =
                |id| local.get(&id).is_some_and(|here| here.may_be_forwarded(now));
            let mut by_hops: BTreeMap<u64, Vec<BatchedRequest>> = BTreeMap::new();
            for (id, key, request) in engine.withdraw(range, may_be_forwarded) {
                if let Some(LocalOperation { position, hops, .. }) = self.local.remove(&id) {
                    by_hops
                        .entry(hops.min(HOPS_MAX - 1))
                        .or_default()
                        .push((position, key, request));
                }
            }
            by_hops.into_iter().for_each(|(hops, requests)| self.route(requests, hops, now));
        }
    }
}
