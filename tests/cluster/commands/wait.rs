//! WAIT returns how many peers have the writes of this connection.

use std::time::{Duration, Instant};

use crate::clients::{ask, tell};
use crate::nodes::Cluster;
use crate::proxy::Way;

#[test]
fn wait_counts_who_has_confirmed_and_no_others() {
    let cluster = Cluster::start(3);
    let mut client = cluster.connect(0);
    for number in 1..=50 {
        tell(&mut client, &["INCR views"]);
        assert_eq!(ask::<i64>(&mut client, "WAIT 2 0"), 2);
        for node in [1, 2] {
            assert_eq!(ask::<i64>(&mut cluster.connect(node), "GET views"), number);
        }
    }
    for way in [Way::Silent, Way::Reset] {
        cluster.between(&[2], &[0, 1], way);
        tell(&mut client, &["INCR views"]);
        assert_eq!(ask::<i64>(&mut client, "WAIT 1 0"), 1, "{way:?}");
        let begun = Instant::now();
        assert_eq!(ask::<i64>(&mut client, "WAIT 2 300"), 1, "{way:?}");
        assert!(begun.elapsed() >= Duration::from_millis(300), "{way:?}");
        cluster.between(&[1], &[0], way);
        tell(&mut client, &["INCR views"]);
        assert_eq!(ask::<i64>(&mut client, "WAIT 1 300"), 0, "{way:?}: all are away");
        cluster.heal();
        assert_eq!(ask::<i64>(&mut client, "WAIT 2 0"), 2, "{way:?}: they are back");
    }
}

#[test]
fn replies_around_wait_keep_their_order_and_do_not_wait_for_absent_peers() {
    let cluster = Cluster::start(3);
    let mut client = cluster.connect(0);
    let mut pipeline = redis::pipe();
    for _ in 0..3 {
        pipeline.incr("views", 10).cmd("WAIT").arg(2).arg(0);
    }
    let replies: Vec<i64> = pipeline.get("views").query(&mut client).expect("replies");
    assert_eq!(replies, [10, 2, 20, 2, 30, 2, 30]);

    // There is no third peer, so this WAIT never ends.
    let endless = redis::pipe().incr("views", 10).cmd("WAIT").arg(3).arg(0).get_packed_pipeline();
    client.send_packed_command(&endless).expect("a connection");
    assert_eq!(client.recv_response().expect("a reply"), redis::Value::Int(40));
}
