//! The answering side of a transfer.

use super::pacer::OPEN_MAX;
use super::scan::{Items, PageCursor, Sketching};
use crate::anti_entropy::answer::{AnswerContext, AnswerDraft};
use crate::wire::transfer::{ScanProgress, SketchPart, SketchShape, Subject, TransferPlan};
use headcount_base::KEY_SLOTS;
use headcount_store::Extent;
use std::collections::VecDeque;

/// What this node remembers between the questions of a transfer.
#[derive(Debug, Default)]
pub(in crate::anti_entropy) struct ServedTransfer {
    /// `None` for tombstones, which the round has listed.
    items: Option<Items>,
    sketching: Option<Sketching>,
    cursor: PageCursor,
    next_page: u64,
    /// Where the latest pages began, which may be lost with a connection.
    recent: VecDeque<PageCursor>,
}

impl ServedTransfer {
    /// Begins a transfer to a node that has at most `theirs` items of the subject.
    pub(crate) fn begin(
        subject: &Subject,
        theirs: u64,
        known: AnswerContext<'_>,
    ) -> (ServedTransfer, TransferPlan) {
        let (mut items, extent) = Items::of(subject, known.keyspace).unzip();
        let (mut extent, mut slots) = (extent.unwrap_or_default(), vec![(0, KEY_SLOTS as u16 - 1)]);
        if let (Subject::Keys { db }, Some(_)) = (subject, known.needed) {
            (extent, slots) = shared_part(*db, extent, known);
        }
        items.iter_mut().for_each(|items| items.restrict(&slots));
        // A comparison would cost about as much as it saves.
        let lacks_most = theirs <= extent.items / 4;
        let shape = (items.is_some() && !lacks_most)
            .then(|| SketchShape::for_subject(extent, extent.items.abs_diff(theirs)));
        let mut transfer = ServedTransfer {
            items,
            sketching: shape.map(Sketching::new),
            ..ServedTransfer::default()
        };
        let sketched = transfer.sketch(known).unwrap_or_default();
        (transfer, TransferPlan { items: extent.items, shape, slots, sketched })
    }

    /// Adds the next items to the sketch.
    pub(crate) fn sketch(&mut self, known: AnswerContext<'_>) -> Option<ScanProgress> {
        let sketching = self.sketching.as_mut()?;
        sketching.step(self.items.as_ref()?, known.keyspace, known.page, known.now_ms);
        Some(sketching.progress())
    }

    /// Compares parts of the other node's sketch, and returns the sections that need more columns.
    pub(crate) fn compare(&mut self, parts: &[SketchPart]) -> Option<Vec<u32>> {
        let sketch = &mut self.sketching.as_mut().filter(|it| it.progress().is_done)?.sketch;
        Some(parts.iter().filter(|part| !sketch.compare(part)).map(|part| part.section).collect())
    }

    /// Makes a page the next one, and returns whether it was sent before; `None` if it cannot be.
    pub(crate) fn turn_to(&mut self, page: u64) -> Option<bool> {
        let lost = usize::try_from(self.next_page.checked_sub(page)?).ok()?;
        if let Some(cursor) = self.recent.drain(self.recent.len().checked_sub(lost)?..).next() {
            (self.cursor, self.next_page) = (cursor, page);
        }
        Some(lost > 0)
    }

    /// Fills the next page. If the subject is tombstones, `add_tombstones` does that.
    pub(crate) fn fill(
        &mut self,
        page: &mut AnswerDraft<'_>,
        add_tombstones: impl FnOnce(&mut AnswerDraft<'_>, u64) -> ScanProgress,
    ) -> ScanProgress {
        if self.recent.len() == OPEN_MAX {
            self.recent.pop_front();
        }
        self.recent.push_back(self.cursor.clone());
        self.next_page += 1;
        match &self.items {
            Some(items) => {
                items.fill(page, self.sketching.as_ref().map(|it| &it.sketch), &mut self.cursor)
            }
            None => self.cursor.progress = add_tombstones(page, self.cursor.progress.items),
        }
        self.cursor.progress
    }

    pub(crate) fn is_of_tombstones(&self) -> bool {
        self.items.is_none()
    }
}

/// Returns the runs of slots in which this node has keys and that the other one keeps, and the part
/// of a database's extent that is in them.
fn shared_part(db: u16, all: Extent, known: AnswerContext<'_>) -> (Extent, Vec<(u16, u16)>) {
    let used = known.keyspace.digests().of_slots(db);
    let shared: Vec<u16> =
        used.iter().map(|(slot, _)| *slot).filter(|slot| known.is_needed(db, *slot)).collect();
    let part = |whole: u64| whole * shared.len() as u64 / used.len().max(1) as u64;
    let runs = shared.chunk_by(|one, next| one + 1 == *next);
    let runs = runs.filter_map(|run| Some((*run.first()?, *run.last()?)));
    (Extent { items: part(all.items), bytes: part(all.bytes) }, runs.collect())
}
