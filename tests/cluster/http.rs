//! HTTP clients of a cluster, also while another node is down or does not answer.

use std::io::{BufRead, BufReader, Write};
use std::net::{Ipv4Addr, TcpStream};

use crate::clients::tell;
use crate::groups::give;
use crate::nodes::Cluster;
use crate::proxy::Way;
use crate::support::member_page::MemberPage;
use crate::support::{eventually, free_port, patience};

/// A page with a key of the second group, and one of the first.
const BOTH: &str = "GET /events?key=far{a}&key=own{b}";
const BROWSER: &str = "Accept: text/event-stream\r\n";

/// Starts two groups of one node. Returns them and the HTTP port of the first.
fn start(node_timeout_ms: &str) -> (Cluster, u16) {
    let (mut cluster, port) =
        (Cluster::planned(&["--cluster-node-timeout", node_timeout_ms]), free_port());
    let first = cluster.network.address(0).to_string();
    cluster.run_with(0, &["--cluster-peer", &first, "--http-port", &port.to_string()]);
    cluster.run_with(1, &["--cluster-peer", &first, "--cluster-group", "b"]);
    cluster.wait_for_links();
    give(&cluster, (8_192, 16_383), 1);
    tell(&mut cluster.connect(0), &["SET far{a} 1", "SET own{b} 2"]);
    (cluster, port)
}

/// The response to a request, which is read as it arrives.
pub struct Response(BufReader<TcpStream>);

impl Response {
    pub fn to(port: u16, line: &str, headers: &str) -> Response {
        let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).expect("a connection");
        stream.set_read_timeout(Some(patience())).expect("a timeout");
        let line = line.replace('{', "%7B").replace('}', "%7D");
        write!(stream, "{line} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n{headers}\r\n")
            .expect("a server that reads");
        Response(BufReader::new(stream))
    }

    /// Returns the next line that contains a text.
    fn line_with(&mut self, text: &str) -> String {
        // A stream that has nothing to say sends a comment now and then, and so never times out.
        let mut lines = (&mut self.0).lines().take(30).map(|line| line.expect("a line"));
        lines.find(|line| line.contains(text)).unwrap_or_else(|| panic!("no line has {text}"))
    }

    pub fn status(&mut self) -> String {
        self.line_with("HTTP/1.1 ")[9..12].to_owned()
    }

    pub fn json(&mut self) -> serde_json::Value {
        serde_json::from_str(&self.line_with("{\"")).expect("JSON")
    }

    fn await_count(&mut self, key: &str, count: i64) {
        self.line_with(&format!(r#"data: {{"count":{count},"key":"{key}""#));
    }
}

#[test]
fn live_counts_outlast_a_group_that_is_down() {
    let (cluster, port) = start("2000");
    let mut early = Response::to(port, BOTH, BROWSER);
    early.await_count("far{a}", 1);
    cluster.between(&[0], &[1], Way::Reset);
    assert!(early.line_with(r#""error":"#).contains("far{a}"));
    eventually("the group is known to be down", || {
        Response::to(port, "GET /events?key=far{a}", "").status() == "503"
    });
    let mut only_far = Response::to(port, "GET /events?key=far{a}", BROWSER);
    assert_eq!(only_far.status(), "200");
    only_far.line_with("retry:");

    let mut late = Response::to(port, BOTH, BROWSER);
    tell(&mut cluster.connect(0), &["SET own{b} 3"]);
    early.await_count("own{b}", 3);
    late.await_count("own{b}", 3);
    tell(&mut cluster.connect(1), &["SET far{a} 4"]);
    cluster.heal();
    early.await_count("far{a}", 4);
    late.await_count("far{a}", 4);
}

#[test]
fn a_group_that_does_not_answer_holds_up_only_its_own_keys() {
    // The node is not marked down during the test.
    let (cluster, port) = start("600000");
    let mut early = Response::to(port, BOTH, BROWSER);
    early.await_count("far{a}", 1);
    cluster.between(&[0], &[1], Way::Silent);
    let _waiting = Response::to(port, "POST /counters/far{a}/increment", "");
    let mut late = Response::to(port, BOTH, BROWSER);
    for count in [3, 4] {
        assert_eq!(Response::to(port, "POST /counters/own{b}/increment", "").status(), "200");
        early.await_count("own{b}", count);
        late.await_count("own{b}", count);
    }
}

#[test]
fn expiry_and_retries_work_through_another_group() {
    let (_cluster, port) = start("2000");
    let body = |line, headers| Response::to(port, line, headers).json();
    for _ in 0..2 {
        let counted = body("POST /counters/far{a}/increment?ttl=900", "Idempotency-Key: a\r\n");
        for counter in [counted, body("GET /counters/far{a}", "")] {
            assert_eq!(counter["value"], 2, "{counter}");
            assert!(counter["ttl_ms"].as_u64().is_some_and(|ms| ms <= 900_000), "{counter}");
        }
        let limit = body("POST /limits/rate{a}?max=3&seconds=900&id=b", "");
        assert_eq!(limit["left"], 2, "{limit}");
    }
}

#[test]
fn a_retry_on_the_other_side_of_a_partition_counts_once() {
    let (mut cluster, ports) = (Cluster::planned(&[]), [free_port(), free_port()]);
    let first = cluster.network.address(0).to_string();
    for (node, port) in ports.iter().enumerate() {
        cluster.run_with(node, &["--cluster-peer", &first, "--http-port", &port.to_string()]);
    }
    cluster.wait_for_links();
    let body = |port, line, headers| Response::to(port, line, headers).json();
    cluster.between(&[0], &[1], Way::Reset);
    // Only one node knows that the counter has a fraction, and so they run different commands.
    body(ports[0], "POST /counters/c/increment?by=0.25", "");
    for port in ports {
        let counter = body(port, "POST /counters/a/increment?ttl=900", "Idempotency-Key: a\r\n");
        let limit = body(port, "POST /limits/b?max=3&seconds=900&id=b", "");
        assert!(counter["value"] == 1 && limit["left"] == 2, "{counter} {limit}");
        body(port, "POST /counters/c/increment?by=2", "Idempotency-Key: c\r\n");
    }
    cluster.heal().converge();
    for port in ports {
        eventually("the repeated count is cancelled", || {
            let counter = body(port, "GET /counters/a", "");
            counter["value"] == 1 && counter["ttl_ms"].is_u64()
        });
        assert_eq!(body(port, "GET /limits/b?max=3&seconds=900", "")["left"], 2);
        let again = body(port, "POST /counters/c/increment?by=2", "Idempotency-Key: c\r\n");
        assert_eq!(body(port, "GET /counters/c", "")["text"], "2.25", "{again}");
    }
}

#[test]
fn members_and_history_follow_their_key_to_another_group() {
    let (cluster, port) = start("2000");
    for node in 0..2 {
        tell(&mut cluster.connect(node), &["CONFIG SET events-prefix a history-prefix far"]);
    }
    let mut client = cluster.connect(0);
    tell(&mut client, &["SADD a ann", "INCRBY far{a} 9007199254740993"]);
    let body = |line| Response::to(port, line, "").json();
    assert_eq!(body("GET /history/far{a}")["points"][0][1], 9_007_199_254_740_993_u64);
    eventually("ann has joined", || body("GET /online/a/ann")["since"].is_u64());
    let mut page = MemberPage::open(port, "a", BROWSER);
    page.await_list(&["ann"]);
    tell(&mut client, &["SADD a bob"]);
    page.await_list(&["ann", "bob"]);
    give(&cluster, (8_192, 16_383), 0);
    tell(&mut client, &["SREM a ann"]);
    page.await_list(&["bob"]);
}

#[test]
fn a_list_of_members_ends_while_its_group_is_down() {
    let (mut cluster, port) = start("2000");
    tell(&mut cluster.connect(0), &["CONFIG SET events-prefix a"]);
    let mut page = MemberPage::open(port, "a", BROWSER);
    page.await_list(&[]);
    cluster.kill(1);
    assert_eq!(page.receive(), None);
    Response::to(port, "GET /members?key=a", BROWSER).line_with("retry:");
}

#[test]
fn lists_of_members_outlast_a_partition_and_a_killed_node() {
    let mut cluster = Cluster::planned(&["--events-prefix", "room"]);
    let (first, ports) = (cluster.network.address(0).to_string(), [(); 3].map(|()| free_port()));
    for (node, port) in ports.iter().enumerate() {
        cluster.run_with(node, &["--cluster-peer", &first, "--http-port", &port.to_string()]);
    }
    cluster.wait_for_links();
    tell(&mut cluster.connect(0), &["SADD room ann"]);
    let mut page = MemberPage::open(ports[0], "room", BROWSER);
    page.await_list(&["ann"]);
    cluster.between(&[0], &[1, 2], Way::Reset);
    // After this entry, those of the majority arrive with lower ids.
    tell(&mut cluster.connect(0), &["XADD hc:events:{room} 99999999999999-0 a b", "SREM room ann"]);
    tell(&mut cluster.connect(1), &["SADD room bob"]);
    page.await_list(&[]);
    eventually("bob has joined", || {
        Response::to(ports[1], "GET /online/room/bob", "").json()["since"].is_u64()
    });
    cluster.heal().converge();
    page.await_list(&["bob"]);
    cluster.kill(0);
    let mut page = MemberPage::open(ports[1], "room", BROWSER);
    page.await_list(&["bob"]);
    tell(&mut cluster.connect(2), &["SADD room eve"]);
    page.await_list(&["bob", "eve"]);
}

#[test]
fn a_node_that_is_cut_off_is_not_ready_for_those_who_need_current_data() {
    let (mut cluster, ports) = (Cluster::planned(&[]), [0; 3].map(|_| free_port()));
    let first = cluster.network.address(0).to_string();
    for (node, port) in ports.iter().enumerate() {
        cluster.run_with(node, &["--cluster-peer", &first, "--http-port", &port.to_string()]);
    }
    cluster.wait_for_links();
    let says = |node: usize, query: &str, code: &str| {
        Response::to(ports[node], &format!("GET /ready{query}"), "").status().contains(code)
    };
    for bad in ["", "0.2", "-1", "nan", "inf", "5s"] {
        assert!(says(0, &format!("?max-lag={bad}"), "400"), "{bad}");
    }
    let client = &mut cluster.connect(0);
    tell(client, &["INCR views", "WAIT 2 0"]);
    cluster.between(&[2], &[0, 1], Way::Reset);
    eventually("its data is old", || says(2, "?max-lag=2", "503"));
    assert!(says(2, "", "200") && says(2, "?max-lag=3600", "200"));
    eventually("the larger side is current", || says(0, "?max-lag=1.5", "200"));
    assert_eq!(crate::clients::ask::<i64>(client, "WAIT 2 1"), 1, "the third is not there");
    cluster.heal();
    eventually("it has caught up", || says(2, "?max-lag=2", "200"));
}
