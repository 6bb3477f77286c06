//! Deltas: parts of a key's state, which peers merge into theirs.

use super::Key;
use crate::{Collections, Counter, Field, Hash, Incarnation, LocalContribution, Members};
use crate::{MemberCursor, MemberScan, MemberVisitor, ScanBudget};
use headcount_base::Replica;

impl Key {
    /// Takes the delta for the batch log of `me`. It has the whole state of the key, except for
    /// members and overlay cells that have not changed since the last call.
    #[must_use]
    pub fn take_delta(&mut self, me: Replica) -> Key {
        let part = |incarnation: &mut Incarnation| Incarnation {
            id: incarnation.id,
            deadline: incarnation.deadline,
            counter: incarnation.counter.take_delta(me),
            collections: incarnation.collections.take_delta(me),
        };
        Key { incarnations: self.incarnations.iter_mut().map(part).collect() }
    }

    /// Leaves the strings out of a delta in which only deadlines have changed. Their stamps stay,
    /// so that a receiver notices if it lacks one ([`Key::lacks_omitted_string`]).
    pub fn omit_strings(&mut self) {
        self.incarnations.iter_mut().for_each(|incarnation| incarnation.counter.omit_string());
    }

    /// Whether `delta` renews a string that this key has not received.
    pub fn lacks_omitted_string(&self, delta: &Key, now_ms: u64) -> bool {
        delta.incarnations.iter().filter(|theirs| theirs.expires_later(now_ms)).any(|theirs| {
            let mine = self.incarnations.iter().find(|mine| mine.id == theirs.id);
            theirs.omitted_string() > mine.map(|mine| mine.counter.created())
        })
    }

    /// The current state of everything that another node's `delta` has changed. Collections include
    /// only the members that the delta mentions.
    pub fn part(&self, delta: &Key) -> Key {
        let part = |incarnation: &Incarnation| {
            let delta = delta.incarnations.iter().find(|theirs| theirs.id == incarnation.id)?;
            Some(Incarnation {
                id: incarnation.id,
                deadline: incarnation.deadline,
                counter: incarnation.counter.part(&delta.counter),
                collections: incarnation.collections.part(&delta.collections),
            })
        };
        Key { incarnations: self.incarnations.iter().filter_map(part).collect() }
    }

    /// Splits a state or delta into parts with about `bytes` of members each. Merging them in their
    /// order has the effect of merging the whole. The causal context of a collection follows its
    /// members, because a DEL in between would otherwise remove members that nobody has seen.
    pub fn split(&self, bytes: usize) -> Vec<Key> {
        let rest = self.without_collections(&|_| true);
        let mut parts = Vec::from_iter((!rest.incarnations.is_empty()).then_some(rest));
        for Incarnation { id, deadline, collections, .. } in &self.incarnations {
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

    /// The state without some collections, and without the incarnations that have nothing else.
    pub fn without_collections(&self, is_left_out: &dyn Fn(&dyn Members) -> bool) -> Key {
        let rest = |all: &Incarnation| {
            let (counter, collections) =
                (all.counter.clone(), all.collections.without(is_left_out));
            let is_emptied = counter == Counter::default()
                && collections.each().next().is_none()
                && all.collections.each().next().is_some();
            (!is_emptied).then_some(Incarnation {
                id: all.id,
                deadline: all.deadline,
                counter,
                collections,
            })
        };
        Key { incarnations: self.incarnations.iter().filter_map(rest).collect() }
    }

    /// Returns all tombstones of the key: reset, removed and expired state, and expired
    /// incarnations as a whole.
    pub fn only_tombstones(&self, now_ms: u64) -> Key {
        let incarnations =
            self.incarnations.iter().map(|incarnation| match incarnation.is_past(now_ms) {
                true => {
                    let (deadline, counter) = (incarnation.deadline, incarnation.counter.clone());
                    Incarnation {
                        id: incarnation.id,
                        deadline,
                        counter,
                        collections: incarnation.collections.without_context(),
                    }
                }
                false => tombstones_to_send(incarnation),
            });
        Key { incarnations: incarnations.filter(|incarnation| !is_blank(incarnation)).collect() }
    }

    /// The local contribution of the replica `me` to the newest incarnation.
    pub fn own(&self, me: Replica) -> LocalContribution {
        self.newest().map(|incarnation| incarnation.counter.own(me)).unwrap_or_default()
    }

    /// The local contribution of the replica `me` to a hash field in the newest incarnation.
    pub fn own_of_field(&self, me: Replica, field: &[u8]) -> LocalContribution {
        let hash = self.newest().and_then(Incarnation::members::<Field>);
        hash.and_then(|hash| hash.get(field)).map(|field| field.own(me)).unwrap_or_default()
    }

    /// Whether `other` has increments of the replica `me` that this key lacks. If `me` is this
    /// node's replica, the node has lost some of its own increments.
    pub fn is_behind_on(&self, me: Replica, other: &Key) -> bool {
        other.incarnations.iter().any(|theirs| {
            let mine = self.incarnations.iter().find(|mine| mine.id == theirs.id);
            let members = mine.map(|mine| &mine.collections);
            theirs.counter.exceeds(me, mine.map(Incarnation::counter))
                || Collections::is_behind_on(members, me, &theirs.collections)
        })
    }

    /// Whether a node that `is_among` accepts has written an unexpired string or field of the key.
    pub fn has_record_of(&self, is_among: &dyn Fn(u32) -> bool, now_ms: u64) -> bool {
        self.present(now_ms).any(|incarnation| {
            let string = incarnation.counter.base().get().map(|(tag, _)| tag);
            let fields = incarnation.members::<Field>().into_iter().flat_map(Hash::additions);
            let live = fields.filter(|(.., it)| it.at_ms.is_none_or(|at_ms| at_ms > now_ms));
            live.map(|(_, tag, _)| tag).chain(string).any(|tag| is_among(tag.replica.node))
        })
    }
}

/// Returns all tombstones of an incarnation, for a peer that has the live state.
///
/// If anything in the incarnation is reset, its string and its small collections are included
/// whole. One command may both reset and write, as SET does on a set, and this node may crash
/// before it sends the other half. For the same reason a live incarnation's deadline is sent only
/// together with a value: SET writes both. An incarnation without live data always includes its
/// deadline, because digests leave such incarnations out.
fn tombstones_to_send(incarnation: &Incarnation) -> Incarnation {
    let mut dead = tombstones_of(incarnation);
    if dead.counter != Counter::default() || dead.collections != Collections::default() {
        dead.collections = incarnation.collections.tombstones_to_send();
        if incarnation.counter.has_value() {
            dead.counter = incarnation.counter.clone();
        }
    }
    if dead.has_value() || !incarnation.has_value() {
        dead.deadline = incarnation.deadline;
    }
    dead
}

fn tombstones_of(incarnation: &Incarnation) -> Incarnation {
    let mut part = Incarnation {
        counter: incarnation.counter.only_tombstones(),
        collections: incarnation.collections.only_tombstones(),
        ..Incarnation::new(incarnation.id)
    };
    // The deletion that left these tombstones may have removed the deadline too.
    if !is_blank(&part) && incarnation.deadline.at_ms().is_none() {
        part.deadline = incarnation.deadline;
    }
    part
}

/// Whether an incarnation has no state at all, not even tombstones.
fn is_blank(incarnation: &Incarnation) -> bool {
    *incarnation == Incarnation::new(incarnation.id)
}
