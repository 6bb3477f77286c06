//! Faults of the far node, and the errors that clients may get for them.

use headcount_client::Reply;
use rustix::process::Signal;

use super::{Cluster, FAR, LONG_TIMEOUT_MS, NEAR, ask};
use crate::support::eventually;

/// The `cluster-node-timeout` of the near node while the far one is frozen.
const SHORT_TIMEOUT_MS: &str = "300";

/// What happens to the far node around the moment at which a client sends requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// The node is killed before the requests are sent.
    KilledBefore,
    /// The node is killed while the requests are on their way or being executed.
    KilledMeanwhile,
    /// The node shuts down while the requests are on their way or being executed.
    ShutDown,
    /// The node is frozen until the requests have failed, and then thaws.
    Frozen,
    /// The node is frozen before the requests are sent, and killed after they have failed.
    FrozenAndKilled,
}

/// What an error says about the effect of its command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    None,
    Unknown,
}

impl Effect {
    /// Returns `None` if the reply is no error about a far node.
    pub fn of(reply: &Reply) -> Option<Effect> {
        let Reply::Error(text) = reply else { return None };
        let text =
            text.strip_prefix(b"EXECABORT Transaction discarded because of: ").unwrap_or(text);
        match text.split(|byte| *byte == b' ').next()? {
            b"CLUSTERDOWN" | b"UNAVAILABLE" => Some(Effect::None),
            b"UNKNOWN" => Some(Effect::Unknown),
            _ => None,
        }
    }
}

/// A test calls these methods in the order in which they are written here.
impl Cluster {
    pub fn before_requests(&self, fault: Fault) {
        match fault {
            Fault::KilledBefore => self.nodes[FAR].send_signal(Signal::KILL),
            Fault::Frozen | Fault::FrozenAndKilled => {
                self.nodes[FAR].send_signal(Signal::STOP);
                self.set_node_timeout(SHORT_TIMEOUT_MS);
            }
            Fault::KilledMeanwhile | Fault::ShutDown => {}
        }
    }

    pub fn during_requests(&self, fault: Fault) {
        match fault {
            Fault::KilledMeanwhile => self.nodes[FAR].send_signal(Signal::KILL),
            Fault::ShutDown => self.nodes[FAR].send_signal(Signal::TERM),
            Fault::KilledBefore | Fault::Frozen | Fault::FrozenAndKilled => {}
        }
    }

    /// Lets the far node run again. It may not be ready for requests yet.
    pub fn end_fault(&mut self, fault: Fault) {
        self.set_node_timeout(LONG_TIMEOUT_MS);
        match fault {
            Fault::Frozen => return self.nodes[FAR].send_signal(Signal::CONT),
            Fault::FrozenAndKilled => self.nodes[FAR].send_signal(Signal::KILL),
            Fault::KilledBefore | Fault::KilledMeanwhile | Fault::ShutDown => {}
        }
        self.nodes[FAR].start_again();
    }

    /// Waits until the near node forwards requests again.
    pub fn wait_for_far_node(&self) {
        self.wait_for_links();
        let mut client = self.nodes[NEAR].connect();
        eventually("the far node answers", || {
            matches!(client.call(&["EXISTS", "far"]).expect("a reply"), Reply::Integer(_))
        });
    }

    fn set_node_timeout(&self, ms: &str) {
        ask(&mut self.nodes[NEAR].connect(), &["CONFIG", "SET", "cluster-node-timeout", ms]);
    }
}
