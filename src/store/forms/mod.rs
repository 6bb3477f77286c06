//! How the store holds one key in memory. An `Entry` has the key's name, its deadline, and its
//! value in one of these forms, which `state` lists and `form` explains:
//!
//! - counters: `rising_counter`, `own_count`, `small_count`, `merged_count`, `based_count`,
//!   `packed_number`;
//! - counters with a deadline: `expiring_count`;
//! - strings: `stamped_string`, `brief_string`, `growing_string`, `updated_string`;
//! - tombstones of both: `deleted`;
//! - collections: `collection`, and `long_list` for long lists on a node without peers;
//! - tombstones of collections: `emptied`;
//! - anything else: `whole`, a whole CRDT state, and `counted`, which adds an atomic counter to it.
//!
//! All but these last two are *compact* forms. `smallest_form` chooses the form, and `whole_key`
//! converts between a form and the whole state. `merge_in_place` merges without that conversion.
//! `overlaid` changes the bits and registers of a whole key in place.
//! `superseded` holds expired generations apart from the state.
//!
//! An entry takes 48 bytes: 24 for the name (up to 23 bytes in place), 16 for the state, 4 for its
//! usage, and 4 for flags and the writer. A node with peers also keeps a fingerprint of 8 bytes,
//! except for the counters of a large database. On the heap, a form takes these bytes:
//!
//! | state | bytes |
//! |---|---|
//! | a counter that one node has incremented | none |
//! | the same with a deadline | 16 |
//! | a counter that one node has incremented and decremented | 24 |
//! | a counter below 65,536 that up to three nodes have incremented | 16 |
//! | the same with a deadline | 24 |
//! | any other counter of about three nodes that was never set | 32, or 48 after a decrement here |
//! | the same with a deadline | 40, or 80 after a decrement here |
//! | an integer that one node has set and then incremented | 40 |
//! | a string | 8, and its bytes |
//! | a string of 9 to 16 bytes without a deadline | 16 |
//! | a string over 4 kB, or over 256 bytes and changed in place | 40, and its buffer |
//! | a string that SET with XX has written in a cluster | 48, and its bytes |
//! | a number from INCRBYFLOAT | 15 if it is short and has one writer, else about 50 |
//! | a deleted counter or string | none if it has one writer, else about 20 for each |
//! | a whole key | 400 and more; with overlay cells 1,500 and more |
//!
//! A key has the same form on all nodes if only one node has written it. If a second node
//! increments an integer that the first one has set, all nodes hold the whole key.

mod access_error;
mod atomic_counter;
mod based_count;
mod brief_string;
mod cached_cardinality;
mod changed_parts;
mod collection;
mod counted;
mod deleted;
mod edit_string;
mod emptied;
mod entry;
mod expiring_count;
mod extras;
mod flags;
mod form;
mod growing_string;
mod later_window;
mod long_list;
mod merge_in_place;
mod merged_count;
mod overlaid;
mod own_count;
mod packed_number;
mod rising_counter;
mod short_number;
mod small_count;
mod smallest_form;
mod stamped_string;
mod state;
mod superseded;
mod updated_string;
mod usage;
mod whole;
mod whole_key;

pub use access_error::AccessError;
pub use atomic_counter::AtomicCounter;
pub(crate) use changed_parts::ChangedParts;
pub use entry::StringEncoding;
pub(crate) use entry::{Entry, NEVER_EXPIRES};
pub(crate) use extras::DeadlineWriter;
pub(crate) use flags::{DIRTY, EXPIRED, GROUPED, HAS_TOMBSTONES, PARTLY_DIRTY, STALE, VISIBLE};
pub(crate) use growing_string::{StringChange, extend};
pub(crate) use headcount_crdt::StringValue;
pub(crate) use merge_in_place::MergeContext;
pub(crate) use smallest_form::named_writer;
pub(crate) use state::{State, StoredType, with_data_type};
pub(crate) use usage::{AccessClock, AccessTime};
