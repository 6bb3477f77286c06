//! The nodes into which Redis would divide the entries of a stream. Approximate trimming removes
//! whole nodes, so they decide how many entries stay.
//!
//! A node ends at `stream-node-max-entries` or before `stream-node-max-bytes`. Each entry counts
//! with the average size in its chunk, so that XADD need not read the oldest entries every time.

use headcount_config::Config;
use headcount_crdt::{ChunkSize, Stream};

/// An entry takes about this many bytes more in Redis.
const EXTRA_BYTES: usize = 7;

/// The limits of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct NodeLimits {
    entries: usize,
    bytes: usize,
}

impl NodeLimits {
    pub(crate) fn of(config: &Config) -> NodeLimits {
        let limit = |max: u64| usize::try_from(max).ok().filter(|max| *max > 0);
        NodeLimits {
            entries: limit(config.encodings.stream_node_max_entries).unwrap_or(usize::MAX),
            bytes: limit(config.encodings.stream_node_max_bytes).unwrap_or(usize::MAX),
        }
    }

    /// The most entries that a command without LIMIT removes. The numbers are those of Redis.
    pub(crate) fn default_limit(self) -> usize {
        match self.entries {
            usize::MAX => 10_000,
            entries => entries.saturating_mul(100).min(1_000_000),
        }
    }

    /// The number of entries in each node, from the oldest on. Counting a node stops once it has
    /// more than `enough`.
    pub(crate) fn lengths(self, stream: &Stream, enough: usize) -> impl Iterator<Item = usize> {
        // Entries fill one node after the other, and the first one may have lost some.
        let mut gone = (stream.ledger().deleted % self.entries as u64) as usize;
        let mut chunks = stream.entries().chunk_sizes().peekable();
        std::iter::from_fn(move || {
            let max = (self.entries - std::mem::take(&mut gone)).min(enough.saturating_add(1));
            // A node has the names of the first entry's fields, and those of the next entry have to
            // fit as well.
            let (mut length, mut bytes) = (0, 2 * chunks.peek()?.name_bytes);
            while let Some(ChunkSize { entries, entry_bytes, .. }) = chunks.peek_mut() {
                let each = *entry_bytes + EXTRA_BYTES;
                let fitting = (self.bytes.saturating_sub(bytes) / each).max((length == 0).into());
                let taken = fitting.min(*entries).min(max - length);
                (length, bytes, *entries) =
                    (length + taken, bytes + taken * each, *entries - taken);
                if *entries > 0 {
                    break;
                }
                chunks.next();
            }
            Some(length)
        })
    }
}
