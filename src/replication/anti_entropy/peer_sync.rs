//! Anti-entropy with one peer: the round in which this node pulls from the peer, the peer's
//! questions in its own round, and single keys that this node has to pull whole.

use super::client::SyncClient;
use super::server::SyncServer;
use crate::caller::Now;
use crate::settings::PageSize;
use crate::wire::batch::{AnswerKind, StatesHead};
use crate::wire::message::{ControlMessage, SyncQuestion, SyncReply, SyncRequest, SyncResponse};
use crate::wire::transfer::LargeCollection;
use crate::wire::{EncodedFrame, VersionVector, vector};
use headcount_base::{MonoMs, Replica};
use headcount_store::Keyspace;
use std::collections::BTreeSet;

/// A round is given up if the peer still sends other frames this long after the last step. A silent
/// peer does not count: either it has not read the question yet, or its connection will be closed.
/// The time is long, because a question may wait behind a large frame or for stale digests.
const STALLED_MS: u64 = 30_000;
/// How long both nodes remember a round that a broken connection has interrupted.
const SUSPENDED_MS: u64 = 120_000;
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
    /// When the peer last asked anything.
    asked_ms: MonoMs,
    /// A round that continues when the peer is connected again.
    suspended: Option<SyncClient>,
    /// Whether a round was requested that has not begun.
    is_requested: bool,
    /// Whether the round in progress, or the suspended one, was requested.
    was_requested: bool,
    /// Whether this node has compared itself with the peer's incarnation, in any boot. From then
    /// on, the version vectors show what it lacks.
    is_acquainted: bool,
    /// The batches of the peer that this node lacks, and that will not be sent.
    missing: VersionVector,
    /// The large collections whose members have to be compared.
    large: BTreeSet<LargeCollection>,
    /// When a round last began or ended.
    last_round_ms: MonoMs,
    /// When the last completed round began.
    compared_ms: Option<MonoMs>,
    /// What the peer held in the last completed round, as far as that did not raise this node's own
    /// `holds`.
    pulled_upto: VersionVector,
    /// Keys whose delta had a causal gap, so that they have to be pulled whole.
    gap_keys: BTreeSet<NamedKey>,
    /// The keys in the open request by name, in the order of the request; empty if none is open.
    requested: Vec<NamedKey>,
    /// The peer's batch up to which this node lacks only the keys that are queued or requested.
    incomplete: Option<(Replica, u64)>,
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
    pub(crate) fn compared_ms(&self) -> Option<MonoMs> {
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
        self.is_requested = true;
    }

    /// Records that some batches of the peer up to `seq` are missing, and will not be sent.
    pub(crate) fn note_gap(&mut self, batch_log: Replica, seq: u64) {
        vector::raise(&mut self.missing, batch_log, seq);
    }

    /// Records that this node `holds` these batches. A round with any peer may have closed a gap.
    pub(crate) fn note_held(&mut self, holds: &VersionVector) {
        if !self.missing.is_empty() {
            self.missing = vector::beyond(&self.missing, holds);
        }
    }

    /// Whether a round was requested, or waits to be continued.
    pub(crate) fn is_urgent(&self) -> bool {
        self.is_requested || self.is_suspended()
    }

    pub(crate) fn is_requested(&self) -> bool {
        self.is_requested
    }

    /// How many items the suspended round has done, and when it last advanced (monotonic ms).
    pub(crate) fn suspension(&self) -> Option<(u64, MonoMs)> {
        self.suspended.as_ref().map(|client| (client.progress().0, client.stepped_ms))
    }

    pub(crate) fn is_suspended(&self) -> bool {
        self.suspended.is_some()
    }

    /// Whether this node is known to lack something of the peer that only a round brings.
    pub(crate) fn has_gap(&self) -> bool {
        !self.missing.is_empty() || !self.large.is_empty()
    }

    /// Whether this node has compared itself with the peer's incarnation, in any boot.
    pub(crate) fn is_acquainted(&self) -> bool {
        self.is_acquainted
    }

    pub(crate) fn set_acquainted(&mut self, is_acquainted: bool) {
        self.is_acquainted = is_acquainted;
    }

    /// How far a round that has found differences has come: the number of keys and members that are
    /// done, and of all that are known so far.
    pub(crate) fn progress(&self) -> Option<(u64, u64)> {
        let client = self.client.as_ref().or(self.suspended.as_ref());
        client.filter(|client| client.has_differences).map(SyncClient::progress)
    }

    /// When a round last began or ended (monotonic ms); 0 if there was none.
    pub(crate) fn last_round_ms(&self) -> MonoMs {
        self.last_round_ms
    }

    /// Begins a round with this number, and returns the first questions. `holds` is what this node
    /// has of each batch log.
    pub(crate) fn begin_round(
        &mut self,
        round: u64,
        holds: VersionVector,
        page: PageSize,
        now: Now,
    ) -> Vec<EncodedFrame> {
        (self.was_requested, self.last_round_ms) =
            (std::mem::take(&mut self.is_requested), now.mono_ms);
        // Further keys with gaps may be large, too. If they have the same members on both nodes,
        // the round would pass them over, and they would take another one.
        let named = (!self.large.is_empty()).then(|| self.request_by_name()).flatten();
        let client = self.client.insert(SyncClient::new(round, page, now.mono_ms));
        named.into_iter().chain(client.ask(vec![SyncQuestion::Roots { holds }])).collect()
    }

    /// Continues the suspended round. Its next step asks the open questions again.
    pub(crate) fn resume_round(&mut self, now: Now) {
        self.client = self.suspended.take();
        self.extend_wait(now);
    }

    /// Takes those steps of the round that need no answer, and returns the next questions.
    pub(crate) fn advance(&mut self, keyspace: &Keyspace, now: Now) -> Vec<EncodedFrame> {
        self.client.as_mut().map_or_else(Vec::new, |client| client.advance(keyspace, now))
    }

    /// Handles an answer without states, and returns the next questions.
    pub(crate) fn answered(
        &mut self,
        answer: SyncResponse,
        keyspace: &Keyspace,
        now: Now,
    ) -> Vec<EncodedFrame> {
        let questions = match (answer.what, &mut self.client) {
            (SyncReply::Large(large), _) => {
                self.incomplete = None;
                self.large.extend(large);
                return Vec::new();
            }
            (reply, Some(client)) if client.round == answer.round => {
                client.answered(reply, &mut self.large, keyspace, now)
            }
            _ => return Vec::new(),
        };
        if questions.is_none() {
            self.abandon_round();
        }
        questions.unwrap_or_default()
    }

    /// Records that a batch is merged. `is_first_gap` says that only its causal gaps keep this node
    /// from holding it. The batches that directly follow such a batch may have further gaps.
    pub(crate) fn note_batch(&mut self, (batch_log, seq): (Replica, u64), is_first_gap: bool) {
        if is_first_gap || self.incomplete.is_some_and(|it| it == (batch_log, seq.wrapping_sub(1)))
        {
            self.incomplete = Some((batch_log, seq));
        }
    }

    /// Returns the last of those batches once the requests by name have closed all gaps. Waiting
    /// for the round would hold up a primary's replies for several round trips.
    pub(crate) fn take_completed(&mut self) -> Option<(Replica, u64)> {
        if self.is_fetching() { None } else { self.incomplete.take() }
    }

    /// Records that the states of an answer are merged.
    pub(crate) fn merged(&mut self, head: &StatesHead, now: Now) {
        if let AnswerKind::Named { answered } = head.of {
            self.end_request(answered);
        }
        let client = self.client.as_mut().filter(|client| client.round == head.round);
        client.into_iter().for_each(|client| client.stepped_ms = now.mono_ms);
    }

    /// Ends the round if it is complete.
    pub(crate) fn finish_round(&mut self, now: Now) -> Option<FinishedRound> {
        let client = self.client.take_if(|client| client.is_done())?;
        (self.compared_ms, self.last_round_ms) = (Some(client.began_ms), now.mono_ms);
        (self.is_acquainted, self.was_requested) = (true, false);
        Some(FinishedRound { held: client.held, pulled_all: client.pulls_all })
    }

    /// Ends the round in progress or the suspended one. Whatever had made it due does so again.
    pub(crate) fn abandon_round(&mut self) {
        (self.client, self.suspended) = (None, None);
        self.is_requested |= std::mem::take(&mut self.was_requested);
    }

    /// Restarts the round's timeout, because the peer is sending other frames that its answer has
    /// to follow.
    pub(crate) fn extend_wait(&mut self, now: Now) {
        self.client.iter_mut().for_each(|client| client.stepped_ms = now.mono_ms);
    }

    /// Gives up a stalled round, and returns false if there is none. `heard_ms` is when the peer
    /// was last heard. Time before `woke_ms`, when this node itself was stalled, does not count.
    pub(crate) fn give_up_if_stalled(&mut self, heard_ms: Option<MonoMs>, woke_ms: MonoMs) -> bool {
        let is_stalled = self.client.as_ref().zip(heard_ms).is_some_and(|(client, heard_ms)| {
            heard_ms >= client.stepped_ms.max(woke_ms) + STALLED_MS
        });
        if is_stalled {
            self.abandon_round();
        }
        is_stalled
    }

    /// Frees the memory of rounds that have been interrupted for long.
    pub(crate) fn discard_unused(&mut self, is_up: bool, now: Now) {
        let is_old = |at_ms: MonoMs| now.mono_ms >= at_ms + SUSPENDED_MS;
        if self.suspended.as_ref().is_some_and(|client| is_old(client.stepped_ms)) {
            self.abandon_round();
        }
        // A connected peer may still be waiting for an answer behind a long backlog.
        if is_old(self.asked_ms + if is_up { 4 * SUSPENDED_MS } else { 0 }) {
            self.server = SyncServer::default();
        }
    }

    /// Suspends the round and abandons the open request by name, because a connection has closed.
    pub(crate) fn interrupt(&mut self) {
        match self.client.as_mut().map(SyncClient::suspend) {
            Some(true) => self.suspended = self.client.take(),
            Some(false) => self.abandon_round(),
            None => {}
        }
        self.server.note_lost();
        self.end_request(0);
    }

    /// Queues keys whose whole states are to be pulled from the peer.
    pub(crate) fn fetch(&mut self, keys: impl Iterator<Item = NamedKey>) {
        self.gap_keys.extend(keys);
    }

    /// Whether the whole state of any key is still queued or requested.
    pub(crate) fn is_fetching(&self) -> bool {
        !self.gap_keys.is_empty() || !self.requested.is_empty() || !self.large.is_empty()
    }

    /// Replaces what was to be pulled from the peer's earlier boot, which it may have lost, by a
    /// round.
    pub(crate) fn note_restart(&mut self) {
        self.is_requested |= self.has_gap() || self.is_fetching();
        self.incomplete = None;
        self.gap_keys.clear();
        self.missing.clear();
        self.large.clear();
        self.server = SyncServer::default();
    }

    /// Records that whole states of these keys have arrived, which closes their causal gaps. The
    /// keys of an incomplete batch stay queued, because the states may be older than that batch.
    pub(crate) fn pulled<'a>(&mut self, keys: impl Iterator<Item = (u16, &'a [u8])>) {
        if !self.gap_keys.is_empty() && self.incomplete.is_none() {
            keys.for_each(|(db, name)| {
                self.gap_keys.remove(&(db, name.to_vec()));
            });
        }
    }

    /// Requests the whole states of the next queued keys, up to a limit. Returns `None` if there
    /// are none, a request is open, or a round is under way that may bring them anyway. The keys of
    /// an incomplete batch wait for no round.
    pub(crate) fn request_gap_keys(&mut self) -> Option<EncodedFrame> {
        let awaits_round = self.is_pulling() || self.is_suspended() || !self.large.is_empty();
        if awaits_round && self.incomplete.is_none() { None } else { self.request_by_name() }
    }

    fn request_by_name(&mut self) -> Option<EncodedFrame> {
        if !self.requested.is_empty() || self.gap_keys.is_empty() {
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

    pub(crate) fn note_asked(&mut self, now: Now) {
        self.asked_ms = now.mono_ms;
    }

    /// The side that answers the peer's questions.
    pub(crate) fn server(&mut self) -> &mut SyncServer {
        &mut self.server
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use headcount_base::UnixMs;

    #[test]
    fn keys_that_a_round_brings_are_not_requested_by_name() {
        let (mut sync, now) = (PeerSync::default(), Now::new(UnixMs::new(1), MonoMs::new(1)));
        let gap_keys = [b"one", b"two"].map(|name| (0, name.to_vec()));
        sync.begin_round(1, VersionVector::new(), PageSize::USUAL, now);
        sync.fetch(gap_keys.iter().cloned());
        assert!(sync.request_gap_keys().is_none(), "the round may bring them");
        sync.pulled([(0, &b"one"[..])].into_iter());
        sync.interrupt();
        assert!(sync.request_gap_keys().is_some());
        assert_eq!(sync.requested, gap_keys[1..]);
    }
}
