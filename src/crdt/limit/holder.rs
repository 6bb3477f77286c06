//! Holders: the members of a limit, and the encoding of their names.

use headcount_base::codec::{Reader, put_varint};
use headcount_base::{Name, Replica, Stamp};

/// The holder of reservations in a limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LimitHolder<'n> {
    /// The unnamed requests that a replica has admitted since `opened`. After a DEL, the replica
    /// opens a window with a new stamp, so that the reset does not apply to new amounts.
    Window { replica: Replica, opened: Stamp },
    /// A holder that the client has named.
    Name(&'n [u8]),
}

/// The first byte of a member's name. The values are part of the files and the peer protocol.
const WINDOW: u8 = 0;
const NAME: u8 = 1;

impl<'n> LimitHolder<'n> {
    /// Encodes the holder as the name of a member.
    pub fn to_name(self) -> Name {
        let mut name = Vec::with_capacity(size_of::<Name>());
        match self {
            LimitHolder::Window { replica: Replica { node, epoch }, opened } => {
                name.push(WINDOW);
                name.extend(node.to_le_bytes());
                put_varint(&mut name, epoch.into());
                name.extend(opened.0.to_le_bytes());
            }
            LimitHolder::Name(string) => {
                name.push(NAME);
                name.extend_from_slice(string);
            }
        }
        Name::from_slice(&name)
    }

    /// Decodes the name of a member. Returns `None` if this release does not know its kind.
    pub fn of(name: &'n [u8]) -> Option<LimitHolder<'n>> {
        let (kind, rest) = name.split_first()?;
        match *kind {
            WINDOW => {
                let mut reader = Reader::new(rest);
                let node = u32::from_le_bytes(reader.array().ok()?);
                let replica = Replica { node, epoch: reader.varint().ok()? as u32 };
                let opened = Stamp(u64::from_le_bytes(reader.array().ok()?));
                Some(LimitHolder::Window { replica, opened })
            }
            NAME => Some(LimitHolder::Name(rest)),
            _ => None,
        }
    }

    /// Whether `name` is the name of a window of the replica `me`.
    pub fn is_window_of(name: &[u8], me: Replica) -> bool {
        matches!(LimitHolder::of(name), Some(LimitHolder::Window { replica, .. }) if replica == me)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_read_as_they_were_written() {
        let window = |node, epoch| LimitHolder::Window {
            replica: Replica { node, epoch },
            opened: Stamp(u64::MAX),
        };
        let all = [
            window(7, 0),
            window(u32::MAX, u32::MAX),
            LimitHolder::Name(b""),
            LimitHolder::Name(b"r"),
        ];
        for holder in all {
            assert_eq!(LimitHolder::of(&holder.to_name()), Some(holder));
        }
        assert_eq!([b"".as_slice(), b"\0x", b"\xffx"].map(LimitHolder::of), [None; 3]);
    }
}
