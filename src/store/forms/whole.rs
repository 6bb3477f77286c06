//! A whole key, the form that can hold everything.

use super::access_error::AccessError;
use super::cached_cardinality::CachedCardinality;
use super::form::{Form, FormContext};
use headcount_crdt::StringValue;
use headcount_crdt::{Key, Kind, LocalContribution};

#[derive(Debug)]
pub(crate) struct Whole {
    pub(crate) key: Key,
    /// The earliest time at which one of the key's generations or members expires.
    pub(crate) first_expiry_ms: u64,
    /// The cardinality, if the key is a HyperLogLog. Each change of the key discards it.
    pub(crate) cardinality: CachedCardinality,
    /// The digest of the key's tombstones as of its last change ([`Key::tombstones_hash`]).
    pub(crate) tombstones: u64,
}

impl Whole {
    pub(crate) fn new(key: Key, first_expiry_ms: u64) -> Whole {
        Whole { key, first_expiry_ms, cardinality: CachedCardinality::default(), tombstones: 0 }
    }

    /// Updates [`Whole::tombstones`].
    pub(crate) fn mark_tombstones(&mut self, now_ms: u64) {
        self.tombstones = match self.key.generations().is_empty() {
            // Nothing is left, and the entry only waits to be collected.
            true => 1,
            false => self.key.tombstones_hash(now_ms),
        };
    }
}

impl Form for Whole {
    fn kind(&self, now_ms: u64) -> Option<Kind> {
        self.key.kind(now_ms)
    }

    fn string(&self, now_ms: u64) -> Result<Option<StringValue<'_>>, AccessError> {
        match self.key.kind(now_ms) {
            None => Ok(None),
            Some(Kind::String) => Ok(self.key.string(now_ms).map(StringValue::from)),
            Some(_) => Err(AccessError::WrongType),
        }
    }

    fn own(&self, context: &FormContext) -> LocalContribution {
        self.key.own(context.me)
    }

    fn tombstones(&self) -> u64 {
        self.tombstones
    }

    fn first_expiry_ms(&self, _expires_at_ms: u64) -> u64 {
        self.first_expiry_ms
    }

    fn heap_bytes(&self) -> usize {
        size_of::<Whole>() + self.key.heap_bytes()
    }

    fn is_large(&self) -> bool {
        true
    }
}
