//! Decides whose votes a tenure waits for without `primary-quorum`: those of the nodes of the group
//! that are connected, or may be about to connect. The stored voters of `primary-quorum` play no
//! part in this.
//!
//! - A node that is connected or busy is waited for until it has voted, and this node has all that
//!   the vote names. If batches do not bring that, an anti-entropy round does.
//! - A node that is not connected is waited for only while no majority has voted, or while this
//!   node has not heard it since its own start. The wait ends when that node has announced its
//!   shutdown, or has been silent for as long as closes a connection. If several nodes were lost at
//!   once, the silence has to last for `cluster-node-timeout`.
//!
//! A tenure waits for as long as the data that it needs is arriving. After that it waits no longer
//! than `cluster-node-timeout` or twice that silence, whichever is more, except for a busy peer.
//!
//! Such a tenure serves under a lease, which each tick extends to the timeout less one heartbeat.
//! If the lease ends, the node was stalled for so long that another may have taken over. The node
//! then begins a new tenure, whose votes bring the other node's writes.

use crate::service::BUSY_TIMEOUTS;
use crate::settings::ReplicationSettings;
use crate::wire::Service;
use headcount_base::{MonoMs, NodeId};

/// How far another node has come in voting for this node's tenure.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum VoteState {
    #[default]
    Missing,
    /// The vote has arrived, and this node lacks some of the data that the vote names.
    Fetching,
    Fetched,
}

/// What this node knows of another member of its group.
#[derive(Clone, Debug, Default)]
pub(crate) struct GroupMember {
    pub(crate) node: NodeId,
    pub(crate) vote: VoteState,
    pub(crate) service: Service,
    /// Whether any connection with the member is open.
    pub(crate) is_connected: bool,
    /// Whether the member sends keepalives, or has just done so.
    pub(crate) is_busy: bool,
    /// Whether this node has heard the member since its own start.
    pub(crate) was_heard: bool,
    /// How long the member has been silent while this node was running.
    pub(crate) silence_ms: u64,
    /// Since when this node has known of a batch of the member that has not arrived yet. It is
    /// `None` if there is no such batch, or if the member's batches have stopped arriving.
    pub(crate) backlog_since_ms: Option<MonoMs>,
    /// Whether this node pulls from the member in an anti-entropy round.
    pub(crate) is_pulled_from: bool,
}

/// The wait for the votes and the data of the connected nodes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct VoteWait {
    began_ms: MonoMs,
    /// When data that the tenure waits for was last seen to arrive.
    progress_ms: MonoMs,
}

impl VoteWait {
    pub(crate) fn new(now_ms: MonoMs) -> VoteWait {
        VoteWait { began_ms: now_ms, progress_ms: now_ms }
    }

    /// Whether the tenure may stop waiting for the `others` of its group. That is so once each of
    /// them has voted or is taken to be down, or once no data has arrived for too long.
    pub(crate) fn have_voted(
        &mut self,
        others: &[GroupMember],
        settings: &ReplicationSettings,
        now_ms: MonoMs,
    ) -> bool {
        if self.is_data_arriving(others) {
            self.progress_ms = now_ms;
        }
        let awaited = awaited(others, settings);
        let Some(GroupMember { node, .. }) = awaited.first() else { return true };
        let timeouts = if awaited.iter().any(|it| it.is_busy) { BUSY_TIMEOUTS } else { 1 };
        let limit_ms = (timeouts * settings.node_timeout_ms).max(2 * settings.silent_ms());
        let is_overdue = now_ms.since(self.progress_ms) >= limit_ms;
        if is_overdue {
            tracing::warn!(
                "Node {node:08x} has not handed over in time. Commands on keys of primary-prefix \
                 may miss its writes until these have arrived"
            );
        }
        is_overdue
    }

    /// Whether data is arriving that the tenure waits for. That is either a member's backlog from
    /// before the tenure, after which its vote is queued, or a round that may bring the data which
    /// a vote has named.
    fn is_data_arriving(&self, others: &[GroupMember]) -> bool {
        others.iter().any(|other| match other.vote {
            VoteState::Missing => other.backlog_since_ms.is_some_and(|it| it <= self.began_ms),
            VoteState::Fetching => others.iter().any(|it| it.is_pulled_from),
            VoteState::Fetched => false,
        })
    }
}

/// Returns the members whose vote or data is missing, and that may still be running.
fn awaited<'v>(others: &'v [GroupMember], settings: &ReplicationSettings) -> Vec<&'v GroupMember> {
    let votes = others.iter().filter(|it| it.vote != VoteState::Missing).count();
    let has_majority = 2 * (votes + 1) > others.len() + 1;
    // If this node has lost several peers at once, it is more likely to be cut off than to be the
    // only survivor. It then waits longer for them.
    let is_just_lost = |it: &&GroupMember| {
        it.was_heard
            && !it.is_connected
            && it.service != Service::Ending
            && it.silence_ms < settings.failover_ms()
    };
    let has_lost_several = others.iter().filter(is_just_lost).count() > 1;
    let is_awaited = |it: &&GroupMember| match it.vote {
        VoteState::Fetched => false,
        VoteState::Fetching => true,
        VoteState::Missing if it.is_connected || it.is_busy => true,
        VoteState::Missing if it.service == Service::Ending => false,
        // A majority need not wait for a member that has gone away. But a member that this node has
        // not heard since its own start may just not have connected yet.
        VoteState::Missing if has_majority && it.was_heard => false,
        VoteState::Missing if has_lost_several => it.silence_ms < settings.failover_ms(),
        VoteState::Missing => it.silence_ms < settings.silent_ms(),
    };
    others.iter().filter(is_awaited).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn connected() -> GroupMember {
        GroupMember { service: Service::Since(2), is_connected: true, ..GroupMember::default() }
    }

    /// The time after which a node serves, if the only other one stays as it is.
    fn serves_after_ms(other: &GroupMember) -> Option<u64> {
        let (mut voters, settings) =
            (VoteWait::new(MonoMs::ZERO), ReplicationSettings::for_tests(1));
        (0..40_000).step_by(100).find(|now_ms| {
            let other = GroupMember { silence_ms: *now_ms, ..other.clone() };
            voters.have_voted(&[other], &settings, MonoMs::new(*now_ms))
        })
    }

    #[test]
    fn every_wait_for_a_vote_ends() {
        let lost = GroupMember { is_connected: false, ..connected() };
        assert_eq!(serves_after_ms(&connected()), Some(5000));
        assert_eq!(serves_after_ms(&GroupMember { is_busy: true, ..connected() }), Some(30_000));
        assert_eq!(serves_after_ms(&lost), Some(1700));
        assert_eq!(serves_after_ms(&GroupMember { is_busy: true, ..lost.clone() }), Some(30_000));
        assert_eq!(serves_after_ms(&GroupMember { service: Service::Ending, ..lost }), Some(0));
    }

    #[test]
    fn a_majority_that_has_just_started_waits_for_the_other_member() {
        let friend = GroupMember { vote: VoteState::Fetched, ..connected() };
        for (was_heard, silence_ms, serves) in
            [(true, 0, true), (false, 0, false), (false, 1700, true)]
        {
            let others =
                [friend.clone(), GroupMember { was_heard, silence_ms, ..Default::default() }];
            let (mut voters, settings) =
                (VoteWait::new(MonoMs::ZERO), ReplicationSettings::for_tests(1));
            assert_eq!(voters.have_voted(&others, &settings, MonoMs::ZERO), serves);
        }
    }

    #[test]
    fn a_tenure_waits_for_as_long_as_earlier_writes_keep_arriving() {
        let lagging = |ms| GroupMember { backlog_since_ms: Some(MonoMs::new(ms)), ..connected() };
        assert_eq!(serves_after_ms(&lagging(0)), None);
        assert_eq!(serves_after_ms(&lagging(1)), Some(5000));
        let pulled = GroupMember { is_pulled_from: true, ..connected() };
        assert_eq!(serves_after_ms(&pulled), Some(5000));
        let ahead = GroupMember { vote: VoteState::Fetching, ..connected() };
        assert_eq!(serves_after_ms(&ahead), Some(5000));
        assert_eq!(serves_after_ms(&GroupMember { is_pulled_from: true, ..ahead }), None);
    }
}
