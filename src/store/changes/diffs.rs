//! Sends and merges diffs, for long strings that several nodes write at once.
//!
//! Each sender's latest string is kept beside the key, so a diff applies whichever string has won.
//! The result is a whole state, which merges like any other. A node that lacks the copy has found a
//! causal gap, and pulls the key. Its replay may have that copy, and apply the diff. So the node
//! treats its own patches as if it had merged the string (see `patches`).

use super::merge::{MergeOutcome, Readers};
use crate::forms::ChangedParts;
use crate::key::KeyRef;
use crate::table::{Keyspace, SentBy, SentString};
use headcount_base::{Stamp, Tag};
use headcount_crdt::{DecodedState, Delta, Plain, StringDiff, StringPatch};

/// A shorter string is sent whole.
const DIFFED_MIN_BYTES: usize = 4 << 10;
/// A node keeps no string that would take its copies beyond this size, or beyond this fraction of
/// the memory that `maxmemory` leaves.
const COPIES_MAX_BYTES: u64 = 128 << 20;
const FREE_MEMORY_DIVISOR: u64 = 4;

/// What an entry knows about the latest edits of its string.
pub(super) struct StringEdits {
    /// Whether another node edits the string too, so that it gets a copy.
    pub(super) is_contended: bool,
    /// The changes since the last drain, if this node has made all of them.
    pub(super) parts: Option<Box<ChangedParts>>,
}

impl Keyspace {
    /// Passes the delta of a key to `sink`, as a diff if it is a long string with a copy.
    #[inline]
    pub(super) fn diff_if_long(
        &self,
        (db, name): (u16, &[u8]),
        delta: &Delta<'_>,
        edits: StringEdits,
        now_ms: u64,
        sink: impl FnOnce(&Delta<'_>),
    ) {
        let diff = match delta {
            Delta::Plain(plain @ Plain { base: Some(string), counted: None, .. })
                if string.len() >= DIFFED_MIN_BYTES && self.history.has_upgraded_peers() =>
            {
                self.diff(KeyRef::new(db, name), plain, edits, now_ms)
            }
            _ => None,
        };
        match diff {
            Some(diff) => sink(&Delta::Diff(&diff)),
            None => sink(delta),
        }
    }

    /// Encodes a string against this node's copy, and brings the copy up to date.
    fn diff<'p>(
        &self,
        key: KeyRef<'_>,
        plain: &Plain<'p>,
        StringEdits { is_contended, parts }: StringEdits,
        now_ms: u64,
    ) -> Option<StringDiff<'p>> {
        let (string, by) = (plain.base?, SentBy { lock: self.lock_of(key), sender: self.me() });
        let earlier = self.sent_strings.take(by, key.name);
        (is_contended || earlier.is_some()).then_some(())?;
        // Each of the other writers needs about as much again.
        let sent = self.has_room_for_copy(3 * string.len()).then(|| self.stamp(now_ms))?;
        let new = || is_contended.then(|| SentString { opened: sent, ..SentString::default() });
        let mut copy = earlier.filter(|it| it.lasts_until(sent)).or_else(new)?;

        let parts = parts.filter(|_| plain.replica == by.sender);
        let since_copy = parts.filter(|it| copy.written == Tag::new(it.from, by.sender));
        let parts = since_copy.and_then(|it| it.into_parts(string));
        let parts = parts.unwrap_or_else(|| StringDiff::parts_between(&copy.bytes, string));
        let written = Tag::new(plain.created, plain.replica);
        let diff = StringDiff {
            id: plain.id,
            deadline: plain.deadline,
            written,
            len: string.len(),
            patch: StringPatch { replica: by.sender, from: copy.sent, stamp: sent, parts },
        };
        diff.apply(&mut copy.bytes)?;
        self.sent_strings.put(by, key.name, SentString { written, sent, used_ms: now_ms, ..copy });
        Some(diff)
    }

    fn has_room_for_copy(&self, bytes: usize) -> bool {
        let free_bytes = self.memory.get().map_or(u64::MAX, |it| it.free_bytes());
        let needed_bytes = self.sent_strings.bytes().saturating_add(bytes) as u64;
        needed_bytes <= COPIES_MAX_BYTES.min(free_bytes / FREE_MEMORY_DIVISOR)
    }

    /// Merges the diff of a peer.
    pub(super) fn merge_diff(
        &self,
        key: KeyRef<'_>,
        diff: &StringDiff<'_>,
        readers: Readers,
        now_ms: u64,
    ) -> MergeOutcome {
        let merge = |state: &DecodedState<'_>| self.merge_state(key, state, readers, now_ms);
        let merged = self.apply_diff(key, diff, self.has_room_for_copy(diff.len), now_ms, merge);
        if !merged.whole {
            let mut shard = self.shard(self.lock_of(key)).write();
            let entry = shard.find_mut(key.hash, key.name);
            if entry.is_some_and(|it| it.note_missed_string(diff.written.stamp)) {
                self.mark_merged(&mut shard, key);
            }
        }
        merged
    }

    /// Applies a diff to its sender's copy, and passes the resulting state to `merge`. The copy is
    /// dropped unless it `is_kept`.
    pub(super) fn apply_diff(
        &self,
        key: KeyRef<'_>,
        diff: &StringDiff<'_>,
        is_kept: bool,
        now_ms: u64,
        merge: impl FnOnce(&DecodedState<'_>) -> MergeOutcome,
    ) -> MergeOutcome {
        let StringPatch { replica: sender, from, stamp: sent, .. } = diff.patch;
        let by = SentBy { lock: self.lock_of(key), sender };
        let mut copy = match self.sent_strings.take(by, key.name) {
            // A replay may meet a diff again.
            Some(copy) if (copy.opened..=copy.sent).contains(&sent) => {
                self.sent_strings.put(by, key.name, copy);
                return MergeOutcome::USUAL;
            }
            _ if from == Stamp::NEVER => SentString { opened: sent, ..SentString::default() },
            Some(copy) if copy.sent == from => copy,
            _ => return MergeOutcome::GAP,
        };
        let Some(state) = diff.apply(&mut copy.bytes) else { return MergeOutcome::GAP };
        let merged = merge(&DecodedState::Plain(state));
        if is_kept {
            let copy = SentString { written: diff.written, sent, used_ms: now_ms, ..copy };
            self.sent_strings.put(by, key.name, copy);
        }
        merged
    }
}
