//! Cases of CLIENT TRACKING that transcripts cannot show: redirection, its limits, and that no
//! change is missed.

use crate::support::{Server, against_both, eventually, show};
use headcount_client::{Client, Reply};
use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

fn call(client: &mut Client, words: &str) -> String {
    show(&client.call(&words.split(' ').collect::<Vec<_>>())).replace('\n', " ")
}

fn next(client: &mut Client) -> String {
    show(&client.take_push().map_or_else(|| client.receive(), Ok)).replace('\n', " ")
}

fn id(client: &mut Client) -> i64 {
    match client.call(&["CLIENT", "ID"]) {
        Ok(Reply::Integer(id)) => id,
        reply => panic!("{reply:?}"),
    }
}

fn resp3(server: &Server) -> Client {
    let mut client = server.connect();
    client.hello3().expect("RESP3");
    client
}

#[test]
fn a_subscriber_is_told_in_the_place_of_another() {
    against_both(&[], |server| {
        let [mut reader, mut ears, mut writer] = [(); 3].map(|()| server.connect());
        let ears_id = id(&mut ears);
        call(&mut ears, "SUBSCRIBE __redis__:invalidate");
        assert_eq!(call(&mut reader, &format!("CLIENT TRACKING ON REDIRECT {ears_id}")), "OK");
        assert_eq!(call(&mut reader, "CLIENT GETREDIR"), format!("(integer) {ears_id}"));
        call(&mut reader, "GET k");
        call(&mut writer, "SET k 1");
        assert_eq!(next(&mut ears), r#"1) "message" 2) "__redis__:invalidate" 3) 1) "k""#);
        call(&mut reader, "GET k");
        call(&mut writer, "FLUSHALL");
        assert_eq!(next(&mut ears), r#"1) "message" 2) "__redis__:invalidate" 3) (nil)"#);
        let list = call(&mut writer, "CLIENT LIST");
        assert!(
            list.contains(" flags=t ") && list.contains(&format!("redir={ears_id} ")),
            "{list}"
        );
    });
}

/// The limit applies when the invalidation is sent, not at the next measurement by a timer.
#[test]
fn invalidations_count_as_memory_of_their_receiver() {
    const LIMIT_BYTES: usize = 3_000_000;
    let limit = LIMIT_BYTES.to_string();
    against_both(&["--maxmemory-clients", &limit], |server| {
        let (mut ears, mut writer) = (server.connect(), server.connect());
        let ears_id = id(&mut ears);
        call(&mut ears, "SUBSCRIBE __redis__:invalidate");
        call(&mut writer, &format!("CLIENT TRACKING ON BCAST REDIRECT {ears_id}"));
        let incr = format!("return redis.call('incr','{}')", "k".repeat(200 * 1024));
        let digest = show(&writer.call(&["SCRIPT", "LOAD", &incr]));
        let evalsha = format!("EVALSHA {} 0", digest.trim_matches('"'));
        let memory = |client: &mut Client| -> Option<usize> {
            let line = call(client, &format!("CLIENT LIST ID {ears_id}"));
            line.split(" tot-mem=").nth(1)?.split(' ').next()?.parse().ok()
        };
        while let Some(bytes) = memory(&mut writer) {
            assert!(bytes < LIMIT_BYTES, "{bytes}");
            call(&mut writer, &evalsha);
        }
    });
}

#[test]
fn who_was_to_hear_may_be_gone() {
    against_both(&[], |server| {
        let (mut reader, mut ears) = (resp3(server), resp3(server));
        let mut writer = server.connect();
        let ears_id = id(&mut ears);
        call(&mut reader, &format!("CLIENT TRACKING ON REDIRECT {ears_id}"));
        call(&mut reader, "GET k");
        call(&mut writer, "SET k 1");
        assert_eq!(next(&mut ears), r#"1» "invalidate" 2» 1) "k""#);
        call(&mut reader, "GET k");
        drop(ears);
        eventually("it is gone", || {
            !call(&mut writer, "CLIENT LIST").contains(&format!("id={ears_id} "))
        });
        call(&mut writer, "SET k 2");
        let broken = format!(r#"1» "tracking-redir-broken" 2» (integer) {ears_id}"#);
        assert_eq!(next(&mut reader), broken);
        assert!(call(&mut reader, "CLIENT TRACKINGINFO").contains("broken_redirect"));
        assert!(call(&mut writer, "CLIENT LIST").contains(" flags=tR "));
        assert_eq!(call(&mut reader, "CLIENT TRACKING ON"), "OK");
        assert!(!call(&mut reader, "CLIENT TRACKINGINFO").contains("broken_redirect"));
    });
}

#[test]
fn a_client_that_knows_no_pushes_is_told_nothing() {
    against_both(&[], |server| {
        let (mut reader, mut writer) = (server.connect(), server.connect());
        call(&mut reader, "CLIENT TRACKING ON");
        call(&mut reader, "GET k");
        call(&mut writer, "SET k 1");
        assert_eq!(call(&mut reader, "PING"), "PONG");
    });
}

#[test]
fn no_more_keys_are_remembered_than_allowed() {
    let server = Server::headcount(&["--tracking-table-max-keys", "100"]);
    let mut reader = resp3(&server);
    call(&mut reader, "CLIENT TRACKING ON");
    for number in 0..500 {
        call(&mut reader, &format!("GET key:{number}"));
    }
    assert_eq!(server.info("tracking_total_keys").as_deref(), Some("100"));
    assert_eq!(server.info("tracking_total_items").as_deref(), Some("100"));
    assert_eq!(server.info("tracking_clients").as_deref(), Some("1"));
    // The client was told to drop the keys that the table had no room for.
    call(&mut reader, "PING");
    let mut dropped = 0;
    while reader.take_push().is_some() {
        dropped += 1;
    }
    assert_eq!(dropped, 400);
    drop(reader);
    eventually("nobody reads", || server.info("tracking_clients").as_deref() == Some("0"));
    assert_eq!(server.info("tracking_total_keys").as_deref(), Some("0"));
}

#[test]
fn prefixes_are_counted_and_given_up() {
    let server = Server::headcount(&[]);
    let (mut first, mut second) = (resp3(&server), resp3(&server));
    call(&mut first, "CLIENT TRACKING ON BCAST PREFIX a PREFIX b");
    call(&mut second, "CLIENT TRACKING ON BCAST PREFIX b PREFIX c");
    assert_eq!(server.info("tracking_total_prefixes").as_deref(), Some("3"));
    call(&mut first, "CLIENT TRACKING OFF");
    assert_eq!(server.info("tracking_total_prefixes").as_deref(), Some("2"));
    drop(second);
    eventually("all are gone", || server.info("tracking_total_prefixes").as_deref() == Some("0"));
}

/// A cache that drops every invalidated key is never stale: once all writes have ended, its values
/// are those of the server.
#[test]
fn no_change_is_missed() {
    let server = Server::headcount(&["--io-threads", "3"]);
    let is_over = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let readers: Vec<_> =
            (0..4).map(|_| scope.spawn(|| cache_until(&server, &is_over))).collect();
        let writers: Vec<_> = (0..4)
            .map(|writer| {
                let server = &server;
                scope.spawn(move || {
                    let mut client = server.connect();
                    for number in 0..1500 {
                        let key = format!("k{}", (number * 7 + writer) % 10);
                        match number % 5 {
                            0 => call(&mut client, &format!("SET {key} {number}")),
                            1 => call(&mut client, &format!("DEL {key}")),
                            _ => call(&mut client, &format!("INCR {key}")),
                        };
                    }
                })
            })
            .collect();
        writers.into_iter().for_each(|writer| writer.join().expect("a writer"));
        is_over.store(true, Ordering::SeqCst);
        let mut client = server.connect();
        for reader in readers {
            let cache = reader.join().expect("a reader");
            for (key, cached) in cache {
                assert_eq!(cached, call(&mut client, &format!("GET {key}")), "{key}");
            }
        }
    });
}

/// Reads keys through a cache until the writers have ended, and returns the cache.
fn cache_until(server: &Server, is_over: &AtomicBool) -> HashMap<String, String> {
    let mut client = resp3(server);
    call(&mut client, "CLIENT TRACKING ON");
    let mut cache = HashMap::new();
    let mut number = 0;
    loop {
        let was_over = is_over.load(Ordering::SeqCst);
        let key = format!("k{}", number % 10);
        number += 1;
        if was_over {
            // All invalidations have arrived before the reply to this PING.
            std::thread::sleep(Duration::from_millis(100));
            call(&mut client, "PING");
        } else if !cache.contains_key(&key) {
            let value = call(&mut client, &format!("GET {key}"));
            drop_told(&mut client, &mut cache);
            cache.insert(key, value);
            // An invalidation that follows the reply is handled after the next call.
        } else {
            call(&mut client, "PING");
        }
        drop_told(&mut client, &mut cache);
        if was_over {
            return cache;
        }
    }
}

fn drop_told(client: &mut Client, cache: &mut HashMap<String, String>) {
    while let Some(push) = client.take_push() {
        let Reply::Push(items) = push else { panic!("{push:?}") };
        let Some(Reply::Array(keys)) = items.get(1) else { panic!("{items:?}") };
        for key in keys {
            cache.remove(&crate::support::print::text(key));
        }
    }
}

#[test]
fn what_is_evicted_is_dropped_by_caches() {
    let flags = ["--appendonly", "no", "--maxmemory-policy", "allkeys-random"];
    let server = Server::headcount(&flags);
    let (mut reader, mut writer) = (resp3(&server), server.connect());
    call(&mut reader, "CLIENT TRACKING ON");
    for number in 0..200 {
        call(&mut writer, &format!("SET key:{number} {}", "x".repeat(10_000)));
        call(&mut reader, &format!("STRLEN key:{number}"));
    }
    call(&mut writer, "CONFIG SET maxmemory 1mb");
    eventually("keys are evicted", || call(&mut writer, "DBSIZE") != "(integer) 200");
    assert!(next(&mut reader).contains("key:"));
}

/// A blocked client gets the reply to its command before the invalidations that this command
/// causes.
#[test]
fn who_is_served_hears_its_reply_first() {
    against_both(&[], |server| {
        let (mut waiting, mut writer) = (resp3(server), server.connect());
        call(&mut waiting, "CLIENT TRACKING ON");
        for round in 0..50 {
            call(&mut waiting, "LRANGE to 0 -1");
            waiting.send(&[&["BLMOVE", "from", "to", "LEFT", "LEFT", "0"]]).expect("it is sent");
            eventually("it waits", || server.info("blocked_clients").as_deref() == Some("1"));
            call(&mut writer, "RPUSH from x");
            assert_eq!(next(&mut waiting), r#""x""#, "{round}");
            assert_eq!(next(&mut waiting), r#"1» "invalidate" 2» 1) "to""#);
        }
    });
}

#[test]
fn what_was_evicted_for_a_command_is_told_before_its_reply() {
    against_both(&["--maxmemory-policy", "volatile-random"], |server| {
        let mut client = resp3(server);
        call(&mut client, "CLIENT TRACKING ON");
        call(&mut client, "SET volatile x EX 1000");
        call(&mut client, "GET volatile");
        let used: u64 = server.info("used_memory").and_then(|used| used.parse().ok()).unwrap_or(0);
        call(&mut client, &format!("CONFIG SET maxmemory {}", used + 200_000));
        call(&mut client, "SETBIT big 8000000 0");
        client.send(&[&["GETBIT", "big", "0"]]).expect("it is sent");
        assert_eq!(next(&mut client), r#"1» "invalidate" 2» 1) "volatile""#);
        assert_eq!(next(&mut client), "(integer) 0");
    });
}

/// CLIENT REPLY suppresses replies, but no invalidations.
#[test]
fn a_silent_client_is_told_all_the_same() {
    against_both(&[], |server| {
        let (mut reader, mut writer) = (resp3(server), server.connect());
        call(&mut reader, "CLIENT TRACKING ON");
        call(&mut reader, "GET k");
        reader.send(&[&["CLIENT", "REPLY", "OFF"]]).expect("it is sent");
        eventually("it is silent", || {
            call(&mut writer, "CLIENT LIST").contains("cmd=client|reply")
        });
        call(&mut writer, "SET k 1");
        assert_eq!(next(&mut reader), r#"1» "invalidate" 2» 1) "k""#);
        reader.send(&[&["PING"]]).expect("it is sent");
        assert_eq!(call(&mut reader, "CLIENT REPLY ON"), "OK");
    });
}

/// Each message has a limited number of keys, so many keys need several messages.
#[test]
fn a_thousand_keys_of_one_turn_are_all_told() {
    let server = Server::headcount(&["--appendonly", "no"]);
    let (mut reader, mut writer) = (resp3(&server), server.connect());
    call(&mut reader, "CLIENT TRACKING ON BCAST");
    let pairs: Vec<String> = (0..3000).map(|number| format!("k{number} 1")).collect();
    call(&mut writer, &format!("MSET {}", pairs.join(" ")));
    let (mut told, mut messages) = (0, 0);
    while told < 3000 {
        told += next(&mut reader).matches("\"k").count();
        messages += 1;
    }
    assert_eq!((told, messages), (3000, 3));
}

/// When a command finds that a key has expired, clients that had read the key before get an
/// invalidation, but not the client that sent this command.
#[test]
fn who_finds_a_key_expired_is_not_told_so() {
    against_both(&["--enable-debug-command", "yes"], |server| {
        let (mut reader, mut other) = (resp3(server), server.connect());
        call(&mut reader, "CLIENT TRACKING ON");
        call(&mut other, "DEBUG SET-ACTIVE-EXPIRE 0");
        call(&mut other, "SET k 1 PX 5");
        std::thread::sleep(Duration::from_millis(20));
        assert_eq!(call(&mut reader, "GET k"), "(nil)");
        call(&mut other, "SET k 2 PX 5");
        assert_eq!(next(&mut reader), r#"1» "invalidate" 2» 1) "k""#);
        assert_eq!(call(&mut reader, "PING"), "PONG");
        assert!(reader.take_push().is_none());
    });
}
