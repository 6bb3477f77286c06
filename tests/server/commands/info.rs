//! The fields of INFO compared with those of redis-server, because dashboards and exporters read
//! them by name.

use crate::support::{Server, print};
use headcount_needs::needs;
use std::collections::BTreeSet;

/// Fields that only Redis has.
const ABSENT: &[&str] = &[
    // These fields describe a C program.
    "atomicvar_api",
    "gcc_version",
    "used_cpu_sys_main_thread",
    "used_cpu_user_main_thread",
];

/// Fields that Redis 7.0 does not have.
const ADDED: &[&str] = &[
    // These fields are from Redis 7.2.
    "acl_access_denied_auth",
    "acl_access_denied_channel",
    "acl_access_denied_cmd",
    "acl_access_denied_key",
    "listener0",
    "total_blocking_keys",
    "total_blocking_keys_on_nokey",
    // These fields are from Redis 7.4.
    "pubsub_clients",
    "expired_subkeys",
    // This field is from Redis 8.
    "acl_access_denied_tls_cert",
    // This field is from Valkey.
    "availability_zone",
    // These fields are Headcount's own.
    "headcount_durability",
    "headcount_last_backup_time",
    "headcount_last_backup_status",
    "headcount_writes_refused",
    "headcount_limits_allowed",
    "headcount_limits_refused",
    "headcount_once_replies_bytes",
    "headcount_once_tokens",
    "headcount_once_tokens_bytes",
    "headcount_once_tokens_max",
    "headcount_version",
    "events_recorder",
    "events_recorded",
    "events_wait_seconds",
    "recording_memory",
    "# Linearizable",
    "linearizable_enabled",
];

/// Returns the section titles and field names in order, without the fields for single commands and
/// errors.
fn names(server: &Server) -> Vec<String> {
    let mut client = server.connect();
    for command in [&["SET", "k", "v"][..], &["GET", "k"], &["INCR", "k"]] {
        client.call(command).expect("a reply");
    }
    let info = print::text(&client.call(&["INFO", "everything"]).expect("INFO"));
    let names = info.lines().filter_map(|line| line.split(':').next());
    names.filter(|name| !name.is_empty()).map(str::to_owned).collect()
}

#[needs("redis-server")]
#[test]
fn fields_are_those_of_redis_and_in_its_order() {
    let redis = Server::redis(&[]);
    let (ours, theirs) = (names(&Server::headcount(&[])), names(&redis));
    let set = |names: &[String]| names.iter().cloned().collect::<BTreeSet<_>>();
    let listed = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect();
    let absent: BTreeSet<_> = set(&theirs).difference(&set(&ours)).cloned().collect();
    // Only redis-server has executed INFO before, so only it has statistics of that command.
    let of_info = |name: &String| !name.ends_with("_info");
    assert_eq!(absent.into_iter().filter(of_info).collect::<BTreeSet<_>>(), listed(ABSENT));
    let added: BTreeSet<_> = set(&ours).difference(&set(&theirs)).cloned().collect();
    assert_eq!(added.into_iter().filter(of_info).collect::<BTreeSet<_>>(), listed(ADDED));
    let shared = |names: &[String], other: &BTreeSet<String>| -> Vec<String> {
        let by_command = |name: &str| name.starts_with("cmdstat_") || name.starts_with("latency_");
        let kept = names.iter().filter(|name| other.contains(*name) && !by_command(name));
        kept.cloned().collect()
    };
    assert_eq!(shared(&ours, &set(&theirs)), shared(&theirs, &set(&ours)));
}

#[test]
fn what_happens_is_counted() {
    crate::support::against_both(&["--requirepass", "secret"], |server| {
        let mut client = server.connect();
        let mut field = |words: &[&str], name: &str| -> String {
            client.call(words).expect("a reply");
            let info = print::text(&client.call(&["INFO", "everything"]).expect("INFO"));
            let mut values = info.lines().filter_map(|line| line.split_once(':'));
            values
                .find(|(field, _)| *field == name)
                .map(|(_, value)| value.to_owned())
                .unwrap_or_default()
        };
        field(&["AUTH", "wrong"], "");
        assert_eq!(field(&["AUTH", "secret"], "errorstat_WRONGPASS"), "count=1");
        field(&["CONFIG", "RESETSTAT"], "");
        field(&["SET", "k", "v"], "");
        assert_eq!(field(&["GET", "k"], "keyspace_hits"), "1");
        assert_eq!(field(&["GET", "nosuch"], "keyspace_misses"), "1");
        field(&["SET", "k", "v", "PX", "1"], "");
        std::thread::sleep(std::time::Duration::from_millis(400));
        assert_eq!(field(&["GET", "k"], "expired_keys"), "1");
        assert_eq!(field(&["SET", "l", "v"], "db0"), "keys=1,expires=0,avg_ttl=0");
        field(&["CONFIG", "SET", "maxmemory", "1"], "");
        std::thread::sleep(std::time::Duration::from_millis(400));
        let since = field(&["SET", "m", "v"], "total_eviction_exceeded_time");
        assert_ne!(since, "");
        if server.kind == crate::support::Kind::Headcount {
            // Redis starts to count when it refuses the first command, and Headcount when the limit
            // is exceeded.
            assert!(since.parse::<u64>().is_ok_and(|ms| (100..3000).contains(&ms)), "{since}");
        }
        let reads = field(&["PING"], "total_reads_processed").parse::<u64>().expect("a number");
        assert!((10..40).contains(&reads), "{reads}");
    });
}

#[test]
fn a_command_whose_waiting_is_ended_by_an_error_has_failed() {
    crate::support::against_both(&[], |server| {
        let (mut waits, mut client) = (server.connect(), server.connect());
        let id = print::redis_cli(&waits.call(&["CLIENT", "ID"]).expect("an id"));
        let id = id.trim_start_matches("(integer) ").to_owned();
        waits.send(&[&["BLPOP", "list", "0"]]).expect("it is sent");
        let unblock = ["CLIENT", "UNBLOCK", id.as_str(), "ERROR"];
        crate::support::eventually("it is unblocked", || {
            client.call(&unblock).is_ok_and(|reply| print::redis_cli(&reply) == "(integer) 1")
        });
        assert!(print::text(&waits.receive().expect("a reply")).starts_with("UNBLOCKED"));
        let info = print::text(&client.call(&["INFO", "commandstats"]).expect("INFO"));
        let line = info.lines().find(|line| line.starts_with("cmdstat_blpop:")).expect("it ran");
        assert!(line.trim_end().ends_with("rejected_calls=0,failed_calls=1"), "{line}");
    });
}

#[test]
fn a_command_that_fails_after_waiting_has_failed() {
    crate::support::against_both(&[], |server| {
        let (mut waits, mut client) = (server.connect(), server.connect());
        client.call(&["XGROUP", "CREATE", "s", "g", "$", "MKSTREAM"]).expect("a group");
        let read = ["XREADGROUP", "GROUP", "g", "ann", "BLOCK", "0", "STREAMS", "s", ">"];
        waits.send(&[&read]).expect("it is sent");
        let mut info = |section| print::text(&client.call(&["INFO", section]).expect("INFO"));
        crate::support::eventually("it waits", || info("clients").contains("blocked_clients:1"));
        client.call(&["XGROUP", "DESTROY", "s", "g"]).expect("a reply");
        assert!(print::text(&waits.receive().expect("a reply")).starts_with("NOGROUP"));
        let info = print::text(&client.call(&["INFO", "commandstats"]).expect("INFO"));
        let line = info.lines().find(|line| line.starts_with("cmdstat_xreadgroup:"));
        let line = line.expect("it ran");
        assert!(line.trim_end().ends_with("rejected_calls=0,failed_calls=1"), "{line}");
    });
}

#[test]
fn changes_are_counted_by_what_has_changed() {
    crate::support::against_both(&[], |server| {
        let mut client = server.connect();
        let mut changes = |command: &str| -> u64 {
            let words: Vec<&str> = command.split(' ').collect();
            client.call(&words).expect("a reply");
            let changes = server.info("rdb_changes_since_last_save").expect("the field");
            changes.parse().expect("a number")
        };
        let mut last = changes("PING");
        for (command, counts) in [
            ("SETBIT bits 0 0", 1),
            ("SETBIT bits 0 0", 0),
            ("SETBIT bits 0 1", 1),
            ("SETBIT bits 90 0", 1),
            ("BITFIELD bits SET u8 0 128", 0),
            ("BITFIELD bits INCRBY u8 0 1", 1),
            ("SADD set a", 1),
            ("SADD set a", 0),
            ("SREM set b", 0),
            ("SET k v", 1),
            ("SET k v NX", 0),
            ("INCR n", 1),
            ("DEL nosuch", 0),
            ("DEL k", 1),
            ("GET n", 0),
            ("EVAL redis.call('incr','n') 0", 1),
        ] {
            let now = changes(command);
            assert_eq!(now - last, counts, "{command}");
            last = now;
        }
    });
}

#[test]
fn requests_that_ask_limits_for_an_amount_are_counted() {
    let server = Server::headcount(&["--appendonly", "yes", "--linearizable-prefix", "exact:"]);
    let mut client = server.connect();
    let mut ask =
        |request: &str| client.call(&request.split(' ').collect::<Vec<_>>()).expect("a reply");
    for prefix in ["", "exact:"] {
        ask("CONFIG RESETSTAT");
        for (request, allowed, refused) in [
            ("LIMIT @a 1 600", 1, 0),
            ("LIMIT @a 1 600", 1, 1),
            ("LIMIT @a 1 600 BY 0", 1, 1),
            ("LIMIT @a 1 600 BY 0 ID tv", 1, 1),
            ("LIMIT @a 1 600 FORCE", 2, 1),
            ("MLIMIT 2 @b 1 600 1 @c 5 600 1", 3, 1),
            ("MLIMIT 2 @c 5 600 1 @b 1 600 1", 3, 2),
            ("MLIMIT 2 @c 5 600 0 @b 1 600 0", 3, 2),
            ("CL.THROTTLE @d 0 1 600", 4, 2),
            ("CL.THROTTLE @d 0 1 600", 4, 3),
            ("CL.THROTTLE @d 0 1 600 0", 4, 3),
            ("LIMIT @d 1 600", 4, 3),
        ] {
            ask(&request.replace('@', prefix));
            let info = print::text(&ask("INFO stats"));
            let counts: Vec<_> = info.lines().filter(|line| line.contains("_limits_")).collect();
            let expected = [
                format!("headcount_limits_allowed:{allowed}"),
                format!("headcount_limits_refused:{refused}"),
            ];
            assert_eq!(counts, expected, "{request} with the prefix '{prefix}'");
        }
    }
}
