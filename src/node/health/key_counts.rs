//! Counts the keys of this node by where their slots belong.
//!
//! While slots move, two groups hold their keys, and the store has no count for each slot. So the
//! parts are estimated from some shards, each of which is a random sample of a database.

use headcount_base::key_slot;
use headcount_replication::{KeyCounts, MovingKeys, SlotAssignment, Status};
use headcount_store::Keyspace;
use std::time::Duration;

/// Number of keys after which a sample of a database takes no further shard.
const SAMPLE_KEYS: usize = 10_000;

/// Counts the keys; `None` if a script, which may hold some of them, runs for all of `wait`.
pub(crate) fn count(
    keyspace: &Keyspace,
    cluster: Option<&Status>,
    wait: Duration,
) -> Option<KeyCounts> {
    let _beside_scripts = keyspace.locks.block_scripts_for(wait)?;
    let databases = (0..keyspace.databases()).map(|db| (db, keyspace.visible_keys(db)));
    let databases: Vec<(u16, u64)> = databases.filter(|(_, keys)| *keys > 0).collect();
    let held = databases.iter().map(|(_, keys)| keys).sum();
    let Some(Status { slot_map, group, .. }) = cluster.filter(|it| it.slot_map.is_divided()) else {
        return Some(KeyCounts { held, owned: held, moving: Vec::new() });
    };
    if !slot_map.is_moving()
        && !keyspace.digests().has_keys_in(&slot_map.slots(|it| it.owner() != group))
    {
        return Some(KeyCounts { held, owned: held, moving: Vec::new() });
    }
    let mut counts = KeyCounts { held, owned: 0, moving: Vec::new() };
    let (runs, all_slots) = (slot_map.ranges().collect::<Vec<_>>(), slot_map.slots(|_| true));
    for (db, keys) in databases {
        let mut sampled = vec![0_u64; runs.len()];
        // At time 0 nothing has expired, so the walk changes nothing.
        keyspace.digests().walk(db, &all_slots, 0, SAMPLE_KEYS, 0, &mut |name, _| {
            let slot = key_slot(name);
            if let Some(count) = sampled.get_mut(runs.partition_point(|run| run.last < slot)) {
                *count += 1;
            }
        });
        let (all, mut before) = (sampled.iter().sum::<u64>().max(1), 0);
        for (run, count) in runs.iter().zip(sampled) {
            // The parts are differences of running totals, so that rounding loses no key.
            let part = keys * (before + count) / all - keys * before / all;
            before += count;
            add(&mut counts, run.assignment, group, part);
        }
    }
    Some(counts)
}

/// Adds the keys of slots with this assignment to the counts of a node of `group`.
fn add(counts: &mut KeyCounts, assignment: &SlotAssignment, group: &str, keys: u64) {
    if assignment.owner() == group {
        counts.owned += keys;
    }
    if assignment.is_moving() && assignment.is_kept_by(group) {
        let (from, to) = (assignment.from(), assignment.to());
        match counts.moving.iter_mut().find(|it| it.from == from && it.to == to) {
            Some(moving) => moving.keys += keys,
            None => counts.moving.push(MovingKeys { from: from.into(), to: to.into(), keys }),
        }
    }
}
