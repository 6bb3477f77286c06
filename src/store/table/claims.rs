//! Notices that two nodes have each given a client something that only one should get.
//!
//! The merged state cannot show this: a tombstone does not say who removed an element, or whether
//! by LPOP or LTRIM, and a string does not say whether it was set with NX. So a node records a
//! *claim* for each such command: a fingerprint of the write whose result the client got. Nodes
//! send each other the fingerprints of their own claims, and one that two nodes have is a conflict.
//! No state that is delivered again, pulled or loaded can cause one.
//!
//! SET NX and XADD with an explicit id create something, so the two nodes have no write in common.
//! Their keys are *contestable*: if a merge brings a concurrent write, the node claims that too.
//!
//! A script claims the values that it reads and overwrites: see `access::overwrites`.
//!
//! Only the latest claims are kept, so under load the conflicts are a sample.

use crate::key::KeyRef;
use headcount_base::{Name, Stamp, Tag};
use parking_lot::Mutex;
use smallvec::SmallVec;
use std::collections::VecDeque;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// Number of rings over which keys are spread, so that a busy key displaces few others' claims.
const RINGS: usize = 16;
/// Number of further rings for the claims of scripts, so that a limiter displaces no job or lock.
const OVERWRITE_RINGS: usize = 4;
/// Number of claims in a ring.
pub(crate) const RING_CLAIMS: usize = 256;
/// Number of claims after which commands record none until the next second of the wall clock. So
/// busy nodes pay little, and all of them sample the same moments.
const CLAIMS_A_SECOND: u64 = 256;
/// Number of cells for contestable keys. A key displaces the one that had its cell.
const CONTESTABLE_CELLS: usize = 4096;
/// Time after the last write of a contestable key for which merges look for such keys.
const CONTESTABLE_MS: u64 = 3_600_000;
/// Number of conflicts whose keys are remembered.
const RECENT_CONFLICTS: usize = 256;
/// Number of bytes at the beginning of a key's name that a claim keeps.
const HEAD_BYTES: usize = 64;

/// What a client was given.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ClaimKind {
    /// An element of a list, set or sorted set.
    Pop = 0,
    /// A key that did not exist.
    SetNx = 1,
    /// The id of a stream entry.
    StreamId = 2,
    /// The first delivery of a stream entry in a consumer group.
    Delivery = 3,
    /// A value that a script has read and overwritten.
    Overwrite = 4,
    /// A part of a count that a command has returned and reset.
    Count = 5,
}

/// Something that this node has given to a client.
#[derive(Clone, Debug)]
pub struct Claim {
    pub kind: ClaimKind,
    /// The beginning of the key's name.
    pub key_head: SmallVec<u8, HEAD_BYTES>,
    /// When the client got it, in Unix milliseconds.
    pub at_ms: u64,
    fingerprint: u64,
    is_sent: bool,
    is_conflict: bool,
}

/// A claim that another node has made too.
#[derive(Clone, Debug)]
pub struct Conflict {
    pub claim: Claim,
    /// When this node learned of the other's claim, in Unix milliseconds.
    pub noticed_ms: u64,
}

/// A key in which this node has created something that a peer may have created too.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Contestable {
    pub(crate) db: u16,
    pub(crate) hash: u64,
    pub(crate) at_ms: u64,
    pub(crate) created: Created,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Created {
    /// SET NX has written with `tag`, into a key whose tombstones had stamps up to `seen`.
    String { seen: Stamp, tag: Tag },
    /// XADD has added entries with explicit ids.
    StreamEntries,
}

/// A string or a field that the running script has read.
pub(crate) struct ScriptRead {
    pub(crate) db: u16,
    pub(crate) name: Name,
    pub(crate) field: Option<Name>,
    /// `None` if the value was missing, or too long to be followed.
    pub(crate) version: Option<ValueVersion>,
}

/// Tells whether a value has changed, and whether by a write or by increments.
#[derive(Clone, Copy)]
pub(crate) struct ValueVersion {
    pub(crate) hash: u64,
    /// The tag of the last write; `None` if the value consists of increments.
    pub(crate) written: Option<Tag>,
}

/// Selects the first [`CLAIMS_A_SECOND`] events of each second.
#[derive(Default)]
pub(crate) struct Sample {
    /// The Unix second of the last event, and the number of events in that second.
    second: AtomicU64,
    in_second: AtomicU64,
}

impl Sample {
    pub(crate) fn is_open(&self, now_ms: u64) -> bool {
        self.in_second.load(Relaxed) < CLAIMS_A_SECOND || self.second.load(Relaxed) != now_ms / 1000
    }

    pub(crate) fn count(&self, now_ms: u64) {
        if self.second.swap(now_ms / 1000, Relaxed) != now_ms / 1000 {
            self.in_second.store(0, Relaxed);
        }
        self.in_second.fetch_add(1, Relaxed);
    }
}

/// The latest claims of this node, and the conflicts among them. No other lock of the store is
/// taken while one of these is held.
#[derive(Default)]
pub struct Claims {
    rings: [Mutex<VecDeque<Claim>>; RINGS + OVERWRITE_RINGS],
    contestable: OnceLock<Box<[Mutex<Option<Contestable>>]>>,
    /// The time until which merges look for contestable keys, in Unix milliseconds.
    contestable_until_ms: AtomicU64,
    command_sample: Sample,
    /// Selects the scripts whose reads are followed.
    pub(crate) script_sample: Sample,
    /// What the running script has read. Only one script runs at a time.
    pub(crate) script_reads: Mutex<Vec<ScriptRead>>,
    /// Number of conflicts of each [`ClaimKind`].
    counts: [AtomicU64; 6],
    recent: Mutex<VecDeque<Conflict>>,
}

impl Claim {
    /// Creates the claim of what the write `tag` has put into a key. `names` tell the results of
    /// one write apart. The fingerprint is part of the peer protocol.
    pub(crate) fn new(
        kind: ClaimKind,
        key: KeyRef<'_>,
        tag: Tag,
        names: &[&[u8]],
        at_ms: u64,
    ) -> Claim {
        let numbers = [kind as u64, key.db.into(), tag.stamp.0, tag.replica.node.into()];
        let numbers = numbers.map(u64::to_le_bytes);
        let parts = [numbers.as_flattened(), key.name].into_iter().chain(names.iter().copied());
        let fingerprint = parts.fold(0, |seed, part| xxh3_64_with_seed(part, seed));
        let key_head = SmallVec::from(&key.name[..key.name.len().min(HEAD_BYTES)]);
        Claim { kind, key_head, at_ms, fingerprint, is_sent: false, is_conflict: false }
    }
}

impl Claims {
    /// Whether commands record their claims now.
    pub(crate) fn is_sampling(&self, now_ms: u64) -> bool {
        self.command_sample.is_open(now_ms)
    }

    pub(crate) fn add(&self, key: KeyRef<'_>, claim: Claim) {
        self.command_sample.count(claim.at_ms);
        push_bounded(&mut self.ring(key).lock(), claim, RING_CLAIMS);
    }

    pub(crate) fn add_overwrite(&self, key: KeyRef<'_>, claim: Claim) {
        let ring = &self.rings[RINGS + key.hash as usize % OVERWRITE_RINGS];
        push_bounded(&mut ring.lock(), claim, RING_CLAIMS);
    }

    /// Adds a claim that follows from a merge, which may be repeated.
    pub(crate) fn add_once(&self, key: KeyRef<'_>, claim: Claim) {
        let mut ring = self.ring(key).lock();
        if ring.iter().all(|known| known.fingerprint != claim.fingerprint) {
            push_bounded(&mut ring, claim, RING_CLAIMS);
        }
    }

    fn ring(&self, key: KeyRef<'_>) -> &Mutex<VecDeque<Claim>> {
        &self.rings[key.hash as usize % RINGS]
    }

    pub(crate) fn add_contestable(&self, key: KeyRef<'_>, created: Created, at_ms: u64) {
        *self.cell(key).lock() = Some(Contestable { db: key.db, hash: key.hash, at_ms, created });
        let until_ms = at_ms.saturating_add(CONTESTABLE_MS);
        if self.contestable_until_ms.load(Relaxed) < until_ms {
            self.contestable_until_ms.store(until_ms, Relaxed);
        }
    }

    /// Whether merges have to look for contestable keys.
    pub fn has_contestable(&self, now_ms: u64) -> bool {
        now_ms < self.contestable_until_ms.load(Relaxed)
    }

    pub(crate) fn contestable(&self, key: KeyRef<'_>) -> Option<Contestable> {
        self.cell(key).lock().filter(|known| (known.db, known.hash) == (key.db, key.hash))
    }

    pub(crate) fn remove_contestable(&self, key: KeyRef<'_>) {
        *self.cell(key).lock() = None;
    }

    fn cell(&self, key: KeyRef<'_>) -> &Mutex<Option<Contestable>> {
        let create = || (0..CONTESTABLE_CELLS).map(|_| Mutex::default()).collect();
        &self.contestable.get_or_init(create)[key.hash as usize % CONTESTABLE_CELLS]
    }

    /// Returns the fingerprints that connected peers lack, and marks them as sent.
    pub fn take_unsent(&self) -> Vec<u64> {
        self.select(|claim| !std::mem::replace(&mut claim.is_sent, true))
    }

    /// The fingerprints of all claims, for a peer that has just connected.
    pub fn fingerprints(&self) -> Vec<u64> {
        self.select(|_| true)
    }

    fn select(&self, is_wanted: impl Fn(&mut Claim) -> bool) -> Vec<u64> {
        let mut selected = Vec::new();
        for ring in &self.rings {
            let wanted = |claim: &mut Claim| is_wanted(claim).then_some(claim.fingerprint);
            selected.extend(ring.lock().iter_mut().filter_map(wanted));
        }
        selected
    }

    /// Counts the claims that a peer has made too, each at most once.
    pub fn compare(&self, mut theirs: Vec<u64>, now_ms: u64) {
        theirs.sort_unstable();
        for ring in &self.rings {
            for claim in ring.lock().iter_mut().filter(|claim| !claim.is_conflict) {
                if theirs.binary_search(&claim.fingerprint).is_ok() {
                    // The claim is sent again, because it may have reached the peer too early.
                    (claim.is_conflict, claim.is_sent) = (true, false);
                    let conflict = Conflict { claim: claim.clone(), noticed_ms: now_ms };
                    push_bounded(&mut self.recent.lock(), conflict, RECENT_CONFLICTS);
                    self.counts[claim.kind as usize].fetch_add(1, Relaxed);
                }
            }
        }
    }

    /// Number of conflicts of a kind since the start or CONFIG RESETSTAT.
    pub fn conflicts(&self, kind: ClaimKind) -> u64 {
        self.counts[kind as usize].load(Relaxed)
    }

    /// The latest conflicts, the oldest first.
    pub fn recent_conflicts(&self) -> Vec<Conflict> {
        self.recent.lock().iter().cloned().collect()
    }

    pub(crate) fn reset_conflicts(&self) {
        self.counts.iter().for_each(|count| count.store(0, Relaxed));
        self.recent.lock().clear();
    }
}

fn push_bounded<T>(queue: &mut VecDeque<T>, item: T, max: usize) {
    if queue.len() >= max {
        queue.pop_front();
    }
    queue.push_back(item);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_busy_node_samples_the_beginning_of_each_second() {
        let (claims, key) = (Claims::default(), KeyRef::new(0, b"jobs"));
        let add =
            |at_ms: &u64| claims.add(key, Claim::new(ClaimKind::Pop, key, Tag::NEVER, &[], *at_ms));
        let sampled = (1000..3000).filter(|at_ms| claims.is_sampling(*at_ms)).inspect(add);
        assert!(sampled.eq((1000..1256).chain(2000..2256)));
    }
}
