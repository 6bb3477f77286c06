//! Collects the states that a node sends in answer to a question.
//!
//! The sender may die after any answer, so no answer has half of a write:
//!
//! - Tombstones come with the rest of their writes (see `crdt/key/delta.rs`).
//! - A state includes what is reset in it, because one SET or HSET both resets and writes.
//! - A page of stream entries has their IDMP tokens. Otherwise a retry would add its entry again.
//! - The causal context of a large collection comes last. Otherwise a DEL between two pages would
//!   remove members that the deleting node has not seen.

use super::recent_merges::{Lacked, RecentMerges};
use crate::settings::PageSize;
use crate::tombstones::Collector;
use crate::wire::batch::{AnswerKind, DbKey, Deltas, StatesHead, report_too_large};
use crate::wire::message::{KIND_STATES, SyncReply};
use crate::wire::transfer::LargeCollection;
use crate::wire::{EncodedFrame, Ties, VersionVector};
use headcount_base::{Name, NodeId, Stamp, UnixMs, key_slot};
use headcount_crdt::{Delta, Key};
use headcount_store::{CollectionId, Keyspace, LargeKey, SlotSet, is_hidden, once_tokens};
use std::collections::HashSet;

/// Approximate maximum size of the states that are added to an answer because they were merged
/// atomically with requested ones.
const ATOMIC_KEYS_BYTES: usize = 1 << 20;
/// Maximum number of states that a round sends in pages without ties. They fill one usual page.
const UNTIED_MAX: u32 = 512;
/// Reading the state of a key takes as long as scanning this many.
const LOOKUP_COST: usize = 4;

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
    pub(crate) withholds_tokens_of: &'a dyn Fn(NodeId) -> bool,
    /// What the answering node holds.
    pub(crate) holds: &'a VersionVector,
    pub(crate) recent_merges: &'a RecentMerges,
    pub(crate) collector: &'a Collector,
    /// What the asking node holds according to its latest version report. `PeerState::answer` fills
    /// this in.
    pub(crate) client_holds: Option<&'a VersionVector>,
    pub(crate) page: PageSize,
    /// Unix time in milliseconds.
    pub(crate) now_ms: UnixMs,
}

impl AnswerContext<'_> {
    /// Appends a state to an answer, unless it is withheld.
    fn push(&self, deltas: &mut Deltas, db: u16, name: &[u8], state: &Key) {
        if !self.withholds(db, name, state) {
            deltas.push(db, name, state);
        }
    }

    fn withholds(&self, db: u16, name: &[u8], state: &Key) -> bool {
        let is_withheld = |node| (self.withholds_tokens_of)(NodeId::new(node));
        once_tokens::is_of_once(db, name) && state.has_record_of(&is_withheld, self.now_ms.get())
    }

    /// Whether the asking node keeps a key slot of a database. All nodes keep the hidden databases.
    pub(super) fn is_needed(&self, db: u16, slot: u16) -> bool {
        self.needed.is_none_or(|needed| is_hidden(db) || needed.contains(slot))
    }
}

/// An answer to a question. Its parts are sent in this order.
#[derive(Default)]
pub(crate) struct PreparedAnswer {
    /// A reply that may overtake batches.
    pub(crate) reply: Option<SyncReply>,
    pub(crate) states: Option<FoundStates>,
    /// A reply that has to follow the states of this answer and of earlier ones.
    pub(crate) ending: Option<SyncReply>,
}

impl From<SyncReply> for PreparedAnswer {
    fn from(reply: SyncReply) -> PreparedAnswer {
        PreparedAnswer { reply: Some(reply), ..PreparedAnswer::default() }
    }
}

impl From<FoundStates> for PreparedAnswer {
    fn from(states: FoundStates) -> PreparedAnswer {
        PreparedAnswer { states: Some(states), ..PreparedAnswer::default() }
    }
}

/// The states of keys in an answer.
pub(crate) struct FoundStates {
    pub(super) deltas: Deltas,
    /// The states that multi-key commands have changed; `None` if that may be any of them.
    ties: Option<Ties>,
    pub(super) of: AnswerKind,
    /// Whether the states may show a part of a command on a large collection and other keys.
    pub(crate) splits_commands: bool,
}

impl FoundStates {
    /// Collects what multi-key commands `within` these batches have written. Each of the `parts`
    /// has the number of nodes that have forwarded it.
    pub(crate) fn of_commands(
        parts: impl IntoIterator<Item = ((DbKey, u8), Key)>,
        within: VersionVector,
        known: AnswerContext<'_>,
    ) -> FoundStates {
        let (mut deltas, mut ties) = (Deltas::new(Stamp::at(known.now_ms)), Ties::default());
        ties.may = within;
        for (((db, name), hops), written) in parts {
            let first = deltas.count();
            let part = known.keyspace.states().part(db, &name, &written);
            if let Some(part) = part.filter(|_| known.is_needed(db, key_slot(&name))) {
                known.push(&mut deltas, db, &name, &part);
            }
            (first..deltas.count()).for_each(|position| ties.add(position, hops));
        }
        FoundStates { deltas, ties: Some(ties), of: AnswerKind::PARTS, splits_commands: false }
    }

    /// Encodes the answer and its ties. `may` is an upper bound of the states in it, and it
    /// `needs` the commands of these batches. Peers must get the frames after all batches that were
    /// drained when the states were read. Otherwise a peer could learn of only one of the keys that
    /// a command wrote, and if this node died then, no peer would ever learn of the others.
    pub(crate) fn into_frames(
        self,
        round: u64,
        may: &VersionVector,
        needs: VersionVector,
    ) -> impl Iterator<Item = EncodedFrame> + use<> {
        let FoundStates { deltas, mut ties, of, .. } = self;
        let head = StatesHead { round, of, may: may.clone(), states: deltas.count() };
        ties.take_if(|_| head.states <= 1);
        if !needs.is_empty() {
            ties.get_or_insert_with(|| Ties::all(head.states)).needs = needs;
        }
        let ties = ties.and_then(Ties::into_answer_frame);
        ties.into_iter().chain([EncodedFrame::new(KIND_STATES, deltas.finish(&head))])
    }
}

/// An answer whose states are being collected.
pub(super) struct AnswerDraft<'a> {
    pub(super) known: AnswerContext<'a>,
    /// The collections that were left out, because their members have to be compared.
    pub(super) large: Vec<LargeCollection>,
    deltas: Deltas,
    ties: Ties,
    /// Whether the ties are sent. Without them the whole answer counts as one command.
    is_tied: bool,
    lacked: Lacked<'a>,
    /// The keys of `lacked` that are in the answer.
    atomic_keys: HashSet<DbKey>,
    splits_commands: bool,
    /// The number of keys that were looked up.
    lookups: usize,
}

impl<'a> AnswerDraft<'a> {
    pub(super) fn new(known: AnswerContext<'a>, lacked: Lacked<'a>) -> AnswerDraft<'a> {
        AnswerDraft {
            known,
            large: Vec::new(),
            deltas: Deltas::new(Stamp::at(known.now_ms)),
            ties: Ties::default(),
            is_tied: lacked.is_complete,
            lacked,
            atomic_keys: HashSet::new(),
            splits_commands: false,
            lookups: 0,
        }
    }

    pub(super) fn is_full(&self) -> bool {
        let budget = self.known.page.budget();
        self.deltas.bytes() >= budget.bytes || self.lookups >= budget.members / LOOKUP_COST
    }

    /// Adds the whole state of a key, if it exists.
    pub(super) fn add_whole(&mut self, db: u16, name: &[u8]) {
        let (known, first) = (self.known, self.deltas.count());
        let mut is_large = self.add_if_large(db, name, known.page.small_max());
        if !is_large {
            let mut fits = true;
            known.keyspace.states().read(db, name, |it| {
                fits &= known.withholds(db, name, it)
                    || self.deltas.try_push(db, name, &Delta::Key(it));
            });
            // The size of a collection is estimated from a sample, which may miss its long members.
            is_large = !fits && self.add_if_large(db, name, 0);
            if !fits && !is_large {
                report_too_large(db);
            }
        }
        if self.lacked.contains((db, name)) {
            self.splits_commands |= is_large;
            self.atomic_keys.insert((db, Name::from_slice(name)));
            (first..self.deltas.count()).for_each(|position| self.ties.add(position, 0));
        }
    }

    /// Adds the tombstones of a key.
    pub(super) fn add_tombstones(&mut self, db: u16, name: &[u8]) {
        // A partial state of an atomically merged key could be half of what a command did.
        if self.lacked.contains((db, name)) {
            self.add_whole(db, name);
        } else if !self.add_if_large(db, name, self.known.page.small_max())
            && let Some(state) =
                self.known.keyspace.states().tombstones_of(db, name, self.known.now_ms.get())
        {
            self.known.push(&mut self.deltas, db, name, &state);
        }
    }

    /// Adds a part of a large collection.
    pub(super) fn add_members(&mut self, id: &CollectionId, part: Option<Key>) {
        part.iter().for_each(|part| self.known.push(&mut self.deltas, id.db, &id.name, part));
        self.is_tied = true;
        self.splits_commands = true;
    }

    /// Lists the collections of a key that are larger than `small_max` members, and adds the rest.
    /// Returns false if it has none.
    fn add_if_large(&mut self, db: u16, name: &[u8], small_max: usize) -> bool {
        self.lookups += 1;
        let keyspace = self.known.keyspace;
        // Tokens are withheld as a whole. The set of repeated increments is never withheld.
        let may_be_withheld =
            once_tokens::is_of_once(db, name) && !once_tokens::is_derived(db, name);
        let large =
            (!may_be_withheld).then(|| keyspace.states().large_key(db, name, small_max)).flatten();
        let Some(LargeKey { collections, rest }) = large else { return false };
        rest.iter().for_each(|rest| self.deltas.push(db, name, rest));
        self.large.extend(collections.into_iter().map(LargeCollection::from));
        true
    }

    /// Adds the other lacked keys if the answer has one of them, because the asking node could
    /// otherwise see half of a command. Returns the number of the last merge that is dealt with. If
    /// the keys do not fit, they would not fit into any later answer either.
    pub(super) fn complete_commands(&mut self) -> Option<u64> {
        if self.atomic_keys.is_empty() {
            return None;
        }
        let bytes_max = self.deltas.bytes() + ATOMIC_KEYS_BYTES;
        let is_left = |(db, name): &(u16, &[u8])| {
            self.known.is_needed(*db, key_slot(name))
                && !self.atomic_keys.contains(&(*db, Name::from_slice(name)))
        };
        for (db, name) in self.lacked.keys().filter(is_left).collect::<Vec<_>>() {
            if self.deltas.bytes() < bytes_max {
                self.add_whole(db, name);
            }
        }
        Some(self.lacked.upto)
    }

    /// Adds this page to the number of `untied` states of its round, or ties it if these are too
    /// many. So many pages split the unlisted commands anyway, and the receiver would forward all
    /// of them in one frame.
    pub(super) fn limit_untied(&mut self, untied: &mut u32) {
        if !self.is_tied {
            *untied = untied.saturating_add(self.deltas.count());
            self.is_tied = *untied > UNTIED_MAX;
        }
    }

    pub(super) fn finish(self, of: AnswerKind) -> FoundStates {
        let AnswerDraft { deltas, ties, is_tied, splits_commands, .. } = self;
        FoundStates { deltas, ties: is_tied.then_some(ties), of, splits_commands }
    }
}
