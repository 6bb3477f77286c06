//! Replication state that peer connections, clients and the disk thread share.

pub(crate) mod addresses;
pub(crate) mod confirmed;
pub(crate) mod consensus;
pub(crate) mod cross_slot;
pub(crate) mod directory;
pub(crate) mod meetings;
pub(crate) mod outcomes;
mod posts;
pub(crate) mod role;
pub(crate) mod sentinel;
pub(crate) mod synced;

use crate::clock::{checked_ms, system_ms};
use confirmed::AwaitingCopies;
use cross_slot::CrossSlotCommands;
use crossbeam::utils::CachePadded;
use directory::PeerDirectory;
use headcount_base::{MonoMs, NodeId};
use headcount_replication::forwarding::Class;
use headcount_replication::{
    DrainProgress, GcRecord, HandingOver, HealthReport, Now, PrimaryRole, PrimaryRoute, Readiness,
    ReplicationEngine, SlotTable, Stalls, Status, SyncedCalls,
};
use headcount_store::{Keyspace, SlotSet, WriteSignal};
use meetings::Meetings;
use outcomes::DirectSender;
use parking_lot::Mutex;
use posts::Posts;
use std::collections::BTreeMap;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};
use tokio::sync::Notify;

/// How long a request for the status waits for the engine, which may be merging a large key.
const STATUS_WAIT: Duration = Duration::from_millis(2);
/// Interval at which the status is cached, for requests that find the engine busy.
const STATUS_NOTED_MS: u64 = 500;
/// Maximum number of addresses whose refusals are remembered.
const REFUSALS_MAX: usize = 256;

/// The replication engine, with the parts of its state that can be read without its lock.
///
/// Locks are taken in this order: the script lock, the engine's, then those of shards. So a command
/// that asks the engine must not hold a key, unless it holds the script lock exclusively
/// (`Reach::Engine`).
pub struct Cluster {
    pub engine: Mutex<ReplicationEngine>,
    /// Which writes are confirmed and durable. WAIT reads this without the engine's lock.
    pub progress: Arc<DrainProgress>,
    /// Whether clients may be served. The dispatcher reads this for every command, without the
    /// engine's lock.
    pub(crate) readiness: Arc<Readiness>,
    /// Which keys this node answers for. The dispatcher reads it for every command.
    pub slot_table: Arc<SlotTable>,
    /// Which node is the primary of this node's group, while a directive needs one.
    pub primary: Arc<PrimaryRole>,
    /// Whether the engine is stalled, so that keepalives have to be sent.
    pub stalls: Arc<Stalls>,
    /// The calls of SYNCED that wait for the writes of peers.
    synced: Arc<SyncedCalls>,
    /// The nodes to which requests for other keys are forwarded.
    pub directory: PeerDirectory,
    /// The drain that has this node's last change of a function library. FCALL is forwarded only to
    /// a node that has confirmed it.
    pub functions_drain: AtomicU64,
    /// Counts the commands that need keys of several slots.
    pub cross_slot: CrossSlotCommands,
    /// Tells which tombstones were garbage-collected. DUMP and RESTORE read it while they hold a
    /// key, when they must not take the engine's lock.
    pub collected: Arc<GcRecord>,
    /// Notified (all waiters) after peers have confirmed writes.
    pub confirmed: Notify,
    /// Notified when [`PrimaryRole::progress`] has changed, and its value then.
    decided: (Notify, AtomicU64),
    /// Notified when another thread has given the engine something to do, so that a tick is due.
    pub wake: Notify,
    /// Raised after writes of these kinds, which wait less than counts do to share a batch.
    pub limit_written: CachePadded<WriteSignal>,
    pub update_written: CachePadded<WriteSignal>,
    /// Sends what clients wait for, on their own thread. The peers' thread sets it.
    pub sender: OnceLock<Arc<dyn DirectSender>>,
    /// Notified when the `sender` could not do that, so that the peers' thread has to.
    pub sending_due: Notify,
    /// The clients that wait in WAIT or WAITAOF.
    awaiting_copies: AwaitingCopies,
    /// Published messages on their way to subscribers on other nodes.
    pub posts: Posts,
    /// Clients that wait for the result of CLUSTER MEET.
    pub meetings: Meetings,
    /// Why nodes could not be joined although they answered, by the address that was dialled.
    refusals: Mutex<BTreeMap<String, String>>,
    /// The latest status that was read, for clients that ask while the engine is busy, and when its
    /// numbers of keys were read (monotonic ms). `None` until the engine runs. It is written under
    /// the engine's lock, so no client gets an older status than any client has had before.
    noted: Mutex<Option<(Status, MonoMs)>>,
    /// The origin of the monotonic clock in [`Cluster::now`].
    started: Instant,
}

impl Cluster {
    pub fn new(engine: ReplicationEngine) -> Cluster {
        let handles = engine.handles();
        Cluster {
            primary: engine.leadership.primary_role().clone(),
            engine: Mutex::new(engine),
            progress: handles.progress,
            readiness: handles.readiness,
            collected: handles.collected,
            slot_table: handles.slot_table,
            stalls: handles.stalls,
            synced: handles.synced_calls,
            directory: PeerDirectory::default(),
            functions_drain: AtomicU64::new(0),
            cross_slot: CrossSlotCommands::default(),
            confirmed: Notify::new(),
            decided: Default::default(),
            wake: Notify::new(),
            limit_written: CachePadded::default(),
            update_written: CachePadded::default(),
            sender: OnceLock::new(),
            sending_due: Notify::new(),
            awaiting_copies: AwaitingCopies::default(),
            posts: Posts::default(),
            meetings: Meetings::default(),
            refusals: Mutex::default(),
            noted: Mutex::default(),
            started: Instant::now(),
        }
    }

    /// The status of this node and its peers. The caller must hold no key of `keyspace`, and
    /// must hold the script lock. While the engine is busy, this is the status that was last read.
    pub fn status(&self, keyspace: &Keyspace) -> Status {
        self.read_status(|engine| {
            let now = self.now();
            let status = engine.status(now).with_keys(keyspace);
            *self.noted.lock() = Some((status.clone(), now.mono_ms));
            status
        })
    }

    /// Like [`Cluster::status`], but the statistics that need the locks of keys are those that were
    /// last read. So a caller that holds keys, or must not wait for a script, can use it.
    pub fn status_without_keys(&self) -> Status {
        self.read_status(|engine| self.renew_status(engine))
    }

    fn renew_status(&self, engine: &ReplicationEngine) -> Status {
        let mut status = engine.status(self.now());
        if let Some((noted, _)) = &mut *self.noted.lock() {
            status.keys_waiting = noted.keys_waiting;
            status.tombstones_waiting = noted.tombstones_waiting;
            noted.clone_from(&status);
        }
        status
    }

    fn read_status(&self, read: impl Fn(&ReplicationEngine) -> Status) -> Status {
        if let Some(engine) = self.engine.try_lock_for(STATUS_WAIT) {
            return read(&engine);
        }
        let noted = self.noted.lock().as_ref().map(|(status, at_ms)| {
            // A busy engine merges nothing.
            let busy_ms =
                if status.peers.is_empty() { 0 } else { self.now().mono_ms.since(*at_ms) };
            Status { data_age_ms: status.data_age_ms + busy_ms, ..status.clone() }
        });
        noted.unwrap_or_else(|| read(&self.engine.lock()))
    }

    /// Updates the directory now, unless the engine is busy.
    pub fn update_directory(&self) {
        if let Some(engine) = self.engine.try_lock_for(STATUS_WAIT) {
            self.directory.update(&engine, self.now());
        }
    }

    /// Lists all members in the directory, now and from now on. The caller must hold no key.
    pub fn list_all_members(&self) {
        self.directory.note_used();
        self.directory.update(&self.engine.lock(), self.now());
    }

    /// Caches the status periodically, and when the slot map has changed: a client that was
    /// redirected asks for the map next. The peers' thread calls this.
    pub fn note_status(&self, engine: &ReplicationEngine, keyspace: &Keyspace, now: Now) {
        let mut noted = self.noted.lock();
        let is_outdated = |(status, at_ms): &(Status, MonoMs)| {
            *at_ms + STATUS_NOTED_MS <= now.mono_ms
                || status.slot_map.hash() != engine.membership.slot_map().hash()
        };
        if noted.as_ref().is_none_or(is_outdated) {
            *noted = Some((engine.status(now).with_keys(keyspace), now.mono_ms));
        }
    }

    /// Applies a command's change to the engine. The status shows the change as soon as this
    /// returns.
    pub fn change<R>(&self, change: impl FnOnce(&mut ReplicationEngine, Now) -> R) -> R {
        let (mut engine, now) = (self.engine.lock(), self.now());
        let changed = change(&mut engine, now);
        self.renew_status(&engine);
        self.wake.notify_one();
        changed
    }

    /// Sends this node's health report to all connected peers, with the next heartbeat at the
    /// latest.
    pub(crate) fn send_health_report(&self, report: &HealthReport) {
        self.engine.lock().peers.send_health_report(report);
    }

    /// The recent health reports of peers, by node id; `None` while the engine is busy.
    pub(crate) fn health_reports(&self) -> Option<BTreeMap<NodeId, HealthReport>> {
        Some(self.engine.try_lock_for(STATUS_WAIT)?.peers.health_reports(self.now()))
    }

    /// Records why the node at `address` could not be joined; `None` clears the record.
    pub fn set_refusal(&self, address: &str, reason: Option<String>) {
        let mut refusals = self.refusals.lock();
        match reason {
            Some(reason) if refusals.len() < REFUSALS_MAX || refusals.contains_key(address) => {
                refusals.insert(address.to_owned(), reason);
            }
            Some(_) => {}
            None => {
                refusals.remove(address);
            }
        }
    }

    /// Why nodes could not be joined at the last attempt, by the address that was dialled.
    pub(crate) fn refusals(&self) -> BTreeMap<String, String> {
        self.refusals.lock().clone()
    }

    /// Moves key slots to groups. Nothing moves if one of them is refused.
    ///
    /// # Errors
    /// One of the slots is being handed over.
    pub fn assign_slots(
        &self,
        keyspace: &Keyspace,
        requests: &[(SlotSet, &str)],
    ) -> Result<(), HandingOver> {
        self.change(|engine, now| {
            let check = |(slots, _): &(SlotSet, &str)| engine.membership.slot_map().check(slots);
            requests.iter().try_for_each(check)?;
            for (slots, group) in requests {
                engine.assign_slots(keyspace, slots, group, now)?;
            }
            Ok(())
        })
    }

    /// Announces to all peers that this node stops serving clients. Peers then stop redirecting
    /// clients to this node.
    pub fn end_service(&self) {
        self.engine.lock().leadership.notices.end_service();
        self.wake.notify_one();
    }

    /// Sends all writes so far at once, and asks the peers to confirm them at once.
    pub fn await_peers(&self) {
        self.progress.note_awaited();
        self.wake.notify_one();
    }

    /// Converts a time of the engine's monotonic clock.
    pub fn instant(&self, mono_ms: MonoMs) -> Instant {
        self.started + Duration::from_millis(mono_ms.get())
    }

    /// The current time on the clocks that the engine needs.
    pub fn now(&self) -> Now {
        let system_ms = system_ms();
        Now { wall_ms: checked_ms(system_ms), system_ms, mono_ms: self.mono_ms() }
    }

    /// Whether this node may begin a command as the primary of its group.
    pub fn is_primary(&self) -> bool {
        self.primary.serves(self.mono_ms())
    }

    /// What becomes of a request of a class now, if it needs no followers.
    pub fn primary_route(&self, class: Class) -> PrimaryRoute {
        self.primary.route(class, 0, self.mono_ms())
    }

    /// Wakes the clients that wait for peers. The caller has just called the engine.
    pub fn notify_confirmed(&self) {
        self.confirmed.notify_waiters();
        self.awaiting_copies.wake_if_reached(&self.progress);
        let decided = self.primary.progress();
        if self.decided.1.swap(decided, Relaxed) != decided {
            self.decided.0.notify_waiters();
        }
    }

    /// The current time on the engine's monotonic clock.
    pub fn mono_ms(&self) -> MonoMs {
        MonoMs::new(u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX))
    }
}
