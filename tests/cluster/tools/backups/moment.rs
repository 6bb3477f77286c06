//! A backup shows one moment of each group, while all nodes take writes.

use super::*;
use crate::clients::{connect, tell};
use std::path::Path;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicUsize};

/// The number of counters, and of pairs of accounts.
const KEYS: usize = 16;

fn event(node: usize, number: usize) -> String {
    format!("ONCE {node}:{number} INCR usage:{}", number % KEYS)
}

/// Counts events and moves amounts between two accounts until `is_over`. Returns the events.
fn write(
    cluster: &Cluster,
    node: usize,
    written: &AtomicUsize,
    is_over: &AtomicBool,
) -> Vec<String> {
    let mut client = cluster.connect(node);
    let numbers = (0..).take_while(|_| !is_over.load(Relaxed));
    let events = numbers.map(|number| {
        let (pair, event) = (number % KEYS, event(node, number));
        let (from, to) = (format!("DECR {{{pair}}}from"), format!("INCR {{{pair}}}to"));
        tell(&mut client, &[&event, "MULTI", &from, &to, "EXEC"]);
        written.fetch_add(1, Relaxed);
        event
    });
    events.collect()
}

fn dump_under_load(cluster: &Cluster, nodes: usize, path: &Path) -> Vec<String> {
    let (written, is_over) = (&AtomicUsize::new(0), &AtomicBool::new(false));
    std::thread::scope(|scope| {
        let writers =
            (0..nodes).map(|node| scope.spawn(move || write(cluster, node, written, is_over)));
        let writers: Vec<_> = writers.collect();
        eventually("clients write", || written.load(Relaxed) > 100);
        let out = File::create(path).expect("a file");
        let dumped = try_run(cluster.server(0), &["dump"], Stdio::null(), out.into());
        is_over.store(true, Relaxed);
        assert!(dumped.status.success(), "{dumped:?}");
        writers.into_iter().flat_map(|writer| writer.join().expect("no panic")).collect()
    })
}

fn check_backup(cluster: &Cluster, nodes: usize) {
    let pairs: String = (0..3_000).map(|key| format!(" {{other}}{key} 1")).collect();
    tell(&mut cluster.connect(0), &[&format!("MSET{pairs}")]);
    let backup = tempfile::NamedTempFile::new().expect("a file");
    let events = dump_under_load(cluster, nodes, backup.path());
    let target = Server::headcount(&["--appendonly", "yes"]);
    let client = &mut connect(&target);
    run(&target, "restore", backup.reopen().expect("a file").into(), Stdio::piped());
    for pair in 0..KEYS {
        let amounts: Vec<Option<i64>> = ask(client, &format!("MGET {{{pair}}}from {{{pair}}}to"));
        assert_eq!(amounts.iter().flatten().sum::<i64>(), 0, "{amounts:?}");
    }
    events.iter().for_each(|event| tell(client, &[event]));
    let counts = (0..KEYS).map(|key| ask::<usize>(client, &format!("GET usage:{key}")));
    assert_eq!(counts.sum::<usize>(), events.len());
}

#[test]
fn transactions_are_whole_and_a_replay_counts_exactly() {
    check_backup(&Cluster::start(3), 3);
}

#[test]
fn no_group_adds_the_later_tokens_of_another() {
    check_backup(&divided(), 2);
}
