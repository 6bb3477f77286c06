//! The ledgers of a stream, from which the number of all entries that were ever added is known.
//!
//! A node without peers counts the entries that it deletes. In a cluster two nodes may delete the
//! same entry, so there each replica counts the entries that it adds. A stream can have entries of
//! both kinds: those of counting replicas, and the others.

use super::bodies::{put_id, read_id};
use super::{EntryId, PartKind, Stream, StreamPart};
use crate::ReplicaMap;
use headcount_base::Replica;
use headcount_base::codec::{Malformed, Reader, put_varint};

/// What is left of deleted entries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Ledger {
    /// The highest id that any entry has had.
    pub last: EntryId,
    /// The highest id that XDEL has deleted.
    pub max_deleted: EntryId,
    /// Number of entries that were deleted. It wraps around, because XSETID can lower the total.
    pub deleted: u64,
}

/// The contents of a node's part. Earlier releases know only the ledger, which comes first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct NodeLedger {
    /// What the node has deleted, in all of its epochs.
    pub ledger: Ledger,
    /// How many of these entries a counting replica had added.
    pub deleted_counted: u64,
    /// Number of entries that the replica which wrote the part has added; 0 if it does not count.
    pub added: u64,
    /// Number of all entries that were ever added, as far as the replica knew after its last one.
    pub total: u64,
    /// Whether the node has seen that nodes had added entries concurrently, or has deleted some
    /// while it lacked earlier ones.
    pub is_concurrent: bool,
}

/// What the ledgers of all nodes say together.
#[derive(Clone, Debug, Default)]
pub(super) struct Ledgers {
    /// Its number of deleted entries leaves out those of counting replicas.
    joined: Ledger,
    added: ReplicaMap<u64>,
    /// The highest of the totals.
    total: u64,
    is_concurrent: bool,
}

impl Ledger {
    pub fn to_body(&self) -> Vec<u8> {
        NodeLedger { ledger: *self, ..NodeLedger::default() }.to_body()
    }

    /// # Errors
    /// The bytes are no ledger.
    pub fn of_body(body: &[u8]) -> Result<Ledger, Malformed> {
        NodeLedger::of_body(body).map(|of_node| of_node.ledger)
    }
}

impl NodeLedger {
    /// What a replica finds in the part of its node, to continue with.
    pub fn continued_by(part: &StreamPart, me: Replica) -> NodeLedger {
        let latest = NodeLedger::of_body(part.body()).unwrap_or_default();
        if part.tag().replica == me {
            return latest;
        }
        let own = part.writes().find(|(tag, _)| tag.replica == me);
        let own = own.and_then(|(_, body)| NodeLedger::of_body(body).ok()).unwrap_or_default();
        NodeLedger { added: own.added, ..latest }
    }

    pub fn to_body(&self) -> Vec<u8> {
        let mut body = Vec::with_capacity(BODY_BYTES);
        put_id(&mut body, self.ledger.last);
        put_id(&mut body, self.ledger.max_deleted);
        put_varint(&mut body, self.ledger.deleted);
        let counts = [self.deleted_counted, self.added, self.total, self.is_concurrent.into()];
        if counts != [0; 4] {
            counts.into_iter().for_each(|count| put_varint(&mut body, count));
        }
        body
    }

    /// # Errors
    /// The bytes are no ledger.
    pub fn of_body(body: &[u8]) -> Result<NodeLedger, Malformed> {
        let mut reader = Reader::new(body);
        let (last, max_deleted) = (read_id(&mut reader)?, read_id(&mut reader)?);
        let ledger = Ledger { last, max_deleted, deleted: reader.varint()? };
        if reader.is_empty() {
            return Ok(NodeLedger { ledger, ..NodeLedger::default() });
        }
        let (deleted_counted, added, total) =
            (reader.varint()?, reader.varint()?, reader.varint()?);
        Ok(NodeLedger {
            ledger,
            deleted_counted,
            added,
            total,
            is_concurrent: reader.varint()? != 0,
        })
    }
}

/// Most ledgers are not longer.
const BODY_BYTES: usize = 48;

impl Ledgers {
    fn include(&mut self, part: &StreamPart) {
        for (at, (tag, body)) in part.writes().enumerate() {
            let Ok(of_node) = NodeLedger::of_body(body) else { continue };
            if of_node.added > 0 {
                self.added.get_or_insert_with(tag.replica, || of_node.added);
                self.total = self.total.max(of_node.total);
            }
            self.is_concurrent |= of_node.is_concurrent;
            // The latest write includes what the node has deleted in its earlier epochs.
            if at == 0 {
                let (all, own) = (self.joined, of_node.ledger);
                let deleted = own.deleted.wrapping_sub(of_node.deleted_counted);
                self.joined = Ledger {
                    last: all.last.max(own.last),
                    max_deleted: all.max_deleted.max(own.max_deleted),
                    deleted: all.deleted.wrapping_add(deleted),
                };
            }
        }
    }
}

impl Stream {
    fn ledgers(&self) -> &Ledgers {
        self.index().ledgers(|| {
            let mut all = Ledgers::default();
            let names = self.index().with_prefix(&[PartKind::Ledger as u8]);
            names.filter_map(|name| self.get(name)).for_each(|part| all.include(&part));
            all
        })
    }

    /// What all nodes have deleted. Each entry counts once.
    pub fn ledger(&self) -> Ledger {
        let Ledgers { joined, added, .. } = self.ledgers();
        let deleted =
            added.iter().map(|(writer, added)| added.wrapping_sub(self.length_of(writer)));
        Ledger { deleted: deleted.fold(joined.deleted, u64::wrapping_add), ..*joined }
    }

    /// The highest id that any entry has had.
    pub fn last_id(&self) -> EntryId {
        self.series().top().unwrap_or_default().max(self.ledgers().joined.last)
    }

    /// Number of entries that were ever added.
    pub fn added(&self) -> u64 {
        self.ledger().deleted.wrapping_add(self.length() as u64)
    }

    /// Number of the entries in the stream that a replica has added.
    pub fn length_of(&self, writer: Replica) -> u64 {
        self.index().writers().get(writer).map_or(0, |added| added.live)
    }

    /// The replicas that count the entries which they add.
    pub fn counting_writers(&self) -> impl ExactSizeIterator<Item = Replica> {
        self.ledgers().added.iter().map(|(writer, _)| writer)
    }

    /// Whether a node has added an entry without knowing all earlier ones, or this node lacks some.
    pub fn has_concurrent_additions(&self) -> bool {
        let Ledgers { added, total, is_concurrent, .. } = self.ledgers();
        *is_concurrent || !added.is_empty() && *total != self.added()
    }
}
