//! A retry with ONCE never gets a reply that no majority has confirmed.

use std::process::Stdio;

use tempfile::NamedTempFile;

use super::{pool, start};
use crate::forwarding::{await_online, call, pipeline, send};
use crate::nodes::Cluster;
use crate::proxy::Way;
use crate::support::eventually;
use crate::tools::backups::run;

/// Takes a lock, an id, a job and a job whose reply is large.
fn decisions(who: &str, lock: &str) -> Vec<String> {
    let commands = [&format!("SET {lock} {who} NX"), "INCR id", "LPOP jobs", "LPOP large"];
    (0..).zip(commands).map(|(at, command)| format!("ONCE {who}{at} {command}")).collect()
}

fn texts(commands: &[String]) -> Vec<&str> {
    commands.iter().map(String::as_str).collect()
}

#[test]
fn no_two_clients_are_told_the_same_lock_id_or_job() {
    let flags = ["--primary-prefix", "*", "--cluster-node-timeout", "2000", "--appendonly", "yes"];
    let mut cluster = start(3, &flags);
    let [ann, bob, _] = &mut pool(&cluster);
    let large = ["a", "b", "c", "d"].map(|it| it.repeat(300)).join(" ");
    pipeline(bob, &["RPUSH jobs a b c d", &format!("RPUSH large {large}")]);
    let [early, of_ann, of_bob] =
        [("eve", "other"), ("ann", "lock"), ("bob", "lock")].map(|it| decisions(it.0, it.1));
    let confirmed = pipeline(ann, &texts(&early));
    cluster.between(&[0], &[1, 2], Way::Silent);
    send(ann, &texts(&of_ann));
    eventually("another node is the primary", || {
        [1, 2].iter().any(|node| cluster.server(*node).info("is_primary").as_deref() == Some("1"))
    });
    let granted = pipeline(bob, &texts(&of_bob));
    assert_eq!(granted[..3], ["OK", "(integer) 2", "\"b\""]);
    await_online(cluster.heal());
    let retry_on = |cluster: &Cluster, when: &str| {
        cluster.converge();
        let client = &mut cluster.server(2).connect();
        assert_eq!(pipeline(client, &texts(&early)), confirmed, "{when}");
        assert_eq!(pipeline(client, &texts(&of_bob)), granted, "{when}");
        for (retried, granted) in pipeline(client, &texts(&of_ann)).iter().zip(&granted) {
            assert_ne!(retried, granted, "{when}");
        }
        assert_eq!(call(client, "GET lock"), "\"bob\"");
    };
    retry_on(&cluster, "after the cut");
    (0..3).for_each(|node| cluster.restart(node));
    retry_on(&cluster, "under a later primary");

    let backup = NamedTempFile::new().expect("a file");
    let file = || backup.reopen().expect("a file").into();
    run(cluster.server(0), "dump", Stdio::null(), file());
    drop(cluster);
    // The new nodes have the old ids, and a primary that has seen none of their decisions.
    let mut restored = start(3, &flags);
    (0..3).for_each(|node| restored.restart(node));
    run(restored.server(0), "restore", file(), Stdio::piped());
    retry_on(&restored, "after a restore");
}
