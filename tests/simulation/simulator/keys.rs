//! The keys that simulated commands use. There are few, so that concurrent commands often meet on
//! the same key.

use headcount_crdt::{Counter, Field, Generation};
use headcount_store::KeyRef;
use std::ops::Range;

/// Index of a key. Those below [`KEY_IDS`] hold strings, counters, sets and hashes with one field;
/// those of [`TYPED_KEY_IDS`] and [`COPIES`] follow.
pub type KeyId = usize;

/// What commands store in a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Use {
    /// Integers that are incremented and set.
    Counter,
    /// Numbers that INCRBYFLOAT increments as well.
    Number,
    /// Arbitrary string.
    Text,
    Set,
    /// Strings and sets.
    Mixed,
    /// Hashes with one field, which is incremented and set like a number.
    Hash,
    /// Two keys that commands only write together.
    Pair,
    List,
    /// Sorted sets.
    Scores,
    /// Hashes of several fields, which may have deadlines.
    Fields,
    /// Sets whose members have deadlines.
    Members,
    /// Bitmaps in which each bit is set for the first time by exactly one command.
    Bits,
    /// HyperLogLogs.
    Registers,
    /// A bitmap with few bits, which commands set and clear. It is only deleted together with its
    /// whole database.
    Flags,
    /// Streams.
    Entries,
    Limits,
    /// The destination to which keys of all types are copied.
    Copies,
}

/// Names and uses of the keys that exist in both database 0 and database 1, which SWAPDB exchanges.
/// All other keys are in a database of their own.
const NAMES: [(&str, Use); 11] = [
    ("count:0", Use::Counter),
    ("count:1", Use::Counter),
    ("count:2", Use::Counter),
    ("number:0", Use::Number),
    ("number:1", Use::Number),
    ("text:0", Use::Text),
    ("text:1", Use::Text),
    ("set:0", Use::Set),
    ("set:1", Use::Set),
    ("mixed:0", Use::Mixed),
    ("mixed:1", Use::Mixed),
];

/// Names of the two keys that are written together. They are in different key slots, so nothing but
/// the command keeps them consistent.
const PAIR: [&str; 2] = ["pair:0", "pair:1"];
const PAIR_DB: u16 = 2;

/// Names of the hashes with one field.
const HASHES: [&str; 2] = ["hash:0", "hash:1"];
/// The only field of the hashes in `HASHES`.
pub const FIELD: &[u8] = b"f";

/// Names and uses of the keys whose types have their own oracle. Those with odd ids may have
/// deadlines.
const TYPED: [(&str, Use); 18] = [
    ("list:0", Use::List),
    ("list:1", Use::List),
    ("scores:0", Use::Scores),
    ("scores:1", Use::Scores),
    ("fields:0", Use::Fields),
    ("fields:1", Use::Fields),
    ("bits:0", Use::Bits),
    ("bits:1", Use::Bits),
    ("registers:0", Use::Registers),
    ("registers:1", Use::Registers),
    ("flags:0", Use::Flags),
    ("members:1", Use::Members),
    ("members:0", Use::Members),
    ("entries:1", Use::Entries),
    ("entries:0", Use::Entries),
    ("limits:1", Use::Limits),
    ("limits:0", Use::Limits),
    ("copies:0", Use::Copies),
];

pub const DATABASES: u16 = 3;
pub const NAMED: usize = NAMES.len();
pub const KEY_IDS: usize = 2 * NAMED + PAIR.len() + HASHES.len();
pub const PAIR_KEY_IDS: [KeyId; 2] = [2 * NAMED, 2 * NAMED + 1];
pub const HASH_KEY_IDS: [KeyId; 2] = [2 * NAMED + 2, 2 * NAMED + 3];
pub const COPIES: KeyId = KEY_IDS + TYPED.len() - 1;
/// The keys that `Command::Typed` uses.
pub const TYPED_KEY_IDS: Range<KeyId> = KEY_IDS..COPIES;

pub fn key_id_of(db: u16, name: usize) -> KeyId {
    usize::from(db) * NAMED + name
}

pub fn use_of(key_id: KeyId) -> Use {
    match key_id.checked_sub(2 * NAMED) {
        None => NAMES[key_id % NAMED].1,
        Some(at) if at < PAIR.len() => Use::Pair,
        Some(at) => typed(at).map_or(Use::Hash, |(_, of)| *of),
    }
}

pub fn db_of(key_id: KeyId) -> u16 {
    if key_id < 2 * NAMED { (key_id / NAMED) as u16 } else { PAIR_DB }
}

pub fn name_of(key_id: KeyId) -> &'static str {
    match key_id.checked_sub(2 * NAMED) {
        None => NAMES[key_id % NAMED].0,
        Some(at) if at < PAIR.len() => PAIR[at],
        Some(at) => typed(at).map_or_else(|| HASHES[at - PAIR.len()], |(name, _)| *name),
    }
}

fn typed(at: usize) -> Option<&'static (&'static str, Use)> {
    TYPED.get(at.checked_sub(PAIR.len() + HASHES.len())?)
}

/// Whether `Command::Typed` uses the key.
pub fn is_typed(key_id: KeyId) -> bool {
    TYPED_KEY_IDS.contains(&key_id)
}

/// Whether the key, or parts of it, may have deadlines. For keys whose type has its own oracle.
pub fn has_ends(key_id: KeyId) -> bool {
    is_typed(key_id) && (key_id - KEY_IDS) % 2 == 1
}

/// The other key of the same type with which the key forms a pair, or the key itself.
pub fn other_of(key_id: KeyId) -> KeyId {
    let other = KEY_IDS + ((key_id - KEY_IDS) ^ 1);
    if use_of(other) == use_of(key_id) { other } else { key_id }
}

pub fn key_of(key_id: KeyId) -> KeyRef<'static> {
    KeyRef::new(db_of(key_id), name_of(key_id).as_bytes())
}

/// The counter with the number or string of a key; for a hash, that of its only field.
pub fn counter_of(key_id: KeyId, life: &Generation) -> Counter {
    match use_of(key_id) {
        Use::Hash => {
            let field = life.members::<Field>().and_then(|hash| hash.get(FIELD));
            field.map(|field| field.to_counter()).unwrap_or_default()
        }
        _ => life.counter().clone(),
    }
}

/// Formats a key as `database/name`.
pub fn show(key_id: KeyId) -> String {
    format!("{}/{}", db_of(key_id), name_of(key_id))
}

/// The keys below [`KEY_IDS`] that are in a database.
pub fn key_ids_in(db: u16) -> impl Iterator<Item = KeyId> {
    (0..KEY_IDS).filter(move |key_id| db_of(*key_id) == db)
}
