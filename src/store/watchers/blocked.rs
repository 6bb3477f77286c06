//! Clients that are blocked until a key has elements (BLPOP).
//!
//! Blocked clients are registered in their shard's table of watchers, in order of arrival. A
//! visible change adds the key to [`Wakeups`] if a client waits for it. The waiting clients are
//! served afterwards, with no key locked. So each change costs one lookup in that table, whether a
//! command, a script or a peer made it.

use super::watch::WatchedKey;
use crate::key::KeyRef;
use headcount_base::Name;
use headcount_crdt::{End, EntryId};
use headcount_resp::{Protocol, Words};
use indexmap::IndexSet;
use parking_lot::{Mutex, MutexGuard};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::task::{Context, Poll, Waker};

/// The operation that a blocked client wants to run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BlockedOperation {
    /// BLPOP, BRPOP.
    Pop { end: End },
    /// BLMPOP.
    PopMany { end: End, count: usize },
    /// BLMOVE, BRPOPLPUSH.
    Move { from: End, to: End, destination: Name },
    /// BZPOPMIN, BZPOPMAX.
    PopScored { edge: ScoreEnd },
    /// BZMPOP.
    PopManyScored { edge: ScoreEnd, count: usize },
    /// XREAD, XREADGROUP.
    Read(Box<BlockedRead>),
}

/// What a client waits to read from one of several streams.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BlockedRead {
    /// For each stream, the last entry that the client has seen.
    pub seen: Vec<(Name, EntryId)>,
    /// Maximum number of entries.
    pub count: Option<usize>,
    /// The consumer that reads, for XREADGROUP; `None` for XREAD.
    pub reader: Option<BlockedConsumer>,
}

/// A member of a consumer group that waits for new entries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BlockedConsumer {
    pub group: Name,
    pub consumer: Name,
    /// NOACK: the entries count as acknowledged.
    pub acknowledges: bool,
    /// CLAIM: the consumer also reads pending entries that were delivered at least this long ago.
    pub claims_after_ms: Option<u64>,
}

/// The end of a sorted set from which members are popped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ScoreEnd {
    Min,
    Max,
}

/// The result of a blocked operation.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Served {
    /// The reply, in the protocol that the client speaks.
    pub reply: Vec<u8>,
    /// Number of the drain that covers the operation's writes; 0 if no drain reports them.
    pub wrote: u64,
    /// The next drain while the keys were locked, if the reply has to wait for a majority.
    pub as_primary: Option<u64>,
}

/// What is needed of a blocked client to run its operation and write its reply.
#[derive(Debug)]
pub struct Requester {
    /// The client's id.
    pub client: u64,
    pub protocol: Protocol,
    /// The client's request, for which permissions are checked again when the operation can run.
    pub request: Words,
    /// The ticket under which a pop is recorded, under `primary-quorum`.
    pub pop_ticket: Option<u64>,
}

/// The state of a blocked client.
#[derive(Debug)]
pub enum WaitState {
    Waits(Option<Waker>),
    Served(Served),
    /// The client does not wait any more.
    Over,
}

/// A client that waits for keys of one database.
#[derive(Debug)]
pub struct Waiter {
    /// A sequence number, in the order in which clients began to wait.
    number: u64,
    keys: Vec<WatchedKey>,
    /// For each key, the earliest time at which the client can claim an entry (XREADGROUP CLAIM).
    /// Empty for other operations.
    claims_at_ms: Vec<AtomicU64>,
    wakeups: Arc<Wakeups>,
    pub requester: Requester,
    pub operation: BlockedOperation,
    stage: Mutex<WaitState>,
}

impl Waiter {
    /// A client that waits from now on for one of these keys to change.
    pub(crate) fn new(
        wakeups: Arc<Wakeups>,
        keys: Vec<WatchedKey>,
        operation: BlockedOperation,
        requester: Requester,
    ) -> Waiter {
        let number = wakeups.last_number.fetch_add(1, Ordering::Relaxed) + 1;
        let stage = Mutex::new(WaitState::Waits(None));
        let claims = matches!(&operation, BlockedOperation::Read(read)
            if read.reader.as_ref().is_some_and(|reader| reader.claims_after_ms.is_some()));
        let claims_at_ms = keys.iter().filter(|_| claims).map(|_| AtomicU64::new(0)).collect();
        Waiter { number, keys, claims_at_ms, wakeups, requester, operation, stage }
    }

    /// The earliest time at which the client can claim an entry of this key; `None` if it does not
    /// use CLAIM.
    pub fn claims_at(&self, key: KeyRef<'_>) -> Option<&AtomicU64> {
        let mut keys = self.keys().zip(&self.claims_at_ms);
        keys.find(|(known, _)| known.name == key.name).map(|(_, at_ms)| at_ms)
    }

    /// The earliest time at which the client can claim an entry of any of its keys.
    pub fn claims_next_ms(&self) -> Option<u64> {
        self.claims_at_ms.iter().map(|at_ms| at_ms.load(Ordering::Relaxed)).min()
    }

    /// Schedules another attempt to serve the client, as if its keys had changed.
    pub fn look_again(&self) {
        self.keys().for_each(|key| self.wakeups.add(key));
    }

    /// Locks the client's state. This lock comes last in the lock order, and may be taken with or
    /// without keys locked.
    pub fn stage(&self) -> MutexGuard<'_, WaitState> {
        self.stage.lock()
    }

    /// Ready when the client has been served, or has stopped waiting.
    pub fn poll_served(&self, context: &mut Context<'_>) -> Poll<()> {
        match &mut *self.stage.lock() {
            WaitState::Waits(waker) => {
                *waker = Some(context.waker().clone());
                Poll::Pending
            }
            WaitState::Served(_) | WaitState::Over => Poll::Ready(()),
        }
    }

    /// Ends the waiting, and returns the result if the client was served.
    pub fn leave(&self) -> Option<Served> {
        match std::mem::replace(&mut *self.stage.lock(), WaitState::Over) {
            WaitState::Served(served) => Some(served),
            WaitState::Waits(_) | WaitState::Over => None,
        }
    }

    /// Records that a key with this hash has changed.
    pub(crate) fn wake(&self, hash: u64) {
        for key in self.keys.iter().map(WatchedKey::key).filter(|key| key.hash == hash) {
            self.wakeups.add(key);
        }
    }

    pub(crate) fn number(&self) -> u64 {
        self.number
    }

    /// The keys for which the client waits.
    pub(crate) fn keys(&self) -> impl Iterator<Item = KeyRef<'_>> {
        self.keys.iter().map(WatchedKey::key)
    }

    /// Whether the client waits for this key.
    pub(crate) fn awaits(&self, key: KeyRef<'_>) -> bool {
        self.keys().any(|known| known.db == key.db && known.name == key.name)
    }
}

/// The changed keys whose blocked clients have not been served yet.
#[derive(Debug, Default)]
pub struct Wakeups {
    last_number: AtomicU64,
    has_any: AtomicBool,
    changed: Mutex<ChangedKeys>,
}

#[derive(Debug, Default)]
struct ChangedKeys {
    keys: IndexSet<(u16, Name)>,
    waker: Option<Waker>,
}

impl Wakeups {
    /// Whether any key was added since the last [`Wakeups::take`]; costs one relaxed load.
    #[inline]
    pub fn has_any(&self) -> bool {
        self.has_any.load(Ordering::Relaxed)
    }

    /// Ready when a key has been added.
    pub fn poll_changed(&self, context: &mut Context<'_>) -> Poll<()> {
        let mut changed = self.changed.lock();
        if !changed.keys.is_empty() {
            return Poll::Ready(());
        }
        changed.waker = Some(context.waker().clone());
        Poll::Pending
    }

    /// Takes the added keys, in the order in which they were added.
    pub fn take(&self) -> Vec<(u16, Name)> {
        let mut changed = self.changed.lock();
        self.has_any.store(false, Ordering::Relaxed);
        std::mem::take(&mut changed.keys).into_iter().collect()
    }

    /// Adds a key that has changed while clients wait for it, or whose clients could not be served.
    pub fn add(&self, key: KeyRef<'_>) {
        let mut changed = self.changed.lock();
        changed.keys.insert((key.db, Name::from_slice(key.name)));
        self.has_any.store(true, Ordering::Relaxed);
        if let Some(waker) = changed.waker.take() {
            waker.wake();
        }
    }
}
