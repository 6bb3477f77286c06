//! What the workloads and phases need from real or simulated servers.

use std::io;

pub const NODES: usize = 3;

/// Three connected servers and their clock.
pub trait Cluster {
    fn now_ms(&self) -> u64;

    /// Lets the servers run until this time.
    fn wait_until(&mut self, at_ms: u64) -> io::Result<()>;

    /// Returns the only node that takes writes, or `None` if all do.
    fn primary(&self) -> Option<usize>;

    /// Sends a pipeline of commands, each with its key, to a node.
    fn call(&mut self, node: usize, commands: &[(&str, Command<'_>)]) -> io::Result<Answer>;

    /// Begins a fault or its repair. It does not wait for the effect, so that the load goes on.
    fn apply(&mut self, fault: Fault, node: usize) -> io::Result<()>;

    /// Makes the link between the first and the last node silent, or lets it carry data again. Only
    /// [`run_with_broken_link`](super::run_with_broken_link) needs this.
    fn set_link(&mut self, _is_broken: bool) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn usage(&mut self) -> io::Result<Usage>;
}

/// A command without its key.
#[derive(Clone, Copy, Debug)]
pub enum Command<'a> {
    Incr,
    Expire {
        ttl_s: u64,
    },
    Ttl,
    Get,
    GetEx {
        ttl_s: u64,
    },
    Set {
        value: &'a str,
        ttl_s: Option<u64>,
    },
    /// SET with XX and KEEPTTL.
    Update {
        value: &'a str,
    },
    Del,
    /// Adds or renews members that expire, and replies how many were new.
    Heartbeat {
        members: &'a [String],
        ttl_s: u64,
    },
    /// Lists the members that have not expired.
    Members,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    Ok,
    Null,
    Integer(i64),
    String(String),
    Members(Vec<String>),
}

impl Reply {
    /// The reply to TTL for a key that does not exist.
    pub const NO_KEY: Reply = Reply::Integer(-2);
    /// The reply to TTL for a key that never expires.
    pub const NO_EXPIRY: Reply = Reply::Integer(-1);

    /// Reads the reply as a count, which is 0 for a missing key.
    pub fn count(&self) -> u64 {
        match self {
            Reply::Integer(count) => u64::try_from(*count).unwrap_or(0),
            Reply::String(digits) => digits.parse().unwrap_or(0),
            _ => 0,
        }
    }
}

/// What became of a pipeline.
#[derive(Clone, Debug)]
pub enum Answer {
    /// One reply for each command.
    Replies(Vec<Reply>),
    /// The node is down or loading.
    Unavailable,
    /// The node has replied with this error.
    Error(String),
}

/// Something that happens to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    Pause,
    Resume,
    Kill,
    /// A killed node starts with the data on its disk.
    Start,
    /// The node loses its connections with the two others, and cannot open new ones.
    Cut,
    Heal,
    /// The node shuts down cleanly and starts again.
    Restart,
    /// A killed node is removed from the cluster, and an empty one with a new id takes its place.
    Replace,
}

/// What the servers have used. A simulator has neither CPU time nor resident memory.
#[derive(Clone, Copy, Debug, Default)]
pub struct Usage {
    /// The sum of all nodes since the cluster began, as are the bytes to peers and disks.
    pub cpu_ns: u64,
    pub peer_bytes: u64,
    pub disk_bytes: u64,
    /// The allocated memory of the node that has the most.
    pub allocated_bytes: u64,
    /// The resident memory of the node that has the most.
    pub resident_bytes: u64,
    /// The most memory that any node has had since the usage was last read: resident memory, or
    /// allocated memory in a simulator.
    pub peak_bytes: u64,
}
