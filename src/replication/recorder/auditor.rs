//! Runs the audits of a term one after the other, and serves the feeds of this group to the audits
//! of other groups.

use super::audit::Audit;
use super::facts::{RecorderEffect, RecorderFacts};
use super::horizon::Horizon;
use super::relay::Relay;
use crate::wire::{FeedCursor, FeedPage, FeedQuery, RecorderMessage};
use headcount_base::derived_key::FEED;
use headcount_base::{EntryId, MonoMs, NodeId, UnixMs};
use headcount_store::{KeyRef, RecordedKeys};
use std::collections::{BTreeMap, VecDeque};

/// The time after which a query counts as lost, and the next feed has its turn.
const PAGE_MS: u64 = 1_000;

#[derive(Debug, Default)]
pub(super) struct Auditor {
    /// The horizon for which the audits have begun.
    horizon: Option<Horizon>,
    /// The audits that are not complete. Only the first one advances.
    audits: VecDeque<Audit>,
    /// When the first audit asked another group for the page that it awaits.
    asked_ms: Option<MonoMs>,
    /// The latest query of each node, which is answered after the next poll.
    queries: BTreeMap<NodeId, FeedQuery>,
}

impl Auditor {
    /// Begins the audits from scratch if the horizon has changed. No earlier ones had `number`.
    pub(super) fn follow(
        &mut self,
        horizon: Horizon,
        number: u64,
        keys: &RecordedKeys<'_>,
        facts: &RecorderFacts<'_>,
    ) {
        if self.horizon.replace(horizon) == Some(horizon) {
            return;
        }
        let Some(lost_ms) = horizon.latest_ms() else { return };
        let until_ms = lost_ms.saturating_add(facts.clock_slack_ms).min(UnixMs::new(keys.now_ms));
        let exposed_ms = UnixMs::new(keys.oldest_ms())..until_ms;
        let prefixes = keys.rules.events.iter().filter(|_| !exposed_ms.is_empty());
        let audit =
            |prefix: &Vec<u8>| Audit::new(number, [FEED, prefix].concat(), exposed_ms.clone());
        (self.audits, self.asked_ms) = (prefixes.map(audit).collect(), None);
    }

    pub(super) fn needs_poll(&self) -> bool {
        self.is_awaited() || !self.audits.is_empty() && self.asked_ms.is_none()
    }

    /// Whether another recorder waits for a page.
    pub(super) fn is_awaited(&self) -> bool {
        !self.queries.is_empty()
    }

    /// Asks for the next page, if another group has it.
    pub(super) fn ask(&mut self, facts: &RecorderFacts<'_>, effects: &mut Vec<RecorderEffect>) {
        let now_ms = facts.now.mono_ms;
        if self.asked_ms.take_if(|ms| now_ms >= *ms + PAGE_MS).is_some() {
            self.audits.rotate_left(self.audits.len().min(1));
        }
        if self.asked_ms.is_none()
            && let Some(query) = self.audits.front().and_then(Audit::query)
            && !facts.owns(&query.feed)
        {
            self.asked_ms = Some(now_ms);
            let group = facts.group_of(&query.feed);
            let nodes = facts.roster.entries.iter().filter(|it| Some(&*it.group) == group);
            let message = RecorderMessage::FeedQuery(query);
            effects.extend(nodes.map(|it| RecorderEffect::Send(it.node, message.clone())));
        }
    }

    /// Answers the queries and takes a step in an audit, after a poll has succeeded.
    pub(super) fn advance(
        &mut self,
        keys: &RecordedKeys<'_>,
        facts: &RecorderFacts<'_>,
        relay: &mut Relay,
        effects: &mut Vec<RecorderEffect>,
    ) {
        for (node, query) in std::mem::take(&mut self.queries) {
            effects.push(RecorderEffect::Send(node, RecorderMessage::FeedPage(read(query, keys))));
        }
        let Some(audit) = self.audits.front_mut() else { return };
        if let Some(query) = audit.query().filter(|query| facts.owns(&query.feed)) {
            audit.take_page(read(query, keys));
        }
        if audit.advance(keys, facts, relay) {
            self.audits.pop_front();
        }
    }

    pub(super) fn receive_query(
        &mut self,
        node: NodeId,
        query: FeedQuery,
        keys: &RecordedKeys<'_>,
        facts: &RecorderFacts<'_>,
    ) {
        if facts.owns_feed(query.from.db, &query.feed, keys.keyspace) {
            self.queries.insert(node, query);
        }
    }

    /// Takes a page, also one that comes late. Its audit is the next to advance.
    pub(super) fn receive_page(&mut self, page: FeedPage) {
        let has_asked = |audit: &Audit| audit.query().as_ref() == Some(&page.query);
        if let Some(at) = self.audits.iter().position(has_asked) {
            self.audits[at].take_page(page);
            self.audits.rotate_left(at);
            self.asked_ms = None;
        }
    }
}

fn read(query: FeedQuery, keys: &RecordedKeys<'_>) -> FeedPage {
    let FeedCursor { db, ms, seq } = query.from;
    let excerpt = keys.read_feed(KeyRef::new(db, &query.feed), EntryId { ms, seq });
    let next_db = || (db + 1..keys.keyspace.databases()).find(|db| keys.keyspace.is_in_use(*db));
    let next = match excerpt.next {
        Some(id) => Some(FeedCursor::at(db, id)),
        None => next_db().map(|db| FeedCursor::at(db, EntryId::MAX)),
    };
    FeedPage { query, bodies: excerpt.bodies, trimmed_ms: UnixMs::new(excerpt.trimmed_ms), next }
}
