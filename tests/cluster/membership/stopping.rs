//! A node that keeps nothing on disk sends its last writes before it stops.

use std::time::Duration;

use headcount_testkit::random::Random;
use rustix::process::Signal;

use crate::clients::ask;
use crate::nodes::Cluster;
use crate::proxy::Way;
use crate::support::eventually;

/// The value takes 13 seconds to send, and a node that sees no progress waits for 10.
#[test]
fn a_large_value_arrives_over_a_slow_link_that_breaks_meanwhile() {
    const SLOW: Way = Way::Throttled { bytes_per_s: 500_000, delay: Duration::ZERO };
    let cluster = Cluster::with(2, &["--appendonly", "no", "--save", ""]);
    cluster.converge();
    cluster.between(&[0], &[1], SLOW);
    let mut random = Random::new(1, 1);
    let value: Vec<u8> = (0..812_500).flat_map(|_| random.next().to_le_bytes()).collect();
    cluster.server(0).connect().call(&[&b"SET"[..], b"report", &value]).expect("a reply");
    cluster.server(0).send_signal(Signal::TERM);
    let sent = cluster.network.bytes();
    eventually("a part is sent", || cluster.network.bytes() > sent + 1_000_000);
    cluster.between(&[0], &[1], Way::Reset);
    eventually("the link is down", || cluster.peer(1, 0).contains("link=down"));
    cluster.between(&[0], &[1], SLOW);
    eventually("the node stops", || cluster.server(0).has_ended());
    let length = ask::<usize>(&mut cluster.connect(1), "STRLEN report");
    assert_eq!(length, value.len(), "{}", cluster.log(0));
}
