//! The members of a set, hash or sorted set by name, and which of them a merge has changed.

use super::recording::NotedKey;
use crate::forms::{Entry, StoredType};
use headcount_base::is_planted;
use headcount_crdt::{Field, Kind, MembersView, Score};
use smallvec::SmallVec;

/// The visible members of a key whose type has events. It has a part for each generation, because
/// joining those would take time for each member.
#[derive(Default)]
pub(crate) struct Present<'a>(SmallVec<Part<'a>, 1>);

enum Part<'a> {
    Set(MembersView<'a, ()>),
    Hash(MembersView<'a, Field>),
    Sorted(MembersView<'a, Score>),
}

/// Evaluates an expression with the view in a [`Part`].
macro_rules! with_view {
    ($part:expr, $view:ident => $result:expr) => {
        match $part {
            Part::Set($view) => $result,
            Part::Hash($view) => $result,
            Part::Sorted($view) => $result,
        }
    };
}

impl<'a> Present<'a> {
    /// The members of an entry whose expired data has been purged.
    pub(crate) fn of(entry: &'a Entry, now_ms: u64) -> Present<'a> {
        match entry.kind(now_ms) {
            Some(Kind::Set) => Present::of_type(entry, now_ms, Part::Set),
            Some(Kind::Hash) => Present::of_type(entry, now_ms, Part::Hash),
            Some(Kind::SortedSet) => Present::of_type(entry, now_ms, Part::Sorted),
            _ => Present::default(),
        }
    }

    fn of_type<V: StoredType>(
        entry: &'a Entry,
        now_ms: u64,
        part: impl Fn(MembersView<'a, V>) -> Part<'a>,
    ) -> Present<'a> {
        if let Some(members) = V::of(&entry.state) {
            return Present(SmallVec::from([part(MembersView::of(members))]));
        }
        let parts = entry.key().into_iter().flat_map(|key| key.members(now_ms));
        Present(parts.map(|members| part(MembersView::One(members))).collect())
    }

    pub(crate) fn contains(&self, member: &[u8]) -> bool {
        self.copies_of(member) > 0
    }

    /// Number of parts that have a member.
    fn copies_of(&self, member: &[u8]) -> usize {
        self.0.iter().filter(|part| with_view!(part, view => view.contains(member))).count()
    }

    fn copies(&self) -> usize {
        self.0.iter().map(|part| with_view!(part, view => view.len())).sum()
    }

    /// As [`MembersView::scan`]. All parts have the same order, so they share the cursor.
    pub(crate) fn scan(&self, cursor: u64, count: usize) -> (u64, Vec<&[u8]>) {
        let pages = self.0.iter().map(|part| with_view!(part, view => view.scan(cursor, count)));
        let (cursors, pages): (Vec<u64>, Vec<_>) = pages.unzip();
        (cursors.into_iter().filter(|next| *next != 0).min().unwrap_or(0), pages.concat())
    }
}

/// What a key had before a merge, of the members that the merged state names.
pub(crate) struct BeforeMerge<'a> {
    pub(crate) noted: NotedKey<'a>,
    kind: Option<Kind>,
    copies: usize,
    named: SmallVec<(&'a [u8], usize), 4>,
}

impl<'a> NotedKey<'a> {
    /// Looks up the members that `names` visits, before they are merged into the key's entry.
    pub(crate) fn before_merge(
        self,
        entry: &Entry,
        names: impl FnOnce(&mut dyn FnMut(&'a [u8])),
        now_ms: u64,
    ) -> BeforeMerge<'a> {
        let (present, mut named) = (Present::of(entry, now_ms), SmallVec::new());
        if self.has_events {
            names(&mut |name| named.push((name, present.copies_of(name))));
        }
        BeforeMerge { noted: self, kind: entry.kind(now_ms), copies: present.copies(), named }
    }
}

impl BeforeMerge<'_> {
    /// Notes what the merge has changed. Only named members can have been added, so the size tells
    /// whether any others were removed.
    pub(crate) fn note_changes(&self, entry: &Entry, now_ms: u64) {
        let (noted, present, kind) = (self.noted, Present::of(entry, now_ms), entry.kind(now_ms));
        if noted.is_seen && is_planted!(EventsNotComparedAgain) {
            return;
        }
        let is_replaced = self.kind.zip(kind).is_some_and(|(old, new)| old != new);
        if is_replaced || present.0.is_empty() && kind.is_some_and(|kind| kind != Kind::String) {
            return noted.note_whole();
        }
        let are_known = self.named.iter().all(|(_, copies)| *copies == 1);
        if are_known && !noted.is_seen && present.0.len() == 1 && present.copies() == self.copies {
            return;
        }
        let mut expected = self.copies;
        for (name, before) in &self.named {
            let after = present.copies_of(name);
            expected = expected.wrapping_add(after).wrapping_sub(*before);
            if after != *before || noted.is_seen {
                noted.note_member(name);
            }
        }
        if present.copies() != expected {
            noted.note_whole();
        }
    }
}
