//! A simulation run as data: which commands and faults happen at which virtual time. A plan is
//! generated from a seed, and shrunk when its run fails.

use super::keys::KeyId;
use headcount_crdt::Deadline;
use std::fmt;

/// Index of a node among the nodes of the run.
pub type NodeIndex = usize;

/// Everything that determines a run: two runs of one plan are identical.
#[derive(Clone, Debug)]
pub struct Plan {
    pub seed: u64,
    pub setting: Setting,
    pub steps: Vec<Step>,
}

/// Parameters that stay constant throughout a run.
#[derive(Clone, Debug)]
pub struct Setting {
    /// Number of nodes in the cluster at the start. Others may join later.
    pub nodes: usize,
    /// The group of each node, as an index into `GROUPS`.
    pub groups: Vec<usize>,
    /// The region of each node; empty if the nodes have none.
    pub regions: Vec<u64>,
    /// What the network takes between two regions beyond its usual delay.
    pub far_ms: u64,
    /// Offset of each node's wall clock from virtual time, in milliseconds.
    pub skew_ms: Vec<i64>,
    /// Virtual time at which each node starts. With different times, nodes do their periodic work,
    /// such as collecting tombstones, at different moments.
    pub start_ms: Vec<u64>,
    /// Shortest and longest delay of the network.
    pub delay_ms: (u64, u64),
    /// Number of bytes that a connection buffers before its sender has to wait.
    pub buffer_bytes: usize,
    /// Whether nodes have a disk. Nodes with a disk confirm only what is durable.
    pub durable: bool,
    /// Whether a node with a disk usually starts without a log and relies on snapshots alone.
    pub snapshots_only: bool,
    /// Whether batches are sent only once they are durable, as with `appendfsync always`.
    pub syncs_before_sending: bool,
    /// Whether a node with a log copies its writes to a redo file before it acknowledges them.
    pub has_redo: bool,
    pub tick_ms: u64,
    /// Interval between two steps of a snapshot.
    pub snapshot_step_ms: u64,
    pub window_bytes: usize,
    pub garbage_budget_bytes: u64,
    /// Whether a tiny window comes with pages so small that two members are a large collection.
    pub has_tiny_pages: bool,
    /// With 0, a tiny window makes gaps without any fault, and so far more of them.
    pub unsent_kept_ms: u64,
    pub sync_interval_ms: u64,
    pub forget_after_ms: u64,
    pub max_stamp_ahead_ms: u64,
    pub node_timeout_ms: u64,
    /// Time to wait after the last command, until every deadline of the run has passed on all
    /// clocks.
    pub settle_ms: u64,
    /// Further directives, each a name and a value.
    pub directives: String,
    /// Without it, logs are synced only when the plan or the engine asks, disks fail at random,
    /// frames arrive whole, nobody checks the clocks, and the oracle watches the nodes.
    pub hardware: Option<Hardware>,
}

/// Machines and links of a certain speed, on which the server's timers run beside the engine.
#[derive(Clone, Copy, Debug)]
pub struct Hardware {
    /// The bandwidth of each connection.
    pub bytes_per_ms: u64,
    /// Duration of a sync of the disk.
    pub write_ms: u64,
    /// How long a node does nothing else for each kilobyte of a frame that it receives.
    pub merge_us_per_kb: u64,
    /// The round trips that it takes to open a connection.
    pub handshake_trips: u64,
    /// The time that passes on the nodes' clocks in each second of the run. All nodes sleep through
    /// what exceeds a second, because idle days would take too long to simulate.
    pub second_ms: u64,
    /// Whether the memory of each node is counted, which `maxmemory` needs. It slows a run down.
    pub counts_memory: bool,
}

/// A command or a fault, and the time at which it happens.
#[derive(Clone, Debug)]
pub struct Step {
    /// Milliseconds of virtual time since the start of the run.
    pub at_ms: u64,
    pub action: Action,
}

/// What happens in a step.
#[derive(Clone, Debug)]
pub enum Action {
    Command(NodeIndex, Command),
    Fault(Fault),
}

/// A client's command. Its times are relative to the moment at which it runs.
#[derive(Clone, Copy, Debug)]
pub enum Command {
    Count {
        key_id: KeyId,
        down: bool,
    },
    CountFloat {
        key_id: KeyId,
        down: bool,
    },
    CountZero {
        key_id: KeyId,
    },
    Set {
        key_id: KeyId,
        text: &'static str,
        ends: Deadline,
    },
    Append {
        key_id: KeyId,
    },
    /// SADD or SADDEX of the members whose bits are set in `members`.
    Insert {
        key_id: KeyId,
        members: u8,
        ends: MemberTtl,
    },
    Remove {
        key_id: KeyId,
        member: u8,
    },
    /// SPOP, which removes the present member that `pick` selects.
    Pop {
        key_id: KeyId,
        pick: u8,
    },
    /// EXPIREMEMBER, or removal of the member's deadline if `in_ms` is `None`.
    ExpireMember {
        key_id: KeyId,
        member: u8,
        in_ms: Option<u64>,
    },
    /// EXPIRE of the key, or PERSIST if `in_ms` is `None`.
    Expire {
        key_id: KeyId,
        in_ms: Option<u64>,
    },
    Delete {
        key_id: KeyId,
    },
    Copy {
        from: KeyId,
        to: KeyId,
    },
    Rename {
        from: KeyId,
        to: KeyId,
    },
    /// SUNIONSTORE and similar commands, whose result has the members whose bits are set in
    /// `members`.
    Store {
        key_id: KeyId,
        members: u8,
    },
    Flush {
        db: u16,
    },
    FlushAll,
    Swap,
    /// MSET of the two keys that commands only write together.
    SetPair {
        number: u32,
    },
    /// An increment of the two keys that commands only write together.
    CountPair,
    /// DEL of the two keys that commands only write together.
    DeletePair,
    /// ONCE, or a command on the stream that has readers. `dice` determines which.
    Delivery {
        dice: u64,
    },
    /// INCRBY 0 of one of the two keys that commands only write together.
    TouchPair {
        key_id: KeyId,
    },
    /// A command on a list, sorted set, hash, bitmap or HyperLogLog. It is drawn from `dice` and
    /// from what the client sees of the key when the command runs.
    Typed {
        key_id: KeyId,
        dice: u64,
        ttl_max_ms: u64,
    },
}

/// The deadline that a command gives to the members that it adds, in milliseconds from now.
#[derive(Clone, Copy, Debug)]
pub enum MemberTtl {
    /// Existing members keep their deadline, and new ones get none.
    Keep,
    /// All members get this deadline, or none.
    In(Option<u64>),
    /// Only new members get this deadline.
    IfNew(u64),
}

/// A failure, or an action of an operator.
#[derive(Clone, Copy, Debug)]
pub enum Fault {
    /// Nothing that `from` sends reaches `to` any more.
    Cut { from: NodeIndex, to: NodeIndex },
    /// Separates the nodes whose bits are set in `side` from all others, in both directions.
    Split { side: u8 },
    /// Resets the connections between two nodes, and refuses new ones.
    Reject { a: NodeIndex, b: NodeIndex },
    /// Ends all cuts and partitions.
    Heal,
    /// Resets all connections between two nodes.
    Reset { a: NodeIndex, b: NodeIndex },
    /// Limits the throughput from one node to another. `None` removes the limit.
    Slow { from: NodeIndex, to: NodeIndex, bytes_per_ms: Option<u64> },
    /// Sets how many frames in a thousand are lost. A lost frame is retransmitted, or resets its
    /// connection.
    Loss { permille: u32 },
    /// Sets how many frames in a thousand arrive twice or ahead of their predecessor.
    Reorder { permille: u32 },
    /// The process is killed, and the node loses all its data, including its disk.
    Wipe { node: NodeIndex },
    /// The process is killed. A later start finds what had become durable.
    Kill { node: NodeIndex },
    /// The process shuts down as on SIGTERM: it makes everything durable or, without a disk, leaves
    /// the cluster.
    Stop { node: NodeIndex },
    /// The process is suspended for some time, as by SIGSTOP and SIGCONT.
    Pause { node: NodeIndex, for_ms: u64 },
    /// Copies the node's disk, so that `RestoreDisk` can restore it later.
    CopyDisk { node: NodeIndex },
    /// The process ends, and its disk is replaced by the earlier copy, as if the machine were
    /// restored from a backup.
    RestoreDisk { node: NodeIndex },
    /// The machine is lost for good.
    Abandon { node: NodeIndex },
    /// Starts a node that is down or new.
    Start { node: NodeIndex },
    /// Makes everything durable that the node has written so far.
    Persist { node: NodeIndex },
    /// Begins a snapshot.
    Save { node: NodeIndex },
    /// The node leaves the cluster, and its process ends.
    Leave { node: NodeIndex },
    /// Runs CLUSTER FORGET for `node` on the node `on`.
    Forget { on: NodeIndex, node: NodeIndex },
    /// Moves sets of keys, whose bits are set in `units`, to a group.
    Assign { on: NodeIndex, units: u32, to: usize },
    /// The node's wall clock jumps.
    Jump { node: NodeIndex, by_ms: i64 },
}

impl Plan {
    /// A plan with these actions, each at its time in milliseconds.
    pub fn fixed(setting: Setting, seed: u64, steps: &[(u64, Action)]) -> Plan {
        let steps = steps.iter().cloned().map(|(at_ms, action)| Step { at_ms, action }).collect();
        Plan { seed, setting, steps }
    }

    /// Describes the plan, with one line per step.
    pub fn show(&self) -> String {
        let steps = self.steps.iter().map(|step| format!("  {step}\n"));
        format!("{:?}\n{}", self.setting, steps.collect::<String>())
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.action {
            Action::Command(node, command) => {
                write!(f, "{:>6} ms, node {node}: {command:?}", self.at_ms)
            }
            Action::Fault(fault) => write!(f, "{:>6} ms: {fault:?}", self.at_ms),
        }
    }
}
