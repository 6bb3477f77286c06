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

#[test]
fn commands_on_a_key_that_has_not_arrived_apply_in_their_order() {
    let cluster = Cluster::start(2);
    cluster.wait_for_links();
    cluster.converge();
    cluster.between(&[0], &[1], Way::Reset);
    let [near, far] = &mut [0, 1].map(|node| cluster.connect(node));
    tell(near, &["INCR gt", "INCR nx", "INCR persist"]);
    tell(far, &["EXPIREAT gt 4000000000 NX", "EXPIREAT gt 4100000000 GT"]);
    tell(far, &["EXPIREAT nx 4100000000", "EXPIREAT nx 4000000000 NX"]);
    // A batch with the first of these alone would give the key a deadline.
    tell(far, &["MULTI", "EXPIREAT persist 4000000000", "PERSIST persist", "EXEC"]);
    cluster.heal().converge();
    let deadlines =
        ["gt", "nx", "persist"].map(|key| ask::<i64>(near, &format!("EXPIRETIME {key}")));
    assert_eq!(deadlines, [4_100_000_000, 4_100_000_000, -1]);
}

#[test]
fn members_get_the_deadlines_that_have_overtaken_them() {
    let cluster = Cluster::start(2);
    cluster.wait_for_links();
    cluster.converge();
    cluster.between(&[0], &[1], Way::Reset);
    let [near, far] = &mut [0, 1].map(|node| cluster.connect(node));
    tell(near, &["HINCRBY hash ann 1", "SADD set ann", "ZINCRBY board 1 ann", "HSET xx ann 1"]);
    tell(far, &["HEXPIRE hash 3600 NX FIELDS 1 ann", "SEXPIRE set 3600 MEMBERS 1 ann"]);
    tell(far, &["EXPIREMEMBER board ann 3600", "HEXPIRE xx 3600 XX FIELDS 1 ann"]);
    assert_eq!(ask::<i64>(far, "DBSIZE"), 0);
    cluster.heal().converge();
    let expires = |key| ask::<i64>(near, &format!("TTL {key} ann")) > 0;
    assert_eq!(["hash", "set", "board", "xx"].map(expires), [true, true, true, false]);
}
