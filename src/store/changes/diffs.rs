//! Sends and merges diffs, for long strings that several nodes write at once.
//!
//! Each sender's latest string is kept beside the key, so a diff applies whichever string has won.
//! The result is a whole state, which merges like any other. A node that lacks the copy has found a
//! causal gap, and pulls the key.

use super::merge::MergeOutcome;
use crate::key::KeyRef;
use crate::table::{Keyspace, SentBy, SentString};
use headcount_base::{Stamp, Tag};
use headcount_crdt::{DecodedState, Delta, Plain, StringDiff, StringPatch};

/// A shorter string is sent whole.
const DIFFED_MIN_BYTES: usize = 4 << 10;
/// A node begins no diffs that would take its copies beyond this size, or beyond this fraction of
/// the memory that `maxmemory` leaves.
const COPIES_MAX_BYTES: u64 = 128 << 20;
const FREE_MEMORY_DIVISOR: u64 = 4;

impl Keyspace {
    /// Passes the delta of a key to `sink`, as a diff if it is a long string that has a copy. A
    /// string gets a copy if it `is_contended`.
    #[inline]
    pub(super) fn diff_if_long(
        &self,
        (db, name): (u16, &[u8]),
        delta: &Delta<'_>,
        is_contended: bool,
        now_ms: u64,
        sink: impl FnOnce(&Delta<'_>),
    ) {
        let diff = match delta {
            Delta::Plain(plain @ Plain { base: Some(string), counted: None, .. })
                if string.len() >= DIFFED_MIN_BYTES && self.history.has_upgraded_peers() =>
            {
                self.diff(KeyRef::new(db, name), plain, is_contended, now_ms)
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
        is_contended: bool,
        now_ms: u64,
    ) -> Option<StringDiff<'p>> {
        let (string, by) = (plain.base?, SentBy { lock: self.lock_of(key), sender: self.me() });
        let earlier = self.sent_strings.take(by, key.name);
        let free_bytes = self.memory.get().map_or(u64::MAX, |it| it.free_bytes());
        // Each of the other writers needs about as much again.
        let needed_bytes = (self.sent_strings.bytes() + 3 * string.len()) as u64;
        let fits = needed_bytes <= COPIES_MAX_BYTES.min(free_bytes / FREE_MEMORY_DIVISOR);
        let sent = (fits && (is_contended || earlier.is_some())).then(|| self.stamp(now_ms))?;
        let new = || is_contended.then(|| SentString { opened: sent, ..SentString::default() });
        let mut copy = earlier.filter(|it| it.lasts_until(sent)).or_else(new)?;

        let parts = StringDiff::parts_between(&copy.bytes, string);
        let diff = StringDiff {
            id: plain.id,
            deadline: plain.deadline,
            written: Tag::new(plain.created, plain.replica),
            len: string.len(),
            patch: StringPatch { replica: by.sender, from: copy.sent, stamp: sent, parts },
        };
        diff.apply(&mut copy.bytes)?;
        self.sent_strings.put(by, key.name, SentString { sent, used_ms: now_ms, ..copy });
        Some(diff)
    }

    /// Applies a diff to its sender's copy, and passes the resulting state to `merge`.
    pub(super) fn merge_diff(
        &self,
        key: KeyRef<'_>,
        diff: &StringDiff<'_>,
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
        self.sent_strings.put(by, key.name, SentString { sent, used_ms: now_ms, ..copy });
        merged
    }
}
