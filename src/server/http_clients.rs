//! Serves the connections through which HTTP requests run their commands.
//!
//! The HTTP server's thread for commands has the state of a serving thread, and usually both ends
//! of such a connection are its tasks. So a request is forwarded and waits like that of any client,
//! but needs no socket and wakes no other thread.

use super::scripts::ScriptRunner;
use super::transport::Transport;
use super::workers::{ClientRegistration, WorkerState};
use super::{connection, unused_memory};
use headcount_http::{Connect, RequestClient};
use headcount_node::clients::flag;
use headcount_node::clock::unix_ms;
use headcount_node::{NewClient, Node};
use std::cell::LazyCell;
use std::rc::Rc;
use std::sync::Arc;
use tokio::io::{DuplexStream, duplex};
use tokio::task::spawn_local;

/// Capacity of a connection, in each direction.
const DUPLEX_BYTES: usize = 64 << 10;

/// Returns the function that opens connections. It has to be called in that thread's runtime.
pub(crate) fn connector(node: Arc<Node>, scripts: ScriptRunner) -> Connect {
    // A server that only answers health checks and scrapes needs no buffers and no timer.
    let shared = LazyCell::new(move || {
        let returning = node.clone();
        spawn_local(async move { unused_memory::keep_returning(&returning.keyspace).await });
        WorkerState::start(node, scripts)
    });
    Box::new(move |client| connect(&shared, client))
}

fn connect(shared: &Rc<WorkerState>, client: RequestClient) -> Option<DuplexStream> {
    let RequestClient { addr, account, is_monitoring } = client;
    let new = NewClient { addr, laddr: String::new(), unix_socket: false, created_ms: unix_ms() };
    let registration = ClientRegistration::new(&shared.node, &shared.thread_stats, new)?;
    registration.client.set_flag(flag::MONITORING, is_monitoring);
    registration.client.edit_names(|names| names.account = account);
    let (shared, (near, far)) = (shared.clone(), duplex(DUPLEX_BYTES));
    spawn_local(async move {
        connection::serve(shared, Transport::Http(far), registration.client.clone()).await;
        drop(registration);
    });
    Some(near)
}
