//! The plan of a run. All of it is drawn from a seed in advance, so that steps can be left out when
//! a failing plan is shrunk.

use crate::random::Random;
use headcount_paxos::operation::Operation;

pub type NodeIndex = usize;

/// Parameters that stay constant throughout a run.
#[derive(Clone, Debug)]
pub struct Setting {
    pub voters: usize,
    /// Number of nodes that do not vote at first.
    pub spares: usize,
    pub read: usize,
    pub write: usize,
    pub lease_ms: u64,
    /// Maximum delay of most messages.
    pub delay_ms: u64,
    /// Maximum duration of a disk operation.
    pub disk_ms: u64,
    /// Number of messages in a thousand that are lost.
    pub lost_permille: u32,
    /// Number of messages in a thousand that arrive twice.
    pub doubled_permille: u32,
    /// Size of the log at which a snapshot is taken.
    pub log_bytes_min: u64,
    pub segment_bytes: u64,
    /// Maximum offset of the wall clocks at the start.
    pub skew_ms: u64,
    /// Number of keys in use. The last of all keys is in another range than the others.
    pub keys: usize,
    /// Timeout of the clients.
    pub patience_ms: u64,
    /// Whether at most one clock is wrong at a time, so that keys must live as long as clients
    /// want.
    pub clocks_are_checked: bool,
}

#[derive(Clone, Debug)]
pub enum Do {
    /// Clients send operations to a node. If `stays` is set, the node may not forward them.
    Ask {
        node: NodeIndex,
        stays: bool,
        asked: Vec<Asked>,
    },
    /// An operator asks a node for a membership change.
    MembershipChange {
        node: NodeIndex,
        requested: RequestedMembershipChange,
    },
    Fault(Fault),
}

/// The node that an operator wants to add to or remove from the voters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestedMembershipChange {
    Add(NodeIndex),
    Remove(NodeIndex),
}

/// One operation on one key.
#[derive(Clone, Debug)]
pub struct Asked {
    pub key: usize,
    pub operation: Operation,
    /// Whether the operation has an idempotency token. Then it is retried at other nodes until it
    /// is answered.
    pub has_token: bool,
    /// Time to live that the operation sets, as with EX or EXPIRE.
    pub lives_ms: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// Nothing that `from` sends reaches `to` any more.
    Cut {
        from: NodeIndex,
        to: NodeIndex,
    },
    /// Cuts a node off from all others.
    Isolate {
        node: NodeIndex,
    },
    Heal,
    /// The process ends after a number of further disk operations. If the machine crashes too,
    /// unsynced writes are lost.
    End {
        node: NodeIndex,
        changes: u64,
        with_machine: bool,
        for_ms: u64,
    },
    /// The node that is the proposer for the first key crashes.
    EndOwner {
        for_ms: u64,
    },
    /// The disk fails now and then, or only has room for this many more bytes.
    Disk {
        node: NodeIndex,
        fail_permille: u32,
        room_bytes: Option<usize>,
        for_ms: u64,
    },
    /// The process is paused.
    Pause {
        node: NodeIndex,
        for_ms: u64,
    },
    /// The wall clock jumps.
    Jump {
        node: NodeIndex,
        by_ms: i64,
    },
    /// The process ends and its data directory is lost. Unless `is_early` is set, this only happens
    /// once all nodes know a configuration.
    Wipe {
        node: NodeIndex,
        for_ms: u64,
        is_early: bool,
    },
}

#[derive(Clone, Debug)]
pub struct Step {
    pub at_ms: u64,
    pub what: Do,
}

#[derive(Clone, Debug)]
pub struct Plan {
    pub seed: u64,
    pub setting: Setting,
    pub steps: Vec<Step>,
}

impl Setting {
    pub fn nodes(&self) -> usize {
        self.voters + self.spares
    }
}

impl Plan {
    pub fn show(&self) -> String {
        let steps =
            self.steps.iter().map(|step| format!("{:>6} ms  {:?}\n", step.at_ms, step.what));
        format!("{:?}\n{}", self.setting, steps.collect::<String>())
    }

    pub fn random(&self, stream: u64) -> Random {
        Random::new(self.seed, stream)
    }
}
