//! Oracle for lists, sorted sets, hashes, streams, limits, bitmaps and HyperLogLogs. It describes
//! commands by what clients see before and after them.
//!
//! Whatever a command writes can be told apart from everything else that is ever written to its
//! key: elements and strings are numbered, increments are powers of four, and each bit and register
//! is set for the first time by one command. So a command had seen, and removed, exactly what its
//! client saw.

mod act;
mod bits;
mod entries;
mod expect;
mod expiry;
mod fields;
mod limits;
mod list;
mod members;
mod once;
mod registers;
mod run;
mod scores;
mod story;
mod visible;
mod witness;

use super::keys::{KeyId, Use, use_of};
use crate::random::Random;
use headcount_store::{KeyRef, Keys};
use std::collections::{BTreeMap, BTreeSet};
pub use visible::visible_value;
pub use witness::witnessed;

/// Something that a key contains or does not: an element, a bit, a register or an increment.
pub type Atom = u64;
/// Something that has one value, of which the latest counts: a member, a field, or a bit that is
/// both set and cleared.
pub type Slot = u32;

/// What clients see of a key. Deadlines are in Unix milliseconds.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Seen {
    pub is_there: bool,
    pub atoms: BTreeSet<Atom>,
    /// The value of each slot, as a number other than 0.
    pub slots: BTreeMap<Slot, u32>,
    /// The elements of a list from left to right.
    pub order: Vec<Atom>,
    pub expires_at_ms: Option<u64>,
    /// The deadlines of the fields and members that have one.
    pub slot_ends: BTreeMap<Slot, u64>,
}

/// What a command changes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Change {
    pub adds: BTreeSet<Atom>,
    pub removes: BTreeSet<Atom>,
    pub writes: BTreeMap<Slot, u32>,
    pub clears: BTreeSet<Slot>,
    /// The elements of a list after the command.
    pub order: Vec<Atom>,
    /// Whether the command deletes the key.
    pub deletes: bool,
    pub ends: Option<Option<u64>>,
    pub slot_ends: BTreeMap<Slot, Option<u64>>,
}

/// What a command has to work with.
pub struct Task<'a, 'k> {
    pub keys: &'a mut Keys<'k>,
    pub key: KeyRef<'static>,
    /// Another key of the same type, which the command may read.
    pub other: KeyRef<'static>,
    /// The destination for copies.
    pub copies: KeyRef<'static>,
    /// The token under which ONCE runs.
    pub token: KeyRef<'static>,
    /// The element that an earlier command with this token has recorded.
    pub answered: Option<Atom>,
    pub seen: Seen,
    /// The number of this command on the key, counted from 1.
    pub number: u32,
    /// The number of earlier commands on the key that added something.
    pub digit: u32,
    pub random: Random,
}

/// The change that a command made, or `None` if there was nothing to do. An error means that the
/// store did not do what it should.
pub type Acted = Result<Option<Change>, String>;

/// Reads what clients see of a key.
pub fn look(keys: &Keys<'_>, key_id: KeyId, key: KeyRef<'_>) -> Result<Seen, String> {
    let seen = match use_of(key_id) {
        Use::List => list::look(keys, key),
        Use::Scores => scores::look(keys, key),
        Use::Fields => fields::look(keys, key),
        Use::Members => members::look(keys, key),
        Use::Bits => bits::look(keys, key),
        Use::Entries => entries::look(keys, key),
        Use::Limits => limits::look(keys, key),
        Use::Flags => bits::look_at_flags(keys, key),
        Use::Registers => registers::look(keys, key),
        other => Err(format!("{other:?} is looked at elsewhere")),
    };
    let deadline = keys.deadline(key).map_err(|error| format!("{error:?}"))?;
    let seen = seen?;
    Ok(Seen { is_there: deadline.is_some(), expires_at_ms: deadline.flatten(), ..seen })
}

impl Change {
    /// The deletion of everything that was seen.
    pub fn deletion(seen: &Seen) -> Change {
        Change {
            removes: seen.atoms.clone(),
            clears: seen.slots.keys().copied().collect(),
            deletes: true,
            ..Change::default()
        }
    }

    /// Computes what clients see after the change.
    pub fn after(&self, before: &Seen, key_id: KeyId) -> Seen {
        let mut after = Seen { is_there: true, ..before.clone() };
        after.atoms = before.atoms.difference(&self.removes).chain(&self.adds).copied().collect();
        after.slots.retain(|slot, _| !self.clears.contains(slot));
        after.slots.extend(&self.writes);
        after.slots.retain(|_, value| *value != 0);
        after.order.clone_from(&self.order);
        if use_of(key_id) != Use::List {
            after.order.clear();
        } else if self.ends.is_some() {
            after.order.clone_from(&before.order);
        }
        after.expires_at_ms = self.ends.unwrap_or(after.expires_at_ms);
        for (slot, expires_at_ms) in &self.slot_ends {
            match expires_at_ms {
                Some(expires_at_ms) => drop(after.slot_ends.insert(*slot, *expires_at_ms)),
                None => drop(after.slot_ends.remove(slot)),
            }
        }
        let is_in = |slot: &Slot| {
            after.slots.contains_key(slot) || after.atoms.iter().any(|atom| slot_of(*atom) == *slot)
        };
        after.slot_ends.retain(|slot, _| is_in(slot));
        let may_be_empty = matches!(
            use_of(key_id),
            Use::Bits | Use::Flags | Use::Registers | Use::Entries | Use::Limits
        );
        let is_empty = !may_be_empty && after.atoms.is_empty() && after.slots.is_empty();
        if self.deletes || is_empty { Seen::default() } else { after }
    }
}

/// An increment of a member or field by 4 to the power of `digit`, or by its negative if `is_down`.
pub fn increment(slot: Slot, digit: u32, is_down: bool) -> Atom {
    Atom::from(slot) << 32 | Atom::from(digit) << 1 | Atom::from(is_down)
}

/// The member or field that an increment belongs to.
pub fn slot_of(atom: Atom) -> Slot {
    (atom >> 32) as Slot
}

/// Splits a sum into the increments that it consists of.
pub fn increments(slot: Slot, sum: i64) -> BTreeSet<Atom> {
    let (mut left, mut atoms) = (sum, BTreeSet::new());
    for digit in 0.. {
        if left == 0 {
            break;
        }
        let count = match left.rem_euclid(4) {
            3 => -1,
            count => count,
        };
        left = (left - count) / 4;
        match count {
            0 => {}
            1 | -1 => drop(atoms.insert(increment(slot, digit, count < 0))),
            // The increment was counted twice. The result is an atom that no command has added, so
            // the check fails.
            _ => drop(atoms.insert(Atom::MAX - Atom::from(digit))),
        }
    }
    atoms
}

/// The amount that an increment adds.
pub fn weight(digit: u32, is_down: bool) -> i64 {
    let weight = 4i64.pow(digit);
    if is_down { -weight } else { weight }
}
