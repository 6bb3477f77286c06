//! Ledgers: the counts from which a stream knows how many entries were ever added.
//!
//! A node without peers counts the entries that it deletes. In a cluster two nodes may delete the
//! same entry, so there each replica counts the entries that it adds: it is a *counting replica*. A
//! stream can have entries of both kinds of writers.

use super::bodies::{encode, put_id, read_id};
use super::ledger_parts::{LedgerParts, Ledgers};
use super::{EntryId, Stream};
use crate::{GcCycle, Series};
use headcount_base::codec::{Malformed, Reader, put_varint};
use headcount_base::{Name, Replica, Scratch};

/// A stream with fewer entries is packed again after each addition, which takes little time.
const UNPACKED_MIN: usize = 2;

/// What a stream remembers of its deleted entries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Ledger {
    /// The highest id that any entry has had.
    pub last: EntryId,
    /// The highest id that XDEL has deleted.
    pub max_deleted: EntryId,
    /// The number of entries that were deleted. It wraps around, because XSETID can lower the
    /// total.
    pub deleted: u64,
}

/// The contents of one node's ledger part. 4b6f60f8 has stored only `ledger`, which comes first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct NodeLedger {
    /// What the node has deleted, in all of its epochs.
    pub ledger: Ledger,
    /// The number of deleted entries that a counting replica had added.
    pub deleted_counted: u64,
    /// The number of entries that the writer of the part has added, or 0 if it is not a counting
    /// replica.
    pub added: u64,
    /// The number of entries that were ever added by any replica, as the writer knew it after its
    /// last addition.
    pub total: u64,
    /// Whether the node has seen concurrent additions, or has deleted entries while it lacked
    /// earlier ones.
    pub is_concurrent: bool,
    /// Whether a fold has removed ledger writes from the stream.
    pub is_folded: bool,
}

impl Ledger {
    pub fn to_body(&self) -> Vec<u8> {
        NodeLedger { ledger: *self, ..NodeLedger::default() }.to_body()
    }

    /// Decodes the [`Ledger`] with which the body of a ledger part begins.
    pub fn of_body(body: &[u8]) -> Result<Ledger, Malformed> {
        NodeLedger::of_body(body).map(|of_node| of_node.ledger)
    }
}

impl NodeLedger {
    pub fn to_body(&self) -> Vec<u8> {
        self.encoded().to_vec()
    }

    /// The body, for a caller that does not keep it.
    pub fn encoded(&self) -> Scratch {
        encode(|body| {
            put_id(body, self.ledger.last);
            put_id(body, self.ledger.max_deleted);
            put_varint(body, self.ledger.deleted);
            let counts = [self.deleted_counted, self.added, self.total, self.is_concurrent.into()];
            if counts != [0; 4] || self.is_folded {
                counts.into_iter().for_each(|count| put_varint(body, count));
                body.extend(self.is_folded.then_some(1));
            }
        })
    }

    /// Decodes the body of a ledger part.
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
            is_folded: reader.byte() == Ok(1),
        })
    }
}

impl Stream {
    pub(super) fn ledger_parts(&self) -> &LedgerParts {
        &self.series().ledgers
    }

    fn ledgers(&self) -> &Ledgers {
        self.ledger_parts().joined()
    }

    /// Precedes an addition or a merge. With counting replicas both need the full form, so a stream
    /// that keeps getting entries is no longer packed.
    #[inline]
    pub fn expect_additions(&mut self) {
        let mut writes = self.ledger_parts().writes().iter();
        if self.length() >= UNPACKED_MIN && writes.any(|it| it.of_node.added > 0) {
            self.index_mut().keep_unpacked();
        }
    }

    /// The ledger of the whole stream. An entry that several nodes have deleted counts once.
    pub fn ledger(&self) -> Ledger {
        let Ledgers { joined, added, .. } = self.ledgers();
        let deleted =
            added.iter().map(|(writer, added)| added.wrapping_sub(self.length_of(*writer)));
        Ledger { deleted: deleted.fold(joined.deleted, u64::wrapping_add), ..*joined }
    }

    /// The names of the ledger parts of all nodes.
    pub fn ledger_names(&self) -> Vec<Name> {
        self.series().long_lived()
    }

    /// The highest id that any entry has had.
    pub fn last_id(&self) -> EntryId {
        self.ledger_parts().last_id().max(self.entries().top().unwrap_or_default())
    }

    /// The number of entries that were ever added.
    pub fn added(&self) -> u64 {
        self.ledger().deleted.wrapping_add(self.length() as u64)
    }

    /// The number of live entries that `writer` has added.
    pub fn length_of(&self, writer: Replica) -> u64 {
        self.index().writers().get(writer).map_or(0, |added| added.live)
    }

    /// The replicas whose ledgers count the entries which they add.
    pub fn counting_writers(&self) -> impl Iterator<Item = Replica> {
        self.ledgers().added.iter().map(|(writer, _)| *writer)
    }

    pub(super) fn is_counting(&self, writer: Replica) -> bool {
        self.ledgers().added.binary_search_by_key(&writer, |(known, _)| *known).is_ok()
    }

    /// The counting writers, and those with a causal gap and without a ledger. Pages of entries
    /// arrive before the ledgers, so these are taken to count, too.
    pub fn presumed_counting_writers(&self) -> impl Iterator<Item = Replica> {
        let writes = self.ledger_parts().writes();
        let awaited = self.gaps_since(GcCycle(0)).map(|known| known.replica);
        let awaited = awaited.filter(|writer| writes.iter().all(|it| it.tag.replica != *writer));
        self.counting_writers().chain(awaited)
    }

    /// Whether more entries are gone than the nodes have counted as deleted. The pages of a trim
    /// arrive in any order, and before its ledger.
    pub(super) fn has_uncounted_deletions(&self) -> bool {
        let latest = self.ledger_parts().latest();
        let counted = latest.map(|it| it.of_node.ledger.deleted).fold(0, u64::wrapping_add);
        self.ledger().deleted > counted
    }

    /// Whether a node has added an entry without knowing all earlier ones, or this node lacks some.
    pub fn has_concurrent_additions(&self) -> bool {
        let Ledgers { added, total, is_concurrent, .. } = self.ledgers();
        *is_concurrent || !added.is_empty() && *total != self.added()
    }
}
