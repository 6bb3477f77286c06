//! Which nodes requests can be forwarded to. The peers' thread derives this from the roster, and
//! serving threads read it, or wait for its changes, without the engine's lock.

use headcount_base::{MonoMs, NodeId};
use headcount_replication::{Contact, Now, ReplicationEngine, RosterEntry, Service, Tunnel};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::timeout;

/// Regular updates are a millisecond apart for each member, but no longer than this. The cost of an
/// update grows with the members, and one that is put off costs a tick of its own.
const UPDATE_MS_MAX: u64 = 20;
/// How long a node that is lost counts as offline, because it may just be reconnecting.
const RECOVERY_MS: u64 = 1_000;

/// The other members of the cluster, listed only while requests may be forwarded to them.
#[derive(Default)]
pub struct PeerDirectory {
    listings: watch::Sender<Listings>,
    /// When the listings were last updated (monotonic ms).
    updated_ms: AtomicU64,
    is_used: AtomicBool,
}

/// The content of the [`PeerDirectory`].
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Listings {
    pub members: Vec<Listing>,
    /// The version of the slots' owners. It is listed so that their changes, too, wake the readers.
    pub(crate) owners_version: u64,
    /// The primary of this node's group if it is another node, listed for the same reason.
    followed: Option<NodeId>,
    /// Whether this node refuses the keys of its primary, listed for the same reason.
    lacks_quorum: bool,
    /// Whether this node has stopped waiting for a primary, and runs reads and updates itself.
    pub is_unserved: bool,
    /// Changes whenever a member starts, ends, is cut off or follows another primary.
    pub roster_digest: u64,
}

/// Another member of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listing {
    pub node: NodeId,
    pub(crate) group: String,
    /// The address of the member's `cluster-port`.
    pub address: String,
    pub presence: Presence,
    /// The tunnel through which this node reaches the member, if it needs one.
    pub tunnel: Option<Tunnel>,
    /// Whether the member reaches this node through a tunnel.
    pub dials_through_tunnel: bool,
    /// Whether the member executes what this node forwards to its group.
    is_target: bool,
    /// Whether the member is the primary of its group, or the best one that is online.
    is_first: bool,
}

/// What the target of a client's requests depends on, besides their group.
#[derive(Clone, Copy, Debug, Default)]
pub struct Preference {
    /// The node that has forwarded the requests to this one, if any has.
    pub origin: Option<NodeId>,
    /// Whether a node of this region must not take the primary's place.
    pub wants_primary: bool,
    /// Whether this node executes the first request itself if its primary does not answer (D6).
    pub has_fallback: bool,
}

/// Whether requests are forwarded to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Presence {
    /// The node serves clients. Each boot of a node has another nonce.
    Online { boot_nonce: u64 },
    /// The node has been unreachable, loading or stopping since this time (monotonic ms). It gets
    /// no new requests, and may still answer those that it has.
    Offline { since_ms: MonoMs },
    /// The node is lost, or has been offline for `cluster-node-timeout`. Its replies are no longer
    /// awaited.
    Down,
}

impl Listing {
    /// The member through which this node reaches this one; `None` if it does so directly.
    pub fn relay(&self) -> Option<NodeId> {
        self.tunnel.as_ref().map(|tunnel| tunnel.relay)
    }
}

impl Listings {
    pub fn member(&self, node: NodeId) -> Option<&Listing> {
        self.members.iter().find(|member| member.node == node)
    }

    pub fn presence_of(&self, node: NodeId) -> Option<Presence> {
        self.member(node).map(|member| member.presence)
    }

    /// The member with this id, if it is online.
    pub fn online(&self, node: NodeId) -> Option<&Listing> {
        self.member(node).filter(|member| matches!(member.presence, Presence::Online { .. }))
    }

    pub fn of_group(&self, group: &str) -> impl Iterator<Item = &Listing> {
        self.members.iter().filter(move |member| member.group == group)
    }

    /// The number of online members in the group of both nodes; 0 unless both are among them.
    pub fn online_beside(&self, nodes: [NodeId; 2]) -> usize {
        match nodes.map(|node| self.online(node)) {
            [Some(one), Some(other)] if one.group == other.group => {
                self.of_group(&one.group).filter(|it| self.online(it.node).is_some()).count()
            }
            _ => 0,
        }
    }

    /// The node that executes what is forwarded to a group: one in this node's region, or else its
    /// primary, if that is online.
    ///
    /// A request that has come from a node of that group, its `origin`, returns there. The slot has
    /// just moved then, and the client's next request, which the origin executes, must see it.
    pub fn target(&self, group: &str, preference: Preference) -> Option<&Listing> {
        let is_chosen =
            |it: &&Listing| if preference.wants_primary { it.is_first } else { it.is_target };
        let origin = preference.origin.and_then(|node| self.online(node));
        let origin = origin.filter(|member| member.group == group);
        origin.or_else(|| self.of_group(group).find(is_chosen))
    }
}

impl PeerDirectory {
    /// Calls `read` with the listings. It must return soon, because updates wait for it.
    pub fn read<R>(&self, read: impl FnOnce(&Listings) -> R) -> R {
        read(&self.listings.borrow())
    }

    /// Waits until the listings meet a condition, which is checked now and after each change.
    pub async fn until(&self, is_met: impl FnMut(&Listings) -> bool) {
        // The sender lives as long as `self`, so waiting cannot fail.
        let _ = self.listings.subscribe().wait_for(is_met).await;
    }

    /// Waits until the listings have met a condition for some time without a break.
    pub async fn until_lasting(&self, time: Duration, is_met: impl Fn(&Listings) -> bool) {
        loop {
            self.until(&is_met).await;
            if timeout(time, self.until(|listings| !is_met(listings))).await.is_err() {
                return;
            }
        }
    }

    /// Updates the listings unless that has just been done. The peers' thread calls this after each
    /// tick, and again by the time that it returns (monotonic ms).
    pub fn update_if_stale(&self, engine: &ReplicationEngine, now: Now) -> MonoMs {
        if !self.is_needed(engine) {
            return MonoMs::NEVER;
        }
        let pause_ms = UPDATE_MS_MAX.min(engine.peers.count() as u64);
        let stale_ms = MonoMs::new(self.updated_ms.load(Relaxed)) + pause_ms;
        if now.mono_ms < stale_ms {
            return stale_ms;
        }
        self.update(engine, now);
        let down_ms = |member: &Listing| match member.presence {
            Presence::Offline { since_ms } => since_ms + engine.settings().node_timeout_ms,
            Presence::Online { .. } | Presence::Down => MonoMs::NEVER,
        };
        self.read(|listings| listings.members.iter().map(down_ms).fold(MonoMs::NEVER, MonoMs::min))
    }

    /// Whether the listings have to be kept up to date. Forwarding links outlive the reason for
    /// which they were opened.
    fn is_needed(&self, engine: &ReplicationEngine) -> bool {
        engine.membership.slot_map().is_divided()
            || engine.leadership.wants_primary()
            || self.is_used.load(Relaxed)
    }

    /// Keeps the listings up to date from now on.
    pub fn note_used(&self) {
        self.is_used.store(true, Relaxed);
    }

    pub(super) fn update(&self, engine: &ReplicationEngine, now: Now) {
        self.updated_ms.store(now.mono_ms.get(), Relaxed);
        if !self.is_needed(engine) {
            return;
        }
        self.note_used();
        let (roster, role) = (engine.leadership.roster(), engine.leadership.primary_role());
        let (followed, is_unserved) = (role.followed(), role.is_unserved());
        let (owners_version, lacks_quorum) =
            (engine.handles().slot_table.owners().version, roster.lacks_quorum);
        self.listings.send_if_modified(|listings| {
            let members = roster.others().map(|peer| Listing {
                presence: presence(peer, listings.presence_of(peer.node), now.mono_ms, engine),
                is_target: roster.target_in(&peer.group, RosterEntry::is_online) == Some(peer.node),
                is_first: roster.first_of(&peer.group, RosterEntry::is_online) == Some(peer.node),
                node: peer.node,
                group: peer.group.clone(),
                address: peer.address.clone(),
                tunnel: peer.tunnel.clone(),
                dials_through_tunnel: peer.dials_through_tunnel,
            });
            let updated = Listings {
                members: members.collect(),
                owners_version,
                followed,
                lacks_quorum,
                is_unserved,
                roster_digest: roster.digest(),
            };
            std::mem::replace(listings, updated) != *listings
        });
    }
}

fn presence(
    peer: &RosterEntry,
    before: Option<Presence>,
    now_ms: MonoMs,
    engine: &ReplicationEngine,
) -> Presence {
    let timeout_ms = match peer.contact {
        // A node that stops still answers what it has read.
        Contact::Lost if peer.service != Service::Ending => RECOVERY_MS,
        _ => engine.settings().node_timeout_ms,
    };
    match before {
        _ if peer.is_online() => Presence::Online { boot_nonce: peer.boot_nonce },
        Some(Presence::Offline { since_ms }) if now_ms >= since_ms + timeout_ms => Presence::Down,
        Some(unchanged @ (Presence::Offline { .. } | Presence::Down)) => unchanged,
        Some(Presence::Online { .. }) | None => Presence::Offline { since_ms: now_ms },
    }
}
