//! Restarts, joins and stalled moves add no garbage while a member is away, and what that member
//! has got meanwhile still stays deleted.

use crate::life::clock::Clock;
use crate::life::cluster::{Conditions, SimulatedCluster};
use crate::simulator::runner::fix_hash_seed;
use headcount_store::{Deadline, MemberDeadline, Missing};
use headcount_testkit::life::{Cluster, Fault, NODES};

/// By [`Clock::DAYS`], a second of the simulation is an hour on the nodes.
const DAY_MS: u64 = 24_000;
/// The number of sessions, and of online users.
const USERS: u64 = 300;

/// A site whose users are all new each day. Its clients use the first node.
struct Site {
    cluster: SimulatedCluster,
    day: u64,
}

impl Site {
    fn start(clock: Clock, conditions: Conditions) -> Site {
        fix_hash_seed();
        let conditions = Conditions { garbage_budget_bytes: Some(4 << 10), ..conditions };
        let mut site = Site { cluster: SimulatedCluster::start(clock, conditions), day: 0 };
        site.replace_users();
        site
    }

    /// Starts a site whose node `absent` is dead, and for which the others no longer keep all.
    fn without(absent: usize, clock: Clock, conditions: Conditions) -> Site {
        let mut site = Site::start(clock, conditions);
        site.apply(Fault::Kill, absent);
        (0..3).for_each(|_| site.replace_users());
        assert!(site.cluster.status(0).garbage.is_bounded);
        site
    }

    fn wait(&mut self, for_ms: u64) {
        self.cluster.wait_until(self.cluster.now_ms() + for_ms).expect("the nodes run");
        assert!(self.cluster.now_ms() < 30 * DAY_MS, "the test waits for ever");
    }

    fn apply(&mut self, fault: Fault, node: usize) {
        self.cluster.apply(fault, node).expect("the nodes run");
    }

    /// Replaces the sessions and the members of a set by those of the next day.
    fn replace_users(&mut self) {
        while self.cluster.with_key(0, "", |_, _| ()).is_none() {
            self.wait(100);
        }
        self.day += 1;
        for user in 0..USERS {
            let [old, new] = [self.day - 1, self.day].map(|day| format!("user:{day}:{user}"));
            let cluster = &mut self.cluster;
            cluster.with_key(0, &new, |keys, key| keys.set_string(key, b"1", Deadline::Clear));
            cluster.with_key(0, &old, |keys, key| keys.delete(key));
            let replaced = cluster.with_key(0, "online", |keys, key| {
                let replace = keys.edit_set(key, Missing::Create, |set| {
                    set.insert(new.as_bytes(), MemberDeadline::Keep);
                    set.remove(old.as_bytes());
                });
                replace.is_ok()
            });
            assert_eq!(replaced, Some(true), "day {}", self.day);
        }
        self.wait(DAY_MS / 3);
    }

    /// A node's number of keys with tombstones, the size of its set, and all its memory.
    fn costs(&mut self, node: usize) -> [usize; 3] {
        let set = self.cluster.state(node, "online").map_or(0, |it| it.heap_bytes());
        [self.cluster.tombstones_waiting(node), set, self.cluster.counted_bytes(node) as usize]
    }

    /// Passes a week with these faults on each day, in which the garbage of `nodes` must not grow.
    fn pass_week(&mut self, nodes: [usize; 2], faults: impl Fn(&mut Site)) {
        let mut days = Vec::new();
        for _ in 0..7 {
            faults(self);
            self.wait(DAY_MS / 3);
            self.replace_users();
            days.push(nodes.map(|node| self.costs(node)));
        }
        for (first, last) in days[0].into_iter().zip(days[6]) {
            assert!(is_flat(first, last), "{days:?}");
        }
    }

    /// Checks that all nodes have today's users and no others, once the garbage is gone.
    fn audit(&mut self) {
        self.wait(DAY_MS);
        for node in 0..NODES {
            let keys = self.cluster.with_keyspace(node, |keyspace, _| keyspace.visible_keys(0));
            let online = self.cluster.with_key(node, "online", |keys, key| {
                keys.edit_set(key, Missing::Skip, |set| set.view().len()).ok().flatten()
            });
            assert_eq!((keys, online), (USERS + 1, Some(Some(USERS as usize))), "{node}");
            assert_eq!(self.cluster.tombstones_waiting(node), 0, "node {node}");
        }
    }
}

fn is_flat(before: [usize; 3], after: [usize; 3]) -> bool {
    after[0] <= before[0] && before.into_iter().zip(after).all(|(old, new)| new <= old * 12 / 10)
}

fn week_without_the_last_node(clock: Clock, faults: impl Fn(&mut Site)) {
    let mut site = Site::without(2, clock, Conditions::default());
    site.pass_week([0, 1], faults);
    site.apply(Fault::Start, 2);
    site.audit();
}

#[test]
fn a_week_with_daily_restarts_stays_flat() {
    week_without_the_last_node(Clock::DAYS, |site| {
        for node in [0, 1] {
            site.apply(Fault::Restart, node);
            site.wait(DAY_MS / 6);
        }
    });
}

/// The node that starts first is alone for a while, so it builds a fence of its own. It waits for
/// peers for a second without a break, which [`Clock::DAYS`] does not have.
#[test]
fn repeated_crashes_of_all_add_no_garbage() {
    week_without_the_last_node(Clock::MINUTES, |site| {
        [0, 1].into_iter().for_each(|node| site.apply(Fault::Kill, node));
        site.apply(Fault::Start, 0);
        site.wait(DAY_MS / 3);
        site.replace_users();
        site.apply(Fault::Start, 1);
    });
}

#[test]
fn restarts_in_a_stalled_move_add_no_garbage() {
    let conditions = Conditions { has_other_group: true, ..Conditions::default() };
    let mut site = Site::without(1, Clock::MINUTES, conditions);
    site.cluster.assign_all_slots(0, "b");
    site.pass_week([0, 2], |site| {
        for node in [0, 2] {
            site.apply(Fault::Restart, node);
            site.wait(DAY_MS / 6);
        }
    });
    site.apply(Fault::Start, 1);
    site.wait(2 * DAY_MS);
    let keys = |node| site.cluster.with_keyspace(node, |keyspace, _| keyspace.visible_keys(0));
    assert_eq!([0, 1, 2].map(keys), [0, 0, USERS + 1]);
}

#[test]
fn a_node_that_joins_adds_no_garbage() {
    let mut site = Site::without(2, Clock::MINUTES, Conditions::default());
    let before = site.costs(0);
    site.cluster.start_empty(2);
    site.wait(DAY_MS / 3);
    (0..2).for_each(|_| site.replace_users());
    let after = [0, 1, 2].map(|node| site.costs(node));
    assert!(after.iter().all(|it| is_flat(before, *it)), "{before:?}, then {after:?}");
}

/// The first node is cut off while the absent one comes for today's users, and leaves again.
fn after_a_visit(stalled_disk: Option<usize>, then: impl Fn(&mut Site)) {
    let mut site = Site::without(2, Clock::MINUTES, Conditions::default());
    site.cluster.stall_disk(stalled_disk);
    site.apply(Fault::Cut, 0);
    site.apply(Fault::Start, 2);
    site.wait(DAY_MS / 3);
    let has_fetched = site.cluster.state(2, &format!("user:{}:0", site.day)).is_some();
    assert!(has_fetched || stalled_disk.is_some());
    site.cluster.sync(2);
    site.apply(Fault::Kill, 2);
    site.cluster.stall_disk(None);
    then(&mut site);
    site.apply(Fault::Heal, 0);
    site.wait(DAY_MS / 3);
    (0..2).for_each(|_| site.replace_users());
    assert!(site.cluster.status(0).garbage.is_bounded);
    site.apply(Fault::Start, 2);
    site.audit();
}

#[test]
fn what_an_absent_node_has_got_from_another_node_stays_deleted() {
    after_a_visit(None, |_| {});
}

#[test]
fn a_visit_counts_after_a_crash_of_the_visited_node_also_with_a_slow_disk() {
    for stalled_disk in [None, Some(1)] {
        after_a_visit(stalled_disk, |site| {
            site.apply(Fault::Kill, 1);
            site.apply(Fault::Start, 1);
        });
    }
}

#[test]
fn a_visit_counts_after_the_visited_node_is_replaced() {
    after_a_visit(None, |site| {
        site.apply(Fault::Kill, 1);
        site.apply(Fault::Replace, 1);
    });
}

/// Raises each register of a HyperLogLog to `rank`, and returns the size that the key then has.
fn fill(site: &mut Site, node: usize, name: &str, rank: u8) -> usize {
    let registers: Vec<(u16, u8)> = (0..16_384).map(|register| (register, rank)).collect();
    site.cluster.with_key(node, name, |keys, key| keys.raise_registers(key, &registers));
    site.wait(DAY_MS / 3);
    site.cluster.state(node, name).expect("the key").heap_bytes()
}

#[test]
fn a_new_hyperloglog_has_its_usual_size_and_merges_later() {
    let mut site = Site::start(Clock::MINUTES, Conditions::default());
    let usual = fill(&mut site, 0, "old", 2);
    site.apply(Fault::Cut, 2);
    (0..3).for_each(|_| site.replace_users());
    assert_eq!(fill(&mut site, 0, "new", 2), usual);
    let raise = |site: &mut Site, node, name, register| {
        site.cluster.with_key(node, name, |keys, key| keys.raise_registers(key, &[(register, 3)]));
    };
    raise(&mut site, 2, "new", 1);
    raise(&mut site, 0, "old", 2);
    site.cluster.with_key(2, "old", |keys, key| keys.delete(key));
    site.wait(DAY_MS / 3);
    site.apply(Fault::Heal, 2);
    site.wait(DAY_MS);
    for node in 0..NODES {
        let first = |name| {
            let ranks = site.cluster.with_key(node, name, |keys, key| {
                Some(keys.registers(key).ok()?.ok()??.0.to_ranks())
            });
            ranks.flatten().expect("a HyperLogLog")[..3].to_vec()
        };
        assert_eq!(["new", "old"].map(first), [[2, 3, 2], [0, 0, 3]], "node {node}");
    }
}
