//! The bytes of a member's value while the member is decoded.

use smallvec::SmallVec;
use std::ops::Deref;

/// Bytes that need an allocation only if there are more than `N`. Each write, drain and merge
/// decodes a member for a moment, and an allocation in a large heap usually misses the cache.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct InlineBytes<const N: usize>(SmallVec<u8, N>);

impl<const N: usize> From<&[u8]> for InlineBytes<N> {
    #[inline]
    fn from(bytes: &[u8]) -> Self {
        let mut copy = SmallVec::with_capacity(bytes.len());
        copy.extend_from_slice_copy(bytes);
        InlineBytes(copy)
    }
}

impl<const N: usize> Clone for InlineBytes<N> {
    #[inline]
    fn clone(&self) -> Self {
        InlineBytes::from(&**self)
    }
}

impl<const N: usize> Deref for InlineBytes<N> {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        &self.0
    }
}
