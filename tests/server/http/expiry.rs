//! Counters with the parameter `ttl`.

use super::inputs::JSON;
use super::{request, server, status};
use serde_json::Value;

/// Returns the value of a counter, and its time left in thousands of seconds, rounded up.
fn counter(port: u16, line: &str, headers: &[&str], body: &str) -> (i64, Option<u64>) {
    let (status, _, text) = request(port, line, headers, body);
    assert_eq!(status, 200, "{line}: {text}");
    let counter: Value = serde_json::from_str(&text).expect("JSON");
    let ttl = counter.get("ttl_ms").map(|ms| ms.as_u64().expect("a number").div_ceil(1_000_000));
    (counter["value"].as_i64().expect("a value"), ttl)
}

#[test]
fn the_first_ttl_sets_the_expiry_and_later_ones_keep_it() {
    let (server, port) = server(&["--appendonly", "yes", "--linearizable-prefix", "exact:"]);
    for key in ["plain", "exact:a"] {
        let (up, down) =
            (format!("POST /counters/{key}/increment"), format!("POST /counters/{key}/decrement"));
        let (read, token) = (format!("GET /counters/{key}"), format!("Idempotency-Key: {key}"));
        assert_eq!(counter(port, &up, &[], ""), (1, None));
        assert_eq!(counter(port, &read, &[], ""), (1, None));
        for _ in 0..2 {
            assert_eq!(counter(port, &format!("{up}?ttl=2000&by=5"), &[&token], ""), (6, Some(2)));
        }
        assert_eq!(status(port, &format!("{up}?ttl=3000&by=5"), &[&token]), 422);
        assert_eq!(counter(port, &down, &[JSON], r#"{"by":2,"ttl":9000}"#), (4, Some(2)));
        assert_eq!(counter(port, &up, &[], ""), (5, None));
        assert_eq!(counter(port, &read, &[], ""), (5, Some(2)));
        assert_eq!(status(port, &format!("{up}?ttl=1&by={}", i64::MAX), &[]), 409);
        assert_eq!(status(port, &format!("{down}?ttl=1&by={}", i64::MIN), &[]), 409);
        assert_eq!(status(port, &format!("{up}?ttl=0"), &[]), 400);
        assert!(server.connect().call(&["PEXPIRE", key, "0"]).is_ok());
        assert_eq!(counter(port, &read, &[], ""), (0, None));
        assert_eq!(counter(port, &format!("{up}?ttl=9000"), &[], ""), (1, Some(9)));
    }
}

#[test]
fn a_user_without_pttl_gets_the_value() {
    let (server, port) = server(&[]);
    let rules = ["ACL", "SETUSER", "ann", "on", ">p", "~*", "+get", "+increx"];
    assert!(server.connect().call(&rules).is_ok());
    for line in ["POST /increment?ttl=900", "GET /counter"] {
        assert_eq!(counter(port, line, &["Authorization: Bearer ann:p"], ""), (1, None));
    }
}
