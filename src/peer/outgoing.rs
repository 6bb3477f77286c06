//! A connection that this node has dialled: it sends what the engine has for the peer.

use super::dial::set_sending_options;
use super::halves::Half;
use super::outbox::{BATCH_BYTES, COUNTED_BYTES, WriteBuffer};
use super::outlets::OpenOutlet;
use super::shared::PeerConnection;
use super::wire::{ConnectionError, FramedSocket};
use bytes::Buf;
use headcount_net::Stream;
use headcount_node::CachedConfig;
use parking_lot::Mutex;
use std::sync::Arc;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::task::yield_now;

/// Size of a write after which other tasks have their turn.
const TURN_BYTES: usize = 16 << 10;

/// Sends until the connection ends, and returns the reason for its end.
pub(crate) async fn send_until_closed(
    connection: &PeerConnection,
    wire: FramedSocket,
) -> ConnectionError {
    let (stream, mut outbox) = wire.into_parts();
    // The lengths of short frames would show how much of a secret another write has guessed.
    outbox.writer.shortens = !matches!(stream, Stream::Tls(_));
    let (stream, wake) = (Arc::new(Mutex::new(stream)), connection.signals.wake.clone());
    let outlet =
        connection.shared.outlets.open((connection.id, connection.peer), stream.clone(), wake);
    let (reader, writer) = (Half(&stream), Half(&stream));
    tokio::select! {
        // Published messages that wait are written before a newer connection closes this one.
        biased;
        sent = send(connection, &outlet, writer, outbox) => match sent {
            Ok(()) => ConnectionError::ClosedHere("this node leaves".to_owned()),
            Err(error) => error.into(),
        },
        reason = connection.signals.closing() => ConnectionError::ClosedHere(reason),
        error = watch(reader) => error,
    }
}

/// Waits for the end of the connection. The peer sends nothing on it after the handshake.
async fn watch(mut reader: Half<'_>) -> ConnectionError {
    match reader.read(&mut [0]).await {
        Ok(0) => ConnectionError::ClosedByPeer,
        Ok(_) => ConnectionError::OutOfTurn,
        Err(error) => error.into(),
    }
}

/// Writes what the engine has, as fast as the socket takes it, until the node leaves.
async fn send(
    connection: &PeerConnection,
    outlet: &OpenOutlet<'_>,
    mut writer: Half<'_>,
    mut outbox: WriteBuffer,
) -> std::io::Result<()> {
    let (mut config, mut applied_ms) = (CachedConfig::default(), None);
    loop {
        let timeout_ms = config.get(&connection.shared.node.config).cluster_node_timeout_ms;
        if applied_ms.replace(timeout_ms) != Some(timeout_ms) {
            set_sending_options(&writer.0.lock(), timeout_ms.into());
        }
        // What the socket does not take stays with the engine, which bounds it.
        writer.writable().await?;
        let is_leaving = connection.shared.leaving.get();
        // Bytes that another thread has left are written first, and have been counted.
        let may_have_more = outbox.has_remaining() || pull(connection, &mut outbox);
        let written = outbox.remaining();
        while outbox.remaining() > COUNTED_BYTES {
            writer.write_all_buf(&mut (&mut outbox).take(COUNTED_BYTES)).await?;
            let next = outbox.remaining().min(COUNTED_BYTES) as u64;
            connection
                .shared
                .engine(|engine, now| engine.peers.transferred(connection.id, next, now));
        }
        writer.write_all_buf(&mut outbox).await?;
        // A socket that takes everything at once must not keep other tasks waiting.
        if written >= TURN_BYTES {
            yield_now().await;
        } else if !may_have_more {
            if is_leaving {
                return writer.shutdown().await;
            }
            writer.flush().await?;
            outlet.lend(&mut outbox, connection.signals.wake.notified()).await;
        }
    }
}

/// Takes the next frames for the peer. Returns false if there are no further ones.
fn pull(connection: &PeerConnection, outbox: &mut WriteBuffer) -> bool {
    let PeerConnection { shared, signals, id, peer, .. } = connection;
    let of_single_server = shared.node.single_server.take_frames(*peer, *id);
    shared.engine(|engine, now| {
        if signals.has_posts() || !of_single_server.is_empty() {
            engine.peers.hurry(*peer, engine.logs.last_batch());
        }
        let has_more = outbox.pull(engine, (*id, *peer));
        // Frames of the engine and frames that bypass it have limits of their own, so neither kind
        // holds up the other.
        let engine_bytes = outbox.remaining();
        while outbox.remaining() < engine_bytes + BATCH_BYTES
            && let Some(frame) = signals.next_post()
        {
            outbox.push(&frame);
        }
        of_single_server.iter().for_each(|frame| outbox.push(frame));
        outbox.finish(engine, *id, now);
        has_more || signals.has_posts()
    })
}
