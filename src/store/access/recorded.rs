//! The recorder's access to keys (docs/design/recording.md). This file finds what has to be
//! recorded, and `event_streams` writes the events.

use super::buckets::GAUGE;
use super::hash::HashView;
use crate::forms::Entry;
use crate::key::{KeyRef, is_hidden};
use crate::locks::WaitPolicy;
use crate::scope::{Author, Keys, Mode};
use crate::table::{Keyspace, Present, RecordingMemory, db_of};
use headcount_base::Name;
use headcount_base::derived_key::Derived;
use headcount_config::RecordingRules;
use headcount_crdt::Field;

/// Number of members that are compared under one lock. A packed collection has fewer, so a scan
/// never continues in one.
pub(super) const PAGE: usize = 256;

/// The keyspace as the recorder uses it. The caller blocks scripts, and holds no key.
#[derive(Clone, Copy)]
pub struct RecordedKeys<'k> {
    pub keyspace: &'k Keyspace,
    pub rules: &'k RecordingRules,
    /// The wall clock in Unix milliseconds.
    pub now_ms: u64,
}

/// A member of which a key and its hash `hc:seen` disagree.
#[derive(Clone, Debug)]
pub struct Difference {
    pub member: Name,
    /// Whether the key has the member.
    pub has_joined: bool,
}

/// How far a comparison of all members has come.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ComparisonCursor {
    /// Whether the key's members are done, and those of `hc:seen` are next.
    is_in_seen: bool,
    position: u64,
}

/// The result of one step of a comparison.
pub struct ComparedPage {
    pub differing: Vec<Name>,
    pub compared: usize,
    /// `None` after the last step.
    pub next: Option<ComparisonCursor>,
}

/// What a survey has found out about a recorded key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SurveyFinding {
    /// The key has members.
    Members,
    /// The key has a hash `hc:seen`.
    Seen,
    /// The key has a size, or is a gauge, whose peaks are recorded.
    Size,
    /// The key has events for a feed in another node group.
    Outbox,
    /// The key is itself a stream of events, and has to be trimmed or deleted.
    Overdue,
    /// The key is itself a history, which may have to be trimmed.
    History,
}

/// The result of the survey of a shard.
pub struct SurveyedShard {
    /// The position from which the survey continues.
    pub next: u32,
    pub entries: usize,
}

impl<'k> RecordedKeys<'k> {
    /// Locks keys exclusively. The recorder does not hear of the changes made through the scope.
    pub(super) fn open(&self, keys: &[KeyRef<'_>]) -> Keys<'k> {
        loop {
            let (mode, wait) = (Mode::Exclusive, WaitPolicy::Beside);
            let scope = self.keyspace.open_keys(keys, mode, wait, self.now_ms);
            if let Some(mut scope) = scope.filter(|scope| !scope.needs_purge) {
                scope.author = Author::RECORDER;
                return scope;
            }
        }
    }

    /// The latest wall clock by which this node has removed data.
    pub fn purged_until_ms(&self) -> u64 {
        self.keyspace.gc.purged_until_ms()
    }

    /// Returns those of the members that need an event.
    pub fn compare(&self, key: KeyRef<'_>, members: &[Name]) -> Vec<Difference> {
        let compare_page = |page: &[Name]| {
            self.with_sides(key, |sides| {
                let difference = |member: &Name| {
                    let has_joined = sides.event_for(member)?;
                    Some(Difference { member: member.clone(), has_joined })
                };
                page.iter().filter_map(difference).collect::<Vec<_>>()
            })
        };
        members.chunks(PAGE).flat_map(compare_page).collect()
    }

    /// Takes a step in the comparison of all members.
    pub fn compare_all(&self, key: KeyRef<'_>, cursor: ComparisonCursor) -> ComparedPage {
        self.with_sides(key, |sides| {
            let (position, members) = match (&sides.seen, cursor.is_in_seen) {
                (_, false) if sides.admits_joins => sides.present.scan(cursor.position, PAGE),
                (Some(seen), true) => seen.scan(cursor.position, PAGE),
                _ => (0, Vec::new()),
            };
            let differs = |member: &&&[u8]| match cursor.is_in_seen {
                true => !sides.present.contains(member) && sides.is_announced(member),
                false => !sides.is_announced(member),
            };
            let differing = members.iter().filter(differs).map(|it| Name::from_slice(it)).collect();
            let is_in_seen = cursor.is_in_seen || position == 0;
            let goes_on = position != 0 || !cursor.is_in_seen;
            let next = goes_on.then_some(ComparisonCursor { is_in_seen, position });
            ComparedPage { differing, compared: members.len(), next }
        })
    }

    pub(super) fn with_sides<R>(&self, key: KeyRef<'_>, read: impl FnOnce(&Sides<'_>) -> R) -> R {
        let name = Derived::Seen.name(key.name);
        let seen = KeyRef::new(key.db, &name);
        read(&Sides::of(&self.open(&[key, seen]), key, seen))
    }

    /// Notes the key's present size in its history.
    pub fn record_peak(&self, key: KeyRef<'_>) {
        self.open(&[key]).history().record_peak(key);
    }

    /// Looks at all keys of the next shard from `position` on, and adds the derived ones to
    /// `memory`. Returns `None` if there is no such shard.
    pub fn survey(
        &self,
        position: u32,
        memory: &mut RecordingMemory,
        found: &mut dyn FnMut(u16, &[u8], SurveyFinding),
    ) -> Option<SurveyedShard> {
        let lock = match self.keyspace.is_in_use(db_of(position)) {
            true => position,
            false => self.keyspace.locks_in_use().find(|lock| *lock > position)?,
        };
        let db = Some(db_of(lock)).filter(|db| !is_hidden(*db))?;
        let shard = self.keyspace.shard(lock).read();
        for entry in shard.iter_visible() {
            self.survey_entry(entry, memory, |name, finding| found(db, name, finding));
        }
        Some(SurveyedShard { next: lock + 1, entries: shard.len() })
    }

    fn survey_entry(
        &self,
        entry: &Entry,
        memory: &mut RecordingMemory,
        mut found: impl FnMut(&[u8], SurveyFinding),
    ) {
        let (rules, name) = (self.rules, &*entry.name);
        if !rules.writes(name) {
            if rules.has_events(name) && entry.has_members(self.now_ms) {
                found(name, SurveyFinding::Members);
            }
            if rules.has_history(name) && entry.has_members(self.now_ms) {
                found(name, SurveyFinding::Size);
            }
            return;
        }
        match rules.derivation(name) {
            Some((Derived::Seen, source)) => found(source, SurveyFinding::Seen),
            Some((Derived::History, source)) => {
                found(name, SurveyFinding::History);
                if matches!(entry.members::<Field>(self.now_ms), Ok(Some(it)) if it.contains(GAUGE))
                {
                    found(source, SurveyFinding::Size);
                }
                memory.history_bytes += entry.heap_bytes() as u64;
                return;
            }
            other => {
                if let Some((Derived::Outbox, source)) = other {
                    found(source, SurveyFinding::Outbox);
                }
                if matches!(entry.members(self.now_ms), Ok(Some(it)) if self.is_overdue(name, &it))
                {
                    found(name, SurveyFinding::Overdue);
                }
            }
        }
        memory.events_bytes += entry.heap_bytes() as u64;
    }
}

/// A key's members, and what was last announced of them.
pub(super) struct Sides<'a> {
    pub(super) present: Present<'a>,
    pub(super) seen: Option<HashView<'a>>,
    admits_joins: bool,
}

impl<'a> Sides<'a> {
    pub(super) fn of(keys: &'a Keys<'_>, key: KeyRef<'_>, seen: KeyRef<'_>) -> Sides<'a> {
        let present = keys.entry(key).ok().flatten().map(|entry| Present::of(entry, keys.now_ms));
        let seen = keys.hash(seen).ok().flatten();
        let admits_joins = keys.keyspace.recording.events_allowance().admits(seen.is_some());
        Sides { present: present.unwrap_or_default(), seen, admits_joins }
    }

    /// Whether the member's last event is a join.
    pub(super) fn is_announced(&self, member: &[u8]) -> bool {
        let last = self.seen.as_ref().and_then(|seen| seen.get(member));
        last.is_some_and(|last| last.starts_with(b"join "))
    }

    /// Whether the member has joined or left; `None` if it needs no event, or has to wait for room.
    pub(super) fn event_for(&self, member: &[u8]) -> Option<bool> {
        let is_in = self.present.contains(member);
        (is_in != self.is_announced(member) && (self.admits_joins || !is_in)).then_some(is_in)
    }
}
