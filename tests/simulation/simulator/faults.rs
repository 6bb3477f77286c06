//! Faults in the simulated cluster, and actions of operators.

use super::allowances::Allowance;
use super::disk::{Disk, Log, Remains};
use super::network::Side;
use super::node::Process;
use super::plan::{Fault, NodeIndex};
use super::server::SYNC_MS;
use super::snapshot::{Snapshot, Stage};
use super::world::{Boot, Event, MemoryFate, World};
use crate::faulty_storage::Faults;
use headcount_base::NodeId;
use headcount_replication::Status;
use headcount_store::DrainExtent;
use std::collections::BTreeMap;

/// Time that a leaving node has to hand over its data.
const LEAVE_MS: u64 = 500;
/// Time that a node without a disk has to hand over its data when it is shut down.
pub const STOP_MS: u64 = 60;
/// Duration of a write to the disk.
const WRITE_MS: u64 = 120;
/// Time after which a failed write is repeated.
const RETRY_MS: u64 = 300;

impl World {
    pub fn fault(&mut self, fault: Fault) -> Result<(), String> {
        self.note(|| format!("{fault:?}"));
        self.tolerance.has_faults |= !matches!(
            fault,
            Fault::Heal | Fault::Persist { .. } | Fault::Save { .. } | Fault::CopyDisk { .. }
        );
        match fault {
            Fault::Cut { from, to } => self.network.cut(from, to),
            Fault::Split { side } => self.split(side),
            Fault::Reject { a, b } => {
                self.network.reject(a, b);
                for connection_id in self.network.connections_over(a, b) {
                    self.reset(connection_id);
                }
            }
            Fault::Heal => self.network.heal(),
            Fault::Reset { a, b } => {
                for connection_id in self.network.connections_between(a, b) {
                    self.reset(connection_id);
                }
            }
            Fault::Slow { from, to, bytes_per_ms } => self.network.slow(from, to, bytes_per_ms),
            Fault::Loss { permille } => self.network.loss_permille = permille,
            Fault::Reorder { permille } => self.network.mangle_permille = permille,
            Fault::Wipe { node } => return self.end(node, false),
            Fault::Kill { node } => return self.end(node, true),
            Fault::Stop { node } => return self.stop(node),
            Fault::Pause { node, for_ms } => {
                self.nodes[node].paused_until_ms = self.now_ms + for_ms
            }
            Fault::CopyDisk { node } => {
                self.note_shared((self.nodes[node].memory, self.history.len()));
                let node = &mut self.nodes[node];
                node.copy = node.disk.as_ref().map(Disk::copy);
            }
            Fault::RestoreDisk { node } => return self.go_back(node),
            Fault::Abandon { node } => {
                self.nodes[node].is_gone = true;
                self.end(node, false)?;
                self.lose_disk(node);
            }
            Fault::Start { node } => self.start(node),
            Fault::Persist { node } => self.persist(node),
            Fault::Save { node } => self.save(node),
            Fault::Leave { node } => self.leave(node),
            Fault::Forget { on, node } => self.forget(on, node),
            Fault::Assign { on, units, to } => self.assign(on, units, to),
            Fault::Jump { node, by_ms } => self.nodes[node].offset_ms += by_ms,
        }
        Ok(())
    }

    fn split(&mut self, side: u8) {
        let is_in = |node: NodeIndex| u32::from(side) & (1 << node) != 0;
        for a in 0..self.nodes.len() {
            for b in (0..self.nodes.len()).filter(|b| is_in(a) != is_in(*b)) {
                self.network.cut(a, b);
            }
        }
    }

    /// Starts a node that is not running, with the data on its disk.
    pub fn start(&mut self, index: NodeIndex) {
        let number = self.boots.len();
        if self.nodes[index].process.is_some() || self.nodes[index].is_gone {
            return;
        }
        self.deliveries.restart_reader(index);
        let seeds = self.nodes[index].seeds.iter().map(|seed| self.nodes[*seed].address());
        let seeds: Vec<String> = seeds.collect();
        let node = &mut self.nodes[index];
        let is_new = node.disk.is_none();
        node.start(&self.plan, &seeds, number, self.now_ms);
        if is_new {
            self.memories.push(MemoryFate::default());
            node.memory = self.memories.len();
        } else {
            // The disk may have keys that the node had dropped.
            self.survival.vanished.clear();
        }
        self.add_boot(index);
        self.look_for_last_states(index);
        self.note(|| format!("node {index} starts as process {number}"));
        self.at(self.now_ms, Event::Wake(index));
        if !self.is_watched() {
            self.at(self.now_ms + SYNC_MS, Event::Sync(number));
        }
    }

    /// Starts an empty machine with another id and address in place of one that is not running.
    pub fn replace(&mut self, index: NodeIndex, id: u32) {
        self.lose_disk(index);
        (self.nodes[index].id, self.nodes[index].copy) = (id, None);
        self.start(index);
    }

    /// Begins the record of the process that a node runs.
    pub fn add_boot(&mut self, index: NodeIndex) {
        let node = &self.nodes[index];
        let Some(process) = &node.process else { return };
        self.boots.push(Boot {
            node: index,
            memory: node.memory,
            progress: process.engine.handles().progress,
            met: BTreeMap::new(),
            kept_drain: None,
            lost_after: None,
            has_touched_pair: false,
            retried_ms: 0,
            retried_max_ms: 0,
        });
    }

    /// Ends a process. Frames that it has sent still arrive. `keeps`: whether the disk survives.
    pub fn end(&mut self, index: NodeIndex, keeps: bool) -> Result<(), String> {
        if self.nodes[index].process.is_none() {
            return Ok(());
        }
        self.look_for_witnesses(index, true)?;
        let has_log = |process: &Process| process.log.is_some() && process.keeps_log;
        if !keeps || !self.nodes[index].process.as_ref().is_some_and(has_log) {
            self.note_emptied(index);
        }
        self.resume(index);
        self.note_last_states(index);
        let sent = self.sent_until(index);
        let node = &mut self.nodes[index];
        let Some(process) = node.process.take() else { return Ok(()) };
        self.statistics.ended_log_bytes += process.log.as_ref().map_or(0, |log| log.taken_bytes);
        let number = process.number;
        match (&mut node.disk, process.log) {
            (Some(disk), Some(log)) if keeps => {
                let durable = if disk.process == number { disk.drain } else { 0 };
                match log.end(disk) {
                    Remains::All if process.acknowledged > durable => {
                        (disk.process, disk.drain) = (number, process.acknowledged);
                    }
                    Remains::All => {}
                    Remains::AtMost(drain) => self.boots[number].lost_after = Some((drain, sent)),
                }
            }
            _ => node.disk = None,
        }
        // What the process had made durable of its own drains.
        let kept = node.disk.as_ref().filter(|disk| disk.process == number);
        self.boots[number].kept_drain = Some(kept.map_or(0, |disk| disk.drain));
        if node.disk.is_none() {
            self.memories[node.memory - 1].is_lost = true;
            self.survival.lost(index, self.now_ms);
        }
        for connection_id in self.network.connections_of(number) {
            let Some(connection) = self.network.connections.get_mut(&connection_id) else {
                continue;
            };
            let is_dialler = connection.dialler_process == number;
            self.close(connection_id, if is_dialler { Side::Dialler } else { Side::Acceptor });
        }
        Ok(())
    }

    /// Shuts a process down as SIGTERM does.
    fn stop(&mut self, index: NodeIndex) -> Result<(), String> {
        let now = self.now(index);
        let is_leaving = self.nodes[index].is_gone;
        let Some(process) = self.nodes[index].process.as_mut().filter(|_| !is_leaving) else {
            return Ok(());
        };
        if process.log.is_none() {
            process.engine.leave(&process.keyspace, now);
            self.nodes[index].is_gone = true;
            self.follow_up(index);
            self.at(self.now_ms + STOP_MS, Event::Stopped(index));
            return Ok(());
        }
        process.engine.flush(&process.keyspace, DrainExtent::Whole, now);
        process.take(now);
        if !process.keeps_log {
            // The first call may only complete a snapshot that had begun earlier.
            self.save_at_once(index);
            self.save_at_once(index);
        }
        self.nodes[index].commit();
        self.follow_up(index);
        if let Some(process) = &mut self.nodes[index].process {
            process.engine.membership.close_epoch(&process.engine.logs);
            process.take(now);
        }
        self.nodes[index].commit();
        self.end(index, true)
    }

    /// Ends the process of a node that has left the cluster. The node may start again as a new one.
    pub fn stopped(&mut self, index: NodeIndex) -> Result<(), String> {
        self.end(index, false)?;
        self.nodes[index].is_gone = false;
        Ok(())
    }

    /// Removes the disk of a machine that is not running.
    pub fn lose_disk(&mut self, index: NodeIndex) {
        let node = &mut self.nodes[index];
        if node.disk.take().is_some() {
            self.memories[node.memory - 1].is_lost = true;
            self.survival.lost(index, self.now_ms);
        }
    }

    /// Restores the copy that was taken of the node's disk. Everything written since is lost.
    fn go_back(&mut self, index: NodeIndex) -> Result<(), String> {
        if self.nodes[index].copy.is_none() {
            return Ok(());
        }
        self.look_for_witnesses(index, true)?;
        self.note_emptied(index);
        self.end(index, true)?;
        self.memories[self.nodes[index].memory - 1].is_lost = true;
        self.survival.lost(index, self.now_ms);
        let node = &mut self.nodes[index];
        node.disk = node.copy.as_ref().map(Disk::copy);
        self.memories.push(MemoryFate::default());
        node.memory = self.memories.len();
        Ok(())
    }

    /// Begins to make everything durable that the node has written so far.
    pub fn persist(&mut self, index: NodeIndex) {
        if !self.is_watched() {
            return self.begin_sync(index);
        }
        let now = self.now(index);
        let Some(process) = &mut self.nodes[index].process else { return };
        if process.log.as_ref().is_none_or(Log::is_writing) {
            return;
        }
        process.engine.tick(&process.keyspace, now);
        process.take(now);
        self.go_on_writing(index, WRITE_MS);
        self.follow_up(index);
    }

    /// Schedules the end of the write if anything is not durable yet.
    pub fn go_on_writing(&mut self, index: NodeIndex, in_ms: u64) {
        let Some(process) = &self.nodes[index].process else { return };
        if process.log.as_ref().is_some_and(Log::is_writing) {
            self.at(self.now_ms + in_ms, Event::Written(process.number));
        }
    }

    pub fn written(&mut self, process: usize) {
        let index = self.boots[process].node;
        let has_failed = self.runs_as(index, process) && !self.nodes[index].commit();
        let boot = &mut self.boots[process];
        boot.retried_ms = if has_failed { boot.retried_ms + RETRY_MS } else { 0 };
        boot.retried_max_ms = boot.retried_max_ms.max(boot.retried_ms);
        if has_failed {
            self.go_on_writing(index, RETRY_MS);
        } else if !self.is_watched() {
            self.rouse(index);
        }
    }

    /// Whether the node is still running this process.
    pub fn runs_as(&self, index: NodeIndex, process: usize) -> bool {
        self.nodes[index].process.as_ref().is_some_and(|running| running.number == process)
    }

    /// Begins a snapshot, in the same steps as the server.
    pub fn save(&mut self, index: NodeIndex) {
        let now = self.now(index);
        let Some(process) = &mut self.nodes[index].process else { return };
        let is_busy = |log: &Log| log.is_writing() || log.snapshot.is_some();
        if process.log.as_ref().is_none_or(is_busy) {
            return;
        }
        process.engine.tick(&process.keyspace, now);
        process.engine.flush(&process.keyspace, DrainExtent::Whole, now);
        process.engine.begin_snapshot(&process.keyspace);
        process.take(now);
        let memory = process.engine.replica_state().record();
        let is_durable = self.nodes[index].commit();
        self.go_on_writing(index, RETRY_MS);
        self.follow_up(index);
        let Some(process) = &mut self.nodes[index].process else { return };
        let (Some(log), keyspace) = (&mut process.log, &process.keyspace) else { return };
        if is_durable
            && log.writer.rotate().is_ok()
            && let Some(header) = log.writer.snapshot_header()
        {
            log.snapshot = Snapshot::begin(&log.storage, header, memory, keyspace);
        }
        let (number, has_begun) = (process.number, log.snapshot.is_some());
        if !has_begun {
            self.end_snapshot(index, false);
        }
        self.at(self.now_ms + self.plan.setting.snapshot_step_ms, Event::Save(number));
    }

    /// Continues a snapshot.
    pub fn go_on_saving(&mut self, number: usize) {
        let index = self.boots[number].node;
        let Some(process) = &mut self.nodes[index].process else { return };
        let Some(log) = process.log.as_mut().filter(|_| process.number == number) else { return };
        let Some(snapshot) = &mut log.snapshot else { return };
        let stage = snapshot.step(&process.keyspace, &process.engine.handles().progress);
        if stage == Stage::Over {
            let snapshot = log.snapshot.take().filter(Snapshot::is_whole);
            let exists = snapshot.is_some_and(|snapshot| snapshot.finish(&log.storage));
            return self.end_snapshot(index, exists);
        }
        if stage == Stage::Waiting {
            self.persist(index);
        }
        self.at(self.now_ms + self.plan.setting.snapshot_step_ms, Event::Save(number));
    }

    /// Tells the engine that the snapshot has ended. A node without a log then suspends its journal
    /// until the next snapshot.
    fn end_snapshot(&mut self, index: NodeIndex, exists: bool) {
        let now = self.now(index);
        let Some(process) = &mut self.nodes[index].process else { return };
        process.engine.end_snapshot(exists);
        if !process.keeps_log {
            process.engine.flush(&process.keyspace, DrainExtent::Whole, now);
            process.take(now);
            process.engine.logs.suspend_journal(now.wall_ms);
        }
        self.go_on_writing(index, RETRY_MS);
        self.follow_up(index);
    }

    fn leave(&mut self, index: NodeIndex) {
        let now = self.now(index);
        let Some(process) = &mut self.nodes[index].process else { return };
        process.engine.leave(&process.keyspace, now);
        self.nodes[index].is_gone = true;
        self.follow_up(index);
        self.at(self.now_ms + LEAVE_MS, Event::Left(index));
    }

    pub fn left(&mut self, index: NodeIndex) -> Result<(), String> {
        self.end(index, false)?;
        // A node that has crashed while it was leaving is not started again either.
        self.lose_disk(index);
        Ok(())
    }

    fn forget(&mut self, on: NodeIndex, node: NodeIndex) {
        let id = self.nodes[node].id;
        let Some(process) = &mut self.nodes[on].process else { return };
        process.engine.forget(NodeId::new(id));
        self.follow_up(on);
    }

    /// Repairs everything: all nodes that are not gone for good run, and clocks are as at the
    /// start.
    pub fn heal(&mut self) {
        self.note(|| "heal".to_owned());
        self.network.repair();
        for index in 0..self.nodes.len() {
            let node = &mut self.nodes[index];
            node.offset_ms = self.plan.setting.skew_ms[index];
            node.paused_until_ms = 0;
            if node.memory != 0 {
                self.start(index);
            }
            if let Some(disk) = &self.nodes[index].disk {
                disk.storage.set_faults(Faults::default());
            }
        }
    }

    /// Does what an operator would do: makes the cluster remove nodes that will not return, and
    /// introduces nodes that know no remaining member.
    pub fn tidy_members(&mut self) {
        let running = self.nodes.iter().filter(|node| node.process.is_some());
        let running: Vec<NodeIndex> = running.map(|node| node.index).collect();
        let Some(on) = running.first().copied() else { return };
        let gone: Vec<NodeIndex> =
            (0..self.nodes.len()).filter(|n| self.nodes[*n].is_gone).collect();
        for index in gone {
            // Every node is told, because one of them may itself have been removed and not hear it
            // from the others.
            running.iter().for_each(|on| self.forget(*on, index));
        }
        running.into_iter().for_each(|index| _ = self.meet(index, on));
    }

    /// Runs CLUSTER MEET for `other` on a node.
    pub fn meet(&mut self, on: NodeIndex, other: NodeIndex) -> bool {
        let address = self.nodes[other].address();
        let process = self.nodes[on].process.as_mut();
        process.is_some_and(|process| process.engine.peers.meet(&address))
    }

    /// Does what the log of a node asks for that stays out: chooses the largest side, and starts
    /// all other nodes with empty directories.
    pub fn empty_outsiders(&mut self) -> Result<(), String> {
        let status = |index: NodeIndex| {
            let process = self.nodes[index].process.as_ref()?;
            Some((index, process.engine.status(self.now(index))))
        };
        let running: Vec<_> = (0..self.nodes.len()).filter_map(status).collect();
        let side_of = |(index, status): &(NodeIndex, Status)| {
            let reached = status.peers.iter().filter(|peer| peer.is_reached());
            let side = reached.map(|peer| peer.node.get() as usize - 1).chain([*index]);
            (status.standoff.is_none(), side.collect::<Vec<_>>())
        };
        let chosen = running.iter().map(side_of).max_by_key(|(is_in, side)| (*is_in, side.len()));
        let Some((_, side)) = chosen.filter(|_| running.iter().any(|it| it.1.standoff.is_some()))
        else {
            return Ok(());
        };
        self.tolerance.count_once(Allowance::StaysOut);
        let others: Vec<_> =
            running.iter().map(|it| it.0).filter(|it| !side.contains(it)).collect();
        self.note(|| format!("an operator empties the nodes {others:?}"));
        others.iter().try_for_each(|index| self.end(*index, false))?;
        for index in others {
            self.start(index);
            self.meet(index, side[0]);
        }
        Ok(())
    }
}
