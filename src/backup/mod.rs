//! `headcount dump` and `headcount restore`: write all keys of a running server to a file, and
//! back. See docs/design/backup.md for when a backup can be merged.

mod check;
mod dump;
mod error;
mod file;
mod groups;
mod restore;
mod retry;
mod schedule;
mod summary;

pub use check::check;
pub use dump::dump;
pub use error::BackupError;
pub use file::{BackupReader, BackupWriter, Saved};
pub use restore::restore;
pub use schedule::Schedule;
