//! Tells the oracle which additions of a member a fold has combined (docs/design/folding.md).
//!
//! The oracle reads from a node's state which additions a removal has seen. After a fold the state
//! shows only one of them, although the node has seen both.

use super::oracle::contents::member_of;
use super::oracle::{Effect, EventId};
use super::plan::NodeIndex;
use super::world::World;
use std::collections::{BTreeMap, BTreeSet};

impl World {
    /// Records which additions of ended boots a node shows. If one that it has shown is gone,
    /// although no command has removed it, another addition of that member has replaced it.
    pub fn look_for_folded_additions(&mut self, node: NodeIndex) {
        let Some(process) = self.nodes[node].process.as_ref().map(|it| it.number) else { return };
        let mut of_keys = BTreeMap::new();
        for id in self.foldable_additions() {
            let (key_id, member) = (self.history.event(id).key_id, member_of(&self.history, id));
            let shown = of_keys.entry(key_id).or_insert_with(|| self.events_at(node, key_id));
            if shown.contains(&id) {
                self.survival.shown_additions.insert((process, id));
            } else if self.survival.shown_additions.contains(&(process, id))
                && let Some(twin) = shown.iter().find(|it| member_of(&self.history, **it) == member)
            {
                self.history.note_replaced(id, *twin);
            }
        }
    }

    /// The additions of ended boots that nothing has removed. A cluster folds only once it has had
    /// more boots than nodes.
    fn foldable_additions(&self) -> Vec<EventId> {
        if self.boots.len() <= self.plan.setting.nodes {
            return Vec::new();
        }
        let events = || (0..self.history.len()).map(|id| (id, self.history.event(id)));
        let removed: BTreeSet<&EventId> = events().flat_map(|(_, it)| &it.resets).collect();
        let foldable = events().filter(|(id, it)| {
            matches!(it.effect, Effect::Insert(..))
                && self.boots[it.origin.process].kept_drain.is_some()
                && !removed.contains(id)
                && !self.history.has_deadlines(it.key_id)
        });
        foldable.map(|(id, _)| id).collect()
    }
}
