//! Approximate trimming of streams, and their indexes after a restart.

use crate::support::{Server, against_both, free_port, print};
use headcount_client::{Client, Reply};
use rustix::process::Signal;

fn run(client: &mut Client, commands: impl IntoIterator<Item = impl AsRef<str>>) -> Vec<Reply> {
    let commands: Vec<_> = commands.into_iter().collect();
    let words: Vec<Vec<&str>> =
        commands.iter().map(|it| it.as_ref().split(' ').collect()).collect();
    client.send(&words.iter().map(Vec::as_slice).collect::<Vec<_>>()).expect("a connection");
    words.iter().map(|_| client.receive().expect("a reply")).collect()
}

fn number(client: &mut Client, command: &str) -> i64 {
    match run(client, [command]).pop() {
        Some(Reply::Integer(number)) => number,
        other => panic!("{command}: {other:?}"),
    }
}

fn fill(client: &mut Client, count: usize, bytes: usize) {
    run(client, ["DEL s"]);
    run(client, (1..=count).map(|id| format!("XADD s {id} f {}", "x".repeat(bytes))));
}

/// The most entries that a stream has while 240 are added, with the last 10 to be kept.
fn longest(client: &mut Client, is_by_id: bool, fields: impl Fn(usize) -> String) -> i64 {
    run(client, ["DEL s"]);
    let add = |id: usize| {
        let min = id.saturating_sub(9);
        let threshold = if is_by_id { format!("MINID ~ {min}") } else { "MAXLEN ~ 10".into() };
        run(client, [format!("XADD s {threshold} {id} {}", fields(id))]);
        let length = number(client, "XLEN s");
        assert!(length >= id.min(10) as i64, "{length} entries are left of {id}");
        length
    };
    (1..=240).map(add).max().expect("a length")
}

#[test]
fn approximate_trimming_keeps_as_many_bytes_as_redis() {
    against_both(&[], |server| {
        let client = &mut server.connect();
        for is_by_id in [false, true] {
            let mut longest = |fields: &dyn Fn(usize) -> String| longest(client, is_by_id, fields);
            let value = |bytes: usize| format!("f {}", "x".repeat(bytes));
            assert_eq!(longest(&|_| value(1)), 109);
            assert!((42..=47).contains(&longest(&|_| value(100))));
            assert_eq!(longest(&|_| value(1_000)), 13);
            assert_eq!(longest(&|_| value(5_000)), 10);
            assert_eq!(longest(&|_| format!("{} v", "f".repeat(5_000))), 10);
            assert!(longest(&|id| value(if id % 5 == 1 { 1 } else { 1_000 })) <= 15);
        }
    });
}

#[test]
fn approximate_trimming_removes_whole_nodes_within_its_limit() {
    against_both(&[], |server| {
        let client = &mut server.connect();
        for (entries, bytes, size, options, removed) in [
            (100, 4_096, 1_000, "MAXLEN ~ 5", 244),
            (100, 4_096, 1_000, "MAXLEN ~ 5 LIMIT 10", 8),
            (100, 4_096, 1_000, "MINID ~ 31", 28),
            (100, 4_096, 1_000, "MINID ~ 31 LIMIT 3", 0),
            (100, 4_096, 1_000, "MINID ~ 999", 250),
            (100, 0, 1_000, "MAXLEN ~ 5", 200),
            (100, 10_500, 1_000, "MAXLEN ~ 5", 240),
            (0, 4_096, 1_000, "MAXLEN ~ 5", 244),
            (0, 0, 1, "MAXLEN ~ 5", 0),
            (2, 0, 1, "MAXLEN ~ 5", 200),
            (2, 0, 1, "MAXLEN ~ 5 LIMIT 0", 244),
        ] {
            let nodes = format!("stream-node-max-entries {entries} stream-node-max-bytes {bytes}");
            run(client, [format!("CONFIG SET {nodes}")]);
            fill(client, 250, size);
            assert_eq!(number(client, &format!("XTRIM s {options}")), removed, "{nodes} {options}");
        }
    });
}

/// The numbers are those of Redis 8.8.
#[test]
fn approximate_trimming_that_minds_groups_splits_nodes() {
    let server = Server::headcount(&[]);
    let client = &mut server.connect();
    for (read, options, removed) in [
        (10, "MAXLEN ~ 120 DELREF", 130),
        (10, "MINID ~ 31 DELREF", 30),
        (10, "MAXLEN ~ 20 LIMIT 50 DELREF", 0),
        (10, "MINID ~ 231 LIMIT 150 DELREF", 100),
        (10, "MAXLEN ~ 120 ACKED", 10),
        (170, "MAXLEN ~ 120 ACKED", 130),
        (170, "MAXLEN ~ 20 LIMIT 150 ACKED", 100),
        (170, "MAXLEN 20 ACKED", 170),
    ] {
        fill(client, 250, 1);
        let reading = format!("XREADGROUP GROUP g ann NOACK COUNT {read} STREAMS s >");
        run(client, ["XGROUP CREATE s g 0", &reading]);
        assert_eq!(number(client, &format!("XTRIM s {options}")), removed, "{options}");
    }
}

/// Compares what the index says of each consumer with a scan of the group's pending entries.
fn check_consumers(client: &mut Client) {
    let mut pending = |consumer: &str| -> Vec<[String; 2]> {
        let reply = run(client, [format!("XPENDING s g - + 999{consumer}")]).remove(0);
        let Reply::Array(entries) = reply else { panic!("{reply:?}") };
        let id_and_consumer = |entry: &Reply| match entry {
            Reply::Array(fields) => [print::text(&fields[0]), print::text(&fields[1])],
            other => panic!("{other:?}"),
        };
        entries.iter().map(id_and_consumer).collect()
    };
    let all = pending("");
    for consumer in ["c0", "c1", "c2"] {
        let scanned: Vec<_> = all.iter().filter(|[_, it]| it == consumer).cloned().collect();
        assert!(!scanned.is_empty());
        assert_eq!(pending(&format!(" {consumer}")), scanned);
    }
}

#[test]
fn pending_entries_and_tokens_are_indexed_after_replay_and_snapshot() {
    let cluster_port = free_port().to_string();
    for cluster in [&[][..], &["--cluster-port", &cluster_port]] {
        let mut server = Server::headcount(&[&["--appendonly", "yes"], cluster].concat());
        run(
            &mut server.connect(),
            ["XGROUP CREATE s g 0 MKSTREAM", "XCFGSET s IDMP-DURATION 9000"],
        );
        for round in 0..3 {
            let client = &mut server.connect();
            for n in round * 70..(round + 1) * 70 {
                let add = |n: usize| format!("XADD s IDMP p {} * f v", 1_000 - n);
                let read = format!("XREADGROUP GROUP g c{} STREAMS s >", n % 3);
                let id = print::text(&run(client, [add(n), read])[0]);
                let changes = ["XACK s g", "XCLAIM s g c1 0", "XNACK s g FAIL IDS 1", "XDEL s"];
                run(client, changes.get(n % 7).map(|change| format!("{change} {id}")));
            }
            run(client, [if round == 1 { "SAVE" } else { "WAITAOF 1 0 0" }]);
            server.send_signal(if round == 1 { Signal::TERM } else { Signal::KILL });
            server.start_again();
            check_consumers(&mut server.connect());
        }
        // The last 100 of the 210 tokens are known.
        let client = &mut server.connect();
        let length = number(client, "XLEN s");
        run(client, (110..210).map(|n| format!("XADD s IDMP p {} * f v", 1_000 - n)));
        assert_eq!(number(client, "XLEN s"), length);
        run(client, [format!("XADD s IDMP p {} * f v", 1_000 - 109)]);
        assert_eq!(number(client, "XLEN s"), length + 1);
    }
}

#[test]
fn xpending_names_the_few_busy_consumers_among_many_idle_ones() {
    against_both(&[], |server| {
        let client = &mut server.connect();
        fill(client, 3, 1);
        run(client, ["XGROUP CREATE s g 0"]);
        run(client, (0..100).map(|n| format!("XGROUP CREATECONSUMER s g idle{n}")));
        run(
            client,
            ["z", "a", "z"].map(|it| format!("XREADGROUP GROUP g {it} COUNT 1 STREAMS s >")),
        );
        let text = |text: &str| Reply::Bulk(text.as_bytes().to_vec());
        let busy = [["a", "1"], ["z", "2"]].map(|it| Reply::Array(it.map(text).into()));
        let summary = vec![Reply::Integer(3), text("1-0"), text("3-0"), Reply::Array(busy.into())];
        assert_eq!(run(client, ["XPENDING s g"]), [Reply::Array(summary)]);
    });
}
