//! The routers for linearizable keys of two nodes. The test controls the time and delivers the
//! envelopes.

use headcount_base::Name;
use headcount_paxos::envelope::Envelope;
use headcount_paxos::operation::{Operation, Reply, Request};
use headcount_paxos::router::{BatchId, BootstrapConfig, Effect, PeerId, Router, RouterIdentity};
use headcount_paxos::settings::{Now, PaxosSettings};
use headcount_paxos::{NodeId, Outcome, ProcessId};

const ASKING: PeerId = PeerId(1);
const VOTING: PeerId = PeerId(2);

/// A node without a vote, and the only voter.
struct Two {
    asking: Router,
    voting: Router,
    now_ms: u64,
    ended: Vec<Outcome>,
}

fn router(id: PeerId) -> Router {
    let address = |id: PeerId| Name::from_slice(format!("node{}", id.0).as_bytes());
    let process = ProcessId { node: NodeId(id.0.into()), start: 7 };
    let bootstrap_config = BootstrapConfig { voters: [address(VOTING)].into(), read: 1, write: 1 };
    let identity = RouterIdentity { process, address: address(id), rules: 1 };
    Router::new(identity, bootstrap_config, PaxosSettings::default(), 1)
}

impl Two {
    /// Creates two nodes that have already exchanged greetings.
    fn new() -> Two {
        let (asking, voting) = (router(ASKING), router(VOTING));
        let mut two = Two { asking, voting, now_ms: 1000, ended: Vec::new() };
        for _ in 0..100 {
            two.now_ms += 5;
            two.asking.tick(two.now());
            let to_voter = two.take(ASKING);
            two.voting.tick(two.now());
            to_voter.into_iter().for_each(|envelope| two.deliver(VOTING, envelope));
            let answers = two.take(VOTING);
            answers.into_iter().for_each(|envelope| two.deliver(ASKING, envelope));
        }
        two
    }

    fn now(&self) -> Now {
        Now { unix_ms: self.now_ms, elapsed_ms: self.now_ms, elapsed_us: self.now_ms * 1000 }
    }

    fn router(&mut self, id: PeerId) -> &mut Router {
        if id == ASKING { &mut self.asking } else { &mut self.voting }
    }

    fn deliver(&mut self, to: PeerId, envelope: Envelope) {
        let (from, now) = (if to == ASKING { VOTING } else { ASKING }, self.now());
        self.router(to).handle(from, envelope, now);
    }

    /// Confirms every record as persisted, and returns the envelopes to send.
    fn take(&mut self, id: PeerId) -> Vec<Envelope> {
        let (now, mut envelopes) = (self.now(), Vec::new());
        loop {
            self.router(id).flush(now);
            let effects = self.router(id).take_effects();
            if effects.is_empty() {
                return envelopes;
            }
            for effect in effects {
                match effect {
                    Effect::Send { envelope, .. } => envelopes.push(envelope),
                    Effect::Persist { position, .. } => self.router(id).persisted(position, now),
                    Effect::Reply { outcomes, .. } => self.ended.extend(outcomes),
                }
            }
        }
    }

    /// Submits an increment and has the voter execute it. Returns the envelopes with the answer,
    /// which are not delivered yet.
    fn increment(&mut self) -> Vec<Envelope> {
        let request = Request { operation: Operation::Add { by: 1 }, token: None };
        let (requests, now) = (vec![(Name::from_slice(b"exact:a"), request)], self.now());
        self.asking.submit(BatchId(1), requests, self.now_ms + 5000, now);
        let forwarded = self.take(ASKING);
        assert!(matches!(forwarded[..], [Envelope::Forward { .. }]), "{forwarded:?}");
        forwarded.into_iter().for_each(|envelope| self.deliver(VOTING, envelope));
        self.take(VOTING)
    }
}

#[test]
fn who_stood_still_itself_takes_nobody_for_dead() {
    let mut two = Two::new();
    let answers = two.increment();
    two.now_ms += 3000;
    two.asking.tick(two.now());
    assert!(two.take(ASKING).iter().all(|envelope| matches!(envelope, Envelope::Hello(_))));
    assert_eq!(two.ended, []);
    answers.into_iter().for_each(|envelope| two.deliver(ASKING, envelope));
    two.take(ASKING);
    assert_eq!(two.ended, [Outcome::Done(Reply::Integer(1))]);
}

#[test]
fn nobody_knows_what_a_silent_node_has_done() {
    let mut two = Two::new();
    drop(two.increment());
    for _ in 0..200 {
        two.now_ms += 5;
        two.asking.tick(two.now());
        two.take(ASKING);
    }
    assert_eq!(two.ended, [Outcome::Unknown]);
}

/// Requests that waited for the first configuration were submitted at different times, and each
/// keeps its own deadline.
#[test]
fn what_is_forwarded_together_keeps_its_deadlines() {
    let mut two =
        Two { asking: router(ASKING), voting: router(VOTING), now_ms: 1000, ended: Vec::new() };
    let request = || Request { operation: Operation::Add { by: 1 }, token: None };
    for (run, patience_ms) in [(1, 800), (2, 5000)] {
        let (requests, now) = (vec![(Name::from_slice(b"exact:a"), request())], two.now());
        two.asking.submit(BatchId(run), requests, two.now_ms + patience_ms, now);
    }
    let mut patience_ms = Vec::new();
    while patience_ms.is_empty() && two.now_ms < 1500 {
        two.now_ms += 5;
        two.voting.tick(two.now());
        let envelopes = two.take(VOTING);
        envelopes.into_iter().for_each(|envelope| two.deliver(ASKING, envelope));
        two.asking.tick(two.now());
        patience_ms.extend(two.take(ASKING).into_iter().filter_map(|envelope| match envelope {
            Envelope::Forward { patience_ms, .. } => Some(patience_ms),
            _ => None,
        }));
    }
    assert!(matches!(patience_ms[..], [one, other] if other - one == 4200), "{patience_ms:?}");
}
