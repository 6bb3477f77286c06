//! Decides which writes of retired writers a stream no longer needs (docs/design/folding.md).
//!
//! The leader lists the parts that it can fold, waits for R10, and checks them again. The commit
//! then removes:
//!
//! - from a ledger, the writes of retired writers whose entries are all deleted and collected. One
//!   such write stays, and gets their counts of added entries under its next stamp.
//! - a progress part that only retired writers have written, if the latest progress part of its
//!   consumer group includes it.
//! - from group, progress, consumer and settings parts, the hidden writes of retired writers.

use super::{GroupProgress, NodeLedger, PartName, Stream, StreamPart};
use crate::{PartFold, RetiredWriters};
use headcount_base::{Name, Replica, Stamp, Tag};
use std::borrow::Cow;

impl Stream {
    /// Returns what a fold changes for the part with this name.
    pub(super) fn fold_of(
        &self,
        name: &[u8],
        retired: &RetiredWriters,
    ) -> Option<PartFold<StreamPart>> {
        let part = self.get(name)?;
        let writers = || part.writes().map(|(tag, _)| tag.replica);
        let is_retired = |writer: &Replica| retired.folds_cells_of(*writer);
        let kept = match PartName::of(name)? {
            PartName::Ledger { .. } => return self.fold_ledger(&part, retired),
            PartName::Progress { group, .. }
                if writers().all(|it| is_retired(&it)) && self.is_overtaken(group, &part) =>
            {
                0
            }
            PartName::Entry(_) | PartName::Pending { .. } | PartName::Token { .. } => return None,
            _ => 1,
        };
        let removed: Vec<Replica> = writers().skip(kept).filter(is_retired).collect();
        (!removed.is_empty()).then_some(PartFold { removed, sum: None })
    }

    /// Whether a writer has entries here, or may still have some on another node.
    pub(super) fn has_entries_of(&self, writer: Replica) -> bool {
        self.index().writers().get(writer).is_some_and(|it| {
            it.live > 0 || self.awaits_collection(&PartName::Entry(it.deleted).to_name(), writer)
        })
    }

    /// Leaves the folded writers out of the progress parts of a consumer group. The last delivered
    /// id stays, because XINFO shows it.
    pub(super) fn omit_folded(&self, parts: &mut [Cow<'_, GroupProgress>]) {
        if self.ledger_parts().writes().iter().any(|it| it.of_node.is_folded) {
            let last = parts.iter().map(|it| it.delivered.last()).max();
            for part in parts {
                part.to_mut().delivered.writers.retain(|writer, upto| {
                    Some(*upto) == last || self.is_counting(writer) || self.has_entries_of(writer)
                });
            }
        }
    }

    /// Whether the latest progress part of a consumer group says all that this one does.
    fn is_overtaken(&self, group: &[u8], part: &StreamPart) -> bool {
        let progress = |part: &StreamPart| GroupProgress::of_body(part.body()).ok();
        let both = || {
            let nodes = self.index().groups().get(group)?.of_nodes.iter().map(|it| it.node);
            let all = nodes.map(|node| PartName::Progress { group, node }.to_name());
            let latest = self.get(&all.max_by_key(|name| self.latest_tag(name))?)?;
            let both = [progress(part)?, progress(&latest)?].map(Cow::<GroupProgress>::Owned);
            let start = progress(&self.find_part(PartName::Group { group })?)?;
            (latest.tag() > part.tag() && both[1].since == start.since).then_some(both)
        };
        both().is_some_and(|mut both| {
            self.omit_folded(&mut both);
            let [old, new] = both;
            old.since < new.since
                || old.since == new.since
                    && new.delivered.includes(&old.delivered)
                    && new.is_concurrent >= old.is_concurrent
        })
    }

    /// Moves the counts of the retired writers in a ledger part to the write of another one.
    fn fold_ledger(
        &self,
        part: &StreamPart,
        retired: &RetiredWriters,
    ) -> Option<PartFold<StreamPart>> {
        let is_done = |it: Replica| retired.folds_cells_of(it) && !self.has_entries_of(it);
        let (name, carrier, mut sum) = self.carrier(is_done)?;
        // The ids and deletions of a node are read from the latest write to its part.
        let is_redundant = |own: &NodeLedger| {
            let others = || {
                let latest = self.ledger_parts().latest();
                latest.filter(|it| it.tag.replica != part.tag().replica).map(|it| it.of_node.ledger)
            };
            own.ledger.deleted == own.deleted_counted
                && others().any(|it| it.last >= own.ledger.last)
                && others().any(|it| it.max_deleted >= own.ledger.max_deleted)
        };
        let mut removed = Vec::new();
        for (older, (tag, body)) in part.writes().rev().enumerate() {
            let own = NodeLedger::of_body(body).ok()?;
            let is_needed = tag == part.tag() && (removed.len() < older || !is_redundant(&own));
            if is_done(tag.replica) && tag != carrier && !is_needed {
                sum.added = sum.added.checked_add(own.added)?;
                sum.total = sum.total.max(if own.added > 0 { own.total } else { 0 });
                sum.is_concurrent |= own.is_concurrent;
                removed.push(tag.replica);
            }
        }
        let tag = Tag::new(Stamp(carrier.stamp.0.checked_add(1)?), carrier.replica);
        let body = NodeLedger { is_folded: true, ..sum }.to_body();
        let sum = Some((name, StreamPart::new(tag, &body)));
        (!removed.is_empty()).then_some(PartFold { removed, sum })
    }

    /// The ledger write that takes the counts of the others: its part, its tag and its contents.
    fn carrier(&self, is_done: impl Fn(Replica) -> bool) -> Option<(Name, Tag, NodeLedger)> {
        let done = self.ledger_parts().writes().iter().filter(|it| is_done(it.tag.replica));
        let chosen = done.max_by_key(|it| (it.of_node.added > 0, it.of_node.total))?;
        let name = PartName::Ledger { node: chosen.node }.to_name();
        let part = self.get(&name)?;
        let mut tags = part.writes().rev().map(|(tag, _)| tag);
        let tag = tags.find(|tag| tag.replica == chosen.tag.replica)?;
        // The stamp of the sum must not overtake a later write to the part.
        let has_room = tags.next().is_none_or(|later| later.stamp.0 - tag.stamp.0 > 1);
        has_room.then_some((name, tag, chosen.of_node))
    }
}
