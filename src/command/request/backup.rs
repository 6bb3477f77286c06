//! The backup that a client reads by BACKUP.BEGIN and BACKUP.NEXT.

use headcount_replication::Payload;
use headcount_store::{BackupReader, SlotSet};
use std::sync::{Arc, Mutex};

/// A connection shares its backup with the script thread, which reads the pages.
#[derive(Clone, Default)]
pub(crate) struct SharedBackup(Arc<Mutex<Option<OpenBackup>>>);

impl SharedBackup {
    pub(crate) fn replace(&self, backup: Option<OpenBackup>) -> Option<OpenBackup> {
        std::mem::replace(&mut *self.0.lock().ok()?, backup)
    }
}

pub(crate) struct OpenBackup {
    pub(crate) reader: BackupReader,
    /// The time and the origin of the moment, which all payloads have.
    pub(crate) payload: Payload,
    /// The slots that the node's group had. The node may also have copies of keys that are moving.
    pub(crate) slots: SlotSet,
    /// The members whose tokens are left to the backups of their own groups. A token without its
    /// count would keep a retry from counting.
    pub(crate) remote_writers: Vec<u32>,
}
