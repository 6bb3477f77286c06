//! The survey is a pass over all keys, in small steps. On every node it measures the memory of
//! events and history. On the recorder it also finds the work that no change has announced.

use super::facts::RecorderFacts;
use super::term::Term;
use headcount_base::{Name, UnixMs};
use headcount_store::{MINUTE_MS, RecordedKeys, RecordingMemory, SurveyFinding};

/// A pass begins at each multiple of this time on the wall clock, and so with each minute.
const EVERY_MS: u64 = 10_000;
/// Histories are trimmed less often, because that reads all their fields.
const TRIM_EVERY_MS: u64 = 10 * MINUTE_MS;
/// Number of keys that one step looks at, and as how many a shard or a finding counts.
const STEP_KEYS: usize = 16_384;
const ITEM_COST: usize = 8;

#[derive(Debug, Default)]
pub(super) struct Survey {
    pass: Option<Pass>,
    /// When the last pass began (Unix ms).
    begun_ms: UnixMs,
    /// Whether the next pass has to compare all members (E1).
    compares_next: bool,
}

#[derive(Debug, Default)]
struct Pass {
    position: u32,
    compares: bool,
    notes_peaks: bool,
    trims_histories: bool,
    /// The estimate of the memory when the pass began, and what it has measured so far.
    estimated: RecordingMemory,
    measured: RecordingMemory,
}

impl Survey {
    /// Has all members compared, by a pass that begins as soon as possible.
    pub(super) fn compare_everything(&mut self) {
        self.compares_next = true;
        self.pass.take_if(|pass| !pass.compares);
    }

    /// Whether a step would do something.
    pub(super) fn can_advance(&self, term: Option<&Term>) -> bool {
        (self.pass.is_some() || self.compares_next)
            && term.is_none_or(|term| term.has_room_for_survey() || term.is_stuck())
    }

    /// Takes a step, and gives the recorder's `term` what it finds.
    pub(super) fn advance(
        &mut self,
        keys: &RecordedKeys<'_>,
        facts: &RecorderFacts<'_>,
        mut term: Option<&mut Term>,
    ) {
        self.begin_if_due(keys);
        if !self.can_advance(term.as_deref()) {
            return;
        }
        // A recorder that cannot write still has to measure the memory.
        if let Some(term) = term.take_if(|term| !term.has_room_for_survey()) {
            term.has_missed_keys = true;
        }
        let mut cost = 0;
        while cost < STEP_KEYS
            && let Some(pass) = &mut self.pass
        {
            let shard = keys.survey(pass.position, &mut pass.measured, &mut |db, name, finding| {
                let is_wanted = match finding {
                    SurveyFinding::Members | SurveyFinding::Seen => pass.compares,
                    SurveyFinding::Size => pass.notes_peaks,
                    SurveyFinding::History => pass.trims_histories,
                    SurveyFinding::Outbox | SurveyFinding::Overdue => true,
                };
                if let Some(term) = &mut term
                    && is_wanted
                    && facts.owns(name)
                {
                    term.take_finding((db, Name::from_slice(name)), finding, keys);
                    cost += ITEM_COST;
                }
            });
            let Some(shard) = shard else { return self.finish(keys) };
            pass.position = shard.next;
            cost += ITEM_COST + shard.entries;
        }
    }

    fn begin_if_due(&mut self, keys: &RecordedKeys<'_>) {
        let now_ms = UnixMs::new(keys.now_ms);
        let is_new = |period_ms| now_ms.get() / period_ms != self.begun_ms.get() / period_ms;
        if self.pass.is_none() && (self.compares_next || is_new(EVERY_MS)) {
            // Keys that had expired are back if the clock was set back.
            let compares = self.compares_next || now_ms < self.begun_ms;
            let notes_peaks = compares || is_new(MINUTE_MS);
            let trims_histories = compares || is_new(TRIM_EVERY_MS);
            let estimated = keys.keyspace.recording.memory();
            self.pass =
                Some(Pass { compares, notes_peaks, trims_histories, estimated, ..Pass::default() });
            (self.begun_ms, self.compares_next) = (now_ms, false);
        }
    }

    fn finish(&mut self, keys: &RecordedKeys<'_>) {
        if let Some(Pass { estimated, measured, .. }) = self.pass.take() {
            keys.keyspace.recording.correct_memory(estimated, measured);
        }
    }
}
