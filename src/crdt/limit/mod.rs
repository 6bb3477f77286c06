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
//!
//! In two cases the writer of a name does not know the earlier expiry time:
//!
//! - A concurrent write lasts longer. A peer may have dropped the later write when the earlier one
//!   arrives, so a node that merges both forwards the result.
//! - DEL has removed the name. If the name is written again, it keeps a dead dot, and leaves a
//!   tombstone when it expires with that dot.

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
