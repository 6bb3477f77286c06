//! Runs commands on keys of these types and records them. On its own node, a command must do
//! exactly what it says.

use super::act::act;
use super::once::tokens;
use super::{Atom, Change, Seen, Task, look};
use crate::random::Random;
use crate::simulator::allowances::Allowance;
use crate::simulator::clients::Client;
use crate::simulator::keys::{COPIES, KeyId, TYPED_KEY_IDS, db_of, key_of, other_of, show};
use crate::simulator::oracle::{Done, Effect, Event, WriteId};
use crate::simulator::plan::Command;
use crate::simulator::reading::state;
use headcount_store::Mode;

impl Client<'_> {
    /// Runs a random command on a key. An error describes a violated guarantee.
    pub fn run_typed(&mut self, key_id: KeyId, dice: u64, ttl_max_ms: u64) -> Result<(), String> {
        let (key, other, copies) = (key_of(key_id), key_of(other_of(key_id)), key_of(COPIES));
        let before = state(self.keyspace, key_id, self.author.now_ms).max_stamp().0;
        let (seen, acted, answered) = {
            let mut random = Random::new(dice, 7);
            let tokens: Vec<_> = tokens().collect();
            let token = random.pick(&tokens);
            let names = [key, other, copies, token];
            let keys = &mut self.keyspace.open(&names, Mode::Exclusive, self.author.now_ms);
            let seen = look(keys, key_id, key)?;
            let (number, digit) = self.history.numbers(key_id);
            let (asked, answered) = (seen.clone(), None);
            let mut task = Task {
                keys,
                key,
                other,
                copies,
                token,
                answered,
                seen: asked,
                number,
                digit,
                random,
            };
            let acted = act(&mut task, key_id, ttl_max_ms);
            (seen, acted, task.answered)
        };
        match answered.map_or(Ok(()), |atom| self.check_answer(key_id, &seen, atom)) {
            Err(_) if !self.delivers_in_order => {
                self.tolerance.count_once(Allowance::RecordWithoutWrite)
            }
            checked => checked?,
        }
        let of_key = |error| format!("{}, {seen:?}: {error}", show(key_id));
        let Some(change) = acted.map_err(of_key)? else { return Ok(()) };
        self.write_down(key_id, before, seen, change)
    }

    /// Checks the reply to a repeated token. The recorded element arrived together with the record,
    /// so the list contains it unless a command has removed it.
    fn check_answer(&self, key_id: KeyId, seen: &Seen, atom: Atom) -> Result<(), String> {
        let is_removed = self.history.of(key_id).any(|(_, event)| match &event.effect {
            Effect::Typed(done) => done.change.removes.contains(&atom),
            _ => false,
        });
        match is_removed || seen.atoms.contains(&atom) {
            true => Ok(()),
            false => Err(format!(
                "{}: a token says {atom}, of which {seen:?} shows nothing",
                show(key_id)
            )),
        }
    }

    /// What clients see of the keys that FLUSHDB or FLUSHALL is about to delete.
    pub fn seen_by_flush(&self, command: &Command) -> Result<Vec<(KeyId, Seen)>, String> {
        let is_meant = |key_id: &KeyId| match command {
            Command::Flush { db } => db_of(*key_id) == *db,
            Command::FlushAll => true,
            _ => false,
        };
        let seen = TYPED_KEY_IDS.filter(is_meant).map(|key_id| Ok((key_id, self.seen(key_id)?)));
        let seen: Result<Vec<_>, String> = seen.collect();
        Ok(seen?.into_iter().filter(|(_, seen)| seen.is_there).collect())
    }

    pub fn write_flush_down(&mut self, flushed: Vec<(KeyId, Seen)>) -> Result<(), String> {
        for (key_id, seen) in flushed {
            let change = Change::deletion(&seen);
            self.write_down(key_id, 0, seen, change)?;
        }
        Ok(())
    }

    fn seen(&self, key_id: KeyId) -> Result<Seen, String> {
        let key = key_of(key_id);
        let keys = self.keyspace.open(key, Mode::Exclusive, self.author.now_ms);
        look(&keys, key_id, key).map_err(|error| format!("{}: {error}", show(key_id)))
    }

    /// Records a change. `known` is the latest stamp that the key had before it.
    fn write_down(
        &mut self,
        key_id: KeyId,
        known: u64,
        before: Seen,
        change: Change,
    ) -> Result<(), String> {
        let after = self.seen(key_id)?;
        let mut expected = change.after(&before, key_id);
        if let Some(at_ms) =
            after.expires_at_ms.filter(|_| !before.is_there && change.ends.is_none())
        {
            expected.expires_at_ms = Some(at_ms);
            self.kept_deadlines.push((key_id, at_ms));
        }
        if after != expected {
            let key_id = show(key_id);
            return Err(format!("{key_id} shows {after:?}, not {expected:?}, after {change:?}"));
        }
        let stamp = state(self.keyspace, key_id, self.author.now_ms).max_stamp().0;
        let last = known.max(*self.last_stamp);
        if change.adds.len() + change.writes.len() > 0 && stamp <= last {
            return Err(format!("{}: stamps went from {last} to {stamp}", show(key_id)));
        }
        *self.last_stamp = stamp.max(*self.last_stamp);
        let write_id = WriteId { stamp, node: self.author.replica.node };
        let done = Done { write_id, now_ms: self.author.now_ms, before, change, after };
        let event = Event::new(self.author.origin, key_id, Effect::Typed(Box::new(done)));
        self.history.record(Event { is_alone: self.author.is_alone, ..event });
        Ok(())
    }
}
