//! The memory that the process has allocated, in requested bytes.
//!
//! `maxmemory` is compared with this number, so it must be accurate, but mimalloc only reports what
//! it has taken from the system. So a wrapper around the allocator counts every allocation. Each
//! thread keeps its own sum, and moves it to the global total when it reaches `FLUSH_BYTES`, which
//! is therefore the largest error per thread. A thread that reads the total adds its own sum first.
//!
//! The resident memory is higher, because mimalloc rounds sizes up: to a multiple of 16 up to 128
//! bytes, and by up to a quarter above that. It also keeps freed memory for later. The server turns
//! transparent huge pages off, because they become resident 2 MB at a time.
#![allow(unsafe_code)]

use std::alloc::{GlobalAlloc, Layout};
use std::cell::Cell;
use std::sync::atomic::{AtomicI64, AtomicU32, Ordering};

/// Sum at which a thread moves its own count to the global total.
const FLUSH_BYTES: i64 = 16 * 1024;

static USED: AtomicI64 = AtomicI64::new(0);
static PEAK: AtomicI64 = AtomicI64::new(0);
/// The number of calls of [`request_purges`].
static PURGE_REQUESTS: AtomicU32 = AtomicU32::new(0);

thread_local! {
    // The thread-local has no lazy initialiser and no destructor, so the allocator may use it.
    static UNFLUSHED: Cell<i64> = const { Cell::new(0) };
    /// The last request for a purge that this thread has followed.
    static FOLLOWED_REQUEST: Cell<u32> = const { Cell::new(0) };
}

/// Bytes that are allocated now.
pub fn used_bytes() -> u64 {
    UNFLUSHED.with(|unflushed| flush(unflushed.take()));
    recently_used_bytes()
}

/// As [`used_bytes`], but without this thread's own sum, so that it writes nothing.
#[inline]
pub fn recently_used_bytes() -> u64 {
    u64::try_from(USED.load(Ordering::Relaxed)).unwrap_or(0)
}

/// The highest value that [`used_bytes`] has had.
pub fn peak_bytes() -> u64 {
    u64::try_from(PEAK.load(Ordering::Relaxed)).unwrap_or(0).max(used_bytes())
}

/// Returns unused memory of the allocator to the system: memory that the calling thread has freed,
/// and memory that it allocated and other threads have freed.
pub fn purge() {
    mimalloc::collect(true);
}

/// Asks the threads that call [`take_purge_request`] to [`purge`], which only they can do for their
/// memory. A thread that wakes up regularly so needs no timer of its own.
pub fn request_purges() {
    PURGE_REQUESTS.fetch_add(1, Ordering::Relaxed);
}

/// Whether [`request_purges`] was called since the last call of this function on this thread.
pub fn take_purge_request() -> bool {
    let request = PURGE_REQUESTS.load(Ordering::Relaxed);
    FOLLOWED_REQUEST.replace(request) != request
}

/// Takes back the blocks that the calling thread has allocated and other threads have freed.
pub fn take_back_freed() {
    mimalloc::collect(false);
}

fn count(bytes: i64) {
    UNFLUSHED.with(|unflushed| {
        let sum = unflushed.get() + bytes;
        if sum.abs() < FLUSH_BYTES {
            unflushed.set(sum);
        } else {
            unflushed.set(0);
            flush(sum);
        }
    });
}

/// Adds to the global total.
fn flush(bytes: i64) {
    let used = USED.fetch_add(bytes, Ordering::Relaxed) + bytes;
    PEAK.fetch_max(used, Ordering::Relaxed);
}

/// An allocator that counts the bytes that `A` allocates and frees.
pub struct Counting<A>(pub A);

// SAFETY: every call is forwarded unchanged to `A`, which is a `GlobalAlloc`. Counting neither
// allocates nor unwinds: it uses atomics, and a thread-local without initialiser and destructor.
unsafe impl<A: GlobalAlloc> GlobalAlloc for Counting<A> {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the caller keeps GlobalAlloc's contract, which is that of `A` too.
        let pointer = unsafe { self.0.alloc(layout) };
        if !pointer.is_null() {
            count(layout.size() as i64);
        }
        pointer
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        // SAFETY: as in `alloc`.
        let pointer = unsafe { self.0.alloc_zeroed(layout) };
        if !pointer.is_null() {
            count(layout.size() as i64);
        }
        pointer
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        count(-(layout.size() as i64));
        // SAFETY: as in `alloc`; the pointer came from `A`.
        unsafe { self.0.dealloc(pointer, layout) }
    }

    unsafe fn realloc(&self, pointer: *mut u8, layout: Layout, new_size: usize) -> *mut u8 {
        // SAFETY: as in `dealloc`.
        let moved = unsafe { self.0.realloc(pointer, layout, new_size) };
        if !moved.is_null() {
            count(new_size as i64 - layout.size() as i64);
        }
        moved
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::alloc::System;

    #[test]
    fn each_thread_takes_a_request_for_a_purge_once() {
        let take_twice = || [take_purge_request(), take_purge_request()];
        assert_eq!(take_twice(), [false, false]);
        request_purges();
        assert_eq!(take_twice(), [true, false]);
        assert_eq!(std::thread::spawn(take_twice).join().unwrap(), [true, false]);
    }

    #[test]
    fn what_is_given_and_taken_back_is_counted() {
        let allocator = Counting(System);
        let layout = Layout::from_size_align(10 << 20, 8).unwrap();
        let before = used_bytes();
        // SAFETY: the layout is not empty, and the block is freed below with its size at that time.
        let block = unsafe { allocator.realloc(allocator.alloc(layout), layout, 20 << 20) };
        let grown = used_bytes() - before;
        assert!((20 << 20..21 << 20).contains(&grown), "{grown}");
        assert!(peak_bytes() >= before + (20 << 20));
        // SAFETY: this is the block, with its current size.
        unsafe { allocator.dealloc(block, Layout::from_size_align(20 << 20, 8).unwrap()) };
        assert!(used_bytes() < before + (1 << 20));
    }
}
