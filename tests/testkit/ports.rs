//! Free ports for servers that are told which one to use.
//!
//! A process reserves a TCP port by binding the UDP port of the same number, which no server here
//! uses. The reservation lasts until the process ends, and so also while a server is down for a
//! restart. Otherwise nodes of two tests might share a port and form one cluster. `testkit.py`
//! keeps the same rule.

use std::io;
use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::ops::Range;
use std::sync::atomic::{AtomicU32, Ordering};

use socket2::{Domain, Socket, Type};

/// The first port in use. The range lies below the kernel's ephemeral ports, so no outgoing
/// connection takes a port between the test's check and its server's start.
const FIRST: u16 = 12_000;
const COUNT: u16 = 20_000;

/// The stored clusters of `released` name these ports, so [`free_port`] leaves them out.
const STORED: Range<u16> = 17_930..18_000;

static TRIED: AtomicU32 = AtomicU32::new(0);

/// Returns a port of 127.0.0.1 on which nothing listens and which no other test is given.
///
/// # Panics
/// Panics if all ports are in use.
pub fn free_port() -> u16 {
    // Each reservation is an open file, and the usual soft limit of 1,024 is too low for all tests
    // of one program. Where the limit cannot be raised, it may still be enough.
    headcount_system::raise_open_files_limit();
    // Processes that start together begin at distant ports.
    let start = std::process::id().wrapping_mul(7919);
    let mut ports = (0..COUNT).map(|_| {
        let offset = start.wrapping_add(TRIED.fetch_add(1, Ordering::Relaxed)) % u32::from(COUNT);
        FIRST + u16::try_from(offset).expect("less than COUNT")
    });
    ports.find(|port| !STORED.contains(port) && reserve(*port).is_ok()).expect("a free port")
}

/// Waits until no other test uses a port of a stored cluster, and reserves it until the result is
/// dropped.
///
/// # Panics
/// Panics if the port stays in use.
pub fn reserve_stored_port(port: u16) -> UdpSocket {
    let mut reservation = None;
    crate::eventually("the port is free", || {
        reservation = UdpSocket::bind((Ipv4Addr::LOCALHOST, port)).ok();
        reservation.is_some()
    });
    reservation.expect("a reservation")
}

fn reserve(port: u16) -> io::Result<()> {
    let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    let reservation = UdpSocket::bind(address)?;
    // The probe does not listen. A child that another thread is starting holds a copy of it for a
    // moment, and a listening copy would keep the server from binding the port.
    let probe = Socket::new(Domain::IPV4, Type::STREAM, None)?;
    probe.set_reuse_address(true)?;
    probe.bind(&address.into())?;
    std::mem::forget(reservation);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::TcpListener;

    #[test]
    fn a_port_stays_reserved_after_its_server_has_ended() {
        let port = free_port();
        drop(TcpListener::bind((Ipv4Addr::LOCALHOST, port)).expect("a port to listen on"));
        assert_eq!(reserve(port).map_err(|error| error.kind()), Err(io::ErrorKind::AddrInUse));
    }

    #[test]
    fn a_port_with_a_listener_is_not_free() {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a port");
        assert!(reserve(listener.local_addr().expect("an address").port()).is_err());
    }
}
