//! The oracle for strings, counters and sets. It computes the right value of a key without the code
//! under test: from the acknowledged commands and from what the node of each had seen.
//!
//! It knows nothing of expiry. Once a command has given a key or a member a deadline, the key is
//! judged by its replies alone (`replies.rs`), and races with deadlines by the applications.

pub mod contents;
pub mod expect;
pub mod history;
pub mod recorder;
pub mod replies;

pub use contents::{KeyContents, View};
pub use expect::{Choice, Fate, Spent, expect};
pub use history::{Done, Effect, Event, EventId, History, Origin, WriteId};
pub use recorder::{Author, Intent, record};
