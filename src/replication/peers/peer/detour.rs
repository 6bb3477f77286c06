//! Decides when this node reaches one peer through a tunnel, and when it tries the direct way
//! again. The node wants a tunnel in these cases:
//!
//! - It has not heard the peer for 1.5 s. A broken link reports no error.
//! - A dial fails, although another member reached the peer when the dial began.
//! - The peer arrives through a tunnel after a second of silence, or while this node has no
//!   connection to it.
//! - The peer says that it has not heard this node for 1.5 s. Only one of the two connections is
//!   broken then, or the link drops large packets.
//! - No forwarding link can be opened, and the peer is not busy.
//! - Its tunnel closes, or its relay shuts down.
//!
//! The node asks the members that report a connection with the peer, the nearest first. A tunnel
//! that works stays with its relay, even if a nearer relay appears.
//!
//! After a pause the node dials directly again, and the newer connection replaces the older one.
//! Such a dial repeats its first frame for 10 kB, so that it fails on a link that passes only small
//! packets. The new connection resumes after the last batch that has arrived, and needs no round.

use super::PeerState;
use crate::caller::{ConnectionId, Now};
use crate::wire::{Greeting, Packet};
use headcount_base::{MonoMs, NodeId};

/// After this much silence, which is three heartbeats at least, a way to a peer counts as broken.
const QUIET_MS: u64 = 1_500;
/// A way counts as working while the peer was heard within this time. It is shorter than
/// [`QUIET_MS`] by a heartbeat, so a node that has lost the peer too does not offer a tunnel.
const RECENT_MS: u64 = 1_000;
/// Time after which another member is asked if the outcome of the last attempt is unknown.
const ATTEMPT_MS: u64 = 10_000;
/// The pause after all members have failed. It doubles each time, up to the maximum.
const PAUSE_MS_MIN: u64 = 250;
const PAUSE_MS_MAX: u64 = 8_000;
/// How long a new tunnel is kept before the direct way is tried. That doubles with each tunnel that
/// is needed again within the maximum, so a link that keeps failing is soon left alone.
const KEPT_MS_MIN: u64 = 1_000;
const KEPT_MS_MAX: u64 = 30_000;

/// Why a tunnel is wanted. A later reason takes the place of an earlier one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Reason {
    /// The peer is not heard. That may end by itself.
    Quiet,
    /// A dial has failed, or the tunnel ends.
    Broken,
    /// The peer does not hear this node, although a dial may succeed.
    Unheard,
}

/// The search for a tunnel to one peer.
#[derive(Debug, Default)]
pub(super) struct Detour {
    wanted: Option<Reason>,
    /// Whether another member reached the peer when the last direct dial began. If not, a failure
    /// of that dial says nothing about the link: the peer may just have started since.
    had_relay: bool,
    /// The members that were asked since the last pause.
    tried: Vec<NodeId>,
    next_ms: MonoMs,
    pause_ms: u64,
    /// When the last tunnel was opened, and how long it is kept.
    opened_ms: Option<MonoMs>,
    kept_ms: u64,
    is_kept: bool,
    /// When the peer was last told that it is not heard.
    told_ms: MonoMs,
}

impl Detour {
    /// Records that this node has a new connection to the peer, of either kind.
    pub(super) fn note_opened(&mut self) {
        let (opened_ms, kept_ms) = (self.opened_ms, self.kept_ms);
        *self = Detour { opened_ms, kept_ms, ..Detour::default() };
    }

    pub(super) fn note_broken(&mut self) {
        self.wanted = self.wanted.max(Some(Reason::Broken));
    }
}

impl PeerState {
    /// The member through which this node's connection to the peer runs, if it is a tunnel.
    pub(crate) fn relay(&self) -> Option<NodeId> {
        self.out.as_ref()?.relay
    }

    /// Whether the peer's connection to this node is a tunnel.
    pub(crate) fn dials_through_tunnel(&self) -> bool {
        self.incoming.as_ref().is_some_and(|incoming| incoming.is_tunnelled)
    }

    /// Whether this node has a connection to the peer that no direct dial should replace, or is
    /// opening one.
    pub(crate) fn is_dialled(&self) -> bool {
        self.out.as_ref().is_some_and(|out| out.relay.is_none() || self.detour.is_kept)
            || self.detour.wanted == Some(Reason::Unheard) && !self.detour.tried.is_empty()
    }

    /// The address at which this node reaches the peer directly, if a tunnel can lead there.
    pub(crate) fn direct_address(&self, woke_ms: MonoMs, now: Now) -> Option<&str> {
        let works = self.is_up()
            && self.detour.wanted.is_none()
            && self.heard_ms.max(Some(woke_ms)) >= Some(now.mono_ms.saturating_sub(RECENT_MS));
        let out = self.out.as_ref().filter(|out| out.relay.is_none());
        out.filter(|_| works).map(|out| out.address())
    }

    /// The address that this node's connection to the peer was dialled at.
    pub(crate) fn dialled_address(&self) -> Option<&str> {
        self.out.as_ref().map(|out| out.address())
    }

    /// The peer's connection to this node, if the boot of a greeting has just been heard on it.
    pub(crate) fn working_incoming(&self, greeting: &Greeting, now: Now) -> Option<ConnectionId> {
        let is_heard = self.heard_ms.is_some_and(|heard_ms| now.mono_ms < heard_ms + RECENT_MS);
        self.incoming_id().filter(|_| is_heard && self.boot_id == greeting.boot_id)
    }

    /// Makes this node look for another way to the peer, although its connection still works.
    pub(crate) fn leave_way(&mut self) {
        self.detour.note_broken();
    }

    pub(crate) fn wants_tunnel(&self) -> bool {
        self.detour.wanted.is_some()
    }

    /// Checks whether the way to the peer still works. Returns when a silence that goes on has to
    /// be checked again. Time before `woke_ms` does not count.
    pub(crate) fn review_way(&mut self, woke_ms: MonoMs, now: Now) -> MonoMs {
        let Some(since_ms) = self.out.as_ref().map(|out| out.since_ms()) else {
            return MonoMs::NEVER;
        };
        self.detour.is_kept &= now.mono_ms < since_ms + self.detour.kept_ms;
        let quiet_ms = self.last_sign_ms().max(since_ms).max(woke_ms) + QUIET_MS;
        if now.mono_ms >= quiet_ms {
            self.detour.wanted.get_or_insert(Reason::Quiet);
            self.detour.is_kept = false;
            return MonoMs::NEVER;
        }
        if self.detour.wanted == Some(Reason::Quiet) && !self.dials_through_tunnel() {
            self.detour.wanted = None;
        }
        quiet_ms
    }

    /// Tells the peer, once a second, that it is not heard. This node's own connection may still
    /// work, and then nothing else would show the peer that its connection does not. `silence_ms`
    /// tells how much of an absence this node has witnessed.
    pub(crate) fn tell_if_unheard(&mut self, silence_ms: impl Fn(u64) -> u64, now: Now) {
        let is_quiet = silence_ms(self.away_ms(now)) >= QUIET_MS;
        if is_quiet && now.mono_ms >= self.detour.told_ms + RECENT_MS && self.out.is_some() {
            self.detour.told_ms = now.mono_ms;
            self.send_if_room(Packet::Unheard(()).to_frame());
        }
    }

    /// Records that the peer does not hear this node. It is ignored if the connection is new, or
    /// this node was stalled until `woke_ms`.
    pub(crate) fn note_unheard(&mut self, woke_ms: MonoMs, now: Now) {
        let is_old = |since_ms: MonoMs| now.mono_ms >= since_ms.max(woke_ms) + QUIET_MS;
        if self.out.as_ref().is_some_and(|out| is_old(out.since_ms())) {
            self.detour.wanted = Some(Reason::Unheard);
        }
    }

    /// Records that a direct dial begins, and whether another member reaches the peer.
    pub(crate) fn note_dial(&mut self, has_relay: bool) {
        self.detour.had_relay = has_relay;
    }

    /// Records that nothing has answered a direct dial.
    pub(crate) fn note_unreachable(&mut self) {
        if self.out.is_none() && std::mem::take(&mut self.detour.had_relay) {
            self.detour.note_broken();
        }
    }

    /// Whether a tunnel is wanted, and the next member may be asked for one.
    pub(crate) fn is_tunnel_due(&self, now: Now) -> bool {
        self.wants_tunnel() && now.mono_ms >= self.detour.next_ms
    }

    /// Returns the first of `relays` that has not been asked. If there is none, the search pauses
    /// until the way is found to be broken again.
    pub(crate) fn choose_relay(&mut self, relays: &[NodeId], now: Now) -> Option<NodeId> {
        let detour = &mut self.detour;
        let relay = relays.iter().copied().find(|relay| !detour.tried.contains(relay));
        if let Some(relay) = relay {
            detour.tried.push(relay);
            detour.next_ms = now.mono_ms + ATTEMPT_MS;
        } else {
            detour.wanted = None;
            if !std::mem::take(&mut detour.tried).is_empty() {
                detour.pause_ms = (2 * detour.pause_ms).clamp(PAUSE_MS_MIN, PAUSE_MS_MAX);
                detour.next_ms = now.mono_ms + detour.pause_ms;
            }
        }
        relay
    }

    /// Records that the last attempt at a tunnel has failed.
    pub(crate) fn note_no_tunnel(&mut self) {
        self.detour.next_ms = MonoMs::ZERO;
    }

    /// Records that the connection which this node has just opened runs through `relay`.
    pub(crate) fn note_tunnel(&mut self, relay: NodeId, now: Now) {
        self.out.iter_mut().for_each(|out| out.relay = Some(relay));
        let detour = &mut self.detour;
        let last_ms = detour.opened_ms.replace(now.mono_ms);
        let is_again = last_ms.is_some_and(|it| now.mono_ms < it + detour.kept_ms + KEPT_MS_MAX);
        detour.kept_ms = if is_again { (2 * detour.kept_ms).min(KEPT_MS_MAX) } else { KEPT_MS_MIN };
        detour.is_kept = true;
    }

    /// Records that the connection which this node has just accepted is a tunnel. The peer was last
    /// heard at `heard_ms` before. From now on it is heard again, so its silence would no longer
    /// show that this node's own connection is broken as well.
    pub(crate) fn note_tunnel_from(&mut self, heard_ms: Option<MonoMs>, now: Now) {
        self.incoming.iter_mut().for_each(|incoming| incoming.is_tunnelled = true);
        let heard_ms = heard_ms.unwrap_or(MonoMs::ZERO);
        let was_quiet = now.mono_ms >= heard_ms + RECENT_MS;
        if self.out.as_ref().is_none_or(|out| was_quiet && out.since_ms() <= heard_ms) {
            self.detour.note_broken();
        }
    }
}
