//! Client ids that are unique in the cluster, so that CLIENT TRACKING can name any client.
//!
//! A node adds a random base to its ids. An id belongs to the node with the nearest base below it.

use super::{SingleServerView, State};
use crate::Clients;
use headcount_base::NodeId;
use headcount_replication::SingleServerMessage;
use std::ops::Range;

/// Bases exceed the ids of nodes without the view, and JavaScript's numbers hold all ids exactly.
const BASES: Range<u64> = 1 << 40..1 << 52;
/// How far above its node's base an id can be.
const SPAN: u64 = 1 << 40;

pub(super) struct ClientIds {
    pub(super) base: u64,
    /// The last id that was issued without the base. Other nodes know such clients by the sum.
    last_plain: u64,
}

impl ClientIds {
    pub(super) fn begin(clients: &Clients) -> ClientIds {
        let base = rand::random_range(BASES);
        ClientIds { base, last_plain: clients.skip_ids(base) }
    }
}

impl SingleServerView {
    /// The id by which other nodes know a client. The id 0, which is no client, stays.
    pub fn cluster_id(&self, id: u64) -> u64 {
        let ids = self.ids.get().filter(|ids| (1..=ids.last_plain).contains(&id));
        ids.map_or(id, |ids| ids.base + id)
    }

    /// The inverse of [`SingleServerView::cluster_id`].
    pub fn local_id(&self, id: u64) -> u64 {
        let plain = |ids: &ClientIds| id.checked_sub(ids.base).filter(|id| *id <= ids.last_plain);
        self.ids.get().and_then(plain).unwrap_or(id)
    }

    /// Whether the id is in the range of another node of the view.
    pub fn is_remote_client(&self, id: u64) -> bool {
        self.node_of(id, &self.state.lock()).is_some()
    }

    /// Sends a message to the node of a client. Returns false if that is no other node of the view.
    pub(crate) fn send_to_node_of(&self, client: u64, message: &SingleServerMessage<'_>) -> bool {
        let mut state = self.state.lock();
        let member = self.node_of(client, &state).and_then(|node| state.members.get_mut(&node));
        let Some(member) = member else { return false };
        member.send(message);
        true
    }

    fn node_of(&self, id: u64, state: &State) -> Option<NodeId> {
        let others =
            state.members.values().filter_map(|it| Some((it.pairing.id_base?, Some(it.node))));
        let bases = others.chain([(self.ids.get()?.base, None)]);
        bases.filter(|(base, _)| *base < id && id - base < SPAN).max()?.1
    }
}
