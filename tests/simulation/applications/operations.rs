//! What operators do: they move keys, take and restore backups, and restart or replace machines.
//! None of it may change what users see.

use super::scenario::Scenario;
use super::troubles::SHUTDOWN_MS;
use crate::simulator::plan::{Fault, NodeIndex};
use headcount_replication::{Loss, Payload};
use headcount_store::{KeyRef, Mode, SlotSet};

const HOUR_MS: u64 = 3_600_000;
/// The time in which a change of voters ends, once all nodes name the new ones.
const VOTERS_MS: u64 = 1_000;
const SLOTS: u16 = 16_384;

/// The encoded payload of each key.
pub type Backup = Vec<(String, Vec<u8>)>;

impl Scenario {
    /// Gives a random half of the slots to the group that has fewer, unless a move is under way.
    pub fn move_slots(&mut self) {
        let (first, on) = (self.chance.below(SLOTS.into()) as u16, self.steady_node());
        let slots: SlotSet = (first..first + SLOTS / 2).map(|slot| slot % SLOTS).collect();
        let moved = self.world.operate(on, |engine, keyspace, now| {
            let map = engine.membership.slot_map();
            let of_b = (0..SLOTS).filter(|slot| map.assignment(*slot).owner() == "b").count();
            let to = if of_b < usize::from(SLOTS / 2) { "b" } else { "main" };
            (to, engine.assign_slots(keyspace, &slots, to, now))
        });
        self.note(format!("node {on} moves the slots from {first} on: {moved:?}"));
    }

    /// Runs DUMP for each key that users have written so far.
    pub fn take_backup(&mut self) -> Result<Backup, String> {
        self.note("a backup".to_owned());
        let (mut backup, home) = (Backup::new(), self.chance.index(self.nodes()));
        let mut names: Vec<String> =
            self.transcripts.keys().map(|name| super::counted::key_of(name).to_owned()).collect();
        names.dedup();
        for name in names {
            let (node, key) = (self.route(home, &name)?, KeyRef::new(0, name.as_bytes()));
            let payload = self.world.operate(node, |engine, keyspace, now| {
                engine.dump(keyspace, now, || {
                    let keys = keyspace.open(key, Mode::Exclusive, now.wall_ms.get());
                    keys.exists(key).ok()?.then(|| keys.states().replicated(key))?
                })
            });
            backup.extend(payload.flatten().map(|payload| (name.clone(), payload.encode())));
        }
        // DUMP replies when its state is durable.
        (0..self.nodes()).for_each(|node| self.world.sync(node));
        Ok(backup)
    }

    /// Runs RESTORE … MERGE for each key, as `headcount restore` does. A node may refuse that.
    pub fn restore(&mut self, backup: &Backup) -> Result<(), String> {
        let home = self.chance.index(self.nodes());
        self.note(format!("a restore through node {home}"));
        for (name, bytes) in backup {
            let node = self.route(home, name)?;
            let payload = Payload::decode_shape(bytes).map_err(|error| error.to_string())?;
            let collected = self.world.process(node).engine.handles().collected;
            let now = self.world.now(node);
            let merged = self.world.with_key(node, name, |keys, key| {
                collected.merge(keys, key, payload, Loss::Unstated, now)
            });
            self.transcribe(node, name, &format!("Restore = {merged:?}"));
        }
        self.wait_until(self.now_ms() + 1_000)
    }

    /// Kills a node, and starts it again or replaces it. Either retires a writer.
    pub fn crash(&mut self, node: NodeIndex) -> Result<(), String> {
        let is_lost = self.chance.chance(600) && self.world.nodes[node].copy.is_none();
        self.note(format!("node {node} is {}", if is_lost { "replaced" } else { "killed" }));
        self.hand_over(node)?;
        self.kill(node)?;
        if is_lost {
            self.replace(node)
        } else {
            self.world.start(node)
        }
        self.wait_until_whole()?;
        self.wait_until(self.now_ms() + if is_lost { VOTERS_MS } else { 0 })
    }

    pub fn copy_disk(&mut self, node: NodeIndex) -> Result<(), String> {
        self.note(format!("the disk of node {node} is copied"));
        self.world.fault(Fault::CopyDisk { node })
    }

    /// Shuts all nodes down, and starts one of them from the copy of its disk.
    pub fn restart_all_with_old_disk(&mut self, node: NodeIndex) -> Result<(), String> {
        self.note(format!("all nodes restart, and node {node} with its old disk"));
        self.hand_over(node)?;
        (0..self.nodes()).for_each(|it| self.world.begin_shutdown(it, SHUTDOWN_MS));
        self.wait_for("a shutdown", |it| it.world.nodes.iter().all(|it| it.process.is_none()))?;
        self.world.fault(Fault::RestoreDisk { node })?;
        (0..self.nodes()).for_each(|it| self.world.start(it));
        self.wait_until_whole()
    }

    /// Lets about a day pass without users, of which the nodes run for a few seconds.
    pub fn pass_night(&mut self) -> Result<(), String> {
        self.note("a night".to_owned());
        for _ in 0..3 {
            self.world.sleep(self.chance.between(6 * HOUR_MS, 12 * HOUR_MS));
            self.wait_until(self.now_ms() + 2_000)?;
        }
        self.wait_until_whole()
    }
}
