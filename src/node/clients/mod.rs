//! The registry of connected clients.

pub(crate) mod access;
mod activity;
pub mod flag;
mod ids;
mod inbox;
pub(crate) mod internal;
pub(crate) mod log_limit;
mod memory;
pub(crate) mod monitors;
pub(crate) mod pause;
pub(crate) mod pops;
pub(crate) mod tokens;
mod wake;

pub(crate) use activity::Activity;

use crate::clock::unix_ms;
use crate::{Account, Subscriptions, TrackingOptions};
use bytes::Bytes;
use dashmap::DashMap;
use headcount_acl::{DEFAULT_USER, User};
use headcount_base::NodeId;
use headcount_config::BufferLimit;
use headcount_resp::Protocol;
use headcount_store::Watch;
use inbox::{Inbox, Pushed};
use memory::ClientMemory;
use parking_lot::Mutex;
use std::sync::atomic::Ordering::{AcqRel, Acquire, Relaxed, Release};
use std::sync::atomic::{AtomicI64, AtomicU8, AtomicU32, AtomicU64, AtomicUsize};
use std::sync::{Arc, OnceLock};
use wake::Wake;

/// Output limit of a client in MONITOR mode.
const MONITOR_LIMIT: BufferLimit = BufferLimit { hard_bytes: 32 << 20, soft_bytes: 0, soft_s: 0 };

/// How CLIENT UNBLOCK ends a blocked command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unblock {
    /// The command replies as if its timeout had passed.
    TimeOut,
    /// The command replies with an error.
    Error,
}

/// Values of `ClientHandle::waiting`: whether a command waits, and how CLIENT UNBLOCK ended that.
mod waiting {
    pub(crate) const NO: u8 = 0;
    pub(crate) const YES: u8 = 1;
    pub(crate) const TIMED_OUT: u8 = 2;
    pub(crate) const FAILED: u8 = 3;
}

/// The facts about a connection that are known when it is accepted.
pub struct NewClient {
    /// `ip:port`, `[ip6]:port`, or `path:0` for a Unix socket.
    pub addr: String,
    /// The server's address that the client has connected to, in the same format.
    pub laddr: String,
    pub unix_socket: bool,
    pub created_ms: u64,
}

/// A client's user, and the names that it has given itself.
#[derive(Clone, Default)]
pub struct ClientNames {
    pub name: String,
    pub library_name: String,
    pub library_version: String,
    /// The authenticated user; `None` is the default user.
    pub account: Option<Arc<Account>>,
}

impl ClientNames {
    pub fn user(&self) -> &[u8] {
        self.account.as_ref().map_or(DEFAULT_USER, |account| &account.name)
    }
}

/// A connected client as other connections see it (CLIENT LIST, CLIENT KILL), with its inbox.
pub struct ClientHandle {
    pub id: u64,
    /// See [`ClientHandle::tracking_id`].
    tracking_id: AtomicU64,
    pub addr: String,
    pub laddr: String,
    pub created_ms: u64,
    pub activity: Activity,
    /// Wakes the connection's loop when the client was killed or unblocked, when its inbox got a
    /// message, and when the server stops.
    pub wake: Wake,
    flags: AtomicU32,
    /// The client's memory when it was last measured, for `maxmemory-clients`.
    pub(super) measured_bytes: AtomicI64,
    /// Whether CLIENT UNBLOCK can end the current command: a constant of module `waiting`.
    waiting: AtomicU8,
    names: Mutex<ClientNames>,
    /// Messages from other clients. Created on first use, because most connections need none.
    inbox: OnceLock<Box<Inbox>>,
    tracking: Mutex<Option<Box<TrackingOptions>>>,
    /// Created by the client's first subscription.
    subscriptions: OnceLock<Box<Subscriptions>>,
    /// Created when the client begins to watch keys, and dropped when it watches none any more.
    watch: Mutex<Option<Arc<Watch>>>,
}

impl ClientHandle {
    pub fn new(id: u64, new: NewClient) -> ClientHandle {
        let activity = Activity::default();
        activity.last_interaction_ms.store(new.created_ms, Relaxed);
        activity.protocol.store(2, Relaxed);
        ClientHandle {
            id,
            tracking_id: AtomicU64::new(id),
            addr: new.addr,
            laddr: new.laddr,
            created_ms: new.created_ms,
            activity,
            wake: Wake::default(),
            flags: AtomicU32::new(if new.unix_socket { flag::UNIX_SOCKET } else { 0 }),
            measured_bytes: AtomicI64::new(0),
            waiting: AtomicU8::new(waiting::NO),
            names: Mutex::default(),
            inbox: OnceLock::new(),
            tracking: Mutex::default(),
            subscriptions: OnceLock::new(),
            watch: Mutex::default(),
        }
    }

    /// Creates the proxy for a client of the node `node`, which forwards its requests. It may do
    /// everything until that node names the client's user.
    pub fn forwarded(id: u64, node: NodeId) -> ClientHandle {
        let (addr, laddr) = (format!("node-{node:08x}"), String::new());
        let new = NewClient { addr, laddr, unix_socket: false, created_ms: unix_ms() };
        let client = ClientHandle::new(id, new);
        client.set_flag(flag::FORWARDED, true);
        let account = Account::new(DEFAULT_USER, User::default_user(None));
        client.edit_names(|names| names.account = Some(Arc::new(account)));
        client
    }

    /// The memory of the connection's buffers and of this struct.
    pub fn memory_bytes(&self) -> usize {
        let activity = &self.activity;
        std::mem::size_of::<ClientHandle>()
            + activity.argument_bytes.load(Relaxed)
            + activity.query_bytes.load(Relaxed)
            + activity.query_free_bytes.load(Relaxed)
            + activity.output_capacity_bytes.load(Relaxed)
            + activity.queued_bytes.load(Relaxed)
            + activity.held_bytes.load(Relaxed)
            + self.inbox_bytes()
            + self.subscriptions.get().map_or(0, |subscriptions| subscriptions.bytes())
            + self.tracking_bytes()
    }

    /// The stored bits of [`flag`].
    pub(crate) fn flags(&self) -> u32 {
        self.flags.load(Acquire)
    }

    /// All bits of [`flag`], including those that are computed: MULTI and DIRTY.
    pub fn flags_shown(&self) -> u32 {
        let multi = if self.activity.queued().is_some() { flag::MULTI } else { 0 };
        let is_dirty = self.watch.lock().as_ref().is_some_and(|watch| watch.has_changed());
        self.flags() | multi | if is_dirty { flag::DIRTY } else { 0 }
    }

    /// The client's record of watched keys, created if there is none.
    pub fn watch(&self) -> Arc<Watch> {
        self.watch.lock().get_or_insert_default().clone()
    }

    /// Ends the watching of all keys. The record is dropped, not cleared, because late changes of
    /// the old keys may still be noted in it and must not abort the client's next transaction.
    pub fn end_watch(&self) {
        *self.watch.lock() = None;
    }

    /// Whether any bit of `flag` is set.
    pub fn has(&self, flag: u32) -> bool {
        self.flags() & flag != 0
    }

    pub fn set_flag(&self, flag: u32, on: bool) {
        if on {
            self.flags.fetch_or(flag, AcqRel);
        } else {
            self.flags.fetch_and(!flag, AcqRel);
        }
    }

    /// Clears [`flag::BLOCKED`] or [`flag::AWAITS_REPLY`]. The client's idle time begins now. It is
    /// set before the flag is cleared, so that the wait never counts as idle time.
    pub fn end_wait(&self, flag: u32) {
        self.activity.last_interaction_ms.store(unix_ms(), Relaxed);
        self.set_flag(flag, false);
    }

    /// Marks the client as killed and wakes its connection, which closes itself.
    pub fn kill(&self) {
        self.set_flag(flag::KILLED, true);
        self.wake.notify_one();
    }

    pub fn killed(&self) -> bool {
        self.has(flag::KILLED)
    }

    /// Marks the client's command as waiting, so that other clients may unblock or serve it.
    pub fn begin_waiting(&self) {
        self.set_flag(flag::BLOCKED, true);
        self.waiting.store(waiting::YES, Release);
    }

    /// Ends the waiting of the client's command. Returns how CLIENT UNBLOCK has ended it, if so.
    pub fn end_waiting(&self) -> Option<Unblock> {
        let waited = self.waiting.swap(waiting::NO, AcqRel);
        self.end_wait(flag::BLOCKED);
        how_unblocked(waited)
    }

    /// Claims the client's waiting command, to execute it for the client. Returns false if the
    /// client was killed, unblocked or served already.
    pub fn begin_serving(&self) -> bool {
        if self.killed() {
            return false;
        }
        let is_mine = self.waiting.compare_exchange(waiting::YES, waiting::NO, AcqRel, Acquire);
        if is_mine.is_ok() {
            self.end_wait(flag::BLOCKED);
        }
        is_mine.is_ok()
    }

    /// Ends the waiting of the client's command (CLIENT UNBLOCK). Returns false if none waits.
    pub fn unblock(&self, how: Unblock) -> bool {
        let how = match how {
            Unblock::TimeOut => waiting::TIMED_OUT,
            Unblock::Error => waiting::FAILED,
        };
        let waits = self.waiting.compare_exchange(waiting::YES, how, AcqRel, Acquire).is_ok();
        if waits {
            self.wake.notify_one();
        }
        waits
    }

    /// Whether CLIENT UNBLOCK has ended the waiting.
    pub fn is_unblocked(&self) -> bool {
        how_unblocked(self.waiting.load(Acquire)).is_some()
    }

    pub fn names(&self) -> ClientNames {
        self.names.lock().clone()
    }

    pub fn edit_names(&self, edit: impl FnOnce(&mut ClientNames)) {
        edit(&mut self.names.lock());
    }

    /// The authenticated user; `None` is the default user.
    pub fn account(&self) -> Option<Arc<Account>> {
        self.names.lock().account.clone()
    }

    /// Whether the client is authenticated as this user.
    pub fn is_of(&self, account: &Arc<Account>) -> bool {
        let names = self.names.lock();
        let own = names.account.as_ref();
        own.map_or(account.name == DEFAULT_USER, |own| Arc::ptr_eq(own, account))
    }

    /// The options of CLIENT TRACKING; `None` if tracking is off.
    pub fn tracking(&self) -> Option<TrackingOptions> {
        match self.has(flag::TRACKING) {
            true => self.tracking.lock().as_deref().cloned(),
            false => None,
        }
    }

    fn tracking_bytes(&self) -> usize {
        match self.has(flag::TRACKING) {
            true => self.tracking.lock().as_deref().map_or(0, TrackingOptions::bytes),
            false => 0,
        }
    }

    /// Replaces the options of CLIENT TRACKING, and returns the old ones.
    pub(super) fn set_tracking(&self, options: Option<TrackingOptions>) -> Option<TrackingOptions> {
        let options = options.map(Box::new);
        std::mem::replace(&mut *self.tracking.lock(), options).map(|before| *before)
    }

    /// The protocol version that the client has chosen by HELLO.
    pub(crate) fn protocol(&self) -> Protocol {
        if self.activity.protocol.load(Relaxed) == 3 { Protocol::Resp3 } else { Protocol::Resp2 }
    }

    /// The client's subscriptions, created if there are none.
    pub fn subscriptions(&self) -> &Subscriptions {
        self.subscriptions.get_or_init(Box::default)
    }

    /// The client's subscriptions; `None` if it has never subscribed.
    pub fn known_subscriptions(&self) -> Option<&Subscriptions> {
        self.subscriptions.get().map(Box::as_ref)
    }

    /// Creates the inbox, so that other connections can send messages to the client.
    pub(crate) fn open_inbox(&self) {
        self.inbox.get_or_init(Box::default);
    }

    /// Whether other connections can send messages to the client.
    pub fn has_inbox(&self) -> bool {
        self.inbox.get().is_some()
    }

    /// Sends a line of MONITOR output to the client.
    pub(crate) fn push(&self, line: Bytes) {
        self.push_within(line, MONITOR_LIMIT);
    }

    /// Puts an encoded message into the client's inbox, and closes the client if more than `limit`
    /// waits there: it reads too slowly. Without an inbox the message is dropped.
    pub(crate) fn push_within(&self, message: Bytes, limit: BufferLimit) {
        let Some(inbox) = self.inbox.get() else { return };
        match inbox.push(message, limit, self.activity.output_bytes.load(Relaxed)) {
            Pushed::NeedsWake => self.wake.notify_one(),
            Pushed::Queued | Pushed::AlreadyClosing => {}
            Pushed::LimitExceeded => {
                tracing::warn!(
                    "Client {} (id {}) closed for overcoming of output buffer limits",
                    self.addr,
                    self.id
                );
                self.kill();
            }
        }
    }

    /// Takes the next message out of the inbox, for the connection to send.
    #[inline]
    pub fn pop(&self) -> Option<Bytes> {
        self.inbox.get()?.pop()
    }

    /// Memory of the messages in the inbox, in bytes.
    #[inline]
    pub fn inbox_bytes(&self) -> usize {
        self.inbox.get().map_or(0, |inbox| inbox.bytes())
    }
}

fn how_unblocked(waiting: u8) -> Option<Unblock> {
    match waiting {
        waiting::TIMED_OUT => Some(Unblock::TimeOut),
        waiting::FAILED => Some(Unblock::Error),
        _ => None,
    }
}

/// All connected clients, by id.
#[derive(Default)]
pub struct Clients {
    by_id: DashMap<u64, Arc<ClientHandle>>,
    last_id: AtomicU64,
    count: AtomicUsize,
    pub(super) memory: ClientMemory,
}

impl Clients {
    /// Registers a client; returns `None` if `max` clients are connected already.
    pub fn register(&self, new: NewClient, max: usize) -> Option<Arc<ClientHandle>> {
        let enter = |count: usize| (count < max).then_some(count + 1);
        self.count.try_update(AcqRel, Acquire, enter).ok()?;
        let id = self.last_id.fetch_add(1, Relaxed) + 1;
        let client = Arc::new(ClientHandle::new(id, new));
        self.by_id.insert(id, client.clone());
        Some(client)
    }

    /// Registers the proxy for a client of another node; see [`ClientHandle::forwarded`].
    pub fn register_forwarded(&self, node: NodeId) -> Arc<ClientHandle> {
        let id = self.last_id.fetch_add(1, Relaxed) + 1;
        let client = Arc::new(ClientHandle::forwarded(id, node));
        self.by_id.insert(id, client.clone());
        client
    }

    /// Removes a client whose connection has ended.
    pub fn remove(&self, id: u64) {
        if let Some((_, client)) = self.by_id.remove(&id) {
            self.count.fetch_sub(usize::from(!client.has(flag::FORWARDED)), AcqRel);
            self.subtract(&client);
        }
    }

    pub fn get(&self, id: u64) -> Option<Arc<ClientHandle>> {
        self.by_id.get(&id).map(|client| client.clone())
    }

    /// Number of clients, without those of other nodes.
    pub fn len(&self) -> usize {
        self.count.load(Relaxed)
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// All connected clients, the oldest first.
    pub fn all(&self) -> Vec<Arc<ClientHandle>> {
        let mut clients: Vec<_> = self.by_id.iter().map(|entry| entry.value().clone()).collect();
        clients.sort_unstable_by_key(|client| client.id);
        clients
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn new() -> NewClient {
        let (addr, laddr) = ("127.0.0.1:5000".to_owned(), "127.0.0.1:6379".to_owned());
        NewClient { addr, laddr, unix_socket: false, created_ms: 1 }
    }

    #[test]
    fn no_more_clients_than_allowed() {
        let clients = Clients::default();
        let first = clients.register(new(), 2).expect("there is room");
        let second = clients.register(new(), 2).expect("there is room");
        assert!(clients.register(new(), 2).is_none());
        assert!(second.id > first.id);
        clients.remove(first.id);
        clients.remove(first.id);
        assert_eq!(clients.len(), 1);
        let third = clients.register(new(), 2).expect("there is room again");
        let ids: Vec<u64> = clients.all().iter().map(|client| client.id).collect();
        assert_eq!(ids, [second.id, third.id]);
    }

    #[test]
    fn a_slow_reader_is_closed() {
        let client = ClientHandle::new(1, new());
        client.push(Bytes::from_static(b"nobody listens"));
        assert!(client.pop().is_none());
        client.open_inbox();
        client.push(Bytes::from_static(b"line"));
        client.push(Bytes::from(vec![b'x'; 31 << 20]));
        assert!(!client.killed());
        assert_eq!(client.pop().as_deref(), Some(&b"line"[..]));
        client.push(Bytes::from(vec![b'x'; 1 << 20]));
        assert!(client.killed());
        assert_eq!(client.inbox_bytes(), 0);
    }

    #[test]
    fn only_who_waits_is_unblocked_and_once() {
        let client = ClientHandle::new(1, new());
        assert!(!client.unblock(Unblock::TimeOut));
        client.begin_waiting();
        assert!(client.has(flag::BLOCKED) && !client.is_unblocked());
        assert!(client.unblock(Unblock::Error));
        assert!(!client.unblock(Unblock::TimeOut), "it is about to go on");
        assert!(client.is_unblocked());
        assert!(!client.begin_serving(), "it is answered that it was unblocked");
        assert_eq!(client.end_waiting(), Some(Unblock::Error));
        assert!(!client.has(flag::BLOCKED) && !client.is_unblocked());
    }

    #[test]
    fn only_who_waits_is_served_and_once() {
        let client = ClientHandle::new(1, new());
        assert!(!client.begin_serving());
        client.begin_waiting();
        assert!(client.begin_serving() && !client.begin_serving());
        assert!(!client.has(flag::BLOCKED) && !client.unblock(Unblock::TimeOut));
        assert_eq!(client.end_waiting(), None);
        client.begin_waiting();
        client.kill();
        assert!(!client.begin_serving(), "nobody would take it");
    }
}
