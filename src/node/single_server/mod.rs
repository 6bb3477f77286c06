//! `single-server-view`: subscriptions, keyspace events, scripts and client-side caches cover the
//! cluster. In this module, "the view" is the single-server view, and never the membership view.
//! `cluster-enabled yes` turns the view off, because cluster clients add up the replies of the
//! nodes themselves, and a node cannot tell their connections from others.
//!
//! Each node replicates its subscription counts and tracking clients to all others. So commands are
//! answered from local state, also in transactions and scripts, and messages go only to nodes that
//! want them. `pairing`, `receipts` and `gaps` have the protocol.
//!
//! Each event is reported by one node:
//!
//! - The events of a command or an eviction: the node that executes it. A primary holds them back
//!   with the reply. Merges publish nothing.
//! - The events of an expiry: the primary of the slot's group, unless it reaches no majority.
//! - A change of a key that a client has read: the node that has executed the read, also when that
//!   node only merges the change.
//! - A change for a client in BCAST mode: the node from which the client would read the key.
//!
//! The origin of a forwarding round tells the target the client's id, and whether its reads are
//! tracked. The target records reads and writes under that id with the key locked, as for its own
//! clients. A follower cannot tell whose update it merges, so it forwards the tracked reads of a
//! client with NOLOOP to the primary. An invalidation can overtake the reply to the read that it
//! concerns, so it waits in the client's inbox until the round's replies are sent.
//!
//! `SingleServerView::changing` is taken before the locks of channels, tracking and scripts, and
//! `SingleServerView::state` after them. The holder of neither waits for a key or for the engine,
//! so a thread that holds keys may take both.

mod announcing;
mod client_ids;
mod gaps;
mod member;
mod missed;
mod pairing;
mod primaries;
mod receipts;
mod subscribers;

pub use receipts::Receipts;

use client_ids::ClientIds;
use gaps::Gaps;
use headcount_base::{NodeId, UnixMs};
use headcount_replication::{PrimaryRole, Roster, SingleServerMessage, SlotMap, SlotTable};
use member::Member;
use parking_lot::Mutex;
use primaries::Placement;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, OnceLock};
use tokio::sync::Notify;

/// What this node knows of its peers' clients, and what it has to tell its peers.
#[derive(Default)]
pub struct SingleServerView {
    is_on: AtomicBool,
    /// Whether a client of any peer has a subscription, or may have one by now.
    has_subscribers: AtomicBool,
    /// Held while a fact is read and announced, and while a pairing begins or ends. So the last
    /// message about a fact has its latest value.
    changing: Mutex<()>,
    state: Mutex<State>,
    /// Notified (all waiters) when a packet has arrived or a pairing has ended.
    progressed: Notify,
    /// Set when the view is first turned on.
    ids: OnceLock<ClientIds>,
    slot_table: OnceLock<Arc<SlotTable>>,
    /// How often clients have asked for the slots of the nodes, as cluster clients do.
    pub(crate) slots_asked: AtomicU64,
    /// How often clients have asked for a result that covers the cluster, and that a cluster client
    /// would add up over the nodes.
    pub(crate) sums_asked: AtomicU64,
    /// Set on every node of a cluster, even if its view is off.
    role: OnceLock<Arc<PrimaryRole>>,
    /// When CONFIG SET has last set `notify-keyspace-events` on any node (Unix ms), and to what.
    event_setting: Mutex<Option<(UnixMs, u32)>>,
    /// The slot table's map at the last tick.
    slot_map: Mutex<Arc<SlotMap>>,
}

#[derive(Default)]
struct State {
    /// The peers to which this node has a connection, by node id.
    members: BTreeMap<NodeId, Member>,
    gaps: Gaps,
    /// The place of this node, as its peers were told.
    own: Placement,
    roster: Roster,
    /// The value of `primary-prefix`.
    primary_prefixes: Vec<Vec<u8>>,
    /// Whether another node is the primary of this node's group.
    is_follower: bool,
}

impl SingleServerView {
    /// Records that a client has asked for the slots of the nodes, for the problem `view-mismatch`.
    pub fn note_slots_asked(&self) {
        self.slots_asked.fetch_add(1, Relaxed);
    }

    /// Records that a client has asked for a sum that covers the cluster, for the same problem.
    pub fn note_sum_asked(&self) {
        self.sums_asked.fetch_add(u64::from(self.is_on()), Relaxed);
    }

    /// Whether `single-server-view` is set on a node that can have peers.
    #[inline]
    pub fn is_on(&self) -> bool {
        self.is_on.load(Relaxed)
    }

    /// Whether a peer and this node have each other's state.
    pub fn includes(&self, node: NodeId) -> bool {
        self.state.lock().members.get(&node).is_some_and(Member::is_settled)
    }

    fn send_to_all(&self, message: &SingleServerMessage<'_>) {
        self.state.lock().members.values_mut().for_each(|member| member.send(message));
    }
}
