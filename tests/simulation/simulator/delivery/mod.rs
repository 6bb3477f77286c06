//! Workloads in which something has to happen exactly once: counts that clients repeat with ONCE on
//! any node, and a stream with repeated entries, a reader on each node and a consumer group.

mod consumers;
mod counts;
mod entries;
mod readers;

use super::allowances::Allowance;
use super::keys::{PAIR_KEY_IDS, key_of};
use super::oracle::{EventId, Origin};
use super::plan::NodeIndex;
use super::world::World;
use crate::random::Random;
use headcount_crdt::Key;
use headcount_store::{KeyRef, Keys, Keyspace, Mode, once_tokens};
use std::collections::BTreeMap;

/// What clients have done and got in these workloads.
#[derive(Default)]
pub struct Deliveries {
    /// For each token of ONCE, the commands that have counted.
    counts: BTreeMap<u32, Vec<EventId>>,
    /// For each key with such counts, the last command that has deleted it.
    deleted: BTreeMap<usize, EventId>,
    entries: Vec<entries::Added>,
    /// For each entry that was trimmed, the commands that did so.
    trimmed: BTreeMap<usize, Vec<EventId>>,
    /// For each entry, the commands that have delivered it to a consumer.
    consumed: BTreeMap<usize, Vec<EventId>>,
    /// The commands that have not found the consumer group, and have created it.
    group_creations: Vec<EventId>,
    readers: BTreeMap<NodeIndex, readers::Reader>,
    /// The readers that an allowance has replaced. They read on, to show whether it was needed.
    excused_readers: BTreeMap<(NodeIndex, Allowance), readers::Reader>,
}

/// A command that a node is about to run.
struct Turn<'a, 'k> {
    keys: &'a mut Keys<'k>,
    /// The id that the command has in the history if it writes.
    id: EventId,
    random: Random,
}

/// A key that moves between groups together with the first one of the pair.
fn key(name: &'static str) -> KeyRef<'static> {
    KeyRef::new(key_of(PAIR_KEY_IDS[0]).db, name.as_bytes())
}

fn all_keys() -> Vec<KeyRef<'static>> {
    let tokens = counts::TOKENS.iter().flat_map(|token| once_tokens::to_lock(token.as_bytes()));
    counts::NAMES.map(key).into_iter().chain([entries::stream()]).chain(tokens).collect()
}

/// Locks all keys of these workloads.
fn open(keyspace: &Keyspace, now_ms: u64) -> Keys<'_> {
    keyspace.open(&all_keys()[..], Mode::Exclusive, now_ms)
}

/// What a node stores of these workloads.
pub fn states(keyspace: &Keyspace, now_ms: u64) -> Vec<Key> {
    let keys = open(keyspace, now_ms);
    all_keys().into_iter().map(|key| keys.states().whole(key).unwrap_or_default()).collect()
}

fn text(error: impl std::fmt::Debug) -> String {
    format!("{error:?}")
}

impl World {
    /// Runs a random command of these workloads. An error describes a violated guarantee.
    pub fn deliver(&mut self, node: NodeIndex, origin: Origin, dice: u64) -> Result<(), String> {
        let (now_ms, deliveries) = (self.now(node).wall_ms, &mut self.deliveries);
        let Some(process) = &self.nodes[node].process else { return Ok(()) };
        let mut keys = open(&process.keyspace, now_ms.get());
        let mut turn =
            Turn { keys: &mut keys, id: self.history.len(), random: Random::new(dice, 11) };
        let has_written = match turn.random.below(20) {
            0 if turn.random.chance(300) => deliveries.delete_counts(&mut turn),
            0..6 => deliveries.count(&mut turn)?,
            6..13 => deliveries.add(&mut turn)?,
            13 => deliveries.trim(&mut turn)?,
            14..17 => deliveries.consume(&mut turn, &self.history, origin)?,
            _ => {
                let count = turn.random.between(1, 4) as usize;
                deliveries
                    .with_readers(node, &self.tolerance, |it| it.read(turn.keys, count))
                    .map_err(|error| format!("node {node}: {error}"))?;
                false
            }
        };
        let stream = self.log.as_ref().map(|_| entries::describe(turn.keys)).transpose()?;
        drop(keys);
        self.note(|| format!("node {node} has the entries {}", stream.unwrap_or_default()));
        if has_written {
            self.history.record_apart(origin);
            self.note_acknowledged(node);
        }
        Ok(())
    }

    /// Checks the results of these workloads, once all nodes agree.
    pub fn check_deliveries(&mut self) -> Result<(), String> {
        let nodes: Vec<NodeIndex> = self.holders().map(|node| node.index).collect();
        let is_used = !self.deliveries.counts.is_empty() || !self.deliveries.entries.is_empty();
        if !is_used {
            return Ok(());
        }
        let mut all = Vec::new();
        for node in nodes {
            let Some(process) = &self.nodes[node].process else { continue };
            let now_ms = self.now(node).wall_ms;
            let keys = &open(&process.keyspace, now_ms.get());
            let checked = self.deliveries.with_readers(node, &self.tolerance, |it| it.finish(keys));
            checked.map_err(|error| format!("node {node}: {error}"))?;
            all.push((node, &process.keyspace, now_ms));
        }
        for check in [Self::check_counts, Self::check_entries, Self::check_group] {
            self.tolerance.judge(|| {
                all.iter().try_for_each(|(node, keyspace, now_ms)| {
                    check(self, &open(keyspace, now_ms.get()))
                        .map_err(|error| format!("node {node}: {error}"))
                })
            })?;
        }
        Ok(())
    }

    /// Whether a command of these workloads must have survived.
    fn has_survived(&self, id: EventId) -> bool {
        self.is_certain(id)
            && !(self.survival.has_emptied_a_group && self.tolerance.allows(Allowance::LostGroup))
    }
}
