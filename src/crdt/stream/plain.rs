//! The plain form of a stream: the state that a single Redis server would have. It consists of the
//! same parts, but has only one ledger and no progress parts of nodes.

use super::{Delivered, EntryId, GroupProgress, PartKind, PartName, Stream};

/// A part of a plain stream: its name, its contents and its deadline.
pub type PlainPart = (Vec<u8>, Vec<u8>, Option<u64>);

impl Stream {
    /// The parts of the plain form, ordered by name.
    pub fn plain_parts(&self) -> impl Iterator<Item = PlainPart> {
        let ledger = PartName::Ledger { node: 0 };
        let is_kept = |name: &&[u8]| {
            let kinds = [PartKind::Entry, PartKind::Ledger];
            kinds.iter().all(|kind| name.first() != Some(&(*kind as u8)))
        };
        let entries = self.entries_in(EntryId::MIN..=EntryId::MAX).map(|entry| {
            let name = PartName::Entry(entry.id()).encoded();
            (name.to_vec(), entry.part().body().to_vec(), None)
        });
        let ledger = (ledger.to_name().to_vec(), self.plain_part(ledger).unwrap_or_default(), None);
        let others = self.other_names().into_iter().filter(is_kept);
        let others = others.filter_map(|name| {
            let body = self.plain_part(PartName::of(name)?)?;
            Some((name.to_vec(), body, self.deadline_ms(name).flatten()))
        });
        // A part whose writes are all removed has no contents.
        entries.chain([ledger]).chain(others).filter(|(_, body, _)| !body.is_empty())
    }

    /// The contents of a part in the plain form, or `None` if that form has no such part.
    pub fn plain_part(&self, name: PartName<'_>) -> Option<Vec<u8>> {
        match name {
            PartName::Ledger { node: 0 } => Some(self.ledger().to_body()),
            PartName::Ledger { .. } | PartName::Progress { .. } => None,
            PartName::Group { group } => {
                let group = self.group(group)?;
                let (last, read) = (group.progress.delivered.last(), group.entries_read());
                // An undelivered entry that arrived late may have a lower id than delivered ones.
                // The group is set back before it, because delivering entries twice is better than
                // missing one.
                let next =
                    group.undelivered().next().map(|entry| entry.id()).filter(|id| *id < last);
                let floor = next.and_then(EntryId::previous);
                let read = read.filter(|_| floor.is_none());
                Some(GroupProgress::after(floor.unwrap_or(last), read).to_body())
            }
            name => Some(self.find_part(name)?.body().to_vec()),
        }
    }
}

impl GroupProgress {
    /// The progress of a consumer group that continues after the entry `last`.
    pub fn after(last: EntryId, read: Option<u64>) -> GroupProgress {
        let delivered = Delivered { floor: last, ..Delivered::default() };
        GroupProgress { delivered, read, ..GroupProgress::default() }
    }
}
