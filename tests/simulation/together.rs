//! The effects of a command on several keys arrive together, and no client sees only a part of
//! them. The simulator checks this after every frame.

use crate::simulator::plan::{Action, Command, Fault};
use crate::simulator::profiles::PAIRS;
use crate::simulator::runner::{explore, replay};

#[test]
fn nobody_sees_half_of_a_command() {
    explore("together", &PAIRS);
}

/// An increment by 0 opens a new counter cell, and a node gets the deletion only in a round.
#[test]
fn a_deleted_count_does_not_come_back_after_an_increment_by_zero() {
    let steps = [
        (226, Action::Command(2, Command::CountPair)),
        (456, Action::Fault(Fault::Loss { permille: 291 })),
        (536, Action::Command(1, Command::CountFloat { key_id: 4, down: false })),
        (826, Action::Command(2, Command::SetPair { number: 526 })),
        (923, Action::Command(2, Command::TouchPair { key_id: 22 })),
        (981, Action::Command(0, Command::CountPair)),
        (1_044, Action::Command(2, Command::DeletePair)),
    ];
    replay(&PAIRS, 3_000_912, &steps);
}
