//! Deltas: parts of a key's state, which peers merge into theirs.
//!
//! A new deadline is sent and logged without the string. The delta then has only the stamp at which
//! the string was created, and a receiver that lacks the string pulls the key.
//!
//! A node that has only incremented a counter without a deadline sends only its own cell. Peers get
//! the other cells from their writers. A peer that has missed one sees that in the version reports,
//! and runs a round. A counter with a history is sent in this way even if it has a deadline. Under
//! a quorum, a majority must have every count that a reply has included. So keys of
//! `primary-prefix` leave out only the cells of writers that are not connected.

use super::Key;
use crate::{Collections, Counter, Field, Generation, Hash, LocalContribution, Members};
use crate::{MemberCursor, MemberScan, MemberVisitor, ScanBudget};
use headcount_base::Replica;

impl Key {
    /// Takes the delta for the batch log of `me`. It has the whole state of the key, except for
    /// members and overlay cells that have not changed since the last call.
    #[must_use]
    pub fn take_delta(&mut self, me: Replica) -> Key {
        let part = |generation: &mut Generation| Generation {
            id: generation.id,
            deadline: generation.deadline,
            counter: generation.counter.take_delta(me),
            collections: generation.collections.take_delta(me),
        };
        Key { generations: self.generations.iter_mut().map(part).collect() }
    }

    /// Leaves the strings out of a delta in which only deadlines have changed. Their stamps stay,
    /// so that a receiver notices if it lacks one ([`Key::lacks_omitted_string`]).
    pub fn omit_strings(&mut self) {
        self.generations.iter_mut().for_each(|generation| generation.counter.omit_string());
    }

    /// Whether `delta` renews a string that this key has not received.
    pub fn lacks_omitted_string(&self, delta: &Key, now_ms: u64) -> bool {
        delta.generations.iter().filter(|theirs| theirs.expires_later(now_ms)).any(|theirs| {
            let mine = self.generations.iter().find(|mine| mine.id == theirs.id);
            theirs.omitted_string() > mine.map(|mine| mine.counter.created())
        })
    }

    /// The current state of everything that another node's `delta` has changed. Collections include
    /// only the members that the delta mentions.
    pub fn part(&self, delta: &Key) -> Key {
        let part = |generation: &Generation| {
            let delta = delta.generations.iter().find(|theirs| theirs.id == generation.id)?;
            Some(Generation {
                id: generation.id,
                deadline: generation.deadline,
                counter: generation.counter.part(&delta.counter),
                collections: generation.collections.part(&delta.collections),
            })
        };
        Key { generations: self.generations.iter().filter_map(part).collect() }
    }

    /// Splits a state or delta into parts with about `bytes` of members each. Merging them in their
    /// order has the effect of merging the whole. The causal context of a collection follows its
    /// members, because a DEL in between would otherwise remove members that nobody has seen.
    pub fn split(&self, bytes: usize) -> Vec<Key> {
        let rest = self.without_collections(&|_| true);
        let mut parts = Vec::from_iter((!rest.generations.is_empty()).then_some(rest));
        for Generation { id, deadline, collections, .. } in &self.generations {
            let key_of = |part| Key::single(*id, *deadline, Counter::default(), part);
            for (_, members) in collections.each() {
                let mut cursor = MemberCursor::Start;
                while cursor != MemberCursor::End {
                    let mut scan = MemberScan {
                        cursor: &mut cursor,
                        budget: &mut ScanBudget { members: usize::MAX, bytes: bytes.max(1) },
                        visitor: MemberVisitor::Picks(&|_| true),
                    };
                    parts.extend(members.scan_known(&mut scan).map(key_of));
                }
                parts.push(key_of(members.only_head()));
            }
        }
        parts
    }

    /// The state without some collections, and without the generations that have nothing else.
    pub fn without_collections(&self, is_left_out: &dyn Fn(&dyn Members) -> bool) -> Key {
        let rest = |all: &Generation| {
            let (counter, collections) =
                (all.counter.clone(), all.collections.without(is_left_out));
            let is_emptied = counter == Counter::default()
                && collections.each().next().is_none()
                && all.collections.each().next().is_some();
            (!is_emptied).then_some(Generation {
                id: all.id,
                deadline: all.deadline,
                counter,
                collections,
            })
        };
        Key { generations: self.generations.iter().filter_map(rest).collect() }
    }

    /// Returns all tombstones of the key: reset, removed and expired state, and expired
    /// generations as a whole.
    pub fn only_tombstones(&self, now_ms: u64) -> Key {
        let generations =
            self.generations.iter().map(|generation| match generation.is_past(now_ms) {
                true => {
                    let (deadline, counter) = (generation.deadline, generation.counter.clone());
                    Generation {
                        id: generation.id,
                        deadline,
                        counter,
                        collections: generation.collections.without_context(),
                    }
                }
                false => tombstones_to_send(generation),
            });
        Key { generations: generations.filter(|generation| !is_blank(generation)).collect() }
    }

    /// The local contribution of the replica `me` to the newest generation.
    pub fn own(&self, me: Replica) -> LocalContribution {
        self.newest().map(|generation| generation.counter.own(me)).unwrap_or_default()
    }

    /// The local contribution of the replica `me` to a hash field in the newest generation.
    pub fn own_of_field(&self, me: Replica, field: &[u8]) -> LocalContribution {
        let hash = self.newest().and_then(Generation::members::<Field>);
        hash.and_then(|hash| hash.get(field)).map(|field| field.own(me)).unwrap_or_default()
    }

    /// Whether `other` has increments of the replica `me` that this key lacks. If `me` is this
    /// node's replica, the node has lost some of its own increments.
    pub fn is_behind_on(&self, me: Replica, other: &Key) -> bool {
        other.generations.iter().any(|theirs| {
            let mine = self.generations.iter().find(|mine| mine.id == theirs.id);
            let members = mine.map(|mine| &mine.collections);
            theirs.counter.exceeds(me, mine.map(Generation::counter))
                || Collections::is_behind_on(members, me, &theirs.collections)
        })
    }

    /// Whether a node that `is_among` accepts has written an unexpired string or field of the key.
    pub fn has_record_of(&self, is_among: &dyn Fn(u32) -> bool, now_ms: u64) -> bool {
        self.present(now_ms).any(|generation| {
            let string = generation.counter.base().get().map(|(tag, _)| tag);
            let fields = generation.members::<Field>().into_iter().flat_map(Hash::additions);
            let live = fields.filter(|(.., it)| it.at_ms.is_none_or(|at_ms| at_ms > now_ms));
            live.map(|(_, tag, _)| tag).chain(string).any(|tag| is_among(tag.replica.node))
        })
    }
}

/// Returns all tombstones of a generation, for a peer that has the live state.
///
/// If anything in the generation is reset, its string and its small collections are included
/// whole. One command may both reset and write, as SET does on a set, and this node may crash
/// before it sends the other half. For the same reason a live generation's deadline is sent only
/// together with a value: SET writes both. A generation without live data always includes its
/// deadline, because digests leave such generations out.
fn tombstones_to_send(generation: &Generation) -> Generation {
    let mut dead = tombstones_of(generation);
    if dead.counter != Counter::default() || dead.collections != Collections::default() {
        dead.collections = generation.collections.tombstones_to_send();
        if generation.counter.has_value() {
            dead.counter = generation.counter.clone();
        }
    }
    if dead.has_value() || !generation.has_value() {
        dead.deadline = generation.deadline;
    }
    dead
}

fn tombstones_of(generation: &Generation) -> Generation {
    let mut part = Generation {
        counter: generation.counter.only_tombstones(),
        collections: generation.collections.only_tombstones(),
        ..Generation::new(generation.id)
    };
    // The deletion that left these tombstones may have removed the deadline too.
    if !is_blank(&part) && generation.deadline.at_ms().is_none() {
        part.deadline = generation.deadline;
    }
    part
}

/// Whether a generation has no state at all, not even tombstones.
fn is_blank(generation: &Generation) -> bool {
    *generation == Generation::new(generation.id)
}
