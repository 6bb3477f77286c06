//! The names of a stream's parts. They sort by kind, and entries by their ids.

use super::EntryId;
use headcount_base::Name;
use headcount_base::codec::{Reader, put_bytes};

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

/// The initial capacity for the name of a part, which is enough for most.
const NAME_BYTES: usize = 64;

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
        let mut name = Vec::with_capacity(NAME_BYTES);
        name.push(self.kind() as u8);
        match self {
            PartName::Entry(id) => name.extend(id.to_bytes()),
            PartName::Ledger { node } => name.extend(node.to_be_bytes()),
            PartName::Group { group } => name.extend_from_slice(group),
            PartName::Progress { group, node } => {
                put_bytes(&mut name, group);
                name.extend(node.to_be_bytes());
            }
            PartName::Consumer { group, consumer } => {
                put_bytes(&mut name, group);
                name.extend_from_slice(consumer);
            }
            PartName::Pending { group, id } => {
                put_bytes(&mut name, group);
                name.extend(id.to_bytes());
            }
            PartName::Settings => {}
            PartName::Token { producer, token } => {
                put_bytes(&mut name, producer);
                name.extend_from_slice(token);
            }
        }
        Name::from_slice(&name)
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

    /// The common prefix of the names of all parts of a kind, or of those that belong to one
    /// consumer group.
    pub fn prefix(kind: PartKind, group: Option<&[u8]>) -> Vec<u8> {
        let mut prefix = vec![kind as u8];
        group.into_iter().for_each(|group| put_bytes(&mut prefix, group));
        prefix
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
