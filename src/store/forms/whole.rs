//! A whole key, the form that can hold everything.

use super::access_error::AccessError;
use super::cached_cardinality::CachedCardinality;
use super::form::{Form, Origin};
use super::string_value::Text;
use headcount_crdt::{Key, Kind, LocalContribution};
use std::hint::black_box;

#[derive(Debug)]
pub struct Whole {
    pub key: Key,
    /// When the first of the key's incarnations or members is due.
    pub due_ms: u64,
    /// The cardinality, if the key is a HyperLogLog. Each change of the key makes a new `Whole`.
    pub cardinality: CachedCardinality,
    /// Digest of the tombstones that were last noted ([`Key::tombstones_hash`]).
    pub tombstones: u64,
}

impl Whole {
    pub fn new(key: Key, due_ms: u64) -> Whole {
        Whole { key, due_ms, cardinality: CachedCardinality::default(), tombstones: 0 }
    }

    /// Updates [`Whole::tombstones`].
    pub fn mark_tombstones(&mut self, now_ms: u64) {
        self.tombstones = match self.key.incarnations().is_empty() {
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

    fn text(&self, now_ms: u64) -> Result<Option<Text<'_>>, AccessError> {
        match self.key.kind(now_ms) {
            None => Ok(None),
            Some(Kind::String) => Ok(self.key.string(now_ms).map(Text::from)),
            Some(_) => Err(AccessError::WrongType),
        }
    }

    fn own(&self, origin: &Origin) -> LocalContribution {
        self.key.own(origin.me)
    }

    fn tombstones(&self) -> u64 {
        self.tombstones
    }

    fn due_ms(&self, _ends_ms: u64) -> u64 {
        self.due_ms
    }

    fn load(&self) {
        black_box(self.due_ms);
    }

    fn heap_bytes(&self) -> usize {
        size_of::<Whole>() + self.key.heap_bytes()
    }

    fn is_large(&self) -> bool {
        true
    }
}
