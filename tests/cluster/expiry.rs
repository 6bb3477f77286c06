//! Races that need encodings which all members have to know.

use crate::clients::{ask, tell, try_ask};
use crate::nodes::Cluster;
use crate::proxy::Way;
use crate::support::eventually;

#[test]
fn races_end_well_on_a_node_that_has_restarted_while_it_is_cut_off() {
    let mut cluster = Cluster::with(3, &["--appendonly", "yes", "--appendfsync", "always"]);
    cluster.wait_for_links();
    tell(&mut cluster.connect(0), &["SET session ann EX 3600", "ZADD best 100 ann"]);
    cluster.converge();
    cluster.between(&[0, 2], &[1], Way::Reset);
    cluster.restart_unconnected(1);
    let mut clients = [0, 1].map(|node| cluster.connect(node));
    eventually("the node serves", || try_ask(&mut clients[1], "EXISTS best") == Ok(1));
    tell(&mut clients[0], &["INCR rate", "DEL session", "ZADD best GT 900 ann"]);
    tell(&mut clients[1], &["EXPIRE rate 3600", "SET session bob XX", "ZADD best GT 200 ann"]);
    cluster.heal().converge();
    for client in &mut clients {
        assert!(ask::<i64>(client, "TTL rate") > 0);
        assert_eq!(ask::<i64>(client, "EXISTS session"), 0);
        assert_eq!(ask::<i64>(client, "ZSCORE best ann"), 900);
    }
}
