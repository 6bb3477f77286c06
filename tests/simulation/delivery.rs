//! A count that is repeated with ONCE counts once, an entry that is repeated with IDMP is there
//! once, and each reader and consumer group of a stream gets each entry once.

use crate::simulator::profiles::{DELIVERY, DELIVERY_AND_AWAY, DELIVERY_AND_MOVES};
use crate::simulator::runner::explore;

#[test]
fn once_under_all_faults() {
    explore("once_under_all", &DELIVERY);
}

#[test]
fn once_while_nodes_are_removed() {
    explore("once_while_nodes", &DELIVERY_AND_AWAY);
}

#[test]
fn once_while_keys_move() {
    explore("once_while_keys", &DELIVERY_AND_MOVES);
}
