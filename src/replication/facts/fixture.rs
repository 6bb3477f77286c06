//! Facts that a test sets by hand, so that one part runs without the engine and the other parts.

use super::Facts;
use crate::batch_logs::BatchLogs;
use crate::caller::Now;
use crate::effects::{Effect, Effects};
use crate::groups::Moves;
use crate::identity::ReplicaIdentity;
use crate::members::MembershipView;
use crate::peers::{PeerEffect, PeerTable};
use crate::settings::ReplicationSettings;
use crate::ticks::Ticks;
use crate::wire::message::ControlMessage;
use crate::wire::{Notice, Packet};
use headcount_base::{MonoMs, NodeId, UnixMs};
use headcount_store::{ChangeHistory, Keyspace};

/// One node with an empty store. It has no peers until the test adds some.
pub(crate) struct Fixture {
    pub(crate) identity: ReplicaIdentity,
    pub(crate) view: MembershipView,
    pub(crate) peers: PeerTable,
    pub(crate) logs: BatchLogs,
    pub(crate) ticks: Ticks,
    moves: Moves,
    pub(crate) keyspace: Keyspace,
    pub(crate) is_serving: bool,
}

impl Fixture {
    /// The time so many milliseconds after the start of the node.
    pub(crate) fn at(ms: u64) -> Now {
        Now::new(UnixMs::new(1_700_000_000_000 + ms), MonoMs::new(1_000 + ms))
    }

    pub(crate) fn new(node: u32) -> Fixture {
        let (identity, now) = (Fixture::identity_of(node), Fixture::at(0));
        let mut peers = PeerTable::default();
        peers.begin_tick(identity.settings(), now.mono_ms);
        Fixture {
            view: MembershipView::new(identity.entry(), &identity.settings().group),
            keyspace: Keyspace::new(
                1,
                identity.replica(),
                ChangeHistory::Replicated,
                now.wall_ms.get(),
            ),
            identity,
            peers,
            logs: BatchLogs::default(),
            ticks: Ticks::new(now),
            moves: Moves::default(),
            is_serving: true,
        }
    }

    pub(crate) fn identity_of(node: u32) -> ReplicaIdentity {
        let address = format!("node-{node}:1");
        ReplicaIdentity::new(
            ReplicationSettings { address, ..ReplicationSettings::for_tests(node) },
            1,
        )
    }

    pub(crate) fn facts(&self) -> Facts<'_> {
        let Fixture { identity, view, peers, logs, ticks, moves, is_serving, .. } = self;
        Facts {
            identity,
            view,
            peers,
            logs,
            ticks,
            moves,
            is_serving: *is_serving,
            is_departing: false,
        }
    }

    /// Makes a node a member, without a connection.
    pub(crate) fn add_member(&mut self, node: u32) {
        let entry = Fixture::identity_of(node).entry();
        self.view.merge(&entry);
        self.peers.follow(None, &entry, 0, Fixture::at(0));
    }

    /// Opens both connections with a new member, which sends this notice.
    pub(crate) fn connect(&mut self, node: u32, notice: Notice, now: Now) {
        self.add_member(node);
        let peer =
            Fixture::identity_of(node).greeting(Default::default(), vec![], Default::default());
        let (outgoing, incoming) = (2 * u64::from(node), 2 * u64::from(node) + 1);
        self.peers.greeted(&peer, now);
        self.peers.opened(peer.node, outgoing, &peer.address, 0, [], now);
        self.peers.accepted(incoming, &peer, now);
        self.peers.note_frame(incoming, true, now);
        self.peers.noticed(peer.node, notice);
    }

    /// Lets time pass up to `now` as if there were regular ticks, and reviews the contacts.
    pub(crate) fn pass_to(&mut self, now: Now) {
        self.ticks.plan(now.mono_ms, self.identity.settings());
        while self.ticks.due_ms(false) < now.mono_ms {
            let due = Fixture::at(self.ticks.due_ms(false) - Fixture::at(0).mono_ms);
            self.ticks.begin(due);
            self.ticks.begin_housekeeping(due);
            self.ticks.take_heartbeat(self.identity.settings().heartbeat_ms(), due);
            self.ticks.plan(now.mono_ms, self.identity.settings());
        }
        self.ticks.begin(now);
        let silence_ms = |away_ms| self.ticks.silence_ms(away_ms, now);
        self.peers.review_contacts(self.identity.settings().failover_ms(), silence_ms, now);
    }

    /// The encoded packets among some effects, each with its receiver, or `None` for all peers.
    pub(crate) fn packets(effects: Effects) -> Vec<(Option<NodeId>, Vec<u8>)> {
        use PeerEffect::{Send, SendAfterBatches, SendIfRoom, SendToAll};
        let packet = |effect| {
            let (to, frame) = match effect {
                Effect::Peers(Send(to, it) | SendIfRoom(to, it) | SendAfterBatches(to, it)) => {
                    (Some(to), it)
                }
                Effect::Peers(SendToAll(frame)) => (None, frame),
                _ => return None,
            };
            let ControlMessage::Gossip(bytes) = ControlMessage::read(frame.payload())? else {
                return None;
            };
            (!matches!(Packet::read(&bytes), Packet::Detector(_))).then_some((to, bytes))
        };
        effects.0.into_iter().filter_map(packet).collect()
    }
}
