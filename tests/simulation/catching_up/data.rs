//! Much data in one shape, and what an application expects of it.

use crate::life::cluster::SimulatedCluster;
use headcount_crdt::{Deadline, End, MemberDeadline};
use headcount_store::{KeyRef, Keys, Missing};
use headcount_testkit::random::Random;
use std::collections::BTreeMap;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shape {
    Counters,
    /// Strings of 2 kB.
    Sessions,
    Set,
    Hash,
    SortedSet,
    List,
}

/// How often each item was written since it was created. A removed item is not written again.
pub type Counts = BTreeMap<u64, u64>;

pub struct Data {
    pub shape: Shape,
    pub counts: Counts,
    random: Random,
}

fn name_of(item: u64) -> String {
    format!("user:{:x}", item.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 8)
}

impl Data {
    pub fn new(shape: Shape, seed: u64) -> Data {
        Data { shape, counts: Counts::new(), random: Random::new(seed, 2) }
    }

    fn run<R: Clone>(
        &self,
        cluster: &mut SimulatedCluster,
        (node, item): (usize, u64),
        command: impl FnOnce(&mut Keys<'_>, KeyRef<'_>, &[u8]) -> R,
    ) -> Option<R> {
        let name = name_of(item);
        let key =
            if matches!(self.shape, Shape::Counters | Shape::Sessions) { &name } else { "large" };
        cluster.with_key(node, key, |keys, key| command(keys, key, name.as_bytes()))
    }

    /// Writes an item on a node, if that serves clients.
    pub fn write(&mut self, cluster: &mut SimulatedCluster, node: usize, item: u64) {
        let length = if self.shape == Shape::Sessions { 256 } else { 0 };
        let session: Vec<u8> = (0..length).flat_map(|_| self.random.next().to_le_bytes()).collect();
        let write = |keys: &mut Keys<'_>, key: KeyRef<'_>, name: &[u8]| match self.shape {
            Shape::Counters => keys.add(key, 1).is_ok(),
            Shape::Sessions => {
                keys.set_string(key, &session, Deadline::Clear);
                true
            }
            Shape::Set => {
                let deadline = MemberDeadline::Set(Some(keys.now_ms() + 3_600_000));
                keys.edit_set(key, Missing::Create, |it| it.insert(name, deadline)).is_ok()
            }
            Shape::Hash => keys.edit_hash(key, Missing::Create, |it| it.add(name, 1)).is_ok(),
            Shape::SortedSet => keys
                .edit_sorted(key, Missing::Create, |it| {
                    it.count_to(name, it.score(name).unwrap_or(0.0) + 1.0)
                })
                .is_ok(),
            Shape::List => {
                keys.edit_list(key, Missing::Create, |it| it.push(End::Right, name)).is_ok()
            }
        };
        if self.counts.get(&item) != Some(&0)
            && self.run(cluster, (node, item), write) == Some(true)
        {
            *self.counts.entry(item).or_default() += 1;
        }
    }

    /// Removes an item that was written only once, and that every node which serves clients has.
    pub fn remove(&mut self, cluster: &mut SimulatedCluster, node: usize, item: u64) {
        let remove = |keys: &mut Keys<'_>, key: KeyRef<'_>, name: &[u8]| match self.shape {
            Shape::Counters | Shape::Sessions => Ok(Some(keys.delete(key))),
            Shape::Set => keys.edit_set(key, Missing::Create, |it| it.remove(name)),
            Shape::Hash => keys.edit_hash(key, Missing::Create, |it| it.remove(name)),
            Shape::SortedSet => keys.edit_sorted(key, Missing::Create, |it| it.remove(name)),
            Shape::List => Ok(None),
        };
        if self.counts.get(&item) == Some(&1)
            && let Some(Ok(Some(existed))) = self.run(cluster, (node, item), remove)
        {
            assert!(existed, "node {node} serves clients without item {item}");
            self.counts.insert(item, 0);
        }
    }

    /// Whether a node serves clients, and shows all that was written by the time of `earlier`, and
    /// nothing that was never written.
    pub fn is_on(&self, cluster: &mut SimulatedCluster, node: usize, earlier: &Counts) -> bool {
        if self.shape == Shape::List {
            let len = self
                .run(cluster, (node, 0), |keys, key, _| Some(keys.list(key).ok()??.len() as u64));
            return len.flatten().is_some_and(|it| {
                (earlier.values().sum()..=self.counts.values().sum()).contains(&it)
            });
        }
        let most = if matches!(self.shape, Shape::Set | Shape::Sessions) { 1 } else { u64::MAX };
        earlier.iter().all(|(item, then)| {
            let [then, now] = [*then, self.counts[item]].map(|count| count.min(most));
            let shown = self.run(cluster, (node, *item), |keys, key, name| {
                self.read(keys, key, name).unwrap_or(0)
            });
            shown.is_some_and(|shown| (then.min(now)..=then.max(now)).contains(&shown))
        })
    }

    fn read(&self, keys: &Keys<'_>, key: KeyRef<'_>, name: &[u8]) -> Option<u64> {
        let number = |text: &[u8]| str::from_utf8(text).ok()?.parse().ok();
        match self.shape {
            Shape::Counters => number(&keys.string(key).ok()??),
            Shape::Sessions | Shape::List => keys.exists(key).ok().map(u64::from),
            Shape::Set => Some(keys.set(key).ok()??.contains(name).into()),
            Shape::Hash => number(&keys.hash(key).ok()??.get(name)?),
            Shape::SortedSet => Some(keys.sorted(key).ok()??.score(name)? as u64),
        }
    }
}
