//! What commands share with the recorder of events and history (docs/design/recording.md): the
//! rules, the changes that it has yet to look at, and the memory that is left.

use super::recording_memory::{Allowance, RecordingMemory};
use super::trim_horizons::TrimHorizons;
use crate::key::{KeyRef, is_hidden};
use crossbeam::atomic::AtomicCell;
use crossbeam::utils::CachePadded;
use hashbrown::HashTable;
use headcount_base::Name;
use headcount_base::derived_key::{Derived, FEED};
use headcount_config::{Config, RecordingRules};
use parking_lot::Mutex;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};

/// Beyond this size of the noted changes, only the keys are noted, and beyond twice the size only
/// that there are changes.
const NOTED_BYTES_MAX: usize = 8 << 20;
/// A restore counts as over when no key has come for this long.
const RESTORE_GAP_MS: u64 = 2_000;

/// Every set of rules that this process has used. They are never freed, so that commands read them
/// without a lock.
static INTERNED: Mutex<Vec<&'static RecordingRules>> = Mutex::new(Vec::new());

/// The state of recording on one node.
#[derive(Default)]
pub struct Recording {
    rules: AtomicCell<Option<&'static RecordingRules>>,
    /// Whether any key has a history.
    has_history: AtomicBool,
    /// Whether this node is the recorder, so that changes have to be noted.
    notes_changes: AtomicBool,
    /// Whether any shard may have increments that are not in a history yet.
    pub(crate) has_sums: AtomicBool,
    /// When the restore for which events wait counts as over (Unix ms).
    restoring_until_ms: AtomicU64,
    /// When a feed or a hash `hc:seen` was last restored (Unix ms); 0 if none was.
    events_restored_ms: AtomicU64,
    limit_bytes: AtomicU64,
    /// The longest time for which ONCE remembers a token.
    token_retention_ms: AtomicU64,
    pub(crate) trim_horizons: TrimHorizons,
    events_bytes: CachePadded<AtomicU64>,
    history_bytes: CachePadded<AtomicU64>,
    changes: CachePadded<Mutex<NotedChanges>>,
    pub status: Mutex<RecordingStatus>,
}

/// What the server and the recorder tell each other.
#[derive(Clone, Debug, Default)]
pub struct RecordingStatus {
    /// Why the server lets the recorder write nothing.
    pub hold: Option<&'static str>,
    pub is_recorder: bool,
    /// Number of events that this node has written.
    pub events: u64,
    /// For how many milliseconds events have waited, and why.
    pub wait: Option<(u64, String)>,
    /// The prefix of the keys whose events were last removed while needed, and when (Unix ms).
    pub unread: Option<(Name, u64)>,
    /// When a history last had no room for an increment or a peak (Unix ms).
    pub left_out_ms: Option<u64>,
}

/// The changes of recorded keys since the recorder last took them.
#[derive(Debug, Default)]
pub struct NotedChanges {
    pub keys: HashTable<ChangedKey>,
    /// Whether any other key may have changed too.
    pub is_incomplete: bool,
    bytes: usize,
}

/// A recorded key that has changed.
#[derive(Debug)]
pub struct ChangedKey {
    pub db: u16,
    pub name: Name,
    hash: u64,
    /// The members that may have appeared or disappeared; `None` if any may have.
    pub members: Option<Vec<Name>>,
}

/// A key whose changes the recorder has to hear of: a recorded key, or its hash `hc:seen`.
#[derive(Clone, Copy)]
pub(crate) struct NotedKey<'a> {
    recording: &'a Recording,
    source: KeyRef<'a>,
    /// Whether the members matter, and not only their number.
    pub(crate) has_events: bool,
    pub(crate) is_seen: bool,
}

impl Recording {
    /// Applies the directives.
    pub fn configure(&self, config: &Config) {
        let rules = &config.recording;
        self.limit_bytes.store(config.recording_limit_bytes(), Relaxed);
        self.token_retention_ms.store(u64::from(config.once.retention_s) * 1_000, Relaxed);
        self.rules.store(rules.is_on().then(|| intern(rules)));
        self.has_history.store(!rules.history.is_empty(), Relaxed);
    }

    /// The rules; `None` while nothing is recorded.
    #[inline]
    pub fn rules(&self) -> Option<&'static RecordingRules> {
        self.rules.load()
    }

    /// Whether the sums and peaks of a key are recorded.
    #[inline(always)]
    pub fn has_history(&self, name: &[u8]) -> bool {
        self.has_history.load(Relaxed) && self.rules().is_some_and(|it| it.has_history(name))
    }

    /// Whether events wait once this key is restored, until the restore is over. A backup has a key
    /// and its events in any order (E7).
    pub fn begins_restore(&self, name: &[u8]) -> bool {
        self.rules().is_some_and(|rules| rules.has_events(name) || rules.writes(name))
    }

    pub fn note_restore(&self, now_ms: u64) {
        self.restoring_until_ms.store(now_ms + RESTORE_GAP_MS, Relaxed);
    }

    /// Notes that RESTORE has written a key. The rules do not matter, because operators may unset
    /// them for the time of a restore.
    pub fn note_restored_key(&self, name: &[u8], now_ms: impl FnOnce() -> u64) {
        if name.starts_with(FEED) || Derived::Seen.source(name).is_some() {
            self.events_restored_ms.store(now_ms(), Relaxed);
        }
    }

    /// When events were last restored on this node, once that restore is over (Unix ms).
    pub fn events_restored_ms(&self, now_ms: u64) -> Option<u64> {
        Some(self.events_restored_ms.load(Relaxed))
            .filter(|ms| *ms != 0 && !self.is_restoring(now_ms))
    }

    pub fn is_restoring(&self, now_ms: u64) -> bool {
        let left_ms = self.restoring_until_ms.load(Relaxed).saturating_sub(now_ms);
        // Much more is left only if the clock was set back.
        (1..2 * RESTORE_GAP_MS).contains(&left_ms)
    }

    pub(crate) fn token_retention_ms(&self) -> u64 {
        self.token_retention_ms.load(Relaxed)
    }

    /// The estimated memory of all derived keys.
    pub fn memory(&self) -> RecordingMemory {
        let (events, history) = (&self.events_bytes, &self.history_bytes);
        RecordingMemory { events_bytes: events.load(Relaxed), history_bytes: history.load(Relaxed) }
    }

    /// Replaces the part `estimated` of the memory in use by what was `measured`.
    pub fn correct_memory(&self, estimated: RecordingMemory, measured: RecordingMemory) {
        let (events, history) = (&self.events_bytes, &self.history_bytes);
        events.fetch_add(measured.events_bytes.wrapping_sub(estimated.events_bytes), Relaxed);
        history.fetch_add(measured.history_bytes.wrapping_sub(estimated.history_bytes), Relaxed);
    }

    pub(crate) fn note_events_growth(&self, bytes: usize) {
        self.events_bytes.fetch_add(bytes as u64, Relaxed);
    }

    pub(crate) fn note_history_growth(&self, bytes: usize) {
        if bytes > 0 {
            self.history_bytes.fetch_add(bytes as u64, Relaxed);
        }
    }

    pub fn events_allowance(&self) -> Allowance {
        self.memory().events_allowance(self.limit_bytes.load(Relaxed))
    }

    pub fn history_allowance(&self) -> Allowance {
        let has_events = self.rules().is_some_and(|rules| !rules.events.is_empty());
        self.memory().history_allowance(self.limit_bytes.load(Relaxed), has_events)
    }

    /// Begins or stops to note changes, and discards those noted so far. Writers read the switch
    /// with their shard locked, so a comparison that begins afterwards misses no change.
    pub fn note_changes(&self, is_on: bool) {
        self.notes_changes.store(is_on, Relaxed);
        self.take_changes();
    }

    pub fn take_changes(&self) -> NotedChanges {
        std::mem::take(&mut self.changes.lock())
    }

    /// Notes that any key may have changed.
    pub(crate) fn note_all(&self) {
        self.changes.lock().is_incomplete = true;
    }

    /// Notes that any member of a key may have appeared or disappeared.
    #[inline]
    pub(crate) fn note_whole(&self, key: &KeyRef<'_>) {
        self.noted(key).into_iter().for_each(NotedKey::note_whole);
    }

    /// Returns a handle for noting the changes of a key, if the recorder needs them.
    #[inline(always)]
    pub(crate) fn noted<'a>(&'a self, key: &KeyRef<'a>) -> Option<NotedKey<'a>> {
        if self.notes_changes.load(Relaxed) { self.match_rules(key) } else { None }
    }

    fn match_rules<'a>(&'a self, key: &KeyRef<'a>) -> Option<NotedKey<'a>> {
        let rules = self.rules().filter(|_| !is_hidden(key.db))?;
        if let [b'h', b'c', b':', ..] = key.name {
            let source = Derived::Seen.source(key.name).filter(|it| rules.has_events(it))?;
            let source = KeyRef::new(key.db, source);
            return Some(NotedKey { recording: self, source, has_events: true, is_seen: true });
        }
        let has_events = rules.has_events(key.name);
        let noted = NotedKey { recording: self, source: *key, has_events, is_seen: false };
        (has_events || rules.has_history(key.name)).then_some(noted)
    }
}

impl NotedKey<'_> {
    /// Notes that a member may have appeared or disappeared.
    pub(crate) fn note_member(self, member: &[u8]) {
        self.recording.changes.lock().note(self.source, self.has_events.then_some(member));
    }

    /// Notes that any member may have appeared or disappeared.
    pub(crate) fn note_whole(self) {
        self.recording.changes.lock().note(self.source, None);
    }
}

impl NotedChanges {
    fn note(&mut self, KeyRef { db, name, hash }: KeyRef<'_>, member: Option<&[u8]>) {
        if self.bytes > 2 * NOTED_BYTES_MAX {
            self.is_incomplete = true;
            return;
        }
        let known = self.keys.entry(hash, |it| it.db == db && *it.name == *name, |it| it.hash);
        let known = known.or_insert_with(|| {
            self.bytes += size_of::<ChangedKey>() + name.len();
            ChangedKey { db, name: Name::from_slice(name), hash, members: Some(Vec::new()) }
        });
        match (&mut known.into_mut().members, member) {
            (Some(members), Some(member)) if self.bytes + member.len() < NOTED_BYTES_MAX => {
                self.bytes += size_of::<Name>() + member.len();
                members.push(Name::from_slice(member));
            }
            (members, _) => *members = None,
        }
    }
}

fn intern(rules: &RecordingRules) -> &'static RecordingRules {
    let mut interned = INTERNED.lock();
    interned.iter().copied().find(|known| *known == rules).unwrap_or_else(|| {
        let new = &*Box::leak(Box::new(rules.clone()));
        interned.push(new);
        new
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn too_many_changes_are_noted_with_less_detail() {
        let (mut changes, long) = (NotedChanges::default(), vec![0; NOTED_BYTES_MAX / 4]);
        (0..5).for_each(|_| changes.note(KeyRef::new(0, b"k"), Some(&long)));
        assert!(changes.keys.iter().all(|key| key.members.is_none()) && !changes.is_incomplete);
        (0..20).for_each(|db| changes.note(KeyRef::new(db, &long), None));
        assert!(changes.is_incomplete && changes.keys.len() < 10);
    }
}
