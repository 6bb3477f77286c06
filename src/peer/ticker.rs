//! The ticks of the replication engine.

use super::announce;
use super::identity::{IdentityFile, IdentitySaver, StoredIdentity};
use super::listener::warn_of_secret;
use super::settings::{NodeIdentity, settings};
use super::shared::{PeerContext, SECRET_CHANGED};
use headcount_config::Config;
use headcount_node::CachedConfig;
use headcount_replication::Dial;
use std::cell::Cell;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// Shortest time between two ticks of the engine.
const TICK_MIN: Duration = Duration::from_millis(1);
/// Longest time between two ticks of the engine.
const TICK_MAX: Duration = Duration::from_secs(1);

/// Calls the replication engine when something is due, and carries out what it decides.
pub(crate) struct Ticker {
    shared: Rc<PeerContext>,
    last: Instant,
    /// Whether something cannot wait for the next regular tick.
    is_woken: Cell<bool>,
    config: CachedConfig,
    /// The configuration that the engine uses.
    pub(crate) applied: Arc<Config>,
    identity: IdentitySaver,
}

impl Ticker {
    pub(crate) fn new(shared: Rc<PeerContext>) -> Ticker {
        let applied = shared.node.config();
        let kept = shared.engine(|engine, _| StoredIdentity::of(engine.settings()));
        Ticker {
            shared,
            last: Instant::now(),
            is_woken: Cell::new(true),
            config: CachedConfig::default(),
            identity: IdentitySaver::new(IdentityFile::of(&applied), kept),
            applied,
        }
    }

    /// Returns when the engine has something to do. The future may be dropped, and the method
    /// called again.
    pub(crate) async fn due(&self) {
        let earliest = self.last + TICK_MIN;
        if !self.is_woken.get() {
            tokio::select! {
                () = sleep_until(self.next().max(earliest)) => return,
                () = self.shared.cluster.wake.notified() => self.is_woken.set(true),
            }
        }
        sleep_until(earliest).await;
    }

    fn next(&self) -> Instant {
        let (tick_ms, wait_ms) = self.shared.engine(|engine, now| {
            let wait_ms = engine.next_wake_ms().saturating_sub(now.mono_ms);
            (engine.settings().tick_ms, wait_ms)
        });
        let wanted = Instant::now() + Duration::from_millis(wait_ms).min(TICK_MAX);
        // Writes do not wake the engine, so it looks for them as long as there is a peer to send
        // them to.
        let drain = self.last + Duration::from_millis(tick_ms);
        if self.shared.has_links() { wanted.min(drain) } else { wanted }
    }

    /// Runs a tick, and returns the addresses to dial.
    pub(crate) fn tick(&mut self) -> Vec<Dial> {
        self.last = Instant::now();
        self.is_woken.set(false);
        self.follow_configuration();
        let shared = &self.shared;
        shared.tick();
        let (dials, closings, identity) = shared.engine(|engine, now| {
            shared.cluster.directory.update_if_stale(engine, now);
            (engine.dials(now), engine.take_closings(), StoredIdentity::of(engine.settings()))
        });
        closings.into_iter().for_each(|(link, reason)| shared.close(link, reason));
        shared.wake_all();
        shared.cluster.confirmed.notify_waiters();
        shared.write_if_awaited();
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
                engine.serve_clients_at(clients);
            });
        }
    }

    /// Saves the identity of the node if it has changed, by CLUSTER RESET HARD or because the node
    /// was removed.
    fn keep(&mut self, identity: StoredIdentity) {
        let is_other = identity.node != self.identity.kept().node;
        // A node that keeps its data on disk records the incarnation there too, so its identity
        // file is written only when the node id changes.
        let is_logged = self.shared.node.disk().is_some();
        if is_other || !is_logged {
            self.identity.keep(identity, self.last.into_std());
        }
    }
}
