//! Checks the final value of a key against the commands alone:
//! - What was added is present, unless it is known to have been removed.
//! - What was removed by a command that had seen it is absent.
//! - Of several values the latest counts.
//! - Nothing is present that no command wrote.
//!
//! Where nodes lost data or deadlines passed, more than one result is right.

use super::once::tokens;
use super::story::{Element, Fate, Story};
use super::{Atom, Seen, Slot, look, visible_value};
use crate::simulator::allowances::Allowance;
use crate::simulator::keys::{KeyId, Use, key_of, show, use_of};
use crate::simulator::oracle::{Done, Effect, Event, EventId};
use crate::simulator::room::LARGE_WINDOW_BYTES;
use crate::simulator::survival::SureDrains;
use crate::simulator::world::World;
use headcount_store::Mode;
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

/// The time in which a command reaches all nodes without a fault, plus what their clocks differ.
const RACE_MS: u64 = 1_000;
/// The questions and answers by which a node catches up that has fallen out of the window.
const ROUND_MESSAGES: u64 = 10;

impl World {
    /// Checks that all nodes show the same value for a key, and that it follows from the commands.
    pub fn check_typed(&self, key_id: KeyId) -> Result<(), String> {
        let shown = self.visible_values(key_id);
        if shown.windows(2).any(|pair| pair[0] != pair[1]) {
            return Err(format!("{}: nodes show {shown:?}", show(key_id)));
        }
        let Some(node) = self.holders().next() else { return Ok(()) };
        let (Some(process), now_ms) = (&node.process, self.wall_ms()) else { return Ok(()) };
        let key = key_of(key_id);
        if use_of(key_id) == Use::Copies {
            return Ok(());
        }
        let seen = look(&process.keyspace.open(key, Mode::Exclusive, now_ms), key_id, key);
        let checked = seen.and_then(|seen| {
            let checked = self.tolerance.judge(|| self.story(key_id).check(&seen));
            checked.map_err(|error| format!("{error}; it shows {seen:?}"))
        });
        checked.map_err(|error| {
            let told = self.story(key_id).done.into_iter();
            let told = told.map(|(id, fate, ..)| format!("\n  {fate:?} {}", self.history.show(id)));
            format!("{}: {error}{}", show(key_id), told.collect::<String>())
        })
    }

    fn story(&self, key_id: KeyId) -> Story<'_> {
        let sure = LazyCell::new(|| self.sure_drains());
        let done = self.history.of(key_id).filter_map(|(id, event)| match &event.effect {
            Effect::Typed(done) if !self.is_lost(id) => {
                Some((id, self.fate_of(id, &sure), event, &**done))
            }
            _ => None,
        });
        let done: Vec<_> = done.collect();
        let setting = &self.plan.setting;
        let messages = if setting.window_bytes < LARGE_WINDOW_BYTES { ROUND_MESSAGES } else { 0 };
        let retried_ms = self.boots.iter().map(|boot| boot.retried_max_ms).max();
        let unsent_ms = retried_ms.filter(|_| setting.syncs_before_sending).unwrap_or(0);
        let race_ms = RACE_MS + unsent_ms + messages * setting.delay_ms.1;
        Story { key_id, now_ms: self.wall_ms(), race_ms, done, world: self }
    }

    /// Checks that all nodes have the same record under each token.
    pub fn check_tokens(&self) -> Result<(), String> {
        let running: Vec<_> = self.holders().filter_map(|node| node.process.as_ref()).collect();
        for token in tokens() {
            let shown = running
                .iter()
                .map(|process| visible_value(&process.keyspace, token, self.wall_ms()));
            let shown: Vec<String> = shown.collect();
            if shown.windows(2).any(|pair| pair[0] != pair[1]) {
                return Err(format!("nodes have recorded {shown:?}"));
            }
        }
        Ok(())
    }

    /// What each running node shows of a key.
    pub fn visible_values(&self, key_id: KeyId) -> Vec<String> {
        let running = self.holders().filter_map(|node| Some((node, node.process.as_ref()?)));
        let shown = running.map(|(node, process)| {
            visible_value(&process.keyspace, key_of(key_id), node.now(self.now_ms).wall_ms.get())
        });
        shown.collect()
    }

    fn fate_of(&self, id: EventId, sure: &SureDrains) -> Fate {
        let origin = self.history.event(id).origin;
        let sure = sure.get(&origin.process);
        let is_behind = sure.is_some_and(|sure| sure.iter().any(|of| of.contains(&origin.drain)));
        if is_behind || self.is_certain(id) { Fate::Sure } else { Fate::Open }
    }
}

/// Whether a command on bits or registers is a DEL or a SET.
fn replaces(done: &Done) -> bool {
    done.change.deletes || done.change.ends.is_some()
}

impl Story<'_> {
    fn check(&self, seen: &Seen) -> Result<(), String> {
        let added = self.done.iter().flat_map(|(.., done)| done.change.adds.iter().copied());
        let known: BTreeSet<Atom> = added.collect();
        if let Some(atom) = seen.atoms.difference(&known).next() {
            return Err(format!("{atom} was added by nobody"));
        }
        for atom in known {
            self.check_atom(atom, seen)?;
        }
        let written = self.done.iter().flat_map(|(.., done)| done.change.writes.keys().copied());
        for slot in written.chain(seen.slots.keys().copied()).collect::<BTreeSet<_>>() {
            self.check_slot(slot, seen)?;
        }
        self.check_ends(seen)?;
        self.check_order(seen)
    }

    fn check_atom(&self, atom: Atom, seen: &Seen) -> Result<(), String> {
        let adds: Vec<_> =
            self.done.iter().filter(|(.., d)| d.change.adds.contains(&atom)).collect();
        let removes = self.done.iter().filter(|(.., done)| done.change.removes.contains(&atom));
        let removes: Vec<_> = removes.collect();
        let is_told = |(id, fate, event, _): &&(EventId, Fate, &Event, &Done)| {
            *fate > Fate::Open && !self.is_implied_removal(*id, event)
        };
        let is_told = adds.iter().any(is_told);
        let is_in = seen.atoms.contains(&atom);
        let element = Element::Atom(atom);
        let may_have_ended =
            || adds.iter().any(|(id, .., it)| self.may_have_ended(element, *id, it));
        if !is_in && is_told && removes.is_empty() && !may_have_ended() {
            return Err(format!("{atom} was added and never taken away, and is not there"));
        }
        // A command that wrote the element itself had seen it. If several commands wrote it, the
        // history does not show which of them a removal had seen.
        let is_out = |(id, _, event, done): &&(EventId, Fate, &Event, &Done)| {
            let saw = |(other, _, remove, _): &&(EventId, Fate, &Event, &Done)| {
                adds.len() == 1 || remove.origin.process == event.origin.process && other > id
            };
            let is_removed = removes.iter().any(|remove| remove.1 == Fate::Sure && saw(remove));
            is_removed || self.has_ended(done) || adds.len() == 1 && self.has_to_end(element, *id)
        };
        match is_in && adds.iter().all(is_out) && !self.is_plain_apart() {
            true => Err(format!("{atom} was taken away, and is there")),
            false => Ok(()),
        }
    }

    fn check_slot(&self, slot: Slot, seen: &Seen) -> Result<(), String> {
        let value = seen.slots.get(&slot).copied().unwrap_or(0);
        let writes = { &self.done }.iter().filter_map(|(id, fate, _, done)| {
            Some((*fate, (*id, *done), *done.change.writes.get(&slot)?))
        });
        let writes: Vec<(Fate, (EventId, &Done), u32)> = writes.collect();
        let clears = |value: u32| {
            // Nobody sees a name that holds nothing. Once it is deleted and collected, it no longer
            // hides an earlier write of a node that was no member.
            let is_late = value == 0
                && self.has_unmet_nodes()
                && self.world.tolerance.allows(Allowance::WrittenAlone);
            self.done.iter().any(|(.., done)| {
                let had = done.before.slots.get(&slot) == Some(&value);
                had && done.change.clears.contains(&slot) || is_late && done.change.deletes
            })
        };
        let told = writes.iter().filter(|(fate, ..)| *fate > Fate::Open);
        let latest = told.max_by_key(|(_, (_, done), _)| done.write_id);
        let later = writes.iter().filter(|(fate, (_, done), _)| {
            *fate == Fate::Open
                && latest.is_none_or(|(_, (_, latest), _)| done.write_id > latest.write_id)
        });
        let mut right: BTreeSet<u32> = later.map(|(.., value)| *value).collect();
        let is_cleared = right.iter().any(|value| clears(*value));
        match latest {
            Some((_, (id, done), last))
                if !clears(*last)
                    && !self.may_have_ended(Element::Value(slot, *last), *id, done)
                    && !self.is_settled_apart() =>
            {
                right.insert(*last);
                right.extend(is_cleared.then_some(0));
            }
            _ => {
                right.extend(writes.iter().map(|(.., value)| *value).chain([0]));
                right.retain(|value| !self.is_gone(slot, *value));
                let ended = writes.iter().filter(|(_, (id, _), value)| {
                    *value != 0 && self.has_to_end(Element::Value(slot, *value), *id)
                });
                ended.for_each(|(.., value)| _ = right.remove(value));
            }
        }
        match right.contains(&value) {
            true => Ok(()),
            false => Err(format!("{slot} is {value}, none of {right:?}")),
        }
    }

    /// Whether a value was certainly overwritten or removed by a command that had seen it.
    fn is_gone(&self, slot: Slot, value: u32) -> bool {
        let goes = |(_, fate, _, done): &(EventId, Fate, &Event, &Done)| {
            let is_written = done.change.writes.contains_key(&slot);
            let had = done.before.slots.get(&slot) == Some(&value);
            *fate == Fate::Sure && had && (is_written || done.change.clears.contains(&slot))
        };
        value != 0 && use_of(self.key_id) != Use::Flags && self.done.iter().any(goes)
    }

    /// Whether bits may have lost their timestamps at nodes that had not met. Then it is unknown
    /// which write is later.
    fn is_settled_apart(&self) -> bool {
        use_of(self.key_id) == Use::Flags
            && self.has_unmet_nodes()
            && self.world.tolerance.allows(Allowance::UnmetBits)
    }

    /// Whether bits or registers may have lost their timestamps at nodes that had not met. Then a
    /// DEL that had seen those of one node removes none.
    fn is_plain_apart(&self) -> bool {
        matches!(use_of(self.key_id), Use::Registers | Use::Bits)
            && self.has_unmet_nodes()
            && self.world.tolerance.allows(Allowance::UnmetBits)
    }

    /// Whether a command ran on a node that another one did not know yet.
    pub(super) fn has_unmet_nodes(&self) -> bool {
        self.done.iter().any(|(.., event, _)| event.is_alone)
    }

    /// Whether a DEL or SET of bits or registers has seen a later write of the process that wrote
    /// this one. It removes what that process had written before, too.
    fn is_implied_removal(&self, id: EventId, event: &Event) -> bool {
        let later = self
            .done
            .iter()
            .filter(|(other, _, by, _)| *other > id && by.origin.process == event.origin.process);
        let has_seen = |by: EventId, done: &Done| {
            later.clone().any(|(other, _, event, write)| {
                // A write need not show in the key: it may have set a deadline, or cleared a bit.
                !done.before.atoms.is_disjoint(&write.change.adds)
                    || self.world.survival.had_received(by, *other, event.origin.epoch)
            })
        };
        matches!(use_of(self.key_id), Use::Registers | Use::Bits)
            && self.done.iter().any(|(by, .., done)| replaces(done) && has_seen(*by, done))
            && self.world.tolerance.allows(Allowance::ImpliedRemoval)
    }

    /// Checks that each deadline was set by a command.
    fn check_ends(&self, seen: &Seen) -> Result<(), String> {
        for (slot, expires_at_ms) in &seen.slot_ends {
            let said = self
                .done
                .iter()
                .any(|(.., done)| done.change.slot_ends.get(slot) == Some(&Some(*expires_at_ms)));
            if !said {
                return Err(format!("nobody said that {slot} ends at {expires_at_ms}"));
            }
        }
        let Some(expires_at_ms) = seen.expires_at_ms else { return Ok(()) };
        match self.done.iter().any(|(.., done)| done.change.ends == Some(Some(expires_at_ms))) {
            true => Ok(()),
            false => Err(format!("nobody said that it ends at {expires_at_ms}")),
        }
    }

    /// Checks that each element of a list is present once, and that the order agrees with what
    /// every client has seen.
    fn check_order(&self, seen: &Seen) -> Result<(), String> {
        let positions: BTreeMap<Atom, usize> = seen.order.iter().copied().zip(0..).collect();
        if positions.len() != seen.order.len() {
            return Err("an element is there twice".to_owned());
        }
        for (id, _, _, done) in &self.done {
            for order in [&done.before.order, &done.after.order] {
                let left: Vec<usize> =
                    order.iter().filter_map(|atom| positions.get(atom)).copied().collect();
                if !left.is_sorted() {
                    return Err(format!("command {id} had seen {order:?}"));
                }
            }
        }
        Ok(())
    }
}
