//! A count that is repeated with ONCE counts once, an entry that is repeated with IDMP is there
//! once, and each reader and consumer group of a stream gets each entry once.

use crate::simulator::plan::{Action, Command, Fault};
use crate::simulator::profiles::{DELIVERY, DELIVERY_AND_AWAY, DELIVERY_AND_MOVES};
use crate::simulator::runner::{explore, replay};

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

/// A node hears of the highest id by a trim, and gets the entry with that id after a lower one.
#[test]
fn a_reader_gets_an_entry_whose_id_was_known_before() {
    let steps = [
        (328, Action::Fault(Fault::Cut { from: 2, to: 0 })),
        (418, Action::Command(2, Command::Delivery { dice: 1_069_869_563_097_480_406 })),
        (420, Action::Command(2, Command::Delivery { dice: 4_282_400_545_225_935_389 })),
        (559, Action::Command(2, Command::Delivery { dice: 13_823_240_364_430_858_475 })),
        (566, Action::Fault(Fault::Heal)),
        (583, Action::Command(1, Command::Delivery { dice: 17_336_477_150_170_111_228 })),
        (636, Action::Command(0, Command::Delivery { dice: 6_029_707_071_663_205_429 })),
    ];
    replay(&DELIVERY_AND_AWAY, 6_000_032, &steps);
}
