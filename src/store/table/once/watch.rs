//! Keeps what is derived from the database of tokens up to date, and measures that database.

use super::index::TokenIndex;
use super::page::{Digest, Page, PageId, digest_of};
use super::repeats::Repeats;
use crate::forms::{Entry, VISIBLE};
use crate::key::{KeyRef, OF_USERS, REPEATS, TOKENS, TRIM_HORIZONS, UNFETCHED, USER_CHANGES};
use crate::table::set_copy::SetCopy;
use crate::table::{Keyspace, LargeReplies, is_record_field};
use headcount_base::hash::TOKEN_PAGES;
use headcount_base::{Name, Replica, Stamp};
use headcount_crdt::Key;
use parking_lot::Mutex;
use smallvec::SmallVec;
use std::ops::RangeInclusive;

/// Maximum number of expired pages that leave the index while their shard is locked once.
const EXPIRED_AT_ONCE: usize = 4_096;
/// The approximate memory of a token that has keys of its own.
const KEYED_TOKEN_BYTES: u64 = 400;

/// How many tokens of ONCE a node has, including those of other nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TokenUsage {
    /// Each command that has run more than once counts as a further token.
    pub tokens: u64,
    /// Their approximate memory without large replies, and the size of these.
    pub bytes: u64,
    pub reply_bytes: u64,
    /// A counter to which each new token adds the seconds for which it is going to be kept. Its
    /// growth in a second is the number of tokens at which the present load would level off.
    pub token_seconds: u64,
}

/// What a node derives from the tokens of ONCE.
#[derive(Default)]
pub struct TokenState {
    /// Finds tokens in their pages. No other lock is taken while this one is held.
    index: Mutex<TokenIndex>,
    /// The commands that have run more than once under a token.
    pub(crate) repeats: Repeats,
    /// The records that have large replies.
    pub large_replies: LargeReplies,
    /// The decisions that a new primary has lacked.
    pub(crate) unfetched: SetCopy,
    /// The changes of users, which share the database of tokens.
    pub(crate) user_changes: SetCopy,
}

impl TokenState {
    /// The pages that may have a token.
    #[inline]
    pub(crate) fn pages_of(&self, digest: Digest) -> SmallVec<PageId, 2> {
        self.index.lock().pages_of(digest)
    }

    /// Takes a page of this replica that has room and one of these deadlines.
    #[inline]
    pub(crate) fn take_open(
        &self,
        me: Replica,
        deadlines: RangeInclusive<u64>,
    ) -> Option<(PageId, u64)> {
        self.index.lock().take_open(me, deadlines)
    }

    /// The stamp of the latest decision of a node whose token this node has had.
    pub(crate) fn last_decision_of(&self, node: u32) -> Stamp {
        self.index.lock().last_decisions.get(&node).copied().unwrap_or_default()
    }

    /// Offers a page to later tokens.
    #[inline]
    pub(crate) fn put_open(&self, id: PageId, expires_at_ms: u64) {
        self.index.lock().put_open(id, expires_at_ms);
    }
}

/// The tokens of ONCE that a node stores, including those of other nodes.
#[derive(Clone, Copy)]
pub struct Tokens<'k> {
    pub(crate) keyspace: &'k Keyspace,
}

impl Tokens<'_> {
    /// Whether new counts may have short periods, in which 0.5.0 cancels nothing.
    pub(crate) fn has_short_periods(self) -> bool {
        self.keyspace.history.has_upgraded_peers()
            && !self.keyspace.once.repeats.has_many_cancellers()
    }

    /// Follows a change of a key that may have tokens.
    pub(in crate::table) fn note_change(self, entry: &Entry, now_ms: u64) {
        match PageId::of_name(&entry.name) {
            Some(id) => self.note_page(id, entry, now_ms),
            None if *entry.name == *TRIM_HORIZONS => {
                self.keyspace.recording.trim_horizons.follow(entry, now_ms)
            }
            None if *entry.name == *UNFETCHED => self.keyspace.once.unfetched.follow(entry, now_ms),
            None if *entry.name == *USER_CHANGES => {
                self.keyspace.once.user_changes.follow(entry, now_ms)
            }
            None => {
                self.keyspace.once.large_replies.follow(entry, now_ms);
                self.note_notes(entry, now_ms);
            }
        }
    }

    fn note_page(self, id: PageId, entry: &Entry, now_ms: u64) {
        let Ok(Some(bytes)) = entry.string(now_ms) else { return };
        let page = entry.deadline_ms(now_ms).and_then(|at_ms| Page::parse(id, at_ms, &bytes));
        let mut known = Vec::new();
        page.iter().for_each(|it| {
            self.keyspace.once.index.lock().add(it, now_ms, &mut |it| known.push(it))
        });
        // A node that tracks no changes merges nothing, and has no engine that would take these.
        if !known.is_empty() && self.keyspace.history.tracks_changes() {
            self.keyspace.once.repeats.pending().paged.extend(known);
        }
    }

    /// Has the notes in a token's hash examined, if the command may have run more than once.
    fn note_notes(self, entry: &Entry, now_ms: u64) {
        let Some(token) = entry.name.strip_prefix(OF_USERS) else { return };
        let mut notes = 0;
        entry.for_each_field(now_ms, |name, _| notes += usize::from(!is_record_field(name)));
        let is_paged = || !self.keyspace.once.pages_of(digest_of(token)).is_empty();
        if (notes > 1 || notes == 1 && is_paged()) && self.keyspace.history.tracks_changes() {
            self.keyspace.once.repeats.pending().noted.push(entry.name.clone());
        }
    }

    /// Follows the merge of a state, if its key is the set of repeated increments.
    #[inline]
    pub(crate) fn note_merged_repeats(self, key: KeyRef<'_>, theirs: &Key) {
        if key.db == TOKENS && key.name == REPEATS {
            let mut pending = self.keyspace.once.repeats.pending();
            if !pending.needs_set {
                theirs.for_each_member_name(&mut |it| pending.members.push(Name::from_slice(it)));
            }
        }
    }

    /// Forgets all that is derived from tokens, because the node has dropped its data.
    pub(crate) fn forget(self) {
        *self.keyspace.once.index.lock() = TokenIndex::default();
        self.keyspace.once.repeats.clear();
        self.keyspace.once.large_replies.clear();
        self.keyspace.once.unfetched.replace([].into());
        self.keyspace.once.user_changes.replace([].into());
        self.keyspace.recording.trim_horizons.set([0; 3]);
    }

    /// Takes expired pages out of the index, and measures the tokens. The caller blocks scripts.
    pub fn measure(self, now_ms: u64) -> TokenUsage {
        if self.keyspace.database(TOKENS.into()).is_none() {
            return TokenUsage::default();
        }
        self.keyspace.once.repeats.expire_takes(now_ms);
        self.keyspace.once.large_replies.expire(now_ms);
        // A token's hash and the set of repeated increments have no deadline.
        let keys = self.keyspace.key_counts(TOKENS).with_deadline as u64;
        let shard =
            self.keyspace.shard(self.keyspace.lock_of(KeyRef::new(TOKENS, TOKEN_PAGES))).read();
        let is_gone = |id: PageId| {
            let name = id.name();
            let entry = shard.find(KeyRef::new(TOKENS, &name).hash, &name);
            entry.is_none_or(|entry| !entry.flags.has(VISIBLE))
        };
        let (repeats, repeat_bytes) = self.keyspace.once.repeats.len_and_bytes();
        let mut index = self.keyspace.once.index.lock();
        (0..EXPIRED_AT_ONCE).take_while(|_| index.remove_expired(now_ms, is_gone)).count();
        index.shrink();
        let keyed = keys.saturating_sub(index.page_count());
        TokenUsage {
            tokens: index.tokens + keyed + repeats,
            bytes: index.bytes() + keyed * KEYED_TOKEN_BYTES + repeat_bytes,
            reply_bytes: self.keyspace.once.large_replies.bytes(),
            token_seconds: index.token_seconds,
        }
    }
}
