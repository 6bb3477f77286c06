//! Large values that are freed on a background thread: UNLINK and FLUSHALL ASYNC.

use crate::support::{Server, against_both, eventually};
use headcount_client::Reply;

const MEMBERS: usize = 100_000;

fn fill(server: &Server) {
    let mut client = server.connect();
    for first in (0..MEMBERS).step_by(1_000) {
        let words = ["SADD", "s"].map(str::to_owned).into_iter();
        let members = (first..first + 1_000).map(|number| format!("user:{number}"));
        client.call(&words.chain(members).collect::<Vec<_>>()).expect("SADD");
    }
}

/// Fills and empties the server once, so that later measurements leave out what it allocates once
/// and keeps.
fn begin(server: &Server) {
    fill(server);
    server.connect().call(&["FLUSHALL", "SYNC"]).expect("FLUSHALL");
}

fn number(server: &Server, field: &str) -> usize {
    server.info(field).expect("a field of INFO").parse().expect("a number")
}

#[test]
fn what_is_removed_lazily_is_gone_at_once_and_freed_soon() {
    // On a busy machine, the slow log would keep the arguments of the commands that fill the set.
    let flags = ["--lazyfree-lazy-user-del", "yes", "--slowlog-log-slower-than", "-1"];
    against_both(&flags, |server| {
        let mut client = server.connect();
        begin(server);
        for removal in
            [&["UNLINK", "s"][..], &["FLUSHALL", "ASYNC"], &["FLUSHDB", "ASYNC"], &["DEL", "s"]]
        {
            let empty = number(server, "used_memory");
            fill(server);
            assert!(number(server, "used_memory") > empty + MEMBERS * 16);
            client.call(removal).expect("removed");
            assert_eq!(client.call(&["EXISTS", "s"]).expect("EXISTS"), Reply::Integer(0));
            eventually("freed", || number(server, "used_memory") < empty + MEMBERS);
            eventually("counted", || number(server, "lazyfree_pending_objects") == 0);
        }
        assert!(number(server, "lazyfreed_objects") > 0);
        eventually("reset", || {
            client.call(&["CONFIG", "RESETSTAT"]).expect("CONFIG RESETSTAT");
            number(server, "lazyfreed_objects") == 0
        });
    });
}

/// A command that frees memory synchronously has freed it before it replies.
#[test]
fn what_is_removed_eagerly_is_freed_before_the_answer() {
    against_both(&[], |server| {
        let mut client = server.connect();
        begin(server);
        for removal in [&["DEL", "s"][..], &["FLUSHALL", "SYNC"], &["FLUSHDB"]] {
            let empty = number(server, "used_memory");
            fill(server);
            client.call(removal).expect("removed");
            let left = number(server, "used_memory").saturating_sub(empty);
            // The set takes many times that, and connections that end a little.
            assert!(left < 4 * MEMBERS, "{removal:?}: {left} bytes of {:?}", server.kind);
        }
    });
}

/// Deletions by a server outside of the cluster leave no tombstones behind: with a log, as soon as
/// they are on disk.
#[test]
fn what_an_external_writer_deletes_is_freed() {
    const KEYS: usize = 5_000;
    for log in ["no", "yes"] {
        let server = Server::headcount(&["--appendonly", log]);
        let mut client = server.connect();
        let commands: Vec<Vec<String>> = (0..KEYS)
            .flat_map(|number| {
                ["incrby 1", "del", "sadd a", "srem a"].map(|change| {
                    let command = format!("GUEST user:{number} 7 0 -1 {change}");
                    command.split(' ').map(str::to_owned).collect()
                })
            })
            .collect();
        let commands: Vec<&[String]> = commands.iter().map(Vec::as_slice).collect();
        let mut round = || {
            client.send(&commands).expect("sent");
            for _ in &commands {
                assert_eq!(client.receive().expect("a reply"), Reply::Simple("OK".into()));
            }
        };
        round();
        eventually("a second round takes no more memory than the first", || {
            let before = number(&server, "used_memory");
            round();
            number(&server, "used_memory") < before + 4 * KEYS
        });
    }
}
