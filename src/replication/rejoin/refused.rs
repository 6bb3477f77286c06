//! What a node does that the members have forgotten and therefore refuse.

use super::{OwnStreams, Rejoining};
use crate::base::Replica;
use crate::replication::members::View;
use crate::replication::peers::Peers;
use crate::replication::versions::VersionReports;
use crate::replication::wire::{Away, Forgotten};

/// How a node that was forgotten becomes a member again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Return {
    /// It fetches the members' data, and writes again what only it had written.
    Anew,
    /// It keeps its data, because no member is known to have it: its group may have no other node.
    WithData,
}

impl Rejoining {
    /// Decides whether this node may rejoin now, and how. A peer at `address` has refused it as
    /// forgotten; `away` are the members that the others cannot reach. Logs what is in the way.
    pub fn may_rejoin(
        &mut self,
        own: OwnStreams<'_>,
        reports: VersionReports<'_>,
        address: &str,
        refusal: &Forgotten,
        away: &[Away],
    ) -> Option<Return> {
        let has_no_more = |away: &Away| knows_end_at(reports.peers, away) || own.are_all_known();
        let keepers = keepers(reports.view, refusal);
        let is_away = |node: &u32| away.iter().any(|away| away.node == *node);
        // Keepers that are away may yet be forgotten, and then nobody else has this node's keys.
        let are_all_away = own.is_divided && !keepers.is_empty() && keepers.iter().all(is_away);
        if !refusal.settled || !away.iter().all(has_no_more) || are_all_away {
            self.wait_for(away);
            return None;
        }
        let by = refusal.members.iter().find(|entry| entry.node == refusal.by);
        let is_mutual = by.is_some_and(|by| {
            let known = reports.view.get(by.node);
            known.is_some_and(|known| known.incarnation == by.incarnation && !known.is_member())
        });
        if is_mutual {
            tracing::error!(
                "This node and the one at {address} have forgotten each other, and stay apart. Choose \
                 one to give up, and run FLUSHALL and CLUSTER RESET there"
            );
            return None;
        }
        self.awaited.clear();
        Some(if own.is_divided && keepers.is_empty() { Return::WithData } else { Return::Anew })
    }

    /// Records that this node, which is forgotten, cannot rejoin before these members are back.
    fn wait_for(&mut self, away: &[Away]) {
        let nodes: Vec<u32> = away.iter().map(|away| away.node).collect();
        if nodes.is_empty() || self.awaited == nodes {
            return;
        }
        let names: Vec<String> = nodes.iter().map(|node| format!("{node:08x}")).collect();
        let names = names.join(", ");
        tracing::error!(
            "The cluster has forgotten this node, which was away for too long. The node cannot rejoin \
             while {names} is away, which may have writes of this node that no other has. Until then \
             this node and the others count apart. Start {names}, or run CLUSTER FORGET {names} on a \
             member"
        );
        self.awaited = nodes;
    }
}

/// The members that are known to have this node's keys, in a cluster with several groups.
fn keepers(view: &View, refusal: &Forgotten) -> Vec<u32> {
    let members = refusal.members.iter().filter(|entry| entry.is_member());
    members.filter(|entry| view.is_keeper(entry)).map(|entry| entry.node).collect()
}

/// Whether a member that is away can have no more of this node's streams than it had reported: this
/// node has not connected with it since.
fn knows_end_at(peers: &Peers, away: &Away) -> bool {
    let peer = peers.get(&away.node);
    let (run, dialled) = peer.map(|peer| (peer.run(), peer.dialled())).unwrap_or_default();
    match run == away.run {
        true => away.last_connection.is_some_and(|last| dialled <= last),
        false => away.last_connection.is_some() && run < away.run,
    }
}

impl OwnStreams<'_> {
    /// Whether the members have everything of these streams that was ever sent.
    fn are_all_known(&self) -> bool {
        let me = self.identity.replica();
        self.known.iter().all(|known| {
            let sent = match known.epoch == me.epoch {
                true => self.present.sent().max(self.present.before()),
                false => self.versions.held(Replica { epoch: known.epoch, ..me }),
            };
            sent <= known.upto
        })
    }
}
