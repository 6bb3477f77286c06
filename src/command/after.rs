//! The work that a command leaves to its connection.

use crate::ScriptRequest;
use crate::request::linearizable::PendingRequests;
use crate::request::synced::AwaitSynced;
use crate::server::info::InfoReport;
use crate::shared::backup_page::PageOutcome;
use headcount_base::NodeId;
use headcount_node::{Confirmation, Met};
use headcount_paxos::router::MembershipChangeError;
use headcount_resp::Words;
use headcount_store::Waiter;
use std::sync::Arc;
use tokio::sync::oneshot;

/// What the connection does after a command, besides sending the reply. Commands are synchronous,
/// so the connection does all waiting. `silent` is set if CLIENT REPLY suppresses the reply.
#[derive(Default)]
pub enum After {
    #[default]
    Nothing,
    /// Send pending replies and close the connection (QUIT, protocol errors, CLIENT KILL of the
    /// caller).
    Close,
    /// Execute the same request again, after other connections of the thread had their turn. The
    /// command has not run yet, because its keys were not available.
    Repeat,
    /// Delay this connection, but no other (DEBUG SLEEP).
    SleepMs(u64),
    /// Wait until peers or the disk have confirmed writes (WAIT, WAITAOF).
    AwaitConfirmed(AwaitConfirmed),
    /// Wait until this node has all acknowledged writes, and dispatch the request again (SYNCED).
    AwaitSynced(Box<AwaitSynced>),
    /// Wait for keys (BLPOP and similar commands). A timeout of 0 means no timeout. The store has
    /// registered the waiter, so only [`Session::stop_waiting`] may clear this variant.
    ///
    /// [`Session::stop_waiting`]: crate::Session::stop_waiting
    AwaitKeys { waiter: Arc<Waiter>, timeout_ms: u64, silent: bool },
    /// Wait for the snapshot with this number (SAVE, FLUSHALL). If it fails, the reply is an error
    /// unless it `may_fail`.
    AwaitSnapshot { number: u64, may_fail: bool, silent: bool },
    /// Wait until a flush has deleted all of its keys, and then for a snapshot if it `saves`.
    AwaitFlush { saves: bool, silent: bool },
    /// Submit these requests on linearizable keys, and wait for their outcomes. Further requests of
    /// the pipeline may join them first.
    AwaitLinearizable(PendingRequests),
    /// End the batch, because no further request can join its round of forwarded requests.
    AwaitForwarding,
    /// Wait for the outcome of a change of the voters (CLUSTER VOTER).
    AwaitVoters { outcome: VotersOutcome, silent: bool },
    /// Wait for a page of linearizable keys (LINEARIZABLE.DUMP).
    AwaitPage { page: PageOutcome, silent: bool },
    /// Wait briefly for the first attempt to reach another node (CLUSTER MEET).
    AwaitMeeting { outcome: oneshot::Receiver<Met>, silent: bool },
    /// Wait briefly until a removed node is no voter of this group any more (CLUSTER FORGET).
    AwaitFewerVoters { removed: NodeId, silent: bool },
    /// Run this request on every node (CLUSTER EACH).
    AwaitEach { request: Box<Words>, silent: bool },
    /// Join this node's reply with those of the others (CLIENT LIST, KILL and UNBLOCK).
    AwaitOthers(Box<OtherNodes>),
    /// Have the other nodes kill their script, because this one runs none (SCRIPT KILL).
    AwaitKill { request: Box<Words>, silent: bool },
    /// Have the script thread run the request, and send its reply.
    AwaitScript { request: Box<ScriptRequest>, silent: bool },
    /// Take the values of INFO, which has replied OK. Only a caller within this process gets them.
    TakeInfo(InfoReport),
    /// Stop the server without a reply (SHUTDOWN).
    Shutdown,
    /// Save the data, then stop the server (SHUTDOWN). If saving fails, the server keeps
    /// running, and its number of refused shutdowns exceeds `refusals`.
    AwaitShutdown { refusals: u64, silent: bool },
}

/// A request that this node has executed, and that the other nodes have to execute too.
pub struct OtherNodes {
    pub request: Words,
    /// This node's reply.
    pub own: Vec<u8>,
    /// Whether the connection has to be closed after the reply.
    pub closes: bool,
    pub silent: bool,
}

/// Receives the outcome of a change of the voters from the consensus thread.
pub type VotersOutcome = oneshot::Receiver<Result<(), MembershipChangeError>>;

impl After {
    /// Takes over the work that the next command of a transaction has left in `next`.
    pub(crate) fn absorb(&mut self, next: &mut After) {
        if matches!(next, After::Nothing) {
            return;
        }
        match (self, std::mem::take(next)) {
            (After::SleepMs(first), After::SleepMs(second)) => {
                *first = first.saturating_add(second);
            }
            (After::Close | After::Shutdown, _) => {}
            (earlier, next) => *earlier = next,
        }
    }
}

/// Parameters of WAIT and WAITAOF, for a connection that waits for confirmations.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AwaitConfirmed {
    pub what: Confirmation,
    /// The timeout; 0 means none.
    pub timeout_ms: u64,
    /// Whether CLIENT REPLY suppresses the reply.
    pub silent: bool,
}
