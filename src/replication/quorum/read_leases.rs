//! The followers that a primary waits for before it replies, besides its majority (D2, D3).
//!
//! A follower reads its own data only under a *read lease*. The primary waits for the follower's
//! confirmations until that lease has ended, so the follower has every write that was answered.
//! Such a follower is *in step*.
//!
//! A lease counts from the sending of a probe that the follower has confirmed in time. So a probe
//! that it does not confirm holds replies up for no longer than one lease. The follower's clock is
//! only known from its confirmation, which was sent before it arrived. So the lease ends first on
//! the follower, whatever the two clocks show.
//!
//! The primary grants a lease in its next probe, if the confirmation has come within a heartbeat
//! and the primary has the follower's last batch. The follower may use the lease once it has
//! confirmed that probe. Both clocks have to run at about the same speed.
//!
//! - If a follower freezes or is cut off, replies wait once, until its lease has ended. If it is
//!   killed, they stop waiting as soon as it counts as lost, because it can answer no read.
//! - A follower that starts or lags has no lease, and so holds nobody up.
//! - A follower that stays silent for three seconds before it has its client's write gets no reply.
//!   Otherwise it could wake up and count on top of the old value.
//! - The replies of a new tenure wait for each online node of the group, for up to one lease,
//!   because that node may have a lease of the earlier primary.
//! - A primary that has lost its majority grants no lease once its last confirmed probe is a lease
//!   old. Its own reads count under a lease from that probe.

use headcount_base::{MonoMs, NodeId, is_planted};
use std::collections::BTreeMap;

/// The read leases that one tenure has granted.
#[derive(Debug, Default)]
pub(crate) struct ReadLeases {
    of_nodes: BTreeMap<NodeId, ReadLease>,
}

#[derive(Debug, Default)]
struct ReadLease {
    /// Replies wait for the follower until this time.
    awaited_until_ms: MonoMs,
    /// Whether this tenure has granted that lease, and not an earlier one.
    is_granted: bool,
    /// The last drain that the follower has confirmed.
    confirmed: u64,
    /// The drain of a probe that the follower has yet to confirm, and when that probe was sent.
    timed: Option<(u64, MonoMs)>,
    /// When the last timed probe was sent, if the follower has confirmed it in time.
    quick_ms: Option<MonoMs>,
    /// The start of the lease that the next probe grants, by this clock and by the follower's.
    requested_ms: Option<(MonoMs, u64)>,
}

impl ReadLease {
    fn is_awaited(&self, now_ms: MonoMs) -> bool {
        now_ms < self.awaited_until_ms
            || self.awaited_until_ms != MonoMs::ZERO && is_planted!(SlowNodeAwaited)
    }
}

impl ReadLeases {
    /// Waits for a node that may still have a lease of an earlier tenure, which ends by `end_ms`.
    pub(crate) fn inherit(&mut self, node: NodeId, end_ms: MonoMs) {
        if !is_planted!(EarlierLeasesIgnored) {
            self.of_nodes.entry(node).or_default().awaited_until_ms = end_ms;
        }
    }

    /// Stops waiting for the nodes that can answer no read, because their process has ended.
    pub(crate) fn retain(&mut self, may_read: impl Fn(NodeId) -> bool) {
        self.of_nodes.retain(|node, _| may_read(*node));
    }

    pub(crate) fn is_awaited(&self, node: NodeId, now_ms: MonoMs) -> bool {
        self.of_nodes.get(&node).is_some_and(|it| it.is_awaited(now_ms))
    }

    /// The last drain that all followers in step have confirmed; `u64::MAX` if there are none.
    pub(crate) fn shown(&self, now_ms: MonoMs) -> u64 {
        let awaited = self.of_nodes.values().filter(|it| it.is_awaited(now_ms));
        awaited.map(|it| it.confirmed).min().unwrap_or(u64::MAX)
    }

    /// Records that a follower has confirmed a drain. `its_ms` is the follower's time in that
    /// confirmation, or `None` if it may not have a lease. A confirmation is overdue `patience_ms`
    /// after its probe, not counting the time until `stalled_ms`, in which this node was too busy.
    ///
    /// Returns true if the follower has just caught up, so that a probe should grant it a lease.
    pub(crate) fn note_confirmation(
        &mut self,
        (node, drain): (NodeId, u64),
        its_ms: Option<u64>,
        (patience_ms, stalled_ms): (u64, MonoMs),
        now_ms: MonoMs,
    ) -> bool {
        let lease = self.of_nodes.entry(node).or_default();
        let if_recent = |sent_ms: MonoMs| {
            Some(sent_ms.max(stalled_ms).min(now_ms)).filter(|it| now_ms.since(*it) < patience_ms)
        };
        lease.confirmed = lease.confirmed.max(drain);
        if let Some((_, sent_ms)) = lease.timed.take_if(|(timed, _)| *timed <= drain) {
            lease.quick_ms = if_recent(sent_ms);
        }
        let keeps_up = lease.timed.is_none_or(|(_, sent_ms)| if_recent(sent_ms).is_some());
        let start = lease.quick_ms.filter(|_| keeps_up).zip(its_ms);
        lease.requested_ms = start
            .map(|(start_ms, its_ms)| (start_ms, its_ms.saturating_sub(now_ms.since(start_ms))));
        lease.requested_ms.is_some() && !(lease.is_granted && lease.is_awaited(now_ms))
    }

    /// Records that a follower is sent the probe of a drain. If it has asked for a lease in time,
    /// this grants one of `lease_ms`, and returns its end by the follower's clock.
    pub(crate) fn grant(
        &mut self,
        (node, drain): (NodeId, u64),
        lease_ms: u64,
        now_ms: MonoMs,
    ) -> Option<u64> {
        let lease = self.of_nodes.entry(node).or_default();
        lease.timed.get_or_insert((drain, now_ms));
        let (start_ms, its_start_ms) = lease.requested_ms.take()?;
        lease.awaited_until_ms = lease.awaited_until_ms.max(start_ms + lease_ms);
        lease.is_granted = true;
        Some(its_start_ms.saturating_add(lease_ms))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NODE: NodeId = NodeId::new(2);

    /// Probes the follower at one time, and has it confirm at another. Its clock is 7 s ahead.
    fn exchange(
        leases: &mut ReadLeases,
        drain: u64,
        sent_ms: u64,
        confirmed_ms: u64,
    ) -> Option<u64> {
        let granted = leases.grant((NODE, drain), 1_500, MonoMs::new(sent_ms));
        let now_ms = MonoMs::new(confirmed_ms);
        let patience = (500, MonoMs::ZERO);
        leases.note_confirmation((NODE, drain), Some(confirmed_ms + 7_000), patience, now_ms);
        granted
    }

    #[test]
    fn replies_wait_for_a_follower_until_after_its_lease() {
        let mut leases = ReadLeases::default();
        assert_eq!(exchange(&mut leases, 1, 0, 10), None);
        assert_eq!(leases.shown(MonoMs::new(10)), u64::MAX);
        assert_eq!(exchange(&mut leases, 2, 20, 30), Some(8_500));
        assert_eq!(leases.grant((NODE, 3), 1_500, MonoMs::new(40)), Some(8_520));
        assert_eq!(leases.grant((NODE, 4), 1_500, MonoMs::new(50)), None);
        assert_eq!([1_519, 1_520].map(|ms| leases.shown(MonoMs::new(ms))), [2, u64::MAX]);
    }

    #[test]
    fn a_follower_that_confirms_late_gets_no_lease_until_it_has_caught_up() {
        let mut leases = ReadLeases::default();
        exchange(&mut leases, 1, 0, 600);
        assert_eq!(exchange(&mut leases, 2, 600, 1_200), None);
        assert_eq!(exchange(&mut leases, 3, 1_200, 1_210), None);
        assert!(exchange(&mut leases, 4, 1_220, 1_230).is_some());
    }
}
