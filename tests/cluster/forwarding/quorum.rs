//! `primary-quorum`, `min-replicas-to-write` and FAILOVER on real processes.

use super::failover::{await_progress, draw_ids_during};
use super::{
    assert_error, await_blocked, await_online, call, in_order, last, pipeline, reply, send,
};
use crate::groups::give;
use crate::nodes::Cluster;
use crate::proxy::Way;
use crate::support::eventually;

/// A busy machine does not reach this timeout, so all changes of the primary are the test's own.
fn start(groups: &[&str], more: &str) -> Cluster {
    let flags = format!("--primary-prefix {{a}} --cluster-node-timeout 60000 {more}");
    in_order(groups, &Vec::from_iter(flags.split_whitespace()))
}

/// Starts three nodes, and waits until all are voters.
fn with_quorum() -> Cluster {
    let cluster = start(&["main"; 3], "--primary-quorum yes --appendonly yes --appendfsync always");
    for node in 0..3 {
        eventually("all vote", || {
            cluster.server(node).info("primary_voters").is_some_and(|it| it.len() == 3 * 8 + 2)
        });
    }
    cluster
}

fn await_primary(cluster: &Cluster, node: usize) {
    let port = format!("\"{}\"", cluster.server(node).address().port());
    for mut client in cluster.running().map(|at| cluster.server(at).connect()) {
        eventually("all name the primary", || {
            call(&mut client, "SENTINEL GET-MASTER-ADDR-BY-NAME any").ends_with(&port)
        });
    }
}

#[test]
fn no_kind_of_request_is_answered_without_a_majority() {
    let cluster = with_quorum();
    let [worker, counter, other] = &mut [0, 0, 1].map(|node| cluster.server(node).connect());
    assert_eq!(call(counter, "MSET {a}n 1 {a}session ann"), "OK");
    send(worker, &["BLPOP {a}jobs 0"]);
    await_blocked(&cluster, 0, 1);
    let requests: [&[&str]; 6] = [
        &["RPUSH {a}jobs job"],
        &["INCR {a}n"],
        &["GET {a}n"],
        &["MULTI", "SET {a}session bob", "EXEC"],
        &["EVAL \"return redis.call('GET', KEYS[1])\" 1 {a}n"],
        &["EVAL \"for i = 1, 99 do end return redis.call('INCR', KEYS[1])\" 1 {a}n"],
    ];
    let mut clients = requests.map(|_| cluster.server(0).connect());
    cluster.between(&[0], &[1, 2], Way::Silent);
    clients.iter_mut().zip(requests).for_each(|(client, request)| send(client, request));
    assert_eq!(call(counter, "INCR views"), "(integer) 1");
    cluster.between(&[0], &[1, 2], Way::Reset);
    for (client, request) in clients.iter_mut().zip(requests).chain([(worker, requests[0])]) {
        let got = request.iter().fold(String::new(), |_, _| reply(client));
        assert!(got == "(closed)" || got.contains("NOQUORUM"), "{request:?}: {got}");
    }
    assert_error(&call(counter, "GET {a}n"), "NOQUORUM");
    assert!(last(counter, &["MULTI", "INCR {a}n", "EXEC"]).contains("NOQUORUM"));
    assert_error(&call(counter, "EVAL \"redis.call('INCR', '{a}n')\" 1 views"), "NOQUORUM");
    assert_eq!(call(counter, "INCR views"), "(integer) 2");
    assert_eq!(call(other, "GETDEL {a}session"), "\"ann\"");
    await_online(cluster.heal());
    cluster.converge();
    assert_eq!(call(counter, "GET {a}session"), "(nil)");
}

#[test]
fn replies_that_wait_for_a_majority_count_as_memory_of_their_client() {
    let cluster = with_quorum();
    let admin = &mut cluster.server(0).connect();
    let is_large = |word: &str| word.strip_prefix("tot-mem=").is_some_and(|it| it.len() >= 7);
    let mut readers = Vec::new();
    call(admin, "SETRANGE {a}page 3000000 x");
    // A command is executed only in the first moments of an outage, which a slow machine may miss.
    eventually("a reply is held", || {
        cluster.heal();
        call(admin, "EXISTS {a}page");
        let mut reader = cluster.server(0).connect();
        call(&mut reader, &format!("CLIENT SETNAME reader{}", readers.len()));
        cluster.between(&[0], &[1, 2], Way::Silent);
        send(&mut reader, &["GET {a}page"]);
        let name = format!("name=reader{} ", readers.len());
        readers.push(reader);
        (0..100).any(|_| {
            let list = call(admin, "CLIENT LIST");
            list.split("id=").any(|it| it.contains(&name) && it.split(' ').any(is_large))
        })
    });
}

#[test]
fn ids_are_unique_and_all_answered_through_failovers_on_request() {
    draw_ids_during(&mut with_quorum(), |cluster| {
        let to = format!("FAILOVER TO 127.0.0.1 {} TIMEOUT 50", cluster.server(2).address().port());
        let steps = [(0, &*to, 2), (1, "CLUSTER FAILOVER", 1), (2, "SENTINEL FAILOVER any", 2)];
        for (at, command, successor) in steps {
            assert_eq!(call(&mut cluster.server(at).connect(), command), "OK");
            assert_eq!(
                call(&mut cluster.server(0).connect(), "CONFIG SET replica-priority 0"),
                "OK"
            );
            await_primary(cluster, successor);
            await_progress(cluster);
        }
        assert_error(&call(&mut cluster.server(2).connect(), &to), "ERR FAILOVER target HOST");
        assert_eq!(call(&mut cluster.server(2).connect(), "FAILOVER"), "OK");
        await_primary(cluster, 1);
        cluster.stop(1);
        await_progress(cluster);
    });
}

#[test]
fn a_shutdown_that_ends_the_majority_leaves_no_command_unanswered() {
    let mut cluster = with_quorum();
    let mut clients = [(); 8].map(|()| cluster.server(0).connect());
    let observer = &mut cluster.server(0).connect();
    cluster.kill(2);
    std::thread::scope(|scope| {
        for client in &mut clients {
            scope.spawn(|| {
                let mut replies = std::iter::repeat_with(|| call(client, "INCR {a}id"));
                let end = replies.find(|got| !got.starts_with("(integer)"));
                assert_error(&end.expect("a reply"), "NOQUORUM");
            });
        }
        eventually("ids are drawn", || call(observer, "EXISTS {a}id") == "(integer) 1");
        cluster.stop(1);
    });
}

#[test]
fn ids_are_unique_while_their_slot_moves_between_quorums() {
    draw_ids_during(&mut start(&["main", "b", "main", "b"], "--primary-quorum yes"), |cluster| {
        for node in [1, 0] {
            give(cluster, (8_192, 16_383), node);
            await_progress(cluster);
        }
    });
}

#[test]
fn the_last_node_serves_again_only_after_a_takeover() {
    let mut cluster = with_quorum();
    let client = &mut cluster.server(2).connect();
    assert_eq!(last(client, &["INCR {a}id", "WAIT 2 0"]), "(integer) 2");
    [1, 0].into_iter().for_each(|node| cluster.kill(node));
    assert_error(&call(client, "GET {a}id"), "NOQUORUM");
    assert_error(&call(client, "CLUSTER FAILOVER"), "NOQUORUM");
    assert_eq!(call(client, "CLUSTER FAILOVER TAKEOVER"), "OK");
    eventually("the node serves", || call(client, "GET {a}id") == "\"1\"");
}

#[test]
fn writes_need_as_many_followers_as_the_directive_says() {
    let mut cluster = start(&["main"; 3], "--min-replicas-to-write 2");
    let [first, second] = &mut [0, 1].map(|node| cluster.server(node).connect());
    eventually("two nodes follow", || call(second, "SET {a}n 1") == "OK");
    cluster.kill(2);
    eventually("one is gone", || call(second, "SET {a}n 1").contains("NOREPLICAS"));
    for client in [&mut *first, second] {
        assert_eq!(
            call(client, "INCR {a}n"),
            "(error) NOREPLICAS Not enough good replicas to write."
        );
        assert!(last(client, &["MULTI", "INCR {a}n", "EXEC"]).contains("NOREPLICAS"));
        assert_error(&call(client, "EVAL \"redis.call('INCR', KEYS[1])\" 1 {a}n"), "NOREPLICAS");
        assert_eq!([call(client, "GET {a}n"), call(client, "SET local 1")], ["\"1\"", "OK"]);
    }
    assert!(call(first, "CONFIG SET primary-prefix \"\"").contains("needs a cluster-port and a"));
    assert_eq!(last(first, &["CONFIG SET min-replicas-max-lag 0", "INCR {a}n"]), "(integer) 2");
}

/// Fills a list and a sorted set, and has the primary execute these pops while it is cut off.
fn pop_without_replies(cluster: &Cluster, pops: &[&str]) {
    let client = &mut cluster.server(0).connect();
    let fill = ["RPUSH {a}jobs a b c d e", "ZADD {a}due -inf a 0.1 b 3 c", "WAIT 2 0"];
    assert_eq!(last(client, &fill), "(integer) 2");
    cluster.between(&[0], &[1, 2], Way::Silent);
    let mut workers = Vec::from_iter(pops.iter().map(|_| cluster.server(0).connect()));
    workers.iter_mut().zip(pops).for_each(|(worker, pop)| send(worker, &[pop]));
    assert_eq!(call(client, "INCR views"), "(integer) 1");
    cluster.between(&[0], &[1, 2], Way::Reset);
    // On a slow machine a pop may come too late to be executed.
    let got = workers.iter_mut().map(reply);
    got.for_each(|got| assert!(got == "(closed)" || got.contains("NOQUORUM"), "{got}"));
}

#[test]
fn what_a_primary_has_popped_while_it_was_cut_off_returns() {
    let cluster = with_quorum();
    let pops =
        ["BRPOP {a}jobs 0", "BLMPOP 0 1 {a}jobs LEFT COUNT 2", "BZMPOP 0 1 {a}due MIN COUNT 2"];
    pop_without_replies(&cluster, &pops);
    let client = &mut cluster.server(1).connect();
    let read = ["MULTI", "LRANGE {a}jobs 0 -1", "ZRANGE {a}due 0 -1 WITHSCORES", "EXEC"];
    let expected = last(client, &read);
    await_online(cluster.heal());
    cluster.converge();
    eventually("the elements are back", || last(client, &read) == expected);
}

#[test]
fn what_the_successor_has_handed_out_does_not_return() {
    let cluster = with_quorum();
    pop_without_replies(
        &cluster,
        &["BLMPOP 0 1 {a}jobs LEFT COUNT 4", "BZMPOP 0 1 {a}due MIN COUNT 2"],
    );
    let client = &mut cluster.server(1).connect();
    let pops =
        ["LPOP {a}jobs", "BLPOP {a}jobs 0", "LMOVE {a}jobs {a}active LEFT LEFT", "ZPOPMIN {a}due"];
    assert!(pipeline(client, &pops).iter().all(|got| !got.contains("error")));
    await_online(cluster.heal());
    cluster.converge();
    eventually("only the others are back", || {
        pipeline(client, &["LRANGE {a}jobs 0 -1", "ZRANGE {a}due 0 -1"])
            == ["1) \"d\"\n2) \"e\"", "1) \"b\"\n2) \"c\""]
    });
}

#[test]
fn what_the_successor_has_removed_in_another_way_does_not_return() {
    let cluster = with_quorum();
    let pops = ["BLMPOP 0 1 {a}jobs LEFT COUNT 2", "BZMPOP 0 1 {a}due MIN COUNT 3"];
    let client = &mut cluster.server(1).connect();
    pop_without_replies(&cluster, &pops);
    let removals =
        ["RENAME {a}jobs {a}other", "ZADD {a}due 0 a", "ZPOPMIN {a}due", "ZREM {a}due b"];
    assert!(pipeline(client, &removals).iter().all(|got| !got.contains("error")));
    await_online(cluster.heal());
    cluster.converge();
    eventually("only the untouched member is back", || {
        pipeline(client, &["EXISTS {a}jobs", "LLEN {a}other", "ZRANGE {a}due 0 -1"])
            == ["(integer) 0", "(integer) 5", "1) \"c\""]
    });
    assert_eq!(call(client, "BLPOP {a}jobs 0.5"), "(nil)");
}

#[test]
fn a_successor_returns_a_job_whose_reply_the_killed_primary_has_not_delivered() {
    let mut cluster = with_quorum();
    let [producer, worker] = &mut [0, 2].map(|node| cluster.server(node).connect());
    send(worker, &["BRPOP {a}jobs 0"]);
    await_blocked(&cluster, 0, 1);
    cluster.between(&[0], &[2], Way::Silent);
    assert_eq!(pipeline(producer, &["LPUSH {a}jobs job", "LLEN {a}jobs"])[1], "(integer) 0");
    cluster.kill(0);
    cluster.between(&[0], &[2], Way::Reset);
    assert_eq!(reply(worker), "1) \"{a}jobs\"\n2) \"job\"");
    assert_eq!(call(worker, "BRPOP {a}jobs 0.3"), "(nil)");
}

#[test]
fn a_shutdown_loses_no_job_of_a_pipeline_that_outlasts_it() {
    const JOBS: usize = 30_000;
    let mut cluster = with_quorum();
    let [producer, worker] = &mut [0, 2].map(|node| cluster.server(node).connect());
    // The first pop waits, so the node reads the whole pipeline.
    send(worker, &vec!["BRPOP {a}jobs 0"; JOBS]);
    await_blocked(&cluster, 0, 1);
    call(producer, &format!("LPUSH {{a}}jobs{}", " job".repeat(JOBS)));
    cluster.stop(2);
    let replies = std::iter::repeat_with(|| reply(worker));
    let delivered = replies.take_while(|got| got.ends_with("\"job\"")).count();
    let left = format!("(integer) {}", JOBS - delivered);
    eventually("the others are in the queue", || call(producer, "LLEN {a}jobs") == left);
}

#[test]
fn a_job_returns_if_the_node_of_its_worker_stops_right_after_the_worker() {
    let mut cluster = with_quorum();
    let [producer, worker, operator] = &mut [0, 2, 2].map(|node| cluster.server(node).connect());
    send(worker, &["BRPOP {a}jobs 0"]);
    await_blocked(&cluster, 0, 1);
    cluster.between(&[0], &[2], Way::Silent);
    assert_eq!(pipeline(producer, &["LPUSH {a}jobs job", "LLEN {a}jobs"])[1], "(integer) 0");
    call(operator, "CLIENT KILL TYPE normal");
    assert_eq!(reply(worker), "(closed)");
    cluster.heal();
    cluster.stop(2);
    eventually("the job is back", || call(producer, "LLEN {a}jobs") == "(integer) 1");
}

#[test]
fn jobs_return_if_their_worker_gives_up_before_the_majority_has_answered() {
    let cluster = with_quorum();
    let [mut producer, mut worker] = [0, 0].map(|node| cluster.server(node).connect());
    let fill = ["LPUSH {a}jobs a b c d", "ZADD {a}due 1 a"];
    let read = ["LRANGE {a}jobs 0 -1", "ZRANGE {a}due 0 -1"];
    pipeline(&mut producer, &fill);
    let expected = pipeline(&mut producer, &read);
    cluster.between(&[0], &[1, 2], Way::Silent);
    let pop = "BRPOP {a}jobs 0";
    send(&mut worker, &[pop, "BZPOPMIN {a}due 0", pop, "BLPOP {a}jobs 0", pop]);
    drop(worker);
    assert_eq!(call(&mut producer, "INCR views"), "(integer) 1");
    cluster.heal();
    eventually("the pop has run", || cluster.server(0).info("cmdstat_brpop").is_some());
    eventually("the jobs are back", || pipeline(&mut producer, &read) == expected);
}

#[test]
fn many_jobs_return_in_order_although_the_primary_is_out_of_memory() {
    let cluster = with_quorum();
    let [mut producer, mut worker] = [0, 0].map(|node| cluster.server(node).connect());
    let jobs: String = (0..20_000).map(|job| format!(" {job}")).collect();
    let expected = last(&mut producer, &[&format!("RPUSH {{a}}jobs{jobs}"), "LRANGE {a}jobs 0 -1"]);
    assert_eq!(call(&mut producer, "CONFIG SET maxmemory 1"), "OK");
    cluster.between(&[0], &[1, 2], Way::Silent);
    send(&mut worker, &["BLMPOP 0 1 {a}jobs LEFT COUNT 15000"]);
    drop(worker);
    assert_eq!(call(&mut producer, "GET views"), "(nil)");
    cluster.heal();
    eventually("the pop has run", || cluster.server(0).info("cmdstat_blmpop").is_some());
    eventually("the jobs are back", || call(&mut producer, "LRANGE {a}jobs 0 -1") == expected);
}

#[test]
fn the_records_of_delivered_jobs_take_no_memory() {
    let cluster = with_quorum();
    let job = format!("LPUSH {{a}}jobs {}", "x".repeat(100_000));
    let used = |node| cluster.server(node).info("used_memory")?.parse::<usize>().ok();
    for mut worker in [0, 1].map(|node| cluster.server(node).connect()) {
        (0..250).for_each(|_| _ = pipeline(&mut worker, &[&job, "BRPOP {a}jobs 0"]));
    }
    // The jobs of each worker have 25 MB. Buffers keep some of that.
    eventually("the jobs are gone", || (0..3).all(|it| used(it).expect("a number") < 20_000_000));
}

#[test]
fn the_scripts_of_a_pipeline_share_their_probes() {
    let cluster = with_quorum();
    let script = "EVAL \"for i = 1, 99 do end return redis.call('EXISTS', KEYS[1])\" 1 {a}n";
    let sent_bytes = || {
        let peer = cluster.server(0).info("peer0").expect("a peer");
        let bytes = peer.split(',').find_map(|field| field.strip_prefix("bytes_out="));
        bytes.and_then(|bytes| bytes.parse::<usize>().ok()).expect("a number")
    };
    for mut client in [0, 1].map(|node| cluster.server(node).connect()) {
        let before = sent_bytes();
        assert_eq!(pipeline(&mut client, &[script; 2_000]), ["(integer) 0"; 2_000]);
        // A probe for each script would take more than this.
        assert!(sent_bytes() - before < 2_000 * 8, "{} bytes", sent_bytes() - before);
    }
}

#[test]
fn a_long_pipeline_of_all_kinds_of_requests_is_answered_in_order() {
    let cluster = with_quorum();
    let script = "EVAL \"for i = 1, 99 do end return redis.call('INCR', KEYS[1])\" 1 {a}n";
    let mut commands = vec!["DEL {a}n n", "SETRANGE {a}long 70000 x"];
    commands.extend(["INCR {a}n"; 3_000]);
    for _ in 0..3 {
        commands.extend([script, "GET {a}long", "INCR n", script, "NOSUCH"].repeat(30));
        commands.extend(["RPUSH {a}jobs a", script, "BLPOP {a}jobs 0", "BLPOP {a}jobs 0.01"]);
    }
    commands.extend([script, "QUIT"]);
    let alone = in_order(&["main"], &[]);
    for node in [0, 1] {
        let run = |mut client| pipeline(&mut client, &commands);
        assert!(
            run(cluster.server(node).connect()) == run(alone.server(0).connect()),
            "node {node}"
        );
    }
}
