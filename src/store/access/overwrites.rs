//! Claims the values that a script has read and then overwritten (see `table::claims`). If two
//! nodes do that concurrently, one update is lost.
//!
//! Two nodes that keep overwriting a value have no write in common, because each one's own is
//! always the latest. So they claim a *period* of time instead. In one order of writes, exactly one
//! write replaces the last value of a period by a value of a later period. If two nodes have each
//! made such a write, neither has seen the other's.

use super::claims::{ScopeClaims, string_tag};
use crate::key::KeyRef;
use crate::table::{Claim, ClaimKind, ScriptRead, ValueVersion};
use headcount_base::{Name, Tag};
use headcount_crdt::Field;
use xxhash_rust::xxh3::xxh3_64;

/// The length of a period. It is part of the peer protocol.
const PERIOD_MS: u64 = 100;
/// Maximum number of values that are followed for one script.
const READS_MAX: usize = 8;
/// Maximum length of a value that is followed, which bounds the cost of comparing it.
const VALUE_BYTES_MAX: usize = 4096;

impl ScopeClaims<'_, '_> {
    /// Records that the running script has read a string.
    pub fn note_string_read(self, key: KeyRef<'_>) {
        self.note_reads(key, std::iter::once(None));
    }

    /// Records that the running script has read fields of a hash.
    pub fn note_fields_read<'f>(self, key: KeyRef<'_>, fields: impl Iterator<Item = &'f [u8]>) {
        self.note_reads(key, fields.map(Some));
    }

    fn note_reads<'f>(self, key: KeyRef<'_>, fields: impl Iterator<Item = Option<&'f [u8]>>) {
        let claims = &self.keys.keyspace.claims;
        if !self.keys.keyspace.has_peers() || !claims.script_sample.is_open(self.keys.now_ms) {
            return;
        }
        let room = READS_MAX.saturating_sub(claims.script_reads.lock().len());
        for field in fields.take(room) {
            let version = self.version(key, field);
            let (name, field) = (Name::from_slice(key.name), field.map(Name::from_slice));
            claims.script_reads.lock().push(ScriptRead { db: key.db, name, field, version });
        }
    }

    /// Claims what the script that has just ended has overwritten, at most once for each key.
    pub fn claim_overwrites(self) {
        if !self.keys.keyspace.has_peers() {
            return;
        }
        let claims = &self.keys.keyspace.claims;
        let mut reads = std::mem::take(&mut *claims.script_reads.lock());
        if reads.is_empty() {
            return;
        }
        claims.script_sample.count(self.keys.now_ms);
        // Nodes have to choose the same field, although HGETALL orders them differently.
        reads.sort_by(|a, b| (a.db, &a.name, &a.field).cmp(&(b.db, &b.name, &b.field)));
        for of_key in reads.chunk_by(|a, b| (a.db, &a.name) == (b.db, &b.name)) {
            let key = KeyRef::new(of_key[0].db, &of_key[0].name);
            if let Some(claim) = self.overwrite_claim(key, of_key) {
                claims.add_overwrite(key, claim);
            }
        }
    }

    fn overwrite_claim(self, key: KeyRef<'_>, reads: &[ScriptRead]) -> Option<Claim> {
        let period = |tag: Tag| tag.stamp.ms() / PERIOD_MS;
        let mut claim = None;
        for read in reads {
            let field = read.field.as_deref();
            let versions = read.version.zip(self.version(key, field));
            let Some((old, new)) = versions.filter(|(old, new)| old.hash != new.hash) else {
                continue;
            };
            match (old.written, new.written) {
                // The script counts in this key. Its other fields are notes, such as a time.
                (old, new) if old == new => return None,
                (Some(old), Some(new)) if claim.is_none() && period(old) < period(new) => {
                    let names = [field.unwrap_or_default(), &period(old).to_le_bytes()];
                    let kind = ClaimKind::Overwrite;
                    claim = Some(Claim::new(kind, key, Tag::NEVER, &names, self.keys.now_ms));
                }
                _ => {}
            }
        }
        claim
    }

    /// Returns the version of a string or field, without counting as an access.
    fn version(self, key: KeyRef<'_>, field: Option<&[u8]>) -> Option<ValueVersion> {
        let hash_of = |value: &[u8]| (value.len() <= VALUE_BYTES_MAX).then(|| xxh3_64(value));
        self.keys.with_shard(self.keys.keyspace.lock_of(key), |shard| {
            let entry = shard.find(key.hash, key.name)?;
            let Some(field) = field else {
                let hash = hash_of(&entry.string(self.keys.now_ms).ok()??)?;
                return Some(ValueVersion {
                    hash,
                    written: string_tag(entry, self.keys.keyspace.me()),
                });
            };
            let fields = entry.members::<Field>(self.keys.now_ms).ok()??;
            let hash = hash_of(&fields.get(field)?)?;
            let written = fields.value(field)?.to_counter().base().get().map(|base| base.0);
            Some(ValueVersion { hash, written })
        })
    }
}
