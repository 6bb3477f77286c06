//! Counts the memory of each simulated node. The server's allocator counts that of the process,
//! which here includes the other nodes, the network, and all tests that run at the same time.
//!
//! Each allocation ends with the account that it was charged to, so anybody may free it.
#![allow(unsafe_code)]

use headcount_base::Scratch;
use mimalloc::MiMalloc;
use std::alloc::{GlobalAlloc, Layout};
use std::cell::Cell;

/// The number of nodes that can have an account at the same time, in each thread.
const NODES_MAX: usize = 16;

/// Identifies one boot of a node. The default account counts nothing.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub struct Account(u16);

/// The requested bytes that a node holds.
#[derive(Clone, Copy)]
struct Balance {
    account: Account,
    bytes: u64,
    peak_bytes: u64,
}

const UNUSED: Balance = Balance { account: Account(0), bytes: 0, peak_bytes: 0 };

// These have no lazy initialiser and no destructor, so the allocator may use them.
thread_local! {
    static CHARGED: Cell<Account> = const { Cell::new(Account(0)) };
    static BALANCES: [Cell<Balance>; NODES_MAX] =
        const { [const { Cell::new(UNUSED) }; NODES_MAX] };
}

/// Charges an account with what this thread allocates, until it is dropped.
pub struct Charge {
    previous: Account,
}

impl Account {
    /// Opens an empty account for the node with this index, in place of its last one.
    pub fn open(node: usize) -> Account {
        BALANCES.with(|balances| {
            let boots = usize::from(balances[node].get().account.0) / NODES_MAX;
            let account = Account(((boots % 4_000 + 1) * NODES_MAX + node) as u16);
            balances[node].set(Balance { account, ..UNUSED });
            account
        })
    }

    #[must_use]
    pub fn charge(self) -> Charge {
        Charge { previous: switch_to(self) }
    }

    pub fn bytes(self) -> u64 {
        self.update(|_| {}).bytes
    }

    /// Returns the most bytes that were held since the last call.
    pub fn take_peak_bytes(self) -> u64 {
        self.update(|balance| balance.peak_bytes = balance.bytes).peak_bytes
    }

    /// Changes the balance if the account is open, and returns what it was before.
    fn update(self, change: impl FnOnce(&mut Balance)) -> Balance {
        if self == Account(0) {
            return UNUSED;
        }
        BALANCES.with(|balances| {
            let cell = &balances[usize::from(self.0) % NODES_MAX];
            let (before, mut after) = (cell.get(), cell.get());
            if before.account != self {
                return UNUSED;
            }
            change(&mut after);
            cell.set(after);
            before
        })
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        switch_to(self.previous);
    }
}

/// Charges another account from now on, and returns the one that was charged so far.
fn switch_to(account: Account) -> Account {
    if CHARGED.get() != account {
        // The nodes share a thread, so none may inherit the buffer that a thread keeps.
        drop(std::mem::take(&mut *Scratch::new()));
    }
    CHARGED.replace(account)
}

/// mimalloc, with the accounts of the nodes.
pub struct AccountingAllocator;

/// Extends a layout by the room for an account.
fn with_account(layout: Layout) -> Layout {
    let size = layout.size() + size_of::<Account>();
    Layout::from_size_align(size, layout.align()).unwrap_or_else(|_| std::process::abort())
}

/// Charges an account with an allocation, which must have room for it after `size` bytes.
unsafe fn debit(pointer: *mut u8, size: usize, account: Account) -> *mut u8 {
    if !pointer.is_null() {
        // SAFETY: the caller has allocated the room.
        unsafe { pointer.add(size).cast::<Account>().write_unaligned(account) };
        account.update(|balance| {
            balance.bytes += size as u64;
            balance.peak_bytes = balance.peak_bytes.max(balance.bytes);
        });
    }
    pointer
}

/// Takes an allocation off the account that [`debit`] has charged with it, and returns that.
unsafe fn credit(pointer: *mut u8, size: usize) -> Account {
    // SAFETY: `debit` has written the account there.
    let account = unsafe { pointer.add(size).cast::<Account>().read_unaligned() };
    account.update(|balance| balance.bytes = balance.bytes.saturating_sub(size as u64));
    account
}

// SAFETY: mimalloc gets every call with the same extension of the layout, and the accounts neither
// allocate nor unwind.
unsafe impl GlobalAlloc for AccountingAllocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the caller keeps the contract of `GlobalAlloc`, and the layout has the room.
        unsafe { debit(MiMalloc.alloc(with_account(layout)), layout.size(), CHARGED.get()) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        // SAFETY: the pointer came from `alloc` or `realloc`, with this layout.
        unsafe {
            credit(pointer, layout.size());
            MiMalloc.dealloc(pointer, with_account(layout));
        }
    }

    unsafe fn realloc(&self, pointer: *mut u8, layout: Layout, new_size: usize) -> *mut u8 {
        // SAFETY: as in `dealloc`, and the new size has the room, too.
        unsafe {
            let owner = credit(pointer, layout.size());
            let account = if owner == Account(0) { CHARGED.get() } else { owner };
            let size = new_size + size_of::<Account>();
            debit(MiMalloc.realloc(pointer, with_account(layout), size), new_size, account)
        }
    }
}
