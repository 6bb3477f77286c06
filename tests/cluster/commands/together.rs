//! Other nodes see everything that one command or transaction writes to several keys, or nothing of
//! it.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use crate::clients::ask;
use crate::nodes::Cluster;
use crate::proxy::Way;
use crate::support::{eventually, patience};

/// For how long clients write and read at least.
const SPAN: Duration = Duration::from_secs(2);
const KEYS: &str = "a b c d e f";
const MGET: &str = "return redis.call('MGET', unpack(KEYS))";

/// Node 0 writes one number to all keys again and again, until the numbers that another node shows
/// have changed at least `changes` times.
fn read_while_written(cluster: &Cluster, node: usize, changes: usize) {
    let is_over = AtomicBool::new(false);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            let mut client = cluster.connect(0);
            for number in 1.. {
                let pairs = KEYS.split(' ').map(|key| format!(" {key} {number}"));
                ask::<()>(&mut client, &format!("MSET{}", pairs.collect::<String>()));
                if is_over.load(Ordering::Relaxed) {
                    break;
                }
            }
        });
        let (mut client, begun) = (cluster.connect(node), Instant::now());
        let (mut seen, mut half) = (Vec::new(), None);
        while half.is_none()
            && begun.elapsed() < if seen.len() > changes { SPAN } else { patience() }
        {
            let by_mget: Vec<Option<u64>> = ask(&mut client, &format!("MGET {KEYS}"));
            let mut script = redis::cmd("EVAL");
            script.arg(MGET).arg(6).arg(KEYS.split(' ').collect::<Vec<_>>());
            let by_script: Vec<Option<u64>> = script.query(&mut client).expect("numbers");
            seen.extend([by_mget[0], by_script[0]]);
            seen.dedup();
            let is_half = |numbers: &Vec<Option<u64>>| numbers.iter().any(|it| *it != numbers[0]);
            half = [by_mget, by_script].into_iter().find(is_half);
        }
        is_over.store(true, Ordering::Relaxed);
        assert_eq!(half, None, "node {node} shows half of an MSET");
        assert!(seen.len() > changes, "node {node} has shown only {seen:?}");
    });
}

#[test]
fn nobody_sees_half_of_a_command() {
    let cluster = Cluster::start(2);
    read_while_written(&cluster, 1, 10);
}

/// Node 1 gets the writes only from node 2, by anti-entropy rounds.
#[test]
fn nobody_is_told_half_of_a_command_by_a_third_node() {
    let cluster = Cluster::with(3, &["--cluster-sync-interval", "1"]);
    cluster.between(&[0], &[1], Way::Reset);
    read_while_written(&cluster, 1, 1);
}

/// Node 0 adds one to keys of all types in each transaction. Node 2 writes to one of them, and so
/// sends its state to node 1, which node 0 cannot reach.
#[test]
fn a_third_node_that_writes_to_one_key_forwards_the_others() {
    const BY_OTHERS: i64 = 1_000_000;
    let cluster = Cluster::start(3);
    let [mut writer, mut reader, mut other] = [0, 1, 2].map(|node| cluster.connect(node));
    let add_one = |writer: &mut redis::Connection, number: i64| {
        let mut add = redis::pipe();
        add.atomic().cmd("INCR").arg("count").cmd("SADD").arg("set").arg(number);
        add.cmd("HINCRBY").arg("hash").arg("field").arg(1);
        add.cmd("ZINCRBY").arg("scores").arg(1).arg("member");
        add.cmd("RPUSH").arg("list").arg(number).cmd("SETBIT").arg("bits").arg(number).arg(1);
        add.query::<redis::Value>(writer).expect("a transaction");
    };
    let look = |reader: &mut redis::Connection| -> [i64; 6] {
        let mut look = redis::pipe();
        look.atomic().cmd("GET").arg("count").cmd("SCARD").arg("set");
        look.cmd("HGET").arg("hash").arg("field").cmd("ZSCORE").arg("scores").arg("member");
        look.cmd("LLEN").arg("list").cmd("BITCOUNT").arg("bits");
        let shown: Vec<Option<i64>> = look.query(reader).expect("numbers");
        std::array::from_fn(|at| shown[at].unwrap_or(0))
    };
    // So many members are not sent as a whole.
    (1..=300).for_each(|number| add_one(&mut writer, number));
    eventually("node 1 has everything", || look(&mut reader) == [300; 6]);
    cluster.between(&[0], &[1], Way::Reset);
    let mut forwarded = 0;
    for number in 301..=400 {
        add_one(&mut writer, number);
        ask::<i64>(&mut other, &format!("INCRBY count {BY_OTHERS}"));
        let [count, others @ ..] = look(&mut reader);
        assert_eq!([count % BY_OTHERS; 5], others, "after {number}, the count is {count}");
        forwarded += i64::from(count % BY_OTHERS > 300);
    }
    assert!(forwarded > 0, "node 1 hears nothing of the writes of node 0");
}
