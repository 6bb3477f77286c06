//! Events and history on one node.

mod changes;
mod history;
mod limits;
mod ranges;

use crate::support::{Server, eventually, print, show, words};
use headcount_client::{Client, Reply};

/// A server that records all keys below `k` and `{`, and a connection to it.
struct Recorded {
    server: Server,
    client: Client,
}

impl Recorded {
    fn start(flags: &[&str]) -> Recorded {
        let prefixes = ["--events-prefix", "k", "{", "--history-prefix", "k"];
        let server = Server::headcount(&[&prefixes, flags].concat());
        Recorded { client: server.connect(), server }
    }

    fn call(&mut self, line: &str) -> String {
        show(&self.client.call(&words::split(line)))
    }

    /// Runs commands that must succeed.
    fn run(&mut self, lines: &[&str]) {
        lines.iter().for_each(|line| _ = self.strings(line));
    }

    /// Returns all strings of a reply.
    fn strings(&mut self, line: &str) -> Vec<String> {
        fn flatten(reply: Reply) -> Vec<String> {
            match reply {
                Reply::Array(items) => items.into_iter().flat_map(flatten).collect(),
                Reply::Error(text) => panic!("{}", text.escape_ascii()),
                Reply::Bulk(_) | Reply::Simple(_) => vec![print::text(&reply)],
                _ => Vec::new(),
            }
        }
        flatten(self.client.call(&words::split(line)).expect("a reply"))
    }

    /// Returns the entries of a stream, as in `k ann join`.
    fn events(&mut self, stream: &str) -> Vec<String> {
        let strings = self.strings(&format!("XRANGE {stream} - +"));
        let entries = strings.windows(6).filter(|it| it[0] == "key");
        entries.map(|it| format!("{} {} {}", it[1], it[3], it[5])).collect()
    }

    fn await_events(&mut self, stream: &str, expected: &[&str]) {
        eventually(stream, || {
            self.call(&format!("TYPE {stream}")) == "stream"
                && self.events(stream).len() >= expected.len()
        });
        assert_eq!(self.events(stream), expected);
    }

    fn await_reply(&mut self, line: &str, part: &str) {
        eventually(&format!("{line} has {part}"), || self.call(line).contains(part));
    }

    /// Returns the sum or the peak of all times.
    fn total(&mut self, key: &str, aggregation: &str) -> String {
        self.strings(&format!("TS.RANGE {key} - + AGGREGATION {aggregation} 6000000000000"))
            .concat()
    }
}

#[test]
fn a_visit_has_a_join_and_a_leave_that_names_it() {
    let mut node = Recorded::start(&[]);
    node.run(&["SADDEX k 900 ann", "SADD other bob"]);
    let join = node.strings("XREAD BLOCK 0 STREAMS hc:events:{k} 0").split_off(1);
    assert_eq!(join[1..], ["key", "k", "member", "ann", "event", "join", "previous", ""]);
    assert_eq!(node.strings("HGET hc:seen:{k} ann"), [format!("join {}", join[0])]);
    node.run(&["SADDEX k 900 ann", "SEXPIRE k 1 LT MEMBERS 1 ann"]);
    let leave =
        node.strings(&format!("XREAD BLOCK 0 STREAMS hc:events:{{k}} {}", join[0])).split_off(1);
    assert_eq!(leave[6..], ["leave", "previous", &join[0]]);
    assert_eq!(node.strings("HGET hc:seen:{k} ann"), [format!("leave {}", leave[0])]);
    assert!(node.strings("KEYS hc:*other*").is_empty());
}

#[test]
fn keys_share_their_feed_and_nothing_else() {
    let mut node = Recorded::start(&[]);
    for (key, stream) in [("k", "{k}"), ("{k}", "hc:{k}"), ("{k}:1", "{k}:1")] {
        node.run(&[&format!("SADD {key} ann")]);
        node.await_events(&format!("hc:events:{stream}"), &[&format!("{key} ann join")]);
    }
    node.await_events("hc:feed:{", &["{k} ann join", "{k}:1 ann join"]);
}

#[test]
fn a_restart_repeats_and_loses_nothing() {
    let mut node = Recorded::start(&["--appendonly", "yes", "--appendfsync", "always"]);
    node.run(&["SADD k ann"]);
    node.await_events("hc:events:{k}", &["k ann join"]);
    node.run(&["SADD k bob", "INCRBY k:views 7"]);
    node.server.send_signal(rustix::process::Signal::KILL);
    node.server.start_again();
    node.client = node.server.connect();
    node.await_events("hc:events:{k}", &["k ann join", "k bob join"]);
    assert_eq!(node.total("k:views", "sum"), "7");
}

#[test]
fn keys_of_clients_are_moved_aside_only_while_a_prefix_is_set() {
    let mut node = Recorded::start(&[]);
    node.run(&["CONFIG SET events-prefix '' history-prefix ''", "SADD k ann"]);
    node.run(&["ACL SETUSER app on nopass +@all ~hc:*", "AUTH app x"]);
    node.run(&["MSET hc:events:{k} 1 hc:seen:{k} 2 hc:history:{k} 3", "AUTH default x"]);
    node.run(&["CONFIG SET events-prefix k history-prefix k"]);
    node.await_events("hc:events:{k}", &["k ann join"]);
    eventually("the peak is noted", || node.total("k", "max") == "1");
    for (kind, value) in [("events", "1"), ("seen", "2"), ("history", "3")] {
        assert_eq!(node.strings(&format!("GET hc:displaced:hc:{kind}:{{k}}")), [value]);
    }
}

#[test]
fn writes_of_clients_do_not_stop_events() {
    let mut node = Recorded::start(&[]);
    let last_id = format!("XADD hc:events:{{k}} {0}-{0} a b", u64::MAX);
    for write in ["SADD k ann", "XADD hc:events:{k} 99999999999999-0 a b", &last_id] {
        for change in ["HSET hc:seen:{k} ann nonsense", "DEL hc:seen:{k}", "SET hc:seen:{k} 1"] {
            node.run(&["MULTI", "DEL hc:events:{k}", write, change, "EXEC"]);
            node.await_events("hc:events:{k}", &["k ann join"]);
        }
    }
}

#[test]
fn events_and_history_need_the_permission_for_their_key() {
    let mut node = Recorded::start(&[]);
    node.run(&["ACL SETUSER ann on nopass +@all ~k:own %W~k:secret ~hc:*", "AUTH ann x"]);
    for line in [
        "XRANGE hc:events:{KEY} - +",
        "XREAD STREAMS hc:outbox:{KEY} 0",
        "HGETALL hc:seen:{KEY}",
        "DUMP hc:history:{KEY}",
        "DUMP hc:displaced:hc:events:{KEY}",
        "COPY hc:seen:{KEY} hc:copy",
        "TS.RANGE KEY - + AGGREGATION max 60000",
        "EVAL \"return redis.call('HLEN', 'hc:seen:{KEY}')\" 0",
    ] {
        node.run(&[&line.replace("KEY", "k:own")]);
        let reply = node.call(&line.replace("KEY", "k:secret"));
        assert!(reply.contains("NOPERM") || reply.contains("can't access"), "{line}: {reply}");
    }
    assert!(node.call("XLEN hc:feed:k").contains("NOPERM"));
    node.run(&["ACL SETUSER ann %R~k*", "XLEN hc:feed:k"]);
}
