//! Asks the CPU to load memory that will be needed soon.
//!
//! Unlike a read, a prefetch does not wait. So the cache misses of several keys overlap, however
//! many instructions lie between their prefetches.

const CACHE_LINE: usize = 64;
/// The number of bytes of a long value that are prefetched from its beginning.
const BYTES_MAX: usize = 12 * CACHE_LINE;

/// Prefetches a value, without what it points to. Of a long one, only the beginning and the end
/// are prefetched.
#[inline]
pub fn prefetch<T: ?Sized>(value: &T) {
    prefetch_up_to(value, BYTES_MAX);
}

/// Prefetches all of a value, which should take no more than a few kilobytes.
#[inline]
pub fn prefetch_all<T: ?Sized>(value: &T) {
    prefetch_up_to(value, usize::MAX);
}

#[inline(always)]
fn prefetch_up_to<T: ?Sized>(value: &T, max: usize) {
    let (first, len) = (std::ptr::from_ref(value).cast::<u8>(), size_of_val(value));
    let mut at = 0;
    while at < len && at < max {
        prefetch_line(first.wrapping_add(at));
        at += CACHE_LINE;
    }
    if len > 1 {
        prefetch_line(first.wrapping_add(len - 1));
    }
}

/// Prefetches the first `len` bytes of a value that begins a cache line.
#[inline]
pub fn prefetch_start<T>(value: &T, len: usize) {
    let first = std::ptr::from_ref(value).cast::<u8>();
    (0..len).step_by(CACHE_LINE).for_each(|at| prefetch_line(first.wrapping_add(at)));
}

/// Prefetches the line at an address, which need not be valid.
#[inline]
pub(crate) fn prefetch_address(address: usize) {
    prefetch_line(std::ptr::without_provenance(address));
}

#[inline(always)]
fn prefetch_line(address: *const u8) {
    /// The line is loaded into all levels of the cache.
    const NEAREST: i32 = 0;
    branches::prefetch_read_data::<u8, NEAREST>(address);
}
