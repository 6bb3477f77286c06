//! An audit compares a feed with the keys of this group, after one of the two may have lost events
//! (rules A1 and A2 of docs/design/recording.md).
//!
//! It reads the feed backwards, notes the highest id of each member, and revokes the events that
//! this group has lost and its keys contradict. Then it scans the hashes `hc:seen`, and delivers
//! the last events that the feed lacks. Each step follows a poll, and takes a few milliseconds.
//!
//! A1 waits for E1 while the key and `hc:seen` differ. Each group reads the whole feed, and until
//! the audit ends its recorder keeps a hash and an id for each of its members in the feed.
//! Announcing all members again instead would repeat every event, and miss the members of whom only
//! the feed knows.

use super::facts::RecorderFacts;
use super::relay::Relay;
use crate::wire::batch::DbKey;
use crate::wire::{FeedCursor, FeedPage, FeedQuery};
use headcount_base::{EntryId, Name, UnixMs};
use headcount_store::{FeedVerdict, KeyRef, MemberEvent, RecordedKeys, SurveyFinding};
use std::collections::BTreeMap;
use std::ops::Range;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// Number of members that one step scans, and how many keys of a shard count as one.
const STEP_MEMBERS: usize = 2_048;
const KEYS_PER_MEMBER: usize = 8;
/// A correction needs a higher id than its event. So it waits for this node's clock, unless the
/// event is further ahead than this.
const AHEAD_MS_MAX: u64 = 60_000;

#[derive(Debug, Default)]
pub(super) struct Audit {
    /// Tells the pages for this audit from those for an earlier one.
    number: u64,
    feed: Vec<u8>,
    /// The times of the events that the feed may have lost (Unix ms).
    exposed_ms: Range<UnixMs>,
    /// Where the next page begins; `None` once the whole feed is read.
    cursor: Option<FeedCursor>,
    /// The entries of the last page that have yet to be judged, and their database.
    unjudged: Vec<Vec<u8>>,
    db: u16,
    /// The highest id that the feed has of each member, by [`fingerprint`].
    last_ids: BTreeMap<u64, EntryId>,
    /// [`FeedPage::trimmed_ms`] of each database.
    trimmed_ms: BTreeMap<u16, UnixMs>,
    /// The next shard to scan, and the keys that are left of the last one, with their cursors.
    position: u32,
    unscanned: Vec<(DbKey, u64)>,
}

impl Audit {
    pub(super) fn new(number: u64, feed: Vec<u8>, exposed_ms: Range<UnixMs>) -> Audit {
        let cursor = Some(FeedCursor::at(0, EntryId::MAX));
        Audit { number, feed, exposed_ms, cursor, ..Audit::default() }
    }

    /// The query for the page that the audit needs before its next step.
    pub(super) fn query(&self) -> Option<FeedQuery> {
        let from = self.cursor.filter(|_| self.unjudged.is_empty())?;
        Some(FeedQuery { audit: self.number, feed: self.feed.clone(), from })
    }

    /// Takes the answer to [`Audit::query`].
    pub(super) fn take_page(&mut self, page: FeedPage) {
        (self.db, self.cursor, self.unjudged) = (page.query.from.db, page.next, page.bodies);
        self.trimmed_ms.insert(self.db, page.trimmed_ms);
    }

    /// Takes a step after a poll has succeeded. Returns true if the audit is complete.
    pub(super) fn advance(
        &mut self,
        keys: &RecordedKeys<'_>,
        facts: &RecorderFacts<'_>,
        relay: &mut Relay,
    ) -> bool {
        if self.cursor.is_none() && self.unjudged.is_empty() {
            return self.scan(keys, facts, relay);
        }
        let mut bodies = std::mem::take(&mut self.unjudged);
        bodies.retain(|body| !self.judge(body, keys, facts, relay));
        self.unjudged = bodies;
        false
    }

    fn covers(&self, name: &[u8], keys: &RecordedKeys<'_>, facts: &RecorderFacts<'_>) -> bool {
        facts.owns(name)
            && keys.rules.has_events(name)
            && keys.rules.feed_of(name).is_some_and(|feed| feed == self.feed)
    }

    /// Revokes an entry of the feed if necessary (A1). Returns false if that cannot be told yet.
    fn judge(
        &mut self,
        body: &[u8],
        keys: &RecordedKeys<'_>,
        facts: &RecorderFacts<'_>,
        relay: &mut Relay,
    ) -> bool {
        let Some((name, event)) = MemberEvent::of_feed(body) else { return true };
        if self.db >= keys.keyspace.databases() || !self.covers(name, keys, facts) {
            return true;
        }
        let key = KeyRef::new(self.db, name);
        let last_id = self.last_ids.entry(fingerprint(key, &event)).or_default();
        if event.id < *last_id {
            return true;
        }
        *last_id = event.id;
        match keys.judge(key, &event) {
            _ if (keys.now_ms..keys.now_ms + AHEAD_MS_MAX).contains(&event.id.ms) => false,
            FeedVerdict::Sound => true,
            FeedVerdict::Undecided => false,
            FeedVerdict::Contradicted => {
                relay.note_outbox((key.db, Name::from_slice(name)), keys);
                keys.revoke(key, &event, facts.writable_feed(name, keys.rules).as_deref())
            }
        }
    }

    /// Delivers some last events that the feed lacks (A2). Returns true after the last key.
    fn scan(
        &mut self,
        keys: &RecordedKeys<'_>,
        facts: &RecorderFacts<'_>,
        relay: &mut Relay,
    ) -> bool {
        let mut cost = 0;
        while cost < STEP_MEMBERS {
            let Some((owned, cursor)) = self.unscanned.pop() else {
                let shard = keys.survey(
                    self.position,
                    &mut Default::default(),
                    &mut |db, name, finding| {
                        if finding == SurveyFinding::Seen && self.covers(name, keys, facts) {
                            self.unscanned.push(((db, Name::from_slice(name)), 0));
                        }
                    },
                );
                let Some(shard) = shard else { return true };
                self.position = shard.next;
                cost += 1 + shard.entries / KEYS_PER_MEMBER;
                continue;
            };
            let key = KeyRef::new(owned.0, &owned.1);
            let (cursor, mut events) = keys.last_events(key, cursor);
            cost += 1 + events.len();
            events.retain(|event| self.is_missing(key, event));
            if !events.is_empty() {
                let feed = facts.writable_feed(key.name, keys.rules);
                keys.deliver_again(key, &events, feed.as_deref());
                relay.note_outbox(owned.clone(), keys);
            }
            self.unscanned.extend((cursor != 0).then_some((owned, cursor)));
        }
        false
    }

    /// Whether the feed has lost a member's last event, rather than trimmed it.
    fn is_missing(&self, key: KeyRef<'_>, event: &MemberEvent) -> bool {
        self.exposed_ms.contains(&UnixMs::new(event.id.ms))
            && match self.last_ids.get(&fingerprint(key, event)) {
                Some(last_id) => *last_id < event.id,
                None => {
                    self.trimmed_ms.get(&key.db).is_none_or(|ms| *ms < UnixMs::new(event.id.ms))
                }
            }
    }
}

/// Identifies a member of a key in eight bytes, however long their names are.
fn fingerprint(key: KeyRef<'_>, event: &MemberEvent) -> u64 {
    xxh3_64_with_seed(&event.change.member, xxh3_64_with_seed(key.name, key.db.into()))
}
