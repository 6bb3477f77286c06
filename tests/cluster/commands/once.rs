//! A client that gets no reply may retry on another node. The command counts once in the end, even
//! if the two nodes had not heard of each other.

use crate::clients::{ask, tell, try_ask};
use crate::groups;
use crate::nodes::Cluster;
use crate::proxy::Way;
use crate::support::eventually;

/// What counts, with the command that reads it and what is read after it has counted once.
const COUNTS: &[(&str, &str, &str)] = &[
    ("INCR views", "GET views", "1"),
    ("INCRBY sold 5", "GET sold", "5"),
    ("DECRBY stock 3", "GET stock", "-3"),
    ("INCREX quota BYINT 2 UBOUND 9", "GET quota", "2"),
    ("HINCRBY user visits 7", "HGET user visits", "7"),
    ("ZINCRBY board 2.5 ann", "ZSCORE board ann", "2.5"),
    ("ZADD board CH INCR 4 eve", "ZSCORE board eve", "4"),
    ("ZADD board 1 incr 6 joe", "ZSCORE board joe", "6"),
    ("INCRBYFLOAT litres 0.1", "GET litres", "0.1"),
    ("INCREX hours BYFLOAT 1.25", "GET hours", "1.25"),
    ("HINCRBYFLOAT user spent -2.5", "HGET user spent", "-2.5"),
    // Infinity cannot be taken back.
    ("ZINCRBY board inf bob", "ZSCORE board bob", "inf"),
];

fn once(cluster: &Cluster, node: usize, command: &str) {
    let token = command.replace(' ', "-");
    let _: redis::Value = ask(&mut cluster.connect(node), &format!("ONCE {token} {command}"));
}

#[test]
fn what_runs_on_both_sides_of_a_partition_counts_once() {
    let cluster = Cluster::start(3);
    for before in ["SET views 0", "HSET user visits 0"] {
        ask::<redis::Value>(&mut cluster.connect(0), before);
    }
    cluster.converge();
    cluster.between(&[0], &[1, 2], Way::Reset);
    for node in 0..2 {
        COUNTS.iter().for_each(|(command, ..)| once(&cluster, node, command));
        // Others count as well.
        ask::<i64>(&mut cluster.connect(node), "INCR visitors");
    }
    cluster.heal();
    for node in 0..3 {
        let mut client = cluster.connect(node);
        // Until the other side's writes have arrived, each command counts once anyway.
        eventually("both visitors count", || ask::<i64>(&mut client, "GET visitors") == 2);
        for (command, read, expected) in COUNTS {
            eventually(&format!("{command} counts once"), || {
                ask::<String>(&mut client, read) == *expected
            });
        }
    }
    // Retries still find the record.
    for node in 0..3 {
        COUNTS.iter().for_each(|(command, ..)| once(&cluster, node, command));
    }
    cluster.converge();
    for (_, read, expected) in COUNTS {
        assert_eq!(ask::<String>(&mut cluster.connect(1), read), *expected);
    }
}

/// A reset that has seen one run of a command has seen the command.
#[test]
fn a_retry_of_a_count_that_was_reset_does_not_count() {
    let cluster = Cluster::start(2);
    cluster.between(&[0], &[1], Way::Reset);
    let mut first = cluster.connect(0);
    for command in ["INCR views", "HINCRBY user visits 7"] {
        once(&cluster, 0, command);
    }
    for command in ["DEL views", "INCRBY views 10", "HSET user visits 20"] {
        ask::<i64>(&mut first, command);
    }
    for command in ["INCR views", "HINCRBY user visits 7"] {
        once(&cluster, 1, command);
    }
    tell(&mut cluster.connect(1), &["INCRBY views 5", "HINCRBY user visits 5"]);
    cluster.heal();
    for node in 0..2 {
        let mut client = cluster.connect(node);
        eventually("both sides count", || ask::<i64>(&mut client, "GET views") == 15);
        eventually("the field has both", || ask::<i64>(&mut client, "HGET user visits") == 25);
    }
}

#[test]
fn a_history_has_a_repeated_fraction_once() {
    let cluster = groups::start_with(&["main", "main"], &["--history-prefix", "h:"]);
    let commands = [
        "INCRBYFLOAT h:a 0.1",
        "HINCRBYFLOAT h:b f 0.1",
        "ZINCRBY h:c 0.1 m",
        "INCREX h:d BYFLOAT 0.1",
    ];
    // The sum is rounded, so that the counter gets another amount than its history.
    tell(&mut cluster.connect(0), &["SET h:a 1000000"]);
    cluster.converge();
    cluster.between(&[0], &[1], Way::Reset);
    for node in 0..2 {
        commands.iter().for_each(|command| once(&cluster, node, command));
    }
    cluster.heal().converge();
    for (node, key) in (0..2).flat_map(|node| ["a", "b", "c", "d"].map(|key| (node, key))) {
        let range = format!("TS.RANGE h:{key} - + AGGREGATION sum 60000");
        let points: Vec<(u64, f64)> = ask(&mut cluster.connect(node), &range);
        assert_eq!(points.iter().map(|(_, sum)| *sum).collect::<Vec<_>>(), [0.1], "{key}");
    }
}

/// The first attempts wait on a node that is cut off, and arrive after their retries were flushed.
#[test]
fn a_flush_never_takes_a_command_twice() {
    let cluster = Cluster::start(3);
    let sell = |node| (0..20).for_each(|sale| once(&cluster, node, &format!("INCRBY sold {sale}")));
    let mut job = cluster.connect(0);
    cluster.between(&[0, 1], &[2], Way::Reset);
    sell(1);
    eventually("the sales have arrived", || try_ask(&mut job, "GET sold") == Ok(190));
    assert_eq!(ask::<i64>(&mut job, "GETDEL sold"), 190);
    sell(2);
    tell(&mut cluster.connect(2), &["INCRBY sold 1000"]);
    cluster.heal();
    let mut taken = 0;
    eventually("the last sale is flushed", || {
        taken += ask::<Option<i64>>(&mut job, "GETDEL sold").unwrap_or(0);
        taken >= 1000
    });
    cluster.converge();
    assert_eq!((taken, ask::<Option<i64>>(&mut job, "GET sold").unwrap_or(0)), (1000, 0));
}

/// The third node is cut off from the one that has run the command.
#[test]
fn wait_after_a_retry_covers_the_record_that_has_answered_it() {
    let mut cluster = Cluster::with(3, &["--cluster-sync-interval", "3600"]);
    cluster.converge();
    cluster.refuse_dials_of(1);
    cluster.between(&[0], &[2], Way::Silent);
    let long = "x".repeat(300);
    tell(&mut cluster.connect(0), &[&format!("SET text {long}")]);
    for (command, read, value) in
        [("HINCRBY usage acme 5", "HGET usage acme", "5"), ("GETSET text new", "GET text", "new")]
    {
        let request = format!("ONCE {} {command}", command.replace(' ', "-"));
        tell(&mut cluster.connect(0), &[&request, "WAIT 1 0"]);
        tell(&mut cluster.connect(1), &[&request, "WAIT 2 0"]);
        assert_eq!(ask::<Option<String>>(&mut cluster.connect(2), read).as_deref(), Some(value));
    }
    cluster.kill(0);
    cluster.kill(1);
    assert_eq!(
        ask::<i64>(&mut cluster.connect(2), "ONCE HINCRBY-usage-acme-5 HINCRBY usage acme 5"),
        5
    );
}

/// Runs all commands on a node, and then counts beside them, which shows when they have arrived.
fn run_all(cluster: &Cluster, node: usize) {
    COUNTS.iter().for_each(|(command, ..)| once(cluster, node, command));
    ask::<i64>(&mut cluster.connect(node), "INCR attempts");
}

/// Waits until the running nodes have both attempts, and each command counts once.
fn expect_once(cluster: &Cluster) {
    for node in cluster.running() {
        let mut client = cluster.connect(node);
        eventually("both have arrived", || try_ask(&mut client, "GET attempts") == Ok(2));
        for (command, read, expected) in COUNTS {
            eventually(&format!("{command} counts once"), || {
                ask::<String>(&mut client, read) == *expected
            });
        }
    }
}

/// The node counts in another epoch after the restart.
#[test]
fn a_command_counts_once_if_its_first_node_restarts() {
    let folder = tempfile::tempdir().expect("a folder");
    let dir = ["--dir", folder.path().to_str().expect("UTF-8")];
    let mut cluster = Cluster::planned(&["--appendonly", "yes", "--appendfsync", "always"]);
    cluster.run_with(0, &dir);
    cluster.run(1);
    cluster.wait_for_links();
    cluster.between(&[0], &[1], Way::Reset);
    run_all(&cluster, 0);
    cluster.kill(0);
    run_all(&cluster, 1);
    cluster.run_with(0, &dir);
    expect_once(cluster.heal());
}

#[test]
fn a_command_counts_once_if_its_first_node_is_lost() {
    let mut cluster = Cluster::start(3);
    cluster.between(&[0, 2], &[1], Way::Reset);
    run_all(&cluster, 0);
    let mut witness = cluster.connect(2);
    eventually("it has arrived", || try_ask(&mut witness, "GET attempts") == Ok(1));
    cluster.kill(0);
    run_all(&cluster, 1);
    expect_once(cluster.heal());
}

/// The old group may drop the keys before it has noticed the retries.
#[test]
fn a_command_counts_once_if_its_key_moves() {
    let cluster = groups::start(&["main", "main", "b"]);
    cluster.between(&[0], &[1, 2], Way::Reset);
    run_all(&cluster, 0);
    run_all(&cluster, 1);
    groups::give(cluster.heal(), (0, 16_383), 2);
    expect_once(&cluster);
}

/// The third node keeps all tokens, but not the keys of the first group.
#[test]
fn a_token_does_not_arrive_through_another_group_without_its_count() {
    let mut cluster = groups::start_with(&["main", "main", "b"], &["--cluster-sync-interval", "1"]);
    cluster.wait_for_links();
    cluster.refuse_dials_of(2);
    cluster.between(&[0], &[1], Way::Reset);
    tell(&mut cluster.connect(0), &["ONCE token INCR views"]);
    let rounds = |cluster: &Cluster| -> u64 {
        cluster.server(1).info("sync_rounds").and_then(|it| it.parse().ok()).expect("a number")
    };
    let before = rounds(&cluster);
    let mut writer = cluster.connect(0);
    // The second node asks the other group again only if that reports further batches.
    eventually("it has asked the other group", || {
        ask::<i64>(&mut writer, "INCR other");
        rounds(&cluster) >= before + 3
    });
    cluster.kill(0);
    assert_eq!(ask::<i64>(&mut cluster.connect(1), "ONCE token INCR views"), 1);
    assert_eq!(ask::<Option<i64>>(&mut cluster.connect(1), "GET views"), Some(1));
}

/// The records of a user who may not write all keys are apart from those of others.
#[test]
fn a_user_with_few_keys_counts_once_on_both_sides() {
    let cluster = Cluster::start(2);
    let mut limited_users = [0, 1].map(|node| cluster.connect(node));
    for limited in &mut limited_users {
        tell(limited, &["ACL SETUSER limited on nopass ~v:* +@all", "AUTH limited x"]);
    }
    cluster.between(&[0], &[1], Way::Reset);
    for (node, limited) in limited_users.iter_mut().enumerate() {
        // Another user has the token first, for another command.
        ask::<i64>(&mut cluster.connect(node), "ONCE token INCR views");
        assert_eq!(ask::<i64>(limited, "ONCE token INCR v:1"), 1);
        ask::<i64>(&mut cluster.connect(node), "INCR attempts");
    }
    cluster.heal();
    for (node, limited) in limited_users.iter_mut().enumerate() {
        let mut client = cluster.connect(node);
        // Until the other side's writes have arrived, each command counts once anyway.
        eventually("both have arrived", || ask::<i64>(&mut client, "GET attempts") == 2);
        eventually("the restricted user counts once", || ask::<i64>(limited, "GET v:1") == 1);
        eventually("the other user does, too", || ask::<i64>(&mut client, "GET views") == 1);
    }
    cluster.converge();
    for limited in &mut limited_users {
        assert_eq!(ask::<i64>(limited, "GET v:1"), 1, "and it stays so");
    }
}

#[test]
fn the_records_of_repeated_commands_end_soon_after_their_tokens() {
    const KEYS: usize = 2_000;
    let cluster = Cluster::start(2);
    cluster.converge();
    let field = |node, name| -> u64 {
        cluster.server(node).info(name).and_then(|it| it.parse().ok()).expect("a number")
    };
    cluster.between(&[0], &[1], Way::Reset);
    let mut events = redis::pipe();
    for key in 0..KEYS {
        events.cmd("ONCE").arg(key).arg(("RETENTION", 5, "INCR", key));
    }
    (0..2).for_each(|node| events.exec(&mut cluster.connect(node)).expect("replies"));
    cluster.heal();
    eventually("both nodes have found the repeated commands", || {
        (0..2).all(|node| field(node, "headcount_once_tokens") == 3 * KEYS as u64)
    });
    let counted_bytes = field(0, "headcount_once_tokens_bytes");
    let used_bytes = field(0, "used_memory");
    eventually("they have ended", || {
        (0..2).all(|node| field(node, "headcount_once_tokens_bytes") == 0)
    });
    eventually("their memory is free", || field(0, "used_memory") + counted_bytes / 2 < used_bytes);
    for node in 0..2 {
        let keys: Vec<usize> = (0..KEYS).collect();
        let counts = redis::cmd("MGET").arg(keys).query(&mut cluster.connect(node));
        assert_eq!(counts, Ok(vec![1; KEYS]));
    }
}
