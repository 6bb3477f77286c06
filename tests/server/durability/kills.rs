//! The server is killed with SIGKILL while clients write and snapshots are taken.

use crate::durability::server::DurableServer;
use crate::support::random::Random;
use crate::support::{eventually, patience, program};
use headcount_client::{Client, Reply};
use rustix::process::Signal;
use std::net::SocketAddr;
use std::sync::Mutex;
use std::time::Duration;

const KEYS: usize = 5;
const CONNECTIONS: usize = 4;
const KILLS: usize = 10;

/// Returns the number of kills, which `HEADCOUNT_DURABILITY_KILLS` can raise.
pub fn kills() -> usize {
    std::env::var("HEADCOUNT_DURABILITY_KILLS")
        .map_or(KILLS, |text| text.parse().expect("a number"))
}

fn name(key: usize) -> String {
    format!("k{key}")
}

/// The number of acknowledged and of requested increments of each key.
#[derive(Default)]
struct Counts {
    acknowledged: [u64; KEYS],
    asked: [u64; KEYS],
    /// The highest value that was ever read of each key.
    shown: [u64; KEYS],
}

/// Sends pipelines of increments until the connection breaks.
fn count_until_it_ends(address: SocketAddr, seed: usize, counts: &Mutex<Counts>) {
    let Ok(mut client) = Client::connect(address) else { return };
    let _ = client.set_timeout(Some(patience()));
    for turn in seed.. {
        let keys: Vec<usize> = (0..1 + turn % 4).map(|at| (turn * 7 + at) % KEYS).collect();
        keys.iter().for_each(|key| counts.lock().expect("counts").asked[*key] += 1);
        let commands: Vec<[String; 2]> =
            keys.iter().map(|key| ["INCR".to_owned(), name(*key)]).collect();
        let commands: Vec<&[String]> = commands.iter().map(|command| &command[..]).collect();
        if client.send(&commands).is_err() {
            return;
        }
        for key in &keys {
            let Ok(Reply::Integer(count)) = client.receive() else { return };
            let mut counts = counts.lock().expect("counts");
            counts.acknowledged[*key] += 1;
            counts.shown[*key] = counts.shown[*key].max(count as u64);
        }
    }
}

fn nothing_acknowledged_is_lost_nor_counted_twice(appendfsync: &str) {
    let mut durable = DurableServer::new(&["--appendfsync", appendfsync]);
    let counts = Mutex::new(Counts::default());
    let acknowledged = || counts.lock().expect("counts").acknowledged.iter().sum::<u64>();
    for kill in 0..kills() {
        durable.start();
        let (address, before) = (durable.address(), acknowledged());
        std::thread::scope(|scope| {
            for seed in 0..CONNECTIONS {
                let counts = &counts;
                scope.spawn(move || count_until_it_ends(address, seed + kill, counts));
            }
            eventually("increments are acknowledged", || acknowledged() > before + 10);
            if kill % 3 == 0 {
                // Some of the kills happen while the server takes a snapshot or removes the files
                // that it covers.
                durable.ask(&["BGSAVE"]);
            }
            std::thread::sleep(Duration::from_millis(30 + 37 * kill as u64 % 100));
            durable.signal(Signal::KILL);
        });
        durable.start();
        let there: [u64; KEYS] = std::array::from_fn(|key| {
            durable
                .ask(&["INCRBY", &name(key), "0"])
                .replace("(integer) ", "")
                .parse()
                .expect("a number")
        });
        let counts = counts.lock().expect("counts");
        for (key, there) in there.into_iter().enumerate() {
            assert!(there >= counts.acknowledged[key], "{there} < {:?}", counts.acknowledged);
            assert!(there >= counts.shown[key], "{there} was {} once", counts.shown[key]);
            assert!(there <= counts.asked[key], "{there} > {:?}", counts.asked);
        }
        durable.signal(Signal::KILL);
    }
}

#[test]
fn a_kill_loses_nothing_with_always() {
    nothing_acknowledged_is_lost_nor_counted_twice("always");
}

#[test]
fn a_kill_loses_nothing_with_everysec() {
    nothing_acknowledged_is_lost_nor_counted_twice("everysec");
}

#[test]
fn a_kill_loses_nothing_with_no() {
    nothing_acknowledged_is_lost_nor_counted_twice("no");
}

/// Each command is the last one before a kill. Blocked clients, scripts and transactions reply on
/// paths of their own.
#[test]
fn each_kind_of_write_survives_a_kill_right_after_its_reply() {
    let mut durable = DurableServer::new(&[]);
    durable.start();
    let pipelines: [&[&str]; 10] = [
        &["SADDEX online 600 ann", "HINCRBY h f 2", "ZINCRBY z 1.5 m", "XADD x 1-1 a b"],
        &["MULTI", "INCR k", "RENAME k other", "EXEC"],
        &["EVAL return(redis.call('INCR','s')) 0"],
        &["ONCE token INCRBY k 7"],
        &["RPUSH l a b", "BLMOVE l m LEFT LEFT 0"],
        &["SETBIT b 70000 1", "PFADD p a b c", "APPEND text abc"],
        &["EXPIRE k 600", "SREM online ann"],
        &["DEL h", "HINCRBY h f 1"],
        &["FLUSHALL"],
        &["INCR k"],
    ];
    for pipeline in pipelines {
        let mut client = durable.connect();
        for command in pipeline {
            client.call(&command.split(' ').collect::<Vec<_>>()).expect("a reply");
        }
        let before = durable.ask(&["DEBUG", "DIGEST"]);
        durable.signal(Signal::KILL);
        durable.start();
        assert_eq!(durable.ask(&["DEBUG", "DIGEST"]), before, "{pipeline:?}");
    }
}

/// The largest value does not fit into the redo file, and the others fill it.
#[test]
fn large_values_survive_a_kill() {
    let (mut durable, mut random) = (DurableServer::new(&[]), Random::new(1, 0));
    durable.start();
    for (count, bytes) in [(1, 9 << 20), (40, 300 << 10), (1, 3 << 20)] {
        let words = std::iter::repeat_with(|| random.next().to_le_bytes());
        let value: Vec<u8> = words.take(bytes / 8).flatten().collect();
        let mut client = durable.connect();
        for key in 0..count {
            client.call(&[b"SET", name(key).as_bytes(), &value]).expect("a reply");
        }
        durable.signal(Signal::KILL);
        durable.start();
        for key in 0..count {
            let reply = durable.connect().call(&["GET", &name(key)]).expect("a reply");
            assert!(matches!(reply, Reply::Bulk(it) if it == value), "{key} of {bytes} bytes");
        }
    }
}

#[test]
fn a_repair_keeps_the_writes_that_the_log_lacked_at_a_kill() {
    let (mut durable, mut repaired) = (DurableServer::new(&[]), DurableServer::new(&[]));
    durable.start();
    (0..20).for_each(|_| drop(durable.ask(&["INCR", "k"])));
    durable.signal(Signal::KILL);
    let mut repair = std::process::Command::new(program());
    let output = repair.arg("repair").args([durable.path(), repaired.path()]).output();
    assert!(output.expect("an output").status.success());
    repaired.start();
    assert_eq!(repaired.ask(&["GET", "k"]), "\"20\"");
}

/// No client asks for the write, so only the server's timer can cause it.
#[test]
fn everysec_writes_counts_by_itself() {
    let mut durable = DurableServer::new(&["--appendfsync", "everysec"]);
    durable.start();
    let is_logged = |durable: &DurableServer| {
        // A crash of the machine at this moment would leave the folder, without the redo file.
        let mut copy = DurableServer::new(&["--appendonly", "yes"]);
        let mut cp = std::process::Command::new("cp");
        let is_copied = cp.arg("-R").arg(durable.path().join(".")).arg(copy.path()).status();
        assert!(is_copied.expect("cp").success());
        std::fs::remove_file(copy.path().join("redo.hcr")).expect("a redo file");
        copy.start();
        copy.ask(&["GET", "k"]) == "\"100\""
    };
    let mut client = durable.connect();
    for _ in 0..100 {
        client.call(&["INCR", "k"]).expect("a reply");
    }
    eventually("the log has all counts", || is_logged(&durable));
}

#[test]
fn an_orderly_end_loses_nothing() {
    let mut durable = DurableServer::new(&[]);
    durable.start();
    for (round, signal) in [Signal::TERM, Signal::INT].into_iter().enumerate() {
        durable.ask(&["INCR", "k"]);
        durable.ask(&["SADD", "s", &round.to_string()]);
        assert!(durable.signal(signal).success());
        durable.start();
    }
    durable.ask(&["SET", "text", "kept", "EX", "1000"]);
    let _ = durable.connect().call(&["SHUTDOWN"]);
    assert!(durable.end().success());
    durable.start();
    let all = [["GET", "k"], ["SCARD", "s"], ["GET", "text"]].map(|command| durable.ask(&command));
    assert_eq!(all, ["\"2\"", "(integer) 2", "\"kept\""]);
    assert_ne!(durable.ask(&["TTL", "text"]), "(integer) -1");
}

/// The replay finds the field expired before it reads that the field was deleted.
#[test]
fn a_deleted_field_adds_nothing_to_a_later_count_once_its_deadline_has_passed() {
    let mut server = DurableServer::new(&[]);
    server.start();
    let keys = [("alone", 0), ("small", 20), ("large", 300)];
    for (key, others) in keys {
        (0..others).for_each(|other| _ = server.ask(&["HSET", key, &name(other), "1"]));
    }
    for (key, _) in keys {
        server.ask(&["HSET", key, "f", "10"]);
        server.ask(&["HPEXPIRE", key, "1000", "FIELDS", "1", "f"]);
        server.ask(&["HDEL", key, "f"]);
        server.ask(&["HINCRBY", key, "f", "5"]);
    }
    server.signal(Signal::KILL);
    std::thread::sleep(Duration::from_millis(1_100));
    server.start();
    for (key, _) in keys {
        let count = server.connect().call(&["HINCRBY", key, "f", "0"]).expect("a reply");
        assert_eq!(count, Reply::Integer(5), "{key}");
    }
}
