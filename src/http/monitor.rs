//! Runs commands for monitoring without a connection to the server, so that they also run while
//! `maxclients` is reached.
//!
//! Commands may have to wait for a script, and health checks must not. So they run on a thread of
//! their own, one request at a time.

use super::access::Credentials;
use super::error::Failure;
use headcount_client::{Reply, read_reply};
use headcount_command::{Args, Batch, Plan, Session};
use headcount_node::clock::unix_ms;
use headcount_node::{Access, CachedConfig, ClientHandle, NewClient, Node, Recorder, client_flag};
use headcount_resp::{Protocol, Words};
use std::sync::Arc;
use tokio::sync::Mutex;
use tokio::task::spawn_blocking;

/// What these commands share.
#[derive(Clone)]
pub struct Monitoring(Arc<Mutex<Monitor>>);

impl Monitoring {
    pub fn new(node: Arc<Node>) -> Monitoring {
        let (recorder, config) = (node.stats.recorder(), CachedConfig::default());
        Monitoring(Arc::new(Mutex::new(Monitor { node, recorder, config })))
    }

    /// Runs `work` on another thread once earlier work has ended.
    pub async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut Monitor) -> Result<T, Failure> + Send + 'static,
    ) -> Result<T, Failure> {
        let mut monitor = self.0.clone().lock_owned().await;
        spawn_blocking(move || work(&mut monitor)).await?
    }
}

/// Runs commands on the current thread.
pub struct Monitor {
    node: Arc<Node>,
    recorder: Recorder,
    config: CachedConfig,
}

impl Monitor {
    /// Logs in, like a client at `addr`. Without credentials, the session belongs to the default
    /// user.
    pub fn log_in(&mut self, addr: String, credentials: &Credentials) -> Result<Session, Failure> {
        let mut session = session(addr, &self.node.access);
        if let Some((user, password)) = credentials {
            self.call(&mut session, &[b"AUTH", user, password])?;
        }
        Ok(session)
    }

    /// Returns a session that may do everything.
    pub fn trusted(addr: String) -> Session {
        session(addr, &Access::new(None))
    }

    /// Runs a command. An error reply becomes a [`Failure`].
    pub fn call(&mut self, session: &mut Session, words: &[&[u8]]) -> Result<Reply, Failure> {
        let words = Words::new(words.iter().copied());
        let (args, mut plan, mut reply) = (Args::of(&words), Plan::default(), Vec::new());
        let mut batch = Batch::new(&self.node, &self.recorder, &mut self.config, unix_ms());
        batch.plan(session, std::iter::once(args), &mut plan);
        batch.execute(plan.take(), session, args, &mut reply);
        batch.finish();
        match read_reply(&mut &reply[..])? {
            Reply::Error(text) => Err(Failure::of_reply(&text)),
            reply => Ok(reply),
        }
    }
}

fn session(addr: String, access: &Access) -> Session {
    let new = NewClient { addr, laddr: String::new(), unix_socket: false, created_ms: unix_ms() };
    let mut session = Session::new(Arc::new(ClientHandle::new(0, new)), access);
    session.client.set_flag(client_flag::MONITORING, true);
    session.set_protocol(Protocol::Resp3);
    session
}
