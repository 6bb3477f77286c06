//! A buffer for bytes that are needed only briefly, which takes no allocation.

use smallvec::SmallVec;
use std::cell::RefCell;
use std::ops::{Deref, DerefMut};

/// The capacity with which a buffer begins.
const FIRST_BYTES: usize = 256;
/// The highest capacity that a thread keeps.
const KEPT_BYTES: usize = 4 << 10;
/// The number of buffers that a thread keeps, because the user of one may call that of another.
const KEPT_BUFFERS: usize = 4;

thread_local! {
    static KEPT: RefCell<SmallVec<Vec<u8>, KEPT_BUFFERS>> = const { RefCell::new(SmallVec::new()) };
}

/// An empty buffer, whose memory the next one of this thread uses again.
#[derive(Debug)]
pub struct Scratch(Vec<u8>);

impl Scratch {
    #[inline]
    pub fn new() -> Scratch {
        let mut bytes =
            KEPT.try_with(|kept| kept.borrow_mut().pop()).ok().flatten().unwrap_or_default();
        bytes.clear();
        bytes.reserve(FIRST_BYTES);
        Scratch(bytes)
    }
}

impl Default for Scratch {
    fn default() -> Scratch {
        Scratch::new()
    }
}

impl Drop for Scratch {
    #[inline]
    fn drop(&mut self) {
        if self.0.capacity() <= KEPT_BYTES {
            // A thread that is ending keeps nothing.
            let _ = KEPT.try_with(|kept| {
                let mut kept = kept.borrow_mut();
                if kept.len() < KEPT_BUFFERS {
                    kept.push(std::mem::take(&mut self.0));
                }
            });
        }
    }
}

impl Deref for Scratch {
    type Target = Vec<u8>;

    #[inline]
    fn deref(&self) -> &Vec<u8> {
        &self.0
    }
}

impl DerefMut for Scratch {
    #[inline]
    fn deref_mut(&mut self) -> &mut Vec<u8> {
        &mut self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_buffer_begins_empty_and_only_a_small_one_is_used_again() {
        for (len, is_kept) in [(1_000, true), (2 * KEPT_BYTES, false)] {
            Scratch::new().resize(len, 7);
            let (next, nested) = (Scratch::new(), Scratch::new());
            assert!(next.is_empty() && nested.is_empty());
            assert_eq!(next.capacity() >= len, is_kept);
        }
    }

    #[test]
    fn nested_buffers_are_used_again() {
        let nest = || [(); KEPT_BUFFERS].map(|()| Scratch::new());
        nest().iter_mut().for_each(|buffer| buffer.resize(1_000, 7));
        assert!(nest().iter().all(|buffer| buffer.capacity() >= 1_000));
    }
}
