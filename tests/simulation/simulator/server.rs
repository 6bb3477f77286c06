//! What the server does around its engine, in runs on [`Hardware`](super::plan::Hardware): it syncs
//! its log, checks its clock, measures its memory, and hands over before it shuts down.

use super::node::{DiskState, Process};
use super::plan::NodeIndex;
use super::world::{Event, World};
use headcount_replication::{Now, PrimarySettings};
use headcount_store::{DrainExtent, MemoryUse};

/// Interval of syncs, as with `appendfsync everysec`.
pub const SYNC_MS: u64 = 1_000;
/// How long a node that shuts down waits for the end of its vote.
const VOTE_MS: u64 = 2_000;

impl Process {
    /// The memory that counts towards `maxmemory`.
    pub fn counted_bytes(&self) -> u64 {
        let progress = self.engine.handles().progress;
        self.account.bytes().saturating_sub(progress.window_bytes() + progress.buffer_bytes())
    }

    /// Runs the engine's timers, and the server's that belong to them. `max_bytes` is `maxmemory`.
    pub fn tick_as_server(&mut self, max_bytes: u64, now: Now) {
        let memory = || MemoryUse { used_bytes: self.counted_bytes(), max_bytes };
        self.keyspace.memory.set((max_bytes > 0).then(memory));
        self.engine.tick(&self.keyspace, now);
        self.keyspace.deferred_frees.free_all();
        if let Some(clock) = &self.clock {
            let median = self.engine.peers.median_clock(now);
            clock.follow(median, self.engine.settings().clock_slack_ms(), now.mono_ms.get());
        }
    }
}

impl World {
    /// Begins to make a node's writes durable, unless its disk is busy or takes nothing.
    pub fn begin_sync(&mut self, index: NodeIndex) {
        let (now, node) = (self.now(index), &mut self.nodes[index]);
        let Some(process) = &mut node.process else { return };
        let Some(log) = &process.log else { return };
        process.engine.leadership.set_disk_failing(node.disk_state == DiskState::Full);
        if node.disk_state == DiskState::Sound && !log.is_writing() {
            let charge = process.account.charge();
            process.engine.flush(&process.keyspace, DrainExtent::Whole, now);
            drop(charge);
            process.take(now);
            self.go_on_writing(index, self.hardware().map_or(0, |it| it.write_ms));
        }
    }

    /// Makes a node's writes durable at once, unless its disk takes nothing.
    pub fn sync(&mut self, index: NodeIndex) {
        // The first turn may only complete a write that had begun earlier.
        for _ in 0..2 {
            self.begin_sync(index);
            self.nodes[index].commit();
        }
        self.follow_up(index);
    }

    pub fn sync_on_timer(&mut self, process: usize) {
        let index = self.boots[process].node;
        if self.runs_as(index, process) {
            self.begin_sync(index);
            self.follow_up(index);
            self.at(self.now_ms + SYNC_MS, Event::Sync(process));
        }
    }

    /// Has a node's timers run in the next millisecond, as when another thread asks for that.
    pub fn rouse(&mut self, index: NodeIndex) {
        let wake_ms = self.now_ms + 1;
        if let Some(process) = self.nodes[index].process.as_mut().filter(|it| wake_ms < it.wake_ms)
        {
            process.wake_ms = wake_ms;
            self.at(wake_ms, Event::Wake(index));
        }
    }

    /// Runs CONFIG SET for a directive of the primary.
    pub fn configure(&mut self, index: NodeIndex, name: &str, value: &str) {
        let node = &mut self.nodes[index];
        node.config.apply(name, &[value]).expect("a directive");
        if let Some(process) = &mut node.process {
            process.engine.leadership.configure(PrimarySettings::of(&node.config));
        }
    }

    /// Has a client wait for a majority. Returns the drain that the majority has to confirm.
    pub fn request_probe(&mut self, index: NodeIndex) -> u64 {
        let engine = &self.process(index).engine;
        let drain = engine.handles().progress.ticket();
        if engine.leadership.primary_role().confirmations.request() {
            self.at(self.now_ms + 1, Event::Probe(index));
        }
        drain
    }

    pub fn probe(&mut self, index: NodeIndex) {
        if !self.nodes[index].lags() {
            self.operate(index, |engine, keyspace, now| engine.probe(keyspace, now));
        }
    }

    /// Sends SIGTERM to a process, which serves no more clients and has `in_ms` to send writes.
    pub fn begin_shutdown(&mut self, index: NodeIndex, in_ms: u64) {
        let Some(process) = &mut self.nodes[index].process else { return };
        process.engine.leadership.notices.end_service();
        let number = process.number;
        self.nodes[index].stops_ms = Some(self.now_ms + in_ms);
        self.rouse(index);
        self.at(self.now_ms + in_ms, Event::ShutDown(number));
    }

    /// Ends a process that shuts down as soon as its vote is needed no more.
    pub fn go_on_shutting_down(&mut self, process: usize) -> Result<(), String> {
        let index = self.boots[process].node;
        let stops_ms = self.nodes[index].stops_ms.filter(|_| self.runs_as(index, process));
        let Some(stops_ms) = stops_ms else { return Ok(()) };
        let has_vote = self.operate(index, |engine, _, now| {
            engine.leadership.stop_voting(now);
            engine.leadership.has_vote()
        });
        if has_vote == Some(true) && self.now_ms < stops_ms + VOTE_MS {
            self.at(self.now_ms + 1, Event::ShutDown(process));
            return Ok(());
        }
        self.sync(index);
        self.operate(index, |engine, _, _| engine.membership.close_epoch(&engine.logs));
        self.sync(index);
        self.end(index, true)
    }
}
