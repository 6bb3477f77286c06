//! The kinds of journal records. docs/design/file-format.md describes their payloads.

/// Record kind: a batch. The payload is the node id (4 bytes), then the payload of the batch.
pub(crate) const BATCH: u8 = 1;
/// Record kind: states that were pulled from a peer.
pub(crate) const STATES: u8 = 2;
/// Record kind: a `ReplicaState`, which is all that the node knows besides the states of its
/// keys.
pub(crate) const REPLICA_STATE: u8 = 3;
/// Record kind: key generations that have become causally stable, as `ExpiredGenerations`.
pub(crate) const STABLE: u8 = 4;
/// Record kind: key generations that were dropped, as `ExpiredGenerations`, and then
/// tombstones that were.
pub(crate) const DROPPED: u8 = 5;
/// Record kind: the node has dropped its whole state and continues as a new incarnation
/// (`FreshState`).
pub(crate) const FRESH_STATE: u8 = 6;
/// Record kind: keys that were removed without tombstones (`Removed`). Only earlier builds wrote
/// this kind and [`REMOVED_AND_BATCH`]; now a batch has the removals among its deltas.
pub(crate) const REMOVED: u8 = 7;
/// Record kind: keys that were removed without tombstones, then the payload of a batch of this
/// node.
pub(crate) const REMOVED_AND_BATCH: u8 = 11;
/// Record kind: no states are recorded from here on. The payload is the time (Unix ms); see
/// `coverage`.
pub(crate) const SUSPENDED: u8 = 9;
/// Record kind: the node continues from the state at the last [`SUSPENDED`] record, and records
/// everything again.
pub(crate) const RESUMED: u8 = 10;
/// Record kind: a `ReplicaState`, then the slot map. It takes the place of [`REPLICA_STATE`] once
/// there is more than one node group.
pub(crate) const DIVIDED_STATE: u8 = 12;
/// Record kind: the node has dropped all keys in these key slots, because other groups have them.
/// The payload is a list of slots.
pub(crate) const DROPPED_SLOTS: u8 = 13;
/// Record kind: a `ReplicaState` that omits the slot map and the in-sync replicas, because they
/// are those of the previous one. The slot map grows with each move, but rarely changes.
pub(crate) const STATE_IN_SAME_GROUPS: u8 = 14;
/// Record kind: like [`STATE_IN_SAME_GROUPS`], but it also omits the writes in `compat`. Only
/// earlier releases wrote this kind.
pub(crate) const STATE_WITH_SAME_WRITES: u8 = 15;
/// Record kind: like [`STATE_WITH_SAME_WRITES`], but it also omits the view, and its vectors
/// have only the entries that were raised. Both grow with each node that the cluster has had.
pub(crate) const STATE_IN_SAME_VIEW: u8 = 16;
/// Record kind: the beginning of a batch of this node, which a start has found in the redo file.
/// The payload is that of [`BATCH`].
pub(crate) const OPEN_BATCH: u8 = 17;
/// Record kind: a `NamesPage` of a fence that the next `ReplicaState` names.
pub(crate) const OLD_NAMES: u8 = 18;
/// Flag that is added to [`BATCH`] for a batch of this node itself.
pub(crate) const OWN: u8 = 32;
/// Flag that is added to the kind of a record with a compressed payload.
pub(crate) const COMPRESSED: u8 = 64;

/// Whether records of this kind change keys. Recovery may apply such records only if it has all
/// earlier changes.
pub(crate) fn has_states(kind: u8) -> bool {
    let kind = kind & !(COMPRESSED | OWN);
    !matches!(
        kind,
        REPLICA_STATE
            | DIVIDED_STATE
            | STATE_IN_SAME_GROUPS
            | STATE_WITH_SAME_WRITES
            | STATE_IN_SAME_VIEW
            | FRESH_STATE
            | SUSPENDED
            | RESUMED
            | OLD_NAMES
    )
}
