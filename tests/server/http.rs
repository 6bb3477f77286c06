//! The HTTP server: its paths, who may use them, and the examples in docs/reference/http.md.

mod connections;
mod dashboard;
mod expiry;
mod fractions;
mod history;
mod inputs;
mod limits;
mod members;
mod metrics;
mod names;
mod readiness;
mod stalls;

use crate::support::certificates::Authority;
use crate::support::{Server, eventually, free_port, patience, program, show};
use headcount_needs::needs;
use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{Ipv4Addr, TcpStream};
use std::path::Path;
use std::process::Command;

const ROOT: &str = env!("CARGO_MANIFEST_DIR");

pub fn server(more: &[&str]) -> (Server, u16) {
    let port = free_port();
    let shown = port.to_string();
    (Server::headcount(&[&["--http-port", &shown], more].concat()), port)
}

/// Paths that belong to the dashboard.
const DASHBOARD: [&str; 9] = [
    "/",
    "/dashboard/{file}",
    "/openapi.json",
    "/overview",
    "/history",
    "/slowlog",
    "/keys",
    "/keys/{key}",
    "/hotkeys",
];

/// Sends a request, and returns the status, the head and the body of the response.
pub fn request(port: u16, line: &str, headers: &[&str], body: &str) -> (u16, String, String) {
    let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).expect("a connection");
    stream.set_read_timeout(Some(patience())).expect("a timeout");
    let host = if headers.iter().any(|header| header.starts_with("Host:")) {
        ""
    } else {
        "Host: localhost\r\n"
    };
    let headers: String = headers.iter().map(|header| format!("{header}\r\n")).collect();
    let length = body.len();
    let request = format!(
        "{line} HTTP/1.1\r\n{host}{headers}Connection: close\r\nContent-Length: {length}\r\n\r\n{body}"
    );
    stream.write_all(request.as_bytes()).expect("a server that reads");
    let mut response = String::new();
    stream.read_to_string(&mut response).expect("a response");
    let (head, body) = response.split_once("\r\n\r\n").expect("a head");
    let status = head.split(' ').nth(1).and_then(|status| status.parse().ok()).expect("a status");
    (status, head.to_ascii_lowercase(), body.trim_end().to_owned())
}

fn get(port: u16, path: &str) -> (u16, String, String) {
    request(port, &format!("GET {path}"), &[], "")
}

#[track_caller]
fn json_of(port: u16, path: &str) -> serde_json::Value {
    let (status, _, text) = get(port, path);
    assert_eq!(status, 200, "{path}: {text}");
    serde_json::from_str(&text).expect("JSON")
}

/// Runs a command that has to succeed, and returns its reply as redis-cli shows it.
#[track_caller]
fn run(server: &Server, command: &str) -> String {
    let reply = show(&server.connect().call(&command.split(' ').collect::<Vec<_>>()));
    assert!(!reply.starts_with("(error)"), "{command}: {reply}");
    reply
}

fn status(port: u16, line: &str, headers: &[&str]) -> u16 {
    request(port, line, headers, "").0
}

#[needs("curl")]
#[test]
fn examples_run_as_printed() {
    let (_server, port) = server(&[]);
    let text = std::fs::read_to_string(Path::new(ROOT).join("docs/reference/http.md"))
        .expect("a document");
    let mut lines = text.lines().peekable();
    let mut count = 0;
    while let Some(line) = lines.next() {
        let Some(command) = line.strip_prefix("$ ") else { continue };
        let mut expected = Vec::new();
        while let Some(next) = lines.next_if(|next| !next.starts_with("$ ") && *next != "```") {
            expected.push(next);
        }
        let command = command.replace("localhost:8080", &format!("127.0.0.1:{port}"));
        let output = Command::new("sh").args(["-c", &command]).output().expect("a shell");
        assert_eq!(
            String::from_utf8_lossy(&output.stdout).trim_end(),
            expected.join("\n"),
            "{line}"
        );
        count += 1;
    }
    assert!(count > 8, "{count} examples");
}

#[test]
fn wrong_requests_get_the_status_that_fits() {
    let (server, port) = server(&[]);
    let mut client = server.connect();
    for command in [
        &["SET", "text", "abc"][..],
        &["SADD", "set", "a"],
        &["SET", "full", "9223372036854775807"],
    ] {
        assert!(client.call(command).is_ok());
    }
    let json = &["Content-Type: application/json"][..];
    for (line, headers, body, expected) in [
        ("GET /counters/text", &[][..], "", (409, "value is not an integer")),
        ("GET /counters/set", &[], "", (409, "WRONGTYPE")),
        ("POST /counters/full/increment", &[], "", (409, "would overflow")),
        ("POST /counters/a/increment?by=x", &[], "", (400, "by")),
        (
            "POST /counters/a/increment?by=1",
            json,
            "{\"by\":2}",
            (400, "in the query and in the body"),
        ),
        ("POST /increment", json, "{\"by\":1e19}", (422, "by")),
        ("POST /increment", json, "{", (400, "JSON")),
        ("PUT /online/a/b?ttl=0", &[], "", (400, "ttl must be")),
        ("GET /online/a?limit=0", &[], "", (400, "limit must be")),
        ("GET /events", &[], "", (400, "1 to 20 keys")),
        ("GET /counters/%ff", &[], "", (400, "UTF-8")),
        ("POST /counters/%ff/increment", &[], "", (400, "UTF-8")),
        ("GET /counters/%ff/nodes", &[], "", (400, "UTF-8")),
        ("GET /online/%ff", &[], "", (400, "UTF-8")),
        ("PUT /online/a/%ff", &[], "", (400, "UTF-8")),
        ("DELETE /online/%ff/a", &[], "", (400, "UTF-8")),
        ("GET /events?key=%ff", &[], "", (400, "UTF-8")),
        ("GET /online/a?limit=x", &[], "", (400, "limit")),
        ("PUT /online/a/b?ttl=-1", &[], "", (400, "ttl")),
        ("GET /ready?for=x", &[], "", (400, "for")),
        ("POST /increment", &["Content-Type: text/plain"], "1", (415, "Content-Type")),
        ("POST /health", &[], "", (405, "does not support the method")),
        ("DELETE /ready", &[], "", (405, "does not support the method")),
        ("PATCH /metrics", &[], "", (405, "does not support the method")),
        ("POST /", &[], "", (405, "does not support the method")),
        ("GET /%ff", &[], "", (404, "no such path")),
        ("GET //", &[], "", (404, "no such path")),
        ("GET /counters", &[], "", (404, "no such path")),
        ("DELETE /counter", &[], "", (405, "does not support the method")),
    ] {
        let (status, head, text) = request(port, line, headers, body);
        assert_eq!(status, expected.0, "{line}: {text}");
        assert!(text.contains(expected.1), "{line}: {text}");
        assert!(head.contains("content-type: application/json"), "{line}: {head}");
        assert!(text.starts_with("{\"error\":\""), "{line}: {text}");
    }
    let token = &["Idempotency-Key: a"][..];
    assert_eq!(status(port, "POST /counters/a/increment", token), 200);
    assert_eq!(
        status(port, "POST /counters/b/increment", token),
        422,
        "another request has this token"
    );
    let long = "x".repeat(10_000);
    assert_eq!(
        request(port, "POST /increment", json, &format!("{{\"by\":1,\"x\":\"{long}\"}}")).0,
        413
    );
    assert_eq!(show(&client.call(&["GET", "counter"])), "(nil)", "nothing was counted");
}

/// Some languages write integers in JSON as `1.0`.
#[test]
fn a_step_may_be_written_as_a_double() {
    let (_server, port) = server(&[]);
    let json = &["Content-Type: application/json"][..];
    for (by, expected) in [("2.0", 200), ("-1", 200), ("null", 200), ("1e19", 422), ("\"1\"", 422)]
    {
        let (status, _, text) = request(port, "POST /increment", json, &format!("{{\"by\":{by}}}"));
        assert_eq!(status, expected, "{by}: {text}");
    }
    assert!(request(port, "GET /counter", &[], "").2.contains("\"value\":2"));
}

/// Browsers round JSON's numbers beyond 2^53.
#[test]
fn large_counts_have_their_exact_digits() {
    let (server, port) = server(&[]);
    let mut client = server.connect();
    assert!(client.call(&["SET", "seen", "9007199254740992"]).is_ok());
    let exact = r#""text":"9007199254740993""#;
    for line in ["POST /counters/seen/increment", "GET /counters/seen", "GET /counters/seen/nodes"]
    {
        let text = request(port, line, &[], "").2;
        assert!(text.contains(exact), "{line}: {text}");
    }
    assert!(client.call(&["SET", "low", "-9223372036854775808"]).is_ok());
    let text = request(port, "GET /counters/low", &[], "").2;
    assert!(text.contains(r#""text":"-9223372036854775808""#), "{text}");
}

#[test]
fn requests_run_with_the_permissions_of_their_user() {
    let (server, port) = server(&["--requirepass", "secret"]);
    let mut client = server.connect();
    for command in
        [&["AUTH", "secret"][..], &["ACL", "SETUSER", "ann", "on", ">pä:ss", "~views", "+get"]]
    {
        assert_eq!(show(&client.call(command)), "OK");
    }
    // `printf 'ann:pä:ss' | base64`, and `:secret`, as browsers send it without a name.
    let (ann, nobody) =
        ("Authorization: Basic YW5uOnDDpDpzcw==", "Authorization: basic OnNlY3JldA==");
    for (line, headers, expected) in [
        ("GET /counters/views", &[][..], 401),
        ("GET /counters/views", &["Authorization: Basic YTpi"], 401),
        ("GET /counters/views", &["Authorization: Digest x"], 401),
        ("GET /counters/views", &[ann], 200),
        ("GET /counters/likes", &[ann], 403),
        ("POST /counters/views/increment", &[ann], 403),
        ("GET /events?key=likes", &[ann], 403),
        ("GET /events?key=views&key=likes", &[ann, "Accept: text/event-stream"], 403),
        ("GET /metrics", &[ann], 403),
        ("GET /history", &[ann], 403),
        ("POST /counters/likes/increment", &[nobody], 200),
        ("GET /counters/likes", &["Authorization: Bearer secret"], 200),
        ("GET /metrics", &["Authorization: Bearer default:secret"], 200),
        ("GET /health", &[], 200),
        ("GET /ready", &[], 200),
    ] {
        assert_eq!(status(port, line, headers), expected, "{line} {headers:?}");
    }
    let (_, head, _) = request(port, "GET /counter", &[], "");
    assert!(head.contains("www-authenticate: basic"), "{head}");
}

#[test]
fn pages_of_other_origins_are_refused_unless_they_are_allowed() {
    let (server, port) = server(&["--http-allow-origin", "https://www.example.org"]);
    let own = format!("Origin: http://127.0.0.1:{port}");
    let own_host = format!("Host: 127.0.0.1:{port}");
    for line in ["GET /counter", "POST /increment", "GET /events?key=a", "GET /metrics", "GET /"] {
        for headers in [
            &["Origin: https://evil.example.org"][..],
            &["Origin: null"],
            &["Origin: http://www.example.org"],
            &["Host: evil.example.org"],
            &["Host: evil.example.org", "Origin: http://evil.example.org"],
            &["Sec-Fetch-Site: cross-site", "Sec-Fetch-Mode: no-cors"],
        ] {
            assert_eq!(status(port, line, headers), 403, "{line} {headers:?}");
        }
    }
    for headers in [
        &["Origin: https://www.example.org"][..],
        &["Host: www.example.org:8080", "Origin: https://www.example.org"],
        &[&own_host, &own],
        &["Sec-Fetch-Site: cross-site", "Sec-Fetch-Mode: navigate"],
    ] {
        assert_eq!(status(port, "GET /counter", headers), 200, "{headers:?}");
    }
    let asked = ["Origin: https://www.example.org", "Access-Control-Request-Method: POST"];
    let (status, head, _) = request(port, "OPTIONS /increment", &asked, "");
    assert_eq!(status, 204);
    assert!(head.contains("access-control-allow-origin: https://www.example.org"), "{head}");
    assert!(head.contains("access-control-allow-headers: authorization"), "{head}");
    assert_eq!(show(&server.connect().call(&["DBSIZE"])), "(integer) 0", "nothing was counted");
}

#[test]
fn events_tell_each_change() {
    let (server, port) = server(&[]);
    let mut client = server.connect();
    let key = "who's here? <b>";
    assert!(client.call(&["SADD", key, "a", "b"]).is_ok());
    let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).expect("a connection");
    stream.set_read_timeout(Some(patience())).expect("a timeout");
    let path = "/events?key=who%27s+here%3F+%3Cb%3E&key=views";
    write!(stream, "GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n").expect("a server that reads");
    let mut lines = BufReader::new(stream).lines();
    let head = lines.by_ref().map(|line| line.expect("a line").to_lowercase());
    let head: Vec<String> = head.take_while(|line| !line.is_empty()).collect();
    assert!(head.contains(&"x-accel-buffering: no".to_owned()), "{head:?}");
    let mut next = || {
        let data = |line: std::io::Result<String>| {
            line.expect("a line").strip_prefix("data: ").map(str::to_owned)
        };
        lines.find_map(data).expect("an event")
    };
    assert_eq!(next(), format!("{{\"count\":2,\"key\":\"{key}\",\"text\":\"2\"}}"));
    assert_eq!(next(), r#"{"count":0,"key":"views","text":"0"}"#);
    assert!(client.call(&["INCRBY", "views", "7"]).is_ok());
    assert_eq!(next(), r#"{"count":7,"key":"views","text":"7"}"#);
    assert!(client.call(&["PFADD", "views2", "x"]).is_ok());
    assert!(client.call(&["SREM", key, "a"]).is_ok());
    assert_eq!(next(), format!("{{\"count\":1,\"key\":\"{key}\",\"text\":\"1\"}}"));
    drop(lines);
    eventually("the watch has ended", || {
        !show(&client.call(&["CLIENT", "LIST"])).contains("cmd=get")
    });
}

/// Fields of INFO that have no metric: constants of Redis, texts, and what follows from others.
const WITHOUT_METRIC: &str = "redis_git_sha1 redis_git_dirty redis_build_id arch_bits process_id tcp_port \
    server_time_usec uptime_in_days hz configured_hz lru_clock io_threads_active cluster_connections \
    client_recent_max_input_buffer client_recent_max_output_buffer clients_in_timeout_table total_blocking_keys \
    total_blocking_keys_on_nokey used_memory_overhead used_memory_startup allocator_allocated allocator_active \
    allocator_resident used_memory_lua used_memory_vm_eval used_memory_scripts_eval number_of_cached_scripts \
    number_of_functions number_of_libraries used_memory_vm_functions used_memory_functions used_memory_scripts \
    allocator_frag_ratio allocator_frag_bytes allocator_rss_ratio allocator_rss_bytes rss_overhead_ratio \
    rss_overhead_bytes mem_fragmentation_ratio mem_fragmentation_bytes mem_not_counted_for_evict \
    mem_replication_backlog mem_total_replication_buffers mem_clients_slaves mem_cluster_links mem_aof_buffer \
    active_defrag_running lazyfreed_objects async_loading current_cow_peak current_cow_size current_cow_size_age \
    current_fork_perc current_save_keys_processed current_save_keys_total rdb_last_bgsave_time_sec \
    rdb_current_bgsave_time_sec rdb_last_cow_size rdb_last_load_keys_expired rdb_last_load_keys_loaded aof_enabled \
    aof_rewrite_in_progress aof_rewrite_scheduled aof_last_rewrite_time_sec aof_current_rewrite_time_sec aof_rewrites \
    aof_rewrites_consecutive_failures aof_last_cow_size module_fork_in_progress module_fork_last_cow_size \
    aof_pending_bio_fsync instantaneous_ops_per_sec total_net_repl_input_bytes total_net_repl_output_bytes \
    instantaneous_input_kbps instantaneous_output_kbps instantaneous_input_repl_kbps instantaneous_output_repl_kbps \
    sync_full sync_partial_ok sync_partial_err expired_stale_perc expired_time_cap_reached_count \
    expire_cycle_cpu_milliseconds total_eviction_exceeded_time current_eviction_exceeded_time pubsubshard_channels \
    latest_fork_usec total_forks migrate_cached_sockets slave_expires_tracked_keys active_defrag_hits \
    active_defrag_misses active_defrag_key_hits active_defrag_key_misses total_active_defrag_time \
    current_active_defrag_time tracking_total_items tracking_total_prefixes unexpected_error_replies \
    dump_payload_sanitizations total_reads_processed total_writes_processed io_threaded_reads_processed \
    io_threaded_writes_processed reply_buffer_shrinks reply_buffer_expands connected_slaves master_replid2 \
    master_repl_offset second_repl_offset repl_backlog_active repl_backlog_size repl_backlog_first_byte_offset \
    repl_backlog_histlen node_id node_epoch node_incarnation linearizable_enabled used_cpu_sys_children \
    used_cpu_user_children cluster_enabled primary_node primary_voters";

#[test]
fn every_number_of_info_has_its_metric() {
    let cluster_port = free_port().to_string();
    // Some random node ids look like numbers, so this one always does.
    let flags =
        format!("--cluster-port {cluster_port} --cluster-node-id 12345678 --appendonly yes");
    let (server, port) = server(&Vec::from_iter(flags.split(' ')));
    let mut client = server.connect();
    assert!(client.call(&["INCR", "a"]).is_ok());
    let info = crate::support::print::text(&client.call(&["INFO", "everything"]).expect("INFO"));
    let table = std::fs::read_to_string(Path::new(ROOT).join("src/http/metrics/table.rs"))
        .expect("the table");
    let known: BTreeSet<&str> = table.split('"').chain(WITHOUT_METRIC.split_whitespace()).collect();
    let numbers = info.lines().filter_map(|line| line.split_once(':'));
    let numbers = numbers.filter(|(_, value)| value.trim().parse::<f64>().is_ok());
    let missing: Vec<_> =
        numbers.map(|(name, _)| name).filter(|name| !known.contains(name)).collect();
    assert!(missing.is_empty(), "{missing:?}");
    let (status, _, metrics) = request(port, "GET /metrics", &[], "");
    assert_eq!(status, 200);
    for line in [
        "headcount_keys{db=\"0\"} 1",
        "headcount_command_duration_seconds_count{command=\"incr\"} 1",
    ] {
        assert!(metrics.contains(line), "{line} is not in {metrics}");
    }
    check_exposition(&metrics);
}

/// Prometheus can add the histograms of nodes only if they have the same buckets.
#[test]
fn histograms_of_all_commands_have_the_same_buckets() {
    let (server, port) = server(&[]);
    let mut client = server.connect();
    assert!(client.call(&["INCR", "a"]).is_ok());
    assert!(client.call(&["EVAL", "for i = 1, 1e5 do redis.sha1hex(i) end", "0"]).is_ok());
    let metrics = get(port, "/metrics").2;
    let buckets = |command: &str| -> Vec<(f64, u64)> {
        let begin =
            format!("headcount_command_duration_seconds_bucket{{command=\"{command}\",le=\"");
        let lines =
            metrics.lines().filter_map(|line| line.strip_prefix(&begin)?.split_once("\"} "));
        lines
            .map(|(le, calls)| (le.parse().expect("a bound"), calls.parse().expect("a number")))
            .collect()
    };
    let (short, long) = (buckets("incr"), buckets("eval"));
    let bounds = |buckets: &[(f64, u64)]| buckets.iter().map(|(le, _)| *le).collect::<Vec<_>>();
    assert_eq!(bounds(&short), bounds(&long));
    assert!((10..25).contains(&short.len()), "{short:?}");
    for buckets in [&short, &long] {
        assert!(buckets.is_sorted_by(|a, b| a.0 < b.0 && a.1 <= b.1), "{buckets:?}");
        assert_eq!(buckets.last().map(|last| last.1), Some(1));
    }
    assert_eq!(long.first().map(|first| first.1), Some(0), "no script is that fast");
}

/// Each metric has its type and its text once, before all its samples.
fn check_exposition(metrics: &str) {
    let (mut current, mut seen) = ("", BTreeSet::new());
    for line in metrics.lines() {
        if let Some(rest) = line.strip_prefix("# HELP ") {
            let (name, help) = rest.split_once(' ').expect("a text");
            assert!(seen.insert(name) && help.ends_with('.'), "{line}");
            current = name;
        } else if !line.starts_with("# TYPE ") {
            let (sample, value) = line.rsplit_once(' ').expect("a value");
            assert!(
                sample.starts_with(current) && value.parse::<f64>().is_ok(),
                "{line} after {current}"
            );
        }
    }
}

#[test]
fn the_description_has_all_paths() {
    let (_server, port) = server(&[]);
    let text = request(port, "GET /openapi.json", &[], "").2;
    let routes =
        std::fs::read_to_string(Path::new(ROOT).join("src/http/routes.rs")).expect("the routes");
    let routes: BTreeSet<&str> = routes
        .split(".route(\"")
        .skip(1)
        .filter_map(|rest| rest.split('"').next())
        .filter(|path| !DASHBOARD.contains(path))
        .collect();
    let paths =
        text.lines().filter_map(|line| line.trim().strip_prefix("\"/")?.strip_suffix("\": {"));
    let paths: Vec<String> = paths.map(|path| format!("/{path}")).collect();
    assert_eq!(paths.iter().map(String::as_str).collect::<BTreeSet<_>>(), routes);
}

#[needs("curl")]
#[test]
fn https_has_a_certificate_of_its_own() {
    let (authority, shown) = (Authority::new(), Authority::new());
    let (port, path) = (free_port().to_string(), |name| shown.path(name));
    let own = authority.flags();
    let mut flags = vec!["--http-tls-port", &port];
    flags.extend(own.iter().map(String::as_str));
    let (certificate, key) = (path("server.crt"), path("server.key"));
    flags.extend(["--http-tls-cert-file", &certificate, "--http-tls-key-file", &key]);
    let _server = Server::headcount(&flags);
    let get = |authority: &Authority| {
        let url = format!("https://localhost:{port}/health");
        Command::new("curl").args(["-s", "--cacert", &authority.path("ca.crt"), &url]).output()
    };
    let (right, wrong) = (get(&shown).expect("curl"), get(&authority).expect("curl"));
    assert_eq!(String::from_utf8_lossy(&right.stdout), "{\"status\":\"ok\"}\n");
    assert!(!wrong.status.success());
}

#[test]
fn a_port_that_is_taken_stops_the_start() {
    let taken = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a port");
    let port = taken.local_addr().expect("its address").port().to_string();
    let output = Command::new(program())
        .args([
            "--port",
            "0",
            "--unixsocket",
            "s",
            "--appendonly",
            "no",
            "--save",
            "",
            "--http-port",
            &port,
        ])
        .current_dir(tempfile::tempdir().expect("a directory").path())
        .output()
        .expect("the program");
    let error = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(!output.status.success() && error.contains(&port), "{error}");
}
