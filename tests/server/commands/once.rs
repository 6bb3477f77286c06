//! ONCE on one node: which commands run under a token, what a retry returns, and how much memory
//! tokens may take.

use crate::support::{Kind, Server, eventually, show};
use crate::topology::{Cluster, Topology};
use headcount_client::Client;
use rustix::process::Signal;
use std::time::Duration;

fn call(client: &mut Client, words: &str) -> String {
    show(&client.call(&words.split(' ').collect::<Vec<_>>())).replace('\n', " ")
}

fn send(client: &mut Client, commands: &[&str]) {
    let words: Vec<Vec<&str>> = commands.iter().map(|line| line.split(' ').collect()).collect();
    client.send(&words.iter().map(Vec::as_slice).collect::<Vec<_>>()).expect("a pipeline");
}

fn server(flags: &[&str]) -> Option<Server> {
    let server = Server::headcount(flags);
    (server.kind == Kind::Headcount).then_some(server)
}

#[test]
fn a_token_hides_from_all_that_looks_at_keys() {
    let Some(server) = server(&["--enable-debug-command", "yes"]) else { return };
    let mut client = server.connect();
    let before = call(&mut client, "DEBUG DIGEST");
    assert_eq!(call(&mut client, "ONCE t LPUSH l a"), "(integer) 1");
    assert_eq!(call(&mut client, "ONCE t LPUSH l a"), "(integer) 1");
    assert_eq!(call(&mut client, "LLEN l"), "(integer) 1");
    for (command, reply) in
        [("DBSIZE", "(integer) 1"), ("KEYS *", "1) \"l\""), ("EXISTS t", "(integer) 0")]
    {
        assert_eq!(call(&mut client, command), reply);
    }
    assert_eq!(call(&mut client, "FLUSHALL"), "OK");
    assert_eq!(call(&mut client, "DEBUG DIGEST"), before);
    assert_eq!(call(&mut client, "ONCE t LPUSH l a"), "(integer) 1", "FLUSHALL leaves tokens");
    assert_eq!(call(&mut client, "EXISTS l"), "(integer) 0");
}

#[test]
fn a_token_is_of_one_request_to_one_database() {
    let Some(server) = server(&[]) else { return };
    let mut client = server.connect();
    assert_eq!(call(&mut client, "ONCE t INCRBY k 5"), "(integer) 5");
    assert_eq!(call(&mut client, "once t incrby k 5"), "(integer) 5");
    let refused = "(error) ERR another command has run under this token";
    for other in ["ONCE t INCRBY k 6", "ONCE t DECRBY k 5", "ONCE t INCRBY j 5"] {
        assert_eq!(call(&mut client, other), refused, "{other}");
    }
    call(&mut client, "SELECT 1");
    assert_eq!(call(&mut client, "ONCE t INCRBY k 5"), refused);
}

#[test]
fn only_what_writes_named_keys_runs_once() {
    let Some(server) = server(&[]) else { return };
    let mut client = server.connect();
    for none in [
        "GET k",
        "FLUSHALL",
        "MULTI",
        "EXEC",
        "PING",
        "ONCE u INCR k",
        "CONFIG GET x",
        "SWAPDB 0 1",
    ] {
        let reply = call(&mut client, &format!("ONCE t {none}"));
        assert!(reply.starts_with("(error) ERR ONCE cannot run"), "{none}: {reply}");
    }
    assert_eq!(
        call(&mut client, "ONCE t NOSUCH x"),
        "(error) ERR unknown command 'NOSUCH', with args beginning with: 'x' "
    );
    assert_eq!(
        call(&mut client, "ONCE t INCR"),
        "(error) ERR wrong number of arguments for 'incr' command"
    );
    assert_eq!(
        call(&mut client, "ONCE t"),
        "(error) ERR wrong number of arguments for 'once' command"
    );
    // A command that failed has changed nothing, and may be retried with the same token.
    call(&mut client, "SET k text");
    assert!(call(&mut client, "ONCE t INCR k").starts_with("(error) ERR value is not an integer"));
    call(&mut client, "SET k 1");
    assert_eq!(call(&mut client, "ONCE t INCR k"), "(integer) 2");
    // Under ONCE, blocking commands return at once.
    assert_eq!(call(&mut client, "ONCE wait BLPOP missing 0"), "(nil)");
    assert_eq!(call(&mut client, "ONCE move COPY k far DB 3"), "(integer) 1");
}

#[test]
fn it_is_one_command_of_a_transaction() {
    let Some(server) = server(&[]) else { return };
    let mut client = server.connect();
    for _ in 0..2 {
        send(
            &mut client,
            &["MULTI", "ONCE a INCR k", "ONCE b INCR k", "ONCE a INCR k", "GET k", "EXEC"],
        );
        (0..5).for_each(|_| drop(client.receive()));
        let replies = show(&client.receive()).replace('\n', " ");
        assert_eq!(replies, "1) (integer) 1 2) (integer) 2 3) (integer) 1 4) \"2\"");
    }
    // This transaction also has a command that reads the whole keyspace.
    send(&mut client, &["MULTI", "KEYS *", "ONCE c INCR k", "EXEC"]);
    (0..3).for_each(|_| drop(client.receive()));
    assert_eq!(show(&client.receive()).replace('\n', " "), "1) 1) \"k\" 2) (integer) 3");
}

#[test]
fn a_retry_in_another_protocol_is_understood() {
    let Some(server) = server(&[]) else { return };
    let (mut old, mut new) = (server.connect(), server.connect());
    call(&mut new, "HELLO 3");
    call(&mut new, "SADD s a");
    assert_eq!(call(&mut new, "ONCE pop SPOP s 5"), "1~ \"a\"");
    assert_eq!(call(&mut old, "ONCE pop SPOP s 5"), "1) \"a\"");
    assert_eq!(call(&mut old, "ONCE none LPOP l 2"), "(nil)");
    assert_eq!(call(&mut new, "ONCE none LPOP l 2"), "(nil)");
}

#[test]
fn tokens_are_kept_for_a_time_and_up_to_a_number() {
    let Some(server) = server(&["--once-retention", "1", "--once-tokens-max", "3"]) else { return };
    let mut client = server.connect();
    for token in ["a", "b", "c"] {
        assert!(call(&mut client, &format!("ONCE {token} INCR k")).starts_with("(integer)"));
    }
    let refused = call(&mut client, "ONCE d INCR k");
    assert!(refused.starts_with("(error) ERR once-tokens-max is reached"), "{refused}");
    assert_eq!(call(&mut client, "ONCE a INCR k"), "(integer) 1", "a retry takes no room");
    assert_eq!(call(&mut client, "GET k"), "\"3\"");
    std::thread::sleep(Duration::from_millis(1000));
    eventually("there is room again", || call(&mut client, "ONCE d INCR k") == "(integer) 4");
    eventually("it is too late for a retry", || {
        call(&mut client, "ONCE a INCR k") == "(integer) 5"
    });
}

#[test]
fn a_call_can_keep_its_token_for_a_shorter_time() {
    let Some(server) = server(&[]) else { return };
    let mut client = server.connect();
    assert_eq!(call(&mut client, "ONCE long INCR l"), "(integer) 1");
    eventually("it is too late for a retry", || {
        call(&mut client, "ONCE short RETENTION 1 INCR s") == "(integer) 2"
    });
    assert_eq!(call(&mut client, "ONCE long RETENTION 1 INCR l"), "(integer) 1");
    call(&mut client, "CONFIG SET once-retention 5");
    assert_eq!(call(&mut client, "ONCE long RETENTION 600 INCR l"), "(integer) 1", "a retry");
}

/// Counts for a thousand customers under these tokens. Returns how many commands were refused.
fn meter(client: &mut Client, tokens: std::ops::Range<usize>) -> usize {
    let request = |token| format!("ONCE {token:036} INCRBY usage:{:05}:2026-12 3", token % 1000);
    let requests: Vec<String> = tokens.map(request).collect();
    let refused = requests.chunks(500).map(|requests| {
        send(client, &requests.iter().map(String::as_str).collect::<Vec<_>>());
        let mut reply = || show(&client.receive());
        requests.iter().filter(|_| reply().contains("once-tokens-max-memory is reached")).count()
    });
    refused.sum()
}

#[test]
fn a_token_of_a_counting_command_takes_at_most_100_bytes() {
    // The buffers of the log and of replication grow to about 3 MB, the sooner the faster tokens
    // arrive. The first tokens fill them, and what is left of that is small beside the others.
    const FIRST: usize = 20_000;
    const MEASURED: usize = 80_000;
    let cluster = Cluster::start(Topology::ThreeNodes);
    let mut client = cluster.nodes[0].connect();
    let mut count_upto = |first, end: usize| {
        assert_eq!(meter(&mut client, first..end), 0);
        let has_all = |node| bytes_of(node, "headcount_once_tokens") == end as u64;
        eventually("all nodes have the tokens", || cluster.nodes.iter().all(has_all));
    };
    count_upto(0, FIRST);
    let before: Vec<u64> = cluster.nodes.iter().map(|node| bytes_of(node, "used_memory")).collect();
    count_upto(FIRST, FIRST + MEASURED);
    for (node, before) in cluster.nodes.iter().zip(before) {
        let most = before + 100 * MEASURED as u64;
        eventually("the batches are freed", || bytes_of(node, "used_memory") <= most);
    }
}

#[test]
fn tokens_are_bounded_by_memory_and_a_problem_says_so_in_time() {
    let Some(server) = server(&["--once-tokens-max-memory", "1mb"]) else { return };
    let mut client = server.connect();
    let await_problem = |client: &mut Client, text: &str| {
        eventually(text, || call(client, "INFO health").contains(text));
    };
    assert_eq!(meter(&mut client, 0..2_000), 0);
    await_problem(&mut client, "room for new tokens for about");
    let mut next = 2_000;
    eventually("tokens are refused", || {
        next += 500;
        meter(&mut client, next - 500..next) == 500
    });
    await_problem(&mut client, "tokens-full");
    assert!(bytes_of(&server, "headcount_once_tokens_bytes") <= 1 << 20);
    assert_eq!(meter(&mut client, 0..10), 0, "a retry takes no room");
    call(&mut client, "CONFIG SET once-tokens-max-memory 1gb");
    assert_eq!(meter(&mut client, next..next + 10), 0);
}

/// Starts a server with a user who may write only some keys, and connects as that user and as the
/// default one.
fn with_limited_user(flags: &[&str]) -> Option<(Server, Client, Client)> {
    let server = server(flags)?;
    let (mut owner, mut limited) = (server.connect(), server.connect());
    assert_eq!(call(&mut owner, "ACL SETUSER limited on nopass ~v:* +@all"), "OK");
    assert_eq!(call(&mut limited, "AUTH limited x"), "OK");
    Some((server, owner, limited))
}

#[test]
fn a_user_with_few_keys_cannot_take_a_token_from_others() {
    let Some((_server, mut owner, mut limited)) = with_limited_user(&[]) else { return };
    assert_eq!(call(&mut limited, "ONCE t INCR v:1"), "(integer) 1");
    for _ in 0..2 {
        assert_eq!(call(&mut owner, "ONCE t INCRBY views 5"), "(integer) 5");
        assert_eq!(call(&mut limited, "ONCE t INCR v:1"), "(integer) 1", "a retry");
    }
    // Neither can others keep this user from using a token.
    assert_eq!(call(&mut owner, "ONCE u INCR views"), "(integer) 6");
    for _ in 0..2 {
        assert_eq!(call(&mut limited, "ONCE u INCRBY v:1 10"), "(integer) 11");
    }
    let refused = "(error) ERR another command has run under this token";
    assert_eq!(call(&mut owner, "ONCE t INCR likes"), refused, "of one user, it is of one command");
    for command in ["ONCE t INCR v:2", "ONCE u INCR v:2"] {
        assert_eq!(call(&mut limited, command), refused, "{command}");
    }
    // Nobody gets at what is kept for another one.
    assert_eq!(call(&mut limited, "ONCE t INCRBY views 5").split(' ').nth(1), Some("NOPERM"));
    let reserved = ["ONCE", "\0tokens of users\0t", "INCR", "v:1"];
    assert_eq!(
        show(&limited.call(&reserved)),
        "(error) ERR the token begins with a reserved prefix"
    );
}

#[test]
fn a_user_cannot_take_all_the_room_for_tokens() {
    let flags = ["--once-tokens-max", "10", "--once-retention", "1000"];
    let Some((_server, mut owner, mut limited)) = with_limited_user(&flags) else { return };
    let store = |client: &mut Client, name: &str| {
        let stored = |at: &i32| !call(client, &format!("ONCE {name}{at} INCR v:1")).contains("ERR");
        (0..30).filter(stored).count()
    };
    assert_eq!(store(&mut limited, "g"), 10);
    assert_eq!(store(&mut owner, "o"), 5);
    assert_eq!(store(&mut limited, "h"), 0);
}

/// Two connections send the same token at the same time, and only one of them executes the command.
#[test]
fn of_retries_at_one_time_one_runs() {
    let Some(server) = server(&["--io-threads", "3"]) else { return };
    std::thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(|| {
                let mut client = server.connect();
                for at in 0..200 {
                    let reply = call(&mut client, &format!("ONCE token{at} INCR k{at}"));
                    assert_eq!(reply, "(integer) 1");
                }
            });
        }
    });
    let mut client = server.connect();
    assert!((0..200).all(|at| call(&mut client, &format!("GET k{at}")) == "\"1\""));
}

/// Pops 100 kB under a token, from a list that was just given them.
fn pop_large(client: &mut Client, token: usize) -> String {
    call(client, &format!("RPUSH l {}", "x".repeat(100_000)));
    call(client, &format!("ONCE t{token} LPOP l"))
}

fn bytes_of(server: &Server, field: &str) -> u64 {
    server.info(field).and_then(|bytes| bytes.parse().ok()).expect("a number")
}

#[test]
fn large_replies_are_kept_and_count_in_the_memory_of_tokens() {
    for user in ["default", "ann"] {
        let flags = ["--once-tokens-max-memory", "2mb", "--appendonly", "yes"];
        let mut server = Server::headcount(&flags);
        let mut client = server.connect();
        call(&mut client, "ACL SETUSER ann on nopass +@all ~l");
        call(&mut client, &format!("AUTH {user} any"));
        let replies = (0..100).map(|token| pop_large(&mut client, token));
        let replies: Vec<String> = replies.take_while(|reply| reply.len() > 100_000).collect();
        assert!((9..=20).contains(&replies.len()), "{} replies", replies.len());
        eventually("they count", || bytes_of(&server, "headcount_once_tokens_bytes") > 1_800_000);
        assert!(call(&mut client, "ONCE new LPOP l").contains("once-tokens-max-memory"));
        assert_eq!(call(&mut client, "LLEN l"), "(integer) 1", "a refused pop takes nothing");

        server.send_signal(Signal::TERM);
        server.start_again();
        let mut client = server.connect();
        assert!(bytes_of(&server, "headcount_once_replies_bytes") > 1_800_000, "they are loaded");
        for (token, reply) in replies.iter().enumerate() {
            assert!(call(&mut client, &format!("ONCE t{token} LPOP l")) == *reply);
        }
    }
}

#[test]
fn a_large_reply_outlasts_flushall_and_ends_with_its_token() {
    let cluster = Cluster::start(Topology::ThreeNodes);
    let mut client = cluster.nodes[0].connect();
    let reply = pop_large(&mut client, 0);
    call(&mut client, &format!("RPUSH l {}", "x".repeat(100_000)));
    call(&mut client, "ONCE short RETENTION 1 LPOP l");
    assert_eq!(call(&mut client, "WAIT 2 0"), "(integer) 2");
    assert_eq!(call(&mut cluster.nodes[1].connect(), "FLUSHALL"), "OK");
    for node in &cluster.nodes {
        eventually("one reply has ended", || {
            bytes_of(node, "headcount_once_replies_bytes") < 150_000
        });
        assert!(call(&mut node.connect(), "ONCE t0 LPOP l") == reply);
    }
}

/// The client's connection breaks before the reply arrives. (`tests/cluster/commands/lists.rs` has
/// the retry on another node, `tests/server/durability/once.rs` the one after a restart.)
#[test]
fn an_increment_that_is_sent_again_counts_once() {
    let server = Server::headcount(&[]);
    let retried = [&b"ONCE"[..], b"token", b"INCR", b"views"];
    for _ in 0..3 {
        let mut client = server.connect();
        client.send(&[&retried[..]]).expect("sent");
        drop(client);
    }
    let mut client = server.connect();
    assert_eq!(show(&client.call(&retried)), "(integer) 1");
    assert_eq!(show(&client.call(&["GET", "views"])), "\"1\"");
}
