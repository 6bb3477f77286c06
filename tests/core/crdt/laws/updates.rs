//! Strings that are set, updated (SET with XX) and deleted.

use crate::crdt::laws::cluster::{Subject, schedules};
use crate::crdt::laws::lattices::{check, picks};
use headcount_base::Stamp;
use headcount_crdt::{Deadline, Key, Tombstones, Write};
use proptest::prelude::*;

#[derive(Clone, Debug, Default, PartialEq)]
struct Session(Key);

#[derive(Clone, Debug)]
enum Op {
    Set(u8),
    Update(u8),
    Delete,
}

impl Subject for Session {
    type Op = Op;
    type World = ();

    fn ops() -> BoxedStrategy<Op> {
        prop_oneof![1 => any::<u8>().prop_map(Op::Set), 3 => any::<u8>().prop_map(Op::Update), 1 => Just(Op::Delete)].boxed()
    }

    fn apply(&mut self, op: &Op, write: &Write, _: usize, (): &mut ()) {
        match op {
            Op::Set(value) => self.0.set_string(write, &[*value], Deadline::Clear),
            Op::Update(_) if self.0.kind(write.now_ms).is_none() => {}
            Op::Update(value) => self.0.update_string(write, &[*value], Deadline::Keep),
            Op::Delete => self.0.delete(write),
        }
    }

    fn merge(&mut self, other: &Self) {
        self.0.merge(&other.0, Tombstones::KEEP);
    }

    fn max_stamp(&self) -> Stamp {
        self.0.max_stamp()
    }
}

proptest! {
    #[test]
    fn updated_strings_obey_the_laws(steps in schedules::<Session>(40), picks in picks()) {
        check::<Session>(&steps, &picks)?;
    }
}
