//! Reads the entries, the ends and the length of a stream, whatever its layout.

use super::ledger_parts::LedgerParts;
use super::{EntryFields, EntryId, Ledger, NodeLedger, PartKind, PartName, StreamPart};
use crate::{Member, MembersView};
use either::{Left, Right};
use headcount_base::Replica;
use std::ops::RangeInclusive;

impl MembersView<'_, StreamPart> {
    /// The entries within a range of ids, from either end.
    pub fn entries_in(
        &self,
        ids: RangeInclusive<EntryId>,
    ) -> impl DoubleEndedIterator<Item = EntryFields<'_>> + Clone {
        let packed = match self.either() {
            Right(full) => return Right(full.entries_in(ids).map(|entry| entry.fields())),
            Left(packed) => packed,
        };
        let mut entries = Vec::with_capacity(packed.len());
        entries.extend(packed.values().filter_map(|(name, value)| match PartName::of(name)? {
            PartName::Entry(id) if ids.contains(&id) => {
                Some(EntryFields::of_body(id, StreamPart::packed_body(value)))
            }
            _ => None,
        }));
        entries.sort_unstable_by_key(|entry| entry.id);
        Left(entries.into_iter())
    }

    /// Whether any entry is known to have arrived later than one with a higher id.
    pub fn has_late(&self) -> bool {
        self.either().right().is_some_and(|all| all.index().has_late())
    }

    /// The highest id that any entry has had.
    pub fn last_id(&self) -> EntryId {
        match self.either() {
            Right(full) => full.last_id(),
            Left(packed) => {
                let ids = packed.values().filter_map(|(name, value)| match PartName::of(name)? {
                    PartName::Entry(id) => Some(id),
                    PartName::Ledger { .. } => {
                        Some(Ledger::of_body(StreamPart::packed_body(value)).ok()?.last)
                    }
                    _ => None,
                });
                ids.max().unwrap_or_default()
            }
        }
    }

    /// The ledger with which the replica `me` continues its node's part.
    pub fn ledger_of(&self, me: Replica) -> NodeLedger {
        match self.either() {
            Right(full) => full.ledger_parts().continued_by(me),
            Left(packed) => {
                let mut parts = LedgerParts::default();
                if let Some(part) = packed.get(&PartName::Ledger { node: me.node }.encoded()) {
                    parts.put(me.node, Member::written(part.tag(), part));
                }
                parts.continued_by(me)
            }
        }
    }

    /// Whether any replica keeps a count, in its ledger, of the entries that it adds.
    pub fn has_counting_writers(&self) -> bool {
        match self.either() {
            Right(full) => full.presumed_counting_writers().next().is_some(),
            Left(packed) => {
                let is_ledger = |name: &[u8]| name.first() == Some(&(PartKind::Ledger as u8));
                let parts = packed.values().filter(|(name, _)| is_ledger(name));
                let bodies = parts.map(|(_, value)| StreamPart::packed_body(value));
                bodies.filter_map(|it| NodeLedger::of_body(it).ok()).any(|it| it.added > 0)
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
