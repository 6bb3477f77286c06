//! Lets a simulator see the writes that a node makes by itself (`changes/deadline_rules.rs`), so
//! that it can check each of them.

use headcount_base::Name;
use headcount_crdt::Key;
use parking_lot::Mutex;
use std::sync::OnceLock;

/// A write that no command has made.
#[derive(Debug)]
pub struct Amendment {
    pub db: u16,
    pub name: Name,
    pub before: Key,
    pub after: Key,
    /// The Unix time, if garbage collection has made the change.
    pub collected_ms: Option<u64>,
}

/// The amendments since they were last taken. A server records none.
#[derive(Debug, Default)]
pub struct Amendments(OnceLock<Mutex<Vec<Amendment>>>);

impl Amendments {
    /// Takes the amendments since the last call. The first call begins to record them.
    pub fn take(&self) -> Vec<Amendment> {
        std::mem::take(&mut self.0.get_or_init(Mutex::default).lock())
    }

    pub(crate) fn are_recorded(&self) -> bool {
        self.0.get().is_some()
    }

    pub(crate) fn record(&self, amendment: Amendment) {
        if let Some(recorded) = self.0.get() {
            recorded.lock().push(amendment);
        }
    }
}
