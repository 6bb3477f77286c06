//! Orders of steps that the simulator does not produce: threads that read the clock at different
//! times, and answers that come late from a peer that stays connected.

use super::*;
use crate::wire::{FeedEntries, Parcel, PollAnswer};
use headcount_base::{MonoMs, NodeId, Replica, Stamp, UnixMs, key_slot};
use headcount_config::Config;
use headcount_store::{ChangeHistory, KeyRef, Keys, MINUTE_MS, Missing, Mode, Resolution, SlotSet};

const ME: Replica = Replica { node: 1, epoch: 1 };
const FEED: &[u8] = b"hc:feed:k";

/// Node 1 of a group, with a member in the set `k`.
struct Recorder {
    recorder: EventRecorder,
    keyspace: Keyspace,
    peers: u32,
    /// By how much the clock is ahead of those of the peers.
    ahead_ms: u64,
    slot_map: SlotMap,
    undelivered_slots: Option<SlotSet>,
}

fn key() -> KeyRef<'static> {
    KeyRef::new(0, b"k")
}

impl Recorder {
    fn new(peers: u32) -> Recorder {
        let keyspace = Keyspace::new(1, ME, ChangeHistory::Replicated, 0);
        let mut config = Config::default();
        config.apply("events-prefix", &["k"]).expect("a prefix");
        config.apply("history-prefix", &["views"]).expect("a prefix");
        keyspace.recording.configure(&config);
        let node = Recorder {
            recorder: EventRecorder::default(),
            keyspace,
            peers,
            ahead_ms: 0,
            slot_map: SlotMap::default(),
            undelivered_slots: None,
        };
        node.open(1).replace_set(key(), [&b"ann"[..]]);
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
        let (service, wall_ms) = (Service::Since(0), Some(UnixMs::new(ms)));
        let peer = |node| GroupPeer {
            node: NodeId::new(node),
            is_up: true,
            replica: None,
            wall_ms,
            compared_ms: None,
        };
        let facts = RecorderFacts {
            node: NodeId::new(1),
            service,
            group: FIRST_GROUP,
            peers: (2..2 + self.peers).map(peer).collect(),
            roster: &Roster::by_seniority(
                (1..2 + self.peers).map(|it| (NodeId::new(it), FIRST_GROUP, service)),
            ),
            slot_map: &self.slot_map,
            undelivered_slots: self.undelivered_slots.as_ref(),
            old_groups: self
                .undelivered_slots
                .iter()
                .map(|_| vec![GroupPeer { is_up: false, ..peer(7) }])
                .collect(),
            joined_ms: None,
            holds: &[(ME, u64::MAX)].into(),
            hold: None,
            clock_slack_ms: 500,
            silent_ms: 1_000,
            now: Now::new(UnixMs::new(ms + self.ahead_ms), MonoMs::new(ms)),
        };
        call(&mut self.recorder, &self.keyspace, &facts)
    }

    /// Takes steps for 300 ms, and returns the number of the last poll that asked a peer.
    fn run_from(&mut self, ms: u64) -> Option<u64> {
        let effects = (ms..ms + 300).step_by(50).flat_map(|ms| self.at(ms, EventRecorder::advance));
        let polls = effects.filter_map(|effect| match effect {
            RecorderEffect::Send(_, RecorderMessage::Question(poll)) => Some(poll),
            _ => None,
        });
        polls.max()
    }

    /// Lets node 2 say yes.
    fn answer(&mut self, poll: u64, wall_ms: u64, is_restoring: bool) {
        let (holds, may) = Default::default();
        let answer = PollAnswer {
            poll,
            is_yes: true,
            is_restoring,
            wall_ms: UnixMs::new(wall_ms),
            holds,
            may,
        };
        self.at(wall_ms, |recorder, keyspace, facts| {
            recorder.receive(keyspace, NodeId::new(2), RecorderMessage::Answer(answer), facts)
        });
    }

    /// Takes steps for 300 ms, and returns their effects. Each question follows the batch `last`.
    /// Each peer says yes at once, and has the batches up to its number in `held`.
    fn run_with_peers(&mut self, ms: u64, last: u64, held: &[u64]) -> Vec<RecorderEffect> {
        let step = |recorder: &mut EventRecorder,
                    keyspace: &Keyspace,
                    facts: &RecorderFacts<'_>| {
            let effects = recorder.advance(keyspace, facts);
            for effect in &effects {
                let RecorderEffect::Send(node, RecorderMessage::Question(poll)) = *effect else {
                    continue;
                };
                recorder.note_drained((ME, last));
                let answer = PollAnswer {
                    poll,
                    is_yes: true,
                    is_restoring: false,
                    wall_ms: facts.now.wall_ms,
                    holds: [(ME, held[node.get() as usize - 2])].into(),
                    may: VersionVector::new(),
                };
                recorder.receive(keyspace, node, RecorderMessage::Answer(answer), facts);
            }
            effects
        };
        (ms..ms + 300).step_by(10).flat_map(|ms| self.at(ms, step)).collect()
    }

    /// Adds a member to the set `k1`, which has a feed, and begins to move the slot of `name`.
    fn join_and_move(&mut self, name: &[u8]) {
        let room = KeyRef::new(0, b"k1");
        self.keyspace.open(room, Mode::Exclusive, 1).replace_set(room, [&b"bob"[..]]);
        let slot = SlotSet::from_iter([key_slot(name)]);
        self.slot_map.assign(&slot, "b", (Stamp::at_ms(1), ME)).expect("nothing moves");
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
    node.keyspace.expirer().expire(1_000, usize::MAX);
    node.run_from(999);
    assert_eq!(node.events(), 2);
    assert!(node.open(999).set_deadline(key(), None));
    node.run_from(2_000);
    assert_eq!(node.events(), 3);
}

#[test]
fn only_a_second_poll_writes_unless_it_is_late_or_disturbed() {
    for (wall_ms, votes, is_restoring, events) in [
        (700, false, false, 1),
        (1_500, false, false, 0),
        (700, true, false, 0),
        (700, false, true, 0),
    ] {
        let mut node = Recorder::new(1);
        let poll = node.run_from(1).expect("a question");
        node.answer(poll, 300, false);
        let poll = node.run_from(300).expect("a second question");
        if votes {
            assert!(!node.at(wall_ms, |recorder, _, facts| recorder.vote(NodeId::new(2), facts)));
        }
        node.answer(poll, wall_ms, is_restoring);
        node.run_from(wall_ms);
        assert_eq!(node.events(), events);
    }
}

fn is_post(effect: &RecorderEffect) -> bool {
    matches!(effect, RecorderEffect::Post(..))
}

#[test]
fn a_parcel_is_posted_once_a_majority_has_its_events() {
    let mut node = Recorder::new(2);
    node.join_and_move(FEED);
    node.slot_map.step();
    node.slot_map.step();
    assert!(!node.run_with_peers(1, 5, &[4, 4]).iter().any(is_post));
    assert!(node.run_with_peers(301, 9, &[4, 5]).iter().any(is_post));
}

#[test]
fn a_receipt_is_sent_once_a_majority_has_the_feed() {
    let is_receipt = |it: &_| matches!(it, RecorderEffect::Send(node, RecorderMessage::Receipt(7)) if node.get() == 9);
    let cases: [[&[u64]; 2]; 3] = [[&[4], &[5]], [&[4, 4], &[0, 5]], [&[5, 4, 4], &[5, 5, 0]]];
    for [too_few, enough] in cases {
        let mut node = Recorder::new(enough.len() as u32);
        node.run_with_peers(1, 5, too_few);
        let bodies = vec![headcount_crdt::put_fields([&b"key"[..], b"k2"].into_iter())];
        let feeds = vec![FeedEntries { db: 0, name: FEED.to_vec(), bodies }];
        let parcel = RecorderMessage::Parcel(Parcel { number: 7, feeds });
        node.at(300, |recorder, keyspace, facts| {
            recorder.receive(keyspace, NodeId::new(9), parcel, facts)
        });
        assert!(!node.run_with_peers(301, 5, too_few).iter().any(is_receipt));
        assert!(node.run_with_peers(601, 9, enough).iter().any(is_receipt));
    }
}

#[test]
fn events_take_the_outbox_while_their_key_or_feed_is_copied() {
    for (moving, is_posted) in [(&b"k1"[..], true), (FEED, true), (b"other", false)] {
        let mut node = Recorder::new(0);
        node.join_and_move(moving);
        assert_eq!(node.run_with_peers(1, 0, &[]).iter().any(is_post), is_posted);
    }
}

#[test]
fn only_the_events_of_undelivered_slots_wait() {
    let mut node = Recorder::new(0);
    node.join_and_move(b"other");
    let reason = |node: &Recorder| Some(node.keyspace.recording.status.lock().wait.clone()?.1);
    node.undelivered_slots = Some(SlotSet::from_iter([key_slot(b"k")]));
    node.run_from(1);
    let expected = "node 00000007 is away, and may still write to slots that have moved".to_owned();
    assert_eq!((node.events(), reason(&node)), (1, Some(expected)));
    node.undelivered_slots = None;
    node.run_from(301);
    assert_eq!((node.events(), reason(&node)), (2, None));
}

#[test]
fn events_wait_for_the_end_of_a_restore() {
    let mut node = Recorder::new(0);
    node.keyspace.recording.note_restore(1);
    for (ms, events) in [(1, 0), (1_500, 0), (2_100, 1)] {
        node.run_from(ms);
        assert_eq!(node.events(), events);
    }
}

#[test]
fn an_audit_of_a_long_feed_corrects_each_member_once_in_small_steps() {
    const MEMBERS: u64 = 5_000;
    let (mut node, feed) = (Recorder::new(0), KeyRef::new(0, FEED));
    let entry = |member: u64, event: &str, id: &str| {
        let text = format!("key k1 member {member} event {event} previous  id {id}");
        headcount_crdt::put_fields(text.split(' ').map(str::as_bytes))
    };
    let joins = (0..2 * MEMBERS).map(|member| entry(member, "join", "1-0"));
    let leaves = (0..MEMBERS).map(|member| entry(member, "leave", "2-0"));
    let lost: Vec<_> = joins.chain(leaves).chain([entry(0, "no-event", "3-0")]).collect();
    node.at(3, |_, keyspace, facts| {
        recorded_keys(keyspace, facts).expect("rules").add_to_feed(feed, &lost)
    });
    node.run_from(3);
    let length = |node: &Recorder| {
        let keys = node.keyspace.open(feed, Mode::Exclusive, 3);
        keys.stream(feed).expect("a stream").map_or(0, |it| it.length())
    };
    assert_eq!(length(&node), lost.len(), "nothing was restored, so nothing is audited");
    for begin_ms in [1_000, 3_000] {
        node.keyspace.recording.note_restored_key(FEED, || begin_ms);
        for ms in (begin_ms..begin_ms + 2_000).step_by(50) {
            let before = node.events();
            node.at(ms, EventRecorder::advance);
            assert!(node.events() - before <= 2_048);
        }
        assert_eq!(length(&node), lost.len() + MEMBERS as usize);
    }
}

#[test]
fn an_audit_does_not_deliver_again_what_was_trimmed() {
    let (mut node, room, feed) = (Recorder::new(0), KeyRef::new(0, b"k1"), KeyRef::new(0, FEED));
    let trim = |node: &Recorder| {
        let mut keys = node.keyspace.open(feed, Mode::Exclusive, 400);
        keys.edit_stream(feed, Missing::Skip, |stream| {
            let first = stream.view().all().ids().next();
            stream.delete(first.into_iter(), false);
            stream.view().length()
        })
    };
    node.keyspace.open(room, Mode::Exclusive, 1).replace_set(room, [&b"bob"[..], b"eve"]);
    node.run_from(1);
    assert_eq!(trim(&node).expect("a stream"), Some(1));
    node.keyspace.recording.note_restored_key(FEED, || 500);
    node.run_from(500);
    assert_eq!(trim(&node).expect("a stream"), Some(0));
}

#[test]
fn neither_of_two_nodes_records_while_their_clocks_differ() {
    let mut node = Recorder { ahead_ms: 50_000, ..Recorder::new(1) };
    assert_eq!(node.run_from(1), None);
    // Once its clock is right again, the node records only if the other one does not.
    node.keyspace.collector().end_gc_cycle(std::mem::take(&mut node.ahead_ms));
    assert_eq!(node.run_from(1_000), None);
    assert!(node.run_from(5_000).is_some());
}

#[test]
fn only_a_recorder_removes_old_buckets() {
    const DAY_MS: u64 = 1_440 * MINUTE_MS;
    for (peers, ahead_ms, kept) in [
        (0, DAY_MS, [1, 1]),
        (0, 2 * DAY_MS, [0, 1]),
        (0, 402 * DAY_MS, [0, 0]),
        (2, 402 * DAY_MS, [1, 1]),
    ] {
        let (mut node, views) =
            (Recorder { ahead_ms, ..Recorder::new(peers) }, KeyRef::new(0, b"views"));
        node.keyspace.open(views, Mode::Exclusive, 1).history().record_increment(views, 1);
        node.keyspace.histories().write_all_sums();
        node.keyspace.expirer().expire(ahead_ms, usize::MAX);
        node.run_from(1);
        let mut keys = node.keyspace.open(views, Mode::Exclusive, 1);
        let rules = node.keyspace.recording.rules().expect("rules");
        let sums = keys.history().read(views, rules).expect("it is held").sums;
        assert_eq!([Resolution::Minute, Resolution::Day].map(|it| sums.at(it).len()), kept);
    }
}

#[test]
fn a_feed_that_a_client_has_emptied_is_not_filled_again_by_an_audit() {
    let (mut node, room, feed) = (Recorder::new(0), KeyRef::new(0, b"k1"), KeyRef::new(0, FEED));
    let length = |node: &Recorder| {
        let keys = node.keyspace.open(feed, Mode::Exclusive, 1);
        keys.stream(feed).expect("a stream").map(|stream| stream.length())
    };
    node.keyspace.open(room, Mode::Exclusive, 1).replace_set(room, [&b"bob"[..]]);
    node.run_from(1);
    assert!(length(&node) > Some(0));
    _ = node.keyspace.open(feed, Mode::Exclusive, 400).edit_stream(feed, Missing::Skip, |stream| {
        let ids: Vec<_> = stream.view().all().ids().collect();
        stream.delete(ids.into_iter(), false)
    });
    // A new recorder trims all streams, and audits the feeds after any restore.
    let restart_at = |node: &mut Recorder, ms: u64| {
        node.recorder = EventRecorder::default();
        (0..10).for_each(|turn| _ = node.run_from(ms + 300 * turn));
    };
    restart_at(&mut node, 1_000);
    node.at(4_000, |recorder, keyspace, facts| {
        recorder.receive(
            keyspace,
            NodeId::new(2),
            RecorderMessage::Restored(UnixMs::new(4_000)),
            facts,
        )
    });
    node.run_from(4_000);
    assert_eq!(length(&node), Some(0));
    restart_at(&mut node, 25 * 60 * MINUTE_MS);
    assert_eq!(length(&node), None);
}
