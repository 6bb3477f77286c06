//! How the store holds one key in memory. An `Entry` has the key's name, its deadline, and its
//! value in one of these forms, which `state` lists and `form` explains:
//!
//! - counters: `rising_counter`, `own_count`, `merged_count`, `based_count`, `packed_number`;
//! - strings: `stamped_string`, `growing_string`, `updated_string`;
//! - tombstones of both: `deleted`;
//! - collections: `collection`, and `long_list` for long lists on a node without peers;
//! - tombstones of collections: `emptied`;
//! - anything else: `whole`, a whole CRDT state, and `counted`, which adds an atomic counter to it.
//!
//! All but these last two are *compact* forms. `smallest_form` chooses the form, and `whole_key`
//! converts between a form and the whole state. `merge_in_place` merges without that conversion.
//! `superseded` holds expired generations apart from the state.

mod access_error;
mod atomic_counter;
mod based_count;
mod cached_cardinality;
mod changed_parts;
mod collection;
mod counted;
mod deleted;
mod edit_string;
mod emptied;
mod entry;
mod extras;
mod flags;
mod form;
mod growing_string;
mod later_window;
mod long_list;
mod merge_in_place;
mod merged_count;
mod own_count;
mod packed_number;
mod rising_counter;
mod short_number;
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
