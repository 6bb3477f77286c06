//! The names of a stream's parts. They sort by kind, and entries by their ids.

use super::EntryId;
use headcount_base::Name;
use headcount_base::codec::{Reader, varint_len, write_varint};
use smallvec::SmallVec;
use std::ops::Deref;

/// The kind of a stream's part. The numbers are the first bytes of the parts' names in files and in
/// the peer protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum PartKind {
    Entry = 1,
    Ledger = 2,
    Group = 3,
    Progress = 4,
    Consumer = 5,
    Pending = 6,
    Settings = 7,
    Token = 8,
}

/// The encoded name of a part. Most need no allocation.
type NameBytes = SmallVec<u8, 64>;

/// The decoded name of a stream's part.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PartName<'n> {
    Entry(EntryId),
    Ledger { node: u32 },
    Group { group: &'n [u8] },
    Progress { group: &'n [u8], node: u32 },
    Consumer { group: &'n [u8], consumer: &'n [u8] },
    Pending { group: &'n [u8], id: EntryId },
    Settings,
    Token { producer: &'n [u8], token: &'n [u8] },
}

impl<'n> PartName<'n> {
    pub(crate) fn kind(&self) -> PartKind {
        match self {
            PartName::Entry(_) => PartKind::Entry,
            PartName::Ledger { .. } => PartKind::Ledger,
            PartName::Group { .. } => PartKind::Group,
            PartName::Progress { .. } => PartKind::Progress,
            PartName::Consumer { .. } => PartKind::Consumer,
            PartName::Pending { .. } => PartKind::Pending,
            PartName::Settings => PartKind::Settings,
            PartName::Token { .. } => PartKind::Token,
        }
    }

    /// Encodes the name as that of a member of the collection.
    pub fn to_name(&self) -> Name {
        Name::from_slice(&self.encoded())
    }

    /// The same bytes as [`PartName::to_name`], for a caller that does not keep them.
    #[inline]
    pub fn encoded(&self) -> impl Deref<Target = [u8]> + use<> {
        let mut name = NameBytes::new();
        name.push(self.kind() as u8);
        let mut put = |owner: &[u8], rest: &[u8]| {
            name.resize(1 + varint_len(owner.len() as u64), 0);
            write_varint(&mut name[1..], owner.len() as u64);
            name.extend_from_slice_copy(owner);
            name.extend_from_slice_copy(rest);
        };
        match self {
            PartName::Progress { group, node } => put(group, &node.to_be_bytes()),
            PartName::Consumer { group, consumer } => put(group, consumer),
            PartName::Pending { group, id } => put(group, &id.to_bytes()),
            PartName::Token { producer, token } => put(producer, token),
            PartName::Entry(id) => name.extend_from_slice_copy(&id.to_bytes()),
            PartName::Ledger { node } => name.extend_from_slice_copy(&node.to_be_bytes()),
            PartName::Group { group } => name.extend_from_slice_copy(group),
            PartName::Settings => {}
        }
        name
    }

    /// Decodes the name of a member. Returns `None` if this release does not know its kind.
    pub fn of(name: &'n [u8]) -> Option<PartName<'n>> {
        let (kind, rest) = name.split_first()?;
        let mut reader = Reader::new(rest);
        let node = |bytes: &[u8]| bytes.first_chunk().map(|bytes| u32::from_be_bytes(*bytes));
        Some(match kind {
            1 if rest.len() == EntryId::BYTES => PartName::Entry(EntryId::of_bytes(rest)),
            2 => PartName::Ledger { node: node(rest)? },
            3 => PartName::Group { group: rest },
            4 => PartName::Progress { group: reader.bytes().ok()?, node: node(reader.rest())? },
            5 => PartName::Consumer { group: reader.bytes().ok()?, consumer: reader.rest() },
            6 => {
                let group = reader.bytes().ok()?;
                let id = Some(reader.rest()).filter(|id| id.len() == EntryId::BYTES)?;
                PartName::Pending { group, id: EntryId::of_bytes(id) }
            }
            7 => PartName::Settings,
            8 => PartName::Token { producer: reader.bytes().ok()?, token: reader.rest() },
            _ => return None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_read_as_they_were_written() {
        let id = EntryId { ms: 5, seq: 3 };
        for name in [
            PartName::Entry(id),
            PartName::Ledger { node: 7 },
            PartName::Group { group: b"readers" },
            PartName::Progress { group: b"", node: 7 },
            PartName::Consumer { group: b"readers", consumer: b"ann" },
            PartName::Pending { group: b"readers", id },
            PartName::Pending { group: &[b'g'; 200], id },
            PartName::Settings,
            PartName::Token { producer: b"shop", token: b"" },
        ] {
            assert_eq!(PartName::of(&name.to_name()), Some(name));
        }
        assert_eq!(PartName::of(b""), None);
        assert_eq!(PartName::of(b"\xffx"), None);
    }

    #[test]
    fn entries_sort_by_their_ids_and_before_other_parts() {
        let name = |ms, seq| PartName::Entry(EntryId { ms, seq }).to_name();
        assert!(name(1, 9) < name(2, 0) && name(2, 0) < name(2, 1));
        assert!(PartName::Entry(EntryId::MAX).to_name() < PartName::Ledger { node: 0 }.to_name());
    }
}
