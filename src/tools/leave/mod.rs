//! `headcount leave`: takes a running node out of its cluster.
//!
//! The node itself judges whether it may leave, and hands over its data, its role and its vote for
//! the primary (CLUSTER LEAVE). This module hands over its vote on linearizable keys, shuts it
//! down, and asks the other nodes whether it is gone. `headcount scale` leaves the shutdown to the
//! orchestrator.

mod vote;

use crate::cli::{LeaveOptions, Login, ServerAddress};
use crate::remote::{self, RemoteError, ask, call, call_for_text, say};
use headcount_client::{Client, Reply};
use headcount_resp::KnownError;
use headcount_resp::info_text::{field, numbered, part};
use std::thread;
use std::time::{Duration, Instant};
use thiserror::Error;
use vote::VoteTransfer;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How long a node may take to shut down, and the others to notice that.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a node goes on leaving after the subcommand has last asked it, as after Ctrl-C.
const LEASE: Duration = Duration::from_secs(5);
const VOTE: &str = "the node's vote on linearizable keys to move";

/// Why the node has not left. The text is shown to the user.
#[derive(Debug, Error)]
pub enum LeaveError {
    #[error(transparent)]
    Remote(#[from] RemoteError),
    #[error("The node cannot give up its vote on linearizable keys: {0}")]
    Vote(String),
    #[error("Gave up waiting for {0}. The node stays in the cluster")]
    Timeout(String),
    #[error(
        "Node {0} has shut down, but is still a member, and may have writes that the others lack. \
         Start it, and run this again"
    )]
    StillMember(String),
    #[error(
        "Node {0} has shut down, but no other node can be asked whether it has left. Keep its \
         `dir` until `headcount status` on another node no longer lists it"
    )]
    Unconfirmed(String),
}

/// Runs `headcount leave`, and returns once the node has ended its membership.
///
/// # Errors
/// Fails if a group would lose its keys or its majority, or if the timeout passes. The node then
/// goes on as a member.
pub fn run(options: &LeaveOptions) -> Result<(), LeaveError> {
    let LeaveOptions { login, timeout } = options;
    let mut client = remote::connect(login)?;
    let node = field(&replication_info(&mut client)?, "node_id").to_owned();
    let others = other_nodes(&mut client, login)?;
    hand_over(&mut client, |_| true, *timeout, LEASE)
        .and_then(|()| shut_down(&mut client))
        .inspect_err(|_| stay(login))?;
    await_removal(&node, others)?;
    say(&format!("Node {node} has left the cluster and shuts down. Its `dir` may be deleted"));
    Ok(())
}

/// Waits until a shutdown of a node within the time of the `lease` will take it out of the cluster.
/// Its vote on linearizable keys goes to a node whose address `stays` accepts. After an error the
/// node may still be leaving, until [`stay`] is called or the lease ends.
pub(crate) fn hand_over(
    client: &mut Client,
    stays: impl Fn(&str) -> bool,
    timeout: Duration,
    lease: Duration,
) -> Result<(), LeaveError> {
    let (began, mut vote, mut reported) = (Instant::now(), VoteTransfer::default(), String::new());
    let seconds = lease.as_secs().min(u32::MAX.into()).to_string();
    loop {
        let awaited = match ask(client, &[b"CLUSTER", b"LEAVE", seconds.as_bytes()])? {
            Reply::Error(text) if KnownError::LeaveWaits.matches(&text) => {
                String::from_utf8_lossy(&text).replace(KnownError::LeaveWaits.text(), "")
            }
            Reply::Error(text) if KnownError::LeaveWaitsForVote.matches(&text) => VOTE.to_owned(),
            error @ Reply::Error(_) => return Err(remote::unexpected(&error).into()),
            _ => return Ok(()),
        };
        if began.elapsed() > timeout {
            return Err(LeaveError::Timeout(awaited));
        }
        // Nodes that begin to leave at the same time learn of each other in this pause.
        thread::sleep(POLL_INTERVAL);
        if awaited == VOTE {
            vote.advance(client, &stays)?;
        } else if awaited != reported {
            say(&format!("Waiting for {awaited}"));
            reported = awaited;
        }
    }
}

/// Lets a node that is leaving take its part again. One that cannot be reached does so when its
/// lease ends.
pub(crate) fn stay(login: &Login) {
    let _ = remote::connect(login).and_then(|mut it| call(&mut it, &[b"CLUSTER", b"LEAVE", b"0"]));
}

fn shut_down(client: &mut Client) -> Result<(), LeaveError> {
    match call(client, &[b"SHUTDOWN"]) {
        // A node that shuts down closes the connection without a reply.
        Ok(_) | Err(RemoteError::Broken(_)) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

fn replication_info(client: &mut Client) -> Result<String, RemoteError> {
    call_for_text(client, &[b"INFO", b"replication"])
}

/// Returns the logins for the connected peers of a node.
fn other_nodes(client: &mut Client, login: &Login) -> Result<Vec<Login>, RemoteError> {
    let login_of = |line: &str| {
        let (host, port) = line.split([' ', '@']).nth(1)?.rsplit_once(':')?;
        let (host, port) = (host.trim_matches(['[', ']']).to_owned(), port.parse().ok()?);
        Some(Login { target: ServerAddress::Tcp { host, port }, ..login.clone() })
    };
    let nodes = call_for_text(client, &[b"CLUSTER", b"NODES"])?;
    let peers = nodes.lines().filter(|it| !it.contains("myself") && it.contains(" connected"));
    Ok(peers.filter_map(login_of).collect())
}

/// Waits until one of the `others` no longer has the node as a member.
fn await_removal(node: &str, mut others: Vec<Login>) -> Result<(), LeaveError> {
    let began = Instant::now();
    while let Some(other) = others.last() {
        match remote::connect_for_info(other).and_then(|mut it| replication_info(&mut it)) {
            // Behind NAT, the address of a peer may lead to the node itself.
            Ok(info) if !["", node].contains(&field(&info, "node_id")) => {
                if numbered(&info, "peer").all(|peer| part(peer, "node") != node) {
                    return Ok(());
                } else if began.elapsed() > SHUTDOWN_TIMEOUT {
                    return Err(LeaveError::StillMember(node.to_owned()));
                }
                thread::sleep(POLL_INTERVAL);
            }
            _ => drop(others.pop()),
        }
    }
    Err(LeaveError::Unconfirmed(node.to_owned()))
}
