//! Limits: what was taken from them, each amount until a time of its own.
//!
//! A limit is a collection. Each of its members, a *taker*, is one of two kinds:
//!
//! - A *window* has the amounts of all requests without a name that one replica has let pass, by
//!   the time at which they end. Of two states the later one counts, without what either has
//!   forgotten.
//! - A *name* holds one amount until it ends. The later write counts.
//!
//! What has ended has ended on every node, by its own clock. So an expired taker leaves no
//! tombstone ([`Value::LEAVES_TOMBSTONES`]), and a partition of any length leaves nothing behind.
//! For the same reason a name that gives back or shortens what it holds stays in the collection
//! until the earlier amount would have ended: a node that has missed the change would bring that
//! amount back.

mod bucket;
mod held_amounts;
mod holder;
mod index;
mod sum_tree;

pub use held_amounts::HeldAmounts;
pub use holder::Taker;
pub use index::LimitIndex;

use super::Collection;
#[cfg(doc)]
use super::Value;

pub type Limit = Collection<HeldAmounts>;
