//! Timeouts of a proposer: it ends operations at their deadline and resends unanswered requests.

use super::Proposer;
use super::proposal_chain::ProposalChain;
use super::queue::RegisterKnowledge;
use crate::NodeId;
use crate::message::{AcceptEntry, Part};
use crate::settings::Now;
use crate::shared::SharedState;
use headcount_base::Name;
use std::collections::BTreeMap;

/// The requests to resend.
#[derive(Default)]
struct Resent {
    read: Vec<Name>,
    recover: Vec<Name>,
    /// For each voter, the states that it has not acknowledged.
    entries: BTreeMap<NodeId, Vec<AcceptEntry>>,
}

impl Resent {
    fn add_chain(&mut self, key: &Name, chain: &ProposalChain, shared: &SharedState) {
        let mut missing = shared.configuration.voters();
        missing.retain(|voter| !chain.has_acked(*voter, chain.last_seq()));
        for voter in missing {
            self.entries.entry(voter).or_default().push(chain.whole(key));
        }
    }
}

impl Proposer {
    pub(crate) fn tick(&mut self, shared: &mut SharedState, now: Now) {
        // At almost any moment, nearly all of the 256 proposers are idle.
        if !self.is_idle() {
            self.check_busy(shared, now);
            self.collect(shared, now);
        }
        self.renew(shared, now);
    }

    fn check_busy(&mut self, shared: &mut SharedState, now: Now) {
        let mut resent = Resent::default();
        for key in std::mem::take(&mut self.busy) {
            let Some(queue) = self.queues.get_mut(&key) else { continue };
            if queue.expire(now.elapsed_ms, shared) {
                self.ready.insert(key.clone());
            }
            if queue.is_pending() {
                self.resend(&key, &mut resent, shared, now);
                self.busy.insert(key);
            }
        }
        self.send(resent, shared);
        self.sweeping.retain(|key| self.busy.contains(key));
    }

    fn resend(&mut self, key: &Name, resent: &mut Resent, shared: &mut SharedState, now: Now) {
        let Some(queue) = self.queues.get_mut(key) else { return };
        let resend_ms = shared.settings.resend_ms;
        let is_due = |sent_ms: &mut u64| {
            let is_due = *sent_ms + resend_ms <= now.elapsed_ms;
            if is_due {
                *sent_ms = now.elapsed_ms;
            }
            is_due
        };
        match &mut queue.register {
            RegisterKnowledge::Recovering(recovery) => {
                resent.recover.extend(is_due(&mut recovery.sent_ms).then(|| key.clone()));
            }
            RegisterKnowledge::Known(chain) => {
                if chain.in_flight() > 0 && is_due(&mut chain.sent_ms) {
                    resent.add_chain(key, chain, shared);
                }
            }
            RegisterKnowledge::Unknown => {}
        }
        let read_is_due = queue.reading.as_mut().is_some_and(|round| is_due(&mut round.sent_ms));
        if read_is_due {
            // Either the read or the write-back was lost, so both are resent.
            queue.write_back(key, shared);
            resent.read.push(key.clone());
        }
    }

    fn send(&mut self, resent: Resent, shared: &mut SharedState) {
        let range = self.range;
        if !resent.read.is_empty() {
            let request = shared.next_request();
            shared.send_to_voters(&Part::Read { range, request, keys: resent.read });
        }
        let Some(ballot) = self.ballot else { return };
        if !resent.recover.is_empty() {
            let request = shared.next_request();
            let part = Part::Prepare { range, ballot, request, keys: resent.recover };
            shared.send_to_voters_when_durable(&part);
        }
        for (voter, entries) in resent.entries {
            shared.outbox.send(voter, Part::Accept { range, ballot, entries });
        }
    }
}
