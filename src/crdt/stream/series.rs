//! The parts of a stream that are stored outside the table of members: those that XADD writes.

use super::ledger_parts::LedgerParts;
use super::{EntryId, PartKind, PartName, StreamEntries, StreamOrder, StreamPart};
use crate::{Member, ReplicaMap, Series};
use headcount_base::{Name, Replica, Stamp};

/// The live entries and ledgers of a stream.
#[derive(Clone, Debug, Default)]
pub struct StreamSeries {
    pub(super) entries: StreamEntries,
    pub(super) ledgers: LedgerParts,
}

/// The decoded name of a part that belongs in the series.
#[derive(Clone, Copy)]
enum SeriesName {
    Entry(EntryId),
    Ledger { node: u32 },
}

impl SeriesName {
    #[inline]
    fn of(name: &[u8]) -> Option<SeriesName> {
        match name.split_first()? {
            (kind, id) if *kind == PartKind::Entry as u8 && id.len() == EntryId::BYTES => {
                Some(SeriesName::Entry(EntryId::of_bytes(id)))
            }
            (kind, node) if *kind == PartKind::Ledger as u8 => {
                Some(SeriesName::Ledger { node: u32::from_be_bytes(node.try_into().ok()?) })
            }
            _ => None,
        }
    }
}

impl Series<StreamPart> for StreamSeries {
    #[inline]
    fn takes(name: &[u8]) -> bool {
        SeriesName::of(name).is_some()
    }

    #[inline]
    fn len(&self) -> usize {
        self.entries.len() + self.ledgers.len()
    }

    fn contains(&self, name: &[u8]) -> bool {
        SeriesName::of(name).is_some_and(|name| match name {
            SeriesName::Entry(id) => self.entries.find(id).is_some(),
            SeriesName::Ledger { node } => self.ledgers.nodes().any(|known| known == node),
        })
    }

    fn get(&self, name: &[u8]) -> Option<Member<StreamPart>> {
        match SeriesName::of(name)? {
            SeriesName::Entry(id) => Some(self.entries.find(id)?.member()),
            SeriesName::Ledger { node } => self.ledgers.get(node),
        }
    }

    fn put(&mut self, name: &[u8], member: Member<StreamPart>) {
        match SeriesName::of(name) {
            Some(SeriesName::Entry(id)) => self.entries.put(id, member),
            Some(SeriesName::Ledger { node }) => self.ledgers.put(node, member),
            None => {}
        }
    }

    fn put_later(
        &mut self,
        name: &[u8],
        member: &Member<StreamPart>,
        replaced: impl FnOnce(&Member<StreamPart>),
    ) -> bool {
        match SeriesName::of(name).zip(member.only_write()) {
            Some((SeriesName::Entry(id), (tag, body))) => self.entries.put_new(id, tag, body),
            Some((SeriesName::Ledger { node }, (tag, body))) => {
                self.ledgers.only_write_mut(node).is_some_and(|known| {
                    let is_later = known.tag.replica == tag.replica && known.tag < tag;
                    if is_later {
                        replaced(&known.member());
                        known.rewrite(tag, body);
                    }
                    is_later
                })
            }
            None => false,
        }
    }

    fn remove(&mut self, name: &[u8]) {
        match SeriesName::of(name) {
            Some(SeriesName::Entry(id)) => self.entries.remove(id),
            Some(SeriesName::Ledger { node }) => self.ledgers.remove(node),
            None => {}
        }
    }

    fn iter_from(&self, name: &[u8]) -> impl Iterator<Item = (Name, Member<StreamPart>)> {
        let (first_id, first_node) = match SeriesName::of(name) {
            Some(SeriesName::Entry(id)) => (Some(id), 0),
            Some(SeriesName::Ledger { node }) => (None, node),
            None => (Some(EntryId::MIN), 0),
        };
        let entries = first_id.into_iter().flat_map(|id| self.entries.range(id..=EntryId::MAX));
        let entries = entries.map(|entry| (PartName::Entry(entry.id()).to_name(), entry.member()));
        let nodes = self.ledgers.nodes().filter(move |node| *node >= first_node);
        entries.chain(nodes.filter_map(|node| {
            Some((PartName::Ledger { node }.to_name(), self.ledgers.get(node)?))
        }))
    }

    fn partly_reset(&self) -> Vec<Name> {
        let entries = self.entries.out_of_line().map(|id| PartName::Entry(id).to_name());
        entries.chain(self.long_lived()).collect()
    }

    fn long_lived(&self) -> Vec<Name> {
        self.ledgers.nodes().map(|node| PartName::Ledger { node }.to_name()).collect()
    }

    fn drop_covered(&mut self, index: &mut StreamOrder, vector: &ReplicaMap<Stamp>) -> bool {
        let has_dropped = self.entries.drop_covered(vector);
        if has_dropped {
            index.count_again(&self.entries);
        }
        has_dropped
    }

    /// An entry that survives its node without its token would be added again by a retry.
    fn companions(&self, index: &StreamOrder) -> Vec<Name> {
        let Some((first, last)) = self.entries.first().zip(self.entries.top()) else {
            return Vec::new();
        };
        index.tokens().parts_for(first..=last, |id| self.entries.find(id).is_some())
    }

    fn drop_writers(&mut self, index: &mut StreamOrder, is_gone: &dyn Fn(Replica) -> bool) {
        index.drop_writers(is_gone);
        self.entries.drop_unused_writers();
    }

    #[inline]
    fn load(&self) {
        self.entries.load();
        self.ledgers.load();
    }

    fn heap_bytes(&self) -> usize {
        self.entries.heap_bytes() + self.ledgers.heap_bytes()
    }
}
