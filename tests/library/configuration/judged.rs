//! Values that are refused because Headcount cannot honour them, that have no effect, or that need
//! another directive.

use super::{parse, set_error, value};
use headcount_config::Config;

#[test]
fn what_asks_for_a_replica_is_refused() {
    let apply = |words: &[&str]| {
        let mut config = Config::default();
        config.apply("replicaof", words).map(|()| config)
    };
    let refusal = |words: &[&str]| apply(words).expect_err("it is wrong").to_string();
    assert_eq!(refusal(&["10.0.0.1", "abc"]), "Invalid master port");
    assert_eq!(refusal(&["--10.0.0.1"]), "wrong number of arguments");
    let mut config = apply(&["10.0.0.1", "6379"]).expect("it is right");
    let refusal = config.check().expect_err("there are no replicas");
    assert!(refusal.reason.starts_with("there are no replicas"), "{refusal}");
    assert_eq!(config.apply("slaveof", &["No", "One"]), Ok(()));
    assert_eq!(config, Config::default());
}

#[test]
fn what_cannot_be_honoured_is_refused_with_the_reason() {
    for (name, given, reason) in [
        ("min-slaves-to-write", "1", "every node counts at all times"),
        ("rdma-port", "6380", "RDMA is not supported"),
        ("import-mode", "YES", "keys always expire"),
        ("aof-load-truncated", "no", "a log whose last record was cut off"),
        ("tls-auto-reload-interval", "60", "certificates are read again only by CONFIG SET"),
    ] {
        let error = set_error(&Config::default(), &[(name, given)]);
        assert!(error.contains(reason), "{error}");
        let config = parse(format!("{name} {given}").as_bytes());
        let refusal = config.check().expect_err(name);
        assert!(refusal.reason.starts_with(reason), "{refusal}");
    }
    let config = parse(b"import-mode yes\nimport-mode no");
    assert_eq!((config.check(), config), (Ok(()), Config::default()));
}

#[test]
fn what_asks_for_safety_is_refused_where_it_would_give_none() {
    let (cluster, with_tls) = ("cluster-port 1", "cluster-port 1\ntls-cluster yes");
    let all_local = "cluster-port 1\nlocal-prefix *\nsingle-server-view no";
    let optional = "cluster-port 1\ntls-cluster optional";
    for (name, given, refused_with, accepted_with) in [
        ("appendfsync", "always", "appendonly no", "appendonly yes"),
        ("tls-auth-clients-user", "CN", "tls-auth-clients no", "tls-auth-clients optional"),
        ("tls-replication", "yes", optional, with_tls),
        ("tls-replication", "YES", cluster, ""),
        ("tls-expected-peer-name", "db.example.org", optional, with_tls),
        ("cluster-bus-port-protected-mode", "yes", cluster, "cluster-port 1\ncluster-secret a"),
        ("cluster-replica-no-failover", "yes", cluster, all_local),
        ("propagation-error-behavior", "panic", cluster, ""),
        ("replica-serve-stale-data", "no", cluster, ""),
        ("shutdown-on-sigterm", "safe", cluster, ""),
    ] {
        let with = |others: &str| parse(format!("{others}\n{name} {given}").as_bytes());
        assert_eq!(with(refused_with).check().map_err(|it| it.directive), Err(name));
        assert_eq!(with(accepted_with).check(), Ok(()), "{name}");
        let error = set_error(&parse(refused_with.as_bytes()), &[(name, given)]);
        assert!(error.contains(&format!("'{name}') - {name} ")), "{error}");
    }
    let error = set_error(&parse(b"appendfsync always"), &[("appendonly", "no")]);
    assert!(error.contains("appendfsync always needs appendonly yes"), "{error}");
    let marked = parse(b"socket-mark-id 7").check();
    assert_eq!(marked.map_err(|it| it.directive), Err("socket-mark-id"));
}

#[test]
fn values_without_effect_are_shown_as_redis_shows_them() {
    for (line, name, shown) in [
        ("auto-aof-rewrite-min-size 64mb", "auto-aof-rewrite-min-size", "67108864"),
        ("repl-backlog-size 1GB", "repl-backlog-size", "1073741824"),
        ("slave-read-only NO", "replica-read-only", "no"),
        ("replica-priority 7", "slave-priority", "7"),
        ("masterauth \"a b\"", "primaryauth", "a b"),
        ("server_cpulist 0-3", "server-cpulist", "0-3"),
    ] {
        assert_eq!(value(&parse(line.as_bytes()), name), shown, "{line}");
    }
}

#[test]
fn directives_without_their_counterpart_are_noticed() {
    let refusal = parse(b"cluster-peer 127.0.0.1:9212").check().expect_err("it would be alone");
    assert_eq!(refusal.directive, "cluster-peer");
    assert!(refusal.reason.contains("cluster-port"), "{refusal}");
    assert_eq!(parse(b"cluster-peer a:1\ncluster-port 2").warnings(), [""; 0]);
    for (text, warning) in [
        ("cluster-secret x", "cluster-secret has no effect without cluster-port"),
        ("unixsocketperm 700", "unixsocketperm has no effect without unixsocket"),
        ("notify-keyspace-events x", "notify-keyspace-events publishes nothing without K or E"),
        (
            "maxmemory-clients 5%",
            "maxmemory-clients has no effect: it is a percentage of maxmemory, which is not set",
        ),
        ("notify-keyspace-events KEAaocS", "notify-keyspace-events publishes nothing for ocS"),
        ("maxmemory-policy allkeys-lrm", "maxmemory-policy allkeys-lrm evicts as allkeys-lru"),
        ("maxmemory-policy volatile-lrm", "maxmemory-policy volatile-lrm evicts as volatile-lru"),
        ("shutdown-on-sigterm safe failover", "shutdown-on-sigterm: safe and failover have no"),
        ("cluster-port 1\ncluster-secret \"x\\n\"", "cluster-secret begins or ends with a blank"),
        ("json.max-path-limit 9", "json.max-path-limit has no effect"),
        ("loadmodule a.so b", "loadmodule a.so b: modules cannot be loaded"),
        ("search-timeout 500", "search-timeout has no effect: it is a setting of a Redis module"),
    ] {
        let config = parse(text.as_bytes());
        let warnings = config.warnings();
        assert!(warnings.len() == 1 && warnings[0].starts_with(warning), "{warnings:?}");
        assert_eq!(config.check(), Ok(()));
    }
}
