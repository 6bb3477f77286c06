//! Following into a cluster with two groups.

use super::{ask, compare, end, follow, messages, redis};
use crate::support::eventually;
use crate::topology::moves::Mover;
use crate::topology::{Cluster, FAR, NEAR, Topology};
use headcount_needs::needs;

/// The key `a` is in slot 15495, and `b` in 3300.
#[needs("redis-server")]
#[test]
fn follow_stops_while_slots_are_in_another_group_and_loses_nothing() {
    let redis = redis();
    let cluster = Cluster::start(Topology::TwoGroups);
    let (near, far) = (&cluster.nodes[NEAR], &cluster.nodes[FAR]);
    let (mut old, mut new, mut mover) = (redis.connect(), near.connect(), Mover::new(&cluster));
    let following = follow(&redis, far);
    eventually("it is in step", || messages(far).contains("In step"));
    let mut count = || ask(&mut old, "EVAL redis.call('INCR','a')redis.call('INCR','b') 0");
    count();
    eventually("the other group reads it", || ask(&mut new, "MGET a b") == "1) \"1\"\n2) \"1\"");
    mover.give(&(3_300..=3_300), NEAR);
    count();
    assert_eq!(end(following).code(), Some(1));
    assert!(messages(far).contains("Give its group all slots"), "{}", messages(far));
    count();
    mover.give(&(3_300..=3_300), FAR);
    let mut following = follow(&redis, far);
    eventually("each counts once", || ask(&mut new, "MGET a b") == "1) \"3\"\n2) \"3\"");
    assert!(following.stop().success(), "{}", messages(far));
    mover.give(&(0..=8_191), NEAR);
    let (is_same, report) = compare(&redis, near);
    assert!(is_same, "{report}");
}
