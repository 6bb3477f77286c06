//! What recording and the claims of a primary do around a command's write.

use super::author::{Author, Notice};
use super::keys::Keys;
use crate::forms::Entry;
use crate::key::KeyRef;
use crate::table::{Keyspace, NotedKey, Recording, RemovalProver};
use headcount_crdt::Kind;

/// What has to be remembered from before a write, until [`WriteHooks::finish`]: the key if the
/// recorder is notified of it, and whether it had members.
pub(super) struct WriteHooks<'a>(Option<(NotedKey<'a>, bool)>);

impl<'a> WriteHooks<'a> {
    #[inline]
    pub(super) fn begin(
        keyspace: &'a Keyspace,
        key: &KeyRef<'a>,
        entry: &Entry,
        (author, notice): (Author, Notice),
        now_ms: u64,
    ) -> WriteHooks<'a> {
        let noted = if notice.members { noted(&keyspace.recording, key, author) } else { None };
        WriteHooks(noted.map(|noted| (noted, entry.has_members(now_ms))))
    }

    #[inline]
    pub(super) fn finish(self, entry: &Entry, has_changed: bool, now_ms: u64) {
        if let Some((noted, had_members)) = self.0
            && has_changed
            && (had_members || entry.has_members(now_ms))
        {
            noted.note_whole();
        }
    }
}

/// Tells the recorder which members an edit of a collection adds and removes.
#[derive(Clone, Copy)]
pub(crate) struct MemberHooks<'a> {
    recording: &'a Recording,
    key: &'a KeyRef<'a>,
    author: Author,
}

impl<'a> MemberHooks<'a> {
    /// Returns `None` if the recorder needs more than names: of other types, and of the hash
    /// `hc:seen`, whose values matter too.
    #[inline]
    pub(crate) fn of(
        keyspace: &'a Keyspace,
        (key, kind): (&'a KeyRef<'a>, Kind),
        author: Author,
    ) -> Option<MemberHooks<'a>> {
        let has_names = match kind {
            Kind::Hash => !key.name.starts_with(b"hc:"),
            kind => matches!(kind, Kind::Set | Kind::SortedSet),
        };
        has_names.then_some(MemberHooks { recording: &keyspace.recording, key, author })
    }

    /// Notes that a member has come or gone. `has_uncovered` tells whether a value of another type
    /// has become visible.
    #[inline]
    pub(crate) fn note(self, member: &[u8], has_uncovered: impl FnOnce() -> bool) {
        if let Some(noted) = noted(self.recording, self.key, self.author) {
            noted.note_member(member);
            if has_uncovered() {
                noted.note_whole();
            }
        }
    }

    /// Whether peers may get an increment without the counts of other replicas. A hash and its
    /// history have to agree on that (H1).
    #[inline]
    pub(crate) fn sends_counts_alone(self) -> bool {
        !self.recording.has_history(self.key.name) && !crate::key::is_hidden(self.key.db)
    }
}

/// The recorder is not notified of its own writes.
#[inline(always)]
fn noted<'a>(recording: &'a Recording, key: &KeyRef<'a>, author: Author) -> Option<NotedKey<'a>> {
    recording.noted(key).filter(|_| author.client != Author::RECORDER.client)
}

impl Keys<'_> {
    /// Tells the recorder of an entry that is inserted or removed as a whole.
    #[inline(always)]
    pub(super) fn note_all_members(&self, key: &KeyRef<'_>, entry: &Entry) {
        if let Some(noted) = noted(&self.keyspace.recording, key, self.author)
            && entry.kind(self.now_ms) != Some(Kind::String)
        {
            noted.note_whole();
        }
    }

    /// Precedes the deletion of a key.
    pub(super) fn before_deletion(&mut self, key: KeyRef<'_>) {
        if key.name.starts_with(b"hc:") {
            // Earlier increments must not outlast a history that is deleted or replaced.
            let lock = self.keyspace.lock_of(key);
            self.history().write_sums(lock);
        }
        if let Some(prover) = RemovalProver::of(self.keyspace, &key)
            && !self.needs_no_tombstones()
            && matches!(self.kind(key), Ok(Some(Kind::List | Kind::SortedSet)))
        {
            prover.note(None, self.now_ms);
        }
    }
}
