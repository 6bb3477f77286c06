//! A simulated machine. Its clocks and its disk are simulated; the `Router` and the log are the
//! code of the server.

use crate::consensus_simulation::changes::leaves_enough;
use crate::consensus_simulation::clocks::unix_ms;
use crate::consensus_simulation::plan::{NodeIndex, RequestedMembershipChange, Setting};
use crate::faulty_storage::{Faults, FaultyStorage};
use crate::random::Random;
use headcount_base::clock::{CheckedClock, MedianClock};
use headcount_base::{MonoMs, Name, UnixMs};
use headcount_consensus::{Runtime, VoterLog, VoterLogLimits, run_effects};
use headcount_log::ZeroFilled;
use headcount_paxos::configuration::Configuration;
use headcount_paxos::envelope::Envelope;
use headcount_paxos::operation::Request;
use headcount_paxos::router::{
    BatchId, BootstrapConfig, MembershipChange, MembershipChangeError, PeerId, Router,
    RouterIdentity,
};
use headcount_paxos::settings::{Now, PaxosSettings, TokenLimits};
use headcount_paxos::wire::{decode_envelope, encode_envelope};
use headcount_paxos::{Engine, NodeId, Outcome, ProcessId};
use headcount_replication::ClockOffset;
use headcount_replication::message::Ack;
use std::collections::BTreeMap;

/// The `rules` that nodes send in their `Hello`. All nodes have the same.
pub const RULES: u64 = 7;
/// Interval between ticks, as in the server.
const TICK_MS: u64 = 5;
pub const START_UNIX_MS: u64 = 1_700_000_000_000;
/// A peer that is not simulated. Its messages forward operations that were forwarded twice already,
/// so that the receiving node has to handle them itself.
pub const FORWARDER: PeerId = PeerId(1_000);
/// Maximum difference of a clock from the median. A clock beyond it is considered wrong.
const CLOCK_SLACK_MS: u64 = 50;
/// Number of zeros with which the log is filled in advance. It is small because the segments are
/// short.
const ZERO_FILL_BYTES: u64 = 4_096;

/// Identifies a request that a client waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Ticket {
    Batch(u64),
    Forwarded(u64),
}

/// A message or reply that a process sends.
pub enum Output {
    Envelope { to: Option<PeerId>, envelope: Vec<u8> },
    Reply { ticket: Ticket, outcomes: Vec<Outcome> },
    RequestedMembershipChange { batch: BatchId, ended: Result<(), MembershipChangeError> },
}

pub struct Clock {
    pub wall_offset_ms: i64,
    /// The monotonic time at which the run begins.
    boot_ms: u64,
    /// Drift of the clock in thousandths. Leases tolerate a difference of ten between two clocks.
    drift_permille: i64,
    checked: CheckedClock,
}

impl Clock {
    pub fn now(&self, now_ms: u64) -> Now {
        let drifted = now_ms as i64 * (1_000 + self.drift_permille) / 1_000;
        let elapsed_ms = self.boot_ms + drifted as u64;
        let wall_ms = unix_ms(now_ms, self.wall_offset_ms);
        Now {
            unix_ms: self.checked.check(wall_ms, elapsed_ms),
            elapsed_ms,
            elapsed_us: elapsed_ms * 1000,
        }
    }

    /// Difference between the time that the node uses and the true time.
    pub fn offset_ms(&self, now_ms: u64) -> i64 {
        self.now(now_ms).unix_ms.wrapping_sub(unix_ms(now_ms, 0)) as i64
    }

    /// The clocks as replication sees them, with the wall clock unchecked.
    fn unchecked(&self, now_ms: u64) -> headcount_replication::Now {
        let wall_ms = unix_ms(now_ms, self.wall_offset_ms);
        headcount_replication::Now::new(
            UnixMs::new(wall_ms),
            MonoMs::new(self.now(now_ms).elapsed_ms),
        )
    }
}

pub type Requests = Vec<(Name, Request)>;

/// One run of the server process.
pub struct Process {
    pub router: Router,
    pub store: VoterLog<ZeroFilled<FaultyStorage>>,
    /// Whether writing the log has failed.
    pub has_failed: bool,
    /// The messages of other nodes that have arrived.
    pub envelopes: Vec<(PeerId, Vec<u8>)>,
    /// The requests of clients that have arrived: the batch's number, the requests, their timeout.
    pub requests: Vec<(u64, Requests, u64)>,
    changes: Vec<(BatchId, MembershipChange, u64)>,
    /// The requests that clients wait for, with their deadlines.
    waiting: BTreeMap<Ticket, u64>,
    /// The membership changes that operators wait for, each with its deadline, and whether that is
    /// the later one of a decided change.
    changes_pending: BTreeMap<BatchId, (u64, bool)>,
    next_tick_ms: u64,
    busy_until_ms: u64,
    /// What the process sends, each with the time at which it does.
    outputs: Vec<(u64, Output)>,
}

pub struct Node {
    pub index: NodeIndex,
    pub storage: FaultyStorage,
    pub process: Option<Process>,
    pub clock: Clock,
    /// The differences of other nodes' clocks, as far as the process has measured them.
    peer_clocks: BTreeMap<NodeIndex, ClockOffset>,
    pub starts_at_ms: u64,
    pub paused_until_ms: u64,
    /// The current faults of the disk, and when they end.
    pub disk_faults: Option<(Faults, u64)>,
    /// Whether the node has answered a read under a lease in its latest turn.
    pub leased: bool,
    /// Whether the node knows a configuration of voters.
    pub has_configuration: bool,
    /// The node's id.
    id: Option<NodeId>,
    /// The id that the node had before its disk was lost.
    pub wiped_id: Option<NodeId>,
    random: Random,
}

impl Node {
    pub fn new(index: NodeIndex, setting: &Setting, mut random: Random) -> Node {
        let skew = random.below(2 * setting.skew_ms + 1) as i64 - setting.skew_ms as i64;
        let drift_permille = random.below(9) as i64 - 4;
        let clock = Clock {
            wall_offset_ms: skew,
            boot_ms: random.below(100_000),
            drift_permille,
            checked: CheckedClock::default(),
        };
        let storage = FaultyStorage::new(random.next());
        Node {
            index,
            storage,
            process: None,
            clock,
            peer_clocks: BTreeMap::new(),
            starts_at_ms: 0,
            paused_until_ms: 0,
            disk_faults: None,
            leased: false,
            has_configuration: false,
            id: None,
            wiped_id: None,
            random,
        }
    }

    /// Ends the process. If the machine crashes too, unsynced writes are lost.
    pub fn end(&mut self, with_machine: bool, starts_at_ms: u64) {
        self.storage.stop();
        self.process = None;
        self.peer_clocks.clear();
        self.clock.checked = CheckedClock::default();
        if with_machine {
            self.storage.crash()
        } else {
            self.storage.restart()
        }
        self.starts_at_ms = starts_at_ms;
    }

    /// Replaces the disk by an empty one, so that the node gets a new id.
    pub fn wipe(&mut self, starts_at_ms: u64) {
        self.end(true, starts_at_ms);
        self.storage = FaultyStorage::new(self.random.next());
        self.has_configuration = false;
        self.wiped_id = self.id.take();
    }

    /// Starts the process if it is time to. An error means that the log cannot be read although the
    /// disk works.
    pub fn start(&mut self, setting: &Setting, now_ms: u64) -> Result<(), String> {
        if self.disk_faults.take_if(|(_, until_ms)| now_ms >= *until_ms).is_some() {
            self.storage.set_faults(Faults::default());
        }
        if self.process.is_some() || now_ms < self.starts_at_ms {
            return Ok(());
        }
        let faults = self.disk_faults.map(|(faults, _)| faults);
        self.storage.set_faults(faults.unwrap_or_default());
        let limits = VoterLogLimits {
            log: headcount_log::LogSettings {
                segment_bytes: setting.segment_bytes,
                buffer_bytes_max: 1 << 20,
            },
            log_bytes_min: setting.log_bytes_min,
        };
        let random = &mut self.random;
        let storage = ZeroFilled::with_step(self.storage.clone(), ZERO_FILL_BYTES);
        let opened = VoterLog::open_in(storage, limits, RULES, || random.next());
        let (store, records) = match opened {
            Ok(opened) => opened,
            Err(_) if faults.is_some() => {
                self.storage.restart();
                self.starts_at_ms = now_ms + 20;
                return Ok(());
            }
            Err(error) => return Err(format!("node {} does not start: {error}", self.index)),
        };
        let process = ProcessId { node: NodeId(store.voter.node), start: self.random.next() };
        self.id = Some(process.node);
        let identity = RouterIdentity { process, address: address(self.index), rules: RULES };
        let mut router =
            Router::new(identity, bootstrap_config(setting), settings(setting), self.random.next());
        router.restore(records, self.clock.now(now_ms));
        self.process = Some(Process {
            router,
            store,
            has_failed: false,
            envelopes: Vec::new(),
            requests: Vec::new(),
            changes: Vec::new(),
            waiting: BTreeMap::new(),
            changes_pending: BTreeMap::new(),
            next_tick_ms: 0,
            busy_until_ms: 0,
            outputs: Vec::new(),
        });
        Ok(())
    }

    /// Returns the acknowledgement by which another node measures this node's clock; `None` while
    /// the process does not run.
    pub fn ack_to(&self, to: NodeIndex, now_ms: u64) -> Option<Ack> {
        let is_running = self.process.is_some() && now_ms >= self.paused_until_ms;
        let now = self.clock.unchecked(now_ms);
        let heard = self.peer_clocks.get(&to).map(|other| other.echo(now));
        let (echo_wall_ms, echo_age_ms) = heard.unwrap_or_default();
        let ack = Ack {
            written: Default::default(),
            epoch: 0,
            delivered: 0,
            held: 0,
            wall_ms: now.wall_ms,
            echo_wall_ms,
            echo_age_ms,
            durable: Default::default(),
        };
        is_running.then_some(ack)
    }

    /// Measures the clock of another node by its acknowledgement.
    pub fn receive_ack(&mut self, from: NodeIndex, ack: &Ack, now_ms: u64) {
        if self.process.is_some() {
            self.peer_clocks.entry(from).or_default().note(ack, self.clock.unchecked(now_ms));
        }
    }

    /// Makes the process follow the median of all clocks, as the thread for peers does.
    pub fn follow_clocks(&mut self, now_ms: u64) {
        if now_ms < self.paused_until_ms {
            return;
        }
        let now = self.clock.unchecked(now_ms);
        let others = self.peer_clocks.values().filter_map(|other| other.peer_ms(now));
        let median = MedianClock::of(others.chain([now.wall_ms]).map(UnixMs::get).collect());
        self.clock.checked.follow(median, CLOCK_SLACK_MS, now.mono_ms.get());
    }

    /// Takes the messages and replies that the process sends in this millisecond.
    pub fn take_outputs(&mut self, now_ms: u64) -> Vec<Output> {
        let Some(process) = &mut self.process else { return Vec::new() };
        if now_ms < self.paused_until_ms {
            return Vec::new();
        }
        let due = process.outputs.partition_point(|(at_ms, _)| *at_ms <= now_ms);
        process.outputs.drain(..due).map(|(_, output)| output).collect()
    }

    /// Runs one turn of the server's loop if there is anything to do. If the process ends in the
    /// middle of the turn, returns the messages and replies that it had sent by then.
    pub fn turn(&mut self, setting: &Setting, now_ms: u64) -> Result<Vec<Output>, String> {
        let now = self.clock.now(now_ms);
        let Some(process) = &mut self.process else { return Ok(Vec::new()) };
        let ticks = now.elapsed_ms >= process.next_tick_ms;
        let has_work = ticks || !process.envelopes.is_empty() || !process.requests.is_empty();
        if now_ms < self.paused_until_ms.max(process.busy_until_ms) || !has_work {
            return Ok(Vec::new());
        }
        let leased_before = process.leased();
        process.handle_inputs(now);
        if ticks {
            process.next_tick_ms = now.elapsed_ms + TICK_MS;
            process.router.tick(now);
            if let Some(overdue) = process.note_changes(now_ms, now.elapsed_ms) {
                return Err(format!(
                    "node {}: {overdue:?} has not ended by its deadline",
                    self.index
                ));
            }
        }
        process.router.flush(now);
        let mut runtime = SimulatedRuntime {
            clock: &self.clock,
            storage: &self.storage,
            random: &mut self.random,
            disk_ms: setting.disk_ms,
            at_ms: now_ms,
            outputs: Vec::new(),
        };
        let store = (!process.has_failed).then_some(&mut process.store);
        process.has_failed |= run_effects(&mut process.router, store, &mut runtime).is_err();
        if let Some(engine) = process.router.engine().filter(|_| !process.has_failed) {
            // If the snapshot fails, the log simply continues.
            let _ = process.store.step_snapshot(engine);
        }
        process.busy_until_ms = runtime.at_ms;
        process.outputs.append(&mut runtime.outputs);
        self.leased = process.leased() > leased_before;
        self.has_configuration |= process.router.engine().is_some();
        process.note_replies();
        if self.storage.is_stopped() {
            let outputs = std::mem::take(&mut process.outputs);
            return Ok(outputs.into_iter().map(|(_, output)| output).collect());
        }
        if ticks && let Some((overdue, _)) = process.overdue(now.elapsed_ms) {
            return Err(format!("node {}: {overdue:?} has not ended by its deadline", self.index));
        }
        Ok(Vec::new())
    }
}

impl Process {
    /// Requests a membership change, unless too few voters could be left. For `lost` see
    /// [`leaves_enough`].
    pub fn change(
        &mut self,
        batch: BatchId,
        requested: RequestedMembershipChange,
        lost: Option<NodeId>,
        patience_ms: u64,
    ) {
        let configuration = self.router.engine().map(Engine::configuration);
        // A node without a configuration waits for one, which may have no voter to spare.
        let adds = matches!(requested, RequestedMembershipChange::Add(_));
        if configuration.map_or(adds, |it| leaves_enough(requested, it, lost)) {
            let change = match requested {
                RequestedMembershipChange::Add(node) => MembershipChange::Add(address(node)),
                RequestedMembershipChange::Remove(node) => MembershipChange::Remove(address(node)),
            };
            self.changes.push((batch, change, patience_ms));
        }
    }

    fn handle_inputs(&mut self, now: Now) {
        // Changes come first: a message that is handled before them may alter the voters, so that
        // the change would leave too few.
        for (batch, change, patience_ms) in std::mem::take(&mut self.changes) {
            let deadline_ms = now.elapsed_ms + patience_ms;
            self.changes_pending.insert(batch, (deadline_ms, false));
            self.router.change(batch, &change, deadline_ms, now);
        }
        for (from, envelope) in std::mem::take(&mut self.envelopes) {
            let envelope = decode_envelope(&envelope).expect("what a node has written");
            if let (FORWARDER, Envelope::Forward { id, patience_ms, .. }) = (from, &envelope) {
                self.waiting.insert(Ticket::Forwarded(*id), now.elapsed_ms + patience_ms);
            }
            self.router.handle(from, envelope, now);
        }
        for (batch, requests, patience_ms) in std::mem::take(&mut self.requests) {
            let deadline_ms = now.elapsed_ms + patience_ms;
            self.waiting.insert(Ticket::Batch(batch), deadline_ms);
            self.router.submit(BatchId(batch), requests, deadline_ms, now);
        }
    }

    fn note_replies(&mut self) {
        for (_, output) in &self.outputs {
            if let Output::Reply { ticket, .. } = output {
                self.waiting.remove(ticket);
            }
        }
    }

    /// Returns a membership change that was not decided by its deadline, or has got no reply in the
    /// further time that a decided one may take.
    fn note_changes(&mut self, now_ms: u64, elapsed_ms: u64) -> Option<BatchId> {
        for (batch, ended) in self.router.changes_ended() {
            let is_late = self.changes_pending.remove(&batch).is_some_and(|(_, is_late)| is_late);
            if is_late && !matches!(ended, Ok(()) | Err(MembershipChangeError::InProgress)) {
                return Some(batch);
            }
            self.outputs.push((now_ms, Output::RequestedMembershipChange { batch, ended }));
        }
        let mut due = self.changes_pending.iter_mut().filter(|(_, it)| it.0 <= elapsed_ms);
        due.find_map(|(batch, it)| {
            std::mem::replace(it, (elapsed_ms + 30_000, true)).1.then_some(*batch)
        })
    }

    /// The configuration, if it is stable and no membership change is pending.
    pub fn settled(&self) -> Option<&Configuration> {
        let configuration = self.router.engine()?.configuration();
        let is_settled = self.changes.is_empty() && self.changes_pending.is_empty();
        (is_settled && configuration.is_stable()).then_some(configuration)
    }

    fn overdue(&self, elapsed_ms: u64) -> Option<(Ticket, u64)> {
        let mut waiting = self.waiting.iter().map(|(ticket, until_ms)| (*ticket, *until_ms));
        waiting.find(|(_, until_ms)| *until_ms <= elapsed_ms)
    }

    fn leased(&self) -> u64 {
        self.router.engine().map_or(0, |engine| engine.counts().leased)
    }
}

/// Simulates the clocks, the disk and the network for one turn of a process.
struct SimulatedRuntime<'n> {
    clock: &'n Clock,
    storage: &'n FaultyStorage,
    random: &'n mut Random,
    disk_ms: u64,
    at_ms: u64,
    outputs: Vec<(u64, Output)>,
}

impl SimulatedRuntime<'_> {
    fn output(&mut self, output: Output) {
        // A process that has ended sends nothing.
        if !self.storage.is_stopped() {
            self.outputs.push((self.at_ms, output));
        }
    }
}

impl Runtime for SimulatedRuntime<'_> {
    fn now(&mut self) -> Now {
        self.at_ms += self.random.below(self.disk_ms + 1);
        self.clock.now(self.at_ms)
    }

    fn send(&mut self, to: Option<PeerId>, envelope: &Envelope) {
        match envelope {
            _ if to != Some(FORWARDER) => {
                self.output(Output::Envelope { to, envelope: encode_envelope(envelope) })
            }
            Envelope::Forwarded { id, outcomes } => {
                let (ticket, outcomes) = (Ticket::Forwarded(*id), outcomes.clone());
                self.output(Output::Reply { ticket, outcomes });
            }
            _ => {}
        }
    }

    fn reply(&mut self, batch: BatchId, outcomes: Vec<Outcome>) {
        self.output(Output::Reply { ticket: Ticket::Batch(batch.0), outcomes });
    }
}

pub fn address(index: NodeIndex) -> Name {
    Name::from_slice(format!("node-{index}:7000").as_bytes())
}

fn settings(setting: &Setting) -> PaxosSettings {
    PaxosSettings {
        tokens: TokenLimits { max: 1_000, age_ms: 1_000_000 },
        lease_ms: setting.lease_ms,
        collect_after_ms: 200,
        // No registers are cached, so that they are read again under the same ballot.
        cached_keys_max: 0,
        batch_max: 8,
        ..PaxosSettings::default()
    }
}

/// The voters and quorums in the nodes' configuration files.
pub fn bootstrap_config(setting: &Setting) -> BootstrapConfig {
    let voters = (0..setting.voters).map(address).collect();
    BootstrapConfig { voters, read: setting.read, write: setting.write }
}
