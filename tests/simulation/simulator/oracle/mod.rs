//! The oracle for strings, counters and sets. It computes the right value of a key without the code
//! under test: from the acknowledged commands and from what the node of each had seen.

mod amendments;
pub mod contents;
pub mod expect;
pub mod history;
pub mod recorder;

pub use amendments::record_amendment;
pub use contents::{KeyContents, View};
pub use expect::{Choice, Fate, Spent, expect};
pub use history::{
    DeadlineWrite, Done, Effect, Event, EventId, History, IncarnationId, Origin, WriteId,
};
pub use recorder::{Author, FirstIncarnation, Intent, record};
