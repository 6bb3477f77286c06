//! What servers outside of the cluster have written (GUEST) survives a restart.

use crate::durability::server::DurableServer;
use headcount_client::{Client, Reply};
use rustix::process::Signal;

const CHANGES: &[&str] = &[
    "count incrby 5",
    "count incrby 1",
    "text set a",
    "text amend a b",
    "timed set x",
    "timed pexpireat 4000000000000",
    "deleted sadd a",
    "deleted del",
    "set sadd a b c",
    "set srem b",
    "hash hset a 1 b text",
    "hash hincrby a 2",
    "hash hexpireat 4000000000000 b",
    "sorted zadd 1.5 a 2 b",
    "sorted zincrby a 1.5 3",
    "list rpush a b c d",
    "list lpop a",
    "list lsplice 1 1 c x y",
    "visitors pfadd ann bob",
    "bits setbit 100000 1",
];

fn changes(client: &mut Client) {
    // Both changes may be drained together, and the bits lie over a text that peers and the log do
    // not have yet.
    let long = "x".repeat(5_000);
    let external = ["GUEST", "long", "7", "0", "-1"];
    let (set, bit) = (
        [&external[..], &["set", &long]].concat(),
        [&external[..], &["setbit", "39999", "1"]].concat(),
    );
    client.send(&[&set, &bit]).expect("sent");
    for _ in 0..2 {
        assert!(matches!(client.receive(), Ok(Reply::Simple(_))));
    }
    for change in CHANGES {
        let (key, change) = change.split_once(' ').expect("a change");
        let words = ["GUEST", key, "7", "0", "-1"].into_iter().chain(change.split(' '));
        assert!(
            client
                .call(&words.collect::<Vec<_>>())
                .is_ok_and(|it| it == Reply::Simple("OK".into()))
        );
    }
}

#[test]
fn what_an_external_writer_has_written_survives_and_can_still_be_deleted() {
    let mut node = DurableServer::new(&["--appendfsync", "always"]);
    node.start();
    changes(&mut node.connect());
    let digest = node.ask(&["DEBUG", "DIGEST"]);
    node.signal(Signal::KILL);
    node.start();
    assert_eq!(node.ask(&["DEBUG", "DIGEST"]), digest, "read from the log");
    node.ask(&["SAVE"]);
    node.signal(Signal::TERM);
    node.start();
    assert_eq!(node.ask(&["DEBUG", "DIGEST"]), digest, "read from the snapshot");
    node.ask(&["GUEST", "count", "7", "0", "-1", "incrby", "1"]);
    assert_eq!(node.ask(&["GET", "count"]), "\"7\"");
    let names = CHANGES.iter().filter_map(|change| change.split(' ').next()).chain(["long"]);
    for name in names {
        node.ask(&["GUEST", name, "7", "0", "-1", "del"]);
    }
    for _ in 0..2 {
        assert_eq!(node.ask(&["DBSIZE"]), "(integer) 0");
        node.signal(Signal::KILL);
        node.start();
    }
}
