//! Reads the ends and the length of a stream, whatever its layout.

use super::{EntryId, Ledger, NodeLedger, PartKind, PartName, StreamPart};
use crate::MembersView;
use either::{Left, Right};
use headcount_base::Replica;

impl MembersView<'_, StreamPart> {
    /// The highest id that any entry has had.
    pub fn last_id(&self) -> EntryId {
        match self.either() {
            Right(full) => full.last_id(),
            Left(packed) => {
                let of_part = |name: &[u8]| match PartName::of(name)? {
                    PartName::Entry(id) => Some(id),
                    PartName::Ledger { .. } => {
                        Some(Ledger::of_body(packed.get(name)?.body()).ok()?.last)
                    }
                    _ => None,
                };
                packed.iter().filter_map(of_part).max().unwrap_or_default()
            }
        }
    }

    /// Whether any replica keeps a count, in its ledger, of the entries that it adds.
    pub fn has_counting_writers(&self) -> bool {
        match self.either() {
            Right(full) => full.presumed_counting_writers().next().is_some(),
            Left(packed) => {
                let names =
                    packed.iter().filter(|it| it.first() == Some(&(PartKind::Ledger as u8)));
                let parts = names.filter_map(|name| packed.get(name));
                parts.filter_map(|it| NodeLedger::of_body(it.body()).ok()).any(|it| it.added > 0)
            }
        }
    }

    /// Number of entries that were added by replicas which keep such a count in their ledgers.
    pub fn length_of_counting(&self) -> u64 {
        if !self.has_counting_writers() {
            return 0;
        }
        let length_of = |writer: Replica| self.all().length_of(writer);
        self.all().presumed_counting_writers().map(length_of).sum()
    }

    /// Number of entries.
    pub fn length(&self) -> usize {
        match self.either() {
            Right(full) => full.length(),
            Left(packed) => {
                let is_entry = |name: &&[u8]| name.first() == Some(&(PartKind::Entry as u8));
                packed.iter().filter(is_entry).count()
            }
        }
    }

    /// Whether entries have arrived before earlier ones of their writers.
    pub fn has_gaps(&self) -> bool {
        self.either().right().is_some_and(|all| all.has_gaps())
    }
}
