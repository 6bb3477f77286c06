//! Limits: amounts that are reserved until their expiry times.
//!
//! A limit is a collection. Each of its members is a *holder* of one of two kinds:
//!
//! - A *window* has the amounts of all unnamed requests that one replica has admitted, by expiry
//!   time. Of two states the later one wins, minus what either has reset.
//! - A *named holder* has one reservation, which is last-writer-wins.
//!
//! Every node expires a reservation by its own clock. So an expired holder leaves no tombstone
//! ([`crate::Structure::Reservations`]), however long a partition lasts. For the same reason, a
//! named holder that releases or shortens its reservation stays in the collection until the earlier
//! one would have expired: a node that has missed the change would otherwise bring it back.
//! docs/design/replication.md says what prevents that after a DEL or a concurrent write.

mod bucket;
mod held_amounts;
mod holder;
mod index;
mod sum_tree;
mod view;

pub use held_amounts::HeldAmounts;
pub use holder::LimitHolder;

use super::Collection;
#[cfg(doc)]
use super::Value;

pub type Limit = Collection<HeldAmounts>;
