//! The dashboard: its files, and the problems that it shows first. `tests/clients/browser` looks at
//! it in a browser.

use super::{request, server};
use crate::support::{eventually, show};

fn get(port: u16, path: &str) -> (u16, String, String) {
    request(port, &format!("GET {path}"), &[], "")
}

#[test]
fn the_page_loads_nothing_from_elsewhere() {
    let (_server, port) = server(&[]);
    let (status, head, page) = get(port, "/");
    assert_eq!(status, 200);
    assert!(head.contains("content-security-policy: default-src 'none'; script-src 'self'"));
    let mut waiting: Vec<String> = vec![page];
    let (mut files, mut bytes) = (Vec::new(), 0);
    while let Some(text) = waiting.pop() {
        bytes += text.len();
        // The namespace of SVG is a name, and not loaded.
        let elsewhere = text.split("://").skip(1).find(|rest| !rest.starts_with("www.w3.org/"));
        assert_eq!(elsewhere, None);
        assert!(!text.contains(" onclick=") && !text.contains(" style="), "{text}");
        let quoted = text.split(['"', '\'']).filter_map(|part| {
            let name = part.strip_prefix("dashboard/").or_else(|| part.strip_prefix("./"))?;
            (name.ends_with(".js") || name.ends_with(".css")).then(|| name.to_owned())
        });
        for name in quoted {
            if !files.contains(&name) {
                let (status, _, text) = get(port, &format!("/dashboard/{name}"));
                assert_eq!(status, 200, "{name}");
                files.push(name);
                waiting.push(text);
            }
        }
    }
    assert!(files.len() > 5 && bytes < 70_000, "{bytes} bytes in {files:?}");
    assert_eq!(get(port, "/dashboard/other.js").0, 404);
}

#[test]
fn a_full_memory_is_a_problem_until_the_limit_is_raised() {
    let (server, port) = server(&["--maxmemory", "1"]);
    let mut client = server.connect();
    let problems = || get(port, "/problems").2;
    assert!(show(&client.call(&["SET", "a", "1"])).contains("OOM"));
    eventually("memory is full", || problems().contains("\"kind\":\"memory-full\""));
    let first = problems();
    assert!(first.contains("\"status\":\"critical\""), "{first}");
    let since = |text: &str| {
        text.split("\"since_ms\":")
            .nth(1)
            .map(|rest| rest.split([',', '}']).next().map(str::to_owned))
    };
    std::thread::sleep(std::time::Duration::from_millis(1_100));
    assert_eq!(since(&problems()), since(&first), "the start is remembered");
    assert_eq!(show(&client.call(&["CONFIG", "SET", "maxmemory", "100mb"])), "OK");
    assert_eq!(show(&client.call(&["SET", "a", "1"])), "OK");
    eventually("all is well", || problems().contains("\"status\":\"ok\""));
}

#[test]
fn the_dashboard_asks_for_the_password_itself() {
    let (_server, port) = server(&["--requirepass", "secret"]);
    let scheme = |headers: &[&str]| {
        let (status, head, _) = request(port, "GET /overview", headers, "");
        assert_eq!(status, 401);
        let line = head.lines().find_map(|line| line.strip_prefix("www-authenticate: "));
        line.and_then(|line| line.split(' ').next().map(str::to_owned))
    };
    assert_eq!(scheme(&[]).as_deref(), Some("basic"));
    assert_eq!(scheme(&["X-Requested-With: dashboard"]).as_deref(), Some("bearer"));
}

#[test]
fn polling_stays_out_of_the_slow_log() {
    let (server, port) = server(&["--slowlog-log-slower-than", "0"]);
    let mut client = server.connect();
    assert!(
        client.call(&["SET", "views", "1"]).is_ok() && client.call(&["SLOWLOG", "RESET"]).is_ok()
    );
    for path in [
        "/overview",
        "/problems",
        "/nodes",
        "/history",
        "/keys",
        "/keys/views",
        "/metrics",
        "/slowlog",
    ] {
        assert_eq!(get(port, path).0, 200, "{path}");
    }
    assert_eq!(request(port, "GET /counters/views", &["X-Requested-With: dashboard"], "").0, 200);
    let entries: serde_json::Value = serde_json::from_str(&get(port, "/slowlog").2).expect("JSON");
    assert_eq!(entries.as_array().map(Vec::len), Some(1), "only the reset: {entries}");
    assert_eq!(request(port, "POST /counters/views/increment", &[], "").0, 200);
    assert!(get(port, "/slowlog").2.contains("views"), "requests of applications are logged");
}

#[test]
fn a_key_is_described_by_its_type() {
    let (server, port) = server(&[]);
    let mut client = server.connect();
    for command in [
        &["SET", "big", "9007199254740993"][..],
        &["SADD", "online", "ann"],
        &["SET", "text", "abc", "EX", "100"],
        &["ZADD", "scores", "1", "bob"],
    ] {
        assert!(client.call(command).is_ok());
    }
    for (path, part) in [
        ("/keys/big", "\"value\":\"9007199254740993\""),
        ("/keys/online", "\"members\":[\"ann\"]"),
        ("/keys/text", "\"value\":\"abc\""),
        ("/keys/scores", "\"members\":[\"bob\"]"),
        ("/keys/none", "\"type\":\"none\""),
        ("/keys", "\"total\":4"),
        ("/overview", "\"keys\":4"),
        ("/slowlog", "["),
    ] {
        let (status, _, text) = get(port, path);
        assert_eq!(status, 200, "{path}: {text}");
        assert!(text.contains(part), "{path}: {text}");
    }
    assert!(show(&client.call(&["INFO", "errorstats"])).find("errorstat_").is_none(), "no errors");
}

#[test]
fn the_largest_key_of_a_small_database_is_always_listed() {
    let (server, port) = server(&[]);
    let mut client = server.connect();
    for number in 0..190 {
        assert!(client.call(&["SET", &format!("small:{number}"), "1"]).is_ok());
    }
    assert!(client.call(&["SET", "large", &"x".repeat(5_000)]).is_ok());
    for _ in 0..20 {
        let (_, _, text) = get(port, "/keys");
        assert!(text.contains("\"key\":\"large\""), "{text}");
    }
}
