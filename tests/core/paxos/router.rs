//! The routers for linearizable keys of two nodes. The test controls the time and delivers the
//! envelopes.

use headcount_base::Name;
use headcount_paxos::change::ChangeError;
use headcount_paxos::envelope::Envelope;
use headcount_paxos::operation::{Operation, Reply, Request};
use headcount_paxos::router::{
    BatchId, BootstrapConfig, Effect, MembershipChange, MembershipChangeError, PeerId, Router,
    RouterIdentity,
};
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

fn address(id: PeerId) -> Name {
    Name::from_slice(format!("node{}", id.0).as_bytes())
}

fn router(id: PeerId) -> Router {
    let process = ProcessId { node: NodeId(id.0.into()), start: 7 };
    let bootstrap_config = BootstrapConfig { voters: [address(VOTING)].into(), read: 1, write: 1 };
    let identity = RouterIdentity { process, address: address(id), rules: 1 };
    Router::new(identity, bootstrap_config, PaxosSettings::default(), 1)
}

impl Two {
    /// Creates two nodes that have not met.
    fn unmet() -> Two {
        Two { asking: router(ASKING), voting: router(VOTING), now_ms: 1000, ended: Vec::new() }
    }

    /// Creates two nodes that have already exchanged greetings.
    fn new() -> Two {
        let mut two = Two::unmet();
        two.run_connected(500);
        two
    }

    fn run_connected(&mut self, duration_ms: u64) {
        self.run(duration_ms, &[ASKING, VOTING]);
    }

    fn run_apart(&mut self, duration_ms: u64) {
        self.run(duration_ms, &[]);
    }

    /// Lets time pass, and delivers the envelopes for the `receivers`.
    fn run(&mut self, duration_ms: u64, receivers: &[PeerId]) {
        for _ in 0..duration_ms / 5 {
            self.now_ms += 5;
            self.asking.tick(self.now());
            self.voting.tick(self.now());
            for (from, to) in [(ASKING, VOTING), (VOTING, ASKING)] {
                let envelopes = self.take(from).into_iter().filter(|_| receivers.contains(&to));
                envelopes.for_each(|envelope| self.deliver(to, envelope));
            }
        }
    }

    /// Asks a node for a change of voters, with a timeout of five seconds.
    fn change(&mut self, asked: PeerId, change: &MembershipChange) {
        let now = self.now();
        self.router(asked).change(BatchId(1), change, now.elapsed_ms + 5000, now);
    }

    fn change_ended(&mut self, asked: PeerId) -> Option<Result<(), MembershipChangeError>> {
        self.router(asked).changes_ended().pop().map(|(_, result)| result)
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
    let mut two = Two::unmet();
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

#[test]
fn adding_a_voter_waits_until_the_nodes_have_met() {
    for asked in [VOTING, ASKING] {
        let mut two = Two::unmet();
        two.run_apart(500);
        two.change(asked, &MembershipChange::Add(address(ASKING)));
        two.run_apart(1000);
        two.run_connected(3000);
        assert_eq!(two.change_ended(asked), Some(Ok(())));
    }
}

#[test]
fn removing_a_voter_waits_for_a_quorum() {
    let mut two = Two::new();
    two.change(VOTING, &MembershipChange::Add(address(ASKING)));
    two.run_connected(3000);
    assert_eq!(two.change_ended(VOTING), Some(Ok(())));
    two.run_apart(1000);
    two.change(VOTING, &MembershipChange::Remove(address(ASKING)));
    two.run_connected(3000);
    assert_eq!(two.change_ended(VOTING), Some(Ok(())));
}

#[test]
fn a_node_that_never_answers_is_refused_at_the_deadline() {
    let mut two = Two::new();
    two.change(VOTING, &MembershipChange::Add(address(PeerId(3))));
    two.run_connected(4995);
    assert_eq!(two.change_ended(VOTING), None);
    two.run_connected(5);
    assert_eq!(two.change_ended(VOTING), Some(Err(MembershipChangeError::Unreachable)));
}

#[test]
fn a_waiting_change_is_refused_when_another_one_is_made() {
    let mut two = Two::new();
    two.change(VOTING, &MembershipChange::Add(address(PeerId(3))));
    two.change(ASKING, &MembershipChange::Add(address(ASKING)));
    two.run_connected(3000);
    assert_eq!(two.change_ended(ASKING), Some(Ok(())));
    assert_eq!(two.change_ended(VOTING), Some(Err(ChangeError::InProgress.into())));
}

/// Until then, the address could be that of a node which has just replaced the voter.
#[test]
fn a_node_is_called_a_voter_already_only_once_it_is_heard_again() {
    let mut two = Two::new();
    two.change(ASKING, &MembershipChange::Add(address(VOTING)));
    two.run_apart(200);
    assert_eq!(two.change_ended(ASKING), None);
    two.run_connected(200);
    assert_eq!(two.change_ended(ASKING), Some(Err(ChangeError::AlreadyVoter.into())));
}

/// The messages of the removed voter get lost from some moment on, as if it were stopped before it
/// had sent them.
#[test]
fn a_voter_can_be_stopped_as_soon_as_it_has_confirmed_its_removal() {
    let mut confirmed = 0;
    for connected_ms in (0..2000).step_by(25) {
        let mut two = Two::new();
        two.change(VOTING, &MembershipChange::Add(address(ASKING)));
        two.run_connected(3000);
        assert_eq!(two.change_ended(VOTING), Some(Ok(())));
        two.change(VOTING, &MembershipChange::Remove(address(VOTING)));
        two.run_connected(connected_ms);
        two.run(2000, &[VOTING]);
        if two.change_ended(VOTING) == Some(Ok(())) {
            confirmed += 1;
            let request = Request { operation: Operation::Add { by: 1 }, token: None };
            let (requests, now) = (vec![(Name::from_slice(b"exact:a"), request)], two.now());
            two.asking.submit(BatchId(1), requests, two.now_ms + 3000, now);
            two.run_apart(3000);
            assert_eq!(two.ended, [Outcome::Done(Reply::Integer(1))], "after {connected_ms} ms");
        }
    }
    assert!(confirmed > 0);
}
