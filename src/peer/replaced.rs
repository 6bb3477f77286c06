//! Lets a peer leave a tunnel without losing frames that bypass the engine.
//!
//! The engine sends again what a replaced connection had on its way. Published messages and those
//! of Paxos are sent only once, so they are still taken from the old connection. The new one is not
//! read before that has ended, which keeps their order.

use super::shared::{ConnectionSignals, PeerConnection};
use super::wire::{ConnectionError, FramedSocket};
use super::{consensus, posts};
use headcount_replication::message::{KIND_ENVELOPES, KIND_POSTS};
use std::convert::Infallible;
use std::time::Duration;
use tokio::time::timeout;

/// How long the old connection is read. The peer closes it within a round trip.
const LAST_FRAMES: Duration = Duration::from_secs(1);

/// Reads an old connection to its end, if a new one waits for that.
pub(crate) async fn drain(connection: &PeerConnection, wire: &mut FramedSocket) {
    if connection.signals.is_replaced.get() {
        let _ = timeout(LAST_FRAMES, deliver(connection, wire)).await;
    }
}

async fn deliver(
    connection: &PeerConnection,
    wire: &mut FramedSocket,
) -> Result<Infallible, ConnectionError> {
    loop {
        let frame = wire.receive().await?;
        match frame.kind {
            KIND_POSTS => posts::deliver(&connection.shared, &frame.payload)?,
            KIND_ENVELOPES => consensus::deliver(connection, &frame.payload),
            _ => {}
        }
    }
}

/// Waits until the connection with these signals has been read to its end.
pub(crate) async fn await_end(old: &ConnectionSignals) {
    let _ = timeout(LAST_FRAMES, old.ended.notified()).await;
}
