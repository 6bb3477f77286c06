//! The archives of tombstones that members keep for removed nodes. See "Archived tombstones" in
//! docs/design/replication.md.
//!
//! An archive is a set in a hidden database, so it is replicated, stored and fetched like any key.
//! Each of its members encodes a database, the name of a key, and a state with tombstones.

use super::Missing;
use crate::key::{ARCHIVES, KeyRef, TOKENS};
use crate::scope::{Keys, Mode};
use crate::table::{Keyspace, decode_archived};
use headcount_base::Name;
use headcount_crdt::{Key, MemberDeadline, Tombstones};
use std::collections::{BTreeMap, BTreeSet};

/// How long a tombstone stays in the archive of a node that does not return (30 days).
const KEPT_MS: u64 = 30 * 24 * 3_600_000;
/// Number of tombstones that are written to archives in one step.
const STEP: usize = 500;

/// The archives of all removed nodes. The caller blocks scripts, and holds no shard.
#[derive(Clone, Copy)]
pub struct Archives<'k> {
    pub(super) keyspace: &'k Keyspace,
}

impl Archives<'_> {
    /// Writes some of the waiting tombstones to their archives, and returns whether any are left.
    pub fn write(self, now_ms: u64) -> bool {
        self.keyspace.archiving.write_some(STEP, |node, member| {
            self.with_archive(node, now_ms, |keys, set| {
                if matches!(keys.members::<()>(set), Ok(Some(all)) if all.contains(&member)) {
                    return;
                }
                _ = keys.edit_set(set, Missing::Create, |all| {
                    // The removed node may run a release that cannot read stamped deadlines.
                    all.write.stamps_deadlines = false;
                    all.insert(&member, MemberDeadline::Set(Some(now_ms + KEPT_MS)))
                });
                self.keyspace.gc.count_changes(1);
            });
        })
    }

    /// Returns the tombstones of the `wanted` keys that were archived for this node.
    pub fn read(self, wanted: &BTreeSet<(u16, Name)>, now_ms: u64) -> BTreeMap<(u16, Name), Key> {
        let mut archived: BTreeMap<_, Key> = BTreeMap::new();
        self.with_archive(self.keyspace.me().node, now_ms, |keys, set| {
            let Ok(Some(all)) = keys.members::<()>(set) else { return };
            let decoded = all.iter().filter_map(|member| decode_archived(member).ok());
            for (key, state) in decoded.filter(|(key, _)| wanted.contains(key)) {
                archived.entry(key).or_default().merge(&state, Tombstones::KEEP);
            }
        });
        archived
    }

    /// Whether tombstones were archived for a node.
    pub fn contains(self, node: u32, now_ms: u64) -> bool {
        // Opening the key would create the database.
        !self.keyspace.shards_in_use(TOKENS).is_empty()
            && self.with_archive(node, now_ms, |keys, set| {
                matches!(keys.members::<()>(set), Ok(Some(_)))
            })
    }

    /// Deletes the archive of a node on all nodes, and returns whether there was one.
    pub fn delete(self, node: u32, now_ms: u64) -> bool {
        let is_deleted = self.contains(node, now_ms)
            && self.with_archive(node, now_ms, |keys, set| keys.delete(set));
        self.keyspace.gc.count_changes(is_deleted.into());
        is_deleted
    }

    fn with_archive<R>(
        self,
        node: u32,
        now_ms: u64,
        act: impl FnOnce(&mut Keys<'_>, KeyRef<'_>) -> R,
    ) -> R {
        let name = [ARCHIVES, &node.to_be_bytes()].concat();
        let set = KeyRef::new(TOKENS, &name);
        act(&mut self.keyspace.open_while_blocked(&[set], Mode::Exclusive, now_ms), set)
    }
}
