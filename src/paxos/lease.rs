//! Leases, which let a proposer answer reads without asking the voters (rule 9). Each side measures
//! the term on its own clock, which keeps counting while the machine is suspended, so the nodes
//! need no common time.
//!
//! A lease request raises the voter's promise, and is refused if the voter has promised a higher
//! ballot. A proposer that only serves reads sends no accepts. Without this rule, a predecessor
//! that has restarted might not notice that it was replaced, and would take itself for the proposer
//! while all its ballots are refused.

use super::configuration::Configuration;
use super::settings::PaxosSettings;
use super::{NodeId, ProcessId, rules};
use headcount_base::assert_rule;
use std::collections::BTreeMap;

/// Longest lease that a voter grants.
pub const LEASE_MAX_MS: u64 = 60_000;

/// A lease granted by a voter. Until it ends, the voter refuses the ballots of other processes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Granted {
    pub(super) process: ProcessId,
    pub(super) until_ms: u64,
}

/// How long a voter keeps a lease of `term_ms`. The drift is added because its clock may run fast.
pub(super) fn voters_term_ms(term_ms: u64, settings: &PaxosSettings) -> u64 {
    // One millisecond more, because times are rounded down.
    term_ms + term_ms * settings.lease_drift_permille / 1000 + 1
}

/// How long the holder uses a lease, counted from the moment it sent the request. The drift is
/// subtracted because its clock may run slow.
fn holders_term_ms(settings: &PaxosSettings) -> u64 {
    settings.lease_ms - settings.lease_ms * settings.lease_drift_permille.min(1000) / 1000
}

/// The lease that a proposer holds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Lease {
    /// For each voter, the time until which its grant may be used.
    until_ms: BTreeMap<NodeId, u64>,
    /// When the proposer last requested the lease.
    requested_ms: Option<u64>,
}

impl Lease {
    /// Adds the grant of a voter for the request sent at `sent_ms`.
    pub(super) fn granted(&mut self, by: NodeId, sent_ms: u64, settings: &PaxosSettings) {
        let until_ms = self.until_ms.entry(by).or_default();
        *until_ms = (*until_ms).max(sent_ms + holders_term_ms(settings));
    }

    /// Whether the grants in force intersect every read quorum, so that no other ballot can be
    /// prepared.
    pub(super) fn is_held(&self, configuration: &Configuration, elapsed_ms: u64) -> bool {
        let holds =
            |voter| self.until_ms.get(&voter).is_some_and(|until_ms| elapsed_ms < *until_ms);
        let is_held = configuration.can_lease(holds);
        assert_rule!(
            "rule 9",
            !is_held || rules::meets_every_read(configuration, holds),
            "another ballot may be prepared during the lease"
        );
        is_held
    }

    /// Whether to request a renewal now, in which case the time is noted. A third of the term must
    /// have passed since the last request.
    pub(super) fn begin_renewal(&mut self, settings: &PaxosSettings, elapsed_ms: u64) -> bool {
        let is_due = self
            .requested_ms
            .is_none_or(|requested_ms| requested_ms + settings.lease_ms / 3 <= elapsed_ms);
        if is_due {
            self.requested_ms = Some(elapsed_ms);
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::configuration::VoterSet;

    #[test]
    fn a_holder_stops_before_voters_do() {
        let settings =
            PaxosSettings { lease_ms: 700, lease_drift_permille: 10, ..PaxosSettings::default() };
        assert_eq!(holders_term_ms(&settings), 693);
        assert_eq!(voters_term_ms(700, &settings), 708);
    }

    #[test]
    fn it_is_held_where_no_read_quorum_is_without_it() {
        let voters = (1..=5).map(NodeId).collect();
        let set = VoterSet::new(voters, 2, 4).expect("quorums that meet");
        let configuration = Configuration::first(set);
        let settings =
            PaxosSettings { lease_ms: 100, lease_drift_permille: 0, ..PaxosSettings::default() };
        let mut lease = Lease::default();
        (1..=3).for_each(|node| lease.granted(NodeId(node), 10, &settings));
        assert!(!lease.is_held(&configuration, 50), "2 of 5 could prepare another ballot");
        lease.granted(NodeId(4), 5, &settings);
        assert!(lease.is_held(&configuration, 104) && !lease.is_held(&configuration, 105));
    }
}
