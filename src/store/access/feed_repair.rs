//! Reads and corrects feeds, for the recorder's audit (docs/design/recording.md).

use super::event_streams::{AT_ONCE, EventKeys};
use super::recorded::{Difference, PAGE, RecordedKeys, Sides};
use crate::key::KeyRef;
use headcount_base::Name;
use headcount_crdt::{EntryId, fields, put_fields};

/// The number of entries, and their size, at which an excerpt is full.
const EXCERPT_ENTRIES: usize = 2_048;
const EXCERPT_BYTES: usize = 256 << 10;

/// A member's join or leave.
#[derive(Clone, Debug)]
pub struct MemberEvent {
    pub change: Difference,
    pub id: EntryId,
}

impl MemberEvent {
    /// Decodes an entry of a feed into its key and its event; `None` if it is no event.
    pub fn of_feed(body: &[u8]) -> Option<(&[u8], MemberEvent)> {
        let mut values = fields(body).skip(1).step_by(2);
        let (key, member, event) = (values.next()?, values.next()?, values.next()?);
        Some((key, MemberEvent::parse(member, event, values.nth(1)?)?))
    }

    /// Decodes a field of `hc:seen`.
    fn of_seen(member: &[u8], value: &[u8]) -> Option<MemberEvent> {
        let mut words = value.split(|byte| *byte == b' ');
        MemberEvent::parse(member, words.next()?, words.next()?)
    }

    fn parse(member: &[u8], event: &[u8], id: &[u8]) -> Option<MemberEvent> {
        let has_joined = matches!(event, b"join" | b"leave").then_some(event == b"join")?;
        let change = Difference { member: Name::from_slice(member), has_joined };
        Some(MemberEvent { change, id: EntryId::parse(id, 0)? })
    }
}

/// Consecutive entries of a feed, the newest first.
#[derive(Default)]
pub struct FeedExcerpt {
    pub bodies: Vec<Vec<u8>>,
    /// The id of the next older entry.
    pub next: Option<EntryId>,
    /// The time up to which entries may have been trimmed or deleted (Unix ms).
    pub trimmed_ms: u64,
}

/// How a member's last event in a feed relates to its key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FeedVerdict {
    /// The event needs no correction.
    Sound,
    /// The member is about to get an event anyway, unless it changes back.
    Undecided,
    /// The key's group has lost the event, and the key says the opposite.
    Contradicted,
}

impl RecordedKeys<'_> {
    /// Reads a feed backwards, beginning at the id `from`.
    pub fn read_feed(&self, feed: KeyRef<'_>, from: EntryId) -> FeedExcerpt {
        let (keys, mut excerpt, mut bytes) = (self.open(&[feed]), FeedExcerpt::default(), 0);
        let Ok(Some(stream)) = keys.stream(feed) else { return excerpt };
        let ledger = stream.all().ledger();
        if ledger.deleted != 0 {
            let first = stream.all().ids().next().unwrap_or(ledger.last);
            excerpt.trimmed_ms = first.min(ledger.last).max(ledger.max_deleted).ms;
        }
        for entry in stream.all().entries_in(EntryId::MIN..=from).rev() {
            if excerpt.bodies.len() == EXCERPT_ENTRIES || bytes >= EXCERPT_BYTES {
                excerpt.next = Some(entry.id());
                break;
            }
            let body = put_fields(entry.strings());
            bytes += body.len();
            excerpt.bodies.push(body);
        }
        excerpt
    }

    /// Compares a member's last event in a feed with the key.
    pub fn judge(&self, key: KeyRef<'_>, event: &MemberEvent) -> FeedVerdict {
        self.with_sides(key, |sides| sides.judge(event))
    }

    /// Writes the opposite of an event that is contradicted. Returns false if it no longer is.
    /// `feed` is as for [`RecordedKeys::announce`].
    #[must_use]
    pub fn revoke(&self, key: KeyRef<'_>, lost: &MemberEvent, feed: Option<&[u8]>) -> bool {
        let names = EventKeys::names(key);
        let targets = self.event_keys(key, &names, feed);
        let mut keys = self.open_to_write(key, &targets.written());
        let is_due = Sides::of(&keys, key, targets.seen).judge(lost) == FeedVerdict::Contradicted;
        if is_due {
            let change = Difference { has_joined: !lost.change.has_joined, ..lost.change.clone() };
            self.write_event(&mut keys, &targets, &change, Some(lost.id));
            targets.streams().for_each(|stream| self.limit_length(&mut keys, stream));
            drop(keys);
            self.keyspace.recording.status.lock().events += 1;
        }
        is_due
    }

    /// Scans the last events of a key's members. The cursor is 0 at the start and at the end.
    pub fn last_events(&self, key: KeyRef<'_>, cursor: u64) -> (u64, Vec<MemberEvent>) {
        self.with_sides(key, |sides| {
            let page = sides.seen.as_ref().map(|seen| seen.scan(cursor, PAGE));
            let (cursor, members) = page.unwrap_or_default();
            (cursor, members.iter().filter_map(|member| sides.last_event(member)).collect())
        })
    }

    /// Gives events to the key's feed once more. `feed` is as for [`RecordedKeys::announce`].
    pub fn deliver_again(&self, key: KeyRef<'_>, events: &[MemberEvent], feed: Option<&[u8]>) {
        let names = EventKeys::names(key);
        let targets = self.event_keys(key, &names, feed);
        for events in events.chunks(AT_ONCE) {
            let keys = self.open(&[targets.events]);
            let stream = keys.stream(targets.events).ok().flatten();
            let previous_of = |id: EntryId| {
                let entry = stream.as_ref()?.all().entries_in(id..=id).next()?;
                EntryId::parse(entry.strings().last()?, 0)
            };
            let encode = |event: &MemberEvent| {
                let previous = previous_of(event.id).map(|id| id.to_string()).unwrap_or_default();
                let id = event.id.to_string();
                let fields = event.change.fields(key, previous.as_bytes(), id.as_bytes());
                put_fields(fields.as_flattened().iter().copied())
            };
            let bodies: Vec<_> = events.iter().map(encode).collect();
            drop(stream);
            drop(keys);
            targets.copy.into_iter().for_each(|copy| self.add_to_feed(copy, &bodies));
        }
    }
}

impl Sides<'_> {
    fn last_event(&self, member: &[u8]) -> Option<MemberEvent> {
        MemberEvent::of_seen(member, &self.seen.as_ref()?.get(member)?)
    }

    fn judge(&self, MemberEvent { change, id }: &MemberEvent) -> FeedVerdict {
        let member = &change.member;
        if self.last_event(member).is_some_and(|last| last.id >= *id) {
            FeedVerdict::Sound
        } else if self.event_for(member).is_some() {
            FeedVerdict::Undecided
        } else if [self.present.contains(member), self.is_announced(member)]
            .contains(&change.has_joined)
        {
            // The two differ only while a join waits for memory.
            FeedVerdict::Sound
        } else {
            FeedVerdict::Contradicted
        }
    }
}
