//! XREAD: a client on each node, which continues after the last entry that it has got.

use super::entries::{describe, number_of, present, stream};
use super::{Deliveries, text};
use crate::simulator::allowances::{Allowance, Tolerance};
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

impl Reader {
    /// Runs XREAD, and checks that the reader gets no entry twice.
    pub(super) fn read(&mut self, keys: &Keys<'_>, count: usize) -> Result<(), String> {
        let Some(stream) = keys.stream(stream()).map_err(text)? else { return Ok(()) };
        for entry in stream.all().entries_after(self.last).take(count) {
            self.last = entry.id();
            if !self.got.insert(number_of(&entry)) {
                return Err(format!("XREAD returns entry {} again", number_of(&entry)));
            }
        }
        Ok(())
    }

    /// Reads to the end, and checks that the reader has missed no entry.
    pub(super) fn finish(&mut self, keys: &Keys<'_>) -> Result<(), String> {
        self.read(keys, usize::MAX)?;
        let Reader { last, got } = self;
        match present(keys)?.difference(got).next() {
            Some(number) => Err(format!(
                "XREAD has missed entry {number} of {}, and is at {last:?} with {got:?}",
                describe(keys)?
            )),
            None => Ok(()),
        }
    }
}

impl Deliveries {
    /// Lets the readers of a node act. The failure of an excused one is only counted.
    pub(super) fn with_readers(
        &mut self,
        node: NodeIndex,
        tolerance: &Tolerance,
        act: impl Fn(&mut Reader) -> Result<(), String>,
    ) -> Result<(), String> {
        self.excused_readers.retain(|(of, allowance), reader| {
            *of != node || act(reader).inspect_err(|_| tolerance.count(*allowance)).is_ok()
        });
        act(self.readers.entry(node).or_default())
    }

    /// Has the reader of a node begin again. The order of arrival ends with a node's memory.
    pub fn restart_reader(&mut self, node: NodeIndex) {
        self.excuse_reader(node, Allowance::LostOrder);
    }

    fn excuse_reader(&mut self, node: NodeIndex, allowance: Allowance) {
        if let Some(reader) = self.readers.remove(&node) {
            self.excused_readers.entry((node, allowance)).or_insert(reader);
        }
    }
}

impl World {
    /// Has the reader of a node begin again if the stream has moved away.
    pub fn follow_stream(&mut self, node: NodeIndex) {
        let Some(process) = &self.nodes[node].process else { return };
        if self.deliveries.readers.contains_key(&node)
            && !process.engine.handles().slot_table.answers(key_slot(stream().name), Sender::Peer)
        {
            self.deliveries.restart_reader(node);
        }
    }
}
