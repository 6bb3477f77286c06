//! The feature behind each kind of packet works between old and new nodes, in both directions.

use headcount_needs::needs;
use tempfile::TempDir;

use super::run;
use crate::clients::{ask, tell, try_ask};
use crate::commands::conflicts::{await_counts, await_problem, concurrently, replicated};
use crate::commands::recording::{await_last, roles};
use crate::nodes::Cluster;
use crate::proxy::Way;
use crate::support::{eventually, patience, program};
use crate::tools::overview::{await_overview, node_of};
use crate::view::await_view;

const OLD: bool = true;
const NEW: bool = false;
const BOTH_WAYS: [(usize, usize); 2] = [(0, 1), (1, 0)];

/// Starts nodes one after the other, so that node 0 has served longest.
fn mixed(nodes: &[bool], flags: &[&str]) -> Cluster {
    let mut cluster = Cluster::planned(flags);
    nodes.iter().enumerate().for_each(|(node, is_old)| run(&mut cluster, node, *is_old, &[]));
    cluster
}

#[needs("release")]
#[test]
fn writes_are_confirmed_and_deletions_collected() {
    let cluster = mixed(&[NEW, OLD], &[]);
    for (from, to) in BOTH_WAYS {
        let (writer, reader) = (&mut cluster.connect(from), &mut cluster.connect(to));
        for (write, value) in [("INCRBY views 7", Some(7)), ("DEL views", None)] {
            tell(writer, &[write]);
            assert_eq!(ask::<u64>(writer, "WAIT 1 0"), 1);
            assert_eq!(ask::<Option<u64>>(reader, "GET views"), value);
        }
    }
    eventually("the tombstones are collected", || {
        (0..2).all(|node| cluster.server(node).info("tombstones_waiting").as_deref() == Some("0"))
    });
}

/// With the view, the new node also sends packets that the old one may not know.
#[needs("release")]
#[test]
fn published_messages_arrive() {
    let cluster = mixed(&[NEW, OLD], &[]);
    for view in ["no", "yes"] {
        tell(&mut cluster.connect(0), &[&format!("CONFIG SET single-server-view {view}")]);
        for (from, to) in BOTH_WAYS {
            let mut client = cluster.connect(to);
            let mut subscriber = client.as_pubsub();
            subscriber.subscribe("news").expect("a subscription");
            tell(&mut cluster.connect(from), &[&format!("PUBLISH news {from}")]);
            assert_eq!(subscriber.get_message().and_then(|it| it.get_payload()), Ok(from));
        }
    }
}

#[needs("release")]
#[test]
fn status_shows_both_nodes_whichever_is_asked() {
    let cluster = mixed(&[NEW, OLD], &[]);
    for asked in 0..2 {
        await_overview(&cluster, asked, "all is well", |it| {
            it["status"] == "ok"
                && it["totals"]["nodes_up"] == 2
                && node_of(it, 0)["version"] == env!("CARGO_PKG_VERSION")
        });
    }
}

#[needs("release")]
#[test]
fn streams_are_replicated() {
    let cluster = mixed(&[NEW, OLD], &[]);
    [0, 1, 0].into_iter().for_each(|node| replicated(&cluster, node, &["XADD log * f v"]));
    assert_eq!([0, 1].map(|node| ask::<u64>(&mut cluster.connect(node), "XLEN log")), [3, 3]);
}

/// Node 2 hears of the MSET of node 0 only through node 1, which writes to one of its keys.
#[needs("release")]
#[test]
fn marks_keep_a_command_whole_on_its_way_through_another_node() {
    for nodes in [[OLD, NEW, OLD], [NEW, OLD, NEW]] {
        let cluster = mixed(&nodes, &[]);
        (0..3).for_each(|node| replicated(&cluster, node, &["INCR ready"]));
        cluster.between(&[0], &[2], Way::Silent);
        tell(&mut cluster.connect(0), &["MSET a 10 b 10", "WAIT 1 0"]);
        tell(&mut cluster.connect(1), &["INCR a"]);
        let reader = &mut cluster.connect(2);
        eventually("the increment arrives", || {
            let (a, b): (Option<u64>, Option<u64>) = ask(reader, "MGET a b");
            assert_eq!(a.is_some(), b.is_some());
            a == Some(11)
        });
    }
}

#[needs("release")]
#[test]
fn old_and_new_nodes_read_the_sums_of_each_other() {
    let mut cluster = mixed(&[OLD, NEW], &["--history-prefix", "views"]);
    for total in [14, 28] {
        (0..2).for_each(|node| tell(&mut cluster.connect(node), &["INCRBY views 7"]));
        for (node, ms) in (0..2).flat_map(|it| [60_000, 3_600_000, 86_400_000].map(|ms| (it, ms))) {
            let line = format!("TS.RANGE views - + AGGREGATION sum {ms}");
            eventually(&line, || {
                let sums: Vec<(u64, i64)> = ask(&mut cluster.connect(node), &line);
                sums.iter().map(|(_, sum)| sum).sum::<i64>() == total
            });
        }
        cluster.stop(0);
        run(&mut cluster, 0, NEW, &[]);
    }
}

#[needs("release")]
#[test]
fn health_reports_tell_versions_and_settings() {
    let cluster = mixed(&[NEW, OLD], &[]);
    tell(&mut cluster.connect(0), &["CONFIG SET history-prefix views"]);
    for (from, to) in BOTH_WAYS {
        let version = cluster.server(from).info("headcount_version").expect("a version");
        await_overview(&cluster, to, "the version is known", |it| {
            node_of(it, from)["version"] == version
        });
        await_problem(&cluster, to, "settings-differ", "history-prefix");
    }
}

/// The timeout is never reached, so each new primary needs the votes of the other nodes.
#[needs("release")]
#[test]
fn the_role_of_the_primary_passes_from_old_to_new_and_back() {
    let timeout_ms = (10 * patience()).as_millis().to_string();
    let flags =
        ["--primary-prefix", "*", "--primary-quorum", "yes", "--cluster-node-timeout", &timeout_ms];
    let (mut cluster, mut ids) = (mixed(&[OLD, NEW, OLD, NEW, OLD], &flags), Vec::new());
    for primary in 0..3 {
        let mut clients: Vec<_> = cluster.running().map(|node| cluster.connect(node)).collect();
        ids.extend((0..30).map(|turn| ask::<u64>(&mut clients[turn % (5 - primary)], "INCR id")));
        cluster.stop(primary);
    }
    assert_eq!(ids, Vec::from_iter(1..=90));
}

/// The timeout is never reached, so the old node must not wait for an answer of the new one.
#[needs("release")]
#[test]
fn an_old_node_becomes_the_primary_of_the_view_beside_a_new_one() {
    let timeout_ms = (10 * patience()).as_millis().to_string();
    let flags = ["--single-server-view", "yes", "--cluster-node-timeout", &timeout_ms];
    let mut cluster = mixed(&[OLD, OLD, NEW], &flags);
    tell(&mut cluster.connect(0), &["SET a 1", "WAIT 2 0"]);
    cluster.stop(0);
    assert_eq!([1, 2].map(|node| ask::<u64>(&mut cluster.connect(node), "DBSIZE")), [1, 1]);
}

#[needs("release")]
#[test]
fn a_primary_without_a_quorum_is_refused_until_that_is_turned_on() {
    let folders = [(); 2].map(|()| TempDir::new().expect("a folder"));
    let dirs = folders.each_ref().map(|it| ["--dir", it.path().to_str().expect("UTF-8")]);
    let mut cluster = Cluster::planned(&["--appendonly", "yes", "--primary-prefix", "id"]);
    (0..2).for_each(|node| run(&mut cluster, node, OLD, &dirs[node]));
    tell(&mut cluster.connect(0), &["INCR id", "WAIT 1 0"]);
    cluster.stop(1);
    cluster.program = program();
    cluster.run_with(1, &dirs[1]);
    eventually("the old node and the directive are named", || {
        let log = std::fs::read_to_string(folders[1].path().join("log")).expect("a log");
        log.lines()
            .any(|it| it.contains("00000001 runs 0.5.0") && it.contains("primary-quorum yes"))
    });
    let incr = || redis::cmd("INCR").arg("id").query::<u64>(&mut cluster.connect(1));
    assert_eq!(incr().expect_err("a second primary").code(), Some("NOQUORUM"));
    let taken_over = try_ask::<String>(&mut cluster.connect(1), "CLUSTER FAILOVER TAKEOVER");
    assert!(taken_over.expect_err("a useless takeover").to_string().contains("primary-quorum yes"));

    (0..2).for_each(|node| tell(&mut cluster.connect(node), &["CONFIG SET primary-quorum yes"]));
    eventually("the new node gets the next id", || incr() == Ok(2));
}

/// The refused node has gone on as the primary. The two upgraded nodes are a majority without it.
#[needs("release")]
#[test]
fn nodes_that_have_refused_a_primary_fetch_its_writes_before_they_use_the_quorum() {
    let folders = [(); 3].map(|()| TempDir::new().expect("a folder"));
    let dirs = folders.each_ref().map(|it| ["--dir", it.path().to_str().expect("UTF-8")]);
    let mut cluster = Cluster::planned(&["--appendonly", "yes", "--primary-prefix", "id"]);
    (0..3).for_each(|node| run(&mut cluster, node, OLD, &dirs[node]));
    tell(&mut cluster.connect(0), &["INCR id", "WAIT 2 0"]);
    cluster.program = program();
    for node in [1, 2] {
        cluster.stop(node);
        cluster.run_with(node, &dirs[node]);
        await_problem(&cluster, node, "primary-no-quorum", "00000001 runs 0.5.0");
    }
    let incr = |node| redis::cmd("INCR").arg("id").query::<u64>(&mut cluster.connect(node));
    eventually("the old node gives out an id", || incr(0) == Ok(2));

    cluster.between(&[0], &[1, 2], Way::Reset);
    (0..3).for_each(|node| tell(&mut cluster.connect(node), &["CONFIG SET primary-quorum yes"]));
    let mut client = cluster.connect(1);
    let asking = std::thread::spawn(move || {
        let mut id = None;
        eventually("a new node gives out an id", || {
            id = try_ask::<u64>(&mut client, "INCR id").ok();
            id.is_some()
        });
        id
    });
    // An election among two connected nodes takes a small part of this time.
    std::thread::sleep(std::time::Duration::from_secs(3));
    cluster.heal();
    assert_eq!(asking.join().expect("a reply"), Some(3));
}

#[needs("release")]
#[test]
fn the_view_shares_subscribers_and_scripts() {
    let cluster = mixed(&[NEW, OLD], &["--single-server-view", "yes"]);
    await_view(&cluster);
    for (from, to) in BOTH_WAYS {
        let digest: String =
            ask(&mut cluster.connect(from), &format!("SCRIPT LOAD return({from})"));
        assert_eq!(ask::<usize>(&mut cluster.connect(to), &format!("EVALSHA {digest} 0")), from);
    }
}

#[needs("release")]
#[test]
fn old_and_new_recorders_write_each_event_once() {
    for nodes in [[OLD, NEW, NEW], [NEW, OLD, OLD]] {
        let cluster = mixed(&nodes, &["--events-prefix", "online"]);
        let client = &mut cluster.connect(roles(&cluster)[1]);
        for (write, event) in [("SADD online ann", "join"), ("SREM online ann", "leave")] {
            tell(client, &[write]);
            await_last(client, "ann", event);
        }
        cluster.converge();
        assert_eq!(ask::<u64>(client, "XLEN hc:events:{online}"), 2);
    }
}

#[needs("release")]
#[test]
fn claims_reveal_a_job_that_both_nodes_have_given_out() {
    let cluster = mixed(&[NEW, OLD], &[]);
    replicated(&cluster, 0, &["RPUSH jobs a b"]);
    concurrently(&cluster, [&["LPOP jobs"]; 2]);
    await_counts(&cluster, [1, 0, 0, 0]);
}

#[needs("release")]
#[test]
fn a_retry_counts_once_between_releases_and_across_the_upgrade() {
    let folder = tempfile::tempdir().expect("a folder");
    let dir = ["--dir", folder.path().to_str().expect("UTF-8"), "--appendonly", "yes"];
    let mut cluster = mixed(&[NEW], &[]);
    run(&mut cluster, 1, OLD, &dir);
    let count = |cluster: &Cluster, node, token: &str| {
        tell(&mut cluster.connect(node), &[&format!("ONCE {token} INCR sold"), "INCR attempts"]);
    };
    let expect = |cluster: &Cluster, attempts: u64, sold: u64| {
        for mut client in [0, 1].map(|node| cluster.connect(node)) {
            eventually("all have arrived", || try_ask(&mut client, "GET attempts") == Ok(attempts));
            eventually("each counts once", || try_ask(&mut client, "GET sold") == Ok(sold));
        }
    };
    for (turn, (first, second)) in (1..).zip(BOTH_WAYS) {
        cluster.between(&[0], &[1], Way::Reset);
        [first, second].into_iter().for_each(|node| count(&cluster, node, &format!("cut{first}")));
        expect(cluster.heal(), 2 * turn, turn);
    }
    count(&cluster, 0, "new");
    expect(&cluster, 5, 3);
    count(&cluster, 1, "new");
    expect(&cluster, 6, 3);
    // The old node has the only record of this command while it is upgraded.
    cluster.between(&[0], &[1], Way::Reset);
    [1, 0].into_iter().for_each(|node| count(&cluster, node, "upgrade"));
    cluster.stop(1);
    cluster.heal();
    run(&mut cluster, 1, NEW, &dir);
    expect(&cluster, 8, 4);
    ["cut0", "cut1", "new", "upgrade", "later"].iter().for_each(|token| count(&cluster, 1, token));
    expect(&cluster, 13, 5);
}
