//! The work that waits for the recorder. Each step does a few milliseconds of it, and takes on no
//! more while much is waiting.

use super::facts::RecorderFacts;
use super::key_queue::KeyQueue;
use crate::wire::batch::DbKey;
use headcount_base::Name;
use headcount_store::{ComparisonCursor, Confirmation, Difference, KeyRef, RecordedKeys};
use std::collections::VecDeque;

/// Number of members for which one poll writes events, and of entries that it trims.
const POLL_MEMBERS: usize = 2_048;
/// Number of keys whose peaks one poll notes.
const POLL_PEAKS: usize = 1_024;
/// Number of members that one step compares, and as how many a key counts.
const STEP_MEMBERS: usize = 8_192;
const KEY_COST: usize = 8;
/// Reading so many fields of a history takes as long as removing one.
const READS_PER_REMOVAL: usize = 16;
/// Number of waiting keys from which no further changes are taken. The survey stops at a tenth.
const KEYS_MAX: usize = 100_000;

/// The members that differed when a poll began (E5), by key.
pub(super) type Noted = Vec<(DbKey, Vec<Difference>)>;

#[derive(Debug, Default)]
pub(super) struct Backlog {
    /// The members that may need an event.
    suspects: VecDeque<(DbKey, Vec<Name>)>,
    suspect_count: usize,
    /// The keys of which all members are being compared.
    comparisons: KeyQueue<Comparison>,
    pub(super) peaks: KeyQueue,
    pub(super) overdue_streams: KeyQueue,
    /// The histories that have to be trimmed.
    pub(super) histories: KeyQueue,
}

#[derive(Debug, Default)]
struct Comparison {
    cursor: ComparisonCursor,
    /// Whether the key has changed as a whole since the comparison began.
    is_repeated: bool,
}

impl Backlog {
    /// Whether anything waits for a poll.
    pub(super) fn needs_poll(&self) -> bool {
        self.suspect_count + self.peaks.len() + self.overdue_streams.len() + self.histories.len()
            > 0
    }

    /// Whether [`Backlog::advance_comparisons`] has something to do.
    pub(super) fn can_compare(&self) -> bool {
        !self.comparisons.is_empty() && !self.fills_poll()
    }

    pub(super) fn fills_poll(&self) -> bool {
        self.suspect_count >= POLL_MEMBERS
    }

    pub(super) fn has_room_for_survey(&self) -> bool {
        self.keys() < KEYS_MAX / 10
    }

    fn keys(&self) -> usize {
        self.comparisons.len()
            + self.peaks.len()
            + self.overdue_streams.len()
            + self.histories.len()
    }

    pub(super) fn compare_all(&mut self, key: DbKey) {
        let comparison = self.comparisons.push(key);
        comparison.is_repeated |= comparison.cursor != ComparisonCursor::default();
    }

    /// Takes the changes that the store has noted. Returns true if it could not note all.
    pub(super) fn take_changes(
        &mut self,
        keys: &RecordedKeys<'_>,
        facts: &RecorderFacts<'_>,
    ) -> bool {
        if self.suspect_count >= 2 * POLL_MEMBERS || self.keys() >= KEYS_MAX {
            return false;
        }
        let changes = keys.keyspace.recording.take_changes();
        for changed in changes.keys.into_iter().filter(|changed| facts.owns(&changed.name)) {
            let key = (changed.db, changed.name);
            if keys.rules.has_history(&key.1) {
                self.peaks.push(key.clone());
            }
            match changed.members {
                _ if !keys.rules.has_events(&key.1) => {}
                Some(members) => self.suspect(&key, &members),
                None => self.compare_all(key),
            }
        }
        changes.is_incomplete
    }

    fn suspect(&mut self, key: &DbKey, members: &[Name]) {
        self.suspect_count += members.len();
        let parts = members.chunks(POLL_MEMBERS / 8);
        self.suspects.extend(parts.map(|members| (key.clone(), members.to_vec())));
    }

    /// Compares some members of the keys in turn.
    pub(super) fn advance_comparisons(&mut self, keys: &RecordedKeys<'_>) {
        let mut compared = 0;
        while compared < STEP_MEMBERS
            && self.can_compare()
            && let Some((key, comparison)) = self.comparisons.pop()
        {
            let page = keys.compare_all(KeyRef::new(key.0, &key.1), comparison.cursor);
            compared += KEY_COST + page.compared;
            self.suspect(&key, &page.differing);
            match page.next {
                Some(cursor) => *self.comparisons.push(key) = Comparison { cursor, ..comparison },
                None if comparison.is_repeated => self.compare_all(key),
                None => {}
            }
        }
    }

    /// Takes suspects for a poll, and returns those that differ now.
    pub(super) fn note_differences(&mut self, keys: &RecordedKeys<'_>) -> Noted {
        let (mut noted, until) = (Noted::new(), self.suspect_count.saturating_sub(POLL_MEMBERS));
        while self.suspect_count > until
            && let Some((key, members)) = self.suspects.pop_front()
        {
            self.suspect_count -= members.len();
            let differences = keys.compare(KeyRef::new(key.0, &key.1), &members);
            if !differences.is_empty() {
                noted.push((key, differences));
            }
        }
        noted
    }

    /// Takes back the members of a poll that has failed.
    pub(super) fn put_back(&mut self, noted: Noted) {
        for (key, differences) in noted.into_iter().rev() {
            self.suspect_count += differences.len();
            self.suspects.push_front((key, differences.into_iter().map(|it| it.member).collect()));
        }
    }

    /// Notes some peaks and trims some keys, after a poll has succeeded.
    pub(super) fn write_peaks_and_trim(
        &mut self,
        keys: &RecordedKeys<'_>,
        confirmation: Confirmation,
    ) {
        for ((db, name), ()) in std::iter::from_fn(|| self.peaks.pop()).take(POLL_PEAKS) {
            keys.record_peak(KeyRef::new(db, &name));
        }
        let mut trimmed = 0;
        while trimmed < POLL_MEMBERS
            && let Some((key, ())) = self.overdue_streams.pop()
        {
            let removed = keys.trim(KeyRef::new(key.0, &key.1));
            trimmed += KEY_COST + removed;
            if removed > 0 {
                self.overdue_streams.push(key);
            }
        }
        while trimmed < POLL_MEMBERS
            && let Some((key, ())) = self.histories.pop()
        {
            let (fields, removed) = keys.trim_history(KeyRef::new(key.0, &key.1), confirmation);
            trimmed += 1 + fields / READS_PER_REMOVAL + removed;
            if removed > 0 {
                self.histories.push(key);
            }
        }
    }
}
