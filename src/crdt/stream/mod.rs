//! Streams: logs of entries, with the groups of consumers that read them.
//!
//! A stream is a [`Collection`] of named parts ([`PartName`]), each of which is a register: the
//! later write of a part wins. So everything merges as in a set. An entry that one node adds and
//! another one has not seen survives a deletion there, and what two nodes write about one part is
//! decided by the order of their tags. A group has a part of its own for each node that delivers
//! entries of it. Therefore nodes that are cut off from each other do not overwrite what the other
//! side has delivered.
//!
//! | part | one for | contents |
//! |---|---|---|
//! | entry | each entry | its fields |
//! | ledger | each node | what it has added and deleted: [`NodeLedger`] |
//! | group | each group | where it begins to read: [`GroupProgress`] |
//! | progress | each group and node | what the node has delivered: [`GroupProgress`] |
//! | consumer | each consumer | when it was last active: [`ConsumerActivity`] |
//! | pending | each entry that was delivered but not acknowledged | its deliveries: [`PendingEntry`] |
//! | settings | the stream | how long tokens are kept: [`TokenSettings`] |
//! | token | each idempotent message | the id of its entry |

mod arrivals;
mod bodies;
mod entries;
mod ledger;
mod name;
mod order;
mod part;
mod pending_index;
mod plain;
mod reading;
mod references;
mod repeats;
mod token_index;
mod validate;

pub use bodies::{
    ConsumerActivity, Delivered, GroupProgress, PendingEntry, TokenSettings, fields, put_fields,
};
pub use entries::{ChunkSize, StreamEntries, StreamEntry};
pub use ledger::{Ledger, NodeLedger};
pub use name::{PartKind, PartName};
pub use order::StreamOrder;
pub use part::StreamPart;
pub use plain::PlainPart;
pub use reading::ConsumerGroup;
pub use token_index::TokenIndex;
pub use validate::validate_part;

pub use headcount_base::EntryId;

use super::Collection;

/// A stream.
pub type Stream = Collection<StreamPart>;
