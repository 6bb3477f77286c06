//! A client of a node in the same process, which runs commands without a connection.
//!
//! The node is either the running server or a scratch node. In the running server, the client
//! imports data at startup, writes backups and reads metrics. A scratch node replays the commands
//! of an append-only file or of a followed Redis. Each of them depends on the result of the earlier
//! ones, with no key expiring in between: a session that was extended every minute would otherwise
//! disappear at its first expiry time, long ago. The clock of a scratch node is therefore frozen.

use crate::request::merge::{error_text, is_error};
use crate::shared::backup_page::reply_registers;
use crate::{After, Args, Batch, Plan, Session, registry};
use headcount_base::Replica;
use headcount_client::{Reply, read_reply};
use headcount_config::Config;
use headcount_node::clock::unix_ms;
use headcount_node::{
    Access, CachedConfig, ClientHandle, NewClient, Node, ThreadStats, client_flag,
};
use headcount_resp::{Limits, Protocol, ReplyWriter, RequestParser, Words};
use headcount_store::allocator::used_bytes;
use headcount_store::{ChangeHistory, KeyRef, Keys, Keyspace, Mode};
use std::io;
use std::iter::once;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::oneshot::error::TryRecvError;

/// Time of a frozen clock as a Unix time in milliseconds, which is before every expiry time.
const FROZEN_MS: u64 = 1;
/// Maximum number of databases in files of Redis.
const DATABASES: u16 = 16_384;
/// Maximum number of requests that see one time, and whose keys are prefetched together.
const BATCH_REQUESTS: usize = 64;

/// Runs commands on the calling thread. Nothing but LINEARIZABLE.DUMP waits for other clients, the
/// disk or other nodes, and no request is forwarded; a caller that needs this opens a connection.
pub struct LocalClient {
    node: Arc<Node>,
    /// Whether the clock runs. It is frozen in a scratch node.
    has_clock: bool,
    pub session: Session,
    thread_stats: ThreadStats,
    config: CachedConfig,
    plan: Plan,
    /// Maximum memory of the process, beyond which [`LocalClient::execute_all`] fails.
    memory_max_bytes: u64,
    /// Encoded replies. The first `received` bytes have been consumed.
    replies: Vec<u8>,
    received: usize,
}

impl LocalClient {
    /// Creates an empty node in which nothing expires, and a client of it.
    pub fn scratch() -> LocalClient {
        let me = Replica { node: 1, epoch: 1 };
        let keyspace = Keyspace::new(DATABASES, me, ChangeHistory::None, FROZEN_MS);
        let config = Config { databases: DATABASES.into(), ..Config::default() };
        let node = Node::new(config, keyspace, registry::all().len());
        LocalClient::of(Arc::new(node), false)
    }

    /// Creates a client of the node that runs in this process. The node accepts its commands even
    /// while it refuses other clients with `-LOADING`, and regardless of ACL rules. The slow
    /// log, MONITOR and the statistics of commands do not show them.
    pub fn running(node: Arc<Node>) -> LocalClient {
        LocalClient::of(node, true)
    }

    fn of(node: Arc<Node>, has_clock: bool) -> LocalClient {
        let (addr, laddr) = (String::new(), String::new());
        let client = NewClient { addr, laddr, unix_socket: true, created_ms: FROZEN_MS };
        let client = Arc::new(ClientHandle::new(0, client));
        let mut session = Session::new(client, &Access::new(None));
        // This makes blocking commands return immediately.
        (session.execution.in_exec, session.execution.is_own) = (true, true);
        LocalClient {
            thread_stats: node.stats.uncounted(),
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

    /// Replaces the session by that of a new monitoring client at `addr`, which uses RESP3 and is
    /// subject to the users of `access`.
    pub fn start_monitoring_session(&mut self, addr: String, access: &Access) {
        let (laddr, created_ms) = (String::new(), unix_ms());
        let client = NewClient { addr, laddr, unix_socket: false, created_ms };
        self.session = Session::new(Arc::new(ClientHandle::new(0, client)), access);
        self.session.client.set_flag(client_flag::MONITORING, true);
        self.session.set_protocol(Protocol::Resp3);
    }

    /// Makes [`LocalClient::execute_all`] fail while the process uses more memory than this.
    pub fn with_memory_max(self, memory_max_bytes: u64) -> LocalClient {
        LocalClient { memory_max_bytes, ..self }
    }

    pub fn db(&self) -> u16 {
        self.session.db
    }

    /// Opens a key of a scratch node, in which nothing has expired.
    pub fn open(&self, key: KeyRef<'_>) -> Keys<'_> {
        self.node.keyspace.open(key, Mode::Exclusive, FROZEN_MS)
    }

    /// Runs a command that only reads, and returns its reply. No earlier reply may be unconsumed.
    ///
    /// # Errors
    /// Fails if the reply is longer than a client accepts.
    pub fn query(&mut self, words: &[&[u8]]) -> io::Result<Reply> {
        self.dispatch(once(Args::of(&Words::new(words.iter().copied()))));
        read_reply(&mut &std::mem::take(&mut self.replies)[..])
    }

    /// Runs a command, queues its reply, and frees the values that the command has removed.
    pub fn execute(&mut self, args: Args<'_>) {
        self.dispatch(once(args));
        self.node.keyspace.deferred_frees.free_all();
    }

    /// Executes commands that are encoded in RESP, and queues their replies.
    ///
    /// # Errors
    /// Fails if the node is shutting down, memory is over the limit, or the encoding is invalid.
    pub fn execute_all(&mut self, commands: &[u8]) -> io::Result<()> {
        if self.node.shutdown.requested().is_some() {
            return Err(io::Error::new(io::ErrorKind::Interrupted, "the server was told to stop"));
        }
        if used_bytes() > self.memory_max_bytes {
            return Err(io::ErrorKind::OutOfMemory.into());
        }
        let (mut parser, mut bytes) = (RequestParser::default(), commands.to_vec());
        let limits = Limits { authenticated: true, ..Limits::default() };
        let (mut done, mut spans, mut requests) = (0, Vec::new(), Vec::new());
        while let Some(request) = parser
            .next(&mut bytes, &mut done, &limits, &mut spans)
            .map_err(|_| io::ErrorKind::InvalidData)?
        {
            requests.push(spans.len() - request.arg_count..spans.len());
        }
        let mut left = &requests[..];
        while !left.is_empty() {
            let batch = left.iter().take(BATCH_REQUESTS);
            left = &left[self.dispatch(batch.map(|at| Args::new(&bytes, &spans[at.clone()])))..];
            self.node.keyspace.deferred_frees.free_all();
            self.await_page();
        }
        Ok(())
    }

    /// Queues the reply of LINEARIZABLE.DUMP, if that was the last command.
    fn await_page(&mut self) {
        let After::AwaitPage { page, .. } = &mut self.session.after else { return };
        // The consensus thread answers within the timeout, unless it has not been started.
        let timeout = Duration::from_millis(self.node.config().linearizable.timeout_ms.into());
        let begun = Instant::now();
        let page = loop {
            match page.try_recv() {
                Err(TryRecvError::Empty) if begun.elapsed() < 2 * timeout => {
                    std::thread::sleep(Duration::from_millis(1));
                }
                received => break received.ok().flatten(),
            }
        };
        self.session.after = After::Nothing;
        let mut reply = ReplyWriter::new(&mut self.replies, self.session.protocol);
        reply_registers(page, &self.node, &mut reply);
    }

    /// Runs requests as one batch, up to the first one that awaits a page. Returns their number.
    fn dispatch<'a>(
        &mut self,
        mut requests: impl ExactSizeIterator<Item = Args<'a>> + Clone,
    ) -> usize {
        if self.received == self.replies.len() {
            self.replies.clear();
            self.received = 0;
        }
        let now_ms = if self.has_clock { unix_ms() } else { FROZEN_MS };
        let mut batch = Batch::new(&self.node, &self.thread_stats, &mut self.config, now_ms);
        batch.plan(&self.session, requests.clone(), &mut self.plan);
        let mut done = 0;
        while let (ahead, Some(args)) = (requests.clone(), requests.next()) {
            batch.load(self.session.db, &mut self.plan, ahead);
            batch.execute(self.plan.take(), &mut self.session, args, &mut self.replies);
            done += 1;
            if matches!(self.session.after, After::AwaitPage { .. }) {
                break;
            }
        }
        batch.finish();
        done
    }

    /// Consumes the oldest queued reply.
    ///
    /// # Errors
    /// Fails if no reply is queued, or if the reply is longer than a client accepts.
    pub fn next_reply(&mut self) -> io::Result<Reply> {
        let mut rest = self.replies.get(self.received..).unwrap_or_default();
        let reply = read_reply(&mut rest)?;
        self.received = self.replies.len() - rest.len();
        Ok(reply)
    }

    /// Consumes the reply of the last command and returns its text if it is an error.
    pub fn take_error(&mut self) -> Option<String> {
        let reply = self.replies.get(self.received..).unwrap_or_default();
        let error = is_error(reply).then(|| error_text(reply));
        self.received = self.replies.len();
        error
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn call(scratch: &mut LocalClient, command: &str) -> Reply {
        scratch.execute_all(format!("{command}\r\n").as_bytes()).expect("an inline command");
        scratch.next_reply().expect("a reply")
    }

    #[test]
    fn nothing_expires_in_a_scratch_node() {
        let mut scratch = LocalClient::scratch();
        call(&mut scratch, "SET session 1 PXAT 1000000000000");
        assert_eq!(call(&mut scratch, "PEXPIREAT session 4000000000000"), Reply::Integer(1));
        assert_eq!(call(&mut scratch, "PEXPIRETIME session"), Reply::Integer(4_000_000_000_000));
    }
}
