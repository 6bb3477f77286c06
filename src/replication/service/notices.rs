//! Keeps the peers informed of whether this node serves clients, and where clients reach it.

use crate::caller::Now;
use crate::wire::{ClientAddress, EncodedFrame, Notice, Packet, Service};

/// This node's notice, and whether it still has to be sent to the peers.
#[derive(Debug, Default)]
pub(crate) struct ServiceNotices {
    notice: Notice,
    is_due: bool,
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
    pub(crate) fn set_clients(&mut self, address: ClientAddress) {
        self.is_due |= self.notice.clients != address;
        self.notice.clients = address;
    }

    /// Records that the node is about to stop serving clients because it shuts down.
    pub(crate) fn end_service(&mut self) {
        self.notice.service = Service::Ending;
        self.is_due = true;
    }

    /// Lets a node that serves clients count as having begun at this Unix time in milliseconds.
    pub(crate) fn restart_service(&mut self, at_ms: u64) {
        if let Service::Since(since_ms) = &mut self.notice.service {
            (*since_ms, self.is_due) = (at_ms, true);
        }
    }

    /// Updates the notice, and returns it if it has changed since the last call. `is_open`
    /// indicates whether clients are served.
    pub(crate) fn take_changed(&mut self, is_open: bool, now: Now) -> Option<EncodedFrame> {
        let service = match (self.notice.service, is_open) {
            (Service::Ending, _) => Service::Ending,
            (_, false) => Service::Loading,
            (Service::Loading, true) => Service::Since(now.wall_ms),
            (since, true) => since,
        };
        self.is_due |= self.notice.service != service;
        self.notice.service = service;
        std::mem::take(&mut self.is_due).then(|| Packet::Notice(self.notice.clone()).to_frame())
    }
}
