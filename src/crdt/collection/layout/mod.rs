//! The layouts in which the live members of a collection are stored.
//!
//! | layout | for |
//! |---|---|
//! | [`packed`] | small collections: one block of [`record`]s, after a header |
//! | [`table`] | large ones: a hash table of such blocks |
//! | [`chunked`] | lists that are long or have tombstones: a sequence of such blocks |
//! | [`series`] | members for which a type has its own storage: those of streams and lists |
//!
//! A layout finds, stores and removes members. It knows nothing of writes, merges and deltas, which
//! lie in the folder above; `tests/library/layers.rs` checks that.

pub(super) mod body;
pub(super) mod chunked;
pub(super) mod counts;
mod header;
pub(super) mod packed;
mod packing;
pub(super) mod record;
mod series;
pub(super) mod table;
mod value;

pub use packed::Packed;
pub use packing::Packable;
pub(crate) use series::Series;
pub use value::PackedValue;
pub(super) use value::plain_bytes;
pub(crate) use value::{Packer, Unpacker};
