//! Ledgers: the counts from which a stream knows how many entries were ever added.
//!
//! A node without peers counts the entries that it deletes. In a cluster two nodes may delete the
//! same entry, so there each replica counts the entries that it adds: it is a *counting replica*. A
//! stream can have entries of both kinds of writers.

use super::bodies::{encode, put_id, read_id};
use super::{EntryId, Stream, StreamPart};
use crate::GcCycle;
use headcount_base::codec::{Malformed, Reader, put_varint};
use headcount_base::{Name, Replica, Scratch};
use smallvec::SmallVec;
use std::sync::OnceLock;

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

/// The join of the ledgers of all nodes.
#[derive(Clone, Debug, Default)]
struct Ledgers {
    /// The joined ledger. Its number of deleted entries leaves out those of counting replicas.
    joined: Ledger,
    /// The counting replicas, each with the number of entries that it has added.
    added: SmallVec<(Replica, u64), 3>,
    /// The highest [`NodeLedger::total`] of any counting replica.
    total: u64,
    is_concurrent: bool,
}

/// The decoded ledger parts of a stream. In a cluster each XADD and each merge changes one of them,
/// and reads the join of all.
#[derive(Clone, Debug, Default)]
pub(super) struct LedgerIndex {
    /// The last write of each replica to each part, ordered by the name of the part.
    writes: Vec<LedgerWrite>,
    /// The join of the writes, which is computed once after each change.
    joined: OnceLock<Ledgers>,
}

#[derive(Clone, Debug)]
struct LedgerWrite {
    part: Name,
    writer: Replica,
    /// Whether this is the latest write to its part.
    is_latest: bool,
    of_node: NodeLedger,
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

impl LedgerIndex {
    pub(super) fn add(&mut self, name: &[u8], part: &StreamPart) {
        let at = self.writes.partition_point(|known| *known.part < *name);
        for (nth, (tag, body)) in part.writes().enumerate() {
            let Ok(of_node) = NodeLedger::of_body(body) else { continue };
            let (part, writer) = (Name::from_slice(name), tag.replica);
            self.writes.reserve_exact(1);
            self.writes.insert(at, LedgerWrite { part, writer, is_latest: nth == 0, of_node });
        }
        self.joined.take();
    }

    pub(super) fn remove(&mut self, name: &[u8]) {
        self.writes.retain(|known| *known.part != *name);
        self.joined.take();
    }

    /// The ledger with which the replica `me` continues: the latest one in the part with this name,
    /// with the replica's own count of additions.
    pub(super) fn continued_by(&self, name: &[u8], me: Replica) -> NodeLedger {
        let mut writes = self.writes.iter().filter(|it| *it.part == *name);
        let latest = writes.clone().find(|it| it.is_latest).map(|it| it.of_node);
        let added = writes.find(|it| it.writer == me).map_or(0, |it| it.of_node.added);
        NodeLedger { added, ..latest.unwrap_or_default() }
    }

    /// Each write, after the name of its part and its writer.
    pub(super) fn writes(&self) -> impl Iterator<Item = (&Name, Replica, &NodeLedger)> {
        self.writes.iter().map(|it| (&it.part, it.writer, &it.of_node))
    }

    /// The latest write to each part, unless it is this writer's.
    pub(super) fn latest_besides(&self, writer: Replica) -> impl Iterator<Item = Ledger> {
        let latest = self.writes.iter().filter(move |it| it.is_latest && it.writer != writer);
        latest.map(|it| it.of_node.ledger)
    }

    pub(super) fn heap_bytes(&self) -> usize {
        self.writes.capacity() * size_of::<LedgerWrite>()
    }

    fn join(&self) -> Ledgers {
        let mut all = Ledgers::default();
        for LedgerWrite { writer, is_latest, of_node, .. } in &self.writes {
            if of_node.added > 0 {
                if let Err(at) = all.added.binary_search_by_key(writer, |(known, _)| *known) {
                    all.added.insert(at, (*writer, of_node.added));
                }
                all.total = all.total.max(of_node.total);
            }
            all.is_concurrent |= of_node.is_concurrent;
            // The latest write includes what the node has deleted in its earlier epochs.
            if *is_latest {
                let (others, own) = (all.joined, of_node.ledger);
                let deleted = own.deleted.wrapping_sub(of_node.deleted_counted);
                all.joined = Ledger {
                    last: others.last.max(own.last),
                    max_deleted: others.max_deleted.max(own.max_deleted),
                    deleted: others.deleted.wrapping_add(deleted),
                };
            }
        }
        all
    }
}

impl Stream {
    fn ledgers(&self) -> &Ledgers {
        let index = self.index().ledgers();
        index.joined.get_or_init(|| index.join())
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
        let mut names: Vec<Name> = self.index().ledgers().writes().map(|it| it.0.clone()).collect();
        names.dedup();
        names
    }

    /// The highest id that any entry has had.
    pub fn last_id(&self) -> EntryId {
        // Each merge asks for this id and changes a ledger, so joining the ledgers would be wasted.
        let latest = self.index().ledgers().writes.iter().filter(|write| write.is_latest);
        let top = self.series().top().unwrap_or_default();
        latest.map(|write| write.of_node.ledger.last).fold(top, EntryId::max)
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
        let writes = &self.index().ledgers().writes;
        let awaited = self.gaps_since(GcCycle(0)).map(|known| known.replica);
        let awaited = awaited.filter(|writer| writes.iter().all(|it| it.writer != *writer));
        self.counting_writers().chain(awaited)
    }

    /// Whether more entries are gone than the nodes have counted as deleted. The pages of a trim
    /// arrive in any order, and before its ledger.
    pub(super) fn has_uncounted_deletions(&self) -> bool {
        let latest = self.index().ledgers().writes.iter().filter(|it| it.is_latest);
        let counted = latest.map(|it| it.of_node.ledger.deleted).fold(0, u64::wrapping_add);
        self.ledger().deleted > counted
    }

    /// Whether a node has added an entry without knowing all earlier ones, or this node lacks some.
    pub fn has_concurrent_additions(&self) -> bool {
        let Ledgers { added, total, is_concurrent, .. } = self.ledgers();
        *is_concurrent || !added.is_empty() && *total != self.added()
    }
}
