//! The locks of the store. `lock_manager` explains the order in which they are taken, and why
//! scripts cannot cause a deadlock; `overrun` detects that a script takes too long.

mod lock_manager;
mod overrun;
pub(crate) mod sync;

pub use lock_manager::ScriptsBlocked;
pub(crate) use lock_manager::{LockManager, ScriptLockGuard, WaitPolicy};
pub use overrun::Overrun;
