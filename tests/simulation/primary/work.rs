//! What nodes have to know of a request to route and execute it.

use super::commands::{Command, Reply, execute_with_ticket};
use headcount_replication::forwarding::Class;
use headcount_store::Keyspace;

/// The commands of one request, which all use one key.
pub trait Work: Clone {
    /// Whether the key has no prefix, so that its counts and reads run on each node.
    const IS_BY_CLASS: bool;

    fn class(&self) -> Class;

    fn writes(&self) -> bool;

    /// Whether the commands may run again if their reply is lost.
    fn is_repeatable(&self) -> bool;

    /// Whether the request waits for as long as it finds nothing.
    fn blocks(&self) -> bool;

    /// The machine that watches the key for the client, and its boot.
    fn watcher(&self) -> Option<(usize, u32)> {
        None
    }

    /// Executes the commands, and returns the last reply.
    fn execute(&mut self, execution: Execution) -> Reply;
}

/// The circumstances in which a node executes a request.
#[derive(Clone, Copy)]
pub struct Execution<'e> {
    pub keyspace: &'e Keyspace,
    pub name: &'e str,
    /// The machine and its boot.
    pub at: (usize, u32),
    pub pop_ticket: Option<u64>,
    /// Whether a SET over a string works like SET with XX (D7).
    pub keeps_origin: bool,
    pub now_ms: u64,
}

/// A single command on a key of `primary-prefix`.
impl Work for Command {
    const IS_BY_CLASS: bool = false;

    fn class(&self) -> Class {
        Class::Decision
    }

    fn writes(&self) -> bool {
        !matches!(self, Command::Get | Command::ReadJob(_))
    }

    fn is_repeatable(&self) -> bool {
        !self.writes()
    }

    fn blocks(&self) -> bool {
        *self == Command::BlockingPop
    }

    fn execute(&mut self, execution: Execution) -> Reply {
        let Execution { keyspace, name, pop_ticket, now_ms, .. } = execution;
        execute_with_ticket(keyspace, name, *self, pop_ticket, now_ms).expect("the right type")
    }
}
