//! Measures a command on a key of another node group, which has a node in each region.

use super::deployment::{Deployment, Plan};
use super::map::REGIONS;
use super::requests::{format_ms, time_ms};
use crate::Extent;
use crate::tools::{median, table};
use headcount_base::{KEY_SLOTS, key_slot};
use std::io;

pub fn compare(extent: &Extent) -> io::Result<String> {
    let mut keys = (0..).map(|number| format!("views:{number}"));
    let key = keys.find(|key| usize::from(key_slot(key.as_bytes())) >= KEY_SLOTS / 2);
    let request = [format!("INCR {}", key.expect("a key of the second group"))];
    let mut rows = Vec::new();
    for (name, has_labels) in [("with labels", true), ("without labels", false)] {
        let plan = Plan { groups: &["main", "b"], has_labels, ..Plan::THREE_NODES };
        let (servers, mut row) = (Deployment::headcount(plan)?, vec![name.to_owned()]);
        for client in &mut servers.clients()?[..REGIONS.len()] {
            let times_ms = (0..extent.far_samples).map(|_| Ok(time_ms(client, &request)?.0));
            row.push(format_ms(median(&times_ms.collect::<io::Result<Vec<_>>>()?)));
        }
        rows.push(row);
    }
    Ok(format!(
        "## A command on another group\n\nTwo groups have a node in each region. Milliseconds for an INCR that a node of one \
         forwards to the other. Medians of {} commands.\n\n{}",
        extent.far_samples,
        table(&[&["client in"][..], &REGIONS].concat(), &rows)
    ))
}
