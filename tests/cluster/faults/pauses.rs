//! Nodes that are paused or short of CPU time, as on an overloaded or migrating machine.

use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use rustix::process::Signal;

use crate::clients::{ask, tell};
use crate::nodes::Cluster;
use crate::support::{eventually, show};

/// The paused node executes its write before it has heard from its peer again.
#[test]
fn the_first_write_after_a_pause_wins_over_an_earlier_one() {
    let cluster = Cluster::start(2);
    let (paused, other) = (cluster.server(0), &mut cluster.connect(1));
    let mut client = paused.connect();
    for _ in 0..2 {
        tell(other, &["INCR heard", "WAIT 1 0"]);
        client.call(&["INCR", "heard"]).expect("a reply");
        assert_eq!(show(&client.call(&["WAIT", "1", "0"])), "(integer) 1");
        paused.send_signal(Signal::STOP);
        // This is longer than stamps may be ahead of the last known clock of the peer.
        sleep(Duration::from_millis(2_500));
        tell(other, &["SET value earlier"]);
        sleep(Duration::from_millis(200));
        client.send(&[&["SET", "value", "later"]]).expect("it is sent");
        paused.send_signal(Signal::CONT);
        assert_eq!(show(&client.receive()), "OK");
        eventually("the later write wins", || ask::<String>(other, "GET value") == "later");
    }
}

/// Keys change in every shard, so each comparison of digests has work in all of them.
#[test]
#[ignore = "a benchmark, which needs an optimised build and a quiet machine"]
fn benchmark_peers_lag_by_less_than_a_second_while_all_cores_are_busy() {
    let cluster = Cluster::with(3, &["--cluster-sync-interval", "1"]);
    let client = &mut cluster.connect(0);
    let mut writes = redis::pipe();
    for key in 0..4_000 {
        writes.incr(key, 1);
    }
    let cores = thread::available_parallelism().expect("the number of cores").get();
    let end = Instant::now() + Duration::from_secs(8);
    thread::scope(|scope| {
        for _ in 0..2 * cores {
            scope.spawn(|| while Instant::now() < end {});
        }
        while Instant::now() < end {
            writes.exec(client).expect("replies");
            assert_eq!(ask::<i64>(client, "WAIT 2 1000"), 2);
            sleep(Duration::from_millis(100));
        }
    });
}
