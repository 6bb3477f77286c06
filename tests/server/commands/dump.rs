//! DUMP and RESTORE of one key give back the same value, on Headcount, on Redis, and from one to
//! the other.

use crate::support::{Server, print};
use headcount_client::{Client, Reply};
use headcount_needs::needs;
use headcount_rdb::{Element, Kind, state_in, write_payload};
use headcount_replication::Payload;

fn call<A: AsRef<[u8]>>(client: &mut Client, command: &[A]) -> Reply {
    client.call(command).expect("a reply")
}

fn shown(client: &mut Client, command: &str) -> String {
    let words: Vec<&str> = command.split(' ').collect();
    print::redis_cli(&call(client, &words))
}

fn dump(client: &mut Client, key: &str) -> Vec<u8> {
    match call(client, &["DUMP", key]) {
        Reply::Bulk(payload) => payload,
        other => panic!("DUMP {key} answered {other:?}"),
    }
}

/// Sends RESTORE with further options after the payload.
fn restore(client: &mut Client, key: &str, ttl: &str, payload: &[u8], options: &str) -> String {
    let mut command: Vec<&[u8]> = vec![b"RESTORE", key.as_bytes(), ttl.as_bytes(), payload];
    command.extend(options.split_terminator(' ').map(str::as_bytes));
    print::redis_cli(&call(client, &command))
}

/// Returns the replies to commands that both servers answer alike.
fn session(server: &Server) -> Vec<String> {
    let mut client = server.connect();
    let client = &mut client;
    crate::support::eventually("it has loaded", || shown(client, "PING") == "PONG");
    let mut said = Vec::new();
    for command in ["SET text hello", "INCRBY count 41", "SADD set a b c", "SET float 1.5"] {
        shown(client, command);
    }
    shown(client, "INCR count");
    shown(client, "INCRBYFLOAT float 2.25");
    shown(client, "EXPIRE text 100");
    for key in ["text", "count", "set", "float"] {
        let payload = dump(client, key);
        said.push(restore(client, key, "0", &payload, ""));
        said.push(restore(client, &format!("{key}:new"), "0", &payload, ""));
        said.push(restore(client, &format!("{key}:ends"), "1000000", &payload, "IDLETIME 0"));
    }
    for command in [
        "GET text:new",
        "TTL text:new",
        "INCR count:new",
        "SCARD set:new",
        "SMISMEMBER set:new a b c d",
        "GET float:new",
        "TTL set:ends",
        "OBJECT ENCODING count:new",
        "OBJECT ENCODING text:new",
        "TYPE set:ends",
    ] {
        said.push(shown(client, command));
    }
    let (text, set) = (dump(client, "text"), dump(client, "set"));
    for (key, ttl, payload, options) in [
        ("text", "4000000000000", &text, "ABSTTL REPLACE"),
        // A key whose deadline has already passed is not written, and an existing one is removed.
        ("text:new", "1000", &text, "ABSTTL REPLACE"),
        ("never", "1000", &text, "ABSTTL"),
        ("count", "0", &set, "REPLACE FREQ 7"),
        ("set", "0", &text, "REPLACE"),
    ] {
        said.push(restore(client, key, ttl, payload, options));
    }
    for command in ["PEXPIRETIME text", "EXISTS text:new", "EXISTS never", "SCARD count", "GET set"]
    {
        said.push(shown(client, command));
    }
    said
}

#[test]
fn what_is_dumped_and_restored_is_what_it_was() {
    let ours = session(&Server::headcount(&[]));
    let kept = session(&Server::headcount(&["--appendonly", "yes"]));
    assert_eq!(ours, kept, "where deletions are remembered");
}

/// A transaction dumps a copy of the state, while DUMP alone encodes a small key in place.
#[test]
fn a_small_key_has_the_same_state_in_a_transaction() {
    let state = |payload: &[u8]| {
        Payload::decode(&state_in(payload).expect("a state")).expect("a payload").state
    };
    for appendonly in ["no", "yes"] {
        let server = Server::headcount(&["--appendonly", appendonly]);
        let client = &mut server.connect();
        crate::support::eventually("it has loaded", || shown(client, "PING") == "PONG");
        for (key, command) in [
            ("text", "SET text hello EX 900"),
            ("count", "INCRBY count 41"),
            ("set", "SADDEX set 900 a b c"),
            ("set", "SREM set b"),
            ("hash", "HSET hash a 1 b x"),
            ("hash", "HINCRBY hash a 2"),
            ("sorted", "ZADD sorted 2 a 1 b"),
            ("list", "RPUSH list a b"),
            ("stream", "XADD stream * a 1"),
        ] {
            shown(client, command);
            let alone = dump(client, key);
            shown(client, "MULTI");
            call(client, &["DUMP", key]);
            let Reply::Array(replies) = call(client, &["EXEC"]) else { panic!("an array") };
            let [Reply::Bulk(held)] = &replies[..] else { panic!("{replies:?}") };
            assert_eq!(state(&alone), state(held), "{command}");
        }
    }
}

#[needs("redis-server")]
#[test]
fn dump_and_restore_reply_as_in_redis() {
    assert_eq!(session(&Server::headcount(&[])), session(&Server::redis(&[])));
}

/// The idle time may exceed the uptime of the server.
#[test]
fn a_key_may_have_been_idle_for_longer_than_the_server_runs() {
    crate::support::against_both(&[], |server| {
        let mut client = server.connect();
        shown(&mut client, "SET k v");
        let payload = dump(&mut client, "k");
        restore(&mut client, "idle", "0", &payload, "IDLETIME 100000");
        let idle_seconds = match call(&mut client, &["OBJECT", "IDLETIME", "idle"]) {
            Reply::Integer(seconds) => seconds,
            other => panic!("OBJECT IDLETIME answered {other:?}"),
        };
        assert!((100_000..100_100).contains(&idle_seconds), "{idle_seconds}");
    });
}

#[needs("redis-server")]
#[test]
fn redis_restores_payloads_of_headcount() {
    let (ours, redis) = (Server::headcount(&[]), Server::redis(&[]));
    let (mut ours, mut redis) = (ours.connect(), redis.connect());
    let long = "x".repeat(20_000);
    for command in [
        "SET text hello",
        &format!("SET long {long}"),
        "INCRBY count -41",
        "SADD set a b 3",
        "SADDEX expiring 1000 a b",
        "HSET hash f 1 g two",
        "ZADD zset 1.5 a -inf b 0.25 c",
        "RPUSH list a b 3 a",
        "PFADD visitors ann bob",
        "XADD stream 1-1 f v",
    ] {
        shown(&mut ours, command);
    }
    let keys = ["text", "long", "count", "set", "hash", "zset", "list", "visitors", "stream"];
    for key in keys.into_iter().chain(["expiring"]) {
        let payload = dump(&mut ours, key);
        assert_eq!(restore(&mut redis, key, "0", &payload, ""), "OK", "{key}");
    }
    for key in keys {
        let digest = format!("DEBUG DIGEST-VALUE {key}");
        assert_eq!(shown(&mut ours, &digest), shown(&mut redis, &digest), "{key}");
    }
    assert_eq!(shown(&mut ours, "PFCOUNT visitors"), shown(&mut redis, "PFCOUNT visitors"));
    let payload = dump(&mut ours, "expiring");
    restore(&mut ours, "again", "0", &payload, "");
    assert_eq!(shown(&mut ours, "TTL again a"), "(integer) 1000");
}

/// Headcount accepts payloads of Redis, so MIGRATE works as well.
#[needs("redis-server")]
#[test]
fn payloads_of_redis_are_restored() {
    let (ours, redis) = (Server::headcount(&[]), Server::redis(&[]));
    let (mut client, mut theirs) = (ours.connect(), redis.connect());
    for command in [
        "SET text hello",
        "SET number 41",
        "SADD numbers 1 2 3",
        "SADD set a b c",
        "HSET hash f 1 g two",
        "ZADD zset 1.5 a -inf b",
        "RPUSH list a b 3",
        "PFADD visitors ann bob",
        "XADD stream 1-1 f v",
    ] {
        shown(&mut theirs, command);
    }
    let looks = [
        "GET text",
        "GET number",
        "SCARD numbers",
        "SMISMEMBER set a b c d",
        "HMGET hash f g",
        "ZRANGE zset 0 -1 WITHSCORES",
        "LRANGE list 0 -1",
        "PFCOUNT visitors",
        "XRANGE stream - +",
    ];
    let expected = looks.map(|look| shown(&mut theirs, look));
    for key in ["text", "number", "numbers", "set", "hash", "zset", "list", "visitors", "stream"] {
        let payload = dump(&mut theirs, key);
        shown(&mut client, &format!("SET {key} before"));
        let busy = restore(&mut client, key, "0", &payload, "");
        assert_eq!(busy, "(error) BUSYKEY Target key name already exists.");
        assert_eq!(restore(&mut client, key, "4000000000000", &payload, "REPLACE ABSTTL"), "OK");
        let ends = shown(&mut client, &format!("PEXPIRETIME {key}"));
        assert_eq!(ends, "(integer) 4000000000000", "{key}");
        let mut damaged = payload;
        damaged[1] ^= 1;
        let refusal = restore(&mut client, "damaged", "0", &damaged, "");
        assert_eq!(refusal, "(error) ERR DUMP payload version or checksum are wrong");
    }
    assert_eq!(looks.map(|look| shown(&mut client, look)), expected);
    let port = ours.port;
    for key in ["text", "hash"] {
        let moved = shown(&mut theirs, &format!("MIGRATE 127.0.0.1 {port} {key} 0 5000 REPLACE"));
        assert_eq!(moved, "OK");
    }
    assert_eq!(shown(&mut client, "HMGET hash f g"), expected[4]);
}

/// The groups with their consumers and pending entries, and what is known of deleted entries.
#[needs("redis-7.0")]
#[test]
fn streams_pass_from_one_server_to_the_other_with_their_groups() {
    let (ours, redis) = (Server::headcount(&[]), Server::redis(&[]));
    let (mut ours, mut theirs) = (ours.connect(), redis.connect());
    // More entries than fit into a node, with equal and with different fields.
    for at in 1..250 {
        let fields = ["a 1 b 2", "a x b -70000", "b 1 a 2", "other 5"][at % 4];
        shown(&mut theirs, &format!("XADD stream {at}-{} {fields}", at % 7));
    }
    for command in [
        "XDEL stream 3-3 249-4",
        "XGROUP CREATE stream readers 0",
        "XGROUP CREATE stream idle $ ENTRIESREAD 5",
        "XGROUP CREATECONSUMER stream readers bob",
        "XREADGROUP GROUP readers ann COUNT 30 STREAMS stream >",
        "XACK stream readers 1-1 2-2",
        "XDEL stream 5-5",
        "XCLAIM stream readers carl 0 7-0 RETRYCOUNT 9 TIME 1000",
        "XGROUP CREATE empty readers $ MKSTREAM",
        "XADD trimmed MAXLEN 0 7-7 a 1",
    ] {
        let reply = shown(&mut theirs, command);
        assert!(!reply.starts_with("(error)"), "{command}: {reply}");
    }
    for key in ["stream", "empty", "trimmed"] {
        let looks = [
            format!("XRANGE {key} - +"),
            format!("XINFO STREAM {key}"),
            format!("XINFO GROUPS {key}"),
            format!("XPENDING {key} readers - + 100"),
            format!("XPENDING {key} readers"),
        ];
        // The third item of a pending entry is the time since its delivery, and the sixth of a
        // stream the number of nodes of Redis's index.
        let look = |client: &mut Client, look: &String| {
            let reply = shown(client, look);
            let skipped = |line: &&str| line.contains(" 3) (int") || line.starts_with(" 6) (int");
            let lines = reply.lines().filter(|line| !skipped(line));
            lines.map(str::to_owned).collect::<Vec<_>>()
        };
        let expected: Vec<_> = looks.iter().map(|it| look(&mut theirs, it)).collect();
        let payload = dump(&mut theirs, key);
        assert_eq!(restore(&mut ours, key, "0", &payload, ""), "OK");
        for (it, expected) in looks.iter().zip(&expected) {
            assert_eq!(look(&mut ours, it), *expected, "{it}");
        }
        let payload = dump(&mut ours, key);
        assert_eq!(restore(&mut theirs, key, "0", &payload, "REPLACE"), "OK");
        for (it, expected) in looks.iter().zip(&expected) {
            assert_eq!(look(&mut theirs, it), *expected, "{it}");
        }
    }
}

#[test]
fn members_keep_their_deadlines_and_a_key_does_not() {
    let server = Server::headcount(&[]);
    let mut client = server.connect();
    let client = &mut client;
    shown(client, "SADD online ann");
    shown(client, "SADDEX online 1000 bob");
    shown(client, "EXPIRE online 500");
    let payload = dump(client, "online");
    assert_eq!(restore(client, "again", "0", &payload, ""), "OK");
    assert_eq!(shown(client, "TTL again"), "(integer) -1");
    let left = shown(client, "TTL again bob");
    assert!(["(integer) 1000", "(integer) 999"].contains(&left.as_str()), "{left}");
    assert_eq!(shown(client, "TTL again ann"), "(integer) -1");
}

#[test]
fn a_payload_outlives_the_deadline_of_its_key() {
    let server = Server::headcount(&[]);
    let mut client = server.connect();
    let client = &mut client;
    shown(client, "SET k v PX 50");
    let payload = dump(client, "k");
    crate::support::eventually("it has expired", || shown(client, "EXISTS k") == "(integer) 0");
    assert_eq!(restore(client, "k", "0", &payload, ""), "OK");
    assert_eq!(shown(client, "GET k"), "\"v\"");
}

#[test]
fn damaged_payloads_are_refused_and_newer_ones_by_their_number() {
    let server = Server::headcount(&[]);
    let mut client = server.connect();
    let client = &mut client;
    shown(client, "INCR k");
    let payload = dump(client, "k");
    // Earlier releases have returned only the state.
    let state = state_in(&payload).expect("what was dumped");
    assert_eq!(restore(client, "earlier", "0", &state, ""), "OK");
    let wrong = "(error) ERR DUMP payload version or checksum are wrong";
    for payload in [&payload, &state] {
        for bit in 0..payload.len() * 8 {
            let mut flipped = payload.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(restore(client, "other", "0", &flipped, ""), wrong, "bit {bit}");
        }
        for len in 0..payload.len() {
            assert_eq!(restore(client, "other", "0", &payload[..len], ""), wrong, "{len} bytes");
        }
    }
    let resealed = |edit: &dyn Fn(&mut Vec<u8>)| {
        let mut bytes = state[..state.len() - 4].to_vec();
        edit(&mut bytes);
        let checksum = crc32c::crc32c(&bytes);
        bytes.extend(checksum.to_le_bytes());
        bytes
    };
    let newer = resealed(&|bytes| bytes[4] = 9);
    let refusal = restore(client, "other", "0", &newer, "");
    let expected = "(error) ERR the payload is written by a newer version of Headcount (format 9; this \
                    one reads 1)";
    assert_eq!(refusal, expected);
    let value = [Element::Text(b"1")].into_iter();
    let readable = write_payload(Kind::String, value, Some(&newer));
    assert_eq!(restore(client, "readable", "0", &readable, ""), "OK");
    let longer = resealed(&|bytes| bytes.push(0));
    assert_eq!(restore(client, "other", "0", &longer, ""), "(error) ERR Bad data format");
    assert_eq!(shown(client, "EXISTS other"), "(integer) 0");
}
