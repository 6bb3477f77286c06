//! The input of the move protocol.

use crate::settings::ReplicationSettings;
use crate::slot_map::SlotMap;
use crate::wire::message::MoveProgress;
use headcount_base::{MonoMs, NodeId};

/// What the move protocol has to know about this node and the other members.
pub(crate) trait MoveFacts {
    fn settings(&self) -> &ReplicationSettings;
    fn slot_map(&self) -> &SlotMap;
    /// The node ids of the other members.
    fn others(&self) -> impl Iterator<Item = NodeId>;
    /// The hash of the membership view, including the slot map.
    fn view_hash(&self) -> u64;
    /// The hash of the membership view without the slot map.
    fn members_hash(&self) -> u64;
    /// Whether all members agree on the view and are connected with each other.
    fn is_view_agreed(&self) -> bool;
    /// Whether both connections with a member are open.
    fn is_up(&self, node: NodeId) -> bool;
    /// Whether a member has this node's batches up to `seq`, at least in memory.
    fn has_batch(&self, node: NodeId, seq: u64) -> bool;
    /// Whether a member's batch `seq` has come from that member, and this node has all up to it.
    fn has_received(&self, node: NodeId, seq: u64) -> bool;
    /// Whether a member has reported that it [is copying](super::moves::Moves::is_copying).
    fn is_copying(&self, node: NodeId) -> bool;
    /// Whether this node has finished an anti-entropy round with a member that began after
    /// `since_ms` (monotonic).
    fn has_compared(&self, node: NodeId, since_ms: MonoMs) -> bool;
    /// Whether a member has reported at least this progress under this node's view.
    fn has_reached(&self, node: NodeId, progress: MoveProgress) -> bool;
    /// Whether all other members have reported at least this progress under this node's view.
    fn have_reached(&self, progress: MoveProgress) -> bool;
    /// The record group that will contain everything in the journal so far; 0 without a journal.
    fn next_record_group(&self) -> u64;
    /// Whether the record groups up to this one are durable; true without a journal.
    fn is_durable(&self, record_group: u64) -> bool;
    /// Whether the record groups up to this one are durable here, and this node's batches up to
    /// `seq` on all members; true if this node keeps no full log.
    fn is_exchange_durable(&self, record_group: u64, seq: u64) -> bool;
}
