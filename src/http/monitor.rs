//! Runs commands for monitoring without a connection to the server, so that they also run while
//! `maxclients` is reached.
//!
//! Commands may have to wait for a script, and health checks must not. So they run on a thread of
//! their own, one request at a time.

use super::access::Credentials;
use super::error::Failure;
use headcount_client::Reply;
use headcount_command::LocalClient;
use headcount_node::{Access, Node};
use std::sync::Arc;
use tokio::sync::Mutex;
use tokio::task::spawn_blocking;

/// The client that runs the commands of all monitoring requests.
#[derive(Clone)]
pub(crate) struct Monitoring(Arc<Mutex<LocalClient>>);

impl Monitoring {
    pub(crate) fn new(node: Arc<Node>) -> Monitoring {
        Monitoring(Arc::new(Mutex::new(LocalClient::running(node))))
    }

    /// Runs `work` on another thread once earlier work has ended. It gets a new session of a client
    /// at `addr`, which has logged in with the credentials, or else is the default user. Where
    /// metrics need no login, a session without credentials may do everything.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        node: Arc<Node>,
        addr: String,
        credentials: Credentials,
        work: impl FnOnce(&mut LocalClient) -> Result<T, Failure> + Send + 'static,
    ) -> Result<T, Failure> {
        let mut client = self.0.clone().lock_owned().await;
        spawn_blocking(move || {
            if credentials.is_none() && node.config().http.metrics_without_login {
                client.start_monitoring_session(addr, &Access::new(None));
            } else {
                client.start_monitoring_session(addr, &node.access);
            }
            if let Some((user, password)) = &credentials {
                call(&mut client, &[b"AUTH", user, password])?;
            }
            work(&mut client)
        })
        .await?
    }
}

/// Runs a command. An error reply becomes a [`Failure`].
pub(crate) fn call(client: &mut LocalClient, words: &[&[u8]]) -> Result<Reply, Failure> {
    match client.query(words)? {
        Reply::Error(text) => Err(Failure::of_reply(&text)),
        reply => Ok(reply),
    }
}
