use super::*;
use crate::args::tests::Request;
use crate::registry;
use headcount_base::{MonoMs, NodeId, Replica, UnixMs};
use headcount_config::{Config, Permission};
use headcount_node::{Cluster, NewClient};
use headcount_replication::{Now, ReplicationEngine, ReplicationSettings};
use headcount_resp::Span;
use headcount_store::{ChangeHistory, Keyspace};
use std::sync::Arc;
use std::thread;

mod direct;
mod heavy;
mod transactions;

const NOW_MS: u64 = 1_700_000_000_000;

/// A node and one connection to it.
struct Connected {
    node: Node,
    session: Session,
}

impl Connected {
    fn with(change: impl FnOnce(&mut Config)) -> Connected {
        let mut config = Config::default();
        change(&mut config);
        let me = Replica { node: 1, epoch: 1 };
        let keyspace = Keyspace::new(16, me, ChangeHistory::None, NOW_MS);
        let node = Node::new(config, keyspace, registry::all().len());
        let session = session_of(&node);
        Connected { node, session }
    }

    /// Executes a pipeline with one request per line, and returns the replies with line ends shown
    /// as `|`.
    fn run(&mut self, lines: &[&str]) -> String {
        run(&self.node, &mut self.session, lines)
    }
}

fn session_of(node: &Node) -> Session {
    let new = NewClient {
        addr: "127.0.0.1:1".to_owned(),
        laddr: "127.0.0.1:2".to_owned(),
        unix_socket: false,
        created_ms: NOW_MS,
    };
    let client = node.clients.register(new, 10).expect("room");
    Session::new(client, &node.access)
}

fn run(node: &Node, session: &mut Session, lines: &[&str]) -> String {
    run_at(NOW_MS, node, session, lines)
}

fn run_at(now_ms: u64, node: &Node, session: &mut Session, lines: &[&str]) -> String {
    let (thread_stats, mut config) = (node.stats.for_thread(), CachedConfig::default());
    let mut out = Vec::new();
    let mut batch = Batch::new(node, &thread_stats, &mut config, now_ms);
    for line in lines {
        let request = Request::new(line.split(' ').collect::<Vec<_>>().iter());
        let mut plan = Plan::default();
        batch.plan(session, std::iter::once(request.args()), &mut plan);
        batch.execute(plan.take(), session, request.args(), &mut out);
    }
    batch.finish();
    String::from_utf8_lossy(&out).replace("\r\n", "|")
}

#[test]
fn a_write_that_begins_shared_is_answered_once() {
    let mut connected = Connected::with(|_| ());
    assert_eq!(connected.run(&["INCR a", "incr a", "incrby a 5", "get a"]), ":1|:2|:7|$1|7|");
}

#[test]
fn sort_leaves_out_expired_members_whatever_it_locks() {
    let Connected { node, mut session } = Connected::with(|_| ());
    run(&node, &mut session, &["SADDEX s 10 a", "SADD s b"]);
    for sort in ["SORT s ALPHA", "SORT s ALPHA GET #", "SORT s BY weight:* ALPHA"] {
        assert_eq!(run_at(NOW_MS + 10_000, &node, &mut session, &[sort]), "*1|$1|b|", "{sort}");
        run(&node, &mut session, &["SADDEX s 10 a"]);
    }
}

#[test]
fn a_value_that_could_not_be_stored_is_refused() {
    let mut connected = Connected::with(|config| config.proto_max.bulk_len_bytes = 2 << 30);
    assert!(connected.run(&["SETRANGE k 1000000000 x"]).starts_with("-ERR string exceeds"));
    // The system allocates no memory for pages that are never touched.
    let mut buffer = vec![0; 1_000_000_005];
    buffer[..5].copy_from_slice(b"HSETk");
    let spans = [(0, 4), (4, 1), (5, 500_000_000), (500_000_005, 500_000_000)]
        .map(|(start, len)| Span { start, len });
    let Connected { node, session } = &mut connected;
    let (thread_stats, mut config) = (node.stats.for_thread(), CachedConfig::default());
    let (mut batch, mut out) = (Batch::new(node, &thread_stats, &mut config, NOW_MS), Vec::new());
    batch.execute(Planned::default(), session, Args::new(&buffer, &spans), &mut out);
    batch.finish();
    assert!(out.starts_with(b"-ERR the write is too large"), "{}", out.escape_ascii());
    assert_eq!(connected.run(&["EXISTS k"]), ":0|");
}

#[test]
fn an_error_takes_the_place_of_the_reply() {
    let mut connected = Connected::with(|_| ());
    let replies = connected.run(&["SET a x", "INCR a", "SADD s 1", "MGET s a", "GET s"]);
    assert_eq!(
        replies,
        "+OK|-ERR value is not an integer or out of range|:1|*2|$-1|$1|x|\
         -WRONGTYPE Operation against a key holding the wrong kind of value|"
    );
}

#[test]
fn a_panic_is_answered_and_closes_only_its_connection() {
    let mut connected = Connected::with(|config| config.enable.debug_command = Permission::Yes);
    let replies = connected.run(&["SET a 1", "DEBUG PANIC"]);
    assert_eq!(
        replies,
        "+OK|-ERR internal error: the command failed. Please report what the server's log says|"
    );
    assert!(matches!(connected.session.after, After::Close));
    let mut other = session_of(&connected.node);
    assert_eq!(run(&connected.node, &mut other, &["INCR a"]), ":2|");
    assert!(matches!(other.after, After::Nothing));
}

#[test]
fn only_what_needs_no_password_runs_without_it() {
    let mut connected = Connected::with(|config| config.requirepass = Some(b"secret".to_vec()));
    let replies = connected.run(&["GET a b", "GET a", "AUTH secret", "GET a"]);
    assert_eq!(
        replies,
        "-ERR wrong number of arguments for 'get' command|-NOAUTH Authentication required.|\
         +OK|$-1|"
    );
}

/// The cluster state of a node that has not reached its peers yet.
fn cluster() -> Cluster {
    let settings = ReplicationSettings {
        node: NodeId::new(1),
        epoch: 1,
        incarnation: 1,
        address: "a:1".to_owned(),
        group: "main".to_owned(),
        seeds: vec!["b:1".to_owned()],
        tick_ms: 5,
        window_bytes: 0,
        unsent_kept_ms: 1_000,
        garbage_budget_bytes: 16 << 20,
        folds_writers: true,
        page: headcount_replication::PageSize::USUAL,
        sync_interval_ms: 5_000,
        scrub_interval_ms: u64::MAX,
        forget_after_ms: 60_000,
        max_stamp_ahead_ms: 60_000,
        clock_warning_ms: 500,
        syncs_before_sending: false,
        node_timeout_ms: 5_000,
        databases: 16,
        survives: false,
    };
    Cluster::new(ReplicationEngine::new(settings, 1, Now::new(UnixMs::new(NOW_MS), MonoMs::ZERO)))
}

/// Otherwise all clients of a worker thread would wait with the one that asks.
#[test]
fn the_status_is_there_while_the_engine_is_busy() {
    let (cluster, replica) = (cluster(), Replica { node: 1, epoch: 1 });
    let keyspace = Keyspace::new(1, replica, ChangeHistory::Replicated, NOW_MS);
    let busy = cluster.engine.lock();
    cluster.note_status(&busy, &keyspace, cluster.now());
    let asked = thread::scope(|scope| scope.spawn(|| cluster.status_without_keys().node).join());
    assert_eq!(asked.ok(), Some(NodeId::new(1)));
}

/// Otherwise CLUSTER SLOTS could show the owners from before a move that INFO has called finished.
#[test]
fn the_status_of_a_busy_engine_is_not_older_than_one_that_was_shown() {
    let (cluster, replica) = (cluster(), Replica { node: 1, epoch: 1 });
    let keyspace = Keyspace::new(1, replica, ChangeHistory::Replicated, NOW_MS);
    let now = cluster.now();
    let moving_while_busy = || {
        let _busy = cluster.engine.lock();
        let ask = || cluster.status_without_keys().slots_moving();
        thread::scope(|scope| scope.spawn(ask).join().expect("a status"))
    };
    let assign = |last: u16| {
        let slots = (0..=last).collect();
        cluster.engine.lock().assign_slots(&keyspace, &slots, "b", now).expect("a move");
    };
    cluster.note_status(&cluster.engine.lock(), &keyspace, now);
    assign(0);
    assert_eq!((cluster.status(&keyspace).slots_moving(), moving_while_busy()), (1, 1));
    assign(1);
    assert_eq!((cluster.status_without_keys().slots_moving(), moving_while_busy()), (2, 2));
    assign(2);
    cluster.note_status(&cluster.engine.lock(), &keyspace, now);
    assert_eq!(moving_while_busy(), 3, "a new slot map is noted at the next tick");
}

// The accepted commands and the order of checks are those of Redis 7.0.15; the text is our own.
#[test]
fn only_what_needs_no_data_runs_while_they_are_loaded() {
    let mut connected = Connected::with(|config| {
        config.requirepass = Some(b"secret".to_vec());
        config.maxmemory_bytes = 1;
    });
    connected.node.cluster = Some(Arc::new(cluster()));
    let loading = "-LOADING Headcount is loading the dataset from its peers|";
    let replies = connected.run(&["INCR a", "AUTH secret", "INCR a", "INCR", "NOSUCH"]);
    let refused = "-NOAUTH Authentication required.|+OK|";
    let wrong = "-ERR wrong number of arguments for 'incr' command|\
                 -ERR unknown command 'NOSUCH', with args beginning with: |";
    assert_eq!(replies, format!("{refused}{loading}{wrong}"));
    let replies = connected.run(&["SELECT 1", "ECHO a", "CLIENT REPLY ON"]);
    assert_eq!(replies, "+OK|$1|a|+OK|");
    for command in
        ["PING", "GET a", "DBSIZE", "WAIT 0 0", "CLUSTER COUNTKEYSINSLOT 0", "OBJECT FREQ a"]
    {
        assert_eq!(connected.run(&[command]), loading, "{command}");
    }
    connected.session.modes.monitoring = true;
    assert_eq!(connected.run(&["GET a"]), loading);
    assert_eq!(connected.node.stats.errors().1["LOADING"], 8);
    let persistence = connected.run(&["INFO persistence"]);
    assert!(persistence.contains("|loading:1|"), "{persistence}");
}

// The expected replies are those of Redis 7.0.15.
#[test]
fn replies_are_left_out_as_the_client_asks() {
    let mut connected = Connected::with(|_| ());
    let skip = "CLIENT REPLY SKIP";
    assert_eq!(connected.run(&[skip, "PING 1", "PING 2"]), "$1|2|");
    assert_eq!(connected.run(&[skip, skip, "PING 1", "PING 2"]), "$1|2|");
    assert_eq!(connected.run(&[skip, "CLIENT REPLY ON", "PING 2"]), "+OK|$1|2|");
    assert_eq!(connected.run(&[skip, "NOSUCH", "PING 2"]), "$1|2|");
    assert_eq!(connected.run(&["CLIENT REPLY OFF", "PING", "GET", "NOSUCH"]), "");
    assert_eq!(connected.run(&[skip, "PING 1", "CLIENT REPLY ON", "PING 2"]), "+OK|$1|2|");
}

#[test]
fn calls_failures_and_refusals_are_counted() {
    let mut connected = Connected::with(|_| ());
    connected.run(&["SET a x", "INCR a", "INCR b", "INCR b", "INCR", "GET b", "GET c", "NOSUCH"]);
    let (totals, commands) = (connected.node.stats.totals(), connected.node.stats.commands());
    let of = |name: &[u8]| {
        let totals = &commands[registry::find(name).expect("known").index];
        (totals.calls, totals.failed, totals.rejected)
    };
    assert_eq!(of(b"incr"), (3, 1, 1));
    assert_eq!(of(b"get"), (2, 0, 0));
    assert_eq!((totals.hits, totals.misses), (1, 1));
    let (errors, by_code) = connected.node.stats.errors();
    assert_eq!((errors, by_code["ERR"]), (3, 3));
}

#[test]
fn slow_commands_are_noted_when_each_is_to_be_measured() {
    let mut connected = Connected::with(|config| config.slowlog.slower_than_us = 0);
    connected.run(&["GET a", "AUTH secret"]);
    let noted: Vec<Vec<u8>> =
        connected.node.slowlog.newest(10).iter().map(|entry| entry.arguments.join(&b' ')).collect();
    assert_eq!(noted, [b"AUTH (redacted)".to_vec(), b"GET a".to_vec()]);
}

#[test]
fn monitors_see_what_ran() {
    let mut connected = Connected::with(|_| ());
    let monitor = session_of(&connected.node);
    connected.node.monitors.add(monitor.client.clone());
    connected.run(&["SELECT 5", "GET", "CONFIG GET port", "GET a"]);
    let lines: Vec<String> = std::iter::from_fn(|| monitor.client.pop())
        .map(|line| String::from_utf8_lossy(&line).split_once(' ').expect("a time").1.to_owned())
        .collect();
    assert_eq!(
        lines,
        ["[5 127.0.0.1:1] \"SELECT\" \"5\"\r\n", "[5 127.0.0.1:1] \"GET\" \"a\"\r\n"]
    );
}
