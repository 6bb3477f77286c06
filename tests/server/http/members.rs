//! The status of a member, and the live list of members.

use super::{get, json_of, request, run, server, status};
use crate::support::member_page::MemberPage;
use crate::support::{Server, eventually};
use serde_json::{Value, json};

const RECORDED: &[&str] = &["--events-prefix", "room"];

/// Lets a member join and leave the empty room, and returns the data of both events. It tries again
/// if the machine is so slow that the page gets the list instead.
fn visit(server: &Server, page: &mut MemberPage, member: &str) -> [Value; 2] {
    let attempt = |_| {
        let [join, leave] = ["SADD", "SREM"].map(|command| {
            run(server, &format!("{command} room {member}"));
            page.receive().expect("an event")
        });
        (join.0 == "join" && leave.0 == "leave").then_some([join.1, leave.1])
    };
    (0..10).find_map(attempt).expect("a join and a leave")
}

#[test]
fn a_member_is_online_or_away_since_its_last_event() {
    let (server, port) = server(RECORDED);
    let ann = || json_of(port, "/online/room/ann");
    assert_eq!(ann(), json!({ "key": "room", "member": "ann", "online": false, "since": null }));
    for (command, event) in [("SADD room ann", "join"), ("SREM room ann", "leave")] {
        run(&server, command);
        eventually("the event is recorded", || ann()["since"].is_u64());
        assert_eq!(ann()["online"], event == "join");
        let seen = run(&server, "HGET hc:seen:{room} ann");
        assert!(seen.contains(&format!("{event} {}-", ann()["since"])), "{seen}");
        let latest = json!({ "member": "ann", "event": event, "at": ann()["since"] });
        assert_eq!(json_of(port, "/keys/room")["events"][0], latest);
    }
    for command in ["HSET hc:seen:{room} ann nonsense", "SET hc:seen:{room} 1"] {
        run(&server, command);
        assert!(ann()["since"].is_null(), "{command}");
    }
    run(&server, "SADD other ann");
    let other = json_of(port, "/online/other/ann");
    assert!(other["online"] == true && other["since"].is_null(), "{other}");
}

#[test]
fn leaving_later_only_shortens_a_visit() {
    let (server, port) = server(&[]);
    let leave = |after: u32, headers| {
        request(port, &format!("DELETE /online/room/ann?after={after}"), headers, "").2
    };
    let expiry = || run(&server, "SPEXPIRETIME room MEMBERS 1 ann");
    assert!(leave(900, &[]).contains(r#""online":false"#));
    run(&server, "SADDEX room 9000 ann");
    let first = expiry();
    assert!(leave(90_000, &[]).contains(r#""online":true"#));
    assert_eq!(expiry(), first);
    leave(900, &["Idempotency-Key: a"]);
    assert!(expiry() < first);
    run(&server, "SADDEX room 9000 ann");
    leave(900, &["Idempotency-Key: a"]);
    assert!(expiry() >= first, "a repeated request does not undo the heartbeat");
    leave(1, &[]);
    eventually("ann has left", || json_of(port, "/online/room/ann")["online"] == false);
}

#[test]
fn the_list_is_followed_by_joins_and_leaves() {
    let (server, port) = server(RECORDED);
    let mut page = MemberPage::open(port, "room", "");
    let empty = json!({ "key": "room", "members": [], "first": true, "last": true });
    assert_eq!(page.receive(), Some(("members".to_owned(), empty)));
    let [join, leave] = visit(&server, &mut page, "a\n<b>");
    let at = &json_of(port, "/online/room/a%0A%3Cb%3E")["since"];
    assert_eq!(leave, json!({ "key": "room", "member": "a\n<b>", "at": at }));
    assert!(join["member"] == leave["member"] && join["at"].is_u64(), "{join}");
    let mut second = MemberPage::open(port, "room", "");
    second.await_list(&[]);
    let clients = || run(&server, "CLIENT LIST").matches(" cmd=").count();
    eventually("the pages share a connection", || clients() == 2);
    drop((page, second));
    eventually("the reader has ended", || clients() == 1);
}

#[test]
fn long_lists_of_each_type_come_in_pages() {
    let (server, port) = server(RECORDED);
    let names: Vec<String> = (1_000..3_500).map(|number| number.to_string()).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    run(&server, &format!("SADD room:set {}", names.join(" ")));
    run(&server, &format!("HSET room:hash {} x", names.join(" x ")));
    run(&server, &format!("ZADD room:zset 1 {}", names.join(" 1 ")));
    for key in ["room:set", "room:hash", "room:zset"] {
        let mut page = MemberPage::open(port, key, "");
        let (_, first) = page.receive().expect("a page");
        assert!(first["first"] == true && first["last"] == false);
        page.await_list(&names);
    }
}

#[test]
fn the_list_ends_up_right_whatever_happens_to_the_events() {
    let (server, port) = server(RECORDED);
    run(&server, "SADD room ann");
    let mut page = MemberPage::open(port, "room", "");
    page.await_list(&["ann"]);
    run(&server, "XADD hc:events:{room} * no event");
    run(&server, "XADD hc:events:{room} 99999999999999-0 member ghost event join");
    page.await_list(&["ann", "ghost"]);
    run(&server, "FLUSHALL");
    page.await_list(&[]);
    run(&server, "SET hc:events:{room} 1");
    run(&server, "SADD room bob");
    page.await_list(&["bob"]);
    run(&server, "SET room 1");
    page.await_list(&[]);
    run(&server, "DEL room");
    // Events go on although the new stream has lower ids.
    visit(&server, &mut page, "eve");
    run(&server, "CONFIG SET events-prefix other");
    assert_eq!(page.receive(), None);
}

#[test]
fn a_user_for_public_counts_gets_no_events() {
    let (server, port) = server(RECORDED);
    run(&server, "SADD room ann");
    run(&server, "ACL SETUSER page on >public %R~room +@read");
    eventually("ann has joined", || json_of(port, "/online/room/ann")["since"].is_u64());
    let mut allowed = MemberPage::open(port, "room", "");
    allowed.await_list(&["ann"]);
    let login = "Authorization: Bearer page:public";
    let body = |line| request(port, line, &[login], "").2;
    assert_eq!(status(port, "GET /members?key=room", &[login]), 403);
    assert!(body("GET /online/room/ann").contains(r#""online":true,"since":null"#));
    assert!(body("GET /keys/room").contains(r#""events":{"error":"NOPERM"#));

    run(&server, "ACL SETUSER page %R~hc:*");
    let mut page = MemberPage::open(port, "room", &format!("{login}\r\n"));
    page.await_list(&["ann"]);
    for line in ["GET /members?key=room:2", "GET /online/room:2/ann"] {
        assert_eq!(status(port, line, &[login]), 403, "{line}");
    }
    run(&server, "ACL SETUSER page resetkeys %R~room");
    assert_eq!(page.receive(), None);
}

#[test]
fn wrong_requests_are_refused() {
    let (server, port) = server(RECORDED);
    run(&server, "SET room:text a");
    for (line, expected, reason) in [
        ("GET /members?key=other", 400, "events-prefix"),
        ("GET /members?key=", 400, "events-prefix"),
        ("GET /members?key=room&key=room:2", 400, "repeated"),
        ("GET /members", 400, "missing"),
        ("GET /events?key=room&members=room", 400, "combined"),
        ("GET /members?key=room:text", 409, "WRONGTYPE"),
        ("GET /online/room:text/ann", 409, "WRONGTYPE"),
        ("DELETE /online/room:text/ann?after=1", 409, "WRONGTYPE"),
        ("DELETE /online/room/ann?after=0", 400, "after must be"),
        ("DELETE /online/room/ann?after=x", 400, "after must be"),
    ] {
        let (status, _, text) = request(port, line, &["Accept: text/event-stream"], "");
        assert!(status == expected && text.contains(reason), "{line}: {status} {text}");
    }
    assert_eq!(get(port, "/online/room/%ff").0, 400);
}

/// A proxy that publishes `/events` for its counts must not publish names.
#[test]
fn the_path_of_counts_shows_no_names() {
    let (server, port) = server(RECORDED);
    run(&server, "SADD room:a&b ann");
    let (status, head, body) = request(port, "HEAD /events?members=room:a%26b", &[], "");
    assert!(status == 308 && head.contains("location: members?key=room%3aa%26b"), "{head} {body}");
    MemberPage::open(port, "room%3Aa%26b", "").await_list(&["ann"]);
}
