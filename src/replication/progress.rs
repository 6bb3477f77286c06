//! Tracks how far peers and the disk have confirmed this node's writes. WAIT and WAITAOF read this
//! without the engine's lock.

use headcount_base::NodeId;
use headcount_store::{CountedMemory, Keyspace};
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering, fence};

/// What WAIT and WAITAOF count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Copies {
    /// Other nodes of this node's group.
    Nodes,
    /// Regions, other than this node's, that have such a node.
    Regions,
}

/// The last drain that a peer `has` completely, and the last one that it `keeps` after a crash.
#[derive(Clone, Copy, Debug)]
pub(super) struct Confirmed {
    pub(crate) node: NodeId,
    /// Whether the peer counts for WAIT. Nodes of other groups get batches without the keys, and a
    /// node that is not connected may have lost what it had confirmed.
    pub(crate) counts: bool,
    /// The hash of the peer's region, if that is another one than this node's.
    pub(crate) far_region: Option<u64>,
    pub(crate) has: u64,
    pub(crate) keeps: u64,
}

/// The progress of this node's drains, which are numbered from 1.
#[derive(Debug, Default)]
pub struct DrainProgress {
    begun: AtomicU64,
    /// The last drain that the kernel has, so that it would survive the end of the process.
    written: AtomicU64,
    /// The last drain that would survive a crash of this node.
    durable: AtomicU64,
    /// The last drain whose journal records are all durable. It is later than `durable` only in a
    /// cluster, while a node without a log takes a snapshot.
    logged: AtomicU64,
    /// The last drain whose writes this node has given up (R8). No peer confirms those.
    given_up: AtomicU64,
    /// What the other members have confirmed, in the order of their ids.
    peers: Mutex<Vec<Confirmed>>,
    /// Whether somebody has begun to wait for peers since the last tick.
    is_awaited: AtomicBool,
    /// Whether somebody has begun to wait for the disks of peers since the last tick.
    are_disks_awaited: AtomicBool,
    /// Size of the buffers in which batches are encoded, and of the records that wait for the disk
    /// thread to take them.
    buffer_bytes: AtomicU64,
    window_bytes: AtomicU64,
    /// Tells whether the sizes of the buffers are up to date.
    pub copies: CopyTracker,
    /// Number of key states that were merged from peers.
    merged: AtomicU64,
}

/// Counts the steps in which writes are copied on their way to the disk and to peers. A step runs
/// under the engine's lock. It allocates its buffers first, and reports their sizes before it ends.
#[derive(Debug, Default)]
pub struct CopyTracker {
    begun: AtomicU64,
    ended: AtomicU64,
    /// The last measurement that no step has overlapped.
    counted_bytes: AtomicU64,
}

impl CopyTracker {
    pub fn begin(&self) {
        self.begun.store(self.ended.load(Ordering::Relaxed) + 1, Ordering::Relaxed);
        fence(Ordering::Release);
    }

    pub fn end(&self) {
        self.ended.store(self.begun.load(Ordering::Relaxed), Ordering::Release);
    }

    /// Measures the memory without the reported buffers. If a step overlaps with `counted_bytes`,
    /// which would then count some of its buffers, this returns the last measurement before it.
    #[inline]
    pub fn measure(&self, counted_bytes: impl FnOnce() -> u64) -> CountedMemory {
        let ended = self.ended.load(Ordering::Acquire);
        let bytes = counted_bytes();
        fence(Ordering::Acquire);
        let is_current = self.begun.load(Ordering::Relaxed) == ended;
        if is_current {
            self.counted_bytes.store(bytes, Ordering::Relaxed);
            return CountedMemory { bytes, is_current };
        }
        CountedMemory { bytes: self.counted_bytes.load(Ordering::Relaxed), is_current }
    }
}

impl DrainProgress {
    /// Returns the number of a drain by whose end every write made before this call is drained.
    #[inline]
    pub fn ticket(&self) -> u64 {
        self.begun.load(Ordering::SeqCst) + 1
    }

    /// The last drain that has begun.
    pub fn begun(&self) -> u64 {
        self.begun.load(Ordering::SeqCst)
    }

    /// Returns the number of a drain by whose end every write is drained that a client can have
    /// read before this call.
    pub fn seen(&self, keyspace: &Keyspace) -> u64 {
        // The dirty flags are read first: a drain that has cleared one has begun, and is counted
        // below.
        let is_dirty = keyspace.has_dirty();
        self.begun.load(Ordering::SeqCst) + u64::from(is_dirty)
    }

    /// The last drain that would survive a crash of this node; 0 if the node writes nothing to
    /// disk.
    pub fn durable(&self) -> u64 {
        self.durable.load(Ordering::SeqCst)
    }

    pub(super) fn set_durable(&self, drain: u64) {
        self.durable.fetch_max(drain, Ordering::SeqCst);
    }

    /// The last drain that the kernel has, so that it would survive the end of the process.
    #[inline]
    pub fn written(&self) -> u64 {
        self.written.load(Ordering::SeqCst)
    }

    /// Records that the log or the redo file has all of this drain.
    pub fn set_written(&self, drain: u64) {
        self.written.fetch_max(drain, Ordering::SeqCst);
    }

    /// The last drain whose journal records are all durable. If the node keeps no log, the drain
    /// survives a crash only with the snapshot that is being taken.
    pub fn logged(&self) -> u64 {
        self.logged.load(Ordering::SeqCst)
    }

    pub(super) fn set_logged(&self, drain: u64) {
        self.logged.fetch_max(drain, Ordering::SeqCst);
        self.set_written(drain);
    }

    /// Records that the caller waits until peers have confirmed its writes. The next tick drains
    /// them and asks the peers to confirm at once, and so does `ReplicationEngine::exchange_acks`.
    pub fn note_awaited(&self) {
        self.is_awaited.store(true, Ordering::SeqCst);
    }

    pub(super) fn is_awaited(&self) -> bool {
        self.is_awaited.load(Ordering::SeqCst) || self.are_disks_awaited.load(Ordering::SeqCst)
    }

    pub(super) fn take_awaited(&self) -> bool {
        self.is_awaited.swap(false, Ordering::SeqCst)
    }

    /// Records that the caller waits until peers have its writes on disk. The next tick asks them
    /// to sync at once.
    pub fn note_disks_awaited(&self) {
        self.are_disks_awaited.store(true, Ordering::SeqCst);
    }

    pub(super) fn take_disks_awaited(&self) -> bool {
        self.are_disks_awaited.swap(false, Ordering::SeqCst)
    }

    /// Number of peers or regions that have the drain with this number.
    pub fn confirmed_by(&self, drain: u64, copies: Copies) -> usize {
        self.count(drain, copies, |peer| peer.has)
    }

    /// Number of peers that have the drain with this number, at least in memory. No count of
    /// [`DrainProgress::confirmed_by`] or [`DrainProgress::kept_by`] for it or a later drain is
    /// higher.
    pub fn received_by(&self, drain: u64) -> usize {
        self.peers.lock().iter().filter(|it| it.counts && it.has.max(it.keeps) >= drain).count()
    }

    /// Records that this node has dropped all that clients have written so far.
    pub(super) fn note_given_up(&self) {
        self.given_up.store(self.begin(), Ordering::SeqCst);
    }

    fn count(&self, drain: u64, copies: Copies, last: impl Fn(&Confirmed) -> u64) -> usize {
        if (1..=self.given_up.load(Ordering::SeqCst)).contains(&drain) {
            return 0;
        }
        let peers = self.peers.lock();
        let confirming = peers.iter().filter(|peer| peer.counts && last(peer) >= drain);
        match copies {
            Copies::Nodes => confirming.count(),
            Copies::Regions => {
                confirming.filter_map(|peer| peer.far_region).collect::<BTreeSet<_>>().len()
            }
        }
    }

    /// Whether a member of any group has yet to confirm the drain with this number.
    pub fn lacks(&self, node: NodeId, drain: u64) -> bool {
        let peers = self.peers.lock();
        let at = peers.binary_search_by_key(&node, |peer| peer.node);
        at.ok().and_then(|at| peers.get(at)).is_some_and(|peer| peer.has < drain)
    }

    /// Number of peers or regions that would still have the drain with this number after a crash.
    pub fn kept_by(&self, drain: u64, copies: Copies) -> usize {
        self.count(drain, copies, |peer| peer.keeps)
    }

    /// Memory used by the encoder, and by records that the disk thread has not taken yet.
    pub fn buffer_bytes(&self) -> u64 {
        self.buffer_bytes.load(Ordering::Relaxed)
    }

    /// Memory used by the batches that are kept for peers.
    pub fn window_bytes(&self) -> u64 {
        self.window_bytes.load(Ordering::Relaxed)
    }

    pub(super) fn set_window_bytes(&self, bytes: usize) {
        self.window_bytes.store(bytes as u64, Ordering::Relaxed);
    }

    pub(super) fn set_buffer_bytes(&self, bytes: usize) {
        self.buffer_bytes.store(bytes as u64, Ordering::Relaxed);
    }

    /// Number of key states that were merged from peers.
    pub fn merged(&self) -> u64 {
        self.merged.load(Ordering::Relaxed)
    }

    pub(super) fn note_merged(&self, keys: u64) {
        self.merged.fetch_add(keys, Ordering::Relaxed);
    }

    pub(super) fn begin(&self) -> u64 {
        self.begun.fetch_add(1, Ordering::SeqCst) + 1
    }

    pub(super) fn set_confirmed(&self, peers: Vec<Confirmed>) {
        *self.peers.lock() = peers;
    }

    /// Replaces what one peer has confirmed. Returns false if the peer is not listed yet.
    pub(super) fn update_confirmed(&self, confirmed: Confirmed) -> bool {
        let mut peers = self.peers.lock();
        let at = peers.binary_search_by_key(&confirmed.node, |peer| peer.node);
        at.ok().and_then(|at| peers.get_mut(at)).map(|peer| *peer = confirmed).is_some()
    }
}
