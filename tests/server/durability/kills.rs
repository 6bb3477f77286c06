//! The server is killed with SIGKILL while clients write and snapshots are taken.

use crate::durability::server::DurableServer;
use crate::support::{eventually, patience};
use headcount_client::{Client, Reply};
use rustix::process::Signal;
use std::net::SocketAddr;
use std::sync::Mutex;
use std::time::{Duration, Instant};

const KEYS: usize = 5;
const CONNECTIONS: usize = 4;
const KILLS: usize = 10;

/// Returns the number of kills, which `HEADCOUNT_DURABILITY_KILLS` can raise.
fn kills() -> usize {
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

fn kill_again_and_again(
    durable: &mut DurableServer,
    kills: usize,
    check: impl Fn(&Counts, [u64; KEYS]),
) {
    let counts = Mutex::new(Counts::default());
    let acknowledged = || counts.lock().expect("counts").acknowledged.iter().sum::<u64>();
    for kill in 0..kills {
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
        let there = std::array::from_fn(|key| {
            durable
                .ask(&["INCRBY", &name(key), "0"])
                .replace("(integer) ", "")
                .parse()
                .expect("a number")
        });
        check(&counts.lock().expect("counts"), there);
        durable.signal(Signal::KILL);
    }
}

#[test]
fn nothing_acknowledged_under_always_is_lost_nor_counted_twice() {
    let mut durable = DurableServer::new(&["--appendfsync", "always"]);
    kill_again_and_again(&mut durable, kills(), |counts, there| {
        for (key, there) in there.into_iter().enumerate() {
            assert!(there >= counts.acknowledged[key], "{there} < {:?}", counts.acknowledged);
            assert!(there >= counts.shown[key], "{there} was {} once", counts.shown[key]);
            assert!(there <= counts.asked[key], "{there} > {:?}", counts.asked);
        }
    });
}

/// No client asks for the write, so only the server's timer can cause it.
#[test]
fn everysec_writes_counts_by_itself() {
    let mut durable = DurableServer::new(&["--appendfsync", "everysec"]);
    durable.start();
    let is_logged = |durable: &DurableServer| {
        // A copy of the folder has what a crash at this moment would leave.
        let mut copy = DurableServer::new(&["--appendonly", "yes"]);
        let mut cp = std::process::Command::new("cp");
        let is_copied = cp.arg("-R").arg(durable.path().join(".")).arg(copy.path()).status();
        assert!(is_copied.expect("cp").success());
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
#[ignore = "a benchmark, which needs an optimised build and a quiet machine"]
fn benchmark_everysec_loses_no_more_than_two_seconds() {
    let mut durable = DurableServer::new(&["--appendfsync", "everysec"]);
    durable.start();
    let (mut client, begun) = (durable.connect(), Instant::now());
    let mut acknowledged = Vec::new();
    while begun.elapsed() < Duration::from_millis(3_500) {
        client.call(&["INCR", "k"]).expect("a reply");
        acknowledged.push(begun.elapsed());
    }
    let killed = begun.elapsed();
    durable.signal(Signal::KILL);
    durable.start();
    let there: usize =
        durable.ask(&["INCRBY", "k", "0"]).replace("(integer) ", "").parse().expect("a number");
    assert!(there <= acknowledged.len());
    // Up to a second passes until the counts are drained, and a busy machine may take another
    // second to write them.
    let old = acknowledged.iter().filter(|at| **at + Duration::from_secs(2) < killed).count();
    assert!(there >= old, "{there} of {old} increments that were older than 2 s");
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
