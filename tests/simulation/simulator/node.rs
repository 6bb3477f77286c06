//! A simulated node: its process while one runs, its clocks and its disk.

use super::disk::{Disk, Log};
use super::groups::GROUPS;
use super::keys::DATABASES;
use super::memory::Account;
use super::plan::{NodeIndex, Plan, Setting};
use super::shipped::config_of;
use crate::faulty_storage::Faults;
use crate::random::Random;
use headcount_base::clock::CheckedClock;
#[cfg(debug_assertions)]
use headcount_base::planted::{self, Bug};
use headcount_base::{MonoMs, Replica, UnixMs};
use headcount_config::Config;
use headcount_log::LogIdentity;
use headcount_replication::{
    Now, PageSize, Place, PrimarySettings, ReplicaState, ReplicationEngine, ReplicationSettings,
};
use headcount_store::{ChangeHistory, DrainExtent, Keyspace};

/// Unix time at which runs begin, in milliseconds.
pub const START_MS: u64 = 1_700_000_000_000;

/// A machine and what it runs.
pub struct Node {
    pub index: NodeIndex,
    /// The node id, from which its address follows.
    pub id: u32,
    pub group: &'static str,
    /// `cluster-region`, which may be empty.
    pub region: String,
    /// The nodes whose addresses are in its `cluster-peer`.
    pub seeds: Vec<NodeIndex>,
    pub config: Config,
    pub disk_state: DiskState,
    /// Whether a firewall drops the connections that this machine opens.
    pub cannot_dial: bool,
    /// Whether the process gets no tick once it has the role of the primary.
    pub lags_as_primary: bool,
    pub process: Option<Process>,
    pub disk: Option<Disk>,
    /// The copy of the disk that was taken last.
    pub copy: Option<Disk>,
    /// Offset of the wall clock from virtual time.
    pub offset_ms: i64,
    /// Whether the node is gone for good, because it has left the cluster or its machine is lost.
    pub is_gone: bool,
    /// Number of the data set that the node has or will start with. 0 means that the node has never
    /// run.
    pub memory: usize,
    /// Until then (virtual time) the process is paused.
    pub paused_until_ms: u64,
    /// When the node's latest merge ends, in microseconds of virtual time.
    pub busy_until_us: u64,
    /// When the last process that was told to shut down may end; `None` after the next start.
    pub stops_ms: Option<u64>,
    /// The time that has passed on the node's clocks beyond virtual time.
    pub slept_ms: u64,
    starts: u64,
    first_epoch: u32,
}

/// Whether a disk takes writes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum DiskState {
    Sound,
    /// Writes do not end.
    Stalled,
    /// Writes fail.
    Full,
}

/// One boot of the server process.
pub struct Process {
    pub engine: ReplicationEngine,
    pub keyspace: Keyspace,
    pub account: Account,
    /// Corrects the wall clock by those of the other nodes, on [`Hardware`](super::plan::Hardware).
    pub clock: Option<CheckedClock>,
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
            id: index as u32 + 1,
            group: GROUPS[setting.groups.get(index).copied().unwrap_or_default()],
            region: setting.regions.get(index).map(u64::to_string).unwrap_or_default(),
            // One seed address is enough to join. The node learns the others from there.
            seeds: vec![usize::from(index == 0)],
            config: config_of(&setting.directives),
            disk_state: DiskState::Sound,
            cannot_dial: false,
            lags_as_primary: false,
            process: None,
            disk: None,
            copy: None,
            offset_ms: setting.skew_ms.get(index).copied().unwrap_or_default(),
            is_gone: false,
            memory: 0,
            paused_until_ms: 0,
            busy_until_us: 0,
            stops_ms: None,
            slept_ms: 0,
            starts: 0,
            first_epoch: 0,
        }
    }

    pub fn address(&self) -> String {
        format!("node-{}:7000", self.id - 1)
    }

    /// Whether the process gets no tick now.
    pub fn lags(&self) -> bool {
        let is_primary = |process: &Process| process.engine.leadership.primary_role().is_held();
        self.lags_as_primary && self.process.as_ref().is_some_and(is_primary)
    }

    /// The Unix time by the machine's own clock.
    pub fn system_ms(&self, now_ms: u64) -> u64 {
        (START_MS + now_ms + self.slept_ms).saturating_add_signed(self.offset_ms)
    }

    pub fn now(&self, now_ms: u64) -> Now {
        let (system_ms, mono_ms) = (self.system_ms(now_ms), now_ms + self.mono_start_ms());
        let clock = self.process.as_ref().and_then(|process| process.clock.as_ref());
        let wall_ms = clock.map_or(system_ms, |clock| clock.check(system_ms, mono_ms));
        Now {
            wall_ms: UnixMs::new(wall_ms),
            system_ms: UnixMs::new(system_ms),
            mono_ms: MonoMs::new(mono_ms),
        }
    }

    /// Converts a time of the node's monotonic clock to virtual time.
    pub fn virtual_ms(&self, mono_ms: u64) -> u64 {
        mono_ms.saturating_sub(self.mono_start_ms())
    }

    /// Monotonic clocks start at a different value on each machine.
    fn mono_start_ms(&self) -> u64 {
        1_000 * (self.index as u64 + 1) + self.slept_ms
    }

    /// Starts the process with what is on the disk. A start that fails or is interrupted is
    /// repeated.
    pub fn start(&mut self, plan: &Plan, seeds: &[String], number: usize, now_ms: u64) {
        let mut random = Random::new(plan.seed, 100 + self.index as u64 + 1_000_000 * self.starts);
        (self.starts, self.stops_ms) = (self.starts + 1, None);
        while !self.begin(&mut random, &plan.setting, seeds, number, now_ms) {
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
        seeds: &[String],
        number: usize,
        now_ms: u64,
    ) -> bool {
        let (now, is_sound) = (self.now(now_ms), setting.hardware.is_some());
        let replica = Replica { node: self.id, epoch: self.epoch(random) };
        if setting.durable && self.disk.is_none() {
            self.disk = Some(Disk::new(random.next()));
        }
        let is_counted = setting.hardware.is_some_and(|it| it.counts_memory);
        let account = if is_counted { Account::open(self.index) } else { Account::default() };
        let charge = account.charge();
        let keyspace =
            Keyspace::new(DATABASES, replica, ChangeHistory::Replicated, now.wall_ms.get());
        drop(charge);
        let mut loaded =
            self.disk.as_ref().map(|it| it.load(&keyspace, account, now.wall_ms.get()));
        let charge = account.charge();
        let memory = loaded.as_mut().and_then(|loaded| loaded.memory.take());
        let settings = self.settings(setting, replica, seeds);
        let mut engine = self.make_engine(settings, random.next(), &keyspace, memory, now);
        let keeps_log = !setting.snapshots_only || random.chance(200);
        match keeps_log {
            true => engine.logs.resume_journal(),
            false => engine.logs.suspend_journal(now.wall_ms),
        }
        keyspace
            .converter()
            .rewrite_as(engine.membership.identity().writes_as(), now.wall_ms.get());
        if is_sound {
            engine.leadership.configure(PrimarySettings::of(&self.config));
            keyspace.recording.configure(&self.config);
        }
        drop(charge);
        let incarnation = engine.settings().incarnation;
        let log = self.disk.as_ref().zip(loaded).map(|(disk, loaded)| {
            let identity = LogIdentity { node: self.id, incarnation };
            let log = Log::open(disk, identity, &loaded, Random::new(random.next(), 0), is_sound);
            if !is_sound && random.chance(200) {
                let fuse = random.chance(700).then(|| 1 + random.below(12));
                disk.storage.set_faults(Faults { sync_permille: 100, fuse, ..Faults::default() });
            }
            log
        });
        self.process = Some(Process {
            engine,
            keyspace,
            account,
            clock: is_sound.then(CheckedClock::new),
            number,
            incarnation,
            compared_as: None,
            wake_ms: now_ms,
            expired_ms: now_ms,
            last_stamp: self.disk.as_ref().map_or(0, |disk| disk.last_stamp),
            acknowledged: 0,
            log,
            keeps_log,
        });
        self.write_first(setting, now)
    }

    /// Creates an engine, which continues with the `memory` that the disk had, if any.
    fn make_engine(
        &self,
        settings: ReplicationSettings,
        seed: u64,
        keyspace: &Keyspace,
        memory: Option<ReplicaState>,
        now: Now,
    ) -> ReplicationEngine {
        // A node with data reads its incarnation from the disk. A node without data begins a new
        // one.
        let incarnation = if memory.is_some() { 0 } else { now.wall_ms.get() };
        let mut engine =
            ReplicationEngine::new(ReplicationSettings { incarnation, ..settings }, seed, now);
        engine
            .leadership
            .notices
            .set_place(Place { region: self.region.clone(), ..Place::default() });
        if self.disk.is_some() {
            engine.logs.keep_journal();
        }
        if let Some(memory) = memory {
            engine.resume(keyspace, memory, now).expect("the last memory");
        }
        engine
    }

    /// Makes durable what the process has read, and who it is, before any peer hears of it. Returns
    /// false if the disk failed or the process ended.
    fn write_first(&mut self, setting: &Setting, now: Now) -> bool {
        let Some(process) = &mut self.process else { return false };
        let Some(log) = &mut process.log else { return true };
        if !log.commit() {
            return false;
        }
        process.take(now);
        if !self.commit() {
            return false;
        }
        let identity = LogIdentity { node: self.id, incarnation: 0 };
        let Some(log) = self.process.as_mut().and_then(|process| process.log.as_mut()) else {
            return false;
        };
        if let Some(disk) = self.disk.as_mut().filter(|_| setting.has_redo) {
            disk.redo.clear();
            log.begin_redo(identity);
        }
        // The process may have ended right after the commit.
        let goes_on = !log.storage.is_stopped();
        if goes_on && setting.hardware.is_none() {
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
            let charge = process.account.charge();
            process.engine.note_durable(group.group);
            drop(charge);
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

    fn settings(
        &self,
        setting: &Setting,
        replica: Replica,
        seeds: &[String],
    ) -> ReplicationSettings {
        ReplicationSettings {
            node: replica.node_id(),
            epoch: replica.epoch,
            incarnation: 0,
            address: self.address(),
            group: self.group.to_owned(),
            seeds: seeds.to_vec(),
            tick_ms: setting.tick_ms,
            window_bytes: setting.window_bytes,
            unsent_kept_ms: setting.unsent_kept_ms,
            garbage_budget_bytes: setting.garbage_budget_bytes,
            folds_writers: self.config.cluster_lag.folds_writers,
            page: if setting.has_tiny_pages && setting.window_bytes < 1_000 {
                PageSize(64)
            } else {
                PageSize::USUAL
            },
            sync_interval_ms: setting.sync_interval_ms,
            // Scrubbing would hide defects from the oracle by repairing their effects.
            scrub_interval_ms: setting.hardware.map_or(u64::MAX, |_| 60 * setting.sync_interval_ms),
            forget_after_ms: setting.forget_after_ms,
            max_stamp_ahead_ms: setting.max_stamp_ahead_ms,
            clock_warning_ms: 500,
            node_timeout_ms: setting.node_timeout_ms,
            databases: DATABASES,
            survives: setting.durable,
            syncs_before_sending: setting.syncs_before_sending,
        }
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
        log.write_back(wrote);
    }

    /// Moves a group of records from the engine to the log, if there is one. To be called after a
    /// drain.
    pub fn take(&mut self, now: Now) {
        let Some(log) = &mut self.log else { return };
        let charge = self.account.charge();
        let group = self.engine.take_record_group(&self.keyspace, now);
        drop(charge);
        if let Some(group) = group {
            log.take(group, self.engine.handles().progress.ticket() - 1, self.last_stamp);
        }
    }
}
