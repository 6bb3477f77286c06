//! Decides when a tenure sends a probe, to which followers, and which probes are confirmed.

use super::{LEASE_HEARTBEATS, ProbeFacts, SentProbe, Supporter, Tenure};
use crate::caller::ConnectionId;
use crate::wire::Probe;
use crate::wire::message::TrailingField;
use headcount_base::{MonoMs, NodeId, is_planted};

/// A follower that lags by more than this many drains gets only the periodic probes, and none of
/// those that are sent for waiting clients.
const LAG_MAX: u64 = 1_024;
/// A ceiling is this many heartbeats ahead of the clock: one until the next probe, and one to
/// spare. If the primary is killed, the stamps of all nodes jump that far ahead. Races with shorter
/// deadlines are then judged by wrong times, so the distance must not exceed a second.
const CEILING_HEARTBEATS: u64 = 2;
/// If at least this many clients were waiting at the last confirmation, the next probe waits until
/// as many clients wait again. Sharing a probe pays, because it costs as much CPU time as the
/// requests of about ten clients.
const GATHERED_MIN: u64 = 4;
/// The wait for more clients ends this long after the last probe was sent.
const GATHER_MS: u64 = 3;
/// Up to this round-trip time, a probe for clients goes only to the majority that was fastest, and
/// to the followers that are in step.
const NEAR_MS: u64 = 2;

impl Tenure {
    /// Makes a probe due at once.
    pub(crate) fn probe_now(&mut self) {
        self.regular_ms = MonoMs::ZERO;
    }

    /// Until when the next probe waits for more clients (monotonic ms), if it does.
    pub(crate) fn waits_for_clients_until_ms(&self, now_ms: MonoMs) -> Option<MonoMs> {
        let gathers = !self.is_probing() && self.active_clients >= GATHERED_MIN;
        Some(self.confirmed.sent_ms + GATHER_MS).filter(|end_ms| gathers && now_ms < *end_ms)
    }

    /// The number of waiting clients that makes the next probe due. It is `u64::MAX` for `pause_ms`
    /// after an unconfirmed probe was sent. It is 0 if that probe went only to the fastest majority
    /// and is still unconfirmed after the pause.
    pub(crate) fn clients_for_probe(&self, pause_ms: u64, now_ms: MonoMs) -> u64 {
        match self.unconfirmed.back() {
            Some(last) if now_ms < last.sent_ms + pause_ms => u64::MAX,
            Some(last) if last.is_narrow => 0,
            _ => self.waits_for_clients_until_ms(now_ms).map_or(1, |_| self.active_clients),
        }
    }

    /// Whether to drain and probe.
    pub(crate) fn is_probe_due(&self, waiting: u64, pause_ms: u64, now_ms: MonoMs) -> bool {
        now_ms >= self.regular_ms || waiting >= self.clients_for_probe(pause_ms, now_ms)
    }

    /// Returns the probes to send, by node. `connection_to` returns the connection to a node.
    pub(crate) fn probe(
        &mut self,
        facts: &ProbeFacts<'_>,
        connection_to: impl Fn(NodeId) -> Option<ConnectionId>,
    ) -> Vec<(NodeId, Probe)> {
        let ProbeFacts { drain, seq, clients, now_ms, .. } = *facts;
        let last = self.unconfirmed.back().unwrap_or(&self.confirmed);
        let ahead_ms = CEILING_HEARTBEATS * self.heartbeat_ms + self.round_trip_ms;
        let ceiling_ms = match self.released_ms {
            Some(_) => facts.stamp_ms,
            None => (facts.clock_ms + ahead_ms)
                .max(facts.stamp_ms + self.heartbeat_ms + self.round_trip_ms)
                .max(last.ceiling_ms),
        };
        let stored_by = if std::mem::take(&mut self.needs_disk) { drain } else { last.stored_by };
        self.final_drain = self.final_drain.or(self.released_ms.map(|_| drain));
        let is_regular = now_ms >= self.regular_ms || self.is_probing() && last.is_narrow;
        let is_narrow = !is_regular && !self.is_probing() && self.round_trip_ms <= NEAR_MS;
        let sent = SentProbe { drain, sent_ms: now_ms, clients, ceiling_ms, stored_by, is_narrow };
        self.unconfirmed.push_back(sent);
        if is_regular {
            // The tick of the next heartbeat may come a little early.
            self.regular_ms = now_ms + self.heartbeat_ms / 2;
        }
        let (lease_ms, has_quorum) = (self.read_lease_ms(), self.needs_majority());
        // A primary that has lost its majority may have a successor, which waits for no new lease.
        let may_grant = now_ms < self.read_lease_end_ms();
        let probe = |(node, it): (&NodeId, &mut Supporter)| {
            let keeps_up = drain <= it.confirmed.saturating_add(LAG_MAX);
            let is_due = if is_narrow { it.is_fast } else { is_regular || keeps_up };
            let connection =
                connection_to(*node).filter(|_| is_due || self.leases.is_awaited(*node, now_ms));
            it.is_probed = connection.is_some();
            let connection = connection?;
            if it.connection.replace(connection) != Some(connection) {
                (it.needs, it.needs_voter_record) = (self.base.clone()?, true);
            }
            let needs_voters = std::mem::take(&mut it.needs_voter_record) && has_quorum;
            let (vote, voters) = (it.vote, needs_voters.then(|| facts.voters.clone()));
            let needs = std::mem::take(&mut it.needs);
            let counts = it.counts_from <= self.confirmed.drain && has_quorum;
            let granted = self.leases.grant((*node, drain), lease_ms, now_ms);
            let lease_end_ms = TrailingField(granted.filter(|_| may_grant).unwrap_or(0));
            Some((
                *node,
                Probe { vote, drain, seq, ceiling_ms, needs, voters, counts, lease_end_ms },
            ))
        };
        self.supporters.iter_mut().filter_map(probe).collect()
    }

    pub(crate) fn last_probed(&self) -> impl Iterator<Item = NodeId> {
        self.supporters.iter().filter(|(_, it)| it.is_probed).map(|(node, _)| *node)
    }

    /// The drain that has to be on this node's disk before the last probe counts as confirmed.
    pub(crate) fn stored_by(&self) -> u64 {
        self.unconfirmed.back().map_or(0, |probe| probe.stored_by)
    }

    /// Records a confirmation. Returns false if its vote is not the follower's current one.
    pub(crate) fn receive_confirm(&mut self, node: NodeId, vote: u64, drain: u64) -> bool {
        let supporter = self.supporters.get_mut(&node).filter(|it| it.vote == vote);
        supporter.map(|it| it.confirmed = it.confirmed.max(drain)).is_some()
    }

    /// Records which probes a majority has confirmed. `stored` is this node's last drain that is on
    /// disk, and `waiting` is the number of clients that wait for the next probe.
    ///
    /// Returns whether a confirmation has arrived that another step was waiting for: the first
    /// probe of the tenure, a new vote, a change of the voters, or a release of slots.
    pub(crate) fn count(&mut self, stored: u64, waiting: u64, now_ms: MonoMs) -> bool {
        let before = self.confirmed.drain;
        while let Some(probe) = self.unconfirmed.front().copied()
            && probe.stored_by <= stored
            && self.is_majority(|_, it| self.counts(it) && it.confirmed >= probe.drain)
        {
            self.unconfirmed.pop_front();
            self.supporters.values_mut().for_each(|it| it.is_fast = it.confirmed >= probe.drain);
            (self.confirmed, self.confirmed_ms) = (probe, now_ms);
            (self.active_clients, self.is_retry) = (probe.clients + waiting, false);
            self.round_trip_ms = (now_ms - probe.sent_ms).min(LEASE_HEARTBEATS * self.heartbeat_ms);
        }
        let by_all =
            if is_planted!(ShownByMajorityOnly) { u64::MAX } else { self.leases.shown(now_ms) };
        self.shown = self.shown.max(by_all.min(self.confirmed.drain));
        let mut steps = self
            .supporters
            .values()
            .map(|it| it.counts_from)
            .chain([1, self.step_drain])
            .chain(self.slot_map.map(|(_, drain)| drain));
        steps.any(|drain| before < drain && drain <= self.confirmed.drain)
    }
}
