//! The long absences of a node, during which the costs of the others have to level off.

use super::cluster::Fault::{Cut, Heal, Kill, Start};
use super::phases::Step::{self, Admit, Apply, Reunite, Split, Withdraw};

/// The time after which the steps of [`Absence::repeated`] begin again.
pub(super) const PERIOD_S: u64 = 4;

/// What happens to the third node. Each step has the second of its phase.
pub struct Absence {
    pub name: &'static str,
    /// Whether the node is in a group of its own, which has no keys.
    pub is_in_other_group: bool,
    pub(super) begin: &'static [(u64, Step)],
    pub(super) repeated: &'static [(u64, Step)],
    pub(super) end: &'static [(u64, Step)],
}

const DOWN: Absence = Absence {
    name: "node down",
    is_in_other_group: false,
    begin: &[(0, Withdraw(2)), (1, Apply(Kill, 2))],
    repeated: &[],
    end: &[(0, Apply(Start, 2)), (0, Admit)],
};

pub const ABSENCES: [Absence; 4] = [
    DOWN,
    Absence {
        name: "other group down",
        is_in_other_group: true,
        end: &[(0, Apply(Start, 2))],
        ..DOWN
    },
    Absence { name: "crash loop", repeated: &[(2, Apply(Start, 2)), (3, Apply(Kill, 2))], ..DOWN },
    Absence {
        name: "partition",
        begin: &[(0, Split(2)), (1, Apply(Cut, 2))],
        end: &[(0, Apply(Heal, 2)), (5, Reunite)],
        ..DOWN
    },
];
