//! The buffers that all connections of a thread share.
//!
//! A connection only owns memory for unfinished data: an incomplete request, or a reply that the
//! client has not received. So ten thousand idle clients cost little, and a busy thread reads and
//! writes the same few cache lines over and over.

use super::requests::Requests;
use headcount_command::Plan;

/// Maximum number of bytes in one read.
pub(crate) const READ_BYTES: usize = 64 * 1024;
/// Size of the replies at which a batch ends and they are written.
pub(crate) const WRITE_BYTES: usize = 64 * 1024;
/// Capacity for replies that is kept between batches.
const KEPT_REPLY_BYTES: usize = 4 * WRITE_BYTES;
/// Size above which replies are sent at once instead of being held back.
const HELD_BYTES: usize = 16 * 1024;
/// Maximum memory that is reserved for what a client has only announced: in bytes, unless more than
/// that has arrived, and in relation to what has arrived.
const ANNOUNCED_MAX_BYTES: usize = 1 << 20;
const ANNOUNCED_MAX_FACTOR: usize = 16;
/// Maximum number of spare buffers for replies that are held back.
const SPARES: usize = 64;

/// The buffers of one thread. One connection at a time uses them, from the moment a read has filled
/// `input` until the replies are written or moved to the connection's own buffer.
pub(crate) struct IoBuffers {
    /// Input that was just read from a socket.
    pub(crate) input: Box<[u8]>,
    /// The requests that were parsed from the input buffer.
    pub(crate) requests: Requests,
    /// The replies to the parsed requests.
    pub(crate) replies: ReplyBuffers,
}

/// The replies of the current batch.
#[derive(Default)]
pub(crate) struct ReplyBuffers {
    /// The encoded replies.
    pub(crate) bytes: Vec<u8>,
    /// The execution plan of the batch, here so that its memory is reused.
    pub(crate) plan: Plan,
    /// Empty buffers that replace `bytes` while replies are held back.
    spares: Vec<Vec<u8>>,
}

impl Default for IoBuffers {
    fn default() -> IoBuffers {
        IoBuffers {
            input: vec![0; READ_BYTES].into(),
            requests: Requests::default(),
            replies: ReplyBuffers::default(),
        }
    }
}

impl ReplyBuffers {
    /// Takes the replies out, to be sent a moment later. Returns `None` if there are none, or so
    /// many that they should be sent at once.
    pub(crate) fn hold_back(&mut self) -> Option<Vec<u8>> {
        if self.bytes.is_empty() || self.bytes.len() > HELD_BYTES {
            return None;
        }
        Some(std::mem::replace(&mut self.bytes, self.spares.pop().unwrap_or_default()))
    }

    /// Returns an empty buffer for replies, which [`ReplyBuffers::put_back`] takes back.
    pub(crate) fn spare(&mut self) -> Vec<u8> {
        self.spares.pop().unwrap_or_default()
    }

    /// Puts back replies that were taken out. There must be no others.
    pub(crate) fn put_back(&mut self, held: Vec<u8>) {
        let spare = std::mem::replace(&mut self.bytes, held);
        if self.spares.len() < SPARES && spare.capacity() <= KEPT_REPLY_BYTES {
            self.spares.push(spare);
        }
    }

    /// Clears the replies after they were written, and frees excess capacity.
    pub(crate) fn clear(&mut self) {
        recycle(&mut self.bytes, KEPT_REPLY_BYTES);
    }
}

/// Empties a buffer, and frees it if it is larger than `kept_bytes`. Shrinking it would copy that
/// much. The allocator keeps a large block for a while, so the next large value finds it resident.
pub(crate) fn recycle(buffer: &mut Vec<u8>, kept_bytes: usize) {
    if buffer.capacity() > kept_bytes { *buffer = Vec::new() } else { buffer.clear() }
}

/// Appends `bytes` to a client's input buffer, whose capacity counts as memory of the client. The
/// buffer gets room for the `missing_bytes` that the client has announced, within limits, so that
/// `maxmemory-clients` counts a large argument when it begins, as in Redis. Otherwise the buffer
/// grows by at most a quarter more than needed.
pub(crate) fn append_input(input: &mut Vec<u8>, bytes: &[u8], missing_bytes: usize) {
    if bytes.len() > input.capacity() - input.len() {
        let len = input.len() + bytes.len();
        let step = (1 << len.checked_ilog2().unwrap_or(0)) / 4;
        let announced =
            missing_bytes.min(ANNOUNCED_MAX_BYTES.clamp(len, ANNOUNCED_MAX_FACTOR * len));
        let capacity = len.next_multiple_of(step.max(1)).max(len + announced);
        input.reserve_exact(capacity - input.len());
    }
    input.extend_from_slice(bytes);
}
