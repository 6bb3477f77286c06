//! MULTI and EXEC with other clients present: no client sees half of a transaction, and none waits
//! for ever.

use crate::support::{Server, against_both, free_port, print};
use headcount_client::{Client, Reply};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

const ACCOUNTS: usize = 7;
const CLIENTS: usize = 4;
const TRANSFERS: usize = 400;
const BALANCE: i64 = 1_000;

/// If EXEC refuses the SELECT, the other commands run in the database that was selected before.
#[test]
fn a_select_that_is_refused_by_exec_leaves_the_database() {
    against_both(&[], |server| {
        let (mut other, mut ann) = (server.connect(), server.connect());
        call(&mut other, "ACL SETUSER ann on nopass ~* &* +@all");
        call(&mut ann, "AUTH ann x");
        let list = "1) \"here\"\n2) \"6\"";
        for (lines, replies) in [
            (["GET g", "INCR k", "MGET g k"], ["\"here\"", "(integer) 6", list]),
            (["DBSIZE", "INCR k", "GET g"], ["(integer) 2", "(integer) 6", "\"here\""]),
        ] {
            for line in ["MSET g here k 5", "ACL SETUSER ann +select"] {
                assert_eq!(call(&mut other, line), Reply::Simple(b"OK".to_vec()));
            }
            for line in ["MULTI", "SELECT 1"].iter().chain(&lines) {
                call(&mut ann, line);
            }
            call(&mut other, "ACL SETUSER ann -select");
            let Reply::Array(all) = call(&mut ann, "EXEC") else { panic!("it runs") };
            let all: Vec<String> = all.iter().map(print::redis_cli).collect();
            assert!(all[0].starts_with("(error) NOPERM"), "{all:?}");
            assert_eq!(all[1..], replies);
        }
    });
}

fn account(number: usize) -> String {
    format!("account:{}", number % ACCOUNTS)
}

fn call(client: &mut Client, line: &str) -> Reply {
    client.call(&line.split(' ').collect::<Vec<_>>()).expect("a reply")
}

/// Runs a transaction and returns its replies.
fn exec(client: &mut Client, lines: &[String]) -> Vec<Reply> {
    assert_eq!(call(client, "MULTI"), Reply::Simple(b"OK".to_vec()));
    for line in lines {
        assert_eq!(call(client, line), Reply::Simple(b"QUEUED".to_vec()), "{line}");
    }
    match call(client, "EXEC") {
        Reply::Array(replies) => replies,
        reply => panic!("EXEC answered {reply:?}"),
    }
}

fn number(reply: &Reply) -> i64 {
    let text = match reply {
        Reply::Integer(number) => return *number,
        Reply::Bulk(text) => String::from_utf8_lossy(text),
        reply => panic!("{reply:?} is no number"),
    };
    text.parse().expect("a number")
}

/// Returns the sum of all accounts, read by one command or by one transaction.
fn sum(client: &mut Client, by_transaction: bool) -> i64 {
    let names: Vec<String> = (0..ACCOUNTS).map(account).collect();
    let balances = if by_transaction {
        exec(client, &names.iter().map(|name| format!("GET {name}")).collect::<Vec<_>>())
    } else {
        match call(client, &format!("MGET {}", names.join(" "))) {
            Reply::Array(balances) => balances,
            reply => panic!("MGET answered {reply:?}"),
        }
    };
    balances.iter().map(number).sum()
}

/// Returns the commands of a transfer between two accounts, in any order. Some transfers also use
/// another database, or lock the whole keyspace.
fn transfer(turn: usize) -> Vec<String> {
    let (from, to) = (account(turn * 3), account(turn * 5 + 1));
    let mut lines = vec![format!("DECRBY {from} {turn}"), format!("INCRBY {to} {turn}")];
    match turn % 8 {
        0 => lines.push("DBSIZE".to_owned()),
        1 => lines.extend(["SELECT 1".to_owned(), "INCR side".to_owned(), "SELECT 0".to_owned()]),
        2 => lines.push(format!("RENAME {to} {to}")),
        3 => lines.insert(0, "SCAN 0".to_owned()),
        _ => {}
    }
    lines
}

fn nobody_sees_half_of_a_transfer(flags: &[&str]) {
    let server = Server::headcount(flags);
    let mut client = server.connect();
    for number in 0..ACCOUNTS {
        call(&mut client, &format!("SET {} {BALANCE}", account(number)));
    }
    let total = BALANCE * ACCOUNTS as i64;
    std::thread::scope(|scope| {
        for thread in 0..CLIENTS {
            let server = &server;
            scope.spawn(move || {
                let mut client = server.connect();
                for turn in 0..TRANSFERS {
                    exec(&mut client, &transfer(turn + thread * 97));
                    assert_eq!(sum(&mut client, turn % 2 == 0), total);
                }
            });
        }
    });
    assert_eq!(sum(&mut client, true), total);
    let side = exec(&mut client, &["SELECT 1".to_owned(), "GET side".to_owned()]);
    let with_side = (0..CLIENTS).flat_map(|thread| (0..TRANSFERS).map(move |t| t + thread * 97));
    assert_eq!(number(&side[1]), with_side.filter(|turn| turn % 8 == 1).count() as i64);
}

#[test]
fn nobody_sees_half_of_a_transfer_in_memory() {
    nobody_sees_half_of_a_transfer(&["--io-threads", "3"]);
}

#[test]
fn nobody_sees_half_of_a_transfer_with_a_log() {
    nobody_sees_half_of_a_transfer(&["--io-threads", "3", "--appendonly", "yes"]);
}

/// Tests a transaction with more commands than a batch takes, and many transactions in one write.
#[test]
fn transactions_fit_into_pipelines_and_batches() {
    let server = Server::headcount(&[]);
    let mut client = server.connect();
    let lines: Vec<String> = (0..3_000).map(|_| "INCR n".to_owned()).collect();
    let replies = exec(&mut client, &lines);
    assert!(replies.iter().map(number).eq(1..=3_000));
    let mut commands: Vec<Vec<&str>> = Vec::new();
    for _ in 0..400 {
        commands.extend([vec!["MULTI"], vec!["INCR", "n"], vec!["INCR", "n"], vec!["EXEC"]]);
    }
    let all: Vec<&[&str]> = commands.iter().map(Vec::as_slice).collect();
    client.send(&all).expect("sent");
    let replies: Vec<Reply> =
        commands.iter().map(|_| client.receive().expect("a reply")).skip(3).step_by(4).collect();
    for (at, reply) in (0..).zip(replies) {
        let first = 3_001 + 2 * at;
        assert_eq!(reply, Reply::Array(vec![Reply::Integer(first), Reply::Integer(first + 1)]));
    }
}

/// Commands that wait for EXEC count as unprocessed input, which is limited.
#[test]
fn who_collects_too_much_is_closed() {
    let server = Server::headcount(&["--client-query-buffer-limit", "1mb"]);
    let mut client = server.connect();
    call(&mut client, "MULTI");
    let long = "x".repeat(100_000);
    let said = (0..100).take_while(|_| client.call(&["ECHO", &long]).is_ok()).count();
    assert!((9..12).contains(&said), "{said} times");
    let mut other = server.connect();
    assert_eq!(call(&mut other, "MULTI"), Reply::Simple(b"OK".to_vec()));
    // The connection closes without EXEC, so its commands have no effect.
    call(&mut other, "INCR never");
    drop(other);
    assert_eq!(call(&mut server.connect(), "EXISTS never"), Reply::Integer(0));
}

/// Clients increment a key by WATCH, GET and SET, and each successful EXEC must count exactly once.
#[test]
fn who_watches_loses_no_update() {
    let server = Server::headcount(&["--io-threads", "3"]);
    const EACH: usize = 300;
    let turns: usize = std::thread::scope(|scope| {
        let count = || {
            let mut client = server.connect();
            let (mut done, mut turns) = (0, 0);
            while done < EACH {
                turns += 1;
                call(&mut client, "WATCH n");
                let value = match call(&mut client, "GET n") {
                    Reply::Null => 0,
                    reply => number(&reply),
                };
                call(&mut client, "MULTI");
                call(&mut client, &format!("SET n {}", value + 1));
                done += usize::from(call(&mut client, "EXEC") != Reply::NullArray);
            }
            turns
        };
        let threads: Vec<_> = (0..CLIENTS).map(|_| scope.spawn(count)).collect();
        threads.into_iter().map(|thread| thread.join().expect("no panic")).sum()
    });
    let value = number(&call(&mut server.connect(), "GET n"));
    assert_eq!(value, (EACH * CLIENTS) as i64, "in {turns} turns");
}

/// Each of these commands asks the replication engine, whose lock comes before those of keys.
#[test]
fn dump_and_info_do_not_split_a_transaction_or_script() {
    let port = free_port().to_string();
    let server = Server::headcount(&["--cluster-port", &port, "--appendonly", "yes"]);
    let (mut client, is_over) = (server.connect(), AtomicBool::new(false));
    let commands =
        ["DUMP n", "INFO everything", "COUNTER.INFO n", "CLUSTER INFO", "CONFIG SET hz 10"];
    let mut splits = |command: &str| {
        let replies = exec(&mut client, &["INCR n", command, "GET n"].map(str::to_owned));
        assert!(!matches!(replies[1], Reply::Error(_)), "{command}: {replies:?}");
        let script = "local n = redis.call('INCR', 'n') redis.pcall(unpack(ARGV)) \
                      return redis.call('GET', 'n') - n";
        let eval: Vec<&str> = ["EVAL", script, "0"].into_iter().chain(command.split(' ')).collect();
        number(&replies[0]) != number(&replies[2])
            || client.call(&eval).expect("a reply") != Reply::Integer(0)
    };
    let split = std::thread::scope(|scope| {
        for mut other in [server.connect(), server.connect()] {
            let is_over = &is_over;
            scope.spawn(move || {
                while !is_over.load(Relaxed) {
                    call(&mut other, "INCR n");
                }
            });
        }
        let search = || commands.into_iter().cycle().take(200).find(|command| splits(command));
        let split = catch_unwind(AssertUnwindSafe(search));
        is_over.store(true, Relaxed);
        split
    });
    assert_eq!(split.expect("replies"), None);
}

#[test]
fn the_payload_of_a_transaction_has_its_writes_and_can_be_merged() {
    let [source, target] =
        [(); 2].map(|()| Server::headcount(&["--cluster-port", &free_port().to_string()]));
    let replies =
        exec(&mut source.connect(), &["INCRBY n 5", "DUMP n", "DEL n"].map(str::to_owned));
    let Reply::Bulk(payload) = &replies[1] else { panic!("{replies:?}") };
    let mut client = target.connect();
    call(&mut client, "INCR n");
    for _ in 0..2 {
        let merged = client.call(&[&b"RESTORE"[..], b"n", b"0", payload, b"MERGE"]);
        assert_eq!(merged.expect("a reply"), Reply::Simple(b"OK".to_vec()));
    }
    assert_eq!(number(&call(&mut client, "GET n")), 6);
}

#[test]
fn commands_that_need_all_keys_unlocked_are_refused_in_a_transaction() {
    let server = Server::headcount(&["--cluster-port", &free_port().to_string()]);
    for command in ["CLUSTER RESET", "CLUSTER MIGRATION IMPORT 0 9"] {
        let replies = exec(&mut server.connect(), &["GET n", command].map(str::to_owned));
        assert!(print::redis_cli(&replies[1]).contains("inside a transaction"), "{replies:?}");
    }
}
