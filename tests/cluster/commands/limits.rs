//! Limits from which several nodes take.

use crate::clients::ask;
use crate::nodes::Cluster;
use crate::proxy::Way;
use redis::Connection;
use std::thread;

/// Sends a request; returns whether it has passed.
fn takes(client: &mut Connection, request: &str) -> bool {
    let [taken, _, _, _]: [u64; 4] = ask(client, request);
    taken > 0
}

/// Takes from a limit on all nodes in turn, until it refuses. Each request is sent once all nodes
/// know of the one before.
fn take_in_turn(clients: &mut [Connection], request: &str) -> usize {
    let mut passed = 0;
    while takes(&mut clients[passed % 3], request) {
        let all: u64 = ask(&mut clients[passed % 3], "WAIT 2 0");
        assert_eq!(all, 2);
        passed += 1;
    }
    passed
}

#[test]
fn what_all_nodes_know_of_is_never_exceeded() {
    let cluster = Cluster::start(3);
    let mut clients: Vec<Connection> = (0..3).map(|node| cluster.connect(node)).collect();
    assert_eq!(take_in_turn(&mut clients, "LIMIT rate 20 1000"), 20);
    assert_eq!(take_in_turn(&mut clients, "LIMIT large 1000 1000 BY 100"), 10);
    // A repeated name counts once, whichever node it goes to.
    for client in &mut clients {
        assert!(takes(client, "LIMIT slots 1 1000 ID tv"));
        assert_eq!(ask::<u64>(client, "WAIT 2 0"), 2);
    }
    assert!(!takes(&mut clients[1], "LIMIT slots 1 1000 ID radio"));
    ask::<[u64; 4]>(&mut clients[2], "LIMIT slots 1 1000 BY 0 ID tv");
    assert_eq!(ask::<u64>(&mut clients[2], "WAIT 2 0"), 2);
    assert!(takes(&mut clients[1], "LIMIT slots 1 1000 ID radio"));
}

/// Clients of all nodes take as fast as they can. What passes beyond the maximum is known to all
/// afterwards, and counts once.
#[test]
fn what_passes_at_the_same_time_adds_up() {
    const MAX: usize = 500;
    let cluster = Cluster::start(3);
    let take_all = |node| {
        let mut client = cluster.connect(node);
        let request = format!("LIMIT rate {MAX} 1000");
        std::iter::repeat_with(|| takes(&mut client, &request)).take_while(|passes| *passes).count()
    };
    let passed: Vec<usize> = thread::scope(|scope| {
        let clients: Vec<_> = (0..3).map(|node| scope.spawn(move || take_all(node))).collect();
        clients.into_iter().map(|client| client.join().expect("a count")).collect()
    });
    let sum: usize = passed.iter().sum();
    println!("{sum} of {MAX} have passed: {passed:?}");
    assert!((MAX..=3 * MAX).contains(&sum));
    cluster.converge();
    for node in 0..3 {
        let more = format!("LIMIT rate {} 1000 BY 0", sum + 7);
        let [_, left, _, _]: [usize; 4] = ask(&mut cluster.connect(node), &more);
        assert_eq!(left, 7);
    }
}

#[test]
fn each_side_of_a_partition_has_the_whole_limit() {
    let cluster = Cluster::start(2);
    let mut clients = [cluster.connect(0), cluster.connect(1)];
    assert!(takes(&mut clients[0], "LIMIT slots 3 1000 ID before"));
    assert_eq!(ask::<u64>(&mut clients[0], "WAIT 1 0"), 1);
    cluster.between(&[0], &[1], Way::Reset);
    for (side, client) in clients.iter_mut().enumerate() {
        for slot in 0..2 {
            assert!(takes(client, &format!("LIMIT slots 3 1000 ID {side}:{slot}")));
        }
        assert!(!takes(client, "LIMIT slots 3 1000 ID more"));
    }
    cluster.heal();
    cluster.converge();
    // Five hold a slot, and each can renew it. Others get one once there is room again.
    for slot in ["before", "0:0", "0:1", "1:0", "1:1"] {
        assert!(takes(&mut clients[1], &format!("LIMIT slots 3 1000 ID {slot}")));
    }
    // Within one millisecond, a renewal that has not arrived yet may count as the later write.
    assert_eq!(ask::<u64>(&mut clients[1], "WAIT 1 0"), 1);
    for (slot, passes) in [("0:0", false), ("1:0", false), ("before", true)] {
        ask::<[u64; 4]>(&mut clients[0], &format!("LIMIT slots 3 1000 BY 0 ID {slot}"));
        assert_eq!(takes(&mut clients[0], "LIMIT slots 3 1000 ID more"), passes);
    }
}
