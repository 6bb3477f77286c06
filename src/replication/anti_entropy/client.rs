//! The pulling side of an anti-entropy round. The node compares the digests of its databases with
//! those of a peer, and pulls what differs by `transfer`.

use super::transfer::Pull;
use crate::caller::Now;
use crate::settings::PageSize;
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
    page: PageSize,
    /// `None` until the digests of the databases have arrived.
    pull: Option<Box<Pull>>,
}

impl SyncClient {
    pub(super) fn new(round: u64, page: PageSize, now_ms: MonoMs) -> SyncClient {
        SyncClient {
            round,
            began_ms: now_ms,
            stepped_ms: now_ms,
            held: VersionVector::new(),
            pulls_all: false,
            has_differences: false,
            page,
            pull: None,
        }
    }

    pub(super) fn is_done(&self) -> bool {
        self.pull.as_ref().is_some_and(|pull| pull.is_done())
    }

    /// The number of keys and members that are done, and of all that are known so far.
    pub(super) fn progress(&self) -> (u64, u64) {
        self.pull.as_ref().map_or((0, 0), |pull| pull.progress())
    }

    /// Prepares to continue on new connections. Returns false if the round cannot.
    pub(super) fn suspend(&mut self) -> bool {
        let Some(pull) = &mut self.pull else { return false };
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
        match (&mut self.pull, reply) {
            (None, SyncReply::Roots { roots, holds }) => {
                self.held = holds;
                self.compare_roots(&roots, keyspace);
            }
            (Some(pull), SyncReply::Transfer { turn, what }) => {
                pull.answered((turn, what), large, keyspace, now.mono_ms).then_some(())?;
            }
            _ => return None,
        }
        Some(self.advance(keyspace, now))
    }

    fn compare_roots(&mut self, roots: &[(u16, u64)], keyspace: &Keyspace) {
        let differing =
            roots.iter().filter(|(db, root)| *root != 0 && keyspace.digests().root(*db) != *root);
        let mut databases: Vec<u16> = differing.map(|(db, _)| *db).collect();
        // O4: the tokens of ONCE come before the counts that they may show to be repeated.
        databases.sort_by_key(|db| *db != TOKENS);
        let had_any =
            keyspace.databases_in_use().iter().any(|db| keyspace.digests().root(*db) != 0);
        self.has_differences = !databases.is_empty();
        self.pulls_all = self.has_differences && !had_any;
        self.pull = Some(Box::new(Pull::new(databases.into_iter())));
    }

    /// Scans some of this node's own data if the round needs that, and returns the next questions.
    pub(super) fn advance(&mut self, keyspace: &Keyspace, now: Now) -> Vec<EncodedFrame> {
        let Some(pull) = &mut self.pull else { return Vec::new() };
        if pull.scan(keyspace, self.page, now) {
            self.stepped_ms = now.mono_ms;
        }
        let questions = pull.questions(keyspace, now.mono_ms);
        self.ask(questions)
    }

    pub(super) fn ask(&self, questions: Vec<SyncQuestion>) -> Vec<EncodedFrame> {
        let frame = |what| ControlMessage::Ask(SyncRequest { round: self.round, what }).to_frame();
        questions.into_iter().map(frame).collect()
    }
}
