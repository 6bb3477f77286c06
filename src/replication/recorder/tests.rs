//! Orders of steps that the simulator does not produce: threads that read the clock at different
//! times, and answers that come late from a peer that stays connected.

use super::*;
use crate::wire::RoundAnswer;
use headcount_base::Replica;
use headcount_config::Config;
use headcount_store::{ChangeHistory, KeyRef, Keys, Mode};

/// Node 1 of a group, with a member in the set `k`.
struct Recorder {
    recorder: EventRecorder,
    keyspace: Keyspace,
    peers: u32,
}

fn key() -> KeyRef<'static> {
    KeyRef::new(0, b"k")
}

impl Recorder {
    fn new(peers: u32) -> Recorder {
        let keyspace =
            Keyspace::new(1, Replica { node: 1, epoch: 1 }, ChangeHistory::Replicated, 0);
        let mut config = Config::default();
        config.apply("events-prefix", &["k"]).expect("a prefix");
        keyspace.recording.configure(&config);
        let node = Recorder { recorder: EventRecorder::default(), keyspace, peers };
        node.open(1).replace_set(key(), [&b"ann"[..]].into_iter());
        node
    }

    fn open(&self, now_ms: u64) -> Keys<'_> {
        self.keyspace.open(key(), Mode::Exclusive, now_ms)
    }

    fn at<R>(
        &mut self,
        ms: u64,
        call: impl FnOnce(&mut EventRecorder, &Keyspace, &RecorderFacts<'_>) -> R,
    ) -> R {
        let (service, wall_ms) = (Service::Since(0), Some(ms));
        let peer = |node| GroupPeer {
            node,
            is_up: true,
            service,
            replica: None,
            wall_ms,
            compared_ms: None,
        };
        let facts = RecorderFacts {
            node: 1,
            service,
            group: FIRST_GROUP,
            peers: (2..2 + self.peers).map(peer).collect(),
            slot_map: &SlotMap::default(),
            holds: &VersionVector::new(),
            hold: None,
            clock_slack_ms: 500,
            silent_ms: 1_000,
            now: Now { wall_ms: ms, mono_ms: ms },
        };
        call(&mut self.recorder, &self.keyspace, &facts)
    }

    /// Takes steps for 300 ms, and returns the number of the last round that asked a peer.
    fn run_from(&mut self, ms: u64) -> Option<u64> {
        let effects = (ms..ms + 300).step_by(50).flat_map(|ms| self.at(ms, EventRecorder::advance));
        let rounds = effects.filter_map(|effect| match effect {
            RecorderEffect::Send(_, RecorderMessage::Question(round)) => Some(round),
            _ => None,
        });
        rounds.max()
    }

    fn events(&self) -> u64 {
        self.keyspace.recording.status.lock().events
    }
}

#[test]
fn a_key_expires_and_returns_by_the_clocks_of_other_threads() {
    let mut node = Recorder::new(0);
    node.open(1).set_deadline(key(), Some(1_000));
    node.run_from(1);
    node.keyspace.expire(1_000, usize::MAX);
    node.run_from(999);
    assert_eq!(node.events(), 2);
    assert!(node.open(999).set_deadline(key(), None));
    node.run_from(2_000);
    assert_eq!(node.events(), 3);
}

#[test]
fn a_round_is_void_after_a_second_and_after_a_vote() {
    for (wall_ms, votes, events) in [(500, false, 1), (1_500, false, 0), (500, true, 0)] {
        let mut node = Recorder::new(1);
        let round = node.run_from(1).expect("a question");
        node.at(wall_ms, |recorder, keyspace, facts| {
            if votes {
                assert!(!recorder.vote(2, facts));
            }
            let (holds, may) = Default::default();
            let answer = RoundAnswer { round, is_yes: true, wall_ms, holds, may };
            recorder.receive(keyspace, 2, RecorderMessage::Answer(answer), facts);
        });
        node.run_from(wall_ms);
        assert_eq!(node.events(), events);
    }
}
