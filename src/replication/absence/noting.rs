//! Gets the old names for a fence: those of an earlier fence if they still hold, and otherwise all
//! names that this node has.

use super::StoredFences;
use super::name_pages::ArrivedNames;
use crate::wire::{FenceReport, NamesId, NamesMessage, NamesPage};
use headcount_base::{MonoMs, NodeId};
use headcount_store::{Keyspace, NameScan, OldNames};
use std::sync::Arc;

/// The time after which a question for names is repeated.
const REPEAT_MS: u64 = 2_000;

/// The names of a fence that is being built.
#[derive(Debug)]
pub(crate) struct Noting {
    pub(super) id: NamesId,
    source: NameSource,
}

#[derive(Debug)]
enum NameSource {
    /// A node of the same group has the names. The next question is due at `due_ms`.
    Peer {
        node: NodeId,
        arrived: ArrivedNames,
        due_ms: MonoMs,
    },
    Scan(NameScan),
    Done(Arc<OldNames>),
}

/// Returns the id of the earlier fence that the nodes of a side may continue. Each of them must
/// have stored that fence, or be a newcomer. A report is `None` if it says neither.
pub(super) fn continued_fence<'r>(
    reports: impl Iterator<Item = Option<&'r FenceReport>>,
    absent: &[NodeId],
) -> Option<u64> {
    let mut common = None;
    for report in reports {
        let report = report?;
        match report.stored.iter().find(|record| record.absent == absent) {
            Some(record) if *common.get_or_insert(record.id.fence) == record.id.fence => {}
            None if report.is_newcomer(absent) => {}
            _ => return None,
        }
    }
    common
}

impl Noting {
    /// Takes the names with this id from what this node has `stored`, or else from their `holder`.
    /// Without either, all names that this node has count as old.
    pub(super) fn new(id: NamesId, stored: &StoredFences, holder: Option<NodeId>) -> Noting {
        let source = match (stored.names(id), holder) {
            (Some(names), _) => NameSource::Done(names.clone()),
            (None, Some(node)) => {
                NameSource::Peer { node, arrived: ArrivedNames::default(), due_ms: MonoMs::ZERO }
            }
            (None, None) => NameSource::Scan(NameScan::default()),
        };
        Noting { id, source }
    }

    pub(super) fn is_scanning(&self) -> bool {
        matches!(self.source, NameSource::Scan(_))
    }

    /// Reads about `budget` more names, if they come from a scan.
    pub(super) fn scan_some(&mut self, keyspace: &Keyspace, budget: usize) {
        if let NameSource::Scan(scan) = &mut self.source
            && let Some(names) = scan.step(keyspace, budget)
        {
            self.source = NameSource::Done(Arc::new(names));
        }
    }

    /// Returns the question that is due, and the node to which it goes.
    pub(super) fn take_question(&mut self, now_ms: MonoMs) -> Option<(NodeId, NamesMessage)> {
        let NameSource::Peer { node, arrived, due_ms } = &mut self.source else { return None };
        let first = arrived.next().filter(|_| *due_ms <= now_ms)?;
        *due_ms = now_ms + REPEAT_MS;
        Some((*node, NamesMessage::Question(self.id, first)))
    }

    /// Handles the answer to a question.
    pub(crate) fn receive(&mut self, page: NamesPage) {
        let NameSource::Peer { arrived, due_ms, .. } = &mut self.source else { return };
        let is_empty = page.lists.is_empty();
        if page.id != self.id || !arrived.add(page) {
            return;
        }
        *due_ms = MonoMs::ZERO;
        if is_empty || arrived.next().is_none() {
            let names = std::mem::take(arrived).finish();
            self.source = names.map_or(NameSource::Scan(NameScan::default()), NameSource::Done);
        }
    }

    /// The names, once they are complete.
    pub(super) fn names(&self) -> Option<&Arc<OldNames>> {
        if let NameSource::Done(names) = &self.source { Some(names) } else { None }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::FenceRecord;

    #[test]
    fn a_fence_is_continued_only_if_every_node_answers_for_its_contacts() {
        let absent = [NodeId::new(9)];
        let stored = |fence, node| {
            let (id, absent) = (NamesId { fence, slots: fence }, vec![NodeId::new(node)]);
            Some(FenceReport { stored: vec![FenceRecord { id, absent }], never_met: Vec::new() })
        };
        let new =
            |node| Some(FenceReport { stored: Vec::new(), never_met: vec![NodeId::new(node)] });
        let cases = [
            ([stored(1, 9), stored(1, 9)], Some(1)),
            ([new(9), stored(1, 9)], Some(1)),
            ([new(9), new(9)], None),
            ([stored(1, 9), stored(2, 9)], None),
            ([stored(1, 9), stored(1, 8)], None),
            ([stored(1, 9), new(8)], None),
            ([stored(1, 9), None], None),
        ];
        for (reports, fence) in cases {
            let all = reports.iter().map(Option::as_ref);
            assert_eq!(continued_fence(all, &absent), fence, "{reports:?}");
        }
    }
}
