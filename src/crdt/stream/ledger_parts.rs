//! The ledger parts of a stream, decoded. In a cluster each XADD and each merge changes one of
//! them, and XADD reads the join of all.

use super::{EntryId, Ledger, NodeLedger, StreamPart};
use crate::Member;
use crate::inline_bytes::InlineBytes;
use headcount_base::{Replica, Tag, prefetch};
use smallvec::SmallVec;
use std::sync::OnceLock;

/// The join of the ledgers of all nodes.
#[derive(Clone, Debug, Default)]
pub(super) struct Ledgers {
    /// The joined ledger. Its number of deleted entries leaves out those of counting replicas.
    pub(super) joined: Ledger,
    /// The counting replicas, each with the number of entries that it has added.
    pub(super) added: SmallVec<(Replica, u64), 3>,
    /// The highest [`NodeLedger::total`] of any counting replica.
    pub(super) total: u64,
    pub(super) is_concurrent: bool,
}

/// The live ledger parts of a stream.
#[derive(Clone, Debug, Default)]
pub(super) struct LedgerParts {
    /// The last write of each replica to each part, ordered by the node that names the part.
    writes: Vec<LedgerWrite>,
    /// The parts that are more than their write, because several replicas have written them or they
    /// have a dead dot.
    whole: Vec<(u32, Member<StreamPart>)>,
    /// The number of parts.
    len: usize,
    /// The join of the writes, which is computed once after each change.
    joined: OnceLock<Ledgers>,
}

/// The last write of a replica to a ledger part.
#[derive(Clone, Debug)]
pub(super) struct LedgerWrite {
    pub(super) node: u32,
    pub(super) tag: Tag,
    /// Whether this is the latest write to its part.
    pub(super) is_latest: bool,
    /// The decoded body, which is empty if that is malformed.
    pub(super) of_node: NodeLedger,
    body: InlineBytes<40>,
}

impl LedgerWrite {
    fn new(node: u32, tag: Tag, is_latest: bool, body: &[u8]) -> LedgerWrite {
        let of_node = NodeLedger::of_body(body).unwrap_or_default();
        LedgerWrite { node, tag, is_latest, of_node, body: body.into() }
    }

    /// The part that has only this write.
    pub(super) fn member(&self) -> Member<StreamPart> {
        Member::written(self.tag, StreamPart::new(self.tag, &self.body))
    }

    /// Replaces the only write of a part.
    pub(super) fn rewrite(&mut self, tag: Tag, body: &[u8]) {
        *self = LedgerWrite::new(self.node, tag, true, body);
    }
}

impl LedgerParts {
    #[inline]
    pub(super) fn len(&self) -> usize {
        self.len
    }

    /// The nodes that name the parts, in ascending order.
    pub(super) fn nodes(&self) -> impl Iterator<Item = u32> {
        self.latest().map(|write| write.node)
    }

    pub(super) fn writes(&self) -> &[LedgerWrite] {
        &self.writes
    }

    /// The latest write to each part.
    pub(super) fn latest(&self) -> impl Iterator<Item = &LedgerWrite> {
        self.writes.iter().filter(|write| write.is_latest)
    }

    pub(super) fn get(&self, node: u32) -> Option<Member<StreamPart>> {
        match self.whole.iter().find(|(known, _)| *known == node) {
            Some((_, member)) => Some(member.clone()),
            None => self.writes.iter().find(|it| it.node == node).map(LedgerWrite::member),
        }
    }

    /// Returns the write of a part for a change, if the part is no more than that.
    pub(super) fn only_write_mut(&mut self, node: u32) -> Option<&mut LedgerWrite> {
        self.joined.take();
        let is_whole = self.whole.iter().any(|(known, _)| *known == node);
        self.writes.iter_mut().find(|it| it.node == node).filter(|_| !is_whole)
    }

    /// Adds a part, or replaces it.
    pub(super) fn put(&mut self, node: u32, member: Member<StreamPart>) {
        let only = member.only_write();
        if let Some(((tag, body), known)) = only.zip(self.only_write_mut(node)) {
            return known.rewrite(tag, body);
        }
        self.take(node);
        let at = self.writes.partition_point(|known| known.node < node);
        // A part without a write, which only a faulty peer can send, is listed like the others.
        let none = member.value.writes().next().is_none().then_some((Tag::NEVER, &[][..]));
        for (nth, (tag, body)) in member.value.writes().chain(none).enumerate() {
            self.writes.reserve_exact(1);
            self.writes.insert(at, LedgerWrite::new(node, tag, nth == 0, body));
        }
        self.len += 1;
        if only.is_none() {
            self.whole.reserve_exact(1);
            self.whole.push((node, member));
        }
        self.shrink();
    }

    pub(super) fn remove(&mut self, node: u32) {
        self.take(node);
        self.shrink();
    }

    /// Frees the room of the writes that a fold has removed.
    fn shrink(&mut self) {
        self.writes.shrink_to_fit();
        self.whole.shrink_to_fit();
    }

    /// Removes a part, and keeps its room.
    fn take(&mut self, node: u32) {
        let before = self.writes.len();
        self.writes.retain(|known| known.node != node);
        self.whole.retain(|(known, _)| *known != node);
        self.len -= usize::from(self.writes.len() < before);
        self.joined.take();
    }

    /// The ledger with which the replica `me` continues: the latest one in the part of its node,
    /// with the replica's own count of additions.
    pub(super) fn continued_by(&self, me: Replica) -> NodeLedger {
        let mut writes = self.writes.iter().filter(|it| it.node == me.node);
        let latest = writes.clone().find(|it| it.is_latest).map(|it| it.of_node);
        let added = writes.find(|it| it.tag.replica == me).map_or(0, |it| it.of_node.added);
        NodeLedger { added, ..latest.unwrap_or_default() }
    }

    /// The highest id that any ledger knows.
    pub(super) fn last_id(&self) -> EntryId {
        // Each merge asks for this id and changes a ledger, so joining the ledgers would be wasted.
        self.latest().map(|write| write.of_node.ledger.last).max().unwrap_or_default()
    }

    pub(super) fn joined(&self) -> &Ledgers {
        self.joined.get_or_init(|| self.join())
    }

    #[inline]
    pub(super) fn load(&self) {
        prefetch(self.writes.as_slice());
    }

    pub(super) fn heap_bytes(&self) -> usize {
        self.writes.capacity() * size_of::<LedgerWrite>()
            + self.whole.capacity() * size_of::<(u32, Member<StreamPart>)>()
    }

    fn join(&self) -> Ledgers {
        let mut all = Ledgers::default();
        for LedgerWrite { tag, is_latest, of_node, .. } in &self.writes {
            if of_node.added > 0 {
                if let Err(at) = all.added.binary_search_by_key(&tag.replica, |(known, _)| *known) {
                    all.added.insert(at, (tag.replica, of_node.added));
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
