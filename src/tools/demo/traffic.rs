//! The demo's application: page views and heartbeats of made-up users, on every node.

use super::node::DemoNode;
use crate::remote::grouped;
use headcount_base::number::parse_u64;
use headcount_client::Reply;
use rand::random_range;

pub(super) const PREFIX: &str = "demo:";
pub(super) const VIEWS: &str = "demo:views";
pub(super) const ONLINE: &str = "demo:online";
const HEARTBEAT_SECONDS: &str = "10";
/// Each heartbeat is from a random user. With this many, about half of them are online.
const USER_COUNT: u32 = 150;

pub(super) struct Traffic {
    is_running: bool,
    /// The sum of the increments that nodes have acknowledged.
    pub(super) views: u64,
}

/// What one node answers.
pub(super) struct Counts {
    pub(super) views: u64,
    pub(super) online: u64,
}

impl Traffic {
    pub(super) fn new(is_running: bool) -> Traffic {
        Traffic { is_running, views: 0 }
    }

    /// Whether the demo has any keys, or is about to create them.
    pub(super) fn has_begun(&self) -> bool {
        self.is_running || self.views > 0
    }

    /// Returns a message for the user.
    pub(super) fn pause_or_resume(&mut self) -> String {
        self.is_running = !self.is_running;
        match self.is_running {
            true => "The traffic runs.".to_owned(),
            false => format!("The traffic is paused after {} page views.", grouped(self.views)),
        }
    }

    /// Lets one user visit each node that serves clients.
    pub(super) fn send(&mut self, nodes: &mut [DemoNode<'_>]) {
        if !self.is_running {
            return;
        }
        for node in nodes {
            let user = format!("user{}", random_range(1..=USER_COUNT));
            let views: u64 = random_range(1..=5);
            if node.call(&["SADDEX", ONLINE, HEARTBEAT_SECONDS, &user]).is_ok()
                && node.call(&["INCRBY", VIEWS, &views.to_string()]).is_ok()
            {
                self.views += views;
            }
        }
    }
}

/// Returns the counts of a node, or `None` if it does not serve them.
pub(super) fn counts(node: &mut DemoNode<'_>) -> Option<Counts> {
    let mut read = |command: &[&str]| match node.call(command).ok()? {
        Reply::Bulk(digits) => parse_u64(&digits),
        Reply::Integer(count) => count.try_into().ok(),
        _ => Some(0),
    };
    Some(Counts { views: read(&["GET", VIEWS])?, online: read(&["SCARD", ONLINE])? })
}
