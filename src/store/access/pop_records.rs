//! The records of blocking pops on a primary, by which any later primary can return the
//! elements whose reply has not arrived (Q7 in docs/design/primary.md).
//!
//! Three hidden keys have them, and are replicated and stored like any key:
//!
//! - a hash with the elements of each pop under its ticket, until they are delivered or back;
//! - a set with a proof for each element that a tenure has removed and an earlier one may have
//!   popped too;
//! - a set of the tenures that have made proofs.
//!
//! Commands only note what they pop. Each drain ends by writing that, so a pop costs no further
//! lock, and no batch has a pop before its record.

use super::{Missing, SortedEdit};
use crate::key::{KeyRef, POP_PROOFS, POP_RECORDS, POP_TENURES, TOKENS};
use crate::scope::{Keys, Mode, Scope};
use crate::table::{
    Keyspace, POP_RECORD_MS, PROOFS_MS, PopSource, PoppedElement, RemovalProof, proof_fingerprints,
};
use headcount_base::{NodeId, Stamp, is_planted};
use headcount_config::EventClasses;
use headcount_crdt::{End, MemberDeadline};
use std::collections::BTreeSet;

/// Begins the record of a pop that a primary has *reclaimed*, and so may have returned. The id of
/// that node follows. No element begins with these bytes, so 0.5.0 returns nothing of the record.
const RECLAIMED: &[u8] = &[0xff, 0xff, 0x7f];

/// The elements that this primary returns once a majority has stored that it has reclaimed them.
#[derive(Clone, Debug)]
pub struct ReclaimedPop {
    pub ticket: u64,
    /// Each names the tenure that has reclaimed it, as if that tenure had popped it.
    pub elements: Vec<PoppedElement>,
}

impl ReclaimedPop {
    /// Encodes the record, with the mark of the node that has reclaimed it if there is one.
    fn record(&self, reclaimer: Option<NodeId>) -> Vec<u8> {
        let mark = reclaimer.map(|node| [RECLAIMED, &node.get().to_be_bytes()].concat());
        let mut record = mark.unwrap_or_default();
        self.elements.iter().for_each(|element| element.encode(&mut record));
        record
    }
}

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

    /// Marks the record of a pop whose reply was missed as reclaimed. It keeps those elements that
    /// no later tenure has removed and that the caller `may_return`. None of them is in its key
    /// afterwards. The caller blocks scripts and drains, and serves as the primary.
    ///
    /// Returns `None` if the record is reclaimed already. That mark holds until a later tenure
    /// `has_all_of` that node's writes, and so knows that the elements were not returned.
    pub fn reclaim(
        self,
        ticket: u64,
        may_return: impl Fn(&PoppedElement) -> bool,
        has_all_of: impl Fn(NodeId) -> bool,
        now_ms: u64,
    ) -> Option<ReclaimedPop> {
        let open = |key| self.keyspace.open_while_blocked(&[key], Mode::Exclusive, now_ms);
        let hash = KeyRef::new(TOKENS, POP_RECORDS);
        self.write(true);
        let record = pop_record(&open(hash), hash, ticket);
        let marked = record.strip_prefix(RECLAIMED).and_then(<[u8]>::split_first_chunk);
        let encoded = marked.map_or(&record[..], |(_, encoded)| encoded);
        let mut elements = PoppedElement::decode_all(encoded).unwrap_or_default();
        let is_current =
            |it: &PoppedElement| self.tenure_of(it).is_some_and(|own| own <= it.tenure);
        if let Some((node, _)) = marked
            && (!has_all_of(NodeId::new(u32::from_be_bytes(*node)))
                || elements.iter().any(is_current))
        {
            return None;
        }
        elements.retain(|it| self.tenure_of(it).is_some() && may_return(it));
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
        let proof = |it: &mut PoppedElement| {
            let tenure = self.tenure_of(it).filter(|tenure| it.tenure < *tenure)?;
            let [fingerprint, ..] = proof_fingerprints(it.db, &it.key, &it.name);
            it.tenure = tenure;
            Some(RemovalProof { tenure, fingerprint })
        };
        self.write_proofs(&elements.iter_mut().filter_map(proof).collect(), now_ms);
        let (pop, me) = (ReclaimedPop { ticket, elements }, self.keyspace.me().node_id());
        let record = if pop.elements.is_empty() { Vec::new() } else { pop.record(Some(me)) };
        replace_pop_record(&mut open(hash), hash, ticket, &record);
        Some(pop)
    }

    /// Puts reclaimed elements back, the last one popped first, and deletes their records in the
    /// same write. That needs the tenure that has reclaimed them, and a majority that `has_stored`
    /// the marks. Otherwise this takes the marks off, so that the next primary need not wait.
    ///
    /// Returns whether the elements are back, or `None` if a long script holds one of the keys.
    pub fn return_popped(
        self,
        pops: &[ReclaimedPop],
        has_stored: bool,
        now_ms: u64,
    ) -> Option<bool> {
        let hash = KeyRef::new(TOKENS, POP_RECORDS);
        let mut elements = Vec::from_iter(pops.iter().flat_map(|pop| &pop.elements));
        elements.sort_by_key(|element| element.popped);
        let names = elements.iter().map(|it| KeyRef::new(it.db, &it.key));
        let names = Vec::from_iter(names.chain([hash]));
        let mut keys = self.keyspace.try_open(Scope::Keys(&names), Mode::Exclusive, now_ms)?;
        // A vote for the next tenure waits for these keys, so it names what is written here.
        if has_stored && elements.iter().all(|it| self.tenure_of(it) == Some(it.tenure)) {
            elements.iter().rev().for_each(|element| put_back(&mut keys, element));
            pops.iter().for_each(|pop| replace_pop_record(&mut keys, hash, pop.ticket, &[]));
            return Some(true);
        }
        let me = self.keyspace.me().node_id();
        for pop in pops {
            if pop_record(&keys, hash, pop.ticket) == pop.record(Some(me)) {
                replace_pop_record(&mut keys, hash, pop.ticket, &pop.record(None));
            }
        }
        Some(false)
    }

    /// The first stamp of the tenure in which this node serves the key of an element.
    fn tenure_of(self, element: &PoppedElement) -> Option<Stamp> {
        Some(self.keyspace.quorum_keys.tenure_of(&element.key)?.first_stamp)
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

/// Changes a record, but not its deadline. An empty `record` deletes it.
fn replace_pop_record(keys: &mut Keys<'_>, hash: KeyRef<'_>, ticket: u64, record: &[u8]) {
    let (field, deadline) =
        (ticket.to_be_bytes(), MemberDeadline::IfNew(keys.now_ms + POP_RECORD_MS));
    _ = keys.edit_hash(hash, Missing::Skip, |all| match record {
        [] => _ = all.remove(&field),
        _ => _ = all.set(&field, record, deadline),
    });
}

/// Does nothing if the key has another type. A member that was added again keeps its new score.
fn put_back(keys: &mut Keys<'_>, PoppedElement { db, key, name, source, .. }: &PoppedElement) {
    let key = KeyRef::new(*db, key);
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
