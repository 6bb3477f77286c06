//! Requests to the script thread, and its results.

use crate::registry::CommandEntry;
use crate::{Args, Drains, Session};
use headcount_node::Receipts;
use headcount_resp::{Protocol, Words};

/// An EVAL or similar request that is detached from its connection.
pub struct ScriptRequest {
    pub(crate) entry: &'static CommandEntry,
    /// A copy of the connection's session.
    pub(crate) session: Session,
    pub(crate) words: Words,
    /// The next requests of the pipeline, if they call the same script. They stay in the pipeline
    /// until [`ScriptDone::further`] says that they have run.
    pub(crate) further: Vec<Words>,
    /// The request of SYNCED that this one was within. It is repeated if the keys have moved.
    pub(crate) wrapper: Option<Words>,
}

impl ScriptRequest {
    pub(crate) fn new(
        entry: &'static CommandEntry,
        session: &Session,
        args: Args<'_>,
    ) -> ScriptRequest {
        ScriptRequest {
            entry,
            session: session.for_script(),
            words: args.to_words(),
            further: Vec::new(),
            wrapper: None,
        }
    }

    /// Returns the protocol in which the reply must be written.
    pub fn protocol(&self) -> Protocol {
        self.session.protocol
    }
}

/// The result of a script.
pub struct ScriptDone {
    /// The encoded replies for the client.
    pub reply: Vec<u8>,
    /// The number of requests that have run after the first one.
    pub further: usize,
    /// The drains on which the reply depends.
    pub drains: Drains,
    /// Whether the connection must be closed, because the command panicked.
    pub closes: bool,
    /// The request, if it was not executed because its keys have moved to another group.
    pub moved: Option<Words>,
    /// The acknowledgements of peers that the reply has to wait for.
    pub receipts: Receipts,
}
