//! The state of a client connection.

use super::ScriptRequest;
use super::request::linearizable::PendingRequests;
use super::request::permission::Caller;
use super::request::queue::Queue;
use super::request::round::Forwarding;
use headcount_base::key_slot;
use headcount_node::clients::flag;
use headcount_node::{Access, Account, ClientHandle, Confirmation, Met, Remember};
use headcount_paxos::router::MembershipChangeError;
use headcount_replication::{Sender, SlotTable};
use headcount_resp::Protocol;
use headcount_store::{Keyspace, Served, Waiter, WatchedKey};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use tokio::sync::oneshot;

/// The state of a connection that commands read and change.
pub struct Session {
    /// The entry of this connection in the node's registry: id, addresses, name, flags and times.
    pub client: Arc<ClientHandle>,
    /// The selected database.
    pub db: u16,
    pub protocol: Protocol,
    pub authenticated: bool,
    /// The authenticated user, with its permissions.
    pub account: Arc<Account>,
    /// Whether another node forwards the requests, after it has checked their permissions.
    pub is_forwarded: bool,
    pub reply_mode: ReplyMode,
    /// Whether reads leave the idle times of keys unchanged (CLIENT NO-TOUCH).
    pub no_touch: bool,
    /// Whether the client receives every command (MONITOR).
    pub monitoring: bool,
    /// Whether the client has subscriptions. With RESP2, where replies and messages look alike, it
    /// may then run only a few commands.
    pub subscribed: bool,
    /// Which reads CLIENT TRACKING remembers; `None` if tracking is off.
    pub remember: Option<Remember>,
    /// Whether CLIENT CACHING applies to the next command.
    pub caching: bool,
    /// The drain that sends this connection's last write to peers (`Progress::ticket`). It is 0 if
    /// the connection has written nothing, or the node has neither peers nor a log.
    pub wrote: u64,
    /// The drain that must be on disk before replies are sent, whatever `appendfsync` says, or 0.
    /// DUMP sets it, because a payload may outlive what this node would remember after a crash.
    pub dumped: u64,
    /// The commands since MULTI, or `None` outside of a transaction.
    pub(super) queue: Option<Box<Queue>>,
    /// The keys that must not change before EXEC (WATCH).
    watched: Vec<WatchedKey>,
    watched_bytes: usize,
    /// Whether EXEC or a script is running, so that no command may block.
    pub in_exec: bool,
    /// Whether a script issues the commands.
    pub in_script: bool,
    /// Whether this connection imports data into a server that refuses all others until it is done.
    pub is_importer: bool,
    /// Whether a connection executes the requests, which can hand scripts over to the script thread
    /// ([`After::AwaitScript`]).
    pub hands_over: bool,
    /// The script to hand over to the script thread.
    pub script: Option<Box<ScriptRequest>>,
    /// The pending requests on linearizable keys, for [`After::AwaitLinearizable`].
    pub linearizable: PendingRequests,
    /// The requests that other nodes execute, and what these nodes hold for the client.
    pub forwarding: Forwarding,
    /// Receives the outcome of a change of the voters, for [`After::AwaitVoters`].
    pub requested_change: Option<oneshot::Receiver<Result<(), MembershipChangeError>>>,
    /// Receives the outcome of CLUSTER MEET, for [`After::AwaitMeeting`].
    pub met: Option<oneshot::Receiver<Met>>,
    /// The registration of a blocked command with its keys, for [`After::AwaitKeys`].
    pub(super) waiter: Option<Arc<Waiter>>,
    /// What the connection must do after this command's reply is written.
    pub after: After,
}

impl Session {
    /// Creates the state of a new connection, which belongs to the default user.
    pub fn new(client: Arc<ClientHandle>, access: &Access) -> Session {
        let is_forwarded = client.has(flag::FORWARDED);
        let account = is_forwarded.then(|| client.account()).flatten();
        Session {
            db: 0,
            protocol: Protocol::Resp2,
            authenticated: is_forwarded || access.is_open(),
            account: account.unwrap_or_else(|| access.default_account().clone()),
            is_forwarded,
            client,
            reply_mode: ReplyMode::On,
            no_touch: false,
            monitoring: false,
            subscribed: false,
            remember: None,
            caching: false,
            wrote: 0,
            dumped: 0,
            queue: None,
            watched: Vec::new(),
            watched_bytes: 0,
            in_exec: false,
            in_script: false,
            is_importer: false,
            hands_over: false,
            script: None,
            linearizable: PendingRequests::default(),
            forwarding: Forwarding::default(),
            requested_change: None,
            met: None,
            waiter: None,
            after: After::Nothing,
        }
    }

    /// Creates a session for a script of this connection that runs on another thread.
    pub fn apart(&self, access: &Access) -> Session {
        let mut session = Session::new(self.client.clone(), access);
        session.authenticated = true;
        session.account = self.account.clone();
        (session.db, session.protocol) = (self.db, self.protocol);
        (session.no_touch, session.wrote) = (self.no_touch, self.wrote);
        (session.remember, session.caching) = (self.remember, self.caching);
        session
    }

    /// Restores the initial state, except for the client library's name and version (RESET).
    pub fn reset(&mut self, access: &Access, keyspace: &Keyspace) {
        self.forget(keyspace);
        let (wrote, dumped, hands_over) = (self.wrote, self.dumped, self.hands_over);
        let forwarding = std::mem::take(&mut self.forwarding);
        let new = Session::new(self.client.clone(), access);
        *self = Session { wrote, dumped, hands_over, forwarding, ..new };
        self.client.set_flag(flag::NO_EVICT | flag::NO_TOUCH | flag::MONITOR, false);
        self.client.edit_names(|names| {
            names.name.clear();
            names.account = None;
        });
        self.client.activity.db.store(0, Relaxed);
        self.set_protocol(Protocol::Resp2);
    }

    /// Switches to another user.
    pub(super) fn become_user(&mut self, account: Arc<Account>) {
        self.authenticated = true;
        self.client.edit_names(|names| names.account = Some(account.clone()));
        self.account = account;
    }

    /// Whether the running command can be given up, to be executed again ([`After::Repeat`]).
    pub(super) fn can_repeat(&self) -> bool {
        self.hands_over && !self.in_exec && !self.in_script
    }

    /// Who has sent the requests, as far as the slots for which the node answers depend on that.
    pub fn sender(&self) -> Sender {
        if self.is_forwarded { Sender::Peer } else { Sender::Client }
    }

    /// Whether this node may execute a request for a slot now: it answers for the slot, and the
    /// request overtakes none for that slot in the session's round.
    pub(super) fn runs_here(&self, slot: u16, table: &SlotTable) -> bool {
        let (round, sender) = (self.forwarding.round.as_ref(), self.sender());
        table.answers(slot, sender) && round.is_none_or(|round| round.may_overtake(slot, sender))
    }

    /// Whether the connection is in no mode that changes how commands run or are answered, and its
    /// user may do everything.
    pub(super) fn is_usual(&self) -> bool {
        matches!((self.reply_mode, self.after), (ReplyMode::On, After::Nothing))
            && self.queue.is_none()
            && self.remember.is_none()
            && !(self.monitoring || self.subscribed || self.caching || self.in_exec)
            && self.account.is_unrestricted()
            && !self.client.has_inbox()
    }

    /// Whether CLIENT REPLY suppresses the reply to the current command.
    pub fn is_silent(&self) -> bool {
        self.reply_mode != ReplyMode::On
    }

    /// Returns the client and its user.
    pub fn caller(&self) -> Caller<'_> {
        Caller { client: &self.client, account: &self.account }
    }

    /// Whether keys that are read now are remembered for CLIENT TRACKING.
    pub fn remembers(&self) -> bool {
        match self.remember {
            None => false,
            Some(Remember::Always) => true,
            Some(Remember::IfAsked) => self.caching,
            Some(Remember::UnlessAsked) => !self.caching,
        }
    }

    /// Starts a transaction. Returns false if one has already been started.
    pub(super) fn begin_transaction(&mut self) -> bool {
        if self.queue.is_some() {
            return false;
        }
        self.queue = Some(Queue::begin(self.db));
        self.client.activity.set_queued(0, 0);
        true
    }

    /// Discards the transaction. Returns false if there is none. If any key is watched, the caller
    /// must hold no key.
    pub(super) fn discard_transaction(&mut self, keyspace: &Keyspace) -> bool {
        let Some(queue) = self.queue.take() else { return false };
        self.end_transaction(Some(queue));
        self.unwatch(keyspace);
        true
    }

    /// Removes all watches. If any key is watched, the caller must hold no key.
    pub fn unwatch(&mut self, keyspace: &Keyspace) {
        // The next round tells the other node that its watch is over.
        self.forwarding.watch = None;
        if self.watches() {
            keyspace.unwatch(&self.take_watched(), &self.client.watch());
            self.client.end_watch();
        }
    }

    /// Adds a watched key.
    pub(super) fn note_watched(&mut self, key: WatchedKey) {
        self.watched_bytes += key.memory_bytes();
        self.watched.push(key);
    }

    /// Whether any key is watched.
    pub(super) fn watches(&self) -> bool {
        !self.watched.is_empty()
    }

    /// The slots of the watched keys.
    pub(super) fn watched_slots(&self) -> impl Iterator<Item = u16> {
        let remote = self.forwarding.watch.iter().flat_map(|it| [Some(it.slot), it.other_slot]);
        self.watched.iter().map(|key| key_slot(key.key().name)).chain(remote.flatten())
    }

    /// Takes the watched keys, which the caller must unregister from the store.
    pub(super) fn take_watched(&mut self) -> Vec<WatchedKey> {
        self.watched_bytes = 0;
        std::mem::take(&mut self.watched)
    }

    /// Returns the registration of a blocked command.
    pub fn waiter(&self) -> Option<Arc<Waiter>> {
        self.waiter.clone()
    }

    /// Stops waiting for keys, and returns the result if the client was served. The caller must
    /// hold no key.
    pub fn stop_waiting(&mut self, keyspace: &Keyspace) -> Option<Served> {
        let waiter = self.waiter.take()?;
        let served = waiter.leave();
        keyspace.stop_waiting(&waiter);
        served
    }

    /// Ends the transaction, all watches and any waiting for keys, as when the connection closes.
    pub fn forget(&mut self, keyspace: &Keyspace) {
        self.discard_transaction(keyspace);
        self.unwatch(keyspace);
        self.stop_waiting(keyspace);
    }

    /// Whether a transaction has been started.
    pub fn is_in_transaction(&self) -> bool {
        self.queue.is_some()
    }

    /// Ends a transaction that was executed, forwarded or discarded. `spare` is its queue, unless
    /// that is still needed.
    pub(super) fn end_transaction(&mut self, spare: Option<Box<Queue>>) {
        spare.into_iter().for_each(Queue::end);
        self.client.activity.set_queueless();
    }

    /// Returns the size in bytes of the queued commands and the watched keys.
    pub fn queued_bytes(&self) -> usize {
        self.queue.as_ref().map_or(0, |queue| queue.memory_bytes()) + self.watched_bytes
    }

    /// Switches the protocol, from the next reply on.
    pub fn set_protocol(&mut self, protocol: Protocol) {
        self.protocol = protocol;
        let version = if protocol == Protocol::Resp3 { 3 } else { 2 };
        self.client.activity.protocol.store(version, Relaxed);
    }

    /// Selects database `db`.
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

/// What the connection does after a command, besides sending the reply. Commands are synchronous,
/// so the connection does all waiting.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum After {
    #[default]
    Nothing,
    /// Send pending replies and close the connection (QUIT, protocol errors, CLIENT KILL of the
    /// caller).
    Close,
    /// Execute the same request again, after other connections of the thread had their turn. The
    /// command has not run yet, because its keys were not available.
    Repeat,
    /// Delay this connection, but no other (DEBUG SLEEP).
    SleepMs(u64),
    /// Wait until peers or the disk have confirmed writes (WAIT, WAITAOF).
    AwaitConfirmed(AwaitConfirmed),
    /// Wait for keys as the session's `waiter` (BLPOP and similar commands). A timeout of 0 means
    /// no timeout; `silent` suppresses the reply.
    AwaitKeys { timeout_ms: u64, silent: bool },
    /// Wait for the snapshot with this number (SAVE, FLUSHALL). If it fails, the reply is an error
    /// unless it `may_fail`.
    AwaitSnapshot { number: u64, may_fail: bool, silent: bool },
    /// Wait for the replies of [`Session::linearizable`].
    AwaitLinearizable,
    /// End the batch, because no further request can join its round of forwarded requests.
    AwaitRound,
    /// Wait for the outcome in [`Session::requested_change`] (CLUSTER VOTER).
    AwaitVoters { silent: bool },
    /// Wait briefly for the outcome in [`Session::met`] (CLUSTER MEET).
    AwaitMeeting { silent: bool },
    /// Have the script thread run [`Session::script`], and send its reply.
    AwaitScript { silent: bool },
    /// Stop the server without a reply (SHUTDOWN).
    Shutdown,
    /// Save the data, then stop the server (SHUTDOWN). If saving fails, the server keeps
    /// running, and its number of refused shutdowns exceeds `refusals`.
    AwaitShutdown { refusals: u64, silent: bool },
}

impl After {
    /// Combines the effects of two commands of one transaction.
    pub fn and(self, next: After) -> After {
        match (self, next) {
            (After::SleepMs(first), After::SleepMs(second)) => {
                After::SleepMs(first.saturating_add(second))
            }
            (After::Close | After::Shutdown, _) | (_, After::Nothing) => self,
            _ => next,
        }
    }
}

/// Parameters of WAIT and WAITAOF, for a connection that waits for confirmations.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AwaitConfirmed {
    pub what: Confirmation,
    /// The timeout; 0 means none.
    pub timeout_ms: u64,
    /// Whether CLIENT REPLY suppresses the reply.
    pub silent: bool,
}
