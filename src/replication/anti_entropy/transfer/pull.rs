//! The pulling side of the transfers of one round: the keys of each database that differs, then the
//! tombstones, and then the members of the large collections that these have left out.

use super::pacer::Pacer;
use super::scan::{Items, Sketching};
use crate::caller::Now;
use crate::settings::PageSize;
use crate::wire::message::SyncQuestion;
use crate::wire::transfer::{
    LargeCollection, ScanProgress, Subject, TransferPlan, TransferQuestion, TransferReply,
};
use headcount_base::MonoMs;
use headcount_store::{Extent, Keyspace};
use std::collections::{BTreeSet, VecDeque};
use std::ops::Range;

/// Maximum number of collections that one transfer compares.
const COLLECTIONS_MAX: usize = 2_048;
/// Approximate maximum length of their keys' names.
const NAMES_BYTES: usize = 256 << 10;
/// Approximate number of a sketch's columns in one question.
const QUESTION_COLUMNS: usize = 384;
/// Maximum number of sections in one question, each of which may have to be folded.
const QUESTION_SECTIONS: usize = 64;
/// The comparison counts as this fraction (1/4) of a transfer's progress.
const SKETCH_PART: u64 = 4;
/// A comparison may be repeated if its subject has grown by this fraction (1/8) meanwhile.
const GROWN_PART: u64 = 8;

/// Some columns of a section.
type Columns = (u32, Range<u32>);

#[derive(Debug)]
enum Stage {
    Beginning,
    /// Both nodes scan for their sketches.
    Sketching {
        mine: Sketching,
        theirs: ScanProgress,
    },
    /// The columns in each open question, and those that have yet to be sent.
    Comparing {
        mine: Sketching,
        open: VecDeque<Vec<Columns>>,
        rest: VecDeque<Columns>,
    },
    Paging {
        merged: u64,
        scanned: u64,
    },
    Done,
}

/// The transfers of a round, on the node that pulls.
#[derive(Debug)]
pub(in crate::anti_entropy) struct Pull {
    subject: Subject,
    later: VecDeque<Subject>,
    items: Option<Items>,
    stage: Stage,
    /// A number that questions and their replies carry. It rises whenever the open questions become
    /// void.
    turn: u32,
    pacer: Pacer,
    /// The peer's number of items in the finished transfers, and in the current one.
    finished: u64,
    current: u64,
    /// Whether the current transfer scans its items twice.
    is_sketched: bool,
    /// This node's number of items when the current transfer began.
    own_items: u64,
    /// Whether a section has had more differences than it can tell.
    has_overflowed: bool,
}

impl Pull {
    pub(crate) fn new(databases: impl Iterator<Item = u16>) -> Pull {
        let mut later: VecDeque<_> = databases.map(|db| Subject::Keys { db }).collect();
        later.push_back(Subject::Tombstones);
        Pull {
            subject: later.pop_front().unwrap_or(Subject::Tombstones),
            later,
            items: None,
            stage: Stage::Beginning,
            turn: 0,
            pacer: Pacer::default(),
            finished: 0,
            current: 0,
            is_sketched: false,
            own_items: 0,
            has_overflowed: false,
        }
    }

    pub(crate) fn is_done(&self) -> bool {
        matches!(self.stage, Stage::Done)
    }

    /// The number of items that are done, and of all that are known so far.
    pub(crate) fn progress(&self) -> (u64, u64) {
        let done = match &self.stage {
            Stage::Beginning | Stage::Done => 0,
            Stage::Sketching { theirs, .. } => theirs.items / SKETCH_PART,
            Stage::Comparing { .. } => self.current / SKETCH_PART,
            Stage::Paging { scanned, .. } if self.is_sketched => {
                scanned + self.current.saturating_sub(*scanned) / SKETCH_PART
            }
            Stage::Paging { scanned, .. } => *scanned,
        };
        let total = |current| self.finished.saturating_add(current);
        (total(done.min(self.current)), total(self.current))
    }

    /// Makes the open questions void, because they or their replies may be lost.
    pub(crate) fn ask_again(&mut self) {
        (self.turn, self.pacer) = (self.turn.wrapping_add(1), Pacer::default());
        if let Stage::Comparing { open, rest, .. } = &mut self.stage {
            rest.extend(open.drain(..).flatten());
        }
    }

    fn enter(&mut self, stage: Stage) {
        self.stage = stage;
        self.ask_again();
    }

    /// Handles a reply. `large` are the collections that still have to be compared. Returns false
    /// if the round cannot go on.
    pub(crate) fn answered(
        &mut self,
        (turn, reply): (u32, TransferReply),
        large: &mut BTreeSet<LargeCollection>,
        keyspace: &Keyspace,
        now_ms: MonoMs,
    ) -> bool {
        if turn != self.turn {
            return true;
        }
        self.pacer.note_answer(now_ms);
        match (&mut self.stage, reply) {
            (Stage::Beginning, TransferReply::Begun(plan)) => self.follow(&plan),
            (Stage::Sketching { theirs, .. }, TransferReply::Sketched(progress)) => {
                *theirs = progress
            }
            (Stage::Comparing { mine, open, rest }, TransferReply::Undecided(sections)) => {
                let sent = open.pop_front().into_iter().flatten();
                for (section, sent) in sent.filter(|(section, _)| sections.contains(section)) {
                    match sent.end < mine.sketch.shape.width {
                        true => rest.push_back((section, sent.end..2 * sent.end)),
                        false => self.has_overflowed = true,
                    }
                }
                if open.is_empty() && rest.is_empty() {
                    self.end_comparison(keyspace);
                }
            }
            (Stage::Paging { merged, scanned }, TransferReply::Page { progress, large: more }) => {
                (*merged, *scanned) = (*merged + 1, progress.items);
                large.extend(more);
                if progress.is_done {
                    self.next_subject(large);
                }
            }
            _ => return false,
        }
        true
    }

    /// Goes on to the pages, unless a bulk load has overflowed the sketches. Its batches bring its
    /// items, and the pages would bring all of them again.
    fn end_comparison(&mut self, keyspace: &Keyspace) {
        let has_grown =
            |(_, it): (_, Extent)| it.items > self.own_items + self.current / GROWN_PART;
        let is_repeated =
            self.has_overflowed && Items::of(&self.subject, keyspace).is_some_and(has_grown);
        self.enter(if is_repeated {
            Stage::Beginning
        } else {
            Stage::Paging { merged: 0, scanned: 0 }
        });
    }

    fn follow(&mut self, plan: &TransferPlan) {
        let shape = plan.shape.filter(|shape| shape.is_valid() && self.items.is_some());
        (self.current, self.is_sketched) = (plan.items, shape.is_some());
        self.items.iter_mut().for_each(|items| items.restrict(&plan.slots));
        self.enter(match shape {
            Some(shape) => Stage::Sketching { mine: Sketching::new(shape), theirs: plan.sketched },
            None => Stage::Paging { merged: 0, scanned: 0 },
        });
    }

    fn next_subject(&mut self, large: &mut BTreeSet<LargeCollection>) {
        self.finished = self.finished.saturating_add(std::mem::take(&mut self.current));
        if let Subject::Members(compared) = &self.subject {
            compared.iter().for_each(|collection| _ = large.remove(collection));
        }
        let fitting = large.iter().take(COLLECTIONS_MAX).scan(0, |bytes, collection| {
            let before = std::mem::replace(bytes, *bytes + collection.name.len());
            (before < NAMES_BYTES).then(|| collection.clone())
        });
        let members = || (!large.is_empty()).then(|| Subject::Members(fitting.collect()));
        match self.later.pop_front().or_else(members) {
            Some(subject) => {
                self.subject = subject;
                self.enter(Stage::Beginning);
            }
            None => self.enter(Stage::Done),
        }
    }

    /// Takes a step of this node's own scan, if one is in progress. Returns whether it has. The
    /// scan waits while the pacer does, so that ticks add no steps to those after each reply.
    pub(crate) fn scan(&mut self, keyspace: &Keyspace, page: PageSize, now: Now) -> bool {
        let (Stage::Sketching { mine, .. }, Some(items)) = (&mut self.stage, &self.items) else {
            return false;
        };
        if !self.pacer.has_room() {
            return false;
        }
        let has_more = !mine.progress().is_done;
        mine.step(items, keyspace, page, now.wall_ms);
        match std::mem::replace(&mut self.stage, Stage::Done) {
            Stage::Sketching { mine, theirs } if mine.progress().is_done && theirs.is_done => {
                let shape = mine.sketch.shape;
                let rest = (0..shape.sections).map(|section| (section, 0..shape.first_width()));
                self.enter(match mine.progress().items <= theirs.items / 4 {
                    true => Stage::Paging { merged: 0, scanned: 0 },
                    false => Stage::Comparing { mine, open: VecDeque::new(), rest: rest.collect() },
                });
            }
            stage => self.stage = stage,
        }
        has_more
    }

    /// Returns the questions that can be asked now.
    pub(crate) fn questions(&mut self, keyspace: &Keyspace, now_ms: MonoMs) -> Vec<SyncQuestion> {
        let mut questions = Vec::new();
        while self.pacer.has_room()
            && let Some(what) = self.next_question(keyspace)
        {
            self.pacer.note_question(now_ms);
            questions.push(SyncQuestion::Transfer { turn: self.turn, what });
        }
        questions
    }

    fn next_question(&mut self, keyspace: &Keyspace) -> Option<TransferQuestion> {
        match &mut self.stage {
            Stage::Beginning => {
                let (items, extent) = Items::of(&self.subject, keyspace).unzip();
                self.items = items;
                let items = extent.unwrap_or_default().items;
                (self.own_items, self.has_overflowed) = (items, false);
                Some(TransferQuestion::Begin { subject: self.subject.clone(), items })
            }
            Stage::Sketching { theirs, .. } => {
                (!theirs.is_done).then_some(TransferQuestion::Sketch)
            }
            Stage::Comparing { mine, open, rest } => {
                let count = QUESTION_COLUMNS / rest.back()?.1.len();
                let sent: Vec<_> =
                    rest.drain(..count.clamp(1, QUESTION_SECTIONS.min(rest.len()))).collect();
                let parts = sent.iter().map(|(section, it)| mine.sketch.part(*section, it.clone()));
                let question = TransferQuestion::Compare(parts.collect());
                open.push_back(sent);
                Some(question)
            }
            Stage::Paging { merged, .. } => {
                Some(TransferQuestion::Page(*merged + self.pacer.open() as u64))
            }
            Stage::Done => Some(TransferQuestion::End),
        }
    }
}
