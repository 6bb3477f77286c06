//! XREADGROUP with NOACK, by consumers of one group on all nodes.

use super::entries::{edit, number_of, present, stream};
use super::{Deliveries, Turn, text};
use crate::simulator::allowances::Allowance;
use crate::simulator::oracle::{EventId, History, Origin};
use crate::simulator::world::World;
use headcount_crdt::{GroupProgress, PartName};
use headcount_store::Keys;
use std::collections::BTreeSet;

const GROUP: &[u8] = b"group";

impl Deliveries {
    /// Runs XREADGROUP, and checks that no replica delivers an entry twice.
    pub(super) fn consume(
        &mut self,
        turn: &mut Turn<'_, '_>,
        history: &History,
        origin: Origin,
    ) -> Result<bool, String> {
        let (count, now) = (turn.random.between(1, 4) as usize, turn.keys.gap_cycle());
        let id = turn.id;
        let numbers = edit(turn.keys, |stream| {
            if !stream.view().all().has_group(GROUP) {
                stream.put(PartName::Group { group: GROUP }, &GroupProgress::default().to_body());
                self.group_creations.push(id);
            }
            let (numbers, progress) = {
                let view = stream.view();
                let mut group = view.all().group(GROUP)?;
                let entries: Vec<_> = group.deliverable(now).take(count).collect();
                group.deliver(entries.iter().map(|entry| (entry.id(), entry.tag().replica)));
                (entries.iter().map(number_of).collect::<Vec<_>>(), group.progress)
            };
            let node = stream.write.replica().node;
            stream.put(PartName::Progress { group: GROUP, node }, &progress.to_body());
            Some(numbers)
        })?;
        for number in numbers.ok_or("the group is missing")? {
            let earlier = self.consumed.entry(number).or_default();
            let mut origins = earlier.iter().map(|id| history.event(*id).origin);
            if origins.any(|it| (it.process, it.epoch) == (origin.process, origin.epoch)) {
                return Err(format!("entry {number} is delivered again"));
            }
            earlier.push(turn.id);
        }
        Ok(true)
    }
}

impl World {
    /// Whether the node of a delivery has lost the group since, and created it from the start
    /// again.
    fn is_reset(&self, delivery: EventId) -> bool {
        let node_of = |id: EventId| self.boots[self.history.event(id).origin.process].node;
        let mut later = self.deliveries.group_creations.iter().filter(|id| **id > delivery);
        later.any(|id| node_of(*id) == node_of(delivery))
    }

    /// Checks that the group has exactly those entries left that no consumer has got, and that
    /// `lag` is their number.
    pub(super) fn check_group(&self, keys: &Keys<'_>) -> Result<(), String> {
        let Some(stream) = keys.stream(stream()).map_err(text)? else { return Ok(()) };
        let Some(group) = stream.all().group(GROUP) else { return Ok(()) };
        let left: BTreeSet<usize> = group.undelivered().map(|it| number_of(&it)).collect();
        let is_lost = |trims: &Vec<EventId>| trims.iter().any(|id| !self.has_survived(*id));
        for number in present(keys)? {
            let got = self.deliveries.consumed.get(&number).map_or(&[][..], Vec::as_slice);
            let trims = self.deliveries.trimmed.get(&number);
            // A trim that the group has seen may be lost.
            let is_undone = trims.is_some_and(is_lost);
            let error = match left.contains(&number) {
                true if got.iter().any(|id| self.has_survived(*id) && !self.is_reset(*id)) => {
                    "would be delivered again"
                }
                false if is_undone && self.tolerance.allows(Allowance::LostTrim) => continue,
                false if got.is_empty() => "was skipped",
                _ => continue,
            };
            let got: Vec<_> = got.iter().map(|id| self.history.event(*id).origin).collect();
            return Err(format!("entry {number} {error}: got by {got:?}, {:?}", group.progress));
        }
        let entries = &self.deliveries.entries;
        let is_whole = entries.iter().all(|entry| self.has_survived(entry.id));
        match group.lag() {
            Some(lag) if lag as usize == left.len() || !is_whole => Ok(()),
            lag => Err(format!("lag is {lag:?} with {left:?} left")),
        }
    }
}
