//! Finds the pages that have a token. The index is in memory only, and follows every change of a
//! page, whether a command, a merge or the log has made it.

use super::page::{Digest, Page, PageId};
use super::tag_table::TagTable;
use headcount_base::hash::NameHasher;
use headcount_base::{Replica, Stamp};
use smallvec::SmallVec;
use std::cmp::Reverse;
use std::collections::{BinaryHeap, HashMap};
use std::hash::BuildHasher;

/// The index is divided into this many tables, so that rebuilding one delays no client for long.
const TABLES: usize = 256;
/// The memory that a page takes besides its bytes: its key, and its entries in this index.
const PAGE_OVERHEAD_BYTES: u64 = 320;
/// Maximum number of pages that a node appends to, for tokens with different retention.
const OPEN_PAGES_MAX: usize = 16;

#[derive(Clone, Copy, Debug)]
struct IndexedPage {
    id: PageId,
    /// The length of the records that are in the index.
    bytes: u32,
    tokens: u32,
}

#[derive(Debug, Default)]
pub(crate) struct TokenIndex {
    /// There are no tables before the first token.
    tables: Vec<TagTable>,
    /// The pages by their numbers, which only this index uses.
    pages: HashMap<u32, IndexedPage, NameHasher>,
    numbers: HashMap<PageId, u32, NameHasher>,
    last_number: u32,
    by_expiry: BinaryHeap<Reverse<(u64, u32)>>,
    /// The pages that this node appends to, with their expiry times, the least recently used first.
    open: Vec<(PageId, u64)>,
    /// The table that [`TokenIndex::shrink`] looks at next.
    next_table: usize,
    pub(super) tokens: u64,
    record_bytes: u64,
    /// The sum of the seconds for which each token that was ever indexed was going to be kept.
    pub(super) token_seconds: u64,
    /// The stamp of each node's latest decision that was ever indexed.
    pub(super) last_decisions: HashMap<u32, Stamp, NameHasher>,
}

impl TokenIndex {
    pub(super) fn page_count(&self) -> u64 {
        self.pages.len() as u64
    }

    /// The approximate memory of all pages and of the index.
    pub(super) fn bytes(&self) -> u64 {
        let tables: usize = self.tables.iter().map(TagTable::bytes).sum();
        self.record_bytes + self.page_count() * PAGE_OVERHEAD_BYTES + tables as u64
    }

    /// The pages that may have a token. They rarely lack it.
    pub(crate) fn pages_of(&self, digest: Digest) -> SmallVec<PageId, 2> {
        let (table, tag) = locate(digest);
        let numbers = self.tables.get(table).into_iter().flat_map(|table| table.get(tag));
        let mut found = SmallVec::new();
        for page in numbers.filter_map(|number| self.pages.get(&number)) {
            if !found.contains(&page.id) {
                found.push(page.id);
            }
        }
        found
    }

    /// Adds the tokens that were appended to a page since it was last seen. `is_known` gets those
    /// that another record may have too.
    pub(super) fn add(&mut self, page: &Page<'_>, now_ms: u64, is_known: &mut dyn FnMut(Digest)) {
        let number = self.number_of(page);
        let skipped = self.pages.get(&number).map_or(0, |it| it.bytes as usize);
        let mut added = 0;
        for (digest, rest) in page.entries(skipped) {
            if let Some(stamp) = page.decided_at(rest) {
                let last = self.last_decisions.entry(page.id.writer.node).or_default();
                *last = stamp.max(*last);
            }
            let (table, tag) = locate(digest);
            let (table, is_live) = (&mut self.tables[table], |it| self.pages.contains_key(&it));
            if table.get(tag).any(is_live) {
                is_known(digest);
            }
            if table.is_full() {
                table.rebuild(1, is_live);
            }
            table.insert(tag, number);
            added += 1;
        }
        let added_bytes = page.records.len().saturating_sub(skipped) as u32;
        if let Some(indexed) = self.pages.get_mut(&number) {
            indexed.bytes += added_bytes;
            indexed.tokens += added;
        }
        self.tokens += u64::from(added);
        self.record_bytes += u64::from(added_bytes);
        let kept_s = page.expires_at_ms.saturating_sub(now_ms) / 1000;
        self.token_seconds = self.token_seconds.wrapping_add(kept_s.wrapping_mul(added.into()));
    }

    fn number_of(&mut self, page: &Page<'_>) -> u32 {
        *self.numbers.entry(page.id).or_insert_with(|| {
            self.tables.resize_with(TABLES, TagTable::default);
            // The numbers wrap around, and a page with a long retention may still have the next
            // one.
            while self.last_number == 0 || self.pages.contains_key(&self.last_number) {
                self.last_number = self.last_number.wrapping_add(1);
            }
            let number = self.last_number;
            self.last_number = number.wrapping_add(1);
            self.pages.insert(number, IndexedPage { id: page.id, bytes: 0, tokens: 0 });
            self.by_expiry.push(Reverse((page.expires_at_ms, number)));
            number
        })
    }

    /// Removes the page that expires first, if it has expired and its key `is_gone`. Until then a
    /// clock that is set back would show the page again.
    pub(super) fn remove_expired(&mut self, now_ms: u64, is_gone: impl Fn(PageId) -> bool) -> bool {
        let Some(&Reverse((expires_at_ms, number))) = self.by_expiry.peek() else { return false };
        let Some(&page) = self.pages.get(&number) else { return false };
        if expires_at_ms > now_ms || !is_gone(page.id) {
            return false;
        }
        self.by_expiry.pop();
        self.pages.remove(&number);
        self.numbers.remove(&page.id);
        self.tokens -= u64::from(page.tokens);
        self.record_bytes -= u64::from(page.bytes);
        true
    }

    /// Frees some memory if most tokens have expired. Insertions do that as long as there are any.
    pub(super) fn shrink(&mut self) {
        if self.pages.is_empty() {
            *self = TokenIndex { token_seconds: self.token_seconds, ..TokenIndex::default() };
            return;
        }
        self.next_table = (self.next_table + 1) % TABLES;
        let table = &mut self.tables[self.next_table];
        if table.len() as u64 > 16 + 2 * self.tokens / TABLES as u64 {
            table.rebuild(0, |number| self.pages.contains_key(&number));
        }
        if self.pages.len() * 8 < self.pages.capacity() {
            self.pages.shrink_to_fit();
            self.numbers.shrink_to_fit();
            self.by_expiry.shrink_to_fit();
        }
    }

    /// Takes an open page of the replica `me` that expires within `range`, and its expiry time.
    pub(crate) fn take_open(
        &mut self,
        me: Replica,
        range: std::ops::RangeInclusive<u64>,
    ) -> Option<(PageId, u64)> {
        let fits = |(id, at_ms): &(PageId, u64)| id.writer == me && range.contains(at_ms);
        self.open.iter().rposition(fits).map(|at| self.open.remove(at))
    }

    /// Makes a page available for further tokens.
    pub(crate) fn put_open(&mut self, id: PageId, expires_at_ms: u64) {
        if self.open.len() == OPEN_PAGES_MAX {
            self.open.remove(0);
        }
        self.open.push((id, expires_at_ms));
    }
}

/// The table and the tag of a token. They depend on the process's seed, against chosen collisions.
fn locate(digest: Digest) -> (usize, u32) {
    let hash = NameHasher::default().hash_one(digest);
    (hash as usize % TABLES, (hash >> 32) as u32)
}
