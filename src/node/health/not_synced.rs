//! The error of SYNCED, which says whose writes may be missing.

use super::text::time;
use headcount_replication::{Lack, MissingNode};
use headcount_resp::ErrorCode;

/// The error for a call whose time is over while it waits for these nodes.
pub fn not_synced(missing: &[MissingNode]) -> String {
    let why = match missing {
        [] => "this node has been too busy to ask the others".to_owned(),
        _ => missing.iter().map(describe).collect::<Vec<_>>().join("; "),
    };
    format!("{} {why}; nothing was done. Try again later", ErrorCode::NotSynced)
}

fn describe(MissingNode { node, address, lack, age_ms }: &MissingNode) -> String {
    let (name, age) = (format!("{address} ({node:08x})"), time(*age_ms));
    let why = match lack {
        Lack::Unmet => {
            return format!(
                "{name} has reached no node of its cluster in the {age} since its start"
            );
        }
        Lack::Loading => return format!("{name} is loading its data"),
        Lack::Disconnected => "is not connected",
        Lack::Unanswered => "has not answered",
        Lack::OtherView => "knows other members or key slots",
        Lack::Unfetched => "is still sending its data",
    };
    format!("{name} {why}, and its writes of the last {age} may be missing")
}
