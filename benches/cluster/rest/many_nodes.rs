//! Compares many nodes at rest with as many Redis nodes in cluster mode.

use super::{idle_rows, turn};
use crate::Extent;
use crate::group::{Group, LOG};
use crate::moves::give;
use crate::poll::{PATIENCE, until};
use crate::tools::server::Server;
use crate::tools::table;
use headcount_base::{FIRST_GROUP, KEY_SLOTS, key_slot};
use headcount_client::Reply;
use headcount_testkit::free_port;
use headcount_testkit::print::text;
use std::io;
use std::ops::Range;
use std::thread::sleep;
use std::time::Duration;

/// Headcount's default. Both sides get it, because it decides how often nodes ping each other.
const TIMEOUT: [&str; 2] = ["--cluster-node-timeout", "5000"];
const KEYS: usize = 1_000;
const STEP: Duration = Duration::from_millis(100);

/// Node `n` is in the group `n % groups`, and the groups have equal shares of the slots.
#[derive(Clone, Copy)]
struct Layout {
    nodes: usize,
    groups: usize,
}

impl Layout {
    fn slots(self, group: usize) -> Range<usize> {
        KEY_SLOTS * group / self.groups..KEY_SLOTS * (group + 1) / self.groups
    }
}

/// Returns the table of results.
///
/// # Errors
/// Fails if a server ends or returns an error, or if the nodes do not connect.
pub fn compare(extent: &Extent) -> io::Result<String> {
    let (nodes, mut rows) = (extent.many_nodes, Vec::new());
    for (name, groups) in [("one group", 1), ("groups of three", nodes / 3)] {
        let layout = Layout { nodes, groups };
        let sides = [start_redis(layout)?, start_nodes(layout)?];
        sides.iter().try_for_each(|side| fill(side, layout))?;
        // The nodes compare their data when they have met, and after a move. There may be no moment
        // at which none of so many does, so this cannot be waited for.
        sleep(7 * turn(extent));
        rows.extend(idle_rows(name, &sides, extent)?);
    }
    Ok(format!(
        "## Many nodes at rest\n\n{nodes} nodes beside {nodes} of {} in cluster mode, where a group is a primary with \
         its replicas. Both have {KEYS} keys, a log, and a `cluster-node-timeout` of 5 s. Numbers are those of all \
         processes together, as medians of {} turns; a ratio is the median (least–most) of the turns.\n\n{}",
        Server::redis()?.version()?,
        extent.turns,
        table(&["", "redis", "nodes", "ratio"], &rows)
    ))
}

fn start_nodes(layout: Layout) -> io::Result<Group> {
    let name = |group| if group == 0 { FIRST_GROUP.to_owned() } else { format!("g{group}") };
    let names: Vec<String> = (0..layout.nodes).map(|node| name(node % layout.groups)).collect();
    let flags = names.iter().map(|name| [&LOG[..], &TIMEOUT, &["--cluster-group", name]].concat());
    let flags: Vec<Vec<&str>> = flags.collect();
    let nodes = Group::nodes_with(&flags.iter().map(Vec::as_slice).collect::<Vec<_>>())?;
    for group in 1..layout.groups {
        give(&nodes.servers[0], &nodes.servers[group], layout.slots(group))?;
    }
    Ok(nodes)
}

fn start_redis(layout: Layout) -> io::Result<Group> {
    let mut servers: Vec<Server> = Vec::new();
    for _ in 0..layout.nodes {
        let bus_port = free_port().to_string();
        let flags = ["--cluster-enabled", "yes", "--cluster-port", &bus_port];
        let server = Server::redis_with(&[&LOG[..], &TIMEOUT, &flags].concat())?;
        let port = server.address().port().to_string();
        if let Some(first) = servers.first() {
            call_until_accepted(first, &["CLUSTER", "MEET", "127.0.0.1", &port, &bus_port])?;
        }
        servers.push(server);
    }
    for (group, primary) in servers[..layout.groups].iter().enumerate() {
        let slots = layout.slots(group);
        let (first, last) = (slots.start.to_string(), (slots.end - 1).to_string());
        call_until_accepted(primary, &["CLUSTER", "ADDSLOTSRANGE", &first, &last])?;
        let id = text(&primary.call(&["CLUSTER", "MYID"])?);
        for replica in servers[group..].iter().step_by(layout.groups).skip(1) {
            call_until_accepted(replica, &["CLUSTER", "REPLICATE", &id])?;
        }
    }
    for server in &servers {
        until(PATIENCE, STEP, || {
            let known = text(&server.call(&["CLUSTER", "NODES"])?);
            let is_syncing = server.info_section("replication")?.contains("link_status:down");
            Ok(known.matches(" connected").count() == layout.nodes && !is_syncing)
        })?;
    }
    Ok(Group::of_redis(servers))
}

fn fill(side: &Group, layout: Layout) -> io::Result<()> {
    for key in (0..KEYS).map(|number| format!("key:{number}")) {
        let slot = usize::from(key_slot(key.as_bytes()));
        let group = (0..layout.groups).take_while(|it| layout.slots(*it).end <= slot).count();
        call_until_accepted(&side.servers[group], &["INCR", &key])?;
    }
    Ok(())
}

/// Repeats a command while the server refuses it, because it does not know its cluster yet.
fn call_until_accepted(server: &Server, words: &[&str]) -> io::Result<()> {
    until(PATIENCE, STEP, || Ok(!matches!(server.call(words)?, Reply::Error(_))))
}
