//! A node that refuses writes is not ready, unless its clients only read.

use super::{get, server};
use crate::support::{eventually, show};
use headcount_needs::needs;

fn assert_refusing(port: u16, reason: &str) {
    eventually("the node is not ready", || get(port, "/ready").0 == 503);
    let text = get(port, "/ready").2;
    assert!(text.contains("refusing writes") && text.contains(reason), "{text}");
    assert_eq!(get(port, "/ready?for=writes").0, 503);
    assert_eq!(get(port, "/ready?for=reads").0, 200);
    assert_eq!(get(port, "/health").0, 200, "a restart would not help");
    let metrics = get(port, "/metrics").2;
    assert!(metrics.contains("\nheadcount_writes_refused 1\n"), "{metrics}");
}

#[test]
fn a_node_without_memory_is_not_ready() {
    let (server, port) = server(&[]);
    let mut client = server.connect();
    let (status, _, text) = get(port, "/ready");
    assert_eq!((status, text.as_str()), (200, "{\"status\":\"ready\"}"));
    assert_eq!(show(&client.call(&["CONFIG", "SET", "maxmemory", "1"])), "OK");
    assert_refusing(port, "OOM command not allowed");
    // With nothing to evict, other policies refuse writes, too.
    assert_eq!(show(&client.call(&["CONFIG", "SET", "maxmemory-policy", "allkeys-lru"])), "OK");
    assert_refusing(port, "OOM command not allowed");
    assert_eq!(show(&client.call(&["CONFIG", "SET", "maxmemory", "0"])), "OK");
    assert_eq!(get(port, "/ready").0, 200);
    let (status, _, text) = get(port, "/ready?for=fun");
    assert_eq!(status, 400);
    assert!(text.starts_with("{\"error\":"), "{text}");
}

#[needs("linux")]
#[test]
fn a_node_whose_disk_is_full_is_not_ready() {
    let (server, port) = server(&["--appendonly", "yes"]);
    let mut client = server.connect();
    server.limit_files(Some(0));
    assert_eq!(show(&client.call(&["INCR", "a"])), "(integer) 1");
    assert_refusing(port, "MISCONF Errors writing");
    server.limit_files(None);
    eventually("the node is ready again", || get(port, "/ready").0 == 200);
}
