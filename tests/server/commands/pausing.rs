//! CLIENT PAUSE: which commands wait for its end, and what does not change meanwhile.

use crate::support::{Server, against_both, eventually, show};
use headcount_client::Client;
use std::time::Duration;

/// A duration that is longer than any test.
const LONG: &str = "600000";

fn call(client: &mut Client, words: &str) -> String {
    show(&client.call(&words.split(' ').collect::<Vec<_>>())).replace('\n', " ")
}

fn blocked(server: &Server, count: usize) {
    let count = count.to_string();
    eventually("they wait", || server.info("blocked_clients").as_deref() == Some(&count));
}

/// Sends each line on a connection of its own during a pause, and returns the replies, which arrive
/// after it.
fn replies_after_a_pause(server: &Server, lines: &[&[&str]]) -> Vec<String> {
    let mut admin = server.connect();
    let mut clients: Vec<Client> = lines.iter().map(|_| server.connect()).collect();
    assert_eq!(call(&mut admin, &format!("CLIENT PAUSE {LONG} WRITE")), "OK");
    for (client, line) in clients.iter_mut().zip(lines) {
        client.send(&[line]).expect("it is sent");
    }
    blocked(server, lines.len());
    assert_eq!(call(&mut admin, "CLIENT UNPAUSE"), "OK");
    clients.iter_mut().map(|client| show(&client.receive())).collect()
}

#[test]
fn what_may_write_waits() {
    against_both(&[], |server| {
        call(&mut server.connect(), "PFADD hll a b");
        let lines: [&[&str]; 7] = [
            &["SET", "k", "v"],
            &["PFCOUNT", "hll"],
            &["PUBLISH", "channel", "message"],
            &["SPUBLISH", "channel", "message"],
            &["EVAL", "return 1", "0"],
            &["EVAL", "#!lua\nreturn 2", "0"],
            &["EVALSHA", "0000000000000000000000000000000000000000", "0"],
        ];
        let replies = replies_after_a_pause(server, &lines);
        let noscript = "(error) NOSCRIPT No matching script. Please use EVAL.";
        let whole = ["OK", "(integer) 2", "(integer) 0", "(integer) 0", "(integer) 1"];
        assert_eq!(replies, [&whole[..], &["(integer) 2", noscript]].concat());
    });
}

#[test]
fn a_transaction_waits_for_what_is_in_it() {
    against_both(&[], |server| {
        let requests: [&[&str]; 3] =
            [&["SET", "k", "v"], &["EVAL", "#!lua\nreturn 12", "0"], &["PUBLISH", "c", "m"]];
        let mut clients: Vec<Client> = requests.iter().map(|_| server.connect()).collect();
        for (client, request) in clients.iter_mut().zip(requests) {
            assert_eq!(call(client, "MULTI"), "OK");
            assert_eq!(show(&client.call(request)), "QUEUED");
        }
        let mut admin = server.connect();
        assert_eq!(call(&mut admin, &format!("CLIENT PAUSE {LONG} WRITE")), "OK");
        clients.iter_mut().for_each(|client| client.send(&[&["EXEC"]]).expect("it is sent"));
        blocked(server, clients.len());
        assert_eq!(call(&mut admin, "CLIENT UNPAUSE"), "OK");
        let replies: Vec<_> = clients.iter_mut().map(|client| show(&client.receive())).collect();
        assert_eq!(replies, ["1) OK", "1) (integer) 12", "1) (integer) 0"]);
    });
}

#[test]
fn nothing_expires_meanwhile_and_nobody_sees_it() {
    against_both(&["--hz", "100"], |server| {
        let [mut client, mut other] = [(); 2].map(|()| server.connect());
        for line in ["MULTI", "SET a 1 PX 20", "SET b 1 PX 20"] {
            call(&mut client, line);
        }
        call(&mut client, &format!("CLIENT PAUSE {LONG} WRITE"));
        call(&mut client, "EXEC");
        eventually("it is past", || call(&mut other, "GET a") == "(nil)");
        std::thread::sleep(Duration::from_millis(100));
        assert_eq!(call(&mut other, "GET b"), "(nil)");
        assert_eq!(call(&mut other, "EXISTS a b"), "(integer) 0");
        assert_eq!(call(&mut other, "TTL a"), "(integer) -2");
        assert_eq!(call(&mut other, "TYPE a"), "none");
        assert_eq!(server.info("expired_keys").as_deref(), Some("0"));
        assert_eq!(call(&mut other, "DBSIZE"), "(integer) 2");
        call(&mut client, "CLIENT UNPAUSE");
        eventually("they expire", || server.info("expired_keys").as_deref() == Some("2"));
        assert_eq!(call(&mut other, "DBSIZE"), "(integer) 0");
    });
}

/// RANDOMKEY must not return an expired key. Redis 7.0 would search for ever.
#[test]
fn no_key_is_picked_that_is_past() {
    let server = Server::headcount(&["--appendonly", "no"]);
    let [mut client, mut other] = [(); 2].map(|()| server.connect());
    for line in ["MULTI", "SET a 1 PX 20"] {
        call(&mut client, line);
    }
    call(&mut client, &format!("CLIENT PAUSE {LONG} WRITE"));
    call(&mut client, "EXEC");
    eventually("it is past", || call(&mut other, "GET a") == "(nil)");
    assert_eq!(call(&mut other, "RANDOMKEY"), "(nil)");
    assert_eq!(call(&mut other, "KEYS *"), "(empty array)");
}

/// Commands behind CLIENT PAUSE in one transaction must not see expired keys. (Redis 7.0 crashes in
/// this case.)
#[test]
fn a_transaction_that_pauses_writes_on() {
    for flags in [["--appendonly", "no"], ["--appendonly", "yes"]] {
        let server = Server::headcount(&flags);
        let [mut client, mut other] = [(); 2].map(|()| server.connect());
        for line in ["MULTI", "SET k old PX 20", "SET n 5 PX 20"] {
            call(&mut client, line);
        }
        call(&mut client, &format!("CLIENT PAUSE {LONG} WRITE"));
        call(&mut client, "EXEC");
        // The commands are queued after the first pause has ended, and executed during the second.
        eventually("it is past", || call(&mut other, "EXISTS k n") == "(integer) 0");
        call(&mut client, "CLIENT UNPAUSE");
        call(&mut client, "MULTI");
        call(&mut client, &format!("CLIENT PAUSE {LONG} WRITE"));
        for line in ["APPEND k new", "GET k", "INCR n", "TTL n"] {
            call(&mut client, line);
        }
        let done = call(&mut client, "EXEC");
        assert_eq!(done, r#"1) OK 2) (integer) 3 3) "new" 4) (integer) 1 5) (integer) -1"#);
    }
}
