//! A machine with its disk and its clock, and the process that runs on it.

use crate::life::process::{Process, address_of, default_settings};
use headcount_base::clock::CheckedClock;
use headcount_base::{MonoMs, Replica, UnixMs};
use headcount_config::Config;
use headcount_replication::forwarding::PopLedger;
use headcount_replication::{
    ConnectionId, JournalRecord, Now, PrimarySettings, ReplicationSettings,
};
use headcount_store::DrainExtent;
use headcount_testkit::engines::Node;

/// Unix time at which a run begins.
const START_MS: u64 = 1_800_000_000_000;
/// The time that a sync of the disk takes if somebody waits, and the interval of other syncs.
const SYNC_MS: u64 = 3;
const EVERY_MS: u64 = 1_000;
/// How long a node that shuts down waits for the end of its vote.
const VOTE_MS: u64 = 2_000;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum State {
    #[default]
    Running,
    Frozen,
    /// The process sends nothing but keepalives.
    Busy,
    /// The process shuts down. It ends at this time, or when its vote is needed no more.
    StopsAt(u64),
}

#[derive(Default)]
pub struct Machine {
    pub id: u32,
    pub config: Config,
    pub group: String,
    pub node: Option<Node>,
    pub state: State,
    pub boots: u32,
    pub offset_ms: i64,
    pub is_disk_full: bool,
    /// Whether a firewall drops the connections that this machine opens.
    pub cannot_dial: bool,
    /// Whether the process gets no tick once it has the role of the primary.
    pub lags_as_primary: bool,
    /// The connections that have closed since the process last ran.
    pub closed: Vec<ConnectionId>,
    /// Whether another thread has asked for a tick.
    pub is_woken: bool,
    pub pops: PopLedger,
    is_probe_due: bool,
    checked: CheckedClock,
    log: Vec<JournalRecord>,
    sync_ms: u64,
}

impl Machine {
    pub fn new(id: u32, group: &str, config: Config) -> Machine {
        Machine { id, config, group: group.to_owned(), ..Machine::default() }
    }

    pub fn now(&self, mono_ms: u64) -> Now {
        let system_ms = (START_MS + mono_ms).saturating_add_signed(self.offset_ms);
        let wall_ms = UnixMs::new(self.checked.check(system_ms, mono_ms));
        Now { wall_ms, system_ms: UnixMs::new(system_ms), mono_ms: MonoMs::new(mono_ms) }
    }

    pub fn is_awake(&self) -> bool {
        self.node.is_some() && !matches!(self.state, State::Frozen | State::Busy)
    }

    pub fn awake(&mut self) -> Option<&mut Node> {
        let is_awake = self.is_awake();
        self.node.as_mut().filter(|_| is_awake)
    }

    /// Ends the vote of a node that shuts down. Returns whether the process may end.
    pub fn may_stop(&mut self, now_ms: u64) -> bool {
        let now = self.now(now_ms);
        let is_overdue = matches!(self.state, State::StopsAt(at_ms) if now_ms >= at_ms + VOTE_MS);
        self.node.as_mut().is_none_or(|node| {
            node.engine.leadership.stop_voting(now);
            !node.engine.leadership.has_vote() || is_overdue
        })
    }

    pub fn start(&mut self, seeds: &[u32], epoch: u32, now_ms: u64) {
        let seeds: Vec<String> = seeds.iter().copied().map(address_of).collect();
        let settings = ReplicationSettings {
            group: self.group.clone(),
            node_timeout_ms: self.config.cluster_node_timeout_ms.into(),
            syncs_before_sending: self.config.appendfsync == headcount_config::AppendFsync::Always,
            ..default_settings(Replica { node: self.id, epoch }, &seeds)
        };
        (self.checked, self.closed, self.state, self.pops) = Default::default();
        let node = self.node.insert(Process::load(&settings, &self.log, self.now(now_ms)));
        node.engine.leadership.configure(PrimarySettings::of(&self.config));
        (self.boots, self.is_disk_full) = (self.boots + 1, false);
        self.sync(now_ms);
    }

    pub fn erase_disk(&mut self) {
        self.log.clear();
    }

    /// Runs CONFIG SET.
    pub fn configure(&mut self, name: &str, value: &str) {
        self.config.apply(name, &[value]).expect("a directive");
        if let Some(node) = &mut self.node {
            node.engine.leadership.configure(PrimarySettings::of(&self.config));
        }
    }

    pub fn sync(&mut self, now_ms: u64) {
        let now = self.now(now_ms);
        self.sync_ms = now_ms + EVERY_MS;
        let Some(Node { engine, keyspace }) = &mut self.node else { return };
        engine.leadership.set_disk_failing(self.is_disk_full);
        if !self.is_disk_full {
            engine.flush(keyspace, DrainExtent::Whole, now);
            if let Some(group) = engine.take_record_group(keyspace, now) {
                self.log.extend(group.records);
                engine.note_durable(group.number);
            }
            self.is_woken = true;
        }
    }

    /// Does what the disk's thread and the peers' thread would do. Returns the addresses to dial.
    pub fn tick(&mut self, now_ms: u64) -> Vec<String> {
        if self.sync_ms <= now_ms {
            self.sync(now_ms);
        }
        let is_probe_due = std::mem::take(&mut self.is_probe_due);
        let (now, is_due, mut dials) = (self.now(now_ms), self.due_ms() <= now_ms, Vec::new());
        let Some(Node { engine, keyspace }) = &mut self.node else { return dials };
        if self.lags_as_primary && engine.leadership.primary_role().is_held() {
            return dials;
        }
        if is_due {
            self.is_woken = false;
            engine.tick(keyspace, now);
            self.checked.follow(
                engine.peers.median_clock(now),
                engine.settings().clock_slack_ms(),
                now_ms,
            );
            dials.extend(engine.dials(now).into_iter().map(|dial| dial.address));
        } else if is_probe_due {
            engine.probe(keyspace, now);
        }
        engine.membership.note_files_aside();
        if !self.is_disk_full && engine.wants_sync() {
            self.request_sync(now_ms);
        }
        dials
    }

    /// Has a client wait for a majority. Returns the drain that this has to confirm.
    pub fn request_probe(&mut self) -> u64 {
        let Node { engine, .. } = self.node.as_ref().expect("a node");
        self.is_probe_due |= engine.leadership.primary_role().confirmations.request();
        engine.handles().progress.ticket()
    }

    pub fn request_sync(&mut self, now_ms: u64) {
        self.sync_ms = self.sync_ms.min(now_ms + SYNC_MS);
    }

    /// When the process has something to do, if nothing arrives.
    pub fn due_ms(&self) -> u64 {
        let Some(Node { engine, keyspace }) = &self.node else { return u64::MAX };
        let drain_ms = if keyspace.has_dirty() { engine.ticks.drain_ms() } else { MonoMs::NEVER };
        match self.is_woken || self.is_probe_due || !self.closed.is_empty() {
            true => 0,
            false => drain_ms.min(engine.next_wake_ms()).get().min(self.sync_ms),
        }
    }
}
