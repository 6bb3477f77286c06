//! The state of a client connection.

use super::After;
use super::request::backup::SharedBackup;
use super::request::forwarding::Forwarding;
use super::request::permission::Caller;
use super::request::queue::Queue;
use super::request::synced::SyncedOutcome;
use headcount_base::key_slot;
use headcount_node::clients::flag;
use headcount_node::{Access, Account, ClientHandle, Remember};
use headcount_replication::forwarding::Class;
use headcount_replication::{Owner, Sender, SlotTable};
use headcount_resp::Protocol;
use headcount_store::Author;
use headcount_store::{Keyspace, Served, Waiter, WatchedKey};
use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// The state of a connection that commands read and change.
pub struct Session {
    /// The entry of this connection in the node's registry: id, addresses, name, flags and times.
    pub client: Arc<ClientHandle>,
    pub db: u16,
    pub protocol: Protocol,
    pub authenticated: bool,
    /// The authenticated user, with its permissions.
    pub account: Arc<Account>,
    pub modes: ClientModes,
    pub execution: Execution,
    pub(super) transaction: Transaction,
    pub drains: Drains,
    /// The requests that other nodes execute, and what these nodes hold for the client.
    pub forwarding: Forwarding,
    /// The outcome of the wait for the next requests, which are those of SYNCED.
    pub synced: Option<Box<SyncedOutcome>>,
    /// The backup that the client reads, if it has ever begun one.
    pub(crate) backup: Option<SharedBackup>,
    /// What the connection must do after this command's reply is written.
    pub after: After,
}

/// The modes that a client has switched on, which change how its commands run or are answered.
#[derive(Clone, Copy, Default)]
pub struct ClientModes {
    pub reply: ReplyMode,
    /// Whether reads leave the idle times of keys unchanged (CLIENT NO-TOUCH).
    pub no_touch: bool,
    /// Whether DBSIZE, CLIENT LIST and their like show this node in any case (READONLY).
    pub(crate) read_only: bool,
    /// Whether the client receives every command (MONITOR).
    pub(crate) monitoring: bool,
    /// Whether the client has subscriptions. With RESP2, where replies and messages look alike, it
    /// may then run only a few commands.
    pub(crate) subscribed: bool,
    /// Which reads CLIENT TRACKING remembers; `None` if tracking is off.
    pub(crate) remember: Option<Remember>,
    /// Whether CLIENT CACHING applies to the next command.
    pub(crate) caching: bool,
}

/// Who executes the commands of a session, and within what.
#[derive(Clone, Copy, Default)]
pub struct Execution {
    /// Whether EXEC or a script is running, so that no command may block.
    pub(crate) in_exec: bool,
    /// Whether a script issues the commands.
    pub(crate) in_script: bool,
    /// Whether the server itself issues the commands, to import data or to write a backup.
    pub(crate) is_own: bool,
    /// Whether a connection executes the requests, which can hand scripts over to the script thread
    /// ([`After::AwaitScript`]).
    pub hands_over: bool,
    /// Whether the caller takes the values of INFO instead of their text ([`After::TakeInfo`]).
    pub takes_info_values: bool,
}

/// The state of MULTI and WATCH.
#[derive(Default)]
pub(super) struct Transaction {
    /// The commands since MULTI, or `None` outside of a transaction.
    pub(crate) queue: Option<Box<Queue>>,
    /// The keys that must not change before EXEC (WATCH).
    watched: Vec<WatchedKey>,
    watched_bytes: usize,
}

/// The numbers of the drains on which the replies of a session depend; 0 if there is none.
#[derive(Clone, Default)]
pub struct Drains {
    /// The drain that sends the session's last write to peers and to the log.
    pub wrote: u64,
    /// The drain that must be on disk before replies are sent, whatever `appendfsync` says. DUMP
    /// sets it, because a payload may outlive what this node would remember after a crash.
    pub dumped: u64,
    /// A ticket from before the first command that the session has executed as the primary and not
    /// answered yet, if replies wait for a probe.
    pub as_primary: Cell<Option<u64>>,
    /// The highest class of those commands.
    pub class: Cell<Class>,
    pub counts: Cell<Counts>,
    /// Whether the present batch has run a command as the primary, even if no reply waits for that.
    pub has_used_role: Cell<bool>,
}

/// Whether the primary has all that the other nodes had counted when a session's requests arrived
/// (D1).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Counts {
    #[default]
    Missing,
    /// The next request needs the counts, so the connection has to wait for a probe.
    Wanted,
    Fetched,
}

impl Drains {
    /// Records a command of a class that has run as the primary, if it has a ticket.
    pub fn note_as_primary(&self, class: Class, ticket: Option<u64>) {
        if ticket.is_some() {
            let earlier = self.as_primary.get();
            self.class.set(earlier.map_or(class, |_| class.max(self.class.get())));
            self.as_primary.set(earlier.or(ticket));
        }
    }
}

impl Session {
    /// The client as the author of its commands.
    #[inline]
    pub(crate) fn author(&self) -> Author {
        Author { client: self.client.tracking_id(), no_touch: self.modes.no_touch, external: None }
    }

    /// Creates the state of a new connection, which belongs to the default user unless its
    /// certificate or the node that forwards it has named another.
    pub fn new(client: Arc<ClientHandle>, access: &Access) -> Session {
        let is_forwarded = client.has(flag::FORWARDED);
        let account = client.account();
        Session {
            client,
            db: 0,
            protocol: Protocol::Resp2,
            authenticated: is_forwarded || account.is_some() || access.is_open(),
            account: account.unwrap_or_else(|| access.default_account().clone()),
            modes: ClientModes::default(),
            execution: Execution::default(),
            transaction: Transaction::default(),
            drains: Drains::default(),
            forwarding: Forwarding { is_forwarded, ..Forwarding::default() },
            synced: None,
            backup: None,
            after: After::Nothing,
        }
    }

    /// Creates the session in which a script of this connection runs its commands.
    pub(crate) fn for_script(&self) -> Session {
        let ClientModes { no_touch, remember, caching, .. } = self.modes;
        let is_forwarded = self.client.has(flag::FORWARDED);
        Session {
            client: self.client.clone(),
            db: self.db,
            protocol: self.protocol,
            authenticated: true,
            account: self.account.clone(),
            modes: ClientModes { no_touch, remember, caching, ..ClientModes::default() },
            execution: Execution::default(),
            transaction: Transaction::default(),
            drains: Drains {
                wrote: self.drains.wrote,
                counts: self.drains.counts.clone(),
                ..Drains::default()
            },
            forwarding: Forwarding { is_forwarded, ..Forwarding::default() },
            synced: None,
            backup: self.backup.clone(),
            after: After::Nothing,
        }
    }

    /// Restores the initial state, except for the client library's name and version (RESET).
    pub(crate) fn reset(&mut self, access: &Access, keyspace: &Keyspace) {
        self.release(keyspace);
        let execution = Execution { hands_over: self.execution.hands_over, ..Execution::default() };
        let forwarding = std::mem::take(&mut self.forwarding);
        // Only a forwarded session keeps its user, whom the other node has authenticated.
        if !self.client.has(flag::FORWARDED) {
            self.client.edit_names(|names| names.account = None);
        }
        let new = Session::new(self.client.clone(), access);
        *self = Session { drains: self.drains.clone(), execution, forwarding, ..new };
        self.client.set_flag(flag::NO_EVICT | flag::NO_TOUCH | flag::MONITOR, false);
        self.client.edit_names(|names| {
            names.name.clear();
            names.account = None;
        });
        self.client.activity.db.store(0, Relaxed);
        self.set_protocol(Protocol::Resp2);
    }

    pub(super) fn become_user(&mut self, account: Arc<Account>) {
        self.authenticated = true;
        self.client.edit_names(|names| names.account = Some(account.clone()));
        self.account = account;
    }

    /// Whether the running command can be given up, to be executed again ([`After::Repeat`]).
    pub(super) fn can_repeat(&self) -> bool {
        self.execution.hands_over && !self.execution.in_exec && !self.execution.in_script
    }

    /// Whether the next request may be answered with MOVED.
    pub(super) fn may_be_redirected(&self) -> bool {
        !self.forwarding.is_forwarded && !self.forwarding.is_resumed
    }

    /// Whether a client or a peer has sent the requests, which decides the slots that they may use.
    pub(crate) fn sender(&self) -> Sender {
        if self.forwarding.is_forwarded { Sender::Peer } else { Sender::Client }
    }

    /// Whether this node may execute a request for a slot now: it answers for the slot, and the
    /// request overtakes none for that slot in the session's forwarding round.
    pub(super) fn runs_here(&self, slot: u16, table: &SlotTable) -> bool {
        let (round, sender) = (self.forwarding.round.as_ref(), self.sender());
        table.answers(slot, sender) && round.is_none_or(|round| round.may_overtake(slot, sender))
    }

    /// The owner of a slot, unless its requests [run here](Session::runs_here). A round keeps the
    /// owners with which it began.
    pub(super) fn other_owner(&self, slot: u16, table: &SlotTable) -> Option<Owner> {
        (!self.runs_here(slot, table)).then(|| match &self.forwarding.round {
            Some(round) => round.owners.of(slot, self.sender()),
            None => table.owners().of(slot, self.sender()),
        })
    }

    /// Whether the connection is in no mode that changes how commands run or are answered.
    pub(super) fn is_usual(&self) -> bool {
        matches!((self.modes.reply, &self.after), (ReplyMode::On, After::Nothing))
            && self.transaction.queue.is_none()
            && self.modes.remember.is_none()
            && !(self.modes.monitoring
                || self.modes.subscribed
                || self.modes.caching
                || self.execution.in_exec)
            && !self.client.has_inbox()
    }

    /// Whether CLIENT REPLY suppresses the reply to the current command.
    pub(crate) fn is_silent(&self) -> bool {
        self.modes.reply != ReplyMode::On
    }

    /// Returns the client and its user.
    pub(crate) fn caller(&self) -> Caller<'_> {
        Caller { client: &self.client, account: &self.account }
    }

    /// Whether keys that are read now are remembered for CLIENT TRACKING.
    pub(crate) fn remembers(&self) -> bool {
        self.remembers_with(self.modes.caching)
    }

    /// Whether the keys that the session's forwarding round reads have to be remembered.
    pub fn forwarding_remembers(&self) -> bool {
        self.remembers_with(self.forwarding.is_round_caching)
    }

    /// Sets whether the keys that forwarded requests read are remembered.
    pub fn set_remembering(&mut self, remembers: bool) {
        self.modes.remember = remembers.then_some(Remember::Always);
    }

    fn remembers_with(&self, is_caching: bool) -> bool {
        match self.modes.remember {
            None => false,
            Some(Remember::Always) => true,
            Some(Remember::IfAsked) => is_caching,
            Some(Remember::UnlessAsked) => !is_caching,
        }
    }

    /// Starts a transaction. Returns false if one has already been started.
    pub(super) fn begin_transaction(&mut self) -> bool {
        if self.transaction.queue.is_some() {
            return false;
        }
        self.transaction.queue = Some(Queue::begin(self.db));
        self.client.activity.set_queued(0, 0);
        true
    }

    /// Discards the transaction. Returns false if there is none. If any key is watched, the caller
    /// must hold no key.
    pub(super) fn discard_transaction(&mut self, keyspace: &Keyspace) -> bool {
        let Some(queue) = self.transaction.queue.take() else { return false };
        self.end_transaction(Some(queue));
        self.unwatch(keyspace);
        true
    }

    /// Removes all watches. If any key is watched, the caller must hold no key.
    pub fn unwatch(&mut self, keyspace: &Keyspace) {
        // The next forwarding round tells the other node that its watch is over.
        self.forwarding.watch = None;
        if self.watches() {
            keyspace.watchers().unwatch(&self.take_watched(), &self.client.watch());
            self.client.end_watch();
        }
    }

    pub(super) fn note_watched(&mut self, key: WatchedKey) {
        self.transaction.watched_bytes += key.memory_bytes();
        self.transaction.watched.push(key);
    }

    pub(super) fn watches(&self) -> bool {
        !self.transaction.watched.is_empty()
    }

    /// The names of the keys that are watched on this node.
    pub(super) fn watched_names(&self) -> impl Iterator<Item = &[u8]> {
        self.transaction.watched.iter().map(|key| key.key().name)
    }

    pub(super) fn watched_slots(&self) -> impl Iterator<Item = u16> {
        let remote = self.forwarding.watch.iter().flat_map(|it| [Some(it.slot), it.other_slot]);
        self.watched_names().map(key_slot).chain(remote.flatten())
    }

    /// Takes the watched keys, which the caller must unregister from the store.
    pub(super) fn take_watched(&mut self) -> Vec<WatchedKey> {
        self.transaction.watched_bytes = 0;
        std::mem::take(&mut self.transaction.watched)
    }

    /// Returns the registration of a blocked command.
    pub fn waiter(&self) -> Option<&Waiter> {
        match &self.after {
            After::AwaitKeys { waiter, .. } => Some(waiter),
            _ => None,
        }
    }

    /// Stops waiting for keys, and returns the result if the client was served. The caller must
    /// hold no key.
    pub fn stop_waiting(&mut self, keyspace: &Keyspace) -> Option<Served> {
        let After::AwaitKeys { waiter, .. } = &self.after else { return None };
        let served = waiter.leave();
        keyspace.watchers().stop_waiting(waiter);
        self.after = After::Nothing;
        served
    }

    /// Ends the transaction, all watches and any waiting for keys, as when the connection closes.
    pub fn release(&mut self, keyspace: &Keyspace) {
        self.discard_transaction(keyspace);
        self.unwatch(keyspace);
        self.stop_waiting(keyspace);
    }

    pub(crate) fn is_in_transaction(&self) -> bool {
        self.transaction.queue.is_some()
    }

    /// Ends a transaction that was executed, forwarded or discarded. `spare` is its queue, unless
    /// that is still needed.
    pub(super) fn end_transaction(&mut self, spare: Option<Box<Queue>>) {
        spare.into_iter().for_each(Queue::end);
        self.client.activity.set_queueless();
    }

    /// Returns the size in bytes of the queued commands and the watched keys.
    pub fn queued_bytes(&self) -> usize {
        self.transaction.queue.as_ref().map_or(0, |queue| queue.memory_bytes())
            + self.transaction.watched_bytes
    }

    /// Switches the protocol, from the next reply on.
    pub fn set_protocol(&mut self, protocol: Protocol) {
        self.protocol = protocol;
        let version = if protocol == Protocol::Resp3 { 3 } else { 2 };
        self.client.activity.protocol.store(version, Relaxed);
    }

    pub fn select(&mut self, db: u16) {
        self.db = db;
        self.client.activity.db.store(db, Relaxed);
    }
}

/// The mode that CLIENT REPLY sets.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ReplyMode {
    #[default]
    On,
    Off,
    /// The next command's reply is suppressed (CLIENT REPLY SKIP).
    SkipNext,
}
