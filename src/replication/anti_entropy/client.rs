//! The pulling side of an anti-entropy round. The node compares the digests of its databases with
//! those of a peer, and pulls what differs: by `transfer`, or from earlier releases by `listing`.

use super::listing::Listing;
use super::transfer::Pull;
use crate::caller::Now;
use crate::settings::PageSize;
use crate::wire::batch::AnswerKind;
use crate::wire::message::{ControlMessage, SyncQuestion, SyncReply, SyncRequest};
use crate::wire::transfer::LargeCollection;
use crate::wire::{EncodedFrame, VersionVector};
use headcount_base::MonoMs;
use headcount_store::{Keyspace, TOKENS};
use std::collections::BTreeSet;

/// An anti-entropy round, on the node that pulls.
#[derive(Debug)]
pub(super) struct SyncClient {
    pub(super) round: u64,
    pub(super) began_ms: MonoMs,
    /// When the round last made progress, or the peer sent something that the answer has to follow.
    pub(super) stepped_ms: MonoMs,
    /// What the peer held when the round began. This node holds it when the round ends.
    pub(super) held: VersionVector,
    /// Whether this node had no keys and the peer had some when the round began.
    pub(super) pulls_all: bool,
    /// Whether the digests have differed.
    pub(super) has_differences: bool,
    /// `None` if the peer knows no transfers.
    pub(super) page: Option<PageSize>,
    method: Method,
}

#[derive(Debug)]
enum Method {
    /// The digests of the databases have not arrived yet.
    Undecided,
    Transfers(Box<Pull>),
    Listing(Listing),
}

impl SyncClient {
    pub(super) fn new(round: u64, page: Option<PageSize>, now_ms: MonoMs) -> SyncClient {
        SyncClient {
            round,
            began_ms: now_ms,
            stepped_ms: now_ms,
            held: VersionVector::new(),
            pulls_all: false,
            has_differences: false,
            page,
            method: Method::Undecided,
        }
    }

    pub(super) fn is_done(&self) -> bool {
        match &self.method {
            Method::Undecided => false,
            Method::Transfers(pull) => pull.is_done(),
            Method::Listing(listing) => listing.is_done(),
        }
    }

    /// The number of keys and members that are done, and of all that are known so far.
    pub(super) fn progress(&self) -> (u64, u64) {
        if let Method::Transfers(pull) = &self.method { pull.progress() } else { (0, 0) }
    }

    /// Prepares to continue on new connections. Returns false if the round cannot.
    pub(super) fn suspend(&mut self) -> bool {
        let Method::Transfers(pull) = &mut self.method else { return false };
        pull.ask_again();
        true
    }

    /// Handles a reply, and returns the next questions; `None` if the round cannot go on. `large`
    /// are the collections that still have to be compared.
    pub(super) fn answered(
        &mut self,
        reply: SyncReply,
        large: &mut BTreeSet<LargeCollection>,
        keyspace: &Keyspace,
        now: Now,
    ) -> Option<Vec<EncodedFrame>> {
        self.stepped_ms = now.mono_ms;
        let questions = match (&mut self.method, reply) {
            (Method::Undecided, SyncReply::Roots { roots, holds }) => {
                self.held = holds;
                self.compare_roots(&roots, keyspace)
            }
            (Method::Transfers(pull), SyncReply::Transfer { turn, what }) => {
                pull.answered((turn, what), large, keyspace, now.mono_ms).then(Vec::new)?
            }
            (Method::Listing(listing), reply) => listing.answered(reply, keyspace),
            _ => return None,
        };
        Some([self.ask(questions), self.advance(keyspace, now)].concat())
    }

    fn compare_roots(&mut self, roots: &[(u16, u64)], keyspace: &Keyspace) -> Vec<SyncQuestion> {
        let differing =
            roots.iter().filter(|(db, root)| *root != 0 && keyspace.digests().root(*db) != *root);
        let mut databases: Vec<u16> = differing.map(|(db, _)| *db).collect();
        // O4: the tokens of ONCE come before the counts that they may show to be repeated.
        databases.sort_by_key(|db| *db != TOKENS);
        let had_any =
            keyspace.databases_in_use().iter().any(|db| keyspace.digests().root(*db) != 0);
        self.has_differences = !databases.is_empty();
        self.pulls_all = self.has_differences && !had_any;
        if self.page.is_some() {
            self.method = Method::Transfers(Box::new(Pull::new(databases.into_iter())));
            return Vec::new();
        }
        let (listing, questions) = Listing::begin(databases);
        self.method = Method::Listing(listing);
        questions
    }

    /// Records that the states of an answer are merged, and returns the next questions.
    pub(super) fn merged(&mut self, of: AnswerKind, now: Now) -> Vec<EncodedFrame> {
        self.stepped_ms = now.mono_ms;
        let questions = match (&mut self.method, of) {
            (Method::Listing(it), AnswerKind::Page { answered }) => it.states_merged(answered),
            (Method::Listing(it), AnswerKind::Tombstones { next }) => it.tombstones_merged(next),
            _ => Vec::new(),
        };
        self.ask(questions)
    }

    /// Scans some of this node's own data if the round needs that, and returns the next questions.
    pub(super) fn advance(&mut self, keyspace: &Keyspace, now: Now) -> Vec<EncodedFrame> {
        let (has_scanned, questions) = match (&mut self.method, self.page) {
            (Method::Transfers(pull), Some(page)) => {
                (pull.scan(keyspace, page, now), pull.questions(keyspace, now.mono_ms))
            }
            (Method::Listing(it), _) => (it.is_walking(), it.advance(keyspace, now.wall_ms)),
            _ => (false, Vec::new()),
        };
        if has_scanned {
            self.stepped_ms = now.mono_ms;
        }
        self.ask(questions)
    }

    pub(super) fn ask(&self, questions: Vec<SyncQuestion>) -> Vec<EncodedFrame> {
        let frame = |what| ControlMessage::Ask(SyncRequest { round: self.round, what }).to_frame();
        questions.into_iter().map(frame).collect()
    }
}
