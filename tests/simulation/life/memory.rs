//! Counts the memory of each simulated node. The server's allocator counts that of the process,
//! which here includes the other nodes, the network, and all tests that run at the same time.
#![allow(unsafe_code)]

use headcount_base::Scratch;
use mimalloc::MiMalloc;
use std::alloc::{GlobalAlloc, Layout};
use std::cell::Cell;

/// The requested bytes that a node holds.
#[derive(Clone, Copy, Default)]
pub struct Account {
    pub bytes: i64,
    pub peak_bytes: i64,
}

thread_local! {
    // The thread-local has no lazy initialiser and no destructor, so the allocator may use it.
    static CURRENT: Cell<Account> = const { Cell::new(Account { bytes: 0, peak_bytes: 0 }) };
}

impl Account {
    /// Charges the account with what `work` allocates, less what it frees.
    pub fn charge<R>(&mut self, work: impl FnOnce() -> R) -> R {
        // The nodes share a thread, so none may inherit the buffer that a thread keeps.
        let free_scratch = || drop(std::mem::take(&mut *Scratch::new()));
        free_scratch();
        CURRENT.set(*self);
        let result = work();
        free_scratch();
        *self = CURRENT.get();
        result
    }
}

fn count(more_bytes: i64) {
    CURRENT.with(|account| {
        let bytes = account.get().bytes + more_bytes;
        account.set(Account { bytes, peak_bytes: account.get().peak_bytes.max(bytes) });
    });
}

/// mimalloc, with a count for each thread.
pub struct AccountingAllocator;

// SAFETY: mimalloc gets every call unchanged, and `count` neither allocates nor unwinds.
unsafe impl GlobalAlloc for AccountingAllocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        count(layout.size() as i64);
        // SAFETY: the caller keeps the contract of `GlobalAlloc`.
        unsafe { MiMalloc.alloc(layout) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        count(-(layout.size() as i64));
        // SAFETY: the pointer came from mimalloc, with this layout.
        unsafe { MiMalloc.dealloc(pointer, layout) }
    }

    unsafe fn realloc(&self, pointer: *mut u8, layout: Layout, new_size: usize) -> *mut u8 {
        count(new_size as i64 - layout.size() as i64);
        // SAFETY: as in `dealloc`.
        unsafe { MiMalloc.realloc(pointer, layout, new_size) }
    }
}
