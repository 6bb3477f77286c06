//! What recording and ONCE do around a merge.

use super::merge::MergeOutcome;
use crate::forms::Entry;
use crate::key::{KeyRef, may_have_tokens};
use crate::table::{BeforeMerge, Keyspace, Shard};
use headcount_crdt::{DecodedState, Key, MembersDelta};

/// What has to be remembered from before a merge into an entry, until [`MergeHooks::finish`].
pub(super) struct MergeHooks<'a>(Option<Box<BeforeMerge<'a>>>);

impl MergeHooks<'_> {
    /// Tells the recorder which members the merge has changed.
    #[inline]
    pub(super) fn finish(self, entry: &Entry, merged: &MergeOutcome, now_ms: u64) {
        match self.0 {
            Some(before) if merged.revived || merged.has_ended => before.noted.note_whole(),
            Some(before) if merged.has_changed => before.note_changes(entry, now_ms),
            _ => {}
        }
    }
}

/// Whether a delta has tokens, which only the merge of a whole key indexes.
#[inline]
pub(super) fn has_tokens(key: KeyRef<'_>, delta: &MembersDelta<'_>) -> bool {
    may_have_tokens(key.db, key.name) || delta.has_tokens()
}

impl Keyspace {
    /// Precedes the merge of a state whose members `names` visits.
    #[inline]
    pub(super) fn begin_merge<'a>(
        &'a self,
        entry: &Entry,
        key: &KeyRef<'a>,
        names: impl FnOnce(&mut dyn FnMut(&'a [u8])),
        now_ms: u64,
    ) -> MergeHooks<'a> {
        let noted = self.recording.noted(key);
        MergeHooks(noted.map(|it| Box::new(it.before_merge(entry, names, now_ms))))
    }

    /// As [`Keyspace::begin_merge`]. Of the common shapes, only a collection changes members.
    #[inline]
    pub(super) fn begin_merge_in_place<'a>(
        &'a self,
        entry: &Entry,
        key: &KeyRef<'a>,
        theirs: &'a DecodedState<'_>,
        now_ms: u64,
    ) -> MergeHooks<'a> {
        let DecodedState::Members(.., delta) = theirs else { return MergeHooks(None) };
        self.begin_merge(entry, key, |visit| delta.for_each_name(visit), now_ms)
    }

    /// Precedes the merge of a whole key, which may be the set of repeated commands.
    pub(super) fn before_merge_of_key(&self, key: KeyRef<'_>, theirs: &Key) {
        self.tokens().note_merged_repeats(key, theirs);
    }

    /// Follows a merge, while its shard is still locked: cancels the increments that it has shown
    /// to be repeated. `names` visits the members of the merged state.
    #[inline]
    pub(super) fn after_merge<'n>(
        &self,
        shard: &mut Shard,
        key: KeyRef<'_>,
        names: impl FnOnce(&mut dyn FnMut(&'n [u8])),
        now_ms: u64,
    ) {
        if self.once.repeats.has_keys() {
            self.canceller().cancel_in_parts(
                shard,
                key,
                &self.once.repeats.parts_among(key, names),
                now_ms,
            );
        }
    }
}
