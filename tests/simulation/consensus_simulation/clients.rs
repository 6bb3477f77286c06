//! Clients that send operations, retry those with tokens, and record what they saw.

use crate::consensus_simulation::history::{End, Event};
use crate::consensus_simulation::node::Ticket;
use crate::consensus_simulation::plan::{Asked, NodeIndex};
use headcount_base::Name;
use headcount_paxos::Outcome;
use headcount_paxos::operation::Request;
use headcount_paxos::tokens::Token;
use std::collections::BTreeMap;

/// Names of the keys. The first is only incremented by one; the last is in another range.
pub const KEYS: [&str; 4] = ["{x}a", "{x}b", "{x}c", "{y}d"];

/// An attempt of a client's operation.
#[derive(Clone, Debug)]
pub struct Attempt {
    pub asked: Asked,
    event: usize,
    token: u64,
    /// Whether this is the first attempt. Of earlier ones the outcome is unknown.
    is_first: bool,
}

#[derive(Default)]
pub struct Clients {
    pub histories: [Vec<Event>; KEYS.len()],
    waiting: BTreeMap<(NodeIndex, Ticket), Vec<Attempt>>,
    last: u64,
    /// Attempts that are to be repeated.
    pub again: Vec<Attempt>,
    pub unknown: usize,
    pub refused: usize,
}

impl Clients {
    /// Records operations that are sent for the first time.
    pub fn begin(&mut self, asked: Vec<Asked>, now_ms: u64) -> Vec<Attempt> {
        let begin = |asked: Asked| {
            let operation = asked.operation.clone();
            let history = &mut self.histories[asked.key];
            let expires_at_ms = asked.lives_ms.map(|lives_ms| now_ms + lives_ms);
            history.push(Event { operation, asked_ms: now_ms, expires_at_ms, end: End::Unknown });
            self.last += 1;
            Attempt { event: history.len() - 1, token: self.last, is_first: true, asked }
        };
        asked.into_iter().map(begin).collect()
    }

    /// Registers attempts that are sent to a node. Returns their number and the requests.
    pub fn ask(
        &mut self,
        node: NodeIndex,
        stays: bool,
        attempts: Vec<Attempt>,
    ) -> (u64, Vec<(Name, Request)>) {
        self.last += 1;
        let ticket = if stays { Ticket::Forwarded(self.last) } else { Ticket::Batch(self.last) };
        let requests = attempts.iter().map(Attempt::request).collect();
        self.waiting.insert((node, ticket), attempts);
        (self.last, requests)
    }

    /// Ends all attempts at a node on which no process runs any more. Their outcome is unknown.
    pub fn lose(&mut self, node: NodeIndex) {
        let lost: Vec<Ticket> =
            self.waiting.keys().filter(|(at, _)| *at == node).map(|(_, ticket)| *ticket).collect();
        for ticket in lost {
            for attempt in self.waiting.remove(&(node, ticket)).unwrap_or_default() {
                self.ended(attempt, Outcome::Unknown, 0);
            }
        }
    }

    pub fn replied(
        &mut self,
        node: NodeIndex,
        ticket: Ticket,
        outcomes: Vec<Outcome>,
        now_ms: u64,
    ) {
        let Some(attempts) = self.waiting.remove(&(node, ticket)) else { return };
        assert_eq!(attempts.len(), outcomes.len(), "each operation has its outcome");
        for (attempt, outcome) in attempts.into_iter().zip(outcomes) {
            self.ended(attempt, outcome, now_ms);
        }
    }

    fn ended(&mut self, attempt: Attempt, outcome: Outcome, at_ms: u64) {
        let end = match outcome {
            Outcome::Done(reply) => End::Answered { at_ms, reply },
            Outcome::NoQuorum if attempt.is_first => End::Refused,
            Outcome::NoQuorum | Outcome::Unknown => End::Unknown,
        };
        self.refused += usize::from(end == End::Refused);
        if end == End::Unknown {
            self.unknown += 1;
            if attempt.asked.has_token {
                self.again.push(Attempt { is_first: false, ..attempt.clone() });
            }
        }
        self.histories[attempt.asked.key][attempt.event].end = end;
    }

    pub fn are_waiting(&self) -> bool {
        !self.waiting.is_empty() || !self.again.is_empty()
    }
}

impl Attempt {
    fn request(&self) -> (Name, Request) {
        let name = self.token.to_le_bytes();
        let token = self.asked.has_token.then(|| Token { name: name[..].into(), command_hash: 1 });
        let operation = self.asked.operation.clone();
        (Name::from_slice(KEYS[self.asked.key].as_bytes()), Request { operation, token })
    }
}
