//! DEBUG DIGEST: a hash of all visible data, equal on nodes that show the same data.
//!
//! The construction is that of Redis (debug.c, computeDatasetDigest), so that a test can compare a
//! data set with that of a real Redis server.

use super::data_type::DataType;
use crate::forms::{Entry, with_data_type};
use crate::key::KeyRef;
use crate::scope::Keys;
use headcount_crdt::{MembersView, Value};
use sha1::{Digest as _, Sha1};

/// A SHA-1 digest, which DEBUG DIGEST prints in hex.
pub type Digest = [u8; 20];

/// Computes the digests of DEBUG DIGEST.
#[derive(Clone, Copy)]
pub struct Digester<'a, 'k> {
    pub(super) keys: &'a Keys<'k>,
}

impl Digester<'_, '_> {
    /// The digest of all databases. The scope must hold the whole keyspace.
    pub fn digest(self) -> Digest {
        let mut all = Digest::default();
        for db in 0..self.keys.keyspace.databases() {
            let mut entries = Vec::new();
            self.keys
                .listing()
                .for_each_entry(db, &mut |entry| entries.push(self.digest_entry(entry)));
            if !entries.is_empty() {
                mix(&mut all, &u32::from(db).to_be_bytes());
            }
            entries.iter().for_each(|digest| xor(&mut all, digest));
        }
        all
    }

    /// DEBUG DIGEST-VALUE: the digest of one key's value; all zeros if there is no such key.
    pub fn digest_value(self, key: KeyRef<'_>) -> Digest {
        let mut digest = Digest::default();
        self.keys.with_shard(self.keys.keyspace.lock_of(key), |shard| {
            if let Some(entry) = shard.find(key.hash, key.name) {
                self.mix_entry(&mut digest, entry);
            }
        });
        digest
    }

    fn digest_entry(self, entry: &Entry) -> Digest {
        let mut digest = Digest::default();
        mix(&mut digest, &entry.name);
        self.mix_entry(&mut digest, entry);
        digest
    }

    /// Mixes in an entry without its expired data.
    fn mix_entry(self, digest: &mut Digest, entry: &Entry) {
        match entry.first_expiry_ms() > self.keys.now_ms {
            true => mix_purged(digest, entry, self.keys.now_ms),
            false => mix_purged(
                digest,
                &entry.purged(self.keys.keyspace.me(), self.keys.now_ms),
                self.keys.now_ms,
            ),
        };
    }
}

fn mix_purged(digest: &mut Digest, entry: &Entry, now_ms: u64) -> Option<()> {
    if let Ok(Some(string)) = entry.string(now_ms) {
        mix_type(digest, 0);
        mix(digest, &string);
    } else {
        with_data_type!(entry.kind(now_ms)?, T => T::mix_into(digest, entry, now_ms))??;
    }
    entry.deadline_ms(now_ms).map(|_| xor(digest, EXPIRES))
}

/// Mixes in the number of a type. Redis's types have Redis's numbers, and ours begin at 64.
pub(super) fn mix_type(digest: &mut Digest, number: u32) {
    mix(digest, &number.to_be_bytes());
}

/// Mixes in that a member has a deadline, if it has one.
pub(super) fn xor_deadline<V: Value>(
    digest: &mut Digest,
    members: &MembersView<'_, V>,
    name: &[u8],
) {
    if members.deadline(name).flatten().is_some() {
        xor(digest, &[name, EXPIRES].concat());
    }
}

/// What a deadline adds to the digest. As in Redis, the time itself does not count.
const EXPIRES: &[u8] = b"!!expire!!";

/// Mixes in `bytes` independently of their order among others.
pub(super) fn xor(digest: &mut Digest, bytes: &[u8]) {
    for (mine, theirs) in digest.iter_mut().zip(Sha1::digest(bytes)) {
        *mine ^= theirs;
    }
}

/// Mixes in `bytes` so that their order among others matters.
pub(super) fn mix(digest: &mut Digest, bytes: &[u8]) {
    xor(digest, bytes);
    *digest = Sha1::digest(*digest).into();
}

/// Mixes in a name and its value, independently of their order among other pairs.
pub(super) fn xor_pair(digest: &mut Digest, name: &[u8], value: &[u8]) {
    let mut pair = Digest::default();
    mix(&mut pair, name);
    mix(&mut pair, value);
    xor(digest, &pair);
}
