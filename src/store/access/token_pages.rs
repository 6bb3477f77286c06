//! Looks tokens of ONCE up in their pages, and appends new ones (docs/design/once.md).

use super::count_note::Counted;
use super::once_tokens;
use crate::forms::VISIBLE;
use crate::key::{KeyRef, TOKENS};
use crate::scope::Keys;
use crate::table::{
    Digest, PAGE_BYTES, Page, PageId, PagedCount, PagedToken, TokenRecord, digest_of,
};
use headcount_base::Tag;
use headcount_crdt::Deadline;

/// A page lasts longer than its first token by this fraction of the retention, or by a second. The
/// tokens of that time can share it.
const SLACK_PART: u64 = 64;
const SLACK_MIN_MS: u64 = 1_000;

/// A record of a token.
pub struct FoundRecord {
    pub record: TokenRecord,
    /// Whether the record is that of a decision which the next primary has lacked (O7).
    pub is_unconfirmed: bool,
}

/// Finds and stores the tokens of ONCE, and notes what their commands have counted or taken.
pub struct ScopeTokens<'a, 'k> {
    pub(super) keys: &'a mut Keys<'k>,
}

impl ScopeTokens<'_, '_> {
    /// The records that pages have of a token which has not expired, the latest first. The scope
    /// holds [`once_tokens::to_lock`] exclusively.
    pub fn find(&self, token: &[u8]) -> Vec<FoundRecord> {
        let mut found = self.paged_tokens(digest_of(token));
        found.retain(|(_, token)| token.expires_at_ms > self.keys.now_ms);
        found.sort_by_key(|(tag, _)| std::cmp::Reverse(*tag));
        let unfetched = self.keys.keyspace.unfetched_decisions();
        let record = |(tag, PagedToken { record, .. }): (Tag, PagedToken)| {
            let is_missed = |stamp| unfetched.has(tag.replica.node_id(), stamp);
            FoundRecord { is_unconfirmed: record.decided_at.is_some_and(is_missed), record }
        };
        found.into_iter().map(record).collect()
    }

    /// All records of a token in pages, each with the tag of its execution.
    pub(super) fn paged_tokens(&self, digest: Digest) -> Vec<(Tag, PagedToken)> {
        let (pages, mut found) = (self.keys.keyspace.once.pages_of(digest), Vec::new());
        for id in pages {
            self.read_page(id, &id.name(), |page, _| {
                found.extend(page.find(digest).map(|token| (page.tag_of(&token), token)));
            });
        }
        found
    }

    /// Puts the records of a token into this node's next batch, without their contents (O6). The
    /// scope holds [`once_tokens::to_lock`] exclusively.
    pub fn repeat(&mut self, token: &[u8]) {
        let keyspace = self.keys.keyspace;
        if !keyspace.has_peers() {
            return;
        }
        let pages = keyspace.once.pages_of(digest_of(token));
        let pages = pages.into_iter().filter(|id| id.writer != keyspace.me()).map(PageId::name);
        for name in pages.chain([token.to_vec(), once_tokens::name_of_users(token)]) {
            let key = KeyRef::new(TOKENS, &name);
            if let Some((entry, dirty)) =
                self.keys.shard_mut(key).find_to_change(key.hash, key.name)
                && entry.flags.has(VISIBLE)
            {
                keyspace.mark_counted(keyspace.lock_of(key), dirty, key.hash, entry);
            }
        }
    }

    /// Stores a token in a page, with the increment that its command has just made, if any.
    pub fn add(
        &mut self,
        token: &[u8],
        record: TokenRecord,
        counted: Option<Counted<'_>>,
        expires_at_ms: u64,
    ) {
        let counted = counted.map(|counted| {
            let mut buckets = Vec::new();
            let count = self.locate_count(counted, &mut buckets);
            PagedCount { has_short_period: self.has_short_period(&count), count, buckets }
        });
        let (digest, ran_ms) = (digest_of(token), self.keys.now_ms);
        let token = PagedToken { digest, ran_ms, expires_at_ms, record, counted };
        let slack_ms = (expires_at_ms.saturating_sub(ran_ms) / SLACK_PART).max(SLACK_MIN_MS);
        let latest_ms = expires_at_ms.saturating_add(slack_ms);
        let (keyspace, me) = (self.keys.keyspace, self.keys.keyspace.me());
        let open = keyspace.once.take_open(me, expires_at_ms..=latest_ms);
        let (id, page_ms) = open.filter(|(id, _)| self.append(*id, &token)).unwrap_or_else(|| {
            let id = PageId { writer: me, begun: keyspace.stamp(ran_ms) };
            self.begin_page(id, latest_ms, &token);
            (id, latest_ms)
        });
        keyspace.once.put_open(id, page_ms);
    }

    /// Returns false if the page is full, or no longer exists.
    fn append(&mut self, id: PageId, token: &PagedToken) -> bool {
        let name = id.name();
        let longer = self.read_page(id, &name, |page, bytes| [bytes, &page.encode(token)].concat());
        let Some(longer) = longer.filter(|it| it.len() <= PAGE_BYTES) else { return false };
        self.keys.set_string(KeyRef::new(TOKENS, &name), &longer, Deadline::Keep);
        true
    }

    fn begin_page(&mut self, id: PageId, expires_at_ms: u64, token: &PagedToken) {
        let mut bytes = Page::header(token);
        let record = Page::parse(id, expires_at_ms, &bytes).map(|page| page.encode(token));
        bytes.extend(record.unwrap_or_default());
        self.keys.set_string(KeyRef::new(TOKENS, &id.name()), &bytes, Deadline::At(expires_at_ms));
    }

    /// Calls `read` with a page and all its bytes, unless it has expired.
    fn read_page<R>(
        &self,
        id: PageId,
        name: &[u8],
        read: impl FnOnce(Page<'_>, &[u8]) -> R,
    ) -> Option<R> {
        let entry = self.keys.entry(KeyRef::new(TOKENS, name)).ok()??;
        let bytes = entry.string(self.keys.now_ms).ok()??;
        Some(read(Page::parse(id, entry.deadline_ms(self.keys.now_ms)?, &bytes)?, &bytes))
    }
}
