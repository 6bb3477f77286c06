//! Anti-entropy with one peer: the round in which this node pulls from the peer, the peer's
//! questions in its own round, and single keys that this node has to pull whole.

use super::client::SyncClient;
use super::server::SyncServer;
use crate::caller::Now;
use crate::wire::batch::{AnswerKind, StatesHead};
use crate::wire::message::{ControlMessage, SyncQuestion, SyncRequest, SyncResponse};
use crate::wire::{EncodedFrame, VersionVector};
use headcount_store::Keyspace;
use std::collections::BTreeSet;

/// A round is given up if the peer still sends other frames this long after the last step, because
/// the answer would have come before them. A silent peer does not count: either it has not read the
/// question yet, or its connection will be closed.
const STALLED_MS: u64 = 2_000;
/// Maximum number of keys that are requested by name at a time.
const NAMED_MAX: usize = 256;
/// Approximate maximum size of the names in one request, in bytes.
const NAMED_BYTES: usize = 1 << 20;

/// A database, and the name of a key in it.
type NamedKey = (u16, Vec<u8>);

/// The state of anti-entropy with one peer.
#[derive(Debug, Default)]
pub(crate) struct PeerSync {
    /// The round in which this node pulls from the peer, if one is in progress.
    client: Option<SyncClient>,
    /// What this node remembers of the peer's round.
    server: SyncServer,
    /// Whether a round is due.
    is_due: bool,
    /// When a round last began or ended (monotonic ms).
    last_round_ms: u64,
    /// When the last completed round began (monotonic ms).
    compared_ms: Option<u64>,
    /// What the peer held in the last completed round, as far as that did not raise this node's own
    /// `holds`.
    pulled_upto: VersionVector,
    /// Keys whose delta had a causal gap, so that they have to be pulled whole.
    gap_keys: BTreeSet<NamedKey>,
    /// The keys in the open request by name, in the order of the request; empty if none is open.
    requested: Vec<NamedKey>,
}

/// A round that has ended. This node now holds what the peer held when the round began.
#[derive(Debug)]
pub(crate) struct FinishedRound {
    pub(crate) held: VersionVector,
    /// Whether the round has pulled the whole state.
    pub(crate) pulled_all: bool,
}

impl PeerSync {
    /// Whether a round is in progress in which this node pulls from the peer.
    pub(crate) fn is_pulling(&self) -> bool {
        self.client.is_some()
    }

    /// When the last completed round began (monotonic ms).
    pub(crate) fn compared_ms(&self) -> Option<u64> {
        self.compared_ms
    }

    /// What the peer held in the last completed round, beyond what this node held after it.
    pub(crate) fn pulled_upto(&self) -> &VersionVector {
        &self.pulled_upto
    }

    pub(crate) fn set_pulled_upto(&mut self, held: VersionVector) {
        self.pulled_upto = held;
    }

    /// Makes a round due at once, because something is missing.
    pub(crate) fn request_round(&mut self) {
        self.is_due = true;
    }

    /// Records that batches of the peer are missing and will not be sent. This requests a round,
    /// unless one is in progress that may bring them.
    pub(crate) fn note_gap(&mut self) {
        self.is_due |= !self.is_pulling();
    }

    /// Whether a round is due.
    pub(crate) fn is_due(&self) -> bool {
        self.is_due
    }

    /// When a round last began or ended (monotonic ms); 0 if there was none.
    pub(crate) fn last_round_ms(&self) -> u64 {
        self.last_round_ms
    }

    /// Begins a round with this number, and returns the first question. `holds` is what this node
    /// has of each batch log.
    pub(crate) fn begin_round(
        &mut self,
        round: u64,
        holds: VersionVector,
        now: Now,
    ) -> EncodedFrame {
        let (client, question) = SyncClient::begin(round, holds, now.mono_ms);
        self.client = Some(client);
        (self.is_due, self.last_round_ms) = (false, now.mono_ms);
        question
    }

    /// Takes those steps of the round that need no answer, and returns the next questions.
    pub(crate) fn advance(&mut self, keyspace: &Keyspace, now: Now) -> Vec<EncodedFrame> {
        let client = self.client.as_mut();
        client.map_or_else(Vec::new, |client| client.advance(keyspace, now.wall_ms, now.mono_ms))
    }

    /// Handles an answer without states, and returns the next questions.
    pub(crate) fn answered(
        &mut self,
        answer: SyncResponse,
        keyspace: &Keyspace,
        now: Now,
    ) -> Vec<EncodedFrame> {
        let client = self.client_of(answer.round);
        client.map_or_else(Vec::new, |client| client.answered(answer.what, keyspace, now.mono_ms))
    }

    /// Records that the states of an answer are merged, and returns the next questions.
    pub(crate) fn merged(&mut self, head: &StatesHead, now: Now) -> Vec<EncodedFrame> {
        if let AnswerKind::Named { answered } = head.of {
            self.end_request(answered);
            return Vec::new();
        }
        let Some(client) = self.client_of(head.round) else { return Vec::new() };
        match head.of {
            AnswerKind::Page { answered } => client.states_merged(answered, now.mono_ms),
            AnswerKind::Tombstones { next } => client.tombstones_merged(next, now.mono_ms),
            AnswerKind::Named { .. } => Vec::new(),
        }
    }

    /// Ends the round if it is complete.
    pub(crate) fn finish_round(&mut self, now: Now) -> Option<FinishedRound> {
        let client = self.client.take_if(|client| client.finished().is_some())?;
        self.compared_ms = Some(client.began_ms());
        self.last_round_ms = now.mono_ms;
        let held = client.finished().cloned().unwrap_or_default();
        Some(FinishedRound { held, pulled_all: client.pulls_all() })
    }

    fn client_of(&mut self, round: u64) -> Option<&mut SyncClient> {
        self.client.as_mut().filter(|client| client.round() == round)
    }

    /// Restarts the round's timeout, because the peer is sending other frames that its answer has
    /// to follow.
    pub(crate) fn extend_wait(&mut self, now: Now) {
        self.client.iter_mut().for_each(|client| client.extend_wait(now.mono_ms));
    }

    /// Gives up a stalled round, and returns false if there is none. `heard_ms` is when the peer
    /// was last heard. Time before `woke_ms`, when this node itself was stalled, does not count.
    pub(crate) fn give_up_if_stalled(&mut self, heard_ms: Option<u64>, woke_ms: u64) -> bool {
        let is_stalled = |client: &mut SyncClient| {
            let waits_since_ms = client.stepped_ms().max(woke_ms);
            heard_ms.is_some_and(|heard_ms| heard_ms >= waits_since_ms + STALLED_MS)
        };
        let is_given_up = self.client.take_if(is_stalled).is_some();
        self.is_due |= is_given_up;
        is_given_up
    }

    /// Abandons the round and the open request by name, because a connection has closed.
    pub(crate) fn interrupt(&mut self) {
        self.client = None;
        self.end_request(0);
    }

    /// Records that a batch of the peer is merged. `gap_keys` had causal gaps and have to be pulled
    /// whole. `is_missing` means that this node now lacks something of the peer's batch log.
    pub(crate) fn batch_merged(&mut self, gap_keys: Vec<NamedKey>, is_missing: bool, now: Now) {
        self.gap_keys.extend(gap_keys);
        self.is_due |= is_missing;
        // The answer that the round waits for comes after this batch.
        self.extend_wait(now);
    }

    /// Queues keys whose whole states are to be pulled from the peer.
    pub(crate) fn fetch(&mut self, keys: impl Iterator<Item = NamedKey>) {
        self.gap_keys.extend(keys);
    }

    /// Whether the whole state of any key is still queued or requested.
    pub(crate) fn is_fetching(&self) -> bool {
        !self.gap_keys.is_empty() || !self.requested.is_empty()
    }

    /// Discards the keys that are queued to be pulled whole.
    pub(crate) fn clear_gap_keys(&mut self) {
        self.gap_keys.clear();
    }

    /// Records that whole states of these keys have arrived, which closes their causal gaps.
    pub(crate) fn pulled<'a>(&mut self, keys: impl Iterator<Item = (u16, &'a [u8])>) {
        if !self.gap_keys.is_empty() {
            keys.for_each(|(db, name)| {
                self.gap_keys.remove(&(db, name.to_vec()));
            });
        }
    }

    /// Requests the whole states of the next queued keys, up to a limit. Returns `None` if there
    /// are none, a request is open, or a round is in progress, which may bring them anyway.
    pub(crate) fn request_gap_keys(&mut self) -> Option<EncodedFrame> {
        if !self.requested.is_empty() || self.gap_keys.is_empty() || self.is_pulling() {
            return None;
        }
        let mut bytes = 0;
        while bytes < NAMED_BYTES && self.requested.len() < NAMED_MAX {
            let Some(key) = self.gap_keys.pop_first() else { break };
            bytes += key.1.len();
            self.requested.push(key);
        }
        let what = SyncQuestion::Named { keys: self.requested.clone() };
        Some(ControlMessage::Ask(SyncRequest { round: 0, what }).to_frame())
    }

    /// Ends the open request by name. The first `answered` of its keys have arrived; the others are
    /// requested again.
    fn end_request(&mut self, answered: u32) {
        self.gap_keys.extend(self.requested.drain(..).skip(answered as usize));
    }

    /// The side that answers the peer's questions.
    pub(crate) fn server(&mut self) -> &mut SyncServer {
        &mut self.server
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_that_a_round_brings_are_not_requested_by_name() {
        let (mut sync, now) = (PeerSync::default(), Now::new(1, 1));
        let gap_keys = [b"one", b"two"].map(|name| (0, name.to_vec()));
        sync.begin_round(1, VersionVector::new(), now);
        sync.batch_merged(gap_keys.to_vec(), true, now);
        assert!(sync.request_gap_keys().is_none(), "the round may bring them");
        sync.pulled([(0, &b"one"[..])].into_iter());
        sync.interrupt();
        assert!(sync.request_gap_keys().is_some());
        assert_eq!(sync.requested, gap_keys[1..]);
    }
}
