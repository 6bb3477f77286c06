//! Measures the latency of each level of keys, and of WAIT, for a client in each region.

use super::deployment::{Deployment, Plan};
use super::map::REGIONS;
use super::requests::{call, format_ms, time_ms};
use crate::Extent;
use crate::poll::{PATIENCE, until};
use crate::tools::{median, table};
use headcount_client::{Client, Reply};
use std::io;
use std::time::Duration;

const FLAGS: [&str; 6] =
    ["--primary-prefix", "lock:", "--linearizable-prefix", "exact:", "--appendonly", "yes"];

/// A row of the table.
struct Case {
    name: &'static str,
    /// The command and the prefix of its key.
    command: &'static str,
    /// The number of other regions that WAIT asks for after the command.
    regions: i64,
    has_quorum: bool,
}

const LOCAL: Case = Case { name: "local", command: "INCR views:", regions: 0, has_quorum: false };
const CASES: [Case; 7] = [
    LOCAL,
    Case { name: "local, and `WAIT 1 … REGIONS`", regions: 1, ..LOCAL },
    Case { name: "local, and `WAIT 2 … REGIONS`", regions: 2, ..LOCAL },
    Case { name: "primary", command: "INCR lock:", ..LOCAL },
    Case { name: "primary with a quorum", command: "INCR lock:", has_quorum: true, ..LOCAL },
    Case { name: "linearizable", command: "INCR exact:", ..LOCAL },
    Case { name: "linearizable, GET", command: "GET exact:", ..LOCAL },
];

/// Returns the table.
///
/// # Errors
/// Fails if a server ends or returns an error.
pub fn measure(extent: &Extent) -> io::Result<String> {
    let (without, with) = (start("no", extent)?, start("yes", extent)?);
    let mut rows = Vec::new();
    for case in &CASES {
        let mut row = vec![case.name.to_owned()];
        for client in &mut if case.has_quorum { &with } else { &without }.clients()? {
            row.push(cell(client, case, extent)?);
        }
        println!("{}", row.join("  "));
        rows.push(row);
    }
    Ok(format!(
        "Milliseconds for an INCR, by the region of the client and its node. The primary is in eu. A cell has the median of {} keys, \
         and for\nlinearizable keys also the least and the most.\n\n{}",
        extent.far_samples,
        table(&[&["level"][..], &REGIONS].concat(), &rows)
    ))
}

/// Starts the nodes, and waits until the primary is in eu and all linearizable keys have an owner.
fn start(quorum: &str, extent: &Extent) -> io::Result<Deployment> {
    let flags = [&FLAGS[..], &["--primary-quorum", quorum]].concat();
    let nodes =
        Deployment::headcount(Plan { has_voters: true, flags: &flags, ..Plan::THREE_NODES })?;
    let port = Reply::Bulk(nodes.servers[0].address().port().to_string().into_bytes());
    for node in &nodes.servers {
        until(PATIENCE, Duration::from_millis(100), || {
            let primary = node.call(&["SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"])?;
            Ok(matches!(primary, Reply::Array(address) if address.contains(&port)))
        })?;
    }
    let writes: Vec<String> =
        (0..extent.far_samples).map(|it| format!("INCR exact:{it}")).collect();
    call(&mut nodes.clients()?[0], &writes)?;
    Ok(nodes)
}

fn cell(client: &mut Client, case: &Case, extent: &Extent) -> io::Result<String> {
    let mut times_ms = Vec::new();
    for key in 0..extent.far_samples {
        let mut lines = vec![format!("{}{key}", case.command)];
        if case.regions > 0 {
            lines.push(format!("WAIT {} 10000 REGIONS", case.regions));
        }
        match time_ms(client, &lines)? {
            (_, Reply::Integer(count)) if count < case.regions => {
                return Err(io::Error::other(format!("WAIT has counted {count} regions")));
            }
            (ms, _) => times_ms.push(ms),
        }
    }
    times_ms.sort_by(f64::total_cmp);
    let [least, middle, most] =
        [times_ms[0], median(&times_ms), times_ms[times_ms.len() - 1]].map(format_ms);
    // The owners of linearizable keys are in all regions, so the keys differ in their latency.
    Ok(if case.command.ends_with("exact:") {
        format!("{middle} ({least}–{most})")
    } else {
        middle
    })
}
