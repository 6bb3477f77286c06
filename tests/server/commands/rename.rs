//! RENAME and MOVE move the entry of a key instead of copying it. `benches/instructions` checks
//! that they take as many instructions for a large key as for a small one.

use crate::support::Server;
use headcount_client::Reply;

const MEMBERS: usize = 100_000;

fn peak_bytes(server: &Server) -> u64 {
    server.info("used_memory_peak").and_then(|bytes| bytes.parse().ok()).expect("a number")
}

#[test]
fn a_large_set_is_renamed_and_moved_without_being_copied() {
    let server = Server::headcount(&[]);
    let mut client = server.connect();
    for first in (0..MEMBERS).step_by(1_000) {
        let members = (first..first + 1_000).map(|number| format!("user:{number}"));
        let command: Vec<String> =
            ["SADD", "online"].map(str::to_owned).into_iter().chain(members).collect();
        client.call(&command).expect("SADD");
    }
    client.call(&["SADDEX", "online", "100", "user:7"]).expect("SADDEX");
    client.call(&["EXPIREAT", "online", "4102444800"]).expect("EXPIREAT");

    let (ok, one) = (Reply::Simple("OK".into()), Reply::Integer(1));
    let usage = client.call(&["MEMORY", "USAGE", "online"]);
    let Ok(Reply::Integer(set_bytes)) = usage else { panic!("{usage:?}") };
    assert_eq!(client.call(&["COPY", "online", "copy"]).expect("COPY"), one);
    assert_eq!(client.call(&["COPY", "online", "spare"]).expect("COPY"), one);
    // Memory use is at its peak now, so one more copy would raise the peak.
    let before = peak_bytes(&server);
    assert_eq!(client.call(&["RENAMENX", "online", "again"]).expect("RENAMENX"), one);
    assert_eq!(client.call(&["RENAME", "again", "copy"]).expect("RENAME"), ok);
    assert_eq!(client.call(&["RENAME", "copy", "again"]).expect("RENAME"), ok);
    assert_eq!(client.call(&["MOVE", "again", "1"]).expect("MOVE"), one);
    let grown = peak_bytes(&server) - before;
    assert!(grown < set_bytes as u64 / 4, "{grown} more bytes for a set of {set_bytes}");
    client.call(&["DEL", "spare"]).expect("DEL");

    client.call(&["SELECT", "1"]).expect("SELECT");
    for (command, expected) in [
        (&["SCARD", "again"][..], MEMBERS as i64),
        (&["EXPIRETIME", "again"], 4_102_444_800),
        (&["PERSIST", "again", "user:7"], 1),
        (&["PERSIST", "again", "user:8"], 0),
    ] {
        assert_eq!(client.call(command).expect("a reply"), Reply::Integer(expected), "{command:?}");
    }
    assert_eq!(server.info("db0"), None, "nothing is left behind");
    let moved = server.info("db1").expect("a key");
    assert!(moved.starts_with("keys=1,expires=1,"), "{moved}");
}
