//! Replication of lists, of ONCE tokens, and of scripts that write several keys.

use std::time::Duration;

use crate::clients::{ask, tell};
use crate::nodes::Cluster;
use crate::proxy::Way;
use crate::support::eventually;

#[test]
fn a_push_on_a_peer_serves_blocked_clients() {
    let cluster = Cluster::start(2);
    let mut waiting = cluster.connect(0);
    let waiter = std::thread::spawn(move || {
        ["BLPOP jobs 0", "BLMOVE jobs done LEFT RIGHT 0"].map(|command| {
            let reply: redis::Value = ask(&mut waiting, command);
            format!("{reply:?}")
        })
    });
    let mut other = cluster.connect(1);
    let mut watched = cluster.connect(0);
    for _ in 0..2 {
        eventually("the client is blocked", || {
            ask::<String>(&mut watched, "INFO clients").contains("blocked_clients:1")
        });
        tell(&mut other, &["RPUSH jobs job"]);
        eventually("the client was served", || ask::<u64>(&mut other, "LLEN jobs") == 0);
    }
    let replies = waiter.join().expect("served");
    assert!(replies.iter().all(|reply| reply.contains("job")), "{replies:?}");
    eventually("both nodes have the moved element", || {
        ask::<Vec<String>>(&mut other, "LRANGE done 0 -1") == ["job"]
    });
}

/// Both sides of the partition push to the queue. No element is lost, and all nodes end with the
/// same order.
#[test]
fn lists_written_on_both_sides_of_a_partition_converge() {
    let cluster = Cluster::start(2);
    let mut clients = [cluster.connect(0), cluster.connect(1)];
    tell(&mut clients[0], &["RPUSH jobs first", "WAIT 1 0"]);
    cluster.between(&[0], &[1], Way::Reset);
    for number in 0..20 {
        for (node, client) in clients.iter_mut().enumerate() {
            tell(
                client,
                &[&format!("RPUSH jobs {node}-{number}"), &format!("LPUSH jobs {node}+{number}")],
            );
        }
    }
    tell(&mut clients[1], &["LREM jobs 0 first"]);
    cluster.heal();
    cluster.converge();
    let shown: Vec<Vec<String>> =
        clients.iter_mut().map(|client| ask(client, "LRANGE jobs 0 -1")).collect();
    assert_eq!(shown[0], shown[1]);
    assert_eq!(shown[0].len(), 80);
    for node in 0..2 {
        let own = |sign: char| {
            let start = format!("{node}{sign}");
            shown[0].iter().filter(|text| text.starts_with(&start)).cloned().collect::<Vec<_>>()
        };
        let expected: Vec<String> = (0..20).map(|number| format!("{node}-{number}")).collect();
        assert_eq!(own('-'), expected, "the elements that one node pushed keep their order");
        let expected: Vec<String> =
            (0..20).rev().map(|number| format!("{node}+{number}")).collect();
        assert_eq!(own('+'), expected);
    }
}

/// A client that did not receive the reply retries on another node, and the command must not run
/// twice.
#[test]
fn a_once_retry_on_another_node_gets_the_first_reply() {
    let cluster = Cluster::start(2);
    let (mut first, mut second) = (cluster.connect(0), cluster.connect(1));
    assert_eq!(ask::<i64>(&mut first, "ONCE token INCRBY k 5"), 5);
    tell(&mut first, &["INCR k"]);
    assert_eq!(ask::<i64>(&mut first, "WAIT 1 0"), 1);
    assert_eq!(ask::<i64>(&mut second, "ONCE token INCRBY k 5"), 5);
    assert_eq!(ask::<i64>(&mut second, "GET k"), 6);
    assert_eq!(ask::<i64>(&mut second, "ONCE other INCRBY k 5"), 11);
    eventually("the first node has the second increment", || ask::<i64>(&mut first, "GET k") == 11);
    // The record of the token and the effects of the command arrive together, whichever way the
    // nodes get them.
    cluster.between(&[0], &[1], Way::Reset);
    assert_eq!(ask::<i64>(&mut first, "ONCE third INCRBY k 100"), 111);
    std::thread::sleep(Duration::from_millis(100));
    cluster.heal();
    eventually("the third increment has arrived", || ask::<i64>(&mut second, "GET k") == 111);
    assert_eq!(ask::<i64>(&mut second, "ONCE third INCRBY k 100"), 111);
    assert_eq!(ask::<i64>(&mut second, "GET k"), 111);
}

/// Two users run different commands under one token. A retry on the other node finds its own reply.
#[test]
fn a_retry_of_a_user_with_few_keys_counts_once_on_another_node() {
    let cluster = Cluster::start(2);
    let mut owners = [0, 1].map(|node| cluster.connect(node));
    let mut limited_users = [0, 1].map(|node| cluster.connect(node));
    for limited in &mut limited_users {
        tell(limited, &["ACL SETUSER limited on nopass ~v:* +@all", "AUTH limited x"]);
    }
    for [first, other] in [[0, 1], [1, 0]] {
        let by_owner = format!("ONCE token{first} INCR views{first}");
        let by_limited = format!("ONCE token{first} INCR v:{first}");
        assert_eq!(ask::<i64>(&mut owners[first], &by_owner), 1);
        assert_eq!(ask::<i64>(&mut owners[first], "WAIT 1 0"), 1);
        assert_eq!(ask::<i64>(&mut limited_users[other], &by_limited), 1);
        assert_eq!(ask::<i64>(&mut limited_users[other], "WAIT 1 0"), 1);
        for node in [0, 1] {
            assert_eq!(ask::<i64>(&mut owners[node], &by_owner), 1, "node {node}");
            assert_eq!(ask::<i64>(&mut limited_users[node], &by_limited), 1, "node {node}");
            assert_eq!(
                ask::<i64>(&mut limited_users[node], &format!("GET v:{first}")),
                1,
                "node {node}"
            );
        }
    }
}

/// One node increments five keys in a script. A script that reads them on the other node must find
/// all five equal, because nothing is merged while it runs.
#[test]
fn peers_see_all_writes_of_a_script_or_none() {
    let cluster = Cluster::start(2);
    let (mut writer, mut reader) = (cluster.connect(0), cluster.connect(1));
    let writing = std::thread::spawn(move || {
        let script = "for i = 1, 5 do redis.call('incr', 'part:' .. i) end return redis.call('rpush', 'jobs', 1)";
        for _ in 0..300 {
            let eval = redis::cmd("EVAL").arg(script).arg(0).query(&mut writer);
            let _: u64 = eval.expect("it runs");
        }
    });
    let mut seen = 0;
    eventually("the peer has the last write", || {
        let script = "return redis.call('mget', 'part:1', 'part:2', 'part:3', 'part:4', 'part:5')";
        let eval = redis::cmd("EVAL").arg(script).arg(0).query(&mut reader);
        let parts: Vec<Option<u64>> = eval.expect("it runs");
        assert!(parts.iter().all(|part| *part == parts[0]), "{parts:?}");
        let last = parts[0].unwrap_or(0);
        assert!(last >= seen);
        seen = last;
        seen == 300
    });
    writing.join().expect("written");
    assert_eq!(ask::<u64>(&mut reader, "LLEN jobs"), 300);
}
