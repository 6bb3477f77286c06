//! Searches that begin where the last one has ended (finger search).
//!
//! A write, a drain and a merge each look up one name several times, and then often the next one.

use super::{Chunked, ChunkedPosition};
use crate::collection::Value;
use std::sync::atomic::{AtomicU64, Ordering};

/// The position that the last search has found. It is only a guess, which every search checks, so
/// changes of the sequence need not update it.
#[derive(Debug, Default)]
pub(super) struct Finger(AtomicU64);

impl Clone for Finger {
    fn clone(&self) -> Finger {
        Finger::default()
    }
}

impl Finger {
    /// Returns the same as [`Chunked::position_of`].
    pub(super) fn search<V: Value>(
        &self,
        all: &Chunked<V>,
        name: &[u8],
    ) -> (ChunkedPosition, bool) {
        let found = search_near(all, self.get(), name).unwrap_or_else(|| all.position_of(name));
        let ChunkedPosition { run, chunk, at } = found.0;
        self.0.store((run as u64) << 32 | (chunk as u64) << 8 | at as u64, Ordering::Relaxed);
        found
    }

    fn get(&self) -> ChunkedPosition {
        let bits = self.0.load(Ordering::Relaxed);
        let (run, chunk) = ((bits >> 32) as usize, (bits as u32 >> 8) as usize);
        ChunkedPosition { run, chunk, at: usize::from(bits as u8) }
    }
}

/// Searches the chunk at `near`. Returns `None` if the name belongs in another chunk.
fn search_near<V: Value>(
    all: &Chunked<V>,
    near: ChunkedPosition,
    name: &[u8],
) -> Option<(ChunkedPosition, bool)> {
    let chunk = all.chunk(near).filter(|chunk| *chunk.floor <= *name)?;
    let next = all.next_chunk(near).and_then(|next| all.chunk(next));
    next.is_none_or(|next| *next.floor > *name).then_some(())?;
    let found = chunk.unpacked.is_none().then(|| chunk.members.search_near(name, near.at));
    let found = found.flatten().unwrap_or_else(|| chunk.search(name));
    let (Ok(at) | Err(at)) = found;
    Some((ChunkedPosition { at, ..near }, found.is_ok()))
}
