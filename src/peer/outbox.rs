//! The frames that are being written to a socket.

use bytes::{Buf, Bytes};
use headcount_base::NodeId;
use headcount_replication::{ConnectionId, EncodedFrame, FrameWriter, Now, ReplicationEngine};
use std::collections::VecDeque;
use std::io::IoSlice;

/// Size of the waiting frames at which no more are taken from the engine before they are written.
pub(crate) const BATCH_BYTES: usize = 256 << 10;
/// A large frame is counted as sent in pieces of this size, so that its progress shows.
pub(crate) const COUNTED_BYTES: usize = 256 << 10;
/// Maximum number of frames that are written together. One system call writes no more, with two
/// pieces for each frame.
const BATCH_FRAMES: usize = 32;

/// Frames that are written together, with as few system calls as the socket allows.
#[derive(Debug, Default)]
pub(crate) struct WriteBuffer {
    /// The headers and payloads of the frames. None of these is empty.
    pieces: VecDeque<Bytes>,
    remaining: usize,
    pub(crate) writer: FrameWriter,
}

impl WriteBuffer {
    /// Adds a frame. If the writer makes bundles, the frame may wait for [`WriteBuffer::finish`].
    pub(crate) fn push(&mut self, frame: &EncodedFrame) {
        self.writer.push(frame, &mut |piece| add(&mut self.pieces, &mut self.remaining, piece));
    }

    /// Adds the next frames that the engine has for a connection to a peer. Returns false if the
    /// engine has no further ones.
    pub(crate) fn pull(
        &mut self,
        engine: &mut ReplicationEngine,
        (connection, peer): (ConnectionId, NodeId),
    ) -> bool {
        self.writer.bundles = engine.peers.takes_bundles(peer);
        for _ in 0..BATCH_FRAMES {
            if self.remaining >= BATCH_BYTES {
                break;
            }
            match engine.next_frame(connection) {
                Some(frame) => self.push(&frame),
                None => return false,
            }
        }
        true
    }

    /// Ends the bundle that is being written, and counts the new bytes as sent.
    pub(crate) fn finish(&mut self, engine: &mut ReplicationEngine, id: ConnectionId, now: Now) {
        self.writer.flush(&mut |piece| add(&mut self.pieces, &mut self.remaining, piece));
        engine.peers.transferred(id, self.remaining.min(COUNTED_BYTES) as u64, now);
    }
}

fn add(pieces: &mut VecDeque<Bytes>, remaining: &mut usize, piece: Bytes) {
    if !piece.is_empty() {
        *remaining += piece.len();
        pieces.push_back(piece);
    }
}

impl Buf for WriteBuffer {
    fn remaining(&self) -> usize {
        self.remaining
    }

    fn chunk(&self) -> &[u8] {
        self.pieces.front().map_or(&[], |piece| piece)
    }

    fn chunks_vectored<'a>(&'a self, slices: &mut [IoSlice<'a>]) -> usize {
        let filled = slices.iter_mut().zip(&self.pieces);
        filled.map(|(slice, piece)| *slice = IoSlice::new(piece)).count()
    }

    fn advance(&mut self, count: usize) {
        self.remaining = self.remaining.saturating_sub(count);
        let mut left = count;
        while let Some(piece) = self.pieces.front_mut() {
            if left < piece.len() {
                piece.advance(left);
                break;
            }
            left -= piece.len();
            self.pieces.pop_front();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use headcount_replication::FrameReader;

    #[test]
    fn frames_leave_in_order_however_the_socket_takes_them() {
        let mut outbox = WriteBuffer::default();
        let mut reader = FrameReader::new(100);
        let payloads = [&b"one"[..], b"", b"three", b""];
        for (kind, payload) in (0..).zip(payloads) {
            outbox.push(&EncodedFrame::new(kind, payload.to_vec()));
        }
        for step in [1, 2, 3, 5, 7, 11].into_iter().cycle() {
            let mut slices = [IoSlice::new(&[]); 3];
            let count = outbox.chunks_vectored(&mut slices);
            let bytes: Vec<u8> = slices[..count].iter().flat_map(|it| it.to_vec()).collect();
            let taken = step.min(bytes.len());
            reader.push(&bytes[..taken]);
            outbox.advance(taken);
            if !outbox.has_remaining() {
                break;
            }
        }
        for (kind, payload) in (0..).zip(payloads) {
            let frame = reader.next_frame().unwrap().expect("a frame");
            assert_eq!((frame.kind, &frame.payload[..]), (kind, payload));
        }
        assert_eq!(reader.next_frame(), Ok(None));
    }
}
