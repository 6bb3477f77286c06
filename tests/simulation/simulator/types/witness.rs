//! Finds the commands whose effects a node has.

use super::look;
use crate::simulator::keys::{KeyId, key_of};
use crate::simulator::oracle::{Done, Effect, EventId, History};
use headcount_store::{Keyspace, Mode};

/// The commands on a key that must have reached the node, because it shows something that no other
/// command has written.
pub fn witnessed(
    history: &History,
    keyspace: &Keyspace,
    key_id: KeyId,
    now_ms: u64,
) -> Result<Vec<EventId>, String> {
    let key = key_of(key_id);
    let seen = look(&keyspace.open(key, Mode::Exclusive, now_ms), key_id, key)?;
    let writers = |is_it: &dyn Fn(&Done) -> bool| {
        let typed = history.of(key_id).filter(|(_, event)| match &event.effect {
            Effect::Typed(done) => is_it(done),
            _ => false,
        });
        let writers: Vec<EventId> = typed.map(|(id, _)| id).collect();
        <[EventId; 1]>::try_from(writers).ok()
    };
    let added =
        seen.atoms.iter().filter_map(|atom| writers(&|done| done.change.adds.contains(atom)));
    let written = seen
        .slots
        .iter()
        .filter_map(|(slot, value)| writers(&|done| done.change.writes.get(slot) == Some(value)));
    Ok(added.chain(written).flatten().collect())
}
