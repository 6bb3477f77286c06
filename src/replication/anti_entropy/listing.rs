//! How a node pulls from a release without transfers. It compares the digests of key slots, and
//! then lists of the keys' fingerprints. It pulls the whole states that differ, and finally the
//! tombstones.
//!
//! One question is open at a time, and each answer is bounded, so a round leaves time for clients.
//! Its cost depends on how many slots differ.
//!
//! States are the exception, because there are many of them: they are pulled by small requests,
//! several at once. A small answer is merged quickly, so the node keeps sending heartbeats while it
//! fetches a lot of data; a peer that hears none closes its connections. Several open requests keep
//! a distant peer busy.

use crate::wire::message::{SyncQuestion, SyncReply};
use foldhash::fast::FixedState;
use headcount_base::UnixMs;
use headcount_store::{Keyspace, SlotSet};
use std::collections::{HashSet, VecDeque};

/// Number of this node's own entries that one step of a round looks at.
const WALK_SCAN: usize = 16_384;
/// Number of states in one request.
const REQUEST_STATES: usize = 1_024;
/// Maximum number of requests for states that are open at once.
const REQUESTS_MAX: usize = 16;

/// The rest of a round after the digests of the databases were compared.
#[derive(Debug)]
pub(super) struct Listing {
    databases: VecDeque<u16>,
    /// Number of requests that may be open. It grows while requests are answered completely, and
    /// falls to one when the states are so large that the peer cuts its answers.
    requests_max: usize,
    phase: RoundPhase,
}

#[derive(Debug)]
enum RoundPhase {
    Slots {
        db: u16,
    },
    /// The node looks through its own keys in the slots that differ.
    Walking {
        differing: Differing,
        from: u64,
    },
    Keys {
        differing: Differing,
    },
    States {
        differing: Differing,
        /// The positions in each open request, in the order in which the requests will be answered.
        open: VecDeque<Vec<u32>>,
        rest: VecDeque<u32>,
        next: Option<u64>,
    },
    Tombstones,
    Done,
}

/// The slots of a database that differ, and the fingerprints of this node's keys in them.
#[derive(Debug)]
struct Differing {
    db: u16,
    slots: Vec<u16>,
    mine: HashSet<u64, FixedState>,
}

impl Listing {
    /// Begins with the databases that differ, and returns the first question.
    pub(crate) fn begin(databases: Vec<u16>) -> (Listing, Vec<SyncQuestion>) {
        let mut listing =
            Listing { databases: databases.into(), requests_max: 1, phase: RoundPhase::Done };
        let questions = listing.next_database();
        (listing, questions)
    }

    pub(crate) fn is_done(&self) -> bool {
        matches!(self.phase, RoundPhase::Done)
    }

    pub(crate) fn is_walking(&self) -> bool {
        matches!(self.phase, RoundPhase::Walking { .. })
    }

    /// Handles an answer of the peer, and returns the next questions, if they can be asked already.
    pub(crate) fn answered(&mut self, reply: SyncReply, keyspace: &Keyspace) -> Vec<SyncQuestion> {
        let phase = std::mem::replace(&mut self.phase, RoundPhase::Done);
        match (phase, reply) {
            (RoundPhase::Slots { db }, SyncReply::Slots { slots: theirs }) => {
                let mine = keyspace.digests().of_slots(db);
                let differ = |theirs: &&(u16, u64)| mine.binary_search(theirs).is_err();
                let slots = theirs.iter().filter(differ).map(|(slot, _)| *slot).collect();
                let mine = HashSet::default();
                self.phase =
                    RoundPhase::Walking { differing: Differing { db, slots, mine }, from: 0 };
                Vec::new()
            }
            (RoundPhase::Keys { differing }, SyncReply::Keys { fingerprints, next }) => {
                let lacking = fingerprints.iter().enumerate();
                let lacking = lacking.filter(|(_, print)| !differing.mine.contains(print));
                let rest = lacking.filter_map(|(at, _)| u32::try_from(at).ok()).collect();
                self.phase = RoundPhase::States { differing, open: VecDeque::new(), rest, next };
                self.next_states()
            }
            // The answer belongs to another question. The round stalls, and is given up after a
            // while.
            (phase, _) => {
                self.phase = phase;
                Vec::new()
            }
        }
    }

    /// Records that the first `answered` states of the oldest open request are merged, and returns
    /// the next questions.
    pub(crate) fn states_merged(&mut self, answered: u32) -> Vec<SyncQuestion> {
        let RoundPhase::States { open, rest, .. } = &mut self.phase else { return Vec::new() };
        let Some(request) = open.pop_front() else { return Vec::new() };
        match request.get(answered as usize..) {
            Some(unanswered @ [_, ..]) => {
                unanswered.iter().rev().for_each(|position| rest.push_front(*position));
                self.requests_max = 1;
            }
            _ => self.requests_max = (2 * self.requests_max).min(REQUESTS_MAX),
        }
        self.next_states()
    }

    /// Records that the latest page of tombstones is merged, and returns the next question. `next`
    /// is the position from which more tombstones follow.
    pub(crate) fn tombstones_merged(&mut self, next: Option<u32>) -> Vec<SyncQuestion> {
        if !matches!(self.phase, RoundPhase::Tombstones) {
            return Vec::new();
        }
        match next {
            Some(from) => vec![SyncQuestion::Tombstones { from }],
            None => {
                self.phase = RoundPhase::Done;
                Vec::new()
            }
        }
    }

    /// Scans some of this node's own keys, if the round is in that phase, and returns the next
    /// questions.
    pub(crate) fn advance(&mut self, keyspace: &Keyspace, wall_ms: UnixMs) -> Vec<SyncQuestion> {
        let RoundPhase::Walking { differing, from } = &mut self.phase else { return Vec::new() };
        let slots: SlotSet = differing.slots.iter().copied().collect();
        let mine = &mut differing.mine;
        let mut list = |_: &[u8], fingerprint: u64| {
            mine.insert(fingerprint);
        };
        let next = match slots.is_empty() {
            true => None,
            false => keyspace.digests().walk(
                differing.db,
                &slots,
                *from,
                WALK_SCAN,
                wall_ms.get(),
                &mut list,
            ),
        };
        if let Some(next) = next {
            *from = next;
            return Vec::new();
        }
        let phase = std::mem::replace(&mut self.phase, RoundPhase::Done);
        let RoundPhase::Walking { differing, .. } = phase else { return Vec::new() };
        if differing.slots.is_empty() {
            return self.next_database();
        }
        self.ask_keys(differing, 0)
    }

    fn next_states(&mut self) -> Vec<SyncQuestion> {
        let phase = std::mem::replace(&mut self.phase, RoundPhase::Done);
        let RoundPhase::States { differing, mut open, mut rest, next } = phase else {
            return Vec::new();
        };
        let mut questions = Vec::new();
        while open.len() < self.requests_max && !rest.is_empty() {
            let positions: Vec<u32> = rest.drain(..rest.len().min(REQUEST_STATES)).collect();
            questions.push(SyncQuestion::States { positions: positions.clone() });
            open.push_back(positions);
        }
        if !open.is_empty() {
            self.phase = RoundPhase::States { differing, open, rest, next };
            return questions;
        }
        match next {
            Some(from) => self.ask_keys(differing, from),
            None => self.next_database(),
        }
    }

    fn ask_keys(&mut self, differing: Differing, from: u64) -> Vec<SyncQuestion> {
        let question =
            SyncQuestion::Keys { db: differing.db, slots: differing.slots.clone(), from };
        self.phase = RoundPhase::Keys { differing };
        vec![question]
    }

    fn next_database(&mut self) -> Vec<SyncQuestion> {
        let question = match self.databases.pop_front() {
            Some(db) => {
                self.phase = RoundPhase::Slots { db };
                SyncQuestion::Slots { db }
            }
            None => {
                self.phase = RoundPhase::Tombstones;
                SyncQuestion::Tombstones { from: 0 }
            }
        };
        vec![question]
    }
}
