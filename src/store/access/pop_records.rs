//! The records of blocking pops on a primary, by which any later primary can return the
//! elements whose reply has not arrived (Q7 in docs/design/quorum.md).
//!
//! Three hidden keys have them, and are replicated and stored like any key:
//!
//! - a hash with the elements of each pop under its ticket, until the verdict on that arrives;
//! - a set with a proof for each element that a tenure has removed and an earlier one may have
//!   popped too;
//! - a set of the tenures that have made proofs.
//!
//! Commands only note what they pop. Each drain ends by writing that, so a pop costs no further
//! lock, and no batch has a pop before its record.

use super::{Missing, SortedEdit};
use crate::key::{KeyRef, POP_PROOFS, POP_RECORDS, POP_TENURES, TOKENS};
use crate::scope::{Keys, Mode};
use crate::table::{
    Keyspace, POP_RECORD_MS, PROOFS_MS, PopSource, PoppedElement, RemovalProof, proof_fingerprints,
};
use headcount_base::{Stamp, is_planted};
use headcount_config::EventClasses;
use headcount_crdt::{End, MemberDeadline};
use std::collections::BTreeSet;

impl RemovalProof {
    fn member(self) -> Vec<u8> {
        [self.tenure.0.to_be_bytes(), self.fingerprint.to_be_bytes()].concat()
    }
}

/// Writes, reads and deletes the records of blocking pops.
#[derive(Clone, Copy)]
pub struct PopRecords<'k> {
    pub(super) keyspace: &'k Keyspace,
}

impl PopRecords<'_> {
    /// Writes what commands have noted, and returns the lock numbers of the keys that it uses.
    /// Unless the caller `is_blocking` scripts, this waits for no key, and leaves some work to the
    /// next call.
    pub(crate) fn write(self, is_blocking: bool) -> Vec<u32> {
        if !self.keyspace.popped.take_flag() {
            return Vec::new();
        }
        let now_ms = self.keyspace.popped.last_ms();
        let hidden = [POP_RECORDS, POP_PROOFS, POP_TENURES].map(|name| KeyRef::new(TOKENS, name));
        let open = |key| {
            let keys = match is_blocking {
                true => Some(self.keyspace.open_while_blocked(&[key], Mode::Exclusive, now_ms)),
                false => self.keyspace.open_nowait(key, Mode::Exclusive, now_ms),
            };
            if keys.is_none() {
                self.keyspace.popped.raise_flag();
            }
            keys
        };
        if let Some(mut keys) = open(hidden[0]) {
            for (ticket, record) in self.keyspace.popped.take_records() {
                extend_pop_record(&mut keys, hidden[0], ticket, record);
            }
        }
        // Proofs matter only to replies, which wait for a whole drain.
        match is_blocking {
            true => self.write_proofs(&self.keyspace.popped.take_proofs(), now_ms),
            false => self.keyspace.popped.raise_flag(),
        }
        hidden.map(|key| self.keyspace.lock_of(key)).into()
    }

    fn write_proofs(self, proofs: &BTreeSet<RemovalProof>, now_ms: u64) {
        let add = |name, members: &mut dyn Iterator<Item = (Vec<u8>, Stamp)>| {
            let set = KeyRef::new(TOKENS, name);
            let mut keys = self.keyspace.open_while_blocked(&[set], Mode::Exclusive, now_ms);
            for (member, tenure) in members {
                if !is_in_set(&keys, set, &member) {
                    let deadline = MemberDeadline::Set(Some(tenure.ms() + PROOFS_MS));
                    _ = keys.edit_set(set, Missing::Create, |all| all.insert(&member, deadline));
                }
            }
        };
        if !proofs.is_empty() {
            add(POP_PROOFS, &mut proofs.iter().map(|it| (it.member(), it.tenure)));
            add(
                POP_TENURES,
                &mut proofs.iter().map(|it| (it.tenure.0.to_be_bytes().into(), it.tenure)),
            );
        }
    }

    /// Deletes the records of pops whose replies have arrived. Returns false if a long script holds
    /// their key.
    pub fn delete(self, tickets: &[u64], now_ms: u64) -> bool {
        let hash = KeyRef::new(TOKENS, POP_RECORDS);
        let Some(mut keys) = self.keyspace.try_open(hash, Mode::Exclusive, now_ms) else {
            return false;
        };
        _ = keys.edit_hash(hash, Missing::Skip, |all| {
            tickets.iter().for_each(|ticket| _ = all.remove(&ticket.to_be_bytes()));
        });
        true
    }

    /// Keeps those `pops` whose tickets have a record, or none if a long script holds the records.
    pub fn retain_recorded<P>(self, pops: &mut Vec<P>, ticket: fn(&P) -> u64, now_ms: u64) {
        let hash = KeyRef::new(TOKENS, POP_RECORDS);
        let keys = self.keyspace.try_open(hash, Mode::Exclusive, now_ms);
        let all = keys.as_ref().and_then(|keys| keys.hash(hash).ok().flatten());
        pops.retain(|pop| all.iter().any(|all| all.contains(&ticket(pop).to_be_bytes())));
    }

    /// Deletes the record of a pop whose reply was missed, and returns those of its elements that
    /// no later tenure has removed and that the caller `may_return`. None of them is in its key
    /// afterwards. The caller blocks scripts and drains, and serves as the primary.
    pub fn reclaim(
        self,
        ticket: u64,
        may_return: impl Fn(&PoppedElement) -> bool,
        now_ms: u64,
    ) -> Vec<PoppedElement> {
        let open = |key| self.keyspace.open_while_blocked(&[key], Mode::Exclusive, now_ms);
        let (hash, field) = (KeyRef::new(TOKENS, POP_RECORDS), ticket.to_be_bytes());
        self.write(true);
        let record = pop_record(&open(hash), hash, ticket);
        _ = open(hash).edit_hash(hash, Missing::Skip, |all| all.remove(&field));
        let mut elements = PoppedElement::decode_all(&record).unwrap_or_default();
        elements
            .retain(|it| self.keyspace.quorum_keys.tenure_of(&it.key).is_some() && may_return(it));
        let is_wanted =
            |it: &PoppedElement| is_planted!(ReturnedTwice) || !self.is_removed_since(it, now_ms);
        // The record can arrive before the removal. While the key is locked, no command can pop the
        // element between the search for its proofs and its withdrawal.
        elements.retain(|element| {
            let key = KeyRef::new(element.db, &element.key);
            let mut keys = self.keyspace.open_while_blocked(&[key], Mode::Exclusive, now_ms);
            self.write(true);
            is_wanted(element) && withdraw(&mut keys, key, element)
        });
        // Another tenure may have popped the same elements without a reply.
        let proof = |it: &PoppedElement| {
            let tenure = self.keyspace.quorum_keys.tenure_of(&it.key)?.first_stamp;
            let [fingerprint, ..] = proof_fingerprints(it.db, &it.key, &it.name);
            (it.tenure < tenure).then_some(RemovalProof { tenure, fingerprint })
        };
        self.write_proofs(&elements.iter().filter_map(proof).collect(), now_ms);
        elements
    }

    /// Puts reclaimed elements of one key back, in this order. Any node may do that, whatever its
    /// role and its memory, since no other has them. Returns false if a long script holds the key.
    pub fn return_popped(self, elements: &[PoppedElement], now_ms: u64) -> bool {
        let Some(key) = elements.first().map(|it| KeyRef::new(it.db, &it.key)) else { return true };
        let Some(mut keys) = self.keyspace.try_open(key, Mode::Exclusive, now_ms) else {
            return false;
        };
        elements.iter().for_each(|element| put_back(&mut keys, key, element));
        true
    }

    fn is_removed_since(self, element: &PoppedElement, now_ms: u64) -> bool {
        let open = |key| self.keyspace.open_while_blocked(&[key], Mode::Exclusive, now_ms);
        let [proofs, tenures] = [POP_PROOFS, POP_TENURES].map(|name| KeyRef::new(TOKENS, name));
        let stamp = |member: &[u8]| Some(Stamp(u64::from_be_bytes(member.try_into().ok()?)));
        let later: Vec<Stamp> = match open(tenures).set(tenures) {
            Ok(Some(all)) => {
                all.iter().filter_map(stamp).filter(|it| *it > element.tenure).collect()
            }
            _ => Vec::new(),
        };
        let keys = open(proofs);
        let has_proof = |tenure, fingerprint| {
            is_in_set(&keys, proofs, &RemovalProof { tenure, fingerprint }.member())
        };
        let fingerprints = proof_fingerprints(element.db, &element.key, &element.name);
        later.iter().any(|tenure| fingerprints.iter().any(|it| has_proof(*tenure, *it)))
    }

    /// Makes the record of the `later` ticket a part of the `earlier` one's, which costs much less
    /// than one of its own. Does nothing, and returns false, once a drain has taken the earlier
    /// one: a successor might otherwise act on its verdict with only a part of the elements.
    pub fn join(self, earlier: u64, later: u64) -> bool {
        self.keyspace.popped.join(earlier, later)
    }
}

fn is_in_set(keys: &Keys<'_>, set: KeyRef<'_>, member: &[u8]) -> bool {
    matches!(keys.set(set), Ok(Some(all)) if all.contains(member))
}

/// The record of a ticket, which is empty if there is none.
fn pop_record(keys: &Keys<'_>, hash: KeyRef<'_>, ticket: u64) -> Vec<u8> {
    let all = keys.hash(hash).ok().flatten();
    all.and_then(|all| Some(all.get(&ticket.to_be_bytes())?.to_vec())).unwrap_or_default()
}

/// A drain can come between two elements of one pop.
fn extend_pop_record(keys: &mut Keys<'_>, hash: KeyRef<'_>, ticket: u64, more: Vec<u8>) {
    let record = [pop_record(keys, hash, ticket), more].concat();
    let deadline = MemberDeadline::Set(Some(keys.now_ms + POP_RECORD_MS));
    _ = keys
        .edit_hash(hash, Missing::Create, |all| all.set(&ticket.to_be_bytes(), &record, deadline));
}

/// Does nothing if the key has another type. A member that was added again keeps its new score.
fn put_back(
    keys: &mut Keys<'_>,
    key: KeyRef<'_>,
    PoppedElement { name, source, .. }: &PoppedElement,
) {
    match source {
        PopSource::List { end, value } => {
            if keys.edit_list(key, Missing::Create, |list| list.push(*end, value)).is_ok() {
                let event = if *end == End::Left { "lpush" } else { "rpush" };
                keys.notify(EventClasses::LIST, event, key);
            }
        }
        PopSource::Sorted { score } => {
            let add = |set: &mut SortedEdit<'_>| {
                set.score(name).is_none().then(|| set.write(name, *score))
            };
            if let Ok(Some(Some(()))) = keys.edit_sorted(key, Missing::Create, add) {
                keys.notify(EventClasses::SORTED_SET, "zadd", key);
            }
        }
    }
}

/// Removes an element, if its key still has it. Returns false if it has been written again
/// since its pop, and so stays.
fn withdraw(keys: &mut Keys<'_>, key: KeyRef<'_>, element: &PoppedElement) -> bool {
    let name = &*element.name;
    if let PopSource::List { .. } = element.source {
        _ = keys.edit_list(key, Missing::Skip, |list| list.remove_position(name));
        return true;
    }
    let is_withdrawn = keys.edit_sorted(key, Missing::Skip, |set| {
        set.latest_tag(name).is_none_or(|tag| tag.stamp == element.written && set.remove(name))
    });
    is_withdrawn != Ok(Some(false))
}
