//! The answering side of an anti-entropy round. The protocol is described in `client`.

use super::recent_merges::{Lacked, RecentMerges};
use crate::garbage::{Collector, SharedTombstones};
use crate::wire::batch::{AnswerKind, Deltas, StatesHead};
use crate::wire::message::{KIND_STATES, SyncQuestion, SyncReply, SyncRequest};
use crate::wire::{EncodedFrame, Marks, VersionVector, vector};
use headcount_base::{Name, Stamp, key_slot};
use headcount_crdt::Key;
use headcount_store::{Keyspace, SlotSet, TOKENS, is_hidden};
use std::collections::HashSet;

/// Number of entries that are looked at for one page of fingerprints.
const PAGE_SCAN: usize = 16_384;
/// Approximate maximum size of the requested states in an answer.
const ANSWER_BYTES: usize = 1 << 20;
/// Approximate maximum size of the states that are added to an answer because they were merged
/// atomically with requested ones.
const ATOMIC_KEYS_BYTES: usize = 1 << 20;
/// Maximum number of revived keys that are recorded in a round. A later round finds the others.
const REVIVED_MAX: usize = 10_000;
/// Maximum number of keys for which a round remembers that it has sent their tombstones.
const SENT_MAX: usize = 65_536;

/// What this node remembers between the questions of a peer.
#[derive(Debug, Default)]
pub(crate) struct SyncServer {
    round: u64,
    /// Whether the round has begun and not ended.
    is_open: bool,
    /// What the asking node held when the round began.
    holds: VersionVector,
    /// The keys on the page of fingerprints that was answered last.
    page: Vec<(u16, Name)>,
    /// The keys with tombstones that the asking node had not confirmed when it first asked for
    /// them.
    tombstones: Vec<SharedTombstones>,
    /// The keys whose tombstones were sent. While nothing is collected, as during moves, a key that
    /// is often deleted is listed in many GC epochs, but has to be sent only once.
    sent: HashSet<(u16, Name)>,
    /// The keys that a merge has revived during this round. The asking node would miss them: they
    /// had no value when it asked for states, and have one when it asks for tombstones.
    revived: Vec<(u16, Name)>,
    /// In this round, the asking node has been sent the keys of all merges up to this number (see
    /// `recent_merges`).
    sent_merges: u64,
}

/// What the answering node knows.
#[derive(Clone, Copy)]
pub(crate) struct AnswerContext<'a> {
    pub(crate) keyspace: &'a Keyspace,
    /// The key slots that the asking node keeps; `None` if all nodes keep all keys.
    pub(crate) needed: Option<&'a SlotSet>,
    /// Whether both nodes are in the same group.
    pub(crate) is_in_my_group: bool,
    /// Tells whether the ONCE tokens written by a node are withheld from the asking node. It has to
    /// get those from its own group, together with the effects of their commands.
    pub(crate) withholds_tokens_of: &'a dyn Fn(u32) -> bool,
    /// What the answering node holds.
    pub(crate) holds: &'a VersionVector,
    pub(crate) recent_merges: &'a RecentMerges,
    pub(crate) collector: &'a Collector,
    /// What the asking node holds according to its latest version report. `PeerState::answer` fills
    /// this in.
    pub(crate) client_holds: Option<&'a VersionVector>,
    /// Unix time in milliseconds.
    pub(crate) now_ms: u64,
}

/// An answer to a question.
pub(crate) enum PreparedAnswer {
    Reply(SyncReply),
    States(FoundStates),
}

/// An answer with the states of keys.
pub(crate) struct FoundStates {
    deltas: Deltas,
    /// The states that multi-key commands have changed; `None` if that may be any of them.
    marks: Option<Marks>,
    of: AnswerKind,
}

impl FoundStates {
    /// Encodes the answer and its marks. `may` is an upper bound of the states in it. Peers must
    /// get the frames after all batches that were drained when the states were read. Otherwise a
    /// peer could learn of only one of the keys that a command wrote, and if this node died then,
    /// no peer would ever learn of the others.
    pub(crate) fn into_frames(
        self,
        round: u64,
        may: &VersionVector,
    ) -> impl Iterator<Item = EncodedFrame> + use<> {
        let FoundStates { deltas, marks, of } = self;
        let head = StatesHead { round, of, may: may.clone(), states: deltas.count() };
        let marks = marks.filter(|_| head.states > 1).and_then(Marks::into_answer_frame);
        marks.into_iter().chain([EncodedFrame::new(KIND_STATES, deltas.finish(&head))])
    }
}

impl SyncServer {
    /// Whether this is the first question about tombstones in the current round. Its answer is
    /// taken from the collector, so the current GC epoch has to be closed first.
    pub(crate) fn wants_tombstones(&self, ask: &SyncRequest) -> bool {
        ask.round == self.round && matches!(ask.what, SyncQuestion::Tombstones { from: 0 })
    }

    /// Answers a question; `None` if it belongs to another round.
    pub(crate) fn answer(
        &mut self,
        ask: &SyncRequest,
        known: AnswerContext<'_>,
    ) -> Option<PreparedAnswer> {
        let AnswerContext { keyspace, now_ms, .. } = known;
        if let SyncQuestion::Named { keys } = &ask.what {
            return Some(self.named(keys, known));
        }
        if let SyncQuestion::Roots { holds: theirs } = &ask.what {
            *self = SyncServer {
                round: ask.round,
                is_open: true,
                holds: theirs.clone(),
                ..SyncServer::default()
            };
            return Some(PreparedAnswer::Reply(roots(known)));
        }
        if ask.round != self.round {
            return None;
        }
        if self.wants_tombstones(ask) {
            // A node of another group confirms batches without having received their keys.
            let nothing = VersionVector::new();
            let holds = if known.is_in_my_group { &self.holds } else { &nothing };
            self.tombstones = known.collector.unconfirmed_by(holds).cloned().collect();
        }
        Some(match &ask.what {
            SyncQuestion::Slots { db } => {
                PreparedAnswer::Reply(SyncReply::Slots { slots: slots(*db, known).collect() })
            }
            SyncQuestion::Keys { db, slots, from } => {
                PreparedAnswer::Reply(self.keys(*db, slots, *from, keyspace, now_ms))
            }
            SyncQuestion::States { positions } => self.states(positions, known),
            SyncQuestion::Tombstones { from } => self.tombstones(*from, known),
            SyncQuestion::Roots { .. } | SyncQuestion::Named { .. } => return None,
        })
    }

    /// Records keys that the digests had left out, and that are live now.
    pub(crate) fn note_revived(&mut self, keys: &[(u16, Name)]) {
        if self.is_open {
            let room = REVIVED_MAX.saturating_sub(self.revived.len());
            self.revived.extend(keys.iter().take(room).cloned());
        }
    }

    fn keys(
        &mut self,
        db: u16,
        slots: &[u16],
        from: u64,
        keyspace: &Keyspace,
        now_ms: u64,
    ) -> SyncReply {
        let slots: SlotSet = slots.iter().copied().collect();
        let (mut fingerprints, page) = (Vec::new(), &mut self.page);
        page.clear();
        let mut list = |name: &[u8], fingerprint: u64| {
            fingerprints.push(fingerprint);
            page.push((db, Name::from_slice(name)));
        };
        let next = keyspace.walk(db, &slots, from, PAGE_SCAN, now_ms, &mut list);
        SyncReply::Keys { fingerprints, next }
    }

    fn states(&mut self, positions: &[u32], known: AnswerContext<'_>) -> PreparedAnswer {
        // A position that is not on the page gets no state.
        let named = positions.iter().map(|at| {
            let (db, name) = self.page.get(*at as usize)?;
            Some((*db, &**name))
        });
        let answer = states(named, self.lacked(known), known, whole(known));
        self.sent_merges = answer.upto.unwrap_or(self.sent_merges);
        PreparedAnswer::States(FoundStates {
            deltas: answer.deltas,
            marks: answer.marks,
            of: AnswerKind::Page { answered: answer.answered },
        })
    }

    /// Answers with the tombstones from the given position, followed by the revived keys.
    fn tombstones(&mut self, from: u32, known: AnswerContext<'_>) -> PreparedAnswer {
        let keyspace = known.keyspace;
        let is_needed = |db: u16, name: &[u8]| known.is_needed(db, key_slot(name));
        let dead: usize = self.tombstones.iter().map(|keys| keys.len()).sum();
        let lacked = self.lacked(known);
        let answer = match (from as usize).checked_sub(dead) {
            None => {
                let all = self.tombstones.iter().flat_map(|keys| keys.iter());
                let named = all
                    .skip(from as usize)
                    .map(|key| is_needed(key.db, &key.name).then_some((key.db, &*key.name)));
                let push = |deltas: &mut Deltas, db, name: &[u8]| {
                    let key = (db, Name::from_slice(name));
                    if self.sent.contains(&key) {
                        return;
                    }
                    self.sent.extend((self.sent.len() < SENT_MAX).then_some(key));
                    let state = keyspace.tombstones_of(db, name, known.now_ms);
                    state.iter().for_each(|state| known.push(deltas, db, name, state));
                };
                states(named, lacked, known, push)
            }
            Some(from) => {
                let named = self.revived.iter().skip(from);
                let named = named.map(|(db, name)| is_needed(*db, name).then_some((*db, &**name)));
                states(named, lacked, known, whole(known))
            }
        };
        self.sent_merges = answer.upto.unwrap_or(self.sent_merges);
        let next = Some(from + answer.answered)
            .filter(|next| (*next as usize) < dead + self.revived.len());
        self.is_open = next.is_some();
        if !self.is_open {
            self.sent = HashSet::new();
        }
        PreparedAnswer::States(FoundStates {
            deltas: answer.deltas,
            marks: answer.marks,
            of: AnswerKind::Tombstones { next },
        })
    }

    /// Answers with these keys even if the asking node does not keep them, because a removed node
    /// compares its own writes with the states of other groups.
    fn named(&self, keys: &[(u16, Vec<u8>)], known: AnswerContext<'_>) -> PreparedAnswer {
        let named = keys.iter().map(|(db, name)| Some((*db, &name[..])));
        let push = |deltas: &mut Deltas, db, name: &[u8]| {
            if known.keyspace.has_database(db) {
                whole(known)(deltas, db, name);
            }
        };
        let answer = states(named, self.lacked(known), known, push);
        PreparedAnswer::States(FoundStates {
            deltas: answer.deltas,
            marks: answer.marks,
            of: AnswerKind::Named { answered: answer.answered },
        })
    }

    fn lacked<'a>(&self, known: AnswerContext<'a>) -> Lacked<'a> {
        let mut held = self.holds.clone();
        known.client_holds.into_iter().for_each(|holds| vector::join(&mut held, holds));
        known.recent_merges.lacked_by(&held, self.sent_merges)
    }
}

/// The states that go into an answer.
struct CollectedStates {
    deltas: Deltas,
    marks: Option<Marks>,
    /// Number of requested keys that were handled.
    answered: u32,
    /// If set, the answer completes the keys of all merges up to this number.
    upto: Option<u64>,
}

/// Returns a function that appends the whole state of a key to an answer, if the key exists.
fn whole(known: AnswerContext<'_>) -> impl Fn(&mut Deltas, u16, &[u8]) {
    move |deltas, db, name| {
        known.keyspace.read_state(db, name, |it| known.push(deltas, db, name, it))
    }
}

/// Collects the states of as many requested keys as fit. If one of them is in `lacked`, the other
/// keys of `lacked` follow, because the asking node could otherwise see half of a command. A
/// request that names no key (`None`) counts as handled.
fn states<'n>(
    named: impl Iterator<Item = Option<(u16, &'n [u8])>>,
    mut lacked: Lacked<'n>,
    known: AnswerContext<'_>,
    mut push: impl FnMut(&mut Deltas, u16, &[u8]),
) -> CollectedStates {
    let mut deltas = Deltas::new(Stamp::at_ms(known.now_ms));
    let (mut answered, mut has_atomic_keys) = (0, false);
    let mut marks = lacked.is_complete.then(Marks::default);
    let mut push_marked = |deltas: &mut Deltas, db, name: &[u8]| {
        let first = deltas.count();
        whole(known)(deltas, db, name);
        if let Some(marks) = &mut marks {
            (first..deltas.count()).for_each(|position| marks.add(position, 0));
        }
    };
    for named in named {
        if deltas.bytes() >= ANSWER_BYTES {
            break;
        }
        answered += 1;
        let Some((db, name)) = named else { continue };
        let is_lacked = lacked.take((db, name));
        has_atomic_keys |= is_lacked;
        // A partial state of an atomically merged key could be half of what a command did.
        match is_lacked {
            true => push_marked(&mut deltas, db, name),
            false => push(&mut deltas, db, name),
        }
    }
    if !has_atomic_keys {
        return CollectedStates { deltas, marks, answered, upto: None };
    }
    let (upto, bytes_max) = (lacked.upto, deltas.bytes() + ATOMIC_KEYS_BYTES);
    let mut rest = lacked.into_keys().filter(|(db, name)| known.is_needed(*db, key_slot(name)));
    while deltas.bytes() < bytes_max
        && let Some((db, name)) = rest.next()
    {
        push_marked(&mut deltas, db, name);
    }
    CollectedStates { deltas, marks, answered, upto: rest.next().is_none().then_some(upto) }
}

impl AnswerContext<'_> {
    /// Appends a state to an answer, unless it is withheld.
    fn push(&self, deltas: &mut Deltas, db: u16, name: &[u8], state: &Key) {
        if db != TOKENS || !state.has_record_of(self.withholds_tokens_of, self.now_ms) {
            deltas.push(db, name, state);
        }
    }

    /// Whether the asking node keeps a key slot of a database. All nodes keep the hidden databases.
    fn is_needed(&self, db: u16, slot: u16) -> bool {
        self.needed.is_none_or(|needed| is_hidden(db) || needed.contains(slot))
    }
}

fn roots(known: AnswerContext<'_>) -> SyncReply {
    // If the asking node keeps other slots, the digests of whole databases always differ.
    let has_any = |db: &u16| known.needed.is_none() || slots(*db, known).next().is_some();
    let databases = known.keyspace.databases_in_use().into_iter().filter(has_any);
    let roots = databases.map(|db| (db, known.keyspace.root(db))).collect();
    SyncReply::Roots { roots, holds: known.holds.clone() }
}

/// The digests of those nonempty slots that the asking node keeps.
fn slots(db: u16, known: AnswerContext<'_>) -> impl Iterator<Item = (u16, u64)> {
    let digests = known.keyspace.slot_digests(db).into_iter();
    digests.filter(move |(slot, _)| known.is_needed(db, *slot))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::caller::Now;
    use headcount_base::Replica;
    use headcount_store::{ChangeHistory, DrainExtent, DrainTarget, KeyRef, Mode};

    /// The state of an answering node in these tests.
    #[derive(Default)]
    struct State {
        holds: VersionVector,
        recent_merges: RecentMerges,
        collector: Collector,
    }

    impl State {
        fn known<'a>(&'a self, keyspace: &'a Keyspace, now_ms: u64) -> AnswerContext<'a> {
            let State { holds, recent_merges, collector } = self;
            AnswerContext {
                keyspace,
                needed: None,
                is_in_my_group: true,
                withholds_tokens_of: &|_| false,
                holds,
                recent_merges,
                collector,
                client_holds: None,
                now_ms,
            }
        }
    }

    /// The key is expired when its fingerprint is requested, and live when its tombstones are.
    #[test]
    fn a_key_that_is_revived_in_a_round_is_sent() {
        let (me, peer) = (Replica { node: 1, epoch: 1 }, Replica { node: 2, epoch: 2 });
        let keyspace = Keyspace::new(1, me, ChangeHistory::Replicated, 0);
        let other = Keyspace::new(1, peer, ChangeHistory::Replicated, 0);
        let key = KeyRef::new(0, b"key");
        keyspace.open(key, Mode::Exclusive, 1).add(key, 1).expect("a counter");
        other.merge_delta(0, b"key", &keyspace.state(0, b"key").expect("a state"), 1);
        assert!(other.open(key, Mode::Exclusive, 1).set_deadline(key, Some(5)));
        keyspace.merge_delta(0, b"key", &other.state(0, b"key").expect("a state"), 1);

        let state = State::default();
        let known = state.known(&keyspace, 10);
        let mut server = SyncServer::default();
        let ask = |server: &mut SyncServer, what| {
            server.answer(&SyncRequest { round: 1, what }, known).expect("an answer")
        };
        ask(&mut server, SyncQuestion::Roots { holds: VersionVector::new() });
        assert!(other.open(key, Mode::Exclusive, 2).set_deadline(key, None));
        let theirs = other.state(0, b"key").expect("a state");
        assert!(keyspace.merge_delta(0, b"key", &theirs, 10).revived);
        server.note_revived(&[(0, Name::from_slice(b"key"))]);
        let PreparedAnswer::States(given) = ask(&mut server, SyncQuestion::Tombstones { from: 0 })
        else {
            panic!("no states");
        };
        assert!(
            given.deltas.count() == 1 && matches!(given.of, AnswerKind::Tombstones { next: None })
        );
    }

    #[test]
    fn a_key_that_is_deleted_in_many_gc_epochs_is_sent_once() {
        let me = Replica { node: 1, epoch: 1 };
        let keyspace = Keyspace::new(1, me, ChangeHistory::Replicated, 0);
        let (key, mut state) = (KeyRef::new(0, b"key"), State::default());
        for ms in 1..=10 {
            keyspace.open(key, Mode::Exclusive, ms).add(key, 1).expect("a counter");
            assert!(keyspace.open(key, Mode::Exclusive, ms).delete(key));
            keyspace.drain(DrainTarget::Peers { now_ms: ms }, DrainExtent::Whole, &mut |_| {});
            let (gc_epoch, keys) = keyspace.close_gc_epoch(ms);
            let (may, now) = (VersionVector::from([(me, ms)]), Now::new(ms, ms));
            state.collector.close(gc_epoch, keys, (&may, &may), true, now);
        }
        let mut server = SyncServer::default();
        let mut ask =
            |what| server.answer(&SyncRequest { round: 1, what }, state.known(&keyspace, 10));
        ask(SyncQuestion::Roots { holds: VersionVector::new() });
        let Some(PreparedAnswer::States(given)) = ask(SyncQuestion::Tombstones { from: 0 }) else {
            panic!("no states");
        };
        assert_eq!(given.deltas.count(), 1);
    }

    #[test]
    fn a_position_beyond_the_page_is_no_key() {
        let keyspace =
            Keyspace::new(1, Replica { node: 1, epoch: 1 }, ChangeHistory::Replicated, 0);
        let key = KeyRef::new(0, b"");
        keyspace.open(key, Mode::Exclusive, 1).add(key, 1).expect("a counter");
        let state = State::default();
        let known = state.known(&keyspace, 1);
        let ask = SyncRequest { round: 0, what: SyncQuestion::States { positions: vec![7] } };
        let answer = SyncServer::default().answer(&ask, known);
        let Some(PreparedAnswer::States(FoundStates { deltas, of, .. })) = answer else {
            panic!("no states");
        };
        assert!(deltas.count() == 0 && matches!(of, AnswerKind::Page { answered: 1 }));
    }
}
