//! A simulated node: its process while one runs, its clocks and its disk.

use super::disk::{Disk, Log};
use super::groups::GROUPS;
use super::keys::DATABASES;
use super::plan::{NodeIndex, Setting};
use crate::faulty_storage::Faults;
use crate::random::Random;
#[cfg(debug_assertions)]
use headcount_base::planted::{self, Bug};
use headcount_base::{MonoMs, Replica, UnixMs};
use headcount_log::LogIdentity;
use headcount_replication::{Now, PageSize, Place, ReplicationEngine, ReplicationSettings};
use headcount_store::{ChangeHistory, DrainExtent, Keyspace};

/// Unix time at which runs begin, in milliseconds.
pub const START_MS: u64 = 1_700_000_000_000;

/// A machine and what it runs.
pub struct Node {
    pub index: NodeIndex,
    pub process: Option<Process>,
    pub disk: Option<Disk>,
    /// The copy of the disk that was taken last.
    pub copy: Option<Disk>,
    /// Offset of the wall clock from virtual time.
    pub offset_ms: i64,
    /// The latest Unix time that the wall clock has shown before it jumped.
    pub jumped_from_ms: u64,
    /// Whether the node is gone for good, because it has left the cluster or its machine is lost.
    pub is_gone: bool,
    /// Number of the data set that the node has or will start with. 0 means that the node has never
    /// run.
    pub memory: usize,
    /// Until then (virtual time) the process is paused.
    pub paused_until_ms: u64,
    starts: u64,
    first_epoch: u32,
}

/// One boot of the server process.
pub struct Process {
    pub engine: ReplicationEngine,
    pub keyspace: Keyspace,
    /// Number of the process among all that have run in the simulation.
    pub number: usize,
    /// The node incarnation that the engine had at the last look.
    pub incarnation: u64,
    /// The incarnation as which it has first compared itself with a node that answers clients.
    pub compared_as: Option<u64>,
    pub wake_ms: u64,
    pub expired_ms: u64,
    pub last_stamp: u64,
    /// The log, if the node has a disk.
    pub log: Option<Log>,
    /// Whether all changes are logged. Otherwise states are recorded only while a snapshot is
    /// taken.
    pub keeps_log: bool,
    /// The last drain with a write whose reply the server would have sent without a wait.
    pub acknowledged: u64,
}

impl Node {
    pub fn new(index: NodeIndex, setting: &Setting) -> Node {
        Node {
            index,
            process: None,
            disk: None,
            copy: None,
            jumped_from_ms: 0,
            offset_ms: setting.skew_ms.get(index).copied().unwrap_or_default(),
            is_gone: false,
            memory: 0,
            paused_until_ms: 0,
            starts: 0,
            first_epoch: 0,
        }
    }

    pub fn id(&self) -> u32 {
        self.index as u32 + 1
    }

    pub fn now(&self, now_ms: u64) -> Now {
        let wall_ms = (START_MS + now_ms).saturating_add_signed(self.offset_ms);
        // Monotonic clocks start at a different value on each machine.
        Now::new(UnixMs::new(wall_ms), MonoMs::new(now_ms + self.mono_start_ms()))
    }

    /// Converts a time of the node's monotonic clock to virtual time.
    pub fn virtual_ms(&self, mono_ms: u64) -> u64 {
        mono_ms.saturating_sub(self.mono_start_ms())
    }

    fn mono_start_ms(&self) -> u64 {
        1_000 * (self.index as u64 + 1)
    }

    /// Starts the process with what is on the disk. A start that fails or is interrupted is
    /// repeated.
    pub fn start(&mut self, seed: u64, setting: &Setting, number: usize, now_ms: u64) {
        let mut random = Random::new(seed, 100 + self.index as u64 + 1_000_000 * self.starts);
        self.starts += 1;
        while !self.begin(&mut random, setting, number, now_ms) {
            self.process = None;
            if let Some(disk) = &self.disk {
                disk.end(&mut random);
            }
        }
    }

    /// Tries to start the process. Returns false if the disk failed or the process ended.
    fn begin(
        &mut self,
        random: &mut Random,
        setting: &Setting,
        number: usize,
        now_ms: u64,
    ) -> bool {
        let now = self.now(now_ms);
        let replica = Replica { node: self.id(), epoch: self.epoch(random) };
        let keyspace =
            Keyspace::new(DATABASES, replica, ChangeHistory::Replicated, now.wall_ms.get());
        if setting.durable && self.disk.is_none() {
            self.disk = Some(Disk::new(random.next()));
        }
        let mut loaded = self.disk.as_ref().map(|disk| disk.load(&keyspace, now.wall_ms.get()));
        let memory = loaded.as_mut().and_then(|loaded| loaded.memory.take());
        // A node with data reads its incarnation from the disk. A node without data begins a new
        // one.
        let incarnation = if memory.is_some() { 0 } else { now.wall_ms.get() };
        let mut engine =
            ReplicationEngine::new(settings(setting, replica, incarnation), random.next(), now);
        let region = setting.regions.get(self.index).map(u64::to_string).unwrap_or_default();
        engine.leadership.notices.set_place(Place { region, ..Place::default() });
        if setting.durable {
            engine.logs.keep_journal();
        }
        if let Some(memory) = memory {
            engine.resume(&keyspace, memory, now).expect("the last memory");
        }
        let keeps_log = !setting.snapshots_only || random.chance(200);
        match keeps_log {
            true => engine.logs.resume_journal(),
            false => engine.logs.suspend_journal(now.wall_ms),
        }
        keyspace
            .converter()
            .rewrite_as(engine.membership.identity().writes_as(), now.wall_ms.get());
        let incarnation = engine.settings().incarnation;
        let mut process = Process {
            engine,
            keyspace,
            number,
            incarnation,
            compared_as: None,
            wake_ms: now_ms,
            expired_ms: now_ms,
            last_stamp: self.disk.as_ref().map_or(0, |disk| disk.last_stamp),
            acknowledged: 0,
            log: None,
            keeps_log,
        };
        if let (Some(disk), Some(loaded)) = (&self.disk, &loaded) {
            let stream = Random::new(random.next(), 0);
            let identity = LogIdentity { node: self.id(), incarnation };
            process.log = Some(Log::open(disk, identity, loaded, stream));
            if random.chance(200) {
                let fuse = random.chance(700).then(|| 1 + random.below(12));
                disk.storage.set_faults(Faults { sync_permille: 100, fuse, ..Faults::default() });
            }
        }
        self.process = Some(process);
        self.write_first(setting.has_redo, now)
    }

    /// Makes durable what the process has read, and who it is, before any peer hears of it. Returns
    /// false if the disk failed or the process ended.
    fn write_first(&mut self, has_redo: bool, now: Now) -> bool {
        let Some(process) = &mut self.process else { return false };
        let Some(log) = &mut process.log else { return true };
        if !log.commit() {
            return false;
        }
        process.take(now);
        if !self.commit() {
            return false;
        }
        let identity = LogIdentity { node: self.id(), incarnation: 0 };
        let Some(log) = self.process.as_mut().and_then(|process| process.log.as_mut()) else {
            return false;
        };
        if let Some(disk) = self.disk.as_mut().filter(|_| has_redo) {
            disk.redo.clear();
            log.begin_redo(identity);
        }
        // The process may have ended right after the commit.
        let goes_on = !log.storage.is_stopped();
        if goes_on {
            log.trouble();
        }
        goes_on
    }

    /// Makes durable what was taken from the engine, and tells the engine. Returns false if part of
    /// it is not durable.
    pub fn commit(&mut self) -> bool {
        let (Some(process), Some(disk)) = (&mut self.process, &mut self.disk) else { return true };
        let Some(log) = &mut process.log else { return true };
        let is_done = log.commit();
        while let Some(group) = log.take_durable() {
            process.engine.note_durable(group.group);
            log.logged.push_back(group);
        }
        // Without a log, a group would only be restored once a snapshot has it, which is later.
        let durable = process.engine.handles().progress.durable();
        while log.logged.front().is_some_and(|group| group.drain <= durable)
            && let Some(group) = log.logged.pop_front()
        {
            (disk.last_stamp, disk.drain) = (group.last_stamp, group.drain);
            disk.process = process.number;
        }
        is_done
    }

    /// Has the wall clock jump to another offset.
    pub fn set_clock(&mut self, offset_ms: i64, now_ms: u64) {
        self.jumped_from_ms = self.jumped_from_ms.max(self.now(now_ms).wall_ms.get());
        self.offset_ms = offset_ms;
    }

    /// Draws a new epoch for every start.
    fn epoch(&mut self, random: &mut Random) -> u32 {
        let epoch = random.next() as u32 | 1;
        if self.first_epoch == 0 {
            self.first_epoch = epoch;
        }
        #[cfg(debug_assertions)]
        if planted::is(Bug::EpochReused) {
            return self.first_epoch;
        }
        epoch
    }
}

impl Process {
    /// Copies the writes so far to the redo file, as the server does before a reply.
    pub fn write_redo(&mut self, now: Now) {
        let Some(log) = self.log.as_mut().filter(|_| self.keeps_log) else { return };
        let Some(redo) = &mut log.redo else { return };
        let wrote = self.engine.handles().progress.ticket();
        if self.engine.write_redo(&self.keyspace, DrainExtent::Whole, redo, now) {
            self.acknowledged = wrote;
        }
        log.write_back();
    }

    /// Moves a group of records from the engine to the log, if there is one. To be called after a
    /// drain.
    pub fn take(&mut self, now: Now) {
        let Some(log) = &mut self.log else { return };
        if let Some(group) = self.engine.take_record_group(&self.keyspace, now) {
            log.take(group, self.engine.handles().progress.ticket() - 1, self.last_stamp);
        }
    }
}

pub fn address_of(index: NodeIndex) -> String {
    format!("node-{index}:7000")
}

/// The node that has this address.
pub fn index_of(address: &str) -> Option<NodeIndex> {
    address.strip_prefix("node-")?.strip_suffix(":7000")?.parse().ok()
}

fn settings(setting: &Setting, replica: Replica, incarnation: u64) -> ReplicationSettings {
    let index = replica.node as usize - 1;
    // One seed address is enough to join. The node learns the others from there.
    let seed = if index == 0 { 1 } else { 0 };
    ReplicationSettings {
        node: replica.node_id(),
        epoch: replica.epoch,
        incarnation,
        address: address_of(index),
        group: GROUPS[setting.groups[index]].to_owned(),
        seeds: vec![address_of(seed)],
        tick_ms: setting.tick_ms,
        window_bytes: setting.window_bytes,
        unsent_kept_ms: setting.unsent_kept_ms,
        garbage_budget_bytes: setting.garbage_budget_bytes,
        // The oracle traces each counter cell to its commands. `ageing` has schedules that fold.
        folds_writers: false,
        page: if setting.has_tiny_pages && setting.window_bytes < 1_000 {
            PageSize(64)
        } else {
            PageSize::USUAL
        },
        sync_interval_ms: setting.sync_interval_ms,
        // Scrubbing would hide defects by repairing their effects.
        scrub_interval_ms: u64::MAX,
        forget_after_ms: setting.forget_after_ms,
        max_stamp_ahead_ms: setting.max_stamp_ahead_ms,
        clock_warning_ms: 500,
        node_timeout_ms: setting.node_timeout_ms,
        databases: DATABASES,
        survives: setting.durable,
        syncs_before_sending: setting.syncs_before_sending,
    }
}
