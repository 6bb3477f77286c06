//! CLUSTER INFO.

use super::{ALWAYS, BASE, status};
use crate::shared::cluster_members::{ClusterMember, members};
use crate::table::Command;
use crate::{Call, CommandError};
use headcount_base::KEY_SLOTS;
use headcount_replication::{GroupStatus, Status};

pub(crate) const INFO: Command = Command {
    name: "info",
    arity: 2,
    flags: ALWAYS,
    summary: "Reports the health and size of the cluster as this node sees it.",
    tips: &["nondeterministic_output"],
    run: info,
    ..BASE
};

fn info(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let text = text(&status(call)?);
    call.reply.verbatim(b"txt", text.as_bytes());
    Ok(())
}

/// Returns the reply of CLUSTER INFO. A slot fails if no node of its group can be reached. There
/// are no elections, so the epochs stay 0.
fn text(status: &Status) -> String {
    let nodes = status.peers.len() + 1;
    let (groups, uses_tls) = (status.groups(), status.clients.port == 0);
    let size = groups.iter().filter(|group| group.slots > 0).count();
    let is_down = |group: &&GroupStatus<'_>| {
        group.name != status.group
            && !members(status, uses_tls, group.name).iter().any(ClusterMember::is_online)
    };
    let failed: usize = groups.iter().filter(is_down).map(|group| group.slots).sum();
    let (state, served) = (if failed == 0 { "ok" } else { "fail" }, KEY_SLOTS - failed);
    format!(
        "cluster_state:{state}\r\n\
         cluster_slots_assigned:{KEY_SLOTS}\r\n\
         cluster_slots_ok:{served}\r\n\
         cluster_slots_pfail:0\r\n\
         cluster_slots_fail:{failed}\r\n\
         cluster_known_nodes:{nodes}\r\n\
         cluster_size:{size}\r\n\
         cluster_current_epoch:0\r\n\
         cluster_my_epoch:0\r\n"
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shared::cluster_members::tests::peer;

    #[test]
    fn every_slot_is_served_and_every_member_counted() {
        let group = "main".to_owned();
        let status = Status { group, peers: vec![peer(2), peer(3)], ..Status::default() };
        let text = text(&status);
        for line in ["cluster_state:ok", "cluster_slots_ok:16384", "cluster_known_nodes:3"] {
            assert!(text.split("\r\n").any(|found| found == line), "{line} in {text}");
        }
        assert!(text.ends_with("cluster_my_epoch:0\r\n"));
    }
}
