//! Counts and lists the keys of a database: SCAN, KEYS, RANDOMKEY, DBSIZE.

use crate::forms::Entry;
use crate::scope::Keys;
use crate::table::{KeyCounts, KeyspaceStats, SHARDS_MAX, Shard, lock_number, shard_count};
use headcount_base::hash::hash_name;
use headcount_base::key_slot;
use headcount_crdt::Kind;
use rand::RngExt;

/// Number of low bits of a SCAN cursor that hold the hash at which the scan of a shard continues.
/// The shard's number is above them.
const POSITION_BITS: u32 = 20;
/// Number of bits of a SCAN cursor.
pub const SCAN_CURSOR_BITS: u32 = POSITION_BITS + 10;
const _: () = assert!(SHARDS_MAX <= 1 << (SCAN_CURSOR_BITS - POSITION_BITS));
const POSITION_MASK: u64 = (1 << POSITION_BITS) - 1;

/// Number of random shards that RANDOMKEY tries before it goes through all of them.
const SHARDS_DRAWN: usize = 256;

/// Maximum number of pages into which SCAN divides a shard, whatever COUNT says, because each page
/// reads the whole shard.
const PAGES_A_SHARD: usize = 32;

/// Maximum number of invisible entries (tombstones) that one call of SCAN skips before it replies.
const HIDDEN_A_PAGE: usize = 10_000;

/// One reply of SCAN.
#[derive(Debug, Default)]
pub struct ScanPage {
    /// The cursor to continue with; 0 at the end.
    pub cursor: u64,
    pub names: Vec<Vec<u8>>,
}

/// Counts and lists the keys of databases.
#[derive(Clone, Copy)]
pub struct Listing<'a, 'k> {
    pub(super) keys: &'a Keys<'k>,
}

impl Listing<'_, '_> {
    /// Number of keys in a database. As in Redis, it includes expired keys that are not reclaimed
    /// yet.
    pub fn len(self, db: u16) -> usize {
        self.counts(db).visible
    }

    fn counts(self, db: u16) -> KeyCounts {
        let keys = self.keys;
        if keys.guards.is_empty() {
            return keys.keyspace.key_counts(db);
        }
        // Other clients must not see the counts of an unfinished transaction in the tally.
        let of_shards = keys.keyspace.locks_of(db).map(|lock| keys.with_shard(lock, Shard::counts));
        of_shards.fold(KeyCounts::default(), |sum, counts| sum + counts)
    }

    /// The statistics of all databases, for INFO.
    pub fn stats(self) -> KeyspaceStats {
        let keys = self.keys;
        keys.keyspace
            .stats_by(keys.now_ms, |db| self.counts(db), &|lock, look| keys.with_shard(lock, look))
    }

    /// Whether a database holds no keys.
    pub fn is_empty(self, db: u16) -> bool {
        self.len(db) == 0
    }

    /// SCAN: visits the next `count` keys from `cursor` on, and returns those that `wanted`
    /// accepts. Pages are longer if the database has more than about 30,000 times `count` keys.
    ///
    /// Keys come in the order of their hashes, shard by shard. So a key that exists throughout is
    /// returned exactly once, however the tables grow or shrink meanwhile. No two shards are locked
    /// at once.
    pub fn scan(
        self,
        db: u16,
        cursor: u64,
        count: usize,
        wanted: &mut dyn FnMut(&[u8], Kind) -> bool,
    ) -> ScanPage {
        let mut page = ScanPage::default();
        let (mut left, mut hidden) = (count.max(1), 0);
        let (mut shard, mut from) = ((cursor >> POSITION_BITS) as usize, cursor & POSITION_MASK);
        let shards = self.keys.keyspace.shards_in_use(db).len();
        while shard < shards {
            let next = self.keys.with_shard(lock_number(db, shard as u32), |s| {
                hidden += s.len() - s.visible();
                self.scan_shard(s, from, &mut left, wanted, &mut page)
            });
            (shard, from) = next.map_or((shard + 1, 0), |position| (shard, position));
            if (left == 0 || hidden > HIDDEN_A_PAGE) && shard < shards {
                page.cursor = (shard as u64) << POSITION_BITS | from;
                return page;
            }
        }
        page
    }

    /// Visits up to `left` keys of a shard from position `from` on. Returns the position to
    /// continue from if the shard has more; `left` is 0 then.
    fn scan_shard(
        self,
        shard: &Shard,
        from: u64,
        left: &mut usize,
        wanted: &mut dyn FnMut(&[u8], Kind) -> bool,
        page: &mut ScanPage,
    ) -> Option<u64> {
        let mut visit = |entry: &Entry| {
            if let Some(kind) = entry.seen(self.keys.keyspace.me(), self.keys.now_ms)
                && wanted(&entry.name, kind)
            {
                page.names.push(entry.name.to_vec());
            }
        };
        let most = (*left).max(shard.visible() / PAGES_A_SHARD);
        if from == 0 && shard.visible() <= most {
            *left = left.saturating_sub(shard.visible());
            shard.iter_visible().for_each(visit);
            return None;
        }
        let positions = shard.iter_visible();
        let positions = positions.map(|entry| (hash_name(&entry.name) & POSITION_MASK, entry));
        let mut rest: Vec<(u64, &Entry)> = Vec::with_capacity(shard.visible());
        rest.extend(positions.filter(|(at, _)| *at >= from));
        let mut next = None;
        if rest.len() > most {
            let (_, (end, _), after) = rest.select_nth_unstable_by_key(most - 1, |(at, _)| *at);
            // Keys at one position are taken together, because the cursor cannot tell them apart.
            let end = *end;
            next = after.iter().map(|(at, _)| *at).filter(|at| *at > end).min();
            rest.retain(|(at, _)| *at <= end);
        }
        *left = left.saturating_sub(rest.len());
        rest.iter().for_each(|(_, entry)| visit(entry));
        next
    }

    /// Visits every visible key of a database.
    pub fn for_each_name(self, db: u16, visit: &mut dyn FnMut(&[u8])) {
        self.for_each_matching(db, &|_| true, visit);
    }

    /// Visits every visible key of a database in a hash slot.
    pub fn for_each_in_slot(self, db: u16, slot: u16, visit: &mut dyn FnMut(&[u8])) {
        self.for_each_matching(db, &|name| key_slot(name) == slot, visit);
    }

    /// Visits every visible key of a database whose name `matches`. The name is checked first,
    /// because finding out whether a key has expired may cost a cache miss.
    pub fn for_each_matching(
        self,
        db: u16,
        matches: &dyn Fn(&[u8]) -> bool,
        visit: &mut dyn FnMut(&[u8]),
    ) {
        self.for_each_entry_matching(db, matches, &mut |entry| visit(&entry.name));
    }

    /// Visits every visible entry of a database.
    pub(crate) fn for_each_entry(self, db: u16, visit: &mut dyn FnMut(&Entry)) {
        self.for_each_entry_matching(db, &|_| true, visit);
    }

    fn for_each_entry_matching(
        self,
        db: u16,
        matches: &dyn Fn(&[u8]) -> bool,
        visit: &mut dyn FnMut(&Entry),
    ) {
        let is_wanted = |entry: &&Entry| matches(&entry.name) && self.is_visible(entry);
        for lock in self.keys.keyspace.locks_of(db) {
            self.keys.with_shard(lock, |shard| {
                shard.iter_visible().filter(is_wanted).for_each(&mut *visit);
            });
        }
    }

    /// A visible key, chosen almost uniformly; `None` if there is none.
    pub fn random_name(self, db: u16) -> Option<Vec<u8>> {
        let keyspace = self.keys.keyspace;
        let (database, len) = (keyspace.database(db.into())?, self.len(db));
        if len == 0 {
            return None;
        }
        // Each shard is drawn independently. Walking on from the first one would favour keys that
        // come after empty shards. The tally knows which are empty, unless the scope holds them.
        let is_sparse = len < shard_count() && self.keys.guards.is_empty();
        let drawn = (0..SHARDS_DRAWN).filter_map(|_| match is_sparse {
            true => database.tally.shard_of_rank(rand::rng().random_range(0..len)),
            false => Some(rand::rng().random_range(0..shard_count())),
        });
        let sample = |lock: u32| {
            let position = rand::rng().random::<u32>() as usize;
            self.keys.with_shard(lock, |shard| {
                let entry = shard.sample(position, |entry| self.is_visible(entry))?;
                Some(entry.name.to_vec())
            })
        };
        let drawn = drawn.map(|shard| lock_number(db, shard as u32));
        drawn.chain(keyspace.locks_of(db)).find_map(sample)
    }

    pub(super) fn names(self, db: u16) -> Vec<Vec<u8>> {
        let mut names = Vec::new();
        self.for_each_name(db, &mut |name| names.push(name.to_vec()));
        names
    }

    fn is_visible(self, entry: &Entry) -> bool {
        entry.seen(self.keys.keyspace.me(), self.keys.now_ms).is_some()
    }
}
