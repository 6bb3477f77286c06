//! Writes the states of keys to the log of a run, which a failure prints.

use super::keys::{is_typed, key_of, show};
use super::reading::state;
use super::types::visible_value;
use super::world::World;
use headcount_base::Tag;
use headcount_crdt::Key;

impl World {
    /// Logs the state of each key at each node whenever it has changed: briefly, or in full if
    /// `HEADCOUNT_SIMULATION_STATES` is set.
    pub fn note_changes(&mut self) {
        if self.log.is_none() {
            return;
        }
        for index in 0..self.nodes.len() {
            for key_id in self.history.key_ids().collect::<Vec<_>>() {
                let wall_ms = self.now(index).wall_ms;
                let Some(process) = &self.nodes[index].process else { continue };
                let known = match is_typed(key_id) && !shows_full_states() {
                    true => visible_value(&process.keyspace, key_of(key_id), wall_ms.get()),
                    false => describe(&state(&process.keyspace, key_id, wall_ms.get())),
                };
                if self.known.get(&(index, key_id)) != Some(&known) {
                    self.note(|| format!("node {index} knows of {}: {known}", show(key_id)));
                    self.known.insert((index, key_id), known);
                }
            }
        }
    }
}

fn shows_full_states() -> bool {
    std::env::var_os("HEADCOUNT_SIMULATION_STATES").is_some()
}

/// Formats the state of a key: briefly, or in full if `HEADCOUNT_SIMULATION_STATES` is set.
pub fn describe(key: &Key) -> String {
    if shows_full_states() { format!("{key:?}") } else { brief(key) }
}

/// Formats the state of a key on one line: the id, the deadline and the content of each
/// generation.
pub fn brief(key: &Key) -> String {
    let tag = |tag: Tag| format!("{}@{}", tag.stamp.0 % 100_000_000_000, tag.replica.node);
    let lives = key.generations().iter().map(|life| {
        let (end, counter) = (life.deadline(), life.counter());
        let base = counter.base().get().map(|(_, text)| text.escape_ascii().to_string());
        let slots = counter.cells().map(|(replica, slot)| {
            let epoch = replica.epoch % 1_000;
            format!(" {}/{epoch}:{}~{}", replica.node, slot.value(), slot.is_reset())
        });
        let floats = counter.floats().map(|(replica, slot)| {
            format!(" {}/{}:{}f", replica.node, replica.epoch % 1_000, slot.value())
        });
        let members = life.set().map(|set| {
            set.additions()
                .map(|(name, at, _)| format!(" {}={}", name.escape_ascii(), tag(at)))
                .collect::<String>()
        });
        format!(
            "[{} ends {} {:?}: base {} {base:?}{}{}{}]",
            tag(life.id()),
            tag(end.tag()),
            end.at_ms(),
            tag(counter.base().tag()),
            slots.collect::<String>(),
            floats.collect::<String>(),
            members.unwrap_or_default()
        )
    });
    lives.collect()
}
