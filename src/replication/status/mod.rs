//! The status of replication, as reported by INFO, CLUSTER and COUNTER.INFO.

mod counter_report;
mod groups;
mod standoff;

pub use groups::GroupStatus;
pub use standoff::Standoff;

use super::groups::SlotMap;
use super::roster::Roster;
use super::settings::HEARTBEAT_MS_MAX;
use super::wire::{ClientAddress, Place, Service};
use headcount_base::decimal::Decimal;
use headcount_base::{NodeId, UnixMs};
use headcount_store::Keyspace;
use std::collections::BTreeMap;

/// The failure detector's opinion of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Health {
    Alive,
    Suspect,
    Down,
}

/// The status of one other member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerStatus {
    pub node: NodeId,
    /// The group of this member.
    pub group: String,
    pub address: String,
    pub health: Health,
    /// Where clients reach the peer.
    pub clients: ClientAddress,
    /// Whether the peer serves clients.
    pub service: Service,
    /// Age of this node's connection to the peer; `None` if there is none.
    pub out_age_ms: Option<u64>,
    /// Age of the peer's connection to this node; `None` if there is none.
    pub in_age_ms: Option<u64>,
    /// Time since the peer was last heard; `None` if it never was.
    pub last_contact_ms: Option<u64>,
    /// Number of batches that the peer has not confirmed.
    pub unconfirmed_batches: u64,
    /// Number of deltas in the batches that the peer has not confirmed.
    pub unconfirmed_deltas: u64,
    /// Age of the oldest write that the peer has not confirmed; 0 if it has confirmed all.
    pub lag_ms: u64,
    /// Age of the oldest write of the peer that this node may lack.
    pub data_age_ms: u64,
    /// The peer's wall clock minus this node's, as measured by round trips.
    pub clock_offset_ms: Option<i64>,
    /// A lower bound of the difference between the two clocks, which holds whatever the network
    /// delays were.
    pub clocks_differ_ms: u64,
    /// Whether the peer's latest writes were refused because they were stamped too far ahead.
    pub stamps_refused: bool,
    pub bytes_in: u64,
    pub bytes_out: u64,
    /// Whether this node is pulling what differs from the peer.
    pub syncing: bool,
    /// The peer's region and zone. They are empty until it has been connected since this node's
    /// start.
    pub place: Place,
    /// The shortest of the recent round trips to the peer; `None` until one was measured.
    pub round_trip_ms: Option<u64>,
    /// The member through which this node reaches the peer; `None` unless it needs a tunnel.
    pub relay: Option<NodeId>,
}

impl PeerStatus {
    /// Whether this node's connection to the peer is open.
    pub fn out_up(&self) -> bool {
        self.out_age_ms.is_some()
    }

    /// Whether the peer's connection to this node is open.
    pub fn in_up(&self) -> bool {
        self.in_age_ms.is_some()
    }

    /// Whether the peer is alive and both connections are open. A process that has ended closes its
    /// connections long before the failure detector declares it down.
    pub fn is_reached(&self) -> bool {
        self.health == Health::Alive && self.in_up() && self.out_up()
    }

    /// Whether the peer has missed several heartbeats, for example because it is frozen.
    pub fn is_silent(&self) -> bool {
        self.last_contact_ms.is_none_or(|age_ms| age_ms >= 3 * HEARTBEAT_MS_MAX)
    }
}

/// The deleted and expired data that waits for members which are away or lag.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GarbageStatus {
    /// Its estimated size; 0 while all members keep up.
    pub bytes: u64,
    /// The members for which it waits.
    pub awaited: Vec<NodeId>,
    /// Whether this node or a connected one has more than `cluster-garbage-budget` allows.
    pub is_over_budget: bool,
    /// Whether nothing of new keys and members is kept for these members.
    pub is_bounded: bool,
    /// When it will have filled `maxmemory`, if it goes on growing as it has.
    pub full_in_ms: Option<u64>,
    /// The nodes that are refused because their last visits were too short.
    pub kept_out: Vec<NodeId>,
}

/// The status of replication on this node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Status {
    pub node: NodeId,
    /// The group of this node.
    pub group: String,
    /// The region and zone of this node.
    pub place: Place,
    pub slot_map: SlotMap,
    /// What the moves of slots are waiting for; empty if none is in progress.
    pub moves_wait_for: Vec<String>,
    /// The groups whose connected nodes have none of the group's earlier data, each with the Unix
    /// time in milliseconds at which it started empty.
    pub losses: BTreeMap<String, UnixMs>,
    pub epoch: u32,
    pub incarnation: u64,
    pub address: String,
    /// Where clients reach this node.
    pub clients: ClientAddress,
    /// Whether this node serves clients.
    pub service: Service,
    /// The other members, by node id.
    pub peers: Vec<PeerStatus>,
    pub roster: Roster,
    /// Whether this node was told to leave. The roster says so only after its next review.
    pub is_leaving: bool,
    /// Age of the oldest write that this node may lack, of the nodes of its group that may be up.
    pub data_age_ms: u64,
    /// Whether this node has fetched only a part of what it lacked at its start.
    pub is_partial: bool,
    /// Whether this node may still lack data that a connected node of its group had when they met.
    pub awaits_comparison: bool,
    /// Whether this node has some of the writes of a connected node of its group, but lacks earlier
    /// ones. It then gets them key by key, so it may have half of a transaction.
    pub has_gap: bool,
    /// Whether the connected nodes of the group still need other nodes' writes from this one.
    pub is_only_source: bool,
    /// Whether this node receives nothing, because too much waits for its disk.
    pub waits_for_disk: bool,
    /// Why this node stays out of the cluster, if it does.
    pub standoff: Option<Standoff>,
    /// When this boot has given up its keys, because it was removed or they were old.
    pub gave_up_ms: Option<UnixMs>,
    /// Whether all members hold this node's membership view.
    pub view_agreed: bool,
    /// Number of batches that were drained so far.
    pub stream_batches: u64,
    /// Bytes of batches that are kept for peers that lag.
    pub window_bytes: u64,
    /// Number of keys that were changed here and are not drained yet.
    pub keys_waiting: u64,
    /// Number of keys with tombstones that not all members have confirmed.
    pub tombstones_waiting: u64,
    pub garbage: GarbageStatus,
    /// How often this node has pulled the whole state.
    pub full_resyncs: u64,
    /// Number of anti-entropy rounds that this node has begun.
    pub sync_rounds: u64,
    /// Number of keys that were pulled in anti-entropy rounds.
    pub keys_pulled: u64,
    /// Number of batches that were refused because their stamps were too far ahead.
    pub refused_stamps: u64,
    /// Number of merges that found a key to have two types at once.
    pub type_conflicts: u64,
}

impl Status {
    /// Adds the statistics that need the locks of the shards.
    pub fn with_keys(self, keyspace: &Keyspace) -> Status {
        Status {
            keys_waiting: self.keys_waiting + keyspace.keys_dirty(),
            tombstones_waiting: keyspace.collector().tombstones_waiting() as u64,
            ..self
        }
    }
}

/// The report of COUNTER.INFO.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CounterReport {
    /// The value as GET returns it.
    pub value: Vec<u8>,
    /// The value that was SET, on top of which the nodes count; `None` if there is none.
    pub base: Option<Vec<u8>>,
    /// What each node has contributed to the value, in all of its epochs.
    pub contributions: Vec<(NodeId, Decimal)>,
    /// For each other member, the part of this node's contribution that it has not confirmed;
    /// `None` if that is not known any more, because the member has lagged for too long.
    pub unconfirmed: Vec<(NodeId, Option<Decimal>)>,
    /// For each other member, the milliseconds since it was last heard. The value may lack what it
    /// has written since.
    pub heard_ms: Vec<(NodeId, Option<u64>)>,
}
