//! What DUMP has returned must survive a crash of the node.

use crate::durability::server::DurableServer;
use headcount_client::Reply;
use rustix::process::Signal;

/// Otherwise the node would count up to the payload's value again, and a merge would take the two
/// counts for one.
#[test]
fn what_was_dumped_is_not_counted_over_after_a_crash() {
    for policy in ["everysec", "no"] {
        let mut durable = DurableServer::new(&["--appendfsync", policy]);
        durable.start();
        durable.ask(&["INCRBY", "k", "100"]);
        let payload = match durable.connect().call(&["DUMP", "k"]) {
            Ok(Reply::Bulk(payload)) => payload,
            other => panic!("{other:?}"),
        };
        durable.signal(Signal::KILL);
        durable.start();
        durable.ask(&["INCRBY", "k", "200"]);
        let restore: [&[u8]; 5] = [b"RESTORE", b"k", b"0", &payload, b"MERGE"];
        let restored = durable.connect().call(&restore).expect("a reply");
        assert_eq!(restored, Reply::Simple("OK".into()), "{policy}");
        assert_eq!(durable.ask(&["GET", "k"]), "\"300\"", "{policy}");
    }
}
