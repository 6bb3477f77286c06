//! Copies a large collection straight to another key. A [`Value`](super::value_snapshot::Value) in
//! between would take several times its memory.
//!
//! In a cluster, RENAME sends every member again, in one batch. A record that only named both keys
//! would lose data: a peer with concurrent writes to the source could not rebuild the result, and
//! the writer may fail before it is asked. Moving the members in steps would leave half a key after
//! a crash.

use super::value_snapshot::{Copies, deadlines};
use crate::forms::Entry;
use crate::key::KeyRef;
use crate::scope::Notice;
use headcount_crdt::{Field, Kind, Score, StreamPart};

/// The number of members beyond which a collection is large.
const SMALL_MAX: usize = 10_000;

impl Copies<'_, '_> {
    /// As [`Copies::copy`]. Returns `None` if `from` is no large collection.
    pub(crate) fn copy_large(
        &mut self,
        from: KeyRef<'_>,
        to: KeyRef<'_>,
        notice: Notice,
    ) -> Option<()> {
        self.keys.purge_expired(from);
        let members =
            self.keys.entry(from).ok()??.state.members().filter(|it| it.len() > SMALL_MAX)?;
        let fill = match members.kind() {
            Kind::Set => Self::fill_set,
            Kind::Hash => Self::fill_hash,
            Kind::SortedSet => Self::fill_sorted_set,
            Kind::List => Self::fill_list,
            Kind::Stream => Self::fill_stream,
            _ => return None,
        };
        let now_ms = self.keys.now_ms;
        let expires_at_ms = self.keys.entry_touched(from).ok()??.deadline_ms(now_ms);
        // Both keys may be in one shard, so a placeholder replaces the source while it is read. The
        // removal comes first, because it may move and read other entries.
        self.keys.vacate(to);
        let source = self.replace_entry(from, Entry::empty(from.name))?;
        let filled = fill(self, to, notice, &source);
        self.replace_entry(from, source);
        if expires_at_ms.is_some() {
            self.keys.set_deadline(to, expires_at_ms);
        }
        filled
    }

    fn replace_entry(&mut self, key: KeyRef<'_>, entry: Entry) -> Option<Entry> {
        Some(std::mem::replace(self.keys.shard_mut(key).find_mut(key.hash, key.name)?, entry))
    }

    fn fill_set(&mut self, to: KeyRef<'_>, notice: Notice, source: &Entry) -> Option<()> {
        let members = source.members::<()>(self.keys.now_ms).ok()??;
        let deadline = deadlines(&members);
        self.keys.fill::<()>(to, notice, |set| {
            set.fill(members.iter().map(|name| (name, deadline(name))));
        })
    }

    fn fill_hash(&mut self, to: KeyRef<'_>, notice: Notice, source: &Entry) -> Option<()> {
        let members = source.members::<Field>(self.keys.now_ms).ok()??;
        let deadline = deadlines(&members);
        self.keys.fill::<Field>(to, notice, |hash| {
            hash.fill(members.fields().map(|(name, value)| (name, value, deadline(name))));
        })
    }

    fn fill_sorted_set(&mut self, to: KeyRef<'_>, notice: Notice, source: &Entry) -> Option<()> {
        let members = source.members::<Score>(self.keys.now_ms).ok()??;
        let deadline = deadlines(&members);
        self.keys.fill::<Score>(to, notice, |set| {
            let scores = members.range(0..members.len());
            set.fill(scores.map(|(name, score)| (name, score, deadline(name))));
        })
    }

    fn fill_list(&mut self, to: KeyRef<'_>, notice: Notice, source: &Entry) -> Option<()> {
        source.list(self.keys.now_ms).ok()?.map(|list| self.keys.put_list(to, notice, list.iter()))
    }

    fn fill_stream(&mut self, to: KeyRef<'_>, notice: Notice, source: &Entry) -> Option<()> {
        let members = source.members::<StreamPart>(self.keys.now_ms).ok()??;
        self.keys.fill::<StreamPart>(to, notice, |stream| {
            for (name, body, at_ms) in members.all().plain_parts() {
                stream.put_named(&name, &body, at_ms);
            }
        })
    }
}
