//! The table of all allowances.

use std::fmt;
use std::str::FromStr;

/// The part of the design from which a limit follows.
#[derive(Clone, Copy, Debug)]
pub enum Cause {
    /// Nodes answer without coordination, and can lose their data.
    Inherent,
    Deadlines,
    /// Nodes write and collect garbage before they have met.
    Joining,
    /// A node that has missed batches compares its keys one by one.
    CatchUp,
    /// Nodes collect garbage without an absent member.
    Absence,
    /// A node was removed, or runs on an old copy of its disk.
    Removal,
    Bits,
    Streams,
    /// The oracle does not know the one right result.
    Oracle,
}

/// How often an allowance may be needed. One use is one key, unless the row names another unit.
#[derive(Clone, Copy, Debug)]
pub struct Budget {
    /// The most uses in a run without faults. Zero means that the allowance needs a fault.
    pub without_faults: usize,
    /// The most uses in any other run.
    pub with_faults: usize,
    /// Number of runs in a thousand, of any one test, that may need the allowance. For
    /// [`Allowance::Open`] it is the mean number of writes in a thousand.
    pub permille: usize,
}

pub struct Row {
    /// What a user would see.
    pub symptom: &'static str,
    pub cause: Cause,
    /// The section below `docs/` that documents the limit.
    pub page: &'static str,
    pub budget: Budget,
}

macro_rules! allowances {
    ($($(#[doc = $symptom:literal])+ $name:ident: $cause:ident, $page:expr, $budget:expr;)*) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Allowance {
            $($(#[doc = $symptom])+ $name,)*
        }

        impl Allowance {
            pub const ALL: &[Allowance] = &[$(Allowance::$name),*];

            pub fn row(self) -> Row {
                let (symptom, cause, page, [without_faults, with_faults, permille]) = match self {
                    $(Allowance::$name => (concat!($($symptom),+), Cause::$cause, $page, $budget),)*
                };
                let budget = Budget { without_faults, with_faults, permille };
                Row { symptom: symptom.trim(), cause, page, budget }
            }
        }
    };
}

const BITMAPS: &str = "reference/merge-rules.md#bitmaps-and-hyperloglogs";
const DEADLINES: &str = "reference/merge-rules.md#deadlines-and-removals";
const FAILURES: &str = "concepts/guarantees.md#under-each-fault";
const RETRIES: &str = "reference/once.md#retries-on-another-node";
const SEVERAL_KEYS: &str = "concepts/guarantees.md#writes-to-several-keys";
const UNKNOWN: &str = "design/oracle.md#what-the-oracle-does-not-know";

// The numbers are the fields of `Budget`: without faults, with faults, per mille. Allowances that
// need no fault come first, because of two that explain a result the earlier one is counted.
allowances! {
    /// An element is gone that one server would have kept, because commands have raced a deadline.
    MaybeExpired: Oracle, UNKNOWN, [3, 3, 100];
    /// A count of ONCE is gone after a later DEL, which may or may not have seen it.
    MaybeDeleted: Oracle, UNKNOWN, [1, 1, 580];
    /// A deletion spares what was written before the nodes had met.
    WrittenAlone: Joining, DEADLINES, [3, 5, 15];
    /// Of bits written before their nodes had met, an earlier or a deleted one remains.
    UnmetBits: Bits, BITMAPS, [2, 3, 30];
    /// A DEL or SET removes a bit or register that its node had not received.
    ImpliedRemoval: Bits, BITMAPS, [3, 3, 60];
    /// A node that catches up shows half of a command on two keys (once in a run).
    HalfInCatchUp: CatchUp, SEVERAL_KEYS, [1, 1, 120];
    /// A node shows half of such a command after a join or restart (once in a run).
    HalfAfterStart: CatchUp, SEVERAL_KEYS, [1, 1, 15];
    /// ONCE answers a retry although the node lacks what the command wrote (once in a run).
    RecordWithoutWrite: CatchUp, RETRIES, [1, 1, 10];

    /// The last writes of a node are lost with its data.
    LostWrites: Inherent, FAILURES, [0, 16, 370];
    /// Writes are lost, even confirmed ones, after all nodes of a group have lost data.
    LostGroup: Inherent, "operate/recovery.md#a-group-is-lost", [0, 16, 50];
    /// After a crash, the sums of a counter are not what clients have added (for each episode).
    LostSums: Inherent, FAILURES, [0, 3, 300];
    /// A peak that the recorder had noted is lost in a crash (for each episode).
    LostPeaks: Inherent, FAILURES, [0, 3, 30];
    /// A join or leave is announced twice (for each episode).
    RepeatedEvent: Inherent, "concepts/events.md#what-is-promised", [0, 3, 450];
    /// After a clock has jumped, a write is stamped ahead of all clocks (once in a run).
    StampAhead: Inherent, "concepts/guarantees.md#a-clock-is-wrong", [0, 1, 50];
    /// An element ends with a key whose deadline had passed, but had not reached its writer.
    MissedDeadline: Deadlines, DEADLINES, [1, 3, 60];
    /// A write is lost or late although a later one of its node has arrived.
    SkippedBatch: CatchUp, SEVERAL_KEYS, [0, 16, 10];
    /// A node's last writes have survived only in some keys (once in a run) or members.
    PartialBatch: CatchUp, SEVERAL_KEYS, [0, 1, 15];
    /// ONCE counts twice or never, because only its count or its record has survived.
    CountWithoutRecord: CatchUp, RETRIES, [0, 1, 10];
    /// A value that was written and deleted on one side hides no earlier one of the other side.
    EndedOnOneSide: Absence, "reference/merge-rules.md#after-a-long-absence", [0, 2, 5];
    /// XREAD repeats or misses an entry after a restart or move (for each reader).
    LostOrder: Streams, "reference/streams.md#reading", [0, 4, 220];
    /// A consumer group skips an entry whose trimming was lost.
    LostTrim: Streams, FAILURES, [0, 1, 10];
    /// A node that may have the only copy of its keys stays out until emptied (once in a run).
    StaysOut: Removal, "operate/nodes.md#a-node-that-stays-out", [0, 1, 50];

    /// An acknowledged write could be missing or late unnoticed (for each write).
    Open: Oracle, UNKNOWN, [30, 180, 100];
    /// A key would pass with any of over a thousand combinations of unknown outcomes.
    ManyOutcomes: Oracle, UNKNOWN, [2, 12, 220];
}

impl fmt::Display for Allowance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Row { symptom, page, .. } = self.row();
        write!(f, "{self:?}. {symptom} See docs/{page}")
    }
}

impl FromStr for Allowance {
    type Err = String;

    fn from_str(name: &str) -> Result<Allowance, String> {
        let found = Allowance::ALL.iter().find(|it| format!("{it:?}") == name);
        found.copied().ok_or_else(|| format!("there is no allowance {name}"))
    }
}
