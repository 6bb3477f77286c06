//! XREAD: a client on each node, which continues after the last entry that it has got.

use super::entries::{describe, number_of, present, stream};
use super::{Deliveries, text};
use crate::simulator::plan::NodeIndex;
use crate::simulator::world::World;
use headcount_base::key_slot;
use headcount_replication::Sender;
use headcount_store::{EntryId, Keys};
use std::collections::BTreeSet;

#[derive(Default)]
pub(super) struct Reader {
    last: EntryId,
    got: BTreeSet<usize>,
}

impl Deliveries {
    /// Runs XREAD, and checks that the reader gets no entry twice.
    pub(super) fn read(
        &mut self,
        keys: &Keys<'_>,
        node: NodeIndex,
        count: usize,
    ) -> Result<(), String> {
        let Some(stream) = keys.stream(stream()).map_err(text)? else { return Ok(()) };
        let reader = self.readers.entry(node).or_default();
        for entry in stream.all().entries_after(reader.last).take(count) {
            reader.last = entry.id();
            if !reader.got.insert(number_of(&entry)) {
                return Err(format!("node {node} returns entry {} again", number_of(&entry)));
            }
        }
        Ok(())
    }

    /// Reads to the end, and checks that the reader has missed no entry.
    pub(super) fn check_reader(&mut self, keys: &Keys<'_>, node: NodeIndex) -> Result<(), String> {
        self.read(keys, node, usize::MAX)?;
        let Reader { last, got } = self.readers.entry(node).or_default();
        match present(keys)?.difference(got).next() {
            Some(number) => Err(format!(
                "XREAD has missed entry {number} of {}, and is at {last:?} with {got:?}",
                describe(keys)?
            )),
            None => Ok(()),
        }
    }

    /// Has the reader of a node begin again. The order of arrival ends with a node's memory.
    pub fn restart_reader(&mut self, node: NodeIndex) {
        self.readers.remove(&node);
    }
}

impl World<'_> {
    /// Has those readers begin again that have got an entry which was trimmed or replaced, and
    /// may have come back with a removed node. It has another place in the order of arrival then.
    pub(super) fn excuse_readers(&mut self) {
        let mut readers = std::mem::take(&mut self.deliveries.readers);
        readers.retain(|_, reader| {
            !reader.got.iter().any(|number| {
                let Deliveries { entries, trimmed, .. } = &self.deliveries;
                let (id, token) = (entries[*number].id, &entries[*number].token);
                let is_repeated = token.is_some()
                    && entries.iter().any(|other| other.id != id && other.token == *token);
                (trimmed.contains_key(number) || is_repeated)
                    && self.history.has_returned(id)
                    && self.may_come_back(id)
            })
        });
        self.deliveries.readers = readers;
    }

    /// Has the reader of a node begin again if the stream has moved away.
    pub fn follow_stream(&mut self, node: NodeIndex) {
        let Some(process) = &self.nodes[node].process else { return };
        if self.deliveries.readers.contains_key(&node)
            && !process.engine.slot_table().answers(key_slot(stream().name), Sender::Peer)
        {
            self.deliveries.restart_reader(node);
        }
    }
}
