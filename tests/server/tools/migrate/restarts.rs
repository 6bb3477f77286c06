//! `headcount follow` with servers that are killed and start again with what they have on disk, and
//! with the nodes of a cluster.

use super::random::commands::commands;
use super::{ask, redis};
use crate::differential::from_env;
use crate::durability::nodes::{is_up, nodes};
use crate::durability::server::DurableServer;
use crate::support::{Running, eventually, program};
use headcount_needs::needs;
use rand::SeedableRng;
use rand::rngs::StdRng;
use rustix::process::{Pid, Signal, kill_process};
use std::fs::{self, File};
use std::io::{Read, Write};
use std::net::TcpListener;
use std::process::{Command, Stdio};
use std::thread;
use std::time::Duration;

fn follow(port: u16, headcount: &DurableServer) -> Running {
    let messages = File::create(headcount.path().join("follow")).expect("a file");
    let mut command = Command::new(program());
    command.args(["follow", &format!("redis://127.0.0.1:{port}")]);
    command.args(["--port", &headcount.port.to_string()]);
    command.arg("--dir").arg(headcount.path().join("copy"));
    Running(command.stdin(Stdio::null()).stderr(messages).spawn().expect("the program"))
}

/// With `save`, Headcount goes back to its last snapshot; without anything on disk, it is empty.
#[needs("redis-server")]
#[test]
fn what_headcount_has_lost_is_applied_again() {
    const FIRST: &[&str] = &["INCRBY views 5", "RPUSH jobs a b c", "SADD gone a", "SET text a"];
    const LATER: &[&str] =
        &["INCR views", "RPOP jobs", "LPUSH jobs z", "DEL gone", "APPEND text b", "HSET new a 1"];
    for saves in [true, false] {
        let redis = redis();
        let mut headcount = DurableServer::new(&["--appendonly", "no", "--save", ""]);
        headcount.start();
        let mut old = redis.connect();
        FIRST.iter().for_each(|command| drop(ask(&mut old, command)));
        let _following = follow(redis.port, &headcount);
        eventually("it has the data", || headcount.ask(&["GET", "text"]) == "\"a\"");
        eventually("it is in step", || {
            fs::read_to_string(headcount.path().join("follow"))
                .is_ok_and(|said| said.contains("In step"))
        });
        if saves {
            headcount.ask(&["SAVE"]);
        }
        LATER.iter().for_each(|command| drop(ask(&mut old, command)));
        eventually("it has the changes", || headcount.ask(&["HGET", "new", "a"]) == "\"1\"");
        headcount.signal(Signal::KILL);
        ask(&mut old, "INCR views");
        headcount.start();
        eventually("it has everything again", || headcount.ask(&["GET", "views"]) == "\"7\"");
        for command in ["LRANGE jobs 0 -1", "EXISTS gone", "GET text", "HGETALL new"] {
            let words: Vec<&str> = command.split(' ').collect();
            let expected = ask(&mut old, command);
            eventually(command, || headcount.ask(&words) == expected);
        }
    }
}

/// The unions change nothing, and keep `follow` busy with their transaction until it is suspended.
#[needs("redis-server")]
#[test]
fn changes_that_follow_applies_slowly_do_not_count_as_later() {
    let (redis, mut headcount) = (redis(), DurableServer::new(&[]));
    headcount.start();
    let mut old = redis.connect();
    let members: Vec<String> = (0..2_000).map(|number| number.to_string()).collect();
    ask(&mut old, &format!("SADD big {}", members.join(" ")));
    let following = follow(redis.port, &headcount);
    eventually("it is in step", || {
        fs::read_to_string(headcount.path().join("follow")).is_ok_and(|it| it.contains("In step"))
    });
    let commands = ["MULTI", "SET text old", "SET done 1"].into_iter();
    for command in commands.chain(["SUNIONSTORE big big"; 40]).chain(["EXEC"]) {
        ask(&mut old, command);
    }
    let signal_soon = |signal| {
        thread::sleep(Duration::from_millis(100));
        kill_process(Pid::from_child(&following.0), signal).expect("it runs");
    };
    signal_soon(Signal::STOP);
    thread::sleep(Duration::from_secs(2));
    headcount.ask(&["SET", "text", "new"]);
    signal_soon(Signal::CONT);
    eventually("it has the changes", || headcount.ask(&["GET", "done"]) == "\"1\"");
    assert_eq!(headcount.ask(&["GET", "text"]), "\"new\"");
}

/// The changes are in the folder, and the run that knew their times has ended.
#[needs("redis-server")]
#[test]
fn changes_that_wait_for_a_restart_of_follow_do_not_count_as_later() {
    let redis = redis();
    let mut headcount = DurableServer::new(&[]);
    headcount.start();
    let has_said = |text: &str| {
        fs::read_to_string(headcount.path().join("follow")).is_ok_and(|said| said.contains(text))
    };
    let (mut old, following) = (redis.connect(), follow(redis.port, &headcount));
    eventually("it is in step", || has_said("In step"));
    headcount.ask(&["CONFIG", "SET", "maxmemory", "1"]);
    ask(&mut old, "SET plan free");
    eventually("the change waits", || has_said("refuses writes"));
    drop(following);
    headcount.ask(&["CONFIG", "SET", "maxmemory", "0"]);
    headcount.ask(&["SET", "plan", "paid"]);
    ask(&mut old, "SET arrived 1");
    let _following = follow(redis.port, &headcount);
    eventually("it has the changes", || headcount.ask(&["GET", "arrived"]) == "\"1\"");
    assert_eq!(headcount.ask(&["GET", "plan"]), "\"paid\"");
}

/// `follow` sends a transaction again after a refusal, as it does after a restart of Headcount.
#[needs("redis-server")]
#[test]
fn changes_that_wait_for_headcount_do_not_count_as_later() {
    let redis = redis();
    let mut headcount = DurableServer::new(&[]);
    headcount.start();
    let has_said = |text: &str| {
        fs::read_to_string(headcount.path().join("follow")).is_ok_and(|said| said.contains(text))
    };
    let mut old = redis.connect();
    ask(&mut old, "SET window 1");
    let _following = follow(redis.port, &headcount);
    eventually("it is in step", || has_said("In step"));
    headcount.ask(&["CONFIG", "SET", "maxmemory", "1"]);
    for command in ["MULTI", "SET plan free", "EXPIRE window 1000", "SET arrived 1", "EXEC"] {
        ask(&mut old, command);
    }
    eventually("the change waits", || has_said("refuses writes"));
    // The writes below fall between two attempts, long after the source's transaction.
    std::thread::sleep(std::time::Duration::from_millis(700));
    headcount.ask(&["CONFIG", "SET", "maxmemory", "0"]);
    headcount.ask(&["SET", "plan", "paid"]);
    headcount.ask(&["EXPIREAT", "window", "4000000000"]);
    eventually("it has the changes", || headcount.ask(&["GET", "arrived"]) == "\"1\"");
    assert_eq!(headcount.ask(&["GET", "plan"]), "\"paid\"");
    assert_eq!(headcount.ask(&["EXPIRETIME", "window"]), "(integer) 4000000000");
}

/// The source may choose the same number at the same time for another entry. So the id of a node
/// that is alone has its number only as long as nothing was copied to it.
#[test]
fn ids_of_stream_entries_still_differ_from_those_of_the_source_after_a_restart() {
    for flags in [&["--appendonly", "yes"][..], &["--appendonly", "no", "--save", "3600 1"]] {
        let mut headcount = DurableServer::new(flags);
        headcount.start();
        let add = |headcount: &DurableServer| {
            let id = headcount.ask(&["XADD", "stream", "*", "a", "1"]);
            id.trim_matches('"').split_once('-').expect("an id").1.to_owned()
        };
        assert_eq!(add(&headcount), "0");
        let position = ["GUEST", "headcount:follow:redis", "7", "0", "-1", "set", "id 1 0 7 1 1 0"];
        headcount.ask(&position);
        let number = add(&headcount);
        assert_ne!(number, "0");
        headcount.ask(&["SAVE"]);
        headcount.signal(Signal::KILL);
        headcount.start();
        assert_eq!(add(&headcount), number, "{flags:?}");
    }
}

/// A Redis that was started just before `follow` answers that it is loading.
#[test]
fn a_redis_that_still_loads_its_data_is_waited_for() {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let port = listener.local_addr().expect("its address").port();
    let loading = thread::spawn(move || {
        let (mut client, _) = listener.accept().expect("a client");
        let _ = client.read(&mut [0; 4096]);
        let _ = client.write_all(b"-LOADING Redis is loading the dataset in memory\r\n");
        // A second connection is the second attempt.
        drop(client);
        drop(listener.accept().expect("the client again"));
    });
    let mut headcount = DurableServer::new(&["--appendonly", "no", "--save", ""]);
    headcount.start();
    let _following = follow(port, &headcount);
    eventually("it tries again", || loading.is_finished());
}

/// Clients write to Redis and to another node than the one that merges this.
#[needs("redis-server")]
#[test]
fn all_nodes_of_a_cluster_get_what_is_followed() {
    let redis = redis();
    let seed = from_env("HEADCOUNT_DIFFERENTIAL_SEED").unwrap_or_else(rand::random);
    println!("HEADCOUNT_DIFFERENTIAL_SEED={seed}");
    let mut nodes = nodes("everysec");
    nodes.iter_mut().for_each(DurableServer::spawn);
    eventually("all are connected", || {
        nodes.iter().all(|node| {
            is_up(node) && node.ask(&["INFO", "replication"]).matches(",link=up,").count() == 2
        })
    });
    let (mut old, mut other) = (redis.connect(), nodes[1].connect());
    let _following = follow(redis.port, &nodes[0]);
    let mut rng = StdRng::seed_from_u64(seed);
    let mut commands = || commands(&mut rng, 1_000);
    let (of_redis, mut of_other) = (commands(), commands());
    // It would delete the position of `headcount follow`, which then stops and says so.
    of_other.retain(|command| !command[0].eq_ignore_ascii_case(b"FLUSHDB"));
    for (here, there) in of_redis.into_iter().zip(of_other) {
        old.call(&here).expect("a reply");
        other.call(&there).expect("a reply");
    }
    for command in ["DISCARD", "SELECT 0", "SET last 1"] {
        ask(&mut old, command);
    }
    eventually("all have the last change", || {
        nodes.iter().all(|node| node.ask(&["GET", "last"]) == "\"1\"")
    });
    eventually("all have the same data", || {
        let digests = nodes.iter().map(|node| node.ask(&["DEBUG", "DIGEST"]));
        let digests: Vec<String> = digests.collect();
        digests.iter().all(|digest| *digest == digests[0])
    });
}
