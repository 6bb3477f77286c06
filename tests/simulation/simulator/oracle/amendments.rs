//! Checks the writes that a node makes by itself, and records them in the history. Each has to be
//! what one server would do with the clients' commands in the order of their stamps.

use super::super::keys::{KEY_IDS, key_of, show};
use super::contents::{IncarnationContents, KeyContents, deadline_of};
use super::history::{DeadlineWrite, Effect, Event, History, Origin};
use headcount_crdt::{Field, Incarnation};
use headcount_store::Amendment;

/// Records an amendment. The keys of the other types have no deadlines in the history.
pub fn record_amendment(
    history: &mut History,
    origin: Origin,
    amendment: &Amendment,
) -> Result<(), String> {
    let is_it =
        |key_id: &_| (key_of(*key_id).db, key_of(*key_id).name) == (amendment.db, &amendment.name);
    let Some(key_id) = (0..KEY_IDS).find(is_it) else { return Ok(()) };
    let before = KeyContents::of(history, key_id, &amendment.before)?;
    let mut event = Event::new(origin, key_id, Effect::Other);
    if let Some(now_ms) = amendment.collected_ms {
        let after = KeyContents::of(history, key_id, &amendment.after)?;
        return record_collection(history, event, [before, after], now_ms);
    }
    let changes = amendment.before.incarnations().iter().zip(amendment.after.incarnations());
    for (known, (was, after)) in before.incarnations.iter().zip(changes) {
        let deadline = deadline_of(after);
        let mut commands = history.of(key_id).map(|(_, event)| event);
        let is_right = match (known.deadline.at_ms, deadline.at_ms) {
            _ if known.deadline == deadline => continue,
            (None, Some(_)) => {
                event.set_deadlines.push((known.id, deadline));
                // A write that has found the key ends with the incarnation that it has found.
                let found = was.shares_deadline_of();
                let mut older = amendment.after.incarnations().iter();
                older.any(|it| {
                    Some(it.id().stamp) == found && it.deadline().at_ms() == deadline.at_ms
                }) || commands.any(|command| covers(command, deadline, known, was))
            }
            (Some(at_ms), None) => {
                event.resets.extend(known.events().map(|id| (known.id, id)));
                event.cleared_deadlines.push((known.id, known.deadline.write_id));
                commands
                    .any(|command| command.births.iter().any(|(.., stamp)| stamp >> 16 >= at_ms))
            }
            _ => false,
        };
        if !is_right {
            return Err(format!(
                "{}: no command explains {deadline:?} for {known:?}",
                show(key_id)
            ));
        }
        event.is_loose |= known.events().any(|id| history.is_loose(id));
    }
    history.record(event);
    Ok(())
}

/// Records the expired members and the deadlines of empty keys that a node has reset in order to
/// collect them. Clients must see no change.
fn record_collection(
    history: &mut History,
    mut event: Event,
    [before, after]: [KeyContents; 2],
    now_ms: u64,
) -> Result<(), String> {
    if before.view(history, now_ms) != after.view(history, now_ms) {
        return Err(format!("{}: collection has made {after:?} of {before:?}", show(event.key_id)));
    }
    for (was, is) in before.incarnations.iter().zip(&after.incarnations) {
        event.resets.extend(was.inserts.difference(&is.inserts).map(|id| (was.id, *id)));
        if was.deadline != is.deadline {
            event.cleared_deadlines.push((was.id, was.deadline.write_id));
        }
    }
    if !event.resets.is_empty() || !event.cleared_deadlines.is_empty() {
        history.record(Event { is_collection: true, ..event });
    }
    Ok(())
}

/// Whether a command has set this time after any SET or PERSIST of an incarnation, and the
/// incarnation existed before that command or that time.
fn covers(
    command: &Event,
    adopted: DeadlineWrite,
    incarnation: &IncarnationContents,
    state: &Incarnation,
) -> bool {
    // The contents of a hash are those of one field, which each HSET creates again.
    let of_hash = state.members::<Field>().map(|hash| hash.created().0);
    let created = incarnation.created.values().copied().chain(of_hash).filter(|it| *it > 0).min();
    command.set_deadlines.iter().any(|(_, set)| {
        let is_in_time = |stamp: u64| stamp < set.write_id.stamp || Some(stamp >> 16) < set.at_ms;
        set.at_ms == adopted.at_ms
            && set.write_id > incarnation.deadline.write_id
            && created.is_some_and(is_in_time)
    })
}
