//! What the store needs from each collection type beyond its CRDT. A type implements [`DataType`]
//! in its own file, and code that works on keys of any type reaches it by `with_data_type!`.

use super::digest::Digest;
use super::value_snapshot::Value;
use crate::forms::{Entry, StoredType};
use headcount_base::Replica;

/// The operations that differ between collection types. Each gets an entry of its own type, whose
/// expired data has been purged.
pub(super) trait DataType: StoredType {
    /// Mixes the type's number and the visible value into a DEBUG DIGEST. Returns `None` if the
    /// entry has no such value.
    fn mix_into(digest: &mut Digest, entry: &Entry, now_ms: u64) -> Option<()>;

    /// Copies the visible value. The default suits the types that Redis does not have.
    fn to_value(entry: &Entry, me: Replica, _now_ms: u64) -> Option<Value> {
        Some(Value::Members(Box::new(entry.to_key(me))))
    }

    /// The expiry time that TTL shows for a key without a deadline, if the type has one.
    fn implied_deadline_ms(_entry: &Entry, _now_ms: u64) -> Option<u64> {
        None
    }
}
