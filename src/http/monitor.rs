//! Runs commands for monitoring without a connection to the server, so that they also run while
//! `maxclients` is reached.
//!
//! Commands may have to wait for a script, and health checks must not. So all of them, AUTH
//! included, run on a thread of their own, one request at a time.

use super::access::Credentials;
use super::error::Failure;
use headcount_client::Reply;
use headcount_command::LocalClient;
use headcount_node::{Access, Node};
use std::sync::Arc;
use tokio::sync::{Mutex, OwnedMutexGuard};
use tokio::task::spawn_blocking;

/// The client that runs the commands of all monitoring requests.
#[derive(Clone)]
pub(crate) struct Monitoring(Arc<Mutex<LocalClient>>);

impl Monitoring {
    pub(crate) fn new(node: Arc<Node>) -> Monitoring {
        Monitoring(Arc::new(Mutex::new(LocalClient::running(node))))
    }

    /// Waits until earlier requests have ended, and returns a new session of a client at `addr`. It
    /// has logged in with the credentials, or else is the default user. Where metrics need no
    /// login, a session without credentials may do everything.
    pub(crate) async fn log_in(
        &self,
        node: &Node,
        addr: String,
        credentials: &Credentials,
    ) -> Result<OwnedMutexGuard<LocalClient>, Failure> {
        let mut client = self.0.clone().lock_owned().await;
        if credentials.is_none() && node.config().http.metrics_without_login {
            client.start_monitoring_session(addr, &Access::new(None));
        } else {
            client.start_monitoring_session(addr, &node.access);
        }
        let Some((user, password)) = credentials.clone() else { return Ok(client) };
        spawn_blocking(move || call(&mut client, &[b"AUTH", &user, &password]).map(|_| client))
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
