//! `headcount rebalance`: spreads the keys of a cluster over its groups of nodes.

mod cross_slot;
mod plan;
mod progress;

use crate::cli::{Login, RebalanceOptions};
use crate::remote::{self, RemoteError, call, call_for_text, grouped};
use headcount_client::Client;
use headcount_resp::info_text::{field, numbered, part};
use plan::{GroupSlots, SlotTransfer, ranges, shares, transfers};
use progress::MoveProgressDisplay;
use std::fmt::Write as _;
use std::io::{self, Write as _};
use std::thread;
use std::time::Duration;
use thiserror::Error;

const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Why the keys were not spread. The text is shown to the user.
#[derive(Debug, Error)]
pub enum RebalanceError {
    #[error(transparent)]
    Remote(#[from] RemoteError),
    #[error("{0} is not in a cluster: it has no cluster-port")]
    NoCluster(String),
    #[error("There is no group '{0}'. The groups are {1}")]
    NoGroup(String, String),
    #[error("Some group has to keep the keys: not all can be drained")]
    AllDrained,
    #[error("Group '{0}' has no node that could take keys")]
    NoNode(String),
    #[error(
        "No slots move while the data of group '{0}' is lost, because a backup could not be merged afterwards. \
         Restore it or give it up first: see docs/operate/recovery.md#the-problem-data-lost"
    )]
    DataLost(String),
    #[error(
        "Not all slots have reached group '{0}': their move was cancelled, or the group has lost \
         its nodes. Their keys are where they were"
    )]
    NotMoved(String),
    #[error("Cannot write the output: {0}")]
    Output(#[from] io::Error),
}

/// The slot assignment of a cluster, according to INFO.
struct ClusterSlots {
    groups: Vec<GroupSlots>,
    /// Number of slots that are migrating.
    moving: u64,
    /// A group that has lost its data, if there is any.
    lost: Option<String>,
}

/// Runs `headcount rebalance`, and returns once all keys have moved.
///
/// # Errors
/// Fails if the options do not fit the cluster, or the server cannot be asked. Moves that were
/// requested continue.
pub fn run(options: &RebalanceOptions) -> Result<(), RebalanceError> {
    let mut client = remote::connect(&options.login).and_then(remote::check_release)?;
    if !options.dry_run {
        await_moves(&mut client, &options.login)?;
    }
    let ClusterSlots { groups, lost, .. } = read(&mut client, &options.login)?;
    let weights = weights(&groups, &options.weights)?;
    let total = groups.iter().map(|group| group.slots.len()).sum();
    let shares = shares(&weights, total).ok_or(RebalanceError::AllDrained)?;
    let transfers = transfers(&groups, &shares);
    io::stdout().write_all(describe(&groups, &shares).as_bytes())?;
    // The warning changes neither what is done nor the exit code, even if nobody reads it.
    let _ = write!(io::stderr(), "{}", cross_slot::warning(&mut client, &options.login));
    if options.dry_run || transfers.is_empty() {
        return Ok(());
    }
    if let Some(group) = lost {
        return Err(RebalanceError::DataLost(group));
    }
    let words = request(&groups, &transfers)?;
    let words: Vec<&[u8]> = words.iter().map(String::as_bytes).collect();
    call(&mut client, &words)?;
    await_moves(&mut client, &options.login)?;
    check_arrival(&groups, &transfers, &read(&mut client, &options.login)?.groups)?;
    Ok(writeln!(io::stdout(), "All keys have moved")?)
}

/// Fails unless each transfer between the groups `before` has reached its group.
fn check_arrival(
    before: &[GroupSlots],
    transfers: &[SlotTransfer],
    after: &[GroupSlots],
) -> Result<(), RebalanceError> {
    for SlotTransfer { to, slots, .. } in transfers {
        let name = &before[*to].name;
        let has_all =
            |it: &GroupSlots| slots.iter().all(|slot| it.slots.binary_search(slot).is_ok());
        if !after.iter().any(|group| group.name == *name && has_all(group)) {
            return Err(RebalanceError::NotMoved(name.clone()));
        }
    }
    Ok(())
}

/// Returns the weight of each group. A group without nodes can only be drained.
fn weights(groups: &[GroupSlots], wanted: &[(String, u64)]) -> Result<Vec<u64>, RebalanceError> {
    if let Some((name, _)) =
        wanted.iter().find(|(name, _)| !groups.iter().any(|group| group.name == *name))
    {
        let known: Vec<&str> = groups.iter().map(|group| &*group.name).collect();
        return Err(RebalanceError::NoGroup(name.clone(), known.join(", ")));
    }
    let weight = |group: &GroupSlots| {
        let wanted = wanted.iter().find(|(name, _)| *name == group.name);
        wanted.map_or(u64::from(!group.node.is_empty()), |(_, weight)| *weight)
    };
    Ok(groups.iter().map(weight).collect())
}

/// Returns the command that moves the slots.
fn request(
    groups: &[GroupSlots],
    transfers: &[SlotTransfer],
) -> Result<Vec<String>, RebalanceError> {
    let mut words = vec!["CLUSTER".to_owned(), "MIGRATESLOTS".to_owned()];
    for transfer in transfers {
        let to = &groups[transfer.to];
        if to.node.is_empty() {
            return Err(RebalanceError::NoNode(to.name.clone()));
        }
        words.push("SLOTSRANGE".to_owned());
        let ranges = ranges(&transfer.slots).into_iter();
        words.extend(ranges.flat_map(|(first, last)| [first.to_string(), last.to_string()]));
        words.extend(["NODE".to_owned(), to.node.clone()]);
    }
    Ok(words)
}

fn describe(groups: &[GroupSlots], shares: &[usize]) -> String {
    let width = groups.iter().map(|group| group.name.len()).max().unwrap_or(0);
    let mut text = String::new();
    for (group, share) in groups.iter().zip(shares) {
        let (name, has) = (&group.name, group.slots.len());
        let change = match has == *share {
            true => "unchanged".to_owned(),
            false => format!("-> {}", grouped(*share as u64)),
        };
        // Writing to a string cannot fail.
        let _ = writeln!(text, "{name:width$}  {:>6} slots {change}", grouped(has as u64));
    }
    text
}

/// Waits until no slot is moving, and shows the progress meanwhile.
fn await_moves(client: &mut Client, login: &Login) -> Result<(), RebalanceError> {
    let mut progress = MoveProgressDisplay::begin();
    loop {
        let ClusterSlots { moving, .. } = read(client, login)?;
        if moving == 0 {
            return Ok(());
        }
        if progress.is_due() {
            progress.show(moving, &remote::overview(client)?.moves);
        }
        thread::sleep(POLL_INTERVAL);
    }
}

fn read(client: &mut Client, login: &Login) -> Result<ClusterSlots, RebalanceError> {
    parse(&replication_info(client)?)
        .ok_or_else(|| RebalanceError::NoCluster(login.target.to_string()))
}

fn replication_info(client: &mut Client) -> Result<String, RemoteError> {
    call_for_text(client, &[b"INFO", b"replication"])
}

/// Reads the section `replication` of INFO; `None` if the node has no `cluster-port`.
fn parse(info: &str) -> Option<ClusterSlots> {
    let value = |name| Some(field(info, name)).filter(|value| !value.is_empty());
    let nodes: Vec<(&str, &str)> = std::iter::once((value("group")?, value("node_id")?))
        .chain(numbered(info, "peer").map(|line| (part(line, "group"), part(line, "node"))))
        .collect();
    let group = |line| {
        let name = part(line, "name");
        let node = nodes.iter().find(|(group, _)| *group == name).map_or("", |(_, node)| node);
        GroupSlots {
            name: name.to_owned(),
            node: node.to_owned(),
            slots: slots(part(line, "ranges")),
        }
    };
    Some(ClusterSlots {
        groups: numbered(info, "group").map(group).collect(),
        moving: value("slots_moving")?.parse().ok()?,
        lost: value("data_lost_in").and_then(|names| names.split(',').next()).map(str::to_owned),
    })
}

fn slots(ranges: &str) -> Vec<u16> {
    let ranges = ranges.split_whitespace().filter_map(|range| range.split_once('-'));
    let ranges = ranges.filter_map(|(first, last)| Some((first.parse().ok()?, last.parse().ok()?)));
    ranges.flat_map(|(first, last): (u16, u16)| first..=last).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const INFO: &str = "role:master\r\nnode_id:00000001\r\npeers:1\r\n\
        peer0:node=00000002,addr=b:1,group=b\r\ngroup:main\r\nslots:16384\r\nslots_moving:0\r\n\
        moves_wait_for:\r\ngroups:2\r\n\
        group0:name=main,nodes=1,slots=16384,arriving=0,ranges=0-16383\r\n\
        group1:name=b,nodes=1,slots=0,arriving=0,ranges=\r\n";

    #[test]
    fn half_of_the_slots_go_to_the_second_group() {
        let ClusterSlots { groups, moving, .. } = parse(INFO).expect("a cluster");
        assert_eq!((moving, groups.len()), (0, 2));
        let shares = shares(&weights(&groups, &[]).expect("weights"), 16_384).expect("shares");
        assert_eq!(
            describe(&groups, &shares),
            "main  16,384 slots -> 8,192\nb          0 slots -> 8,192\n"
        );
        let words = request(&groups, &transfers(&groups, &shares)).expect("a command");
        assert_eq!(words.join(" "), "CLUSTER MIGRATESLOTS SLOTSRANGE 8192 16383 NODE 00000002");
        let stayed = check_arrival(&groups, &transfers(&groups, &shares), &groups);
        assert!(matches!(stayed, Err(RebalanceError::NotMoved(group)) if group == "b"));
        let unknown = weights(&groups, &[("c".to_owned(), 1)]).expect_err("no such group");
        assert_eq!(unknown.to_string(), "There is no group 'c'. The groups are main, b");
        assert!(parse("role:master\r\n").is_none());
    }
}
