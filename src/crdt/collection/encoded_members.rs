//! The members of a long delta, which are decoded whenever they are read. Decoded all at once, they
//! would take several times the memory of their collection.

use super::Value;
use super::member::Member;
use super::wire::decode_member;
use crate::wire::Decoder;
use headcount_base::Stamp;
use headcount_base::codec::Malformed;
use headcount_base::hash::hash_name;

/// The number of members beyond which a delta is long.
pub(super) const LONG_DELTA: usize = 10_000;

/// Members that are known to be valid and distinct.
#[derive(Clone, Debug)]
pub(super) struct EncodedMembers<'a> {
    start: Decoder<'a>,
    pub(super) len: usize,
    pub(super) max_stamp: Stamp,
    pub(super) first_deadline_ms: Option<u64>,
}

impl<'a> EncodedMembers<'a> {
    /// Checks and skips `len` members. Returns `None`, and skips nothing, if a name may repeat.
    #[cold]
    pub(super) fn skip<V: Value>(
        from: &mut Decoder<'a>,
        len: usize,
    ) -> Result<Option<Box<EncodedMembers<'a>>>, Malformed> {
        let (mut rest, mut hashes) = (from.clone(), Vec::with_capacity(len));
        let (mut max_stamp, mut first_deadline_ms) = (Stamp::NEVER, None);
        for _ in 0..len {
            hashes.push(hash_name(rest.bytes()?));
            let member = decode_member::<V>(&mut rest)?;
            max_stamp = max_stamp.max(member.max_stamp());
            first_deadline_ms = member.deadline_ms().into_iter().chain(first_deadline_ms).min();
        }
        hashes.sort_unstable();
        Ok(hashes.is_sorted_by(|one, next| one < next).then(|| {
            let start = std::mem::replace(from, rest);
            Box::new(EncodedMembers { start, len, max_stamp, first_deadline_ms })
        }))
    }

    pub(super) fn iter<V: Value>(
        &self,
    ) -> impl Iterator<Item = (&'a [u8], Member<V>)> + use<'a, V> {
        let mut from = self.start.clone();
        (0..self.len).map_while(move |_| Some((from.bytes().ok()?, decode_member(&mut from).ok()?)))
    }
}
