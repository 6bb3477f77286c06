//! Asks nodes how they see their cluster.

use crate::cli::{Login, PlannedNode, ServerAddress};
use crate::remote::{self, RemoteError, call_for_text, voters};
use headcount_resp::info_text::{field, numbered, part};
use std::thread;

/// Another member, as one node sees it.
#[derive(Clone, Debug, Default)]
pub(crate) struct SurveyedPeer {
    pub(crate) node: String,
    pub(crate) address: String,
    pub(crate) group: String,
    /// Whether the member is alive, and both connections with it are open.
    pub(crate) is_reached: bool,
    /// Whether any connection with the member is open.
    pub(crate) is_connected: bool,
}

/// A group, as one node sees it.
#[derive(Clone, Debug, Default)]
pub(crate) struct SurveyedGroup {
    pub(crate) name: String,
    pub(crate) nodes: u64,
    /// Whether the group has key slots or is getting some.
    pub(crate) has_slots: bool,
}

/// The cluster, as one node that serves clients sees it.
#[derive(Clone, Debug, Default)]
pub(crate) struct NodeReport {
    /// The address under which the node was asked.
    pub(crate) address: String,
    pub(crate) is_leaving: bool,
    /// Whether the node's group takes decisions by a majority.
    pub(crate) needs_majority: bool,
    pub(crate) is_moving: bool,
    pub(crate) moves_wait_for: String,
    pub(crate) peers: Vec<SurveyedPeer>,
    pub(crate) groups: Vec<SurveyedGroup>,
    /// The addresses of the voters of linearizable keys.
    pub(crate) voters: Vec<String>,
}

/// The answers of several nodes.
#[derive(Debug, Default)]
pub(crate) struct Survey {
    pub(crate) reports: Vec<NodeReport>,
    /// Why each of the other nodes gave no report.
    pub(crate) errors: Vec<String>,
}

impl Survey {
    /// Asks all nodes in parallel, because each unreachable one may take seconds.
    pub(crate) fn of(nodes: &[PlannedNode], login: &Login) -> Survey {
        let mut survey = Survey::default();
        thread::scope(|scope| {
            let asked: Vec<_> =
                nodes.iter().map(|node| scope.spawn(|| report_of(&node.address, login))).collect();
            for thread in asked {
                match thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)) {
                    Ok(report) => survey.reports.push(report),
                    Err(error) => survey.errors.push(error.to_string()),
                }
            }
        });
        survey
    }

    pub(crate) fn report_at(&self, address: &str) -> Option<&NodeReport> {
        self.reports.iter().find(|report| report.address == address)
    }

    /// Returns the peers of all reports, so each member may occur several times.
    pub(crate) fn peers(&self) -> impl Iterator<Item = &SurveyedPeer> {
        self.reports.iter().flat_map(|report| &report.peers)
    }

    /// Returns a report in which a group has slots. Reports differ for a moment after each change.
    pub(crate) fn showing_slots_of(&self, group: &str) -> Option<&NodeReport> {
        let shows =
            |report: &&NodeReport| report.groups.iter().any(|it| it.name == group && it.has_slots);
        self.reports.iter().find(shows)
    }
}

/// Returns the login for the node that announces `address` to its peers.
pub(crate) fn login_at(login: &Login, address: &str) -> Login {
    let mut login = login.clone();
    if let ServerAddress::Tcp { host, .. } = &mut login.target {
        let announced = address.rsplit_once(':').map_or(address, |(host, _)| host);
        announced.trim_matches(['[', ']']).clone_into(host);
    }
    login
}

fn report_of(address: &str, login: &Login) -> Result<NodeReport, RemoteError> {
    let mut client = remote::connect(&login_at(login, address))?;
    let info = call_for_text(&mut client, &[b"INFO", b"replication"])?;
    let voters = voters(&mut client)?.into_iter().map(|voter| voter.address).collect();
    Ok(NodeReport {
        address: address.to_owned(),
        is_leaving: field(&info, "leaving") == "1",
        needs_majority: !field(&info, "primary_voters").is_empty(),
        is_moving: field(&info, "slots_moving") != "0",
        moves_wait_for: field(&info, "moves_wait_for").to_owned(),
        peers: numbered(&info, "peer").map(member).collect(),
        groups: numbered(&info, "group").map(group).collect(),
        voters,
    })
}

fn member(line: &str) -> SurveyedPeer {
    SurveyedPeer {
        node: part(line, "node").to_owned(),
        address: part(line, "addr").to_owned(),
        group: part(line, "group").to_owned(),
        is_reached: part(line, "health") == "alive" && part(line, "link") == "up",
        is_connected: part(line, "link") != "down",
    }
}

fn group(line: &str) -> SurveyedGroup {
    SurveyedGroup {
        name: part(line, "name").to_owned(),
        nodes: part(line, "nodes").parse().unwrap_or(0),
        has_slots: part(line, "slots") != "0" || part(line, "arriving") != "0",
    }
}
