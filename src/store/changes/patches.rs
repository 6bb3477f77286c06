//! Merges patches of long strings, from peers and from the log.
//!
//! A patch applies only to an earlier string of its writer. If the key has neither that string nor
//! a later one, the patch has a causal gap, and the node pulls the whole key.
//!
//! A writer logs its patches later than the states that it merges meanwhile. In a replay, such a
//! state could replace the string before the patch arrives. So a writer of patches sends and logs
//! its whole string again after it has merged another state of the key.

use super::merge::{MergeOutcome, Readers};
use crate::forms::{StringChange, extend};
use crate::key::KeyRef;
use crate::table::{Cause, Change, EntrySummary, Keyspace, Shard};
use headcount_base::Tag;
use headcount_crdt::StringPatch;

impl Keyspace {
    /// Merges the patch of a peer.
    pub(super) fn merge_patch(
        &self,
        key: KeyRef<'_>,
        patch: &StringPatch<'_>,
        readers: Readers,
        now_ms: u64,
    ) -> MergeOutcome {
        let mut shard = self.shard(self.lock_of(key)).write();
        let Some(entry) = shard.find(key.hash, key.name) else { return MergeOutcome::GAP };
        // Writes that meet a deadline or a quorum need the repairs of a whole key.
        let is_usual = entry.is_lasting(now_ms) && readers != Readers::OfQuorum;
        let merged = is_usual.then(|| self.patch_in_place(&mut shard, key, patch, now_ms));
        merged.flatten().unwrap_or_else(|| {
            let known = shard.find(key.hash, key.name).map(|it| it.to_full_key(self.me()));
            if known.is_some_and(|it| patch.is_known_to(&it)) {
                MergeOutcome::USUAL
            } else {
                MergeOutcome::GAP
            }
        })
    }

    /// Merges a patch from the log, in a shard that the caller has locked. The string may have
    /// expired, and a later record may renew it.
    pub(super) fn load_patch(
        &self,
        shard: &mut Shard,
        key: KeyRef<'_>,
        patch: &StringPatch<'_>,
        now_ms: u64,
    ) -> MergeOutcome {
        if let Some(merged) = self.patch_in_place(shard, key, patch, now_ms) {
            return merged;
        }
        let Some(entry) = shard.find(key.hash, key.name) else { return MergeOutcome::GAP };
        let known = entry.to_full_key(self.me());
        match patch.patched(&known) {
            Some(patched) => self.merge_locked(shard, key, &patched, Readers::Possible, now_ms),
            None if patch.is_known_to(&known) => MergeOutcome::USUAL,
            None => MergeOutcome::GAP,
        }
    }

    /// Merges a patch into a string in a compact form. Returns `None` unless the patch applies to
    /// that string or is older than it.
    fn patch_in_place(
        &self,
        shard: &mut Shard,
        key: KeyRef<'_>,
        patch: &StringPatch<'_>,
        now_ms: u64,
    ) -> Option<MergeOutcome> {
        let position = shard.position(key.hash, key.name)?;
        let entry = shard.at_mut(position).filter(|entry| entry.state.only_string().is_some())?;
        let written = entry.plain(self.me()).map(|it| Tag::new(it.created, it.replica))?;
        if !patch.applies_to(written) {
            return (written >= patch.tag()).then_some(MergeOutcome::USUAL);
        }
        let before = Some(EntrySummary::of(entry));
        let apply = |text: &mut Vec<u8>| {
            let Some(len) = patch.len_after(text.len()) else {
                return (false, StringChange::Nothing);
            };
            extend(text, len);
            (patch.write_into(text), StringChange::All)
        };
        entry.edit_string(patch.stamp, false, apply).filter(|has_applied| *has_applied)?;
        let change = Change { cause: Cause::Merge { fingerprint: None }, before, is_seen: true };
        self.conclude(shard, (key, position), change, now_ms);
        Some(MergeOutcome { has_changed: true, ..MergeOutcome::USUAL })
    }
}
