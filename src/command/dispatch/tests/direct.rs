//! Compares requests that run directly with the same requests through [`Batch::execute`].

use super::*;
use proptest::prelude::*;

/// Frequent commands, most of which have direct functions.
const COMMANDS: &[&str] = &[
    "INCR a",
    "INCR b",
    "incr c",
    "DECR a",
    "GET a",
    "GET b",
    "GET c",
    "GET s",
    "SADD s x",
    "SADD s x y",
    "SADD s z",
    "SISMEMBER s x",
    "SISMEMBER s z",
    "SISMEMBER none x",
    "SREM s x",
    "INCRBY a 5",
    "INCRBY b -7",
    "INCRBY a 9223372036854775807",
    "INCRBY a x",
    "DECRBY a 3",
    "DECRBY a -9223372036854775808",
    "SET a 5",
    "SET b text",
    "SET c 007",
    "DEL a",
    "DEL s",
    "PEXPIRE a 3",
    "PEXPIRE s 2",
    "SEXPIRE s 1 x",
    "APPEND a 1",
    "INCRBYFLOAT b 1.5",
    "INCR s",
    "SADD a x",
    "GET",
    "INCR",
    "SADD s",
    "NOSUCH a",
    "SISMEMBER a x",
    "PERSIST a",
    "RENAME a c",
    "SADDEX s 1 x",
    "SADDEX s 5 y z",
    "SADDEX s 0 x",
    "SADDEX s KEEPTTL 5 x",
    "SADDEX s PX 2 MEMBERS 2 x w",
    "SADDEX s PXAT 1 MEMBERS 1 x",
    "SADDEX s MXX EX 1 MEMBERS 1 z",
    "SADDEX s MEMBERS 1 x",
    "SADDEX a 5 x",
    "SCARD s",
    "SCARD a",
    "SPTTL s MEMBERS 2 x w",
    "EXPIRE a 5",
    "EXPIRE s 0",
    "EXPIRE b 9 NX",
    "PEXPIRE b 2 LT",
    "PEXPIRE b -1 XX",
    "EXPIREAT c -5",
    "EXPIRE a x",
    "PTTL a",
    "PTTL b",
    "GETEX b PX 2",
    "GETEX a EX 7",
    "GETEX b PERSIST",
    "GETEX b PXAT 1",
    "GETEX s EX 1",
    "GETEX b EX 0",
    "SET b more PX 2",
    "SET b less EX 9",
    "SET b then KEEPTTL",
    "SET b gone PXAT 1",
    "SET b only XX GET",
    "HINCRBY h f 2",
    "HINCRBY h g -1",
    "HINCRBY h f 9223372036854775807",
    "HINCRBY h f x",
    "HINCRBY s f 1",
    "HSET h g text",
    "HPEXPIRE h 2 FIELDS 1 f",
    "HDEL h f g",
    "HGETALL h",
];

/// Commands that change how later ones are run, answered or shown.
const MODES: &[&str] = &[
    "CLIENT REPLY SKIP",
    "CLIENT REPLY OFF",
    "CLIENT REPLY ON",
    "MULTI",
    "EXEC",
    "DISCARD",
    "WATCH a",
    "SELECT 1",
    "SELECT 0",
    "HELLO 3",
    "HELLO 2",
    "CLIENT TRACKING ON",
    "CLIENT TRACKING ON BCAST",
    "CLIENT TRACKING OFF",
    "CLIENT CACHING YES",
    "SUBSCRIBE news",
    "UNSUBSCRIBE",
    "RESET",
    "ACL SETUSER default -incr",
    "ACL SETUSER default -@all +get +acl ~a",
    "ACL SETUSER default +@all ~*",
    "CONFIG SET slowlog-log-slower-than 0",
    "CONFIG SET slowlog-log-slower-than -1",
    "CONFIG SET notify-keyspace-events KEAmn",
    "CONFIG SET notify-keyspace-events x",
    "CONFIG SET maxmemory 1",
    "CONFIG SET maxmemory 0",
    "CLIENT NO-TOUCH ON",
    "CLIENT NO-TOUCH OFF",
];

/// A node with a client, and two others that see what the client does.
struct Watched {
    connected: Connected,
    monitor: Session,
    subscriber: Session,
    served_directly: usize,
}

impl Watched {
    fn new(history: ChangeHistory, has_monitor: bool) -> Watched {
        let keyspace = Keyspace::new(16, Replica { node: 1, epoch: 1 }, history, NOW_MS);
        let mut config = Config::default();
        // The slow log is off, or has every command: neither depends on the speed of the machine.
        config.slowlog.slower_than_us = -1;
        let node = Node::new(config, keyspace, registry::all().len());
        let [session, mut monitor, mut subscriber] = [(); 3].map(|()| session_of(&node));
        if has_monitor {
            run(&node, &mut monitor, &["MONITOR"]);
        }
        run(&node, &mut subscriber, &["PSUBSCRIBE __key*"]);
        Watched { connected: Connected { node, session }, monitor, subscriber, served_directly: 0 }
    }

    /// Executes a pipeline as a connection does, and returns everything that clients receive.
    fn pipeline(&mut self, lines: &[&str], now_ms: u64, directly: bool) -> Vec<String> {
        let Connected { node, session } = &mut self.connected;
        let requests: Vec<Request> = lines
            .iter()
            .map(|line| Request::new(line.split(' ').collect::<Vec<_>>().iter()))
            .collect();
        let (thread_stats, mut config, mut out) =
            (node.stats.for_thread(), CachedConfig::default(), Vec::new());
        let mut batch = Batch::new(node, &thread_stats, &mut config, now_ms);
        let (mut plan, mut next) = (Plan::default(), 0);
        batch.plan(session, requests.iter().map(Request::args), &mut plan);
        while let Some(request) = requests.get(next) {
            let ahead = requests[next..].iter().map(Request::args);
            let done = match directly {
                true => batch.execute_directly(&mut plan, ahead, session, &mut out, usize::MAX),
                false => 0,
            };
            if done == 0 {
                batch.execute(plan.take(), session, request.args(), &mut out);
                session.after = After::Nothing;
            }
            while let Some(message) = session.client.pop() {
                out.extend_from_slice(&message);
            }
            self.served_directly += done;
            next += done.max(1);
        }
        batch.finish();
        node.tracking.broadcast();
        let own = std::iter::from_fn(|| session.client.pop());
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        let mut received = vec![text(&out)];
        received.extend(own.map(|message| text(&message)));
        // Lines of MONITOR begin with the time.
        let monitored = std::iter::from_fn(|| self.monitor.client.pop());
        received
            .extend(monitored.map(|line| text(&line).split_once(' ').unwrap_or_default().1.into()));
        received.extend(std::iter::from_fn(|| self.subscriber.client.pop()).map(|it| text(&it)));
        received
    }

    /// The statistics that do not depend on time.
    fn stats(&self) -> String {
        let Connected { node, session } = &self.connected;
        let (totals, commands) = (node.stats.totals(), node.stats.commands());
        let of_each = commands.iter().enumerate();
        let used = of_each.filter(|(_, it)| (it.calls, it.rejected) != (0, 0));
        let used: Vec<_> =
            used.map(|(index, it)| (index, it.calls, it.failed, it.rejected)).collect();
        let last = session.client.activity.last_command();
        let looked_up = (totals.hits, totals.misses, node.stats.changes());
        let errors = node.stats.errors();
        format!("{used:?} {looked_up:?} {errors:?} {last:?} {}", node.slowlog.newest(1_000).len())
    }
}

fn commands() -> impl Strategy<Value = Vec<&'static str>> {
    let command =
        prop_oneof![20 => prop::sample::select(COMMANDS), 1 => prop::sample::select(MODES)];
    // Runs of one command are the most frequent pipelines.
    let run = (command, 1..20usize).prop_map(|(command, count)| vec![command; count]);
    prop::collection::vec(run, 1..12).prop_map(|runs| runs.concat())
}

proptest! {
    #[test]
    fn both_ways_give_the_same_replies_events_and_statistics(
        pipelines in prop::collection::vec((commands(), 0..3u64), 1..12),
        keeps_tombstones in any::<bool>(),
        has_monitor in prop::bool::weighted(0.1),
    ) {
        let history = if keeps_tombstones { ChangeHistory::Replicated } else { ChangeHistory::None };
        let mut nodes = [(); 2].map(|()| Watched::new(history, has_monitor));
        let mut now_ms = NOW_MS;
        for (lines, passed_ms) in pipelines {
            now_ms += passed_ms;
            let [one, other] = &mut nodes;
            let expected = one.pipeline(&lines, now_ms, false);
            prop_assert_eq!(other.pipeline(&lines, now_ms, true), expected, "{:?}", lines);
            prop_assert_eq!(other.stats(), one.stats(), "{:?}", lines);
        }
    }
}

#[test]
fn frequent_requests_run_directly() {
    let mut node = Watched::new(ChangeHistory::None, false);
    // Counters have another form before they are decremented for the first time.
    let first = ["INCRBY a 2", "DECR a", "SADD s x", "SET t text"];
    node.pipeline(&first, NOW_MS, true);
    assert_eq!(node.served_directly, 0, "the keys did not exist");
    let lines = ["INCR a", "GET a", "GET t", "GET none", "SADD s x", "DECRBY a 2", "SISMEMBER s x"];
    let replies = node.pipeline(&lines.repeat(5), NOW_MS, true);
    assert_eq!(node.served_directly, 35);
    assert!(
        replies[0].starts_with(":2\r\n$1\r\n2\r\n$4\r\ntext\r\n$-1\r\n:0\r\n:0\r\n:1\r\n:1\r\n")
    );
}

#[test]
fn heartbeats_deadlines_and_fields_run_directly_also_for_a_restricted_user() {
    let mut node = Watched::new(ChangeHistory::Replicated, false);
    let first =
        ["ACL SETUSER default -@admin", "SADDEX s 9 x", "SET t text", "HINCRBY h f 1", "INCR a"];
    node.pipeline(&first, NOW_MS, true);
    let lines = [
        "SADDEX s 60 x y",
        "SADDEX s EX 60 MEMBERS 1 z",
        "SCARD s",
        "INCR a",
        "EXPIRE a 60",
        "SET t more EX 9",
        "GETEX t EX 60",
        "HINCRBY h f 2",
    ];
    let replies = node.pipeline(&lines, NOW_MS, true);
    assert_eq!(replies[0], ":1\r\n:1\r\n:3\r\n:2\r\n:1\r\n+OK\r\n$4\r\nmore\r\n:3\r\n");
    assert_eq!(node.served_directly, lines.len());
}
