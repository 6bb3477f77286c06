//! Streams: logs of entries, with the consumer groups that read them.
//!
//! A stream is a [`Collection`] of named *parts* ([`PartName`]), each of which is a
//! last-writer-wins register. So parts merge like the members of a set: an entry survives a
//! deletion that has not observed it, and of two writes to one part the later tag wins. A consumer
//! group has a separate part for each node that delivers its entries, so partitioned nodes do not
//! overwrite each other's progress.
//!
//! | part | one for | contents |
//! |---|---|---|
//! | entry | each entry | its fields |
//! | ledger | each node | what it has added and deleted: [`NodeLedger`] |
//! | group | each group | where it begins to read: [`GroupProgress`] |
//! | progress | each group and node | what the node has delivered: [`GroupProgress`] |
//! | consumer | each consumer | when it was last active: [`ConsumerActivity`] |
//! | pending | each delivered, unacknowledged entry | its deliveries: [`PendingEntry`] |
//! | settings | the stream | how long tokens are kept: [`TokenSettings`] |
//! | token | each idempotent message | the id of its entry |

mod arrivals;
mod bodies;
mod entries;
mod group_index;
mod key;
mod ledger;
mod ledger_parts;
mod name;
mod order;
mod part;
mod pending_index;
mod plain;
mod reading;
mod references;
mod repeats;
mod retired;
mod series;
mod token_index;
mod validate;
mod view;

pub use bodies::{
    ConsumerActivity, Delivered, GroupProgress, PendingEntry, TokenSettings, encode_fields, fields,
    put_fields,
};
pub(crate) use entries::StreamEntries;
pub use entries::{ChunkSize, EntryFields, StreamEntry};
pub use ledger::{Ledger, NodeLedger};
pub use name::{PartKind, PartName};
pub(crate) use order::StreamOrder;
pub use part::StreamPart;
pub use plain::PlainPart;
pub use reading::ConsumerGroup;
pub(crate) use series::StreamSeries;
pub(crate) use token_index::TokenIndex;
pub use validate::validate_part;

pub use headcount_base::EntryId;

use super::Collection;

/// A stream: its entries and consumer groups, as a collection of parts.
pub type Stream = Collection<StreamPart>;
