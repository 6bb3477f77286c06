//! Writes and trims the streams of events: those of keys, feeds and outboxes.
//!
//! The field of a member that has left gets its deadline when the leave is written, so a later
//! change of `events-retention` does not affect that field. If a client adds an entry with an id in
//! the future, the later events of that stream get higher ids, which no longer tell the time.

use super::members::Missing;
use super::recorded::{Difference, RecordedKeys, Sides};
use super::stream::{StreamEdit, StreamView};
use crate::key::KeyRef;
use crate::scope::Keys;
use headcount_base::derived_key::{DISPLACED, Derived, FEED};
use headcount_base::{Name, Tag, is_planted};
use headcount_crdt::{EntryId, Kind, MemberDeadline, put_fields};
use smallvec::SmallVec;

/// Number of entries that are written under one lock. Twice as many may be removed.
pub(super) const AT_ONCE: usize = 64;
/// The estimated memory of an entry or a field beyond the names in it, and that of a new key.
const ENTRY_BYTES: usize = 30;
const KEY_BYTES: usize = 200;

/// An event that waits in an outbox.
pub struct OutboxEntry {
    pub id: EntryId,
    /// The encoded fields of its entry in the feed.
    pub body: Vec<u8>,
}

/// A recorded key, and the keys to which its events are written.
pub(super) struct EventKeys<'n> {
    key: KeyRef<'n>,
    pub(super) seen: KeyRef<'n>,
    pub(super) events: KeyRef<'n>,
    /// The feed or the outbox, if the key has a feed.
    pub(super) copy: Option<KeyRef<'n>>,
}

impl<'n> EventKeys<'n> {
    /// The names that [`RecordedKeys::event_keys`] borrows.
    pub(super) fn names(key: KeyRef<'_>) -> [Vec<u8>; 3] {
        [Derived::Seen, Derived::Events, Derived::Outbox].map(|it| it.name(key.name))
    }

    pub(super) fn streams(&self) -> impl Iterator<Item = KeyRef<'n>> {
        [self.events].into_iter().chain(self.copy)
    }

    pub(super) fn written(&self) -> Vec<(KeyRef<'n>, Kind)> {
        let streams = self.streams().map(|stream| (stream, Kind::Stream));
        [(self.seen, Kind::Hash)].into_iter().chain(streams).collect()
    }
}

impl Difference {
    fn event(&self) -> &'static [u8] {
        if self.has_joined { b"join" } else { b"leave" }
    }

    /// The fields of the event's entry in a feed. The key's own stream lacks the last one.
    pub(super) fn fields<'a>(
        &'a self,
        key: KeyRef<'a>,
        previous: &'a [u8],
        id: &'a [u8],
    ) -> [[&'a [u8]; 2]; 5] {
        [
            [b"key", key.name],
            [b"member", &self.member],
            [b"event", self.event()],
            [b"previous", previous],
            [b"id", id],
        ]
    }
}

impl<'k> RecordedKeys<'k> {
    /// Writes the events of those members that still differ (E5). `feed` is the key's feed, if this
    /// node may write that. Returns whether events were left in the key's outbox instead.
    pub fn announce(&self, key: KeyRef<'_>, noted: &[Difference], feed: Option<&[u8]>) -> bool {
        let names = EventKeys::names(key);
        let targets = self.event_keys(key, &names, feed);
        let written = targets.written();
        let mut count = 0;
        for noted in noted.chunks(AT_ONCE) {
            let mut keys = self.open_to_write(key, &written);
            for difference in noted {
                let sides = Sides::of(&keys, key, targets.seen);
                let event = match is_planted!(EventNotCheckedAgain) {
                    true => Some(!sides.is_announced(&difference.member)),
                    false => sides.event_for(&difference.member),
                };
                drop(sides);
                if event == Some(difference.has_joined) {
                    self.write_event(&mut keys, &targets, difference, None);
                    count += 1;
                }
            }
            targets.streams().for_each(|stream| self.limit_length(&mut keys, stream));
        }
        self.keyspace.recording.status.lock().events += count;
        targets.copy.is_some_and(|copy| Some(copy.name) != feed)
    }

    /// Chooses the keys to which the events of `key` are written.
    pub(super) fn event_keys<'n>(
        &self,
        key: KeyRef<'n>,
        names: &'n [Vec<u8>; 3],
        feed: Option<&'n [u8]>,
    ) -> EventKeys<'n> {
        let [seen, events, outbox] = names.each_ref().map(|name| KeyRef::new(key.db, name));
        // Events must not overtake those that have waited since before the feed came here.
        let is_empty =
            || !matches!(self.open(&[outbox]).stream(outbox), Ok(Some(it)) if it.length() > 0);
        let copy = match feed {
            Some(feed) if is_empty() => Some(KeyRef::new(key.db, feed)),
            _ => self.rules.feed_of(key.name).map(|_| outbox),
        };
        EventKeys { key, seen, events, copy }
    }

    /// Writes the field and the entries of an event. Its id is made from the field's stamp, so the
    /// event with the highest id is the one that remains in the hash (E2).
    /// `lost` is the id of the member's previous event, if only the feed still has that.
    pub(super) fn write_event(
        &self,
        keys: &mut Keys<'_>,
        targets: &EventKeys<'_>,
        change: &Difference,
        lost: Option<EntryId>,
    ) {
        let EventKeys { key, seen, events, copy } = *targets;
        let (Difference { member, has_joined }, event) = (change, change.event());
        let expires_at_ms = (!has_joined).then(|| self.now_ms + self.retention_ms());
        let written = keys.edit_hash(seen, Missing::Create, |hash| {
            let id = self.id_of(hash.write.tag);
            let (view, text) = (hash.view(), id.to_string().into_bytes());
            let id_in = |last: &[u8]| Some(last.split(|byte| *byte == b' ').nth(1)?.to_vec());
            let previous = view.get(member).and_then(|last| id_in(&last)).unwrap_or_default();
            let new_bytes = if view.is_empty() { 2 * (KEY_BYTES + key.name.len()) } else { 0 };
            hash.set(member, &[event, b" ", &text].concat(), MemberDeadline::Set(expires_at_ms));
            (id, text, previous, new_bytes)
        });
        let Ok(Some((id, text, previous, new_bytes))) = written else { return };
        let previous = lost.map_or(previous, |id| id.to_string().into_bytes());
        let fields = change.fields(key, &previous, &text);
        let body = |count: usize| put_fields(fields[..count].as_flattened().iter().copied());
        append(keys, events, id, &body(4));
        copy.into_iter().for_each(|copy| append(keys, copy, id, &body(5)));
        let places = 2 + usize::from(copy.is_some());
        self.keyspace
            .recording
            .note_events_growth(new_bytes + places * (ENTRY_BYTES + member.len()));
    }

    /// An id that sorts as the tag does, and that no other node chooses.
    fn id_of(&self, Tag { stamp, replica }: Tag) -> EntryId {
        let seq = match self.keyspace.has_peers() {
            true => stamp.count() << 32 | u64::from(replica.node),
            false => stamp.count(),
        };
        EntryId { ms: stamp.ms(), seq }
    }

    /// Locks `key` and the keys to be written, and renames those of them that cannot be written.
    pub(super) fn open_to_write(
        &self,
        key: KeyRef<'_>,
        written: &[(KeyRef<'_>, Kind)],
    ) -> Keys<'k> {
        let is_in_the_way = |keys: &Keys<'_>, (key, kind): &(KeyRef<'_>, Kind)| {
            keys.kind(*key).ok().flatten().is_some_and(|found| found != *kind)
                || matches!(keys.stream(*key), Ok(Some(it)) if it.last_id().ms >= u64::MAX - 1)
        };
        let names = || written.iter().map(|(key, _)| *key).chain([key]);
        let keys = self.open(&names().collect::<SmallVec<_, 4>>());
        if !written.iter().any(|it| is_in_the_way(&keys, it)) {
            return keys;
        }
        drop(keys);
        let aside: Vec<_> = written.iter().map(|(key, _)| [DISPLACED, key.name].concat()).collect();
        let mut all: Vec<KeyRef<'_>> = names().collect();
        all.extend(aside.iter().map(|name| KeyRef::new(key.db, name)));
        let mut keys = self.open(&all);
        for it in written {
            if is_in_the_way(&keys, it) {
                keys.copies().displace(it.0);
            }
        }
        keys
    }

    /// The oldest events in a key's outbox, up to the one with which they exceed `max_bytes`.
    pub fn read_outbox(&self, key: KeyRef<'_>, max_bytes: usize) -> Vec<OutboxEntry> {
        let name = Derived::Outbox.name(key.name);
        let (outbox, mut bytes) = (KeyRef::new(key.db, &name), 0);
        let keys = self.open(&[outbox]);
        let Ok(Some(stream)) = keys.stream(outbox) else { return Vec::new() };
        let entries = stream.all().entries_in(EntryId::MIN..=EntryId::MAX).map_while(|entry| {
            let body = (bytes < max_bytes).then(|| put_fields(entry.strings()))?;
            bytes += body.len();
            Some(OutboxEntry { id: entry.id(), body })
        });
        entries.collect()
    }

    /// Removes events from a key's outbox, because its feed has them.
    pub fn clear_outbox(&self, key: KeyRef<'_>, ids: &[EntryId]) {
        let name = Derived::Outbox.name(key.name);
        let outbox = KeyRef::new(key.db, &name);
        for ids in ids.chunks(2 * AT_ONCE) {
            let delete = |stream: &mut StreamEdit<'_>| stream.delete(ids.iter().copied(), false);
            _ = self.open(&[outbox]).edit_stream(outbox, Missing::Skip, delete);
        }
    }

    /// Adds events that were written earlier to a feed or an outbox, under new entry ids.
    pub fn add_to_feed(&self, feed: KeyRef<'_>, bodies: &[Vec<u8>]) {
        for bodies in bodies.chunks(AT_ONCE) {
            let mut keys = self.open_to_write(feed, &[(feed, Kind::Stream)]);
            for body in bodies {
                append(&mut keys, feed, self.id_of(self.keyspace.write(self.now_ms).tag), body);
            }
            self.limit_length(&mut keys, feed);
        }
    }

    /// Removes some entries that are too old or too many, or else the stream if nobody needs it.
    /// Returns the number of removed entries.
    pub fn trim(&self, key: KeyRef<'_>) -> usize {
        let mut keys = self.open(&[key]);
        if matches!(keys.stream(key), Ok(Some(stream)) if self.is_unused(key.name, &stream)) {
            keys.delete(key);
        }
        self.remove_surplus(&mut keys, key)
    }

    /// Whether [`RecordedKeys::trim`] would change a stream.
    pub(super) fn is_overdue(&self, name: &[u8], stream: &StreamView<'_>) -> bool {
        self.is_unused(name, stream) || self.surplus(stream).next().is_some()
    }

    /// An empty feed still tells an audit that its events were trimmed, and not lost (A2).
    fn is_unused(&self, name: &[u8], stream: &StreamView<'_>) -> bool {
        let is_recent_feed = || name.starts_with(FEED) && stream.last_id().ms >= self.oldest_ms();
        stream.length() == 0 && stream.all().group_count() == 0 && !is_recent_feed()
    }

    pub(super) fn limit_length(&self, keys: &mut Keys<'_>, key: KeyRef<'_>) {
        let max = self.rules.events_max_entries as usize;
        if matches!(keys.stream(key), Ok(Some(stream)) if stream.length() > max) {
            self.remove_surplus(keys, key);
        }
    }

    fn remove_surplus(&self, keys: &mut Keys<'_>, key: KeyRef<'_>) -> usize {
        let Ok(Some(stream)) = keys.stream(key) else { return 0 };
        let ids: Vec<EntryId> = self.surplus(&stream).take(2 * AT_ONCE).collect();
        if ids.is_empty() {
            return 0;
        }
        let has_groups = stream.all().group_count() > 0;
        if Derived::Outbox.source(key.name).is_some()
            || has_groups && ids.iter().any(|id| stream.all().is_needed(*id))
        {
            let source = Derived::parse(key.name).map(|it| it.1).or(key.name.strip_prefix(FEED));
            let prefix = source.and_then(|source| self.rules.events.longest_of(source));
            let unread = (Name::from_slice(prefix.unwrap_or_default()), self.now_ms);
            self.keyspace.recording.status.lock().unread = Some(unread);
        }
        _ = keys.edit_stream(key, Missing::Skip, |stream| {
            ids.iter().filter(|_| has_groups).for_each(|id| stream.drop_references(*id));
            stream.delete(ids.iter().copied(), false)
        });
        ids.len()
    }

    /// The ids of the entries that are too old or too many.
    fn surplus(&self, stream: &StreamView<'_>) -> impl Iterator<Item = EntryId> {
        let excess = stream.length().saturating_sub(self.rules.events_max_entries as usize);
        let oldest_ms = self.oldest_ms();
        let ids = stream.all().ids().enumerate();
        ids.map_while(move |(rank, id)| (rank < excess || id.ms < oldest_ms).then_some(id))
    }

    /// The time of the oldest events that are still kept (Unix ms).
    pub fn oldest_ms(&self) -> u64 {
        self.now_ms.saturating_sub(self.retention_ms())
    }

    fn retention_ms(&self) -> u64 {
        u64::from(self.rules.events_retention_s) * 1000
    }
}

/// Adds an entry. If a client has added a later id, readers would skip `id`, so the entry gets the
/// next one instead.
fn append(keys: &mut Keys<'_>, key: KeyRef<'_>, id: EntryId, body: &[u8]) {
    let ids = keys.entry_ids();
    _ = keys.edit_stream(key, Missing::Create, |stream| {
        let last = stream.view().last_id();
        let id = if id > last { Some(id) } else { ids.next(last, 0) };
        id.into_iter().for_each(|id| stream.add_entry(id, body, ids));
    });
}
