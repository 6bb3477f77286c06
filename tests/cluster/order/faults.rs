//! In a partition every node goes on counting, reading and updating. Only the majority decides.

use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::thread::sleep;
use std::time::Duration;

use super::{await_voters, pool, start};
use crate::forwarding::{assert_error, await_online, call, pipeline, reply, send};
use crate::nodes::Cluster;
use crate::proxy::Way;
use crate::support::eventually;
use crate::tools::overview::await_problem;

/// Cuts a node off from the two others, and waits until it knows that.
pub fn cut_off(cluster: &Cluster, node: usize) {
    cluster.between(&[node], &[(node + 1) % 3, (node + 2) % 3], Way::Reset);
    eventually("the node has no majority", || {
        cluster.server(node).info("primary_lacks_quorum").as_deref() == Some("1")
    });
}

#[test]
fn a_node_that_is_cut_off_counts_and_updates_but_does_not_decide() {
    for node in [0, 2] {
        let cluster = start(3, &["--local-prefix", "rate:", "--cluster-node-timeout", "2000"]);
        let [alone, other] = &mut [node, 1].map(|node| cluster.server(node).connect());
        pipeline(other, &["RPUSH jobs first", "SET session ann"]);
        cut_off(&cluster, node);
        let commands = ["INCR views", "SETEX cart 600 book", "SET session bob", "SET rate:a 1 NX"];
        assert_eq!(pipeline(alone, &commands), ["(integer) 1", "OK", "OK", "OK"]);
        assert_eq!(pipeline(alone, &["GET cart", "DBSIZE"]), ["\"book\"", "(integer) 5"]);
        for decision in ["SET lock me NX", "LPOP jobs", "EVAL \"return 1\" 1 lock", "WATCH lock"] {
            let refusal = call(alone, decision);
            assert_error(&refusal, "NOQUORUM");
            assert!(refusal.contains("local-prefix") && refusal.contains("TAKEOVER"), "{refusal}");
        }
        eventually("the majority decides", || call(other, "SET lock you NX") == "OK");
        assert_eq!(pipeline(other, &["INCR views", "DEL session"]), ["(integer) 1"; 2]);
        await_online(cluster.heal());
        cluster.converge();
        let merged = call(alone, "MGET views cart lock session");
        assert_eq!(merged, "1) \"2\"\n2) \"book\"\n3) \"you\"\n4) (nil)", "the logout holds");
    }
}

/// The timeout is never reached, so nothing here waits for a failover.
#[test]
fn updates_outlive_a_primary_that_is_silent() {
    let cluster = start(3, &["--cluster-node-timeout", "600000"]);
    let [primary, follower, _] = &mut pool(&cluster);
    let remover = &mut cluster.server(2).connect();
    assert_eq!(call(remover, "SET c 3"), "OK");
    cluster.between(&[0], &[1, 2], Way::Silent);
    send(remover, &["DEL c"]);
    send(primary, &["SETEX a 600 1", "GET a"]);
    send(follower, &["SETEX b 600 2", "GET b"]);
    assert_eq!([reply(primary), reply(primary)], ["OK", "\"1\""]);
    assert_eq!([reply(follower), reply(follower)], ["OK", "\"2\""]);
    assert_eq!(reply(remover), "(closed)", "its outcome is unknown");
    cluster.heal().converge();
    assert_eq!(call(follower, "MGET a b"), "1) \"1\"\n2) \"2\"");
}

#[test]
fn a_follower_that_is_silent_stops_no_decision() {
    let cluster = start(3, &["--cluster-node-timeout", "600000"]);
    let [_, follower, silent] = &mut pool(&cluster);
    cluster.between(&[2], &[0, 1], Way::Silent);
    assert_eq!(call(silent, "INCR views"), "(integer) 1");
    for lock in 0..20 {
        assert_eq!(call(follower, &format!("SET lock:{lock} me NX")), "OK");
    }
    cluster.heal().converge();
}

/// Node 2 reaches node 1, but node 1 carries no tunnel to the primary.
#[test]
fn a_connection_keeps_its_order_on_a_node_that_has_no_way_to_the_primary() {
    let cluster = start(3, &[]);
    let client = &mut cluster.server(2).connect();
    cluster.refuse_dials_of(0);
    cluster.network.set(1, 0, Way::NoNew);
    cluster.between(&[0], &[2], Way::Reset);
    eventually("the link is down", || cluster.peer(2, 0).contains(",link=down,"));
    for _ in 0..50 {
        let replies = ["INCR n", "SET n 5", "INCR n", "GET n"].map(|it| call(client, it));
        assert_eq!(replies[1..], ["OK", "(integer) 6", "\"6\""]);
    }
    cluster.heal().converge();
    assert_eq!(call(&mut cluster.server(0).connect(), "GET n"), "\"6\"");
}

#[test]
fn the_last_of_three_nodes_counts_and_keeps_sessions() {
    let mut cluster = start(3, &[]);
    let last = &mut cluster.server(2).connect();
    cluster.kill(0);
    cluster.kill(1);
    let commands = ["INCR views", "SETEX session 600 ann", "GET session"];
    assert_eq!(commands.map(|it| call(last, it)), ["(integer) 1", "OK", "\"ann\""]);
}

#[test]
fn a_group_of_two_decides_while_one_node_is_shut_down() {
    for node in [0, 1] {
        let mut cluster = start(2, &["--appendonly", "yes"]);
        await_problem(&cluster, 0, "group-of-two", "Start a third node");
        cluster.server(node).send_signal(rustix::process::Signal::TERM);
        let other = 1 - node;
        eventually("the node has ended", || cluster.peer(other, node).contains(",link=down,"));
        assert_eq!(call(&mut cluster.server(other).connect(), "SET lock me NX"), "OK");
        cluster.start_again(node);
        await_voters(&cluster, 2);
        assert_eq!(call(&mut cluster.server(node).connect(), "SET lock you NX"), "(nil)");
    }
}

#[test]
fn a_node_without_a_majority_reports_no_expiry() {
    let cluster = start(3, &["--notify-keyspace-events", "Ex", "--cluster-node-timeout", "2000"]);
    cut_off(&cluster, 2);
    let [listener, client] = &mut [2, 2].map(|node| cluster.server(node).connect());
    call(listener, "SUBSCRIBE __keyevent@0__:expired end");
    reply(listener);
    call(client, "SET session ann PX 1");
    eventually("the key is removed", || {
        cluster.server(2).info("expired_keys").as_deref() == Some("1")
    });
    call(client, "PUBLISH end now");
    assert!(reply(listener).ends_with("\"now\""));
}

/// The member takes longer to reach the primary than the follower's lease lasts. The DEL is short,
/// and travels on another connection.
#[test]
fn an_update_does_not_overtake_a_count_of_its_connection() {
    let cluster = start(3, &["--cluster-node-timeout", "600000"]);
    let [_, follower, _] = &mut pool(&cluster);
    assert_eq!(pipeline(follower, &["SET other 1", "GET other"]), ["OK", "\"1\""]);
    let member = String::from_iter((0..25_000).map(|_| format!("{:016x}", rand::random::<u64>())));
    cluster.between(&[0], &[1], Way::Throttled { bytes_per_s: 100_000, delay: Duration::ZERO });
    assert_eq!(call(follower, &format!("SADD online {member}")), "(integer) 1");
    assert_eq!(call(follower, "DEL online"), "(integer) 1");
    cluster.heal().converge();
    assert_eq!(call(follower, "EXISTS online"), "(integer) 0");
}

/// The SET reaches the primary after the follower has given it up, and long before the CLOSE.
#[test]
fn a_set_that_a_follower_has_run_itself_does_not_undo_a_later_logout() {
    let cluster = start(3, &["--cluster-node-timeout", "600000"]);
    let [primary, follower, _] = &mut pool(&cluster);
    assert_eq!(call(follower, "SET other 1"), "OK");
    let delay = Duration::from_secs(3);
    cluster.between(&[0, 2], &[1], Way::Slow(delay));
    assert_eq!(call(follower, "SET session ann"), "OK");
    assert_eq!(call(follower, "DEL session"), "(integer) 1");
    sleep(delay);
    cluster.heal().converge();
    assert_eq!(call(primary, "GET session"), "(nil)");
}

/// The cut finds the logins at all stages: on their way, executed, and confirmed.
#[test]
fn a_logout_holds_although_its_login_has_also_run_on_a_primary_that_is_cut_off() {
    let cluster = start(3, &["--cluster-node-timeout", "4000"]);
    let (logouts, is_over) = (AtomicUsize::new(0), AtomicBool::new(false));
    let visit = |user: usize| {
        let (client, mut ended) = (&mut cluster.server(1 + user % 2).connect(), Vec::new());
        for key in (0..).map(|visit| format!("session:{user}:{visit}")) {
            if is_over.load(SeqCst) || call(client, &format!("SET {key} ann")) != "OK" {
                break;
            }
            if call(client, &format!("DEL {key}")) != "(integer) 1" {
                break;
            }
            ended.push(key);
            logouts.fetch_add(1, SeqCst);
        }
        ended
    };
    let ended: Vec<String> = std::thread::scope(|scope| {
        let users = Vec::from_iter((0..24).map(|user| scope.spawn(move || visit(user))));
        eventually("users log out", || logouts.load(SeqCst) > 100);
        cluster.between(&[0], &[1, 2], Way::Silent);
        sleep(Duration::from_secs(1));
        is_over.store(true, SeqCst);
        users.into_iter().flat_map(|user| user.join().expect("a user")).collect()
    });
    eventually("another node is the primary", || {
        [1, 2].iter().any(|node| cluster.server(*node).info("is_primary").as_deref() == Some("1"))
    });
    await_online(cluster.heal());
    cluster.converge();
    let client = &mut cluster.server(0).connect();
    let back = ended.iter().filter(|key| call(client, &format!("GET {key}")) != "(nil)");
    assert_eq!(Vec::from_iter(back), Vec::<&String>::new());
}

/// The follower is cut off after the primary has run its request, and before the reply arrives.
#[test]
fn a_job_in_a_set_or_sorted_set_is_not_added_again_after_its_pop() {
    for (add, pop) in [("ZADD jobs 1 job", "ZPOPMIN jobs"), ("SADD jobs job", "SPOP jobs")] {
        let cluster = start(3, &["--cluster-node-timeout", "600000"]);
        let [worker, _, producer] = &mut pool(&cluster);
        assert_eq!(call(producer, "SET other 1"), "OK");
        cluster.between(&[0], &[2], Way::Slow(Duration::from_millis(200)));
        send(producer, &["SET other 2", add]);
        let statistic = format!("cmdstat_{}", add[..4].to_lowercase());
        eventually("the job is added", || cluster.server(0).info(&statistic).is_some());
        cluster.between(&[0, 1], &[2], Way::Silent);
        assert!(call(worker, pop).contains("job"));
        reply(producer);
        cluster.heal().converge();
        assert_eq!(call(worker, "EXISTS jobs"), "(integer) 0", "{add}");
    }
}
