//! The archives of tombstones that members keep for removed nodes. See "Archived tombstones" in
//! docs/design/replication.md.
//!
//! An archive is a set in a hidden database, so it is replicated, stored and fetched like any key.
//! Each of its members encodes a database, the name of a key, and a state with tombstones.

use super::KeyTombstones;
use crate::key::{ARCHIVES, KeyRef, TOKENS};
use crate::table::Keyspace;
use crate::{Keys, Missing, Mode};
use headcount_base::codec::Malformed;
use headcount_base::{Name, Stamp};
use headcount_crdt::wire::{Decoder, Encoder};
use headcount_crdt::{Key, MemberDeadline, Tombstones};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};

/// How long a tombstone stays in the archive of a node that does not return (30 days).
const KEPT_MS: u64 = 30 * 24 * 3_600_000;
/// Number of tombstones that are written to archives in one step.
const STEP: usize = 500;

/// The part of the archives that is not in keys.
#[derive(Debug, Default)]
pub(crate) struct Archiving {
    /// The encoded tombstones that were collected and are not in an archive yet, with their nodes.
    waiting: Mutex<Vec<(u32, Vec<u8>)>>,
    is_memory_full: AtomicBool,
}

/// The tombstones of one key for each removed node.
pub(super) type NodeTombstones = Vec<(u32, Vec<Key>)>;

/// The callers of these methods block scripts, and hold no shard.
impl Keyspace {
    /// Archives tombstones for what the `removed` nodes have written in the expired incarnations
    /// of these keys, which are about to become causally stable.
    pub fn archive_expired(&self, keys: &[KeyTombstones], removed: &[u32]) {
        for key in keys {
            let of = |node: &u32| {
                Some((*node, self.state(key.db, &key.name)?.into_expired_for(*node, key.expired())))
            };
            self.archive(key, removed.iter().filter_map(of).collect());
        }
    }

    /// Queues tombstones for [`Keyspace::write_archives`].
    pub(super) fn archive(&self, key: &KeyTombstones, tombstones: NodeTombstones) {
        // Tokens expire by themselves, and an archive must not archive its own tombstones.
        if key.db == TOKENS {
            return;
        }
        for (node, states) in tombstones {
            self.archiving.waiting.lock().extend(states.iter().map(|it| (node, encode(key, it))));
        }
    }

    /// Writes some of the waiting tombstones to their archives, and returns whether any are left.
    pub fn write_archives(&self, now_ms: u64) -> bool {
        let mut waiting = self.archiving.waiting.lock();
        for (node, member) in std::iter::from_fn(|| waiting.pop()).take(STEP) {
            self.with_archive(node, now_ms, |keys, set| {
                if matches!(keys.members::<()>(set), Ok(Some(all)) if all.contains(&member)) {
                    return;
                }
                _ = keys.edit_set(set, Missing::Create, |all| {
                    // The removed node may run a release that cannot read stamped deadlines.
                    all.write.stamps_deadlines = false;
                    all.insert(&member, MemberDeadline::Set(Some(now_ms + KEPT_MS)))
                });
                self.gc_changes.fetch_add(1, Ordering::Relaxed);
            });
        }
        if waiting.is_empty() {
            waiting.shrink_to_fit();
        }
        !waiting.is_empty()
    }

    /// Records whether writes are refused for lack of memory. Any thread may call this.
    pub fn set_memory_full(&self, is_full: bool) {
        self.archiving.is_memory_full.store(is_full, Ordering::Relaxed);
    }

    /// Whether the archives have to give way to the writes of clients.
    pub fn is_memory_full(&self) -> bool {
        self.archiving.is_memory_full.load(Ordering::Relaxed)
    }

    /// Returns the tombstones of the `wanted` keys that were archived for this node.
    pub fn read_archive(
        &self,
        wanted: &BTreeSet<(u16, Name)>,
        now_ms: u64,
    ) -> BTreeMap<(u16, Name), Key> {
        let mut archived: BTreeMap<_, Key> = BTreeMap::new();
        self.with_archive(self.me().node, now_ms, |keys, set| {
            let Ok(Some(all)) = keys.members::<()>(set) else { return };
            let decoded = all.iter().filter_map(|member| decode(member).ok());
            for (key, state) in decoded.filter(|(key, _)| wanted.contains(key)) {
                archived.entry(key).or_default().merge(&state, Tombstones::KEEP);
            }
        });
        archived
    }

    /// Whether tombstones were archived for a node.
    pub fn has_archive(&self, node: u32, now_ms: u64) -> bool {
        // Opening the key would create the database.
        !self.shards_in_use(TOKENS).is_empty()
            && self.with_archive(node, now_ms, |keys, set| {
                matches!(keys.members::<()>(set), Ok(Some(_)))
            })
    }

    /// Deletes the archive of a node on all nodes, and returns whether there was one.
    pub fn delete_archive(&self, node: u32, now_ms: u64) -> bool {
        let is_deleted = self.has_archive(node, now_ms)
            && self.with_archive(node, now_ms, |keys, set| keys.delete(set));
        self.gc_changes.fetch_add(is_deleted.into(), Ordering::Relaxed);
        is_deleted
    }

    fn with_archive<R>(
        &self,
        node: u32,
        now_ms: u64,
        act: impl FnOnce(&mut Keys<'_>, KeyRef<'_>) -> R,
    ) -> R {
        let name = [ARCHIVES, &node.to_be_bytes()].concat();
        let set = KeyRef::new(TOKENS, &name);
        act(&mut self.open_while_blocked(&[set], Mode::Exclusive, now_ms), set)
    }
}

fn encode(key: &KeyTombstones, state: &Key) -> Vec<u8> {
    let mut out = Encoder::new(Stamp::NEVER);
    out.varint(key.db.into());
    out.bytes(&key.name);
    out.key(state);
    out.finish()
}

fn decode(member: &[u8]) -> Result<((u16, Name), Key), Malformed> {
    let mut from = Decoder::new(member)?;
    let db = u16::try_from(from.varint()?).map_err(|_| Malformed("an unknown database"))?;
    Ok(((db, Name::from_slice(from.bytes()?)), from.key()?))
}
