//! Copies the end of the journal to the redo file, from which a start continues the log.
//!
//! The file gets the records that wait for the log, and then the open batch as a draft. So it holds
//! a beginning of what the log would have got, and recovery needs only one further rule: that for
//! a batch which was never closed.
//!
//! The peers may have a longer version of that batch. So after a start it counts for `may`, but not
//! for `holds`, while its epoch is open.

use super::collections::leave_out_tombstones;
use super::kinds::DROPPED;
use super::replay::JournalReplay;
use super::{Journal, JournalRecord, OPEN_BATCH, RecordGroup};
use crate::caller::InputFault;
use crate::wire::batch::BatchHead;
use headcount_base::{NodeId, UnixMs};
use headcount_log::{Redo, RedoDraft, RedoWriter};
use headcount_store::Keyspace;
use std::ops::DerefMut;

/// Room for a node id and the varints of a [`BatchHead`].
const HEAD_BYTES_MAX: usize = 40;

fn kinds_and_payloads(records: &[JournalRecord]) -> impl ExactSizeIterator<Item = (u8, &[u8])> {
    records.iter().map(|record| (record.kind, &*record.payload))
}

impl Journal {
    /// Copies what the redo file lacks of the waiting records, and of the `open` batch of `node`,
    /// which `id` distinguishes from earlier ones. Returns whether a start would find all of that.
    pub(crate) fn keep_in<M: DerefMut<Target = [u8]>>(
        &self,
        redo: &mut RedoWriter<M>,
        node: NodeId,
        id: u64,
        open: Option<(BatchHead, &[u8])>,
    ) -> bool {
        let records = kinds_and_payloads(&self.records);
        let Some((head, body)) = open else { return redo.keep(records, None) };
        let mut buffer = [0; HEAD_BYTES_MAX];
        postcard::to_slice(&(node.get().to_le_bytes(), head), &mut buffer)
            .is_ok_and(|head| redo.keep(records, Some(RedoDraft { id, head, body })))
    }
}

impl RecordGroup {
    /// Tells the redo file that these records have left the journal. The caller has held the engine
    /// since it took them.
    pub fn close_in<M: DerefMut<Target = [u8]>>(&self, redo: &mut RedoWriter<M>) {
        redo.close_group(kinds_and_payloads(&self.records));
    }
}

impl JournalReplay {
    /// Applies what the redo file has beyond the log, after the log's last record. Returns the
    /// records that have to be appended to the log before the redo file is replaced.
    ///
    /// # Errors
    /// A record is malformed.
    pub fn apply_redo(
        &mut self,
        keyspace: &Keyspace,
        Redo { records, draft }: Redo,
        now_ms: UnixMs,
    ) -> Result<Vec<JournalRecord>, InputFault> {
        let mut applied = Vec::new();
        for (kind, mut payload) in records {
            // Only the record that ends a group says what was collected (R8), and the process may
            // have ended before it. So the tombstones stay, and are collected again.
            if kind.number() == DROPPED {
                leave_out_tombstones(&mut payload);
            }
            self.apply(keyspace, kind.number(), &payload, now_ms)?;
            applied.push(JournalRecord { kind: kind.number(), payload });
        }
        if let Some(payload) = draft
            && self.is_next_own_batch(&payload)?
        {
            self.apply(keyspace, OPEN_BATCH, &payload, now_ms)?;
            applied.push(JournalRecord { kind: OPEN_BATCH, payload });
        }
        Ok(applied)
    }
}
