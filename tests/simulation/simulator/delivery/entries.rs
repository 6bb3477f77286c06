//! XADD, with and without IDMP, and XTRIM. Each entry contains its number.

use super::{Deliveries, Turn, key, text};
use crate::simulator::generate::NEVER_REACHED_MS;
use crate::simulator::oracle::EventId;
use crate::simulator::world::World;
use headcount_crdt::{PartName, StreamEntry};
use headcount_store::{EntryId, KeyRef, Keys, Missing, StreamEdit};
use std::collections::BTreeSet;

const TOKENS: u64 = 4;

/// An entry that a command has added.
pub(super) struct Added {
    pub id: EventId,
    pub token: Option<u8>,
}

pub(super) fn stream() -> KeyRef<'static> {
    key("{pair:0}stream")
}

pub(super) fn number_of(entry: &StreamEntry<'_>) -> usize {
    entry.part().body().try_into().map_or(usize::MAX, usize::from_be_bytes)
}

/// The numbers of the entries that a node has.
pub(super) fn present(keys: &Keys<'_>) -> Result<BTreeSet<usize>, String> {
    let Some(stream) = keys.stream(stream()).map_err(text)? else { return Ok(BTreeSet::new()) };
    Ok(stream.all().entries_in(EntryId::MIN..=EntryId::MAX).map(|it| number_of(&it)).collect())
}

/// The numbers and ids of the entries that a node has, in the order of their arrival.
pub(super) fn describe(keys: &Keys<'_>) -> Result<String, String> {
    let Some(stream) = keys.stream(stream()).map_err(text)? else { return Ok(String::new()) };
    let entries = stream.all().entries_after(EntryId::MIN);
    Ok(entries.map(|entry| format!("{} ({:?}) ", number_of(&entry), entry.id())).collect())
}

pub(super) fn edit<R>(
    keys: &mut Keys<'_>,
    edit: impl FnOnce(&mut StreamEdit<'_>) -> R,
) -> Result<R, String> {
    keys.edit_stream(stream(), Missing::Create, edit)
        .map_err(text)?
        .ok_or_else(|| text("no stream"))
}

impl Deliveries {
    /// Runs XADD. Returns false if the node knows the token.
    pub(super) fn add(&mut self, turn: &mut Turn<'_, '_>) -> Result<bool, String> {
        let token = turn.random.chance(300).then(|| [turn.random.below(TOKENS) as u8]);
        let part = token.as_ref().map(|token| PartName::Token { producer: b"producer", token });
        let (number, now_ms, ids) = (self.entries.len(), turn.keys.now_ms(), turn.keys.entry_ids());
        let added = edit(turn.keys, |stream| {
            if part.is_some_and(|part| stream.view().all().find_part(part).is_some()) {
                return None;
            }
            let id = ids.next(stream.view().last_id(), now_ms)?;
            stream.add_entry(id, &number.to_be_bytes(), ids);
            if let Some(part) = part {
                stream.put_until(part, &id.to_bytes(), Some(now_ms + NEVER_REACHED_MS));
            }
            Some(Added { id: turn.id, token: token.map(|[token]| token) })
        })?;
        self.entries.extend(added);
        Ok(self.entries.len() > number)
    }

    /// Runs XTRIM, which removes the older half of the entries.
    pub(super) fn trim(&mut self, turn: &mut Turn<'_, '_>) -> Result<bool, String> {
        let count = present(turn.keys)?.len() / 2;
        if count == 0 {
            return Ok(false);
        }
        let trimmed = edit(turn.keys, |stream| {
            let oldest: Vec<(EntryId, usize)> = {
                let view = stream.view();
                let entries = view.all().entries_in(EntryId::MIN..=EntryId::MAX).take(count);
                entries.map(|entry| (entry.id(), number_of(&entry))).collect()
            };
            stream.delete(oldest.iter().map(|(id, _)| *id), false);
            oldest
        })?;
        for (_, number) in trimmed {
            self.trimmed.entry(number).or_default().push(turn.id);
        }
        Ok(true)
    }
}

impl World {
    /// Checks that each entry is there unless it was trimmed or repeated, that each token has one
    /// entry at most, and that `entries-added` counts all of them.
    pub(super) fn check_entries(&self, keys: &Keys<'_>) -> Result<(), String> {
        let (Deliveries { entries, trimmed, .. }, present) = (&self.deliveries, present(keys)?);
        for (number, entry) in entries.iter().enumerate() {
            let is_repeat = |other: &(usize, &Added)| {
                other.0 != number && entry.token.is_some() && other.1.token == entry.token
            };
            let repeats: Vec<_> = entries.iter().enumerate().filter(is_repeat).collect();
            let trims = trimmed.get(&number).map_or(&[][..], Vec::as_slice);
            let is_replaced = repeats.iter().any(|(other, it)| {
                present.contains(other) || trimmed.contains_key(other) || !self.has_survived(it.id)
            });
            let is_trimmed = trims.iter().any(|id| self.has_survived(*id));
            let error = match present.contains(&number) {
                false if self.has_survived(entry.id) && trims.is_empty() && !is_replaced => {
                    "is missing"
                }
                true if self.is_lost(entry.id) => "was lost, and is there",
                true if is_trimmed => "was trimmed, and is there",
                true if repeats.iter().any(|(other, _)| present.contains(other)) => {
                    "is there twice"
                }
                _ => continue,
            };
            return Err(format!("entry {number} of command {} {error}: {present:?}", entry.id));
        }
        let added = keys.stream(stream()).map_err(text)?.map_or(0, |it| it.all().added() as usize);
        let survived = entries.iter().filter(|entry| self.has_survived(entry.id)).count();
        match (survived..=entries.len()).contains(&added) {
            true => Ok(()),
            false => Err(format!("entries-added is {added} after {} entries", entries.len())),
        }
    }
}
