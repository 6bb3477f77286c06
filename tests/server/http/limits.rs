//! Limits over HTTP: bodies, retries and the header fields.

use super::inputs::JSON;
use super::{request, server};

const LINEARIZABLE: [&str; 4] = ["--appendonly", "yes", "--linearizable-prefix", "exact:"];

/// Returns the number that follows a text.
fn number_after(text: &str, before: &str) -> Option<u64> {
    let (_, rest) = text.split_once(before)?;
    rest.split(|letter: char| !letter.is_ascii_digit()).next()?.parse().ok()
}

/// Returns the status, and what is left.
fn take(port: u16, line: &str, headers: &[&str], body: &str) -> (u16, Option<u64>) {
    let (status, _, text) = request(port, line, headers, body);
    (status, number_after(&text, "\"left\":"))
}

#[test]
fn parameters_may_be_in_the_body() {
    let (_server, port) = server(&[]);
    let line = "POST /limits/a?max=10&seconds=900";
    assert_eq!(take(port, line, &[JSON], r#"{"by":7}"#), (200, Some(3)));
    let all = r#"{"max":10,"seconds":900.5,"by":4.0,"id":"x","force":true}"#;
    assert_eq!(take(port, "POST /limits/a", &[JSON], all), (200, Some(0)));
    assert_eq!(take(port, "DELETE /limits/a?max=10&seconds=900&id=x", &[], ""), (200, Some(3)));
    for (query, name) in
        [("max=1", "seconds"), ("max=-1&seconds=1", "max"), ("max=1&seconds=1&id=", "id")]
    {
        let (status, _, text) = request(port, &format!("POST /limits/a?{query}"), &[], "");
        assert!(status == 400 && text.contains(name), "{query}: {text}");
    }
}

#[test]
fn a_retry_takes_once_and_a_refusal_is_decided_again() {
    let (server, port) = server(&LINEARIZABLE);
    for key in ["plain", "exact:a"] {
        let [first, second] =
            [1, 2].map(|id| format!("POST /limits/{key}?max=3&seconds=900&by=2&id={id}"));
        for _ in 0..2 {
            assert_eq!(take(port, &first, &[], ""), (200, Some(1)));
            assert_eq!(take(port, &second, &[], ""), (429, Some(1)));
        }
        assert!(server.connect().call(&["DEL", key]).is_ok());
        for _ in 0..2 {
            assert_eq!(take(port, &second, &[], ""), (200, Some(1)));
        }
    }
}

#[test]
fn a_client_cannot_pass_by_repeating_an_idempotency_key() {
    let (_server, port) = server(&[]);
    for query in ["", "&id=a"] {
        let line = format!("POST /limits/a?max=1&seconds=900{query}");
        let (status, _, text) = request(port, &line, &["Idempotency-Key: chosen"], "");
        assert!(status == 400 && text.contains("an `id`"), "{status} {text}");
    }
    assert_eq!(take(port, "GET /limits/a?max=1&seconds=900", &[], ""), (200, Some(1)));
}

#[test]
fn ratelimit_tells_when_more_is_left() {
    let (_server, port) = server(&LINEARIZABLE);
    for key in ["plain", "exact:a"] {
        // The times are in thousands of seconds, rounded up.
        for (method, query, t, retry_after) in [
            ("GET", "seconds=1000", 0, None),
            ("POST", "seconds=1000", 1, None),
            ("POST", "seconds=5000", 1, None),
            ("POST", "seconds=9000&by=3", 1, Some(5)),
            ("POST", "seconds=9000&by=2", 1, Some(1)),
            ("POST", "seconds=9000", 1, None),
            ("POST", "seconds=9000", 1, Some(1)),
            ("POST", "seconds=9000&by=4", 1, None),
            ("GET", "seconds=9000", 1, None),
        ] {
            let line = format!("{method} /limits/{key}?max=3&{query}");
            let head = request(port, &line, &[], "").1;
            let time = |field| number_after(&head, field).map(|seconds| seconds.div_ceil(1_000));
            assert_eq!((time(";t="), time("retry-after: ")), (Some(t), retry_after), "{line}");
        }
    }
}
