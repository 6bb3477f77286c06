//! Moving from a running redis-server, and back.

mod back;
mod both_sides;
mod compare;
mod every_write;
mod expiring_fields;
mod export;
mod groups;
mod in_place;
mod known_source;
mod random;
mod replicated;
mod restarts;
mod unapplied;

use crate::support::{Running, Server, eventually, program, show};
use headcount_client::Client;
use headcount_needs::needs;
use std::fs::{self, File};
use std::process::{Command, ExitStatus, Stdio};
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicUsize, Ordering::Relaxed};
use std::thread;

fn redis() -> Server {
    Server::redis(&["--repl-diskless-sync-delay", "0"])
}

/// Sends its data from a file, whose length it says, and not until a mark.
fn redis_with_file() -> Server {
    Server::redis(&["--repl-diskless-sync", "no"])
}

/// Starts a subcommand that takes the address of Redis, with its messages in the file `follow`.
fn follow(redis: &Server, headcount: &Server) -> Running {
    follow_with(redis, headcount, &[])
}

fn follow_with(redis: &Server, headcount: &Server, options: &[&str]) -> Running {
    let messages = File::options().create(true).append(true).open(headcount.path("follow"));
    let mut command = Command::new(program());
    command.arg("follow").arg(format!("redis://127.0.0.1:{}", redis.port));
    command.args(["--port", &headcount.port.to_string()]).args(options).stdin(Stdio::null());
    // It keeps a copy of the data there.
    command.env("XDG_STATE_HOME", headcount.path("state"));
    command.stderr(messages.expect("a file"));
    Running(command.spawn().expect("the program"))
}

/// Kills the process, so that it cannot tidy up.
fn stop(mut following: Running) {
    following.0.kill().expect("a process");
    following.0.wait().expect("its end");
}

/// Waits until the process ends by itself.
fn end(mut following: Running) -> ExitStatus {
    following.end()
}

fn messages(headcount: &Server) -> String {
    fs::read_to_string(headcount.path("follow")).unwrap_or_default()
}

fn compare(redis: &Server, headcount: &Server) -> (bool, String) {
    compare_with(redis, headcount, &[])
}

fn compare_with(redis: &Server, headcount: &Server, options: &[&str]) -> (bool, String) {
    let output = Command::new(program())
        .arg("compare")
        .arg(format!("redis://127.0.0.1:{}", redis.port))
        .args(["--port", &headcount.port.to_string()])
        .args(options)
        .output()
        .expect("the program");
    (output.status.success(), String::from_utf8_lossy(&output.stdout).into_owned())
}

fn ask(client: &mut Client, command: &str) -> String {
    let words: Vec<&str> = command.split(' ').collect();
    show(&client.call(&words))
}

/// Sets the flag when it is dropped, also by a panic.
struct End<'f>(&'f AtomicBool);

impl Drop for End<'_> {
    fn drop(&mut self) {
        self.0.store(true, Relaxed);
    }
}

/// Ten clients count in Redis. One after the other changes to Headcount, and then Redis is stopped.
#[needs("redis-server")]
#[test]
fn clients_change_over_while_they_count() {
    const CLIENTS: usize = 10;
    // The clients wait while Headcount lacks this many increments, so that `follow` keeps up with
    // them however little CPU time it gets.
    const BEHIND_MAX: i64 = 100;
    let redis = redis();
    let headcount = Server::headcount(&[]);
    let (moved, counted) = (AtomicUsize::new(0), AtomicI64::new(0));
    let is_over = AtomicBool::new(false);
    thread::scope(|scope| {
        for number in 0..CLIENTS {
            let (moved, counted, is_over) = (&moved, &counted, &is_over);
            let (redis, headcount) = (&redis, &headcount);
            scope.spawn(move || {
                let (mut client, mut has_moved) = (redis.connect(), false);
                let mut reader = headcount.connect();
                while !is_over.load(Relaxed) {
                    thread::sleep(std::time::Duration::from_millis(2));
                    let arrived = ask(&mut reader, "GET views").trim_matches('"').parse();
                    if counted.load(Relaxed) - arrived.unwrap_or(0) > BEHIND_MAX {
                        continue;
                    }
                    if !has_moved && moved.load(Relaxed) > number {
                        (client, has_moved) = (headcount.connect(), true);
                    }
                    assert!(client.call(&["INCR", "views"]).is_ok());
                    counted.fetch_add(1, Relaxed);
                }
            });
        }
        // Otherwise a failure would leave the clients running.
        let _end = End(&is_over);
        let mut following = follow(&redis, &headcount);
        eventually("it is in step", || messages(&headcount).contains("In step"));
        for _ in 0..CLIENTS {
            moved.fetch_add(1, Relaxed);
            thread::sleep(std::time::Duration::from_millis(50));
            if moved.load(Relaxed) == CLIENTS / 2 {
                // It is killed in the middle, and goes on where it was.
                stop(following);
                following = follow(&redis, &headcount);
            }
        }
        is_over.store(true, Relaxed);
        let of_redis = || ask(&mut redis.connect(), "GET views");
        eventually("nobody counts in Redis any more", || {
            let before = of_redis();
            thread::sleep(std::time::Duration::from_millis(100));
            before == of_redis()
        });
        eventually("all that was acknowledged is in the sum", || {
            ask(&mut headcount.connect(), "GET views") == format!("\"{}\"", counted.load(Relaxed))
        });
        assert!(messages(&headcount).contains("Continuing at byte"), "{}", messages(&headcount));
    });
}

#[needs("redis-server")]
#[test]
fn all_types_arrive_and_later_changes_too() {
    let redis = redis();
    let headcount = Server::headcount(&[]);
    let (mut old, mut new) = (redis.connect(), headcount.connect());
    let fill = [
        "SET text abc",
        "INCRBY views 41",
        "SADD set a b c",
        "RPUSH list 1 2 3 2",
        "HSET hash a 1 b 2",
        "ZADD sorted 1.5 a -inf b 3 c",
        "PFADD visitors a b c",
        "SET session x EX 1000",
        "SETBIT bits 70 1",
        "XADD log 1-1 a 1",
        "XADD log 1-2 a 2",
        "XADD log 1-3 a 3",
        "XGROUP CREATE log readers 0",
        "XREADGROUP GROUP readers ann COUNT 2 STREAMS log >",
        // The entry is deleted before anybody has acknowledged it.
        "XADD short 1-1 a 1",
        "XGROUP CREATE short readers 0",
        "XREADGROUP GROUP readers ann STREAMS short >",
        "XDEL short 1-1",
    ];
    for command in fill {
        ask(&mut old, command);
    }
    let following = follow(&redis, &headcount);
    eventually("it is in step", || messages(&headcount).contains("In step"));
    for command in [
        "INCR views",
        "SPOP set 2",
        "LPOP list",
        "HINCRBY hash a 5",
        "ZINCRBY sorted 2 a",
        "PFADD visitors d",
        "EXPIRE text 500",
        "SELECT 3",
        "MSET a 1 b 2",
        "EVAL return(redis.call('INCR',KEYS[1])) 1 script",
        "MOVE a 5",
        "SWAPDB 5 6",
        "XADD stream * a 1",
        "XGROUP CREATE stream readers $",
        "SELECT 0",
        "XACK log readers 1-1",
        "XREADGROUP GROUP readers bob COUNT 1 STREAMS log >",
        "XADD log MAXLEN 2 1-4 a 4",
        "XDEL log 1-3",
        "XADD log 1-5 a 5",
        "SELECT 3",
    ] {
        ask(&mut old, command);
    }
    let (same, report) = compare(&redis, &headcount);
    assert!(same, "{report}");
    ask(&mut old, "SELECT 0");
    for command in ["XPENDING log readers", "XPENDING short readers"] {
        assert_eq!(ask(&mut new, command), ask(&mut old, command));
    }
    ask(&mut old, "SELECT 3");
    // Redis has selected database 3 before, and does not say so again.
    stop(following);
    let following = follow(&redis, &headcount);
    ask(&mut old, "INCR later");
    ask(&mut new, "SELECT 3");
    eventually("it arrives in its database", || ask(&mut new, "GET later") == "\"1\"");
    stop(following);
    ask(&mut new, "SELECT 0");
    ask(&mut new, &format!("DEL headcount:follow:127.0.0.1:{}", redis.port));
    assert_eq!(ask(&mut new, "DEBUG DIGEST"), ask(&mut old, "DEBUG DIGEST"));
    assert!(compare(&redis, &headcount).0);
    ask(&mut new, "SADD set other");
    ask(&mut new, "SET extra 1");
    let (same, report) = compare(&redis, &headcount);
    assert!(!same, "{report}");
    for line in ["db 0: 'set' differs", "db 0: 'extra' is only in Headcount", "list", "0 different"]
    {
        assert!(report.contains(line), "{report}");
    }
}

#[needs("redis-server")]
#[test]
fn keys_are_selected_by_a_pattern_and_get_a_prefix() {
    const OPTIONS: &[&str] = &["--pattern", "page:*", "--prefix", "old:", "--db-map", "0:3"];
    let redis = redis();
    let headcount = Server::headcount(&[]);
    let (mut old, mut new) = (redis.connect(), headcount.connect());
    for command in ["SET page:1 5", "SADD page:set a", "SET user:1 1"] {
        ask(&mut old, command);
    }
    ask(&mut new, "SELECT 3");
    for command in ["SET page:1 own", "SET user:1 own", "SELECT 0", "SET page:1 own", "SELECT 3"] {
        ask(&mut new, command);
    }
    let following = follow_with(&redis, &headcount, OPTIONS);
    eventually("it is in step", || messages(&headcount).contains("In step"));
    for command in [
        "INCR page:1",
        "INCR user:1",
        "MSET user:2 1 page:2 7",
        "DEL user:2 page:set",
        "RENAME page:2 user:3",
        "INCR page:3",
    ] {
        ask(&mut old, command);
    }
    eventually("the last change arrives", || ask(&mut new, "GET old:page:3") == "\"1\"");
    assert_eq!(ask(&mut new, "MGET old:page:1 old:page:2"), "1) \"6\"\n2) (nil)");
    assert_eq!(ask(&mut new, "DBSIZE"), "(integer) 4");
    let (same, report) = compare_with(&redis, &headcount, OPTIONS);
    assert!(same, "{report}");
    ask(&mut old, "RENAME user:3 page:4");
    eventually("a key gets a name that is copied", || ask(&mut new, "GET old:page:4") == "\"7\"");
    ask(&mut old, "FLUSHALL");
    ask(&mut old, "INCR page:9");
    eventually("the last change arrives", || ask(&mut new, "GET old:page:9") == "\"1\"");
    assert!(compare_with(&redis, &headcount, OPTIONS).0);
    assert_eq!(ask(&mut new, "DBSIZE"), "(integer) 3", "what else is there stays");
    ask(&mut new, "SELECT 0");
    let key = format!(
        "headcount:follow:127.0.0.1:{} {}",
        redis.port, "--db-map 0:3 --pattern page:* --prefix old:"
    );
    let mut position = || show(&new.call(&["GET", &key]));
    let before = position();
    assert!(before.contains(' '), "{before}");
    ask(&mut old, "INCR user:1");
    eventually("a change that is left out moves the position", || position() != before);
    stop(following);
    // Another selection of keys is copied from the beginning.
    let _following = follow(&redis, &headcount);
    eventually("all keys arrive", || ask(&mut new, "GET page:9") == "\"1\"");
}

/// Without its stream, Redis sends everything again. What Headcount's clients have counted stays.
#[needs("redis-server")]
#[test]
fn a_second_full_copy_applies_only_the_difference() {
    let redis = redis_with_file();
    let headcount = Server::headcount(&[]);
    let (mut old, mut new) = (redis.connect(), headcount.connect());
    for command in [
        "INCRBY views 10",
        "SADD gone a",
        "SADD set a",
        "SET text a",
        "HSET same a 1",
        "SET timed 5 EX 100",
    ] {
        ask(&mut old, command);
    }
    let following = follow(&redis, &headcount);
    eventually("it is in step", || messages(&headcount).contains("In step"));
    for command in ["INCRBY views 1000", "SADD same2 b", "HSET same b 2"] {
        ask(&mut new, command);
    }
    // Nobody can continue with the new id.
    for command in [
        "DEBUG CHANGE-REPL-ID",
        "CLIENT KILL TYPE replica",
        "INCR views",
        "DEL gone",
        "SADD set b",
        "INCR timed",
        "EXPIRE timed 5000",
        "SET text b",
    ] {
        ask(&mut old, command);
    }
    eventually("it was sent again", || messages(&headcount).contains("all its data again"));
    eventually("the increment was added", || ask(&mut new, "GET views") == "\"1011\"");
    eventually("the deadline is the new one", || {
        ask(&mut new, "TTL timed")
            .trim_start_matches("(integer) ")
            .parse::<i64>()
            .is_ok_and(|ttl| ttl > 4000)
    });
    assert_eq!(ask(&mut new, "GET timed"), "\"6\"");
    assert_eq!(ask(&mut new, "EXISTS gone"), "(integer) 0");
    assert_eq!(ask(&mut new, "SCARD set"), "(integer) 2");
    assert_eq!(ask(&mut new, "GET text"), "\"b\"");
    assert_eq!(ask(&mut new, "HLEN same"), "(integer) 2", "Redis has not changed it");
    // A new process has the copy of the earlier one.
    stop(following);
    for command in ["DEBUG CHANGE-REPL-ID", "INCR views", "SREM set a"] {
        ask(&mut old, command);
    }
    let _following = follow(&redis, &headcount);
    eventually("the increment was added", || ask(&mut new, "GET views") == "\"1012\"");
    assert_eq!(ask(&mut new, "SMEMBERS set"), "1) \"b\"");
}

/// Nobody can say what has changed since then.
#[needs("redis-server")]
#[test]
fn without_its_copy_it_goes_on_only_if_it_may_replace_everything() {
    let redis = redis();
    let headcount = Server::headcount(&[]);
    let (mut old, mut new) = (redis.connect(), headcount.connect());
    for command in ["INCRBY views 10", "SADD gone a"] {
        ask(&mut old, command);
    }
    let following = follow(&redis, &headcount);
    eventually("it is in step", || messages(&headcount).contains("In step"));
    stop(following);
    fs::remove_dir_all(headcount.path("state")).expect("a folder");
    for command in ["INCR views", "DEL gone"] {
        ask(&mut old, command);
    }
    for command in ["INCRBY views 1000", "SADD own a"] {
        ask(&mut new, command);
    }
    assert!(!end(follow(&redis, &headcount)).success());
    let said = messages(&headcount);
    assert!(
        said.contains("the copy that an earlier `headcount follow` has kept is not in"),
        "{said}"
    );
    assert_eq!(ask(&mut new, "GET views"), "\"1010\"");
    let _following = follow_with(&redis, &headcount, &["--again"]);
    eventually("everything is copied again", || {
        messages(&headcount).matches("In step").count() == 2
    });
    assert_eq!(ask(&mut new, "GET views"), "\"11\"");
    assert_eq!(ask(&mut new, "EXISTS gone"), "(integer) 0", "it was deleted meanwhile");
    assert_eq!(ask(&mut new, "EXISTS own"), "(integer) 1", "it was never in Redis");
}

/// They cannot be written together with the position.
#[needs("redis-server")]
#[test]
fn linearizable_keys_are_left_out() {
    let redis = redis();
    let headcount = Server::headcount(&["--appendonly", "yes", "--linearizable-prefix", "exact:"]);
    ask(&mut redis.connect(), "MSET exact:seats 5 views 6");
    let _following = follow(&redis, &headcount);
    eventually("it is in step", || messages(&headcount).contains("In step"));
    ask(&mut redis.connect(), "INCR exact:seats");
    ask(&mut redis.connect(), "INCR views");
    let mut new = headcount.connect();
    eventually("the others arrive", || ask(&mut new, "GET views") == "\"7\"");
    assert_eq!(ask(&mut new, "GET exact:seats"), "(nil)");
    assert!(messages(&headcount).contains("Left out: keys that are linearizable in Headcount"));
}

#[needs("redis-server")]
#[test]
fn the_memory_of_the_copy_is_limited() {
    let redis = redis_with_file();
    let headcount = Server::headcount(&[]);
    ask(&mut redis.connect(), "INCR views");
    assert!(!end(follow_with(&redis, &headcount, &["--memory", "100kb"])).success());
    let said = messages(&headcount);
    assert!(said.contains("more than the 102,400 bytes of memory that --memory allows"), "{said}");
    assert_eq!(ask(&mut headcount.connect(), "DBSIZE"), "(integer) 0");
}
