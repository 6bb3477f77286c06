//! The ticks of the replication engine.

use super::announce;
use super::identity::{IdentityFile, IdentitySaver, StoredIdentity};
use super::joining;
use super::keepalives::KeepaliveThread;
use super::listener::warn_of_secret;
use super::settings::{NodeIdentity, settings};
use super::shared::{Cause, PeerContext, SECRET_CHANGED, drain_without_tick};
use headcount_base::MonoMs;
use headcount_config::Config;
use headcount_node::CachedConfig;
use headcount_replication::{Dial, Place, PrimarySettings, ReplicationEngine, Tunnel, Urgency};
use headcount_store::WriteSignal;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Instant;
use tokio::task::yield_now;
use tokio::time::sleep_until;

/// Calls the replication engine when something is due, and carries out what it decides.
pub(crate) struct Ticker {
    shared: Rc<PeerContext>,
    /// When the directory of peers has to be updated, if no tick comes before.
    directory_due_ms: MonoMs,
    config: CachedConfig,
    /// The configuration that the engine uses.
    pub(crate) applied: Arc<Config>,
    identity: IdentitySaver,
    /// Whether the node had yet to join its cluster at the last tick.
    was_new: bool,
    _keepalives: Option<KeepaliveThread>,
}

impl Ticker {
    pub(crate) fn new(shared: Rc<PeerContext>) -> Ticker {
        let applied = shared.node.config();
        shared.engine(|engine, _| joining::recall_refusal(engine, &applied));
        let kept = shared.engine(|engine, _| StoredIdentity::of(engine.settings()));
        let ticker = Ticker {
            _keepalives: KeepaliveThread::start(shared.node.clone()),
            shared,
            directory_due_ms: MonoMs::ZERO,
            config: CachedConfig::default(),
            identity: IdentitySaver::new(IdentityFile::of(&applied), kept),
            was_new: true,
            applied,
        };
        ticker.follow_needed_roles();
        ticker
    }

    /// Returns when a tick is due, and meanwhile sends the writes that need none. The future may be
    /// dropped, and the method called again.
    pub(crate) async fn due(&self) {
        let PeerContext { cluster, node, outlets, .. } = &*self.shared;
        let reached = async |mono_ms: MonoMs| {
            if cluster.mono_ms() < mono_ms {
                sleep_until(cluster.instant(mono_ms).into()).await;
            }
        };
        let raised_after = async |mono_ms: MonoMs, signal: &WriteSignal| {
            reached(mono_ms).await;
            signal.raised().await;
        };
        let is_due = || self.wake_ms(&cluster.engine.lock()) <= cluster.mono_ms();
        loop {
            let (planned_ms, [limit_ms, update_ms, count_ms]) = {
                let engine = cluster.engine.lock();
                let planned_ms = self.wake_ms(&engine);
                outlets.set_planned(planned_ms);
                (planned_ms, Urgency::ALL.map(|it| engine.ticks.drain_ms_for(it)))
            };
            let written = async {
                tokio::select! {
                    biased;
                    () = reached(count_ms) => {}
                    () = raised_after(limit_ms, &cluster.limit_written) => {}
                    () = raised_after(update_ms, &cluster.update_written) => {}
                }
                node.keyspace.written.raised().await;
            };
            tokio::select! {
                biased;
                () = cluster.wake.notified() => return,
                () = written => if !self.drain().await { return },
                // A probe that has been sent meanwhile may have postponed the tick.
                () = reached(planned_ms) => if is_due() && !self.drain().await { return },
                () = cluster.sending_due.notified() => if !self.shared.send_awaited() { return },
                () = outlets.replanned.notified() => {}
            }
        }
    }

    fn wake_ms(&self, engine: &ReplicationEngine) -> MonoMs {
        engine.next_wake_ms().min(self.directory_due_ms)
    }

    /// Sends the writes so far without a tick. Returns false if a tick is needed.
    async fn drain(&self) -> bool {
        let PeerContext { cluster, node, .. } = &*self.shared;
        let drained_ms = node.keyspace.locks.block_scripts_now().and_then(|beside| {
            self.shared.engine_with_keys(&beside, |engine, _, now| {
                engine.ticks.is_drain_due = false;
                let is_lone = now.mono_ms < self.directory_due_ms
                    && drain_without_tick(node, cluster, engine, now);
                is_lone.then_some(now.mono_ms)
            })
        });
        let Some(drained_ms) = drained_ms else { return false };
        self.shared.follow_up(Cause::Tick);
        // After a slow drain the next one may be due already, so the connections get their turn.
        if cluster.mono_ms() > drained_ms {
            yield_now().await;
        }
        true
    }

    /// Runs a tick, and returns the addresses to dial and the tunnels to open.
    pub(crate) fn tick(&mut self) -> (Vec<Dial>, Vec<Tunnel>) {
        let PeerContext { cluster, node, outlets, .. } = &*self.shared;
        outlets.set_planned(MonoMs::ZERO);
        cluster.limit_written.lower();
        cluster.update_written.lower();
        cluster.engine.lock().ticks.lower(&node.keyspace.written);
        self.follow_configuration();
        let shared = &self.shared;
        if let Some(disk) = shared.node.disk() {
            let is_failing = disk.refuses_writes(&self.applied);
            shared.engine(|engine, _| engine.leadership.set_disk_failing(is_failing));
        }
        shared.tick();
        let (dials, closings, identity) = shared.engine(|engine, now| {
            self.directory_due_ms = shared.cluster.directory.update_if_stale(engine, now);
            (
                (engine.dials(now), engine.due_tunnels(now)),
                engine.peers.take_closings(),
                StoredIdentity::of(engine.settings()),
            )
        });
        closings.into_iter().for_each(|(connection, reason)| shared.close(connection, reason));
        if shared.node.single_server.is_on() {
            shared.node.tick_single_server();
        }
        shared.follow_up(Cause::Tick);
        // The client that has published them may be gone.
        shared.node.release_messages();
        if self.was_new && !shared.engine(|engine, _| engine.catching_up.is_new()) {
            self.was_new = false;
            joining::end(&self.applied);
        }
        self.keep(identity);
        dials
    }

    /// Tells the engine what CONFIG SET has changed.
    fn follow_configuration(&mut self) {
        let config = self.config.get(&self.shared.node.config);
        if !Arc::ptr_eq(config, &self.applied) {
            if config.cluster_secret != self.applied.cluster_secret {
                self.shared.close_all(SECRET_CHANGED);
                warn_of_secret(&config.cluster_secret);
            }
            self.applied = config.clone();
            self.shared.engine(|engine, _| {
                engine.configure(settings(config, NodeIdentity::of(engine.settings())));
                let clients = announce::for_clients(config, &engine.settings().address);
                engine.leadership.notices.set_clients(clients);
                engine.leadership.notices.set_place(Place::of(config));
            });
            self.follow_needed_roles();
        }
    }

    fn follow_needed_roles(&self) {
        self.shared
            .engine(|engine, _| engine.leadership.configure(PrimarySettings::of(&self.applied)));
    }

    /// Saves the identity of the node if it has changed, by CLUSTER RESET HARD or because the node
    /// was removed.
    fn keep(&mut self, identity: StoredIdentity) {
        let is_other = identity.node != self.identity.kept().node;
        // A node that keeps its data on disk records the incarnation there too, so its identity
        // file is written only when the node id changes.
        let is_logged = self.shared.node.disk().is_some();
        if is_other || !is_logged {
            self.identity.keep(identity, Instant::now());
        }
    }
}
