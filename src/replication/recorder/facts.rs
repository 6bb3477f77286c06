//! What the recorder is told about its cluster, and what it asks its caller to do.

use crate::caller::Now;
use crate::groups::{SlotMap, SlotPhase};
use crate::roster::Roster;
use crate::wire::{Parcel, RecorderMessage, Service, VersionVector};
use headcount_base::derived_key::FEED;
use headcount_base::{MonoMs, NodeId, Replica, UnixMs, is_planted, key_slot};
use headcount_config::RecordingRules;
use headcount_store::{Keyspace, SlotSet};

/// The state of this node and its group.
pub(crate) struct RecorderFacts<'a> {
    pub(crate) node: NodeId,
    pub(crate) service: Service,
    pub(crate) group: &'a str,
    /// The other members of the group.
    pub(crate) peers: Vec<GroupPeer>,
    pub(crate) roster: &'a Roster,
    pub(crate) slot_map: &'a SlotMap,
    /// The slots that this group has got, and whose old group may have writes under way (E9).
    pub(crate) undelivered_slots: Option<&'a SlotSet>,
    /// The members of each group that may still write to slots which this group gets or has got.
    pub(crate) old_groups: Vec<Vec<GroupPeer>>,
    /// When a member last started without data (Unix ms). `None` in a cluster without groups,
    /// where a feed is lost only with its keys.
    pub(crate) joined_ms: Option<UnixMs>,
    pub(crate) holds: &'a VersionVector,
    /// Why replication lets this node write nothing.
    pub(crate) hold: Option<String>,
    /// The difference up to which two clocks agree.
    pub(crate) clock_slack_ms: u64,
    /// The time after which a silent peer counts as gone.
    pub(crate) silent_ms: u64,
    pub(crate) now: Now,
}

/// Another member of this node's group, or of one from which it gets slots.
pub(crate) struct GroupPeer {
    pub(crate) node: NodeId,
    pub(crate) is_up: bool,
    pub(crate) replica: Option<Replica>,
    /// The peer's wall clock now, if it is known.
    pub(crate) wall_ms: Option<UnixMs>,
    /// When the last completed anti-entropy round with the peer began.
    pub(crate) compared_ms: Option<MonoMs>,
}

/// What the caller has to do for the recorder.
pub(crate) enum RecorderEffect {
    /// Send a message to a node. A question has to follow a drain, and `note_drained`.
    Send(NodeId, RecorderMessage),
    /// Send a parcel to all nodes of a group, of which the recorder takes it.
    Post(String, Parcel),
    /// Begin an anti-entropy round with a node.
    Fetch(NodeId),
}

impl RecorderFacts<'_> {
    pub(super) fn connected(&self) -> impl Iterator<Item = &GroupPeer> {
        self.peers.iter().filter(|peer| peer.is_up)
    }

    /// A member that is not connected, of an old group of which no majority is. The slots that
    /// arrive have no events without it (E9).
    pub(super) fn awaited_node(&self) -> Option<NodeId> {
        let is_reached = |group: &[GroupPeer]| {
            let has_lowest = group.iter().min_by_key(|it| it.node).is_none_or(|it| it.is_up);
            2 * group.iter().filter(|it| it.is_up).count() + usize::from(has_lowest) > group.len()
        };
        let unreached = self.old_groups.iter().filter(|group| !is_reached(group));
        unreached.flatten().find(|peer| !peer.is_up).map(|peer| peer.node)
    }

    /// The peers whose writes a poll has to cover, as far as they are connected.
    pub(super) fn writers(&self) -> impl Iterator<Item = &GroupPeer> {
        let asks_old = self.awaited_node().is_none() && !is_planted!(RecordsUndeliveredSlots);
        self.peers.iter().chain(self.old_groups.iter().flatten().filter(move |_| asks_old))
    }

    /// The peers that a poll asks.
    pub(super) fn asked(&self) -> impl Iterator<Item = &GroupPeer> {
        self.writers().filter(|peer| peer.is_up)
    }

    pub(super) fn is_in_group(&self, node: NodeId) -> bool {
        self.peers.iter().any(|peer| peer.node == node)
    }

    /// Whether this node and the peers that count are more than half of the group, or the half with
    /// the lowest id. If clocks differ, that half may be the wrong one, and is not enough.
    pub(super) fn is_majority(&self, counts: impl Fn(&GroupPeer) -> bool) -> bool {
        let (here, all) =
            (1 + self.peers.iter().filter(|it| counts(it)).count(), 1 + self.peers.len());
        let lowest = self.peers.iter().filter(|it| it.node < self.node).min_by_key(|it| it.node);
        let is_on_time =
            |it: &GroupPeer| it.wall_ms.is_none_or(|ms| self.agrees(ms, self.now.wall_ms));
        2 * here > all
            || 2 * here == all && lowest.is_none_or(counts) && self.connected().all(is_on_time)
            || is_planted!(RecordsInMinority)
    }

    /// Whether a peer's clock agrees with this node's. It was read after this one showed `from_ms`.
    pub(super) fn agrees(&self, peer_ms: UnixMs, from_ms: UnixMs) -> bool {
        let latest_ms = self.now.wall_ms.saturating_add(self.clock_slack_ms);
        (from_ms.saturating_sub(self.clock_slack_ms)..=latest_ms).contains(&peer_ms)
            || is_planted!(RecordsWithWrongClock)
    }

    /// The group whose recorder may write a key; `None` while this one waits for the old group.
    pub(super) fn group_of(&self, name: &[u8]) -> Option<&str> {
        let slot = key_slot(name);
        let assignment = self.slot_map.assignment(slot);
        if is_planted!(RecordsMovingSlots) && assignment.is_kept_by(self.group) {
            return Some(self.group);
        }
        let is_handed_over = assignment.phase() == SlotPhase::HandingOver;
        let group = if is_handed_over { assignment.to() } else { assignment.owner() };
        let is_arriving = is_handed_over && group == self.group
            || self.undelivered_slots.is_some_and(|slots| slots.contains(slot));
        (!is_arriving || self.awaited_node().is_none()).then_some(group)
    }

    /// The feed of a key, if this node may write both at once.
    pub(super) fn writable_feed(&self, name: &[u8], rules: &RecordingRules) -> Option<Vec<u8>> {
        let feed = rules.feed_of(name).filter(|feed| self.owns(feed));
        // A group that copies one of the keys could keep half of a write that a crash loses.
        feed.filter(|feed| !self.is_moving(feed) && !self.is_moving(name))
    }

    /// Whether a key that another node names is a feed of this group.
    pub(super) fn owns_feed(&self, db: u16, name: &[u8], keyspace: &Keyspace) -> bool {
        name.starts_with(FEED) && db < keyspace.databases() && self.owns(name)
    }

    fn is_moving(&self, name: &[u8]) -> bool {
        self.slot_map.assignment(key_slot(name)).is_moving()
    }

    /// Whether the recorder of this group may write a key.
    pub(super) fn owns(&self, name: &[u8]) -> bool {
        self.group_of(name) == Some(self.group)
    }
}
