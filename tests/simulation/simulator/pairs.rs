//! Two keys that hold the same number at all times, because commands only write them together.

use super::allowances::Allowance;
use super::clients::{Client, Intents};
use super::keys::{KeyId, PAIR_KEY_IDS, key_of};
use super::oracle::Intent;
use super::plan::NodeIndex;
use super::reading::{look, state};
use super::world::World;
use headcount_replication::{ReplicationEngine, Service};
use headcount_store::AccessError;

/// Applies `intent` to both keys of the pair, or to neither if it is refused for one of them.
pub fn pair(intent: impl Fn(KeyId) -> Option<Intent>) -> Intents {
    let both = PAIR_KEY_IDS.into_iter().map(|key_id| Some((key_id, vec![intent(key_id)?])));
    both.collect::<Option<Intents>>().unwrap_or_default()
}

impl Client<'_> {
    /// Runs INCRBY 0 on one key of the pair. So the node sends its state to peers, which may lack
    /// what another node has written to both.
    pub fn touch_pair(&self, key_id: KeyId) -> Result<(), String> {
        let key = key_of(key_id);
        let mut keys = self.exclusive(&[key_id]);
        if keys.exists(key) != Ok(true) {
            return Ok(());
        }
        match keys.add(key, 0) {
            Ok(_) | Err(AccessError::NotInteger) => Ok(()),
            Err(error) => Err(format!("INCRBY 0: {error:?}")),
        }
    }
}

impl World {
    /// Records that a node gets its first connection from one that has written to the pair. It
    /// lacks these batches if it is new to the writer, or answers clients already. A node that has
    /// lost its data may also get a write to one key before it has fetched the other.
    pub fn note_late_meeting(&mut self, from: NodeIndex, to: NodeIndex) {
        let [Some(writer), Some(reader)] = [from, to].map(|at| self.nodes[at].process.as_ref())
        else {
            return;
        };
        let mut events = self.history.of(PAIR_KEY_IDS[0]);
        let has_written = events.any(|(_, event)| event.origin.process == writer.number);
        let met = self.survival.met_by(writer.number).filter(|boot| self.boots[*boot].node == to);
        let is_late = met.count() == 1 || reader.engine.handles().readiness.is_ready();
        self.is_pair_split |= has_written && is_late || self.boots[writer.number].has_touched_pair;
    }

    /// Whether all nodes run and have the same state of the pair, and its keys are equal. They stay
    /// apart if a client has written to them while its node had only one.
    fn do_all_agree_on_pair(&self) -> bool {
        let nodes = self.nodes.iter().filter(|node| node.memory != 0 && !node.is_gone);
        let states = nodes.map(|node| {
            let (process, wall_ms) = (node.process.as_ref()?, self.now(node.index).wall_ms);
            let [a, b] = PAIR_KEY_IDS.map(|key_id| look(&process.keyspace, key_id, wall_ms.get()));
            (a == b)
                .then(|| PAIR_KEY_IDS.map(|key_id| state(&process.keyspace, key_id, wall_ms.get())))
        });
        let states: Option<Vec<_>> = states.collect();
        states.is_some_and(|states| states.windows(2).all(|pair| pair[0] == pair[1]))
    }

    /// Checks that both keys of the pair are equal, because commands only write them together.
    /// Where batches may fall out of the window this is not guaranteed: nodes then compare their
    /// keys one by one. So does a node that has answered clients alone, and then meets others. A
    /// node that does not answer clients yet shows nothing. Where halves are only counted, it is
    /// enough to look after a frame that `has_data`.
    pub fn check_pair(&mut self, index: NodeIndex, has_data: bool) -> Result<(), String> {
        self.is_pair_split = self.is_pair_split && !self.do_all_agree_on_pair();
        let excuse = match self.delivers_in_order() {
            true => self.is_pair_split.then_some(Allowance::HalfAfterStart),
            false => Some(Allowance::HalfInCatchUp),
        };
        let is_unwritten = PAIR_KEY_IDS.iter().all(|it| self.history.of(*it).next().is_none());
        if excuse.is_some() && (is_unwritten || !has_data) {
            return Ok(());
        }
        let now = self.now(index);
        let process = self.nodes[index].process.as_mut();
        let is_complete = |engine: &ReplicationEngine| {
            engine.handles().readiness.is_ready() && !engine.status(now).awaits_comparison
        };
        let Some(process) = process.filter(|process| is_complete(&process.engine)) else {
            return Ok(());
        };
        if process.compared_as != Some(process.incarnation) {
            let peers = process.engine.status(now).peers;
            if !peers.iter().any(|peer| peer.out_up() && matches!(peer.service, Service::Since(_)))
            {
                return Ok(());
            }
            if excuse.is_none() {
                process.compared_as = Some(process.incarnation);
            }
        }
        if is_unwritten {
            return Ok(());
        }
        let [a, b] = PAIR_KEY_IDS.map(|key_id| look(&process.keyspace, key_id, now.wall_ms.get()));
        let (a, b) = (a?, b?);
        if a != b {
            let error = || format!("node {index} shows half of what was written: {a:?} and {b:?}");
            self.tolerance.count_once(excuse.ok_or_else(error)?);
        }
        Ok(())
    }
}
