//! Keeps the peers informed of whether this node serves clients, and where clients reach it.

use crate::caller::Now;
use crate::wire::{Candidacy, ClientAddress, EncodedFrame, Notice, Packet, Place, Service};
use headcount_base::MonoMs;

/// Nodes whose times of service differ by less than this, plus 1 % for drift, are equally old.
const SAME_AGE_MS: u64 = 1_000;

/// This node's notice, and whether it still has to be sent to the peers.
#[derive(Debug, Default)]
pub struct ServiceNotices {
    notice: Notice,
    is_due: bool,
    /// When this node took its seniority.
    senior_since_ms: MonoMs,
}

impl ServiceNotices {
    /// The current notice.
    pub(crate) fn latest(&self) -> &Notice {
        &self.notice
    }

    /// Returns the same notice with nothing left to send, for an engine without connections. Each
    /// new connection begins with the notice anyway.
    pub(crate) fn unconnected(self) -> ServiceNotices {
        ServiceNotices { is_due: false, ..self }
    }

    /// Records that clients reach this node at `address`.
    pub fn set_clients(&mut self, address: ClientAddress) {
        self.is_due |= self.notice.clients != address;
        self.notice.clients = address;
    }

    /// Records the region and the zone of this node.
    pub fn set_place(&mut self, place: Place) {
        self.is_due |= self.notice.place != place;
        self.notice.place = place;
    }

    /// Records whether this node fetches the data for its region.
    pub(crate) fn set_fetching(&mut self, fetches_from_afar: bool) {
        self.is_due |= self.notice.fetches_from_afar != fetches_from_afar;
        self.notice.fetches_from_afar = fetches_from_afar;
    }

    /// Records that the node is about to stop serving clients because it shuts down.
    pub fn end_service(&mut self) {
        self.notice.service = Service::Ending;
        self.is_due = true;
    }

    pub(crate) fn set_candidacy(&mut self, candidacy: Candidacy) {
        self.is_due |= self.notice.candidacy.replace(candidacy) != Some(candidacy);
    }

    /// Lets a node that serves clients count as having just begun, with this seniority.
    pub(crate) fn rank_last(&mut self, seniority: u64, now: Now) {
        if let Service::Since(own) = &mut self.notice.service {
            (*own, self.senior_since_ms, self.is_due) = (seniority, now.mono_ms, true);
        }
    }

    /// Whether this node ranks before a peer that has served for longer. That happens if they
    /// began apart, and a wall clock was wrong.
    pub(crate) fn is_falsely_senior(&self, peer: &Notice, now: Now) -> bool {
        let own_ms = now.mono_ms.since(self.senior_since_ms);
        let both = (self.notice.service, peer.service);
        matches!(both, (Service::Since(own), Service::Since(its)) if own <= its)
            && peer.candidacy.is_some_and(|it| it.served_ms > own_ms + own_ms / 100 + SAME_AGE_MS)
    }

    /// Records whether clients are served. Returns true if that has just begun, so that the node
    /// needs a seniority.
    pub(crate) fn set_open(&mut self, is_open: bool) -> bool {
        self.notice.service = match (self.notice.service, is_open) {
            (Service::Since(_), false) => Service::Loading,
            (Service::Loading, true) => Service::Since(u64::MAX),
            _ => return false,
        };
        self.is_due = true;
        is_open
    }

    pub(crate) fn to_frame(&self, now: Now) -> EncodedFrame {
        let served_ms = now.mono_ms.since(self.senior_since_ms);
        let candidacy = Some(Candidacy { served_ms, ..self.notice.candidacy.unwrap_or_default() });
        Packet::Notice(Notice { candidacy, ..self.notice.clone() }).to_frame()
    }

    /// Returns the notice if it has changed since the last call.
    pub(crate) fn take_changed(&mut self, now: Now) -> Option<EncodedFrame> {
        std::mem::take(&mut self.is_due).then(|| self.to_frame(now))
    }
}
