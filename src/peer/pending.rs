//! Connections whose peer has not proven the secret yet.
//!
//! Anybody can open such connections and stay silent, so there is a limit for each network and one
//! for all. A connection beyond a limit is accepted all the same, and replaces the oldest one of
//! its network, or of the network that has most. A handshake takes a few milliseconds, so a peer
//! has completed it before its connection is the oldest.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::net::{IpAddr, Ipv6Addr};
use std::rc::Rc;
use tokio::sync::Notify;

/// Maximum number of pending connections from one network. This many nodes may start at once behind
/// one address.
const OF_NETWORK_MAX: usize = 64;
const ALL_MAX: usize = 256;

/// The connections that are in their handshake, the oldest first.
#[derive(Default)]
pub(crate) struct PendingPeers {
    waiting: RefCell<VecDeque<PendingConnection>>,
    last_id: Cell<u64>,
}

struct PendingConnection {
    id: u64,
    network: IpAddr,
    ousted: Rc<Notify>,
}

/// Allows a connection to stay in its handshake, until this value is dropped.
pub(crate) struct HandshakePermit {
    pending: Rc<PendingPeers>,
    id: u64,
    ousted: Rc<Notify>,
}

impl PendingPeers {
    /// Gives a new connection a permit. Also returns whether an older connection has lost its
    /// permit for it.
    pub(crate) fn admit(self: &Rc<PendingPeers>, from: IpAddr) -> (HandshakePermit, bool) {
        let network = network_of(from);
        let ousted = self.oust_for(network);
        self.last_id.set(self.last_id.get() + 1);
        let (id, notify) = (self.last_id.get(), Rc::new(Notify::new()));
        self.waiting.borrow_mut().push_back(PendingConnection {
            id,
            network,
            ousted: notify.clone(),
        });
        (HandshakePermit { pending: self.clone(), id, ousted: notify }, ousted)
    }

    fn oust_for(&self, network: IpAddr) -> bool {
        let mut waiting = self.waiting.borrow_mut();
        let count = |network: IpAddr| waiting.iter().filter(|one| one.network == network).count();
        let crowded = if count(network) >= OF_NETWORK_MAX {
            Some(network)
        } else if waiting.len() >= ALL_MAX {
            // Of several networks that have most, the last one is taken, which is that of the
            // oldest connection.
            waiting.iter().rev().map(|one| one.network).max_by_key(|network| count(*network))
        } else {
            None
        };
        let oldest =
            crowded.and_then(|crowded| waiting.iter().position(|one| one.network == crowded));
        let ousted = oldest.and_then(|at| waiting.remove(at));
        ousted.as_ref().inspect(|one| one.ousted.notify_one()).is_some()
    }
}

impl HandshakePermit {
    /// Returns when the connection has to make way for another one.
    pub(crate) async fn lost(&self) {
        self.ousted.notified().await;
    }
}

impl Drop for HandshakePermit {
    fn drop(&mut self) {
        self.pending.waiting.borrow_mut().retain(|one| one.id != self.id);
    }
}

/// The network of an address. A host that has one IPv6 address usually has all that begin with the
/// same 64 bits.
fn network_of(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => {
            Ipv6Addr::from_bits(address.to_bits() & !u128::from(u64::MAX)).into()
        }
        address => address,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::Future;
    use std::pin::pin;
    use std::task::{Context, Waker};

    fn is_lost(permit: &HandshakePermit) -> bool {
        pin!(permit.lost()).poll(&mut Context::from_waker(Waker::noop())).is_ready()
    }

    fn admit(pending: &Rc<PendingPeers>, from: &str) -> HandshakePermit {
        pending.admit(from.parse().expect("an address")).0
    }

    #[test]
    fn the_oldest_of_an_address_makes_way() {
        let pending = Rc::new(PendingPeers::default());
        let other = admit(&pending, "10.0.0.2");
        let mut permits: Vec<HandshakePermit> =
            (0..OF_NETWORK_MAX).map(|_| admit(&pending, "10.0.0.1")).collect();
        // A connection that has ended its handshake leaves room for another.
        drop(permits.remove(5));
        permits.push(admit(&pending, "10.0.0.1"));
        assert!(!permits.iter().any(is_lost));
        let newest = admit(&pending, "::ffff:10.0.0.1");
        let lost: Vec<usize> = (0..permits.len()).filter(|at| is_lost(&permits[*at])).collect();
        assert_eq!((lost, is_lost(&newest), is_lost(&other)), (vec![0], false, false));
    }

    #[test]
    fn the_network_with_most_connections_makes_way_when_all_are_too_many() {
        let pending = Rc::new(PendingPeers::default());
        let peer = admit(&pending, "10.0.0.1");
        let many = |network: usize| {
            (0..OF_NETWORK_MAX).map(move |host| format!("2001:db8:0:{network}::{host:x}"))
        };
        let permits: Vec<HandshakePermit> =
            (0..4).flat_map(many).map(|from| admit(&pending, &from)).collect();
        assert_eq!(pending.waiting.borrow().len(), ALL_MAX);
        assert!(!is_lost(&peer));
        assert_eq!(permits.iter().filter(|permit| is_lost(permit)).count(), 1);
    }
}
