//! The consensus thread. Each turn takes everything that has arrived, passes it to the router, and
//! executes the router's effects. Operations that arrive during a disk write share the next one, so
//! batching needs no timer.

mod envelope_batch;
mod hidden_keys;
mod start;

pub use start::make_consensus;
pub(crate) use start::{ConsensusError, ConsensusThread};

use envelope_batch::EnvelopeBatch;
use headcount_base::Name;
use headcount_consensus::{Runtime, VoterLog, run_effects};
use headcount_node::clock::unix_ms;
use headcount_node::{
    Consensus, ConsensusStats, RequestedMembershipChange, RequestedPage, SubmittedOperations,
};
use headcount_paxos::backup::RegisterPage;
use headcount_paxos::envelope::Envelope;
use headcount_paxos::router::{BatchId, MembershipChangeError, PeerId, Router};
use headcount_paxos::settings::Now;
use headcount_paxos::{NodeId, Outcome, Range};
use headcount_system::since_boot;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::oneshot;

/// Interval between updates of the statistics for INFO.
const STATS_INTERVAL: Duration = Duration::from_millis(100);

struct Work {
    consensus: Arc<Consensus>,
    router: Router,
    envelopes: EnvelopeBatch,
    store: Option<VoterLog>,
    /// Clients waiting for the outcomes of their batch.
    submitted: HashMap<BatchId, oneshot::Sender<Vec<Outcome>>>,
    /// Clients waiting for a change of voters.
    changes_pending: HashMap<BatchId, oneshot::Sender<Result<(), MembershipChangeError>>>,
    /// Backups waiting for a page of registers.
    pages_pending: HashMap<BatchId, oneshot::Sender<Option<RegisterPage>>>,
    last_batch: u64,
    node: u64,
    /// When the statistics for INFO were last updated.
    stats_updated: Instant,
    /// The number of the configuration that CLUSTER VOTER LIST shows; `None` before the first.
    listed_configuration: Option<u64>,
    has_failed: bool,
}

impl Work {
    fn new(consensus: Arc<Consensus>, router: Router, store: VoterLog) -> Work {
        let node = store.voter.node;
        Work {
            consensus,
            router,
            envelopes: EnvelopeBatch::default(),
            store: Some(store),
            submitted: HashMap::new(),
            changes_pending: HashMap::new(),
            pages_pending: HashMap::new(),
            last_batch: 0,
            node,
            stats_updated: Instant::now(),
            listed_configuration: None,
            has_failed: false,
        }
    }

    fn run(&mut self) {
        let mut next_tick = Instant::now();
        loop {
            let inbox = self.consensus.take(next_tick);
            if inbox.is_ending {
                break;
            }
            let arrived = now();
            for (from, frame) in inbox.envelopes {
                self.handle(from, &frame, arrived);
            }
            for submission in inbox.asked {
                self.submit(submission, arrived);
            }
            for requested_change in inbox.changes {
                self.change(requested_change);
            }
            inbox.pages.into_iter().for_each(|requested| self.list(requested));
            let must_tick = Instant::now() >= next_tick;
            if must_tick {
                self.router.tick(now());
            }
            self.router.flush(now());
            self.publish_configuration();
            self.run_effects();
            self.answer_changes();
            self.answer_pages();
            self.update_stats();
            let latest = Instant::now() + self.pause();
            next_tick = if must_tick { latest } else { latest.min(next_tick) };
        }
    }

    /// Maximum time until the next tick.
    fn pause(&self) -> Duration {
        let is_saving = !self.has_failed && self.store.as_ref().is_some_and(VoterLog::is_saving);
        Duration::from_millis(if is_saving { 1 } else { self.router.tick_in_ms(now()) })
    }

    fn handle(&mut self, from: PeerId, frame: &[u8], now: Now) {
        if let Err(malformed) =
            envelope_batch::open(frame, |envelope| self.router.handle(from, envelope, now))
        {
            tracing::debug!("Ignoring a malformed message of peer {:08x}: {}", from.0, malformed.0);
        }
    }

    fn submit(&mut self, submission: SubmittedOperations, now: Now) {
        let SubmittedOperations { requests, timeout, done } = submission;
        self.last_batch += 1;
        let batch = BatchId(self.last_batch);
        self.submitted.insert(batch, done);
        let timeout_ms = u64::try_from(timeout.as_millis()).unwrap_or(u64::MAX);
        self.router.submit(batch, requests, now.elapsed_ms.saturating_add(timeout_ms), now);
    }

    fn change(&mut self, requested_change: RequestedMembershipChange) {
        let RequestedMembershipChange { change, timeout, done } = requested_change;
        self.last_batch += 1;
        let (batch, now) = (BatchId(self.last_batch), now());
        self.changes_pending.insert(batch, done);
        let timeout_ms = u64::try_from(timeout.as_millis()).unwrap_or(u64::MAX);
        self.router.change(batch, &change, now.elapsed_ms.saturating_add(timeout_ms), now);
    }

    fn list(&mut self, RequestedPage { after, timeout, done }: RequestedPage) {
        self.last_batch += 1;
        let (batch, now) = (BatchId(self.last_batch), now());
        self.pages_pending.insert(batch, done);
        let timeout_ms = u64::try_from(timeout.as_millis()).unwrap_or(u64::MAX);
        self.router.list(batch, after, now.elapsed_ms.saturating_add(timeout_ms), now);
    }

    fn answer_pages(&mut self) {
        for (batch, page) in self.router.pages_ended() {
            if let Some(done) = self.pages_pending.remove(&batch) {
                let _ = done.send(page);
            }
        }
    }

    /// Publishes a new configuration before any command is answered under it.
    fn publish_configuration(&mut self) {
        let number = self.router.engine().map(|engine| engine.configuration().number);
        if std::mem::replace(&mut self.listed_configuration, number) != number {
            self.consensus.set_stats(self.stats());
        }
    }

    fn answer_changes(&mut self) {
        for (batch, ended) in self.router.changes_ended() {
            // The client may query the voters at once, so the statistics are updated first.
            self.consensus.set_stats(self.stats());
            if let Some(done) = self.changes_pending.remove(&batch) {
                let _ = done.send(ended);
            }
        }
    }

    fn run_effects(&mut self) {
        let store = self.store.as_mut().filter(|_| !self.has_failed);
        let mut runtime = RouterEffects {
            consensus: &self.consensus,
            envelopes: &mut self.envelopes,
            submitted: &mut self.submitted,
        };
        if let Err(error) = run_effects(&mut self.router, store, &mut runtime) {
            tracing::error!(
                "This node does not vote on linearizable keys until it is restarted, because their log failed: {error}"
            );
            self.has_failed = true;
        }
    }

    fn update_stats(&mut self) {
        self.step_snapshot();
        if self.stats_updated.elapsed() >= STATS_INTERVAL {
            self.stats_updated = Instant::now();
            self.consensus.set_stats(self.stats());
        }
    }

    fn step_snapshot(&mut self) {
        let (Some(store), Some(engine)) = (&mut self.store, self.router.engine()) else { return };
        if !self.has_failed
            && let Err(error) = store.step_snapshot(engine)
        {
            tracing::error!("The snapshot of linearizable keys failed: {error}");
        }
    }

    fn stats(&self) -> ConsensusStats {
        let router = self.router.counts();
        let shown = |names: &mut dyn Iterator<Item = &Name>| {
            names.map(|it| String::from_utf8_lossy(it).into_owned()).collect()
        };
        let mut stats = ConsensusStats {
            node: self.node,
            has_failed: self.has_failed,
            missing: shown(&mut self.router.missing()),
            foreign_peers: shown(&mut self.router.foreign_peers()),
            forwards: self.router.forwards(),
            submitted: router.submitted,
            forwarded: router.forwarded,
            forwarded_here: router.forwarded_here,
            forwards_lost: router.forwards_lost,
            log_bytes: self.store.as_ref().map_or(0, VoterLog::log_bytes),
            fsyncs: self.store.as_ref().map_or(0, |store| store.fsyncs),
            ..ConsensusStats::default()
        };
        if let Some(engine) = self.router.engine() {
            let (configuration, me) = (engine.configuration(), NodeId(self.node));
            stats.configuration = configuration.number;
            stats.cluster = Some(configuration.cluster);
            stats.voters = configuration.voters().len();
            stats.members = self.router.voters(configuration, now());
            stats.read_quorum = configuration.current.read();
            stats.write_quorum = configuration.current.write();
            stats.is_voter = configuration.is_voter(me);
            stats.ranges_proposed =
                Range::all().filter(|range| self.router.proposer(*range) == Some(me)).count();
            stats.registers = engine.registers();
            stats.pending = engine.pending();
            stats.counts = engine.counts();
            stats.times = engine.times();
            stats.tokens = engine.tokens();
            (stats.leases_held, stats.leases_granted) = engine.leases(now());
            stats.proposers = self.router.proposers(now());
        }
        stats
    }

    fn close(&mut self) -> bool {
        let closed = self.store.take().map_or(Ok(()), VoterLog::close);
        if let Err(error) = &closed {
            tracing::error!("The log of linearizable keys could not be closed: {error}");
        }
        closed.is_ok()
    }
}

/// Connects the router's effects to clients and peers.
struct RouterEffects<'w> {
    consensus: &'w Consensus,
    envelopes: &'w mut EnvelopeBatch,
    submitted: &'w mut HashMap<BatchId, oneshot::Sender<Vec<Outcome>>>,
}

impl Runtime for RouterEffects<'_> {
    fn now(&mut self) -> Now {
        now()
    }

    fn send(&mut self, to: Option<PeerId>, envelope: &Envelope) {
        self.envelopes.add(to, envelope, self.consensus);
    }

    fn flush(&mut self) {
        self.envelopes.send(self.consensus);
    }

    fn reply(&mut self, batch: BatchId, outcomes: Vec<Outcome>) {
        if let Some(done) = self.submitted.remove(&batch) {
            // The client may have disconnected.
            let _ = done.send(outcomes);
        }
    }
}

/// The current time: Unix time checked against the cluster's clocks, and time since boot, which
/// keeps counting while the machine is suspended.
fn now() -> Now {
    let elapsed = since_boot();
    Now {
        unix_ms: unix_ms(),
        elapsed_ms: elapsed.as_millis() as u64,
        elapsed_us: elapsed.as_micros() as u64,
    }
}
