//! A connection that this node has dialled: it sends what the engine has for the peer.

use super::dial::set_sending_options;
use super::halves::Half;
use super::outbox::WriteBuffer;
use super::shared::PeerConnection;
use super::wire::{ConnectionError, FramedSocket};
use bytes::Buf;
use headcount_net::Stream;
use headcount_node::CachedConfig;
use std::cell::RefCell;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::task::yield_now;

/// Size of the waiting frames at which no more are taken from the engine before they are written.
const BATCH_BYTES: usize = 256 << 10;
/// Size of a write after which other tasks have their turn.
const TURN_BYTES: usize = 16 << 10;
/// A large frame is counted as sent in pieces of this size, so that its progress shows.
const COUNTED_BYTES: usize = 256 << 10;
/// Maximum number of frames that are written together. One system call writes no more, with two
/// pieces for each frame.
const BATCH_FRAMES: usize = 32;

/// Sends until the connection ends, and returns the reason for its end.
pub(crate) async fn send_until_closed(
    connection: &PeerConnection,
    wire: FramedSocket,
) -> ConnectionError {
    let (stream, outbox) = wire.into_parts();
    let stream = RefCell::new(stream);
    let (reader, writer) = (Half(&stream), Half(&stream));
    tokio::select! {
        // Published messages that wait are written before a newer connection closes this one.
        biased;
        sent = send(connection, writer, outbox) => match sent {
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
    mut writer: Half<'_>,
    mut outbox: WriteBuffer,
) -> std::io::Result<()> {
    let (mut config, mut applied_ms) = (CachedConfig::default(), None);
    // The lengths of short frames would show how much of a secret another write has guessed.
    let may_shorten = !matches!(*writer.0.borrow(), Stream::Tls(_));
    loop {
        let timeout_ms = config.get(&connection.shared.node.config).cluster_node_timeout_ms;
        if applied_ms.replace(timeout_ms) != Some(timeout_ms) {
            set_sending_options(&writer.0.borrow(), timeout_ms.into());
        }
        // What the socket does not take stays with the engine, which bounds it.
        writer.writable().await?;
        pull(connection, &mut outbox, may_shorten);
        let written = outbox.remaining();
        if written > 0 {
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
            }
        } else if connection.shared.leaving.get() {
            return writer.shutdown().await;
        } else {
            writer.flush().await?;
            connection.signals.wake.notified().await;
        }
    }
}

fn pull(connection: &PeerConnection, outbox: &mut WriteBuffer, may_shorten: bool) {
    let of_single_server =
        connection.shared.node.single_server.take_frames(connection.peer, connection.id);
    connection.shared.engine(|engine, now| {
        outbox.writer.shortens = may_shorten;
        outbox.writer.bundles = engine.peers.takes_bundles(connection.peer);
        if outbox.writer.bundles && (connection.signals.has_posts() || !of_single_server.is_empty())
        {
            engine.peers.hurry(connection.peer, engine.logs.last_batch());
        }
        for _ in 0..BATCH_FRAMES {
            match engine.next_frame(connection.id) {
                Some(frame) => outbox.push(&frame),
                None => break,
            }
            if outbox.remaining() >= BATCH_BYTES {
                break;
            }
        }
        // Frames of the engine and frames that bypass it have limits of their own, so neither kind
        // holds up the other.
        let engine_bytes = outbox.remaining();
        while outbox.remaining() < engine_bytes + BATCH_BYTES
            && let Some(frame) = connection.signals.next_post()
        {
            outbox.push(&frame);
        }
        of_single_server.iter().for_each(|frame| outbox.push(frame));
        outbox.flush();
        engine.peers.transferred(connection.id, outbox.remaining().min(COUNTED_BYTES) as u64, now);
    });
}
