//! The proposer's part in the collection of tombstones (rule 10).

use super::queue::RegisterKnowledge;
use super::{KeyQueue, Proposer};
use crate::collection::{self, Collecting, CollectionStep};
use crate::message::{AcceptEntry, Part};
use crate::settings::Now;
use crate::shared::SharedState;
use crate::{NodeId, Version};
use headcount_base::{Name, assert_rule};
use std::collections::BTreeMap;

/// Maximum number of tombstones collected at a time in one range. The next sweep takes up the
/// others.
const COLLECTING_MAX: usize = 256;

/// Messages that the collection sends to voters.
#[derive(Default)]
struct CollectionMessages {
    /// For each voter, the tombstones that it does not store yet.
    entries: BTreeMap<NodeId, Vec<AcceptEntry>>,
    /// For each voter and step, the tombstones to mark (`false`) or to drop (`true`).
    steps: BTreeMap<(NodeId, bool), Vec<(Name, Version)>>,
}

impl Proposer {
    /// Starts to collect the key's tombstone, if its last state is one.
    pub(super) fn note_tombstone(&mut self, key: &Name) {
        let Some(RegisterKnowledge::Known(chain)) =
            self.queues.get(key).map(|queue| &queue.register)
        else {
            return;
        };
        let is_tombstone = chain.chosen().is_some_and(|state| state.value.is_none());
        if is_tombstone && self.collecting.len() < COLLECTING_MAX {
            self.collecting.insert(key.clone(), Collecting::new(chain.version()));
        }
    }

    /// Takes over a tombstone whose proposer has ended or lost its ballot: once it is chosen again
    /// under this proposer's ballot, this proposer can collect it.
    pub(crate) fn sweep(&mut self, key: &Name) {
        if self.collecting.contains_key(key) || self.sweeping.len() >= COLLECTING_MAX {
            return;
        }
        let queue = self.queues.entry(key.clone()).or_default();
        if !queue.is_pending() {
            queue.swept = true;
            self.sweeping.insert(key.clone());
            self.ready.insert(key.clone());
            self.busy.insert(key.clone());
        }
    }

    /// Continues the collection of all noted tombstones.
    pub(super) fn collect(&mut self, shared: &mut SharedState, now: Now) {
        let Some(ballot) = self.ballot else { return };
        let mut notices = CollectionMessages::default();
        let mut collecting = std::mem::take(&mut self.collecting);
        collecting.retain(|key, state| {
            let Some(queue) = self.queues.get(key) else { return false };
            notices.add(key, state, queue, shared, now)
        });
        self.collecting = collecting;
        let range = self.range;
        for (voter, entries) in notices.entries {
            shared.outbox.send(voter, Part::Accept { range, ballot, entries });
        }
        for ((voter, drops), keys) in notices.steps {
            let step = if drops { CollectionStep::Drop } else { CollectionStep::Mark };
            shared.outbox.send(voter, Part::Collect { range, step, keys });
        }
    }

    /// Notes that a voter has done a step for these keys.
    pub(crate) fn collected(
        &mut self,
        from: NodeId,
        step: CollectionStep,
        keys: Vec<(Name, Version)>,
        shared: &mut SharedState,
    ) {
        for (key, version) in keys {
            let Some(collecting) = self.collecting.get_mut(&key) else { continue };
            if collecting.version != version
                || !collecting.note_done(from, step, &shared.configuration)
            {
                continue;
            }
            self.collecting.remove(&key);
            shared.counts.collected += 1;
            // The register is absent now, so nothing about it needs to be kept.
            if self.queues.get(&key).is_some_and(|queue| !queue.is_pending()) {
                self.queues.remove(&key);
            }
        }
    }
}

impl CollectionMessages {
    /// Adds the messages for one tombstone. Returns false if there is nothing left to collect.
    fn add(
        &mut self,
        key: &Name,
        collecting: &mut Collecting,
        queue: &KeyQueue,
        shared: &SharedState,
        now: Now,
    ) -> bool {
        let RegisterKnowledge::Known(chain) = &queue.register else { return false };
        let (limits, configuration) = (&shared.settings.tokens, &shared.configuration);
        let Some(state) = chain.chosen().filter(|_| chain.version() == collecting.version) else {
            return false;
        };
        if state.value.is_some() {
            return false;
        }
        // The tombstone must stay until its tokens have expired, or a retry would run again.
        if !configuration.is_stable() || !collection::is_collectable(state, limits, now.unix_ms) {
            return true;
        }
        // Until every voter stores the tombstone, it is sent to those that lack it.
        let holds = |voter| chain.has_acked(voter, chain.last_seq());
        let is_held = collection::all(configuration, holds);
        for voter in
            collecting.next_recipients(configuration, shared.settings.resend_ms, now.elapsed_ms)
        {
            if is_held {
                assert_rule!(
                    "rule 10",
                    configuration.members.keys().copied().all(holds),
                    "a tombstone is collected that a voter lacks"
                );
                let step = (voter, collecting.step == CollectionStep::Drop);
                self.steps.entry(step).or_default().push((key.clone(), collecting.version));
            } else if !holds(voter) {
                self.entries.entry(voter).or_default().push(chain.whole(key));
            }
        }
        true
    }
}
