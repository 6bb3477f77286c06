//! The answering side of an anti-entropy round. The protocol is described in `client`.

use super::answer::{AnswerContext, AnswerDraft, PreparedAnswer};
use super::round_tombstones::RoundTombstones;
use super::transfer::ServedTransfer;
use crate::wire::batch::{AnswerKind, DbKey};
use crate::wire::message::{SyncQuestion, SyncReply, SyncRequest};
use crate::wire::transfer::{Subject, TransferQuestion, TransferReply};
use crate::wire::{VersionVector, vector};

/// What this node remembers between the questions of a peer.
#[derive(Debug, Default)]
pub(crate) struct SyncServer {
    /// The number of the round in progress; 0 if there is none.
    round: u64,
    /// What the asking node held when the round began.
    holds: VersionVector,
    transfer: Option<Box<ServedTransfer>>,
    tombstones: RoundTombstones,
    /// In this round, the asking node has been sent the keys of all merges up to this number (see
    /// `recent_merges`).
    sent_merges: u64,
    /// Number of states in the pages that may have commands of which this node has lost track.
    untied: u32,
}

impl SyncServer {
    /// Whether this is the first question about tombstones in the current round. Its answer is
    /// taken from the collector, so the current GC cycle has to be closed first.
    pub(crate) fn wants_tombstones(&self, ask: &SyncRequest) -> bool {
        ask.round == self.round
            && match &ask.what {
                SyncQuestion::Transfer {
                    what: TransferQuestion::Begin { subject, .. }, ..
                } => *subject == Subject::Tombstones,
                _ => false,
            }
    }

    /// Answers a question; `None` if it is not one of a round, or for named keys.
    pub(crate) fn answer(
        &mut self,
        ask: &SyncRequest,
        known: AnswerContext<'_>,
    ) -> Option<PreparedAnswer> {
        if self.wants_tombstones(ask) {
            // A node of another group confirms batches without having received their keys.
            let nothing = VersionVector::new();
            let holds = if known.is_in_my_group { &self.holds } else { &nothing };
            self.tombstones.list(known.collector.unconfirmed_by(holds).cloned().collect());
        }
        let is_current = ask.round == self.round;
        Some(match &ask.what {
            SyncQuestion::Named { keys } => self.named(keys, known),
            SyncQuestion::Roots { holds } => {
                *self =
                    SyncServer { round: ask.round, holds: holds.clone(), ..SyncServer::default() };
                roots(known).into()
            }
            SyncQuestion::Transfer { turn, what } => {
                let unknown = SyncReply::Transfer { turn: *turn, what: TransferReply::Unknown };
                let answer = is_current.then(|| self.transfer(*turn, what, known)).flatten();
                answer.unwrap_or_else(|| unknown.into())
            }
            _ => return None,
        })
    }

    /// Records keys that the digests had left out, and that are live now.
    pub(crate) fn note_revived(&mut self, keys: &[DbKey]) {
        if self.round != 0 {
            self.tombstones.note_revived(keys);
        }
    }

    /// Records that earlier answers may have been lost with a connection.
    pub(super) fn note_lost(&mut self) {
        self.sent_merges = 0;
        self.tombstones.note_lost();
    }

    /// Answers a question of a transfer; `None` if it does not fit what this node remembers.
    fn transfer(
        &mut self,
        turn: u32,
        question: &TransferQuestion,
        known: AnswerContext<'_>,
    ) -> Option<PreparedAnswer> {
        let what = match question {
            TransferQuestion::Begin { subject, items } => {
                let (transfer, mut plan) = ServedTransfer::begin(subject, *items, known);
                if transfer.is_of_tombstones() {
                    plan.items = self.tombstones.count() as u64;
                }
                self.transfer = Some(Box::new(transfer));
                TransferReply::Begun(plan)
            }
            TransferQuestion::Sketch => {
                TransferReply::Sketched(self.transfer.as_mut()?.sketch(known)?)
            }
            TransferQuestion::Compare(parts) => {
                TransferReply::Undecided(self.transfer.as_mut()?.compare(parts)?)
            }
            TransferQuestion::Page(number) => return self.page(turn, *number, known),
            TransferQuestion::End => {
                *self = SyncServer::default();
                return Some(PreparedAnswer::default());
            }
        };
        Some(SyncReply::Transfer { turn, what }.into())
    }

    fn page(&mut self, turn: u32, number: u64, known: AnswerContext<'_>) -> Option<PreparedAnswer> {
        if self.transfer.as_mut()?.turn_to(number)? {
            self.note_lost();
        }
        let (mut page, transfer) = (self.draft(known), self.transfer.as_mut()?);
        let progress = transfer.fill(&mut page, |page, from| self.tombstones.fill(page, from));
        self.sent_merges = page.complete_commands().unwrap_or(self.sent_merges);
        page.limit_untied(&mut self.untied);
        let what = TransferReply::Page { progress, large: std::mem::take(&mut page.large) };
        let are_parts = transfer.is_of_tombstones();
        let states = page.finish(if are_parts { AnswerKind::PARTS } else { AnswerKind::WHOLE });
        // Each round has to send this node's upper bound, even if it has no states.
        let states = (states.deltas.count() > 0 || are_parts && number == 0).then_some(states);
        Some(PreparedAnswer {
            reply: None,
            states,
            ending: Some(SyncReply::Transfer { turn, what }),
        })
    }

    /// Answers with the states of these keys.
    fn named(&self, keys: &[(u16, Vec<u8>)], known: AnswerContext<'_>) -> PreparedAnswer {
        let mut answer = self.draft(known);
        let named = keys
            .iter()
            .map(|(db, name)| known.keyspace.has_database(*db).then_some((*db, &name[..])));
        let answered = add_fitting(&mut answer, named);
        let large = std::mem::take(&mut answer.large);
        answer.complete_commands();
        let reply = (!large.is_empty()).then_some(SyncReply::Large(large));
        PreparedAnswer { reply, ..answer.finish(AnswerKind::Named { answered }).into() }
    }

    fn draft<'a>(&self, known: AnswerContext<'a>) -> AnswerDraft<'a> {
        let mut held = self.holds.clone();
        known.client_holds.into_iter().for_each(|holds| vector::join(&mut held, holds));
        AnswerDraft::new(known, known.recent_merges.lacked_by(&held, self.sent_merges))
    }
}

/// Adds the states of as many requested keys as fit, and returns their number. A request that names
/// no key (`None`) counts, too.
fn add_fitting<'n>(
    answer: &mut AnswerDraft<'_>,
    named: impl Iterator<Item = Option<(u16, &'n [u8])>>,
) -> u32 {
    let add = |key: &Option<(u16, &[u8])>| {
        let has_room = !answer.is_full();
        key.filter(|_| has_room).inspect(|(db, name)| answer.add_whole(*db, name));
        has_room
    };
    named.take_while(add).count() as u32
}

fn roots(known: AnswerContext<'_>) -> SyncReply {
    // If the asking node keeps other slots, the digests of whole databases always differ.
    let has_any = |db: &u16| known.needed.is_none() || slots(*db, known).next().is_some();
    let databases = known.keyspace.databases_in_use().into_iter().filter(has_any);
    let roots = databases.map(|db| (db, known.keyspace.digests().root(db))).collect();
    SyncReply::Roots { roots, holds: known.holds.clone() }
}

/// The digests of those nonempty slots that the asking node keeps.
fn slots(db: u16, known: AnswerContext<'_>) -> impl Iterator<Item = (u16, u64)> {
    let digests = known.keyspace.digests().of_slots(db).into_iter();
    digests.filter(move |(slot, _)| known.is_needed(db, *slot))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::anti_entropy::{FoundStates, RecentMerges};
    use crate::caller::Now;
    use crate::settings::PageSize;
    use crate::tombstones::Collector;
    use headcount_base::{MonoMs, Name, Replica, UnixMs};
    use headcount_store::{ChangeHistory, DrainExtent, DrainTarget, KeyRef, Keyspace, Mode};

    /// The state of an answering node in these tests.
    #[derive(Default)]
    struct State {
        holds: VersionVector,
        recent_merges: RecentMerges,
        collector: Collector,
    }

    impl State {
        fn known<'a>(&'a self, keyspace: &'a Keyspace, now_ms: UnixMs) -> AnswerContext<'a> {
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
                page: PageSize::USUAL,
                now_ms,
            }
        }
    }

    /// Asks for the first page of tombstones in round 1.
    fn tombstones(server: &mut SyncServer, known: AnswerContext<'_>) -> FoundStates {
        let mut ask = |what| {
            let what = SyncQuestion::Transfer { turn: 0, what };
            server.answer(&SyncRequest { round: 1, what }, known).expect("an answer")
        };
        ask(TransferQuestion::Begin { subject: Subject::Tombstones, items: 0 });
        ask(TransferQuestion::Page(0)).states.expect("states")
    }

    /// The key is expired when its fingerprint is requested, and live when its tombstones are.
    #[test]
    fn a_key_that_is_revived_in_a_round_is_sent() {
        let (me, peer) = (Replica { node: 1, epoch: 1 }, Replica { node: 2, epoch: 2 });
        let keyspace = Keyspace::new(1, me, ChangeHistory::Replicated, 0);
        let other = Keyspace::new(1, peer, ChangeHistory::Replicated, 0);
        let key = KeyRef::new(0, b"key");
        keyspace.open(key, Mode::Exclusive, 1).add(key, 1).expect("a counter");
        other.merge_delta(0, b"key", &keyspace.states().get(0, b"key").expect("a state"), 1);
        assert!(other.open(key, Mode::Exclusive, 1).set_deadline(key, Some(5)));
        keyspace.merge_delta(0, b"key", &other.states().get(0, b"key").expect("a state"), 1);

        let state = State::default();
        let known = state.known(&keyspace, UnixMs::new(10));
        let mut server = SyncServer::default();
        let ask = |server: &mut SyncServer, what| {
            server.answer(&SyncRequest { round: 1, what }, known).expect("an answer")
        };
        ask(&mut server, SyncQuestion::Roots { holds: VersionVector::new() });
        assert!(other.open(key, Mode::Exclusive, 2).set_deadline(key, None));
        let theirs = other.states().get(0, b"key").expect("a state");
        assert!(keyspace.merge_delta(0, b"key", &theirs, 10).revived);
        server.note_revived(&[(0, Name::from_slice(b"key"))]);
        let given = tombstones(&mut server, known);
        assert_eq!((given.deltas.count(), given.of), (1, AnswerKind::PARTS));
    }

    #[test]
    fn a_key_that_is_deleted_in_many_gc_cycles_is_sent_once() {
        let me = Replica { node: 1, epoch: 1 };
        let keyspace = Keyspace::new(1, me, ChangeHistory::Replicated, 0);
        let (key, mut state) = (KeyRef::new(0, b"key"), State::default());
        for ms in 1..=10 {
            keyspace.open(key, Mode::Exclusive, ms).add(key, 1).expect("a counter");
            assert!(keyspace.open(key, Mode::Exclusive, ms).delete(key));
            keyspace.drain(DrainTarget::Peers { now_ms: ms }, DrainExtent::Whole, &mut |_| {});
            let (may, now) =
                (VersionVector::from([(me, ms)]), Now::new(UnixMs::new(ms), MonoMs::new(ms)));
            state.collector.close_at_once(&keyspace, (&may, &may), now);
        }
        let mut server = SyncServer::default();
        let known = state.known(&keyspace, UnixMs::new(10));
        let what = SyncQuestion::Roots { holds: VersionVector::new() };
        server.answer(&SyncRequest { round: 1, what }, known);
        assert_eq!(tombstones(&mut server, known).deltas.count(), 1);
    }
}
