//! A client of a node in the same process, which runs commands without a connection.
//!
//! The node is either the running server, which imports data at startup and writes backups, or a
//! scratch server for replaying an append-only file. The replay needs an empty server of its own
//! because each command depends on the result of the earlier ones, with no key expiring in between.
//! For example, a session whose deadline was extended every minute would disappear at its first
//! deadline, which passed long ago. The clock of a scratch server therefore stands still.

use super::Link;
use headcount_base::Replica;
use headcount_client::{Reply, read_reply};
use headcount_command::{Args, Batch, Plan, Session, registry};
use headcount_config::Config;
use headcount_node::clock::unix_ms;
use headcount_node::{Access, CachedConfig, ClientHandle, NewClient, Node, Recorder};
use headcount_resp::{Limits, RequestParser};
use headcount_store::allocator::used_bytes;
use headcount_store::{ChangeHistory, KeyRef, Keys, Keyspace, Mode};
use std::io;
use std::sync::Arc;

/// Time of a stopped clock as a Unix time in milliseconds, which is before every deadline.
const STOPPED_MS: u64 = 1;
/// Maximum number of databases in files of Redis.
const DATABASES: u16 = 16_384;

/// A node and a session with all rights.
pub struct Local {
    node: Arc<Node>,
    /// Whether the clock runs. It stands still in a scratch server.
    has_clock: bool,
    session: Session,
    recorder: Recorder,
    config: CachedConfig,
    plan: Plan,
    /// Maximum memory of the process, beyond which commands that are sent fail.
    memory_max_bytes: u64,
    /// Encoded replies. The first `received` bytes have been consumed.
    replies: Vec<u8>,
    received: usize,
}

impl Local {
    /// Creates an empty node in which nothing expires.
    pub fn scratch() -> Local {
        let me = Replica { node: 1, epoch: 1 };
        let keyspace = Keyspace::new(DATABASES, me, ChangeHistory::None, STOPPED_MS);
        let config = Config { databases: DATABASES.into(), ..Config::default() };
        let node = Node::new(config, keyspace, registry::all().len());
        Local::of(Arc::new(node), false)
    }

    /// Connects to the node that runs in this process. The node accepts these commands
    /// even while it refuses clients with `-LOADING`, and regardless of ACL rules.
    pub fn running(node: Arc<Node>) -> Local {
        Local::of(node, true)
    }

    fn of(node: Arc<Node>, has_clock: bool) -> Local {
        let (addr, laddr) = (String::new(), String::new());
        let client = NewClient { addr, laddr, unix_socket: true, created_ms: STOPPED_MS };
        let client = Arc::new(ClientHandle::new(0, client));
        let mut session = Session::new(client, &Access::new(None));
        // This makes blocking commands return immediately.
        (session.execution.in_exec, session.execution.is_importer) = (true, true);
        Local {
            recorder: node.stats.recorder(),
            node,
            has_clock,
            session,
            config: CachedConfig::default(),
            plan: Plan::default(),
            memory_max_bytes: u64::MAX,
            replies: Vec::new(),
            received: 0,
        }
    }

    /// Makes sending fail while the process uses more memory than this.
    pub fn with_memory_max(self, memory_max_bytes: u64) -> Local {
        Local { memory_max_bytes, ..self }
    }

    /// Converts the remaining time to live that a scratch server reports into a deadline. A
    /// negative number means that there is none.
    pub fn deadline_ms(left_ms: i64) -> Option<i64> {
        (left_ms >= 0).then(|| left_ms.saturating_add(STOPPED_MS.cast_signed()))
    }

    /// The selected database.
    pub fn db(&self) -> u16 {
        self.session.db
    }

    /// Opens a key of a scratch server, in which nothing has expired.
    pub fn open(&self, key: KeyRef<'_>) -> Keys<'_> {
        self.node.keyspace.open(key, Mode::Exclusive, STOPPED_MS)
    }

    /// Runs a command and stores its reply.
    pub fn execute(&mut self, args: Args<'_>) {
        if self.received == self.replies.len() {
            self.replies.clear();
            self.received = 0;
        }
        let now_ms = if self.has_clock { unix_ms() } else { STOPPED_MS };
        let mut batch = Batch::new(&self.node, &self.recorder, &mut self.config, now_ms);
        batch.plan(&self.session, std::iter::once(args), &mut self.plan);
        batch.execute(self.plan.take(), &mut self.session, args, &mut self.replies);
        batch.finish();
        self.node.keyspace.deferred_frees.free_all();
    }

    /// Consumes the reply of the last command and returns its text if it is an error.
    pub fn take_error(&mut self) -> Option<String> {
        let reply = self.replies.get(self.received..).unwrap_or_default();
        let error = reply.strip_prefix(b"-").map(|text| text.trim_ascii_end());
        let error = error.map(|text| String::from_utf8_lossy(text).into_owned());
        self.received = self.replies.len();
        error
    }
}

impl Link for Local {
    fn send(&mut self, commands: &[u8]) -> io::Result<()> {
        if self.node.shutdown.requested().is_some() {
            return Err(io::Error::new(io::ErrorKind::Interrupted, "the server was told to stop"));
        }
        if used_bytes() > self.memory_max_bytes {
            return Err(io::ErrorKind::OutOfMemory.into());
        }
        let (mut parser, mut bytes) = (RequestParser::default(), commands.to_vec());
        let limits = Limits { authenticated: true, ..Limits::default() };
        let (mut done, mut spans) = (0, Vec::new());
        while parser
            .next(&mut bytes, &mut done, &limits, &mut spans)
            .map_err(|_| io::ErrorKind::InvalidData)?
            .is_some()
        {
            self.execute(Args::new(&bytes, &spans));
            spans.clear();
        }
        Ok(())
    }

    fn receive(&mut self) -> io::Result<Reply> {
        let mut rest = self.replies.get(self.received..).unwrap_or_default();
        let reply = read_reply(&mut rest)?;
        self.received = self.replies.len() - rest.len();
        Ok(reply)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::remote::ask;

    fn said(scratch: &mut Local, command: &str) -> Reply {
        let words: Vec<&[u8]> = command.split(' ').map(str::as_bytes).collect();
        ask(scratch, &words).expect("a reply")
    }

    #[test]
    fn nothing_expires() {
        let mut scratch = Local::scratch();
        said(&mut scratch, "SET session 1 PXAT 1000000000000");
        assert_eq!(said(&mut scratch, "PEXPIREAT session 4000000000000"), Reply::Integer(1));
        assert_eq!(said(&mut scratch, "PEXPIRETIME session"), Reply::Integer(4_000_000_000_000));
        let Reply::Integer(left_ms) = said(&mut scratch, "PTTL session") else { panic!() };
        assert_eq!(Local::deadline_ms(left_ms), Some(4_000_000_000_000));
        assert_eq!(Local::deadline_ms(-1), None);
    }
}
