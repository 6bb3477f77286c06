//! Warns of the commands that clients have been sending, and that fail once there are several
//! groups. Each node counts those of its own clients, so all nodes are asked.

use super::{call_for_text, replication_info};
use crate::cli::{Login, ServerAddress};
use crate::remote::{self, grouped};
use headcount_client::Client;
use headcount_resp::info_text::{field, fields, numbered, part};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::thread;

/// The beginning of the line of INFO that has a node's counts.
const COUNTS: &str = "cross_slot_commands:";
const FOUND: &str = "Warning: clients have sent commands that fail when several groups have slots. Since each node's \
    start or CONFIG RESETSTAT:";
const ADVICE: &str = "Commands on keys of several slots get CROSSSLOT, and the others are refused. Before you spread the \
    keys, give those that are used together the same hash tag, as in {user:7}:cart and {user:7}:orders, and let \
    scripts declare all their keys. Then run CONFIG RESETSTAT on each node, and check with --dry-run.";
const INCOMPLETE: &str = "Warning: commands on keys of several slots get CROSSSLOT when several groups have slots. It \
    is not known whether the clients of these nodes send any:";

/// The section `replication` of a node's INFO, or why the node could not be asked.
struct NodeInfoReport {
    node: String,
    info: Result<String, String>,
}

/// Returns the warning, which is empty if all nodes say that they have had no such command.
pub(crate) fn warning(client: &mut Client, login: &Login) -> String {
    let info = replication_info(client).map_err(|error| error.to_string());
    let peers: Vec<String> = numbered(info.as_deref().unwrap_or_default(), "peer")
        .map(|line| part(line, "node").to_owned())
        .collect();
    let mut reports = vec![NodeInfoReport { node: login.target.to_string(), info }];
    let members = call_for_text(client, &[b"CLUSTER", b"NODES"]).map_err(|error| error.to_string());
    // Each unreachable node takes seconds, so all are asked in parallel.
    thread::scope(|scope| {
        let members = &members;
        let asked: Vec<_> =
            peers.iter().map(|id| (id, scope.spawn(move || ask(id, members, login)))).collect();
        for (id, thread) in asked {
            let info = thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
            reports.push(NodeInfoReport { node: format!("node {id}"), info });
        }
    });
    describe(&reports)
}

/// Returns the INFO of a peer. `members` is the reply of CLUSTER NODES.
fn ask(id: &str, members: &Result<String, String>, login: &Login) -> Result<String, String> {
    let target = address(members.as_ref()?, id).ok_or("its address for clients is not known")?;
    let info = remote::connect(&Login { target: target.clone(), ..login.clone() })
        .and_then(|mut client| replication_info(&mut client))
        .map_err(|error| error.to_string())?;
    match field(&info, "node_id") == id {
        true => Ok(info),
        false => Err(format!("another server answers at {target}")),
    }
}

/// Finds in the reply of CLUSTER NODES where clients reach a node.
fn address(members: &str, id: &str) -> Option<ServerAddress> {
    let mut lines = members.lines().filter_map(|line| line.split_once(' '));
    let (_, rest) = lines.find(|(long_id, _)| long_id.ends_with(id))?;
    let (host, port) = rest.split_once('@')?.0.rsplit_once(':')?;
    let port = port.parse().ok().filter(|port| *port != 0)?;
    Some(ServerAddress::Tcp { host: host.trim_matches(['[', ']']).to_owned(), port })
}

fn describe(reports: &[NodeInfoReport]) -> String {
    let mut sums: BTreeMap<&str, u64> = BTreeMap::new();
    let mut gaps = String::new();
    for NodeInfoReport { node, info } in reports {
        match info.as_ref().map(|info| info.lines().find_map(|line| line.strip_prefix(COUNTS))) {
            Ok(Some(counts)) => {
                for (command, count) in fields(counts) {
                    let sum = sums.entry(command).or_default();
                    *sum = sum.saturating_add(count.parse().unwrap_or(0));
                }
            }
            Ok(None) => gaps += &format!("  {node} runs a release that does not count them\n"),
            Err(reason) => gaps += &format!("  {node} could not be asked: {reason}\n"),
        }
    }
    let mut text = String::new();
    if !sums.is_empty() {
        text += &format!("{FOUND}\n{}{ADVICE}\n", table(sums.into_iter().collect()));
    }
    if !gaps.is_empty() {
        text += &format!("{INCOMPLETE}\n{gaps}");
    }
    text
}

/// Formats a line for each command, the most frequent first.
fn table(mut counts: Vec<(&str, u64)>) -> String {
    counts.sort_by_key(|(_, count)| Reverse(*count));
    let names = counts.iter().map(|(command, _)| command.len()).max().unwrap_or(0);
    let digits = counts.first().map_or(0, |(_, count)| grouped(*count).len());
    let line = |(command, count): &(&str, u64)| {
        let (name, count) = (command.to_uppercase().replace('|', " "), grouped(*count));
        format!("  {name:names$}  {count:>digits$}  {}\n", meaning(command))
    };
    counts.iter().map(line).collect()
}

/// Says which uses of a command the nodes have counted.
fn meaning(command: &str) -> &'static str {
    match command.trim_end_matches("_ro") {
        "exec" => "transactions on keys of several slots",
        "eval" | "evalsha" | "fcall" => "scripts on keys of several slots, or on undeclared keys",
        "sort" => "with BY, GET or STORE on keys of other slots",
        "flushall" | "flushdb" => "in transactions or scripts: send it by itself",
        "swapdb" => "not possible with several groups",
        _ => "on keys of several slots",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(node: &str, info: Result<&str, &str>) -> NodeInfoReport {
        NodeInfoReport {
            node: node.to_owned(),
            info: info.map(str::to_owned).map_err(str::to_owned),
        }
    }

    #[test]
    fn counts_are_added_up_and_gaps_are_named() {
        let text = describe(&[
            report("a", Ok("peers:3\r\ncross_slot_commands:exec=1,sunion=900\r\n")),
            report("b", Ok("cross_slot_commands:sunion=300\r\n")),
            report("c", Ok("peers:3\r\n")),
            report("d", Err("no answer")),
        ]);
        let expected = [
            FOUND,
            "  SUNION  1,200  on keys of several slots",
            "  EXEC        1  transactions on keys of several slots",
            ADVICE,
            INCOMPLETE,
            "  c runs a release that does not count them",
            "  d could not be asked: no answer",
        ];
        assert_eq!(text.lines().collect::<Vec<_>>(), expected);
        assert_eq!(describe(&[report("a", Ok("cross_slot_commands:\r\npeers:0\r\n"))]), "");
    }

    #[test]
    fn addresses_come_from_cluster_nodes() {
        let members = "0000000a ::1:7001@8001 master - 0\n0000000b :0@8002 handshake - 0\n";
        let Some(ServerAddress::Tcp { host, port }) = address(members, "0000000a") else {
            panic!()
        };
        assert_eq!((&*host, port), ("::1", 7001));
        assert!(address(members, "0000000b").is_none());
    }
}
