//! Locked access to keys. A command opens a scope (`open`), which locks the shards of its keys. The
//! result is a `Keys` (`keys`), whose methods read and change them.

mod author;
mod events;
mod guards;
mod keys;
mod open;
mod outcome;
mod removal;
mod watching;
mod write;
mod write_hooks;
mod written;

pub use author::Author;
pub(crate) use author::Notice;
pub(crate) use guards::{Guard, Guards};
pub use keys::{Keys, Mode};
pub use open::Scope;
pub(crate) use outcome::{ChangeOutcome, Edited};
pub(crate) use removal::LoggedRemovals;
pub use watching::ScopeWatchers;
pub(crate) use write::EntryWrite;
pub(crate) use write_hooks::MemberHooks;
pub(crate) use written::Written;
