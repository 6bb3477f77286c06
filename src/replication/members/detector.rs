//! Discovery and failure detection by SWIM, with the foca library. Its packets travel on the
//! connections that peers have anyway.
//!
//! Das, Gupta, Motivala: "SWIM: Scalable Weakly-consistent Infection-style Process Group Membership
//! Protocol" (2002). foca does no I/O: the packets that it wants to send, and its timers, are
//! collected here.

use crate::caller::Now;
use crate::settings::ReplicationSettings;
use crate::status::Health;
use crate::wire::Greeting;
use foca::{Foca, Identity, NoCustomBroadcast, Notification, PostcardCodec, Runtime, Timer};
use headcount_base::{MonoMs, NodeId};
use rand::SeedableRng;
use rand::rngs::SmallRng;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::num::NonZeroU32;
use std::time::Duration;

/// Interval at which an idle detector announces its node.
const IDLE_ANNOUNCE_MS: u64 = 1_000;

/// A node as the failure detector knows it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Id {
    pub(crate) node: NodeId,
    pub(crate) incarnation: u64,
    /// A counter that the node increments when it comes back after the others had declared it down.
    pub(crate) rejoin: u32,
    pub(crate) address: String,
}

impl Identity for Id {
    type Addr = NodeId;

    fn renew(&self) -> Option<Id> {
        Some(Id { rejoin: self.rejoin.wrapping_add(1), ..self.clone() })
    }

    fn addr(&self) -> NodeId {
        self.node
    }

    fn win_addr_conflict(&self, adversary: &Id) -> bool {
        (self.incarnation, self.rejoin) > (adversary.incarnation, adversary.rejoin)
    }
}

/// What foca has asked for, and the members that have come up.
#[derive(Default)]
struct PendingEvents {
    packets: Vec<(NodeId, Vec<u8>)>,
    timers: Vec<(Timer<Id>, Duration)>,
    came: Vec<Id>,
    /// Whether foca has stopped its timers until it hears from a member that is up.
    is_idle: bool,
}

impl Runtime<Id> for &mut PendingEvents {
    fn notify(&mut self, notification: Notification<'_, Id>) {
        match notification {
            Notification::MemberUp(id) => self.came.push(id.clone()),
            Notification::Rename(_, id) => self.came.push(id.clone()),
            Notification::Idle | Notification::Rejoin(_) => self.is_idle = true,
            Notification::Active | Notification::Defunct => self.is_idle = false,
            _ => {}
        }
    }

    fn send_to(&mut self, to: Id, data: &[u8]) {
        self.packets.push((to.node, data.to_vec()));
    }

    fn submit_after(&mut self, event: Timer<Id>, after: Duration) {
        self.timers.push((event, after));
    }
}

/// The failure detector of one node.
pub(crate) struct FailureDetector {
    foca: Foca<Id, PostcardCodec, SmallRng, NoCustomBroadcast>,
    /// The timers, by their due time and a sequence number that breaks ties.
    timers: BTreeMap<(MonoMs, u64), Timer<Id>>,
    timer_count: u64,
    /// The duration of the shortest timer, which is the wait for the answer to a probe.
    shortest_ms: u64,
    /// When an idle detector announces this node next.
    announce_ms: Option<MonoMs>,
    events: PendingEvents,
}

/// The packets to send, each with its destination, and the members that have come up.
pub(crate) type Outcome = (Vec<(NodeId, Vec<u8>)>, Vec<Id>);

impl FailureDetector {
    /// Creates the failure detector of the node with these settings. `seed` determines its
    /// randomness.
    pub(crate) fn new(settings: &ReplicationSettings, seed: u64) -> FailureDetector {
        let ReplicationSettings { node, incarnation, ref address, .. } = *settings;
        let me = Id { node, incarnation, rejoin: 0, address: address.clone() };
        let config = config(settings.node_timeout_ms);
        let shortest_ms = u64::try_from(config.probe_rtt.as_millis()).unwrap_or(u64::MAX);
        let foca = Foca::new(me, config, SmallRng::seed_from_u64(seed), PostcardCodec);
        FailureDetector {
            foca,
            timers: BTreeMap::new(),
            timer_count: 0,
            shortest_ms,
            announce_ms: None,
            events: PendingEvents::default(),
        }
    }

    /// Announces this node to a peer, when a connection to the peer has come up.
    pub(crate) fn announce_to(&mut self, peer: &Greeting, now: Now) {
        let Greeting { node, incarnation, ref address, .. } = *peer;
        let peer = Id { node, incarnation, rejoin: 0, address: address.clone() };
        // Errors are about packets that are too large, or members that are known to be down. The
        // next announcement or probe makes up for them.
        let _ = self.foca.announce(peer, &mut self.events);
        self.keep_timers(now);
    }

    /// Handles a packet of a peer. Packets that foca cannot read are ignored.
    pub(crate) fn receive(&mut self, packet: &[u8], now: Now) {
        let _ = self.foca.handle_data(packet, &mut self.events);
        self.keep_timers(now);
    }

    /// Runs the timers that are due.
    pub(crate) fn tick(&mut self, now: Now) {
        while let Some((&(due_ms, _), _)) = self.timers.first_key_value() {
            if due_ms > now.mono_ms {
                break;
            }
            if let Some((_, timer)) = self.timers.pop_first() {
                let _ = self.foca.handle_timer(timer, &mut self.events);
                self.keep_timers(now);
            }
        }
        self.announce_while_idle(now);
    }

    /// Asks all members for the answer that ends foca's idle state. A node that was declared down
    /// takes a new [`Id`], and drops all packets for its old one but announcements. So nodes that
    /// do this at the same time would otherwise wait for each other for ever.
    fn announce_while_idle(&mut self, now: Now) {
        if !self.events.is_idle {
            self.announce_ms = None;
            return;
        }
        let next_ms = now.mono_ms + IDLE_ANNOUNCE_MS;
        if now.mono_ms >= *self.announce_ms.get_or_insert(next_ms) {
            self.announce_ms = Some(next_ms);
            let members = self.foca.iter_membership_state().map(|member| member.id().clone());
            for member in members.collect::<Vec<_>>() {
                let _ = self.foca.announce(member, &mut self.events);
            }
        }
    }

    /// Runs the timers that are due within `interval_ms`, so that they share the tick and the
    /// writes of a heartbeat. A suspected member keeps all of its time to answer.
    pub(crate) fn run_ahead(&mut self, interval_ms: u64, now: Now) {
        if self.shortest_ms <= interval_ms {
            return;
        }
        let near = self.timers.range(..(now.mono_ms + interval_ms, u64::MAX));
        let early = near.filter(|(_, timer)| !matches!(timer, Timer::ChangeSuspectToDown { .. }));
        for key in early.map(|(key, _)| *key).collect::<Vec<_>>() {
            if let Some(timer) = self.timers.remove(&key) {
                let _ = self.foca.handle_timer(timer, &mut self.events);
            }
        }
        self.keep_timers(now);
    }

    /// When the next timer is due (monotonic ms).
    pub(crate) fn deadline_ms(&self) -> MonoMs {
        self.timers.first_key_value().map_or(MonoMs::NEVER, |((due_ms, _), _)| *due_ms)
    }

    /// Announces that this node leaves.
    pub(crate) fn leave(&mut self, now: Now) {
        let _ = self.foca.leave_cluster(&mut self.events);
        self.keep_timers(now);
    }

    /// Takes the packets to send, and the members that have come up since the last call.
    pub(crate) fn take(&mut self) -> Outcome {
        (std::mem::take(&mut self.events.packets), std::mem::take(&mut self.events.came))
    }

    /// The failure detector's opinion of a node; `None` if the node is unknown.
    pub(crate) fn health(&self, node: NodeId) -> Option<Health> {
        let member = self.foca.iter_membership_state().find(|member| member.id().node == node)?;
        Some(match member.state() {
            foca::State::Alive => Health::Alive,
            foca::State::Suspect => Health::Suspect,
            foca::State::Down => Health::Down,
        })
    }

    fn keep_timers(&mut self, now: Now) {
        for (timer, after) in self.events.timers.drain(..) {
            self.timer_count += 1;
            let due_ms = now.mono_ms + u64::try_from(after.as_millis()).unwrap_or(u64::MAX / 2);
            self.timers.insert((due_ms, self.timer_count), timer);
        }
    }
}

/// Returns foca's settings for a local network, scaled so that a silent member is declared down
/// after the timeout.
fn config(node_timeout_ms: u64) -> foca::Config {
    let size = NonZeroU32::new(8).unwrap_or(NonZeroU32::MIN);
    let mut config = foca::Config::new_lan(size);
    let third = Duration::from_millis((node_timeout_ms / 3).max(3));
    config.probe_period = third;
    config.probe_rtt = third / 3;
    config.suspect_to_down_after = third;
    config.notify_down_members = true;
    let often = |num_members| foca::PeriodicParams { frequency: third, num_members };
    let one = std::num::NonZeroUsize::MIN;
    config.periodic_announce = Some(often(one));
    config.periodic_announce_to_down_members = Some(often(one));
    config.periodic_gossip = Some(often(one));
    config
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::identity::ReplicaIdentity;
    use crate::wire::message::ControlMessage;
    use crate::wire::{ClientAddress, Notice, Packet};
    use headcount_base::UnixMs;

    /// Runs nodes 1, 2 and so on for a minute, and returns their opinions of each other. Connected
    /// nodes announce themselves first. Every packet takes 100 ms.
    fn run(nodes: &mut [FailureDetector], minute: u64, are_connected: bool) -> Vec<Health> {
        let at = |ms| Now::new(UnixMs::new(1), MonoMs::new(minute * 60_000 + ms));
        let ids = 1..=nodes.len() as u32;
        let pairs = ids.clone().flat_map(|node| ids.clone().map(move |peer| (node, peer)));
        let pairs = pairs.filter(|(node, peer)| node != peer);
        for (node, peer) in pairs.clone().filter(|_| are_connected) {
            let mut peer = ReplicaIdentity::new(ReplicationSettings::for_tests(peer), 1);
            let greeting = peer.greeting(ClientAddress::default(), Vec::new(), Default::default());
            nodes[node as usize - 1].announce_to(&greeting, at(0));
        }
        for now in (0..60_000).step_by(100).map(at) {
            let packets: Vec<_> = nodes.iter_mut().flat_map(|node| node.take().0).collect();
            for (node, packet) in packets.into_iter().filter(|_| are_connected) {
                nodes[node.get() as usize - 1].receive(&packet, now);
            }
            nodes.iter_mut().for_each(|node| node.tick(now));
        }
        pairs
            .filter_map(|(node, peer)| nodes[node as usize - 1].health(NodeId::new(peer)))
            .collect()
    }

    #[test]
    fn nodes_that_come_back_at_the_same_time_go_on_probing() {
        for count in 2..=5 {
            let start = |node| FailureDetector::new(&ReplicationSettings::for_tests(node), 1);
            let mut nodes: Vec<_> = (1..=count).map(start).collect();
            for (minute, health) in (0..6).zip([Health::Alive, Health::Down].into_iter().cycle()) {
                let opinions = run(&mut nodes, minute, health == Health::Alive);
                let expected = vec![health; (count * (count - 1)) as usize];
                assert_eq!(opinions, expected, "{count} nodes in minute {minute}");
            }
        }
    }

    #[test]
    fn a_notice_is_no_packet_of_the_failure_detector() {
        let frame = Packet::Notice(Notice::default()).to_frame();
        let Some(ControlMessage::Gossip(packet)) = ControlMessage::read(frame.payload()) else {
            panic!("a notice is gossip")
        };
        let now = Now::new(UnixMs::new(1), MonoMs::new(1));
        let mut detector = FailureDetector::new(&ReplicationSettings::for_tests(u32::MAX), 1);
        let mut peer = ReplicaIdentity::new(ReplicationSettings::for_tests(1), 1);
        detector.announce_to(
            &peer.greeting(ClientAddress::default(), Vec::new(), Default::default()),
            now,
        );
        let (packets, _) = detector.take();
        assert!(!packets.is_empty());
        assert!(packets.iter().all(|(_, packet)| Packet::read(packet) == Packet::Detector(packet)));
        detector.receive(&packet, now);
        assert_eq!(detector.take(), (Vec::new(), Vec::new()), "the detector drops it");
    }
}
