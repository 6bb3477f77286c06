//! Members that come and go do not fill the memory of the others, and no member is removed for it.

use crate::life::clock::Clock;
use crate::life::cluster::{Conditions, SimulatedCluster};
use crate::simulator::runner::fix_hash_seed;
use headcount_testkit::life::{Answer, Cluster, Command, Fault, Reply};

const MAX_BYTES: u64 = 4 << 20;

struct Sessions {
    cluster: SimulatedCluster,
    count: u64,
    /// Whether the test expects more garbage than fits.
    may_overflow: bool,
}

impl Sessions {
    fn start(max_bytes: Option<u64>) -> Sessions {
        fix_hash_seed();
        let conditions =
            Conditions { max_bytes, garbage_budget_bytes: Some(100_000), ..Conditions::default() };
        Sessions {
            cluster: SimulatedCluster::start(Clock::MINUTES, conditions),
            count: 0,
            may_overflow: false,
        }
    }

    /// Creates 40 kB of sessions a second on the first node, and counts them. No write would be
    /// refused meanwhile.
    fn create(&mut self, seconds: u64, ttl_s: u64) {
        let value = "x".repeat(8_000);
        for _ in 0..5 * seconds {
            self.count += 1;
            let set = Command::Set { value: &value, ttl_s: Some(ttl_s) };
            self.call(0, &format!("session:{}", self.count), set);
            self.call(0, "count", Command::Incr);
            self.cluster.wait_until(self.cluster.now_ms() + 200).expect("the nodes run");
            assert!(
                self.may_overflow
                    || (0..2).all(|node| self.cluster.counted_bytes(node) < MAX_BYTES),
                "{}",
                self.count
            );
        }
    }

    fn call(&mut self, node: usize, key: &str, command: Command<'_>) -> Option<Reply> {
        match self.cluster.call(node, &[(key, command)]).expect("the nodes run") {
            Answer::Replies(mut replies) => replies.pop(),
            Answer::Unavailable | Answer::Error(_) => None,
        }
    }

    fn apply(&mut self, fault: Fault) {
        self.cluster.apply(fault, 2).expect("the nodes run");
    }

    fn members(&self) -> usize {
        1 + self.cluster.status(0).peers.len()
    }

    fn assert_third_node_is_back(&mut self) {
        self.create(40, 1);
        assert_eq!(self.call(2, "count", Command::Get).map(|it| it.count()), Some(self.count));
        assert_eq!(self.call(2, "session:1", Command::Get), Some(Reply::Null));
        assert_eq!((self.members(), self.cluster.status(0).garbage.bytes), (3, 0));
    }
}

#[test]
fn a_node_that_comes_and_goes_stays_out_until_it_is_repaired() {
    for (away, back) in [(Fault::Kill, Fault::Start), (Fault::Cut, Fault::Heal)] {
        let mut sessions = Sessions::start(None);
        for _ in 0..20 {
            sessions.apply(away);
            sessions.create(8, 20);
            sessions.apply(back);
            sessions.create(1, 20);
        }
        let garbage = sessions.cluster.status(0).garbage;
        assert!(garbage.is_bounded && garbage.kept_out == garbage.awaited, "{away:?}: {garbage:?}");
        sessions.create(7, 1);
        let is_loading = sessions.call(2, "count", Command::Get).is_none();
        assert_eq!(is_loading, away == Fault::Kill, "a node that starts serves no old data");
        sessions.assert_third_node_is_back();
    }
}

#[test]
fn a_node_that_restarts_often_and_catches_up_is_admitted_at_once() {
    let mut sessions = Sessions::start(None);
    for _ in 0..5 {
        sessions.apply(Fault::Kill);
        sessions.create(10, 1);
        assert!(sessions.cluster.status(0).garbage.is_bounded);
        sessions.apply(Fault::Start);
        sessions.create(3, 1);
        assert!(sessions.call(2, "count", Command::Get).is_some());
        sessions.create(5, 1);
    }
}

#[test]
fn a_node_that_confirms_nothing_stays_a_member_when_memory_is_full() {
    let mut sessions = Sessions::start(Some(MAX_BYTES));
    sessions.cluster.stall_disk(Some(2));
    sessions.create(40, 1);
    let garbage = sessions.cluster.status(0).garbage;
    assert_eq!(
        (garbage.awaited, garbage.is_bounded),
        (vec![sessions.cluster.status(2).node], false)
    );
    assert!((1_400_000..1_800_000).contains(&garbage.bytes), "{}", garbage.bytes);
    assert!(garbage.full_in_ms.is_some_and(|left_ms| (45_000..65_000).contains(&left_ms)));
    sessions.may_overflow = true;
    sessions.create(80, 1);
    assert_eq!((sessions.members(), sessions.cluster.status(0).garbage.full_in_ms), (3, Some(0)));
    sessions.cluster.stall_disk(None);
    sessions.assert_third_node_is_back();
}

#[test]
fn an_absent_node_stays_a_member_although_its_garbage_does_not_fit() {
    for (ttl_s, may_overflow) in [(30, false), (60, true)] {
        let mut sessions = Sessions { may_overflow, ..Sessions::start(Some(MAX_BYTES)) };
        sessions.create(ttl_s, ttl_s);
        sessions.apply(Fault::Kill);
        sessions.create(120, ttl_s);
        assert_eq!(sessions.members(), 3, "{ttl_s} s");
        sessions.apply(Fault::Start);
        sessions.assert_third_node_is_back();
    }
}

#[test]
fn short_returns_do_not_fill_a_node_that_has_room_for_one_absence() {
    let mut sessions = Sessions::start(Some(MAX_BYTES));
    sessions.create(35, 35);
    for _ in 0..4 {
        sessions.cluster.apply(Fault::Cut, 0).expect("the nodes run");
        sessions.create(45, 35);
        sessions.cluster.apply(Fault::Heal, 0).expect("the nodes run");
        sessions.create(1, 35);
    }
    sessions.assert_third_node_is_back();
}
