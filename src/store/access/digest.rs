//! DEBUG DIGEST: a hash of all visible data, equal on nodes that show the same data.
//!
//! The construction is that of Redis (debug.c, computeDatasetDigest), so that a test can compare a
//! data set with that of a real Redis server.

use crate::forms::Entry;
use crate::key::KeyRef;
use crate::scope::Keys;
use headcount_base::double::format_f64_long;
use headcount_base::limit::Portion;
use headcount_crdt::{EntryId, Field, HeldAmounts, Limit, Score, StreamPart, Taker};
use sha1::{Digest as _, Sha1};

/// A SHA-1 digest, which DEBUG DIGEST prints in hex.
pub type Digest = [u8; 20];

/// Type numbers as in Redis.
const TYPE_STRING: u32 = 0;
const TYPE_LIST: u32 = 1;
const TYPE_SET: u32 = 2;
const TYPE_SORTED_SET: u32 = 3;
const TYPE_HASH: u32 = 4;
const TYPE_STREAM: u32 = 6;
/// Redis has no limits.
const TYPE_LIMIT: u32 = 64;

impl Keys<'_> {
    /// The digest of all databases. The scope must hold the whole keyspace.
    pub fn digest(&self) -> Digest {
        let mut all = Digest::default();
        for db in 0..self.keyspace.databases() {
            let mut entries = Vec::new();
            self.for_each_entry(db, &mut |entry| entries.push(self.digest_entry(entry)));
            if !entries.is_empty() {
                mix(&mut all, &u32::from(db).to_be_bytes());
            }
            entries.iter().for_each(|digest| xor(&mut all, digest));
        }
        all
    }

    /// DEBUG DIGEST-VALUE: the digest of one key's value; all zeros if there is no such key.
    pub fn digest_value(&self, key: KeyRef<'_>) -> Digest {
        let mut digest = Digest::default();
        self.with_shard(self.keyspace.lock_of(key), |shard| {
            if let Some(entry) = shard.find(key.hash, key.name) {
                self.mix_entry(&mut digest, entry);
            }
        });
        digest
    }

    fn digest_entry(&self, entry: &Entry) -> Digest {
        let mut digest = Digest::default();
        mix(&mut digest, &entry.name);
        self.mix_entry(&mut digest, entry);
        digest
    }

    /// Mixes in an entry without its expired data.
    fn mix_entry(&self, digest: &mut Digest, entry: &Entry) {
        match entry.due_ms() > self.now_ms {
            true => mix_purged(digest, entry, self.now_ms),
            false => {
                mix_purged(digest, &entry.purged(self.keyspace.me(), self.now_ms), self.now_ms);
            }
        }
    }
}

fn mix_purged(digest: &mut Digest, entry: &Entry, now_ms: u64) {
    if let Ok(Some(text)) = entry.text(now_ms) {
        mix(digest, &TYPE_STRING.to_be_bytes());
        mix(digest, &text);
    } else if let Ok(Some(list)) = entry.list(now_ms) {
        mix(digest, &TYPE_LIST.to_be_bytes());
        list.iter().for_each(|text| mix(digest, text));
    } else if let Ok(Some(set)) = entry.members::<()>(now_ms) {
        mix(digest, &TYPE_SET.to_be_bytes());
        for member in set.iter() {
            xor(digest, member);
            if set.deadline(member).flatten().is_some() {
                xor(digest, &[member, EXPIRES].concat());
            }
        }
    } else if let Ok(Some(hash)) = entry.members::<Field>(now_ms) {
        mix(digest, &TYPE_HASH.to_be_bytes());
        for (name, text) in hash.fields() {
            let mut field = Digest::default();
            mix(&mut field, name);
            mix(&mut field, &text);
            xor(digest, &field);
            if hash.deadline(name).flatten().is_some() {
                xor(digest, &[name, EXPIRES].concat());
            }
        }
    } else if let Ok(Some(set)) = entry.members::<Score>(now_ms) {
        mix(digest, &TYPE_SORTED_SET.to_be_bytes());
        for (member, score) in set.scores() {
            let mut scored = Digest::default();
            mix(&mut scored, member);
            mix(&mut scored, &format_f64_long(score));
            xor(digest, &scored);
            if set.deadline(member).flatten().is_some() {
                xor(digest, &[member, EXPIRES].concat());
            }
        }
    } else if let Ok(Some(stream)) = entry.members::<StreamPart>(now_ms) {
        mix(digest, &TYPE_STREAM.to_be_bytes());
        // As in Redis, groups do not count.
        for entry in stream.all().entries_in(EntryId::MIN..=EntryId::MAX) {
            let EntryId { ms, seq } = entry.id();
            mix(digest, format!("{ms}.{seq}").as_bytes());
            entry.strings().for_each(|text| mix(digest, text));
        }
    } else if let Ok(Some(limit)) = entry.members::<HeldAmounts>(now_ms) {
        mix(digest, &TYPE_LIMIT.to_be_bytes());
        mix_limit(digest, limit.all(), now_ms);
    } else {
        return;
    }
    if entry.deadline_ms(now_ms).is_some() {
        xor(digest, EXPIRES);
    }
}

/// Mixes in what is in use, and what each name holds of it.
fn mix_limit(digest: &mut Digest, limit: &Limit, now_ms: u64) {
    let mut portion = |of: &[u8], portion: Portion| {
        if portion.is_live(now_ms) {
            let (ends_ms, amount) = (portion.ends_ms.to_be_bytes(), portion.amount.to_be_bytes());
            xor(digest, &[of, &ends_ms, &amount].concat());
        }
    };
    limit.index().for_each_sum(|sum| portion(b"", sum));
    for name in limit.iter().filter(|name| matches!(Taker::of(name), Some(Taker::Name(_)))) {
        let held = limit.get(name).unwrap_or_default();
        held.portions().for_each(|held| portion(name, held));
    }
}

/// What a deadline adds to the digest. As in Redis, the time itself does not count.
const EXPIRES: &[u8] = b"!!expire!!";

/// Mixes in `bytes` independently of their order among others.
fn xor(digest: &mut Digest, bytes: &[u8]) {
    for (mine, theirs) in digest.iter_mut().zip(Sha1::digest(bytes)) {
        *mine ^= theirs;
    }
}

/// Mixes in `bytes` so that their order among others matters.
fn mix(digest: &mut Digest, bytes: &[u8]) {
    xor(digest, bytes);
    *digest = Sha1::digest(*digest).into();
}
