//! The encoding of a holder's reservations.

use headcount_base::codec::{Reader, put_varint};
use headcount_base::limit::Reservation;

/// The amount that a holder has reserved until one expiry time, and how much of it DEL has reset.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct LimitBucket {
    pub(crate) expires_at_ms: u64,
    /// The reserved amount. Like all amounts, it is at most `i64::MAX`.
    pub(crate) taken: u64,
    pub(crate) reset: u64,
}

impl LimitBucket {
    pub(crate) fn of(reservation: Reservation) -> LimitBucket {
        LimitBucket {
            expires_at_ms: reservation.expires_at_ms,
            taken: reservation.amount,
            reset: 0,
        }
    }

    pub(crate) fn reservation(self) -> Reservation {
        let amount = self.taken.saturating_sub(self.reset);
        Reservation { expires_at_ms: self.expires_at_ms, amount }
    }

    pub(crate) fn reset(&mut self, amount: u64) {
        self.reset = self.reset.max(amount);
        self.taken = self.taken.max(amount);
    }

    /// Adds a reserved and a reset amount, such as those of another bucket.
    pub(crate) fn add(&mut self, taken: u64, reset: u64) {
        let sum = |one: u64, other: u64| one.saturating_add(other).min(i64::MAX as u64);
        (self.taken, self.reset) = (sum(self.taken, taken), sum(self.reset, reset));
    }
}

/// An iterator over the buckets that [`put_buckets`] has written.
#[derive(Clone)]
pub(super) struct BucketReader<'p> {
    reader: Reader<'p>,
    last_ms: u64,
}

impl<'p> BucketReader<'p> {
    pub(crate) fn new(bytes: &'p [u8]) -> BucketReader<'p> {
        BucketReader { reader: Reader::new(bytes), last_ms: 0 }
    }
}

impl Iterator for BucketReader<'_> {
    type Item = LimitBucket;

    #[inline]
    fn next(&mut self) -> Option<LimitBucket> {
        let later_ms = self.reader.varint().ok()?;
        let taken = self.reader.varint().ok()?;
        let reset = if taken & 1 == 0 { 0 } else { self.reader.varint().ok()? };
        self.last_ms = self.last_ms.saturating_add(later_ms);
        Some(LimitBucket { expires_at_ms: self.last_ms, taken: taken >> 1, reset })
    }
}

/// Encodes buckets, which must be sorted by expiry time. The format is part of the files and the
/// peer protocol:
///
/// | bytes | contents |
/// |---|---|
/// | 1–10 | the expiry time, as the difference from the one before |
/// | 1–10 | twice what was taken, plus 1 if some of it is reset |
/// | 0–10 | what is reset |
pub(super) fn put_buckets(buckets: &[LimitBucket]) -> Vec<u8> {
    let mut out = BucketWriter::new(6 + 4 * buckets.len());
    buckets.iter().for_each(|bucket| out.put(*bucket));
    out.bytes
}

/// Encodes buckets one by one.
pub(super) struct BucketWriter {
    pub(crate) bytes: Vec<u8>,
    /// The expiry time of the last bucket.
    pub(crate) last_ms: u64,
}

impl BucketWriter {
    pub(crate) fn new(bytes: usize) -> BucketWriter {
        BucketWriter { bytes: Vec::with_capacity(bytes), last_ms: 0 }
    }

    #[inline]
    pub(crate) fn put(&mut self, bucket: LimitBucket) {
        put_varint(&mut self.bytes, bucket.expires_at_ms.saturating_sub(self.last_ms));
        put_varint(&mut self.bytes, bucket.taken << 1 | u64::from(bucket.reset > 0));
        if bucket.reset > 0 {
            put_varint(&mut self.bytes, bucket.reset);
        }
        self.last_ms = bucket.expires_at_ms;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn buckets_are_read_as_they_were_written() {
        let buckets =
            [(5, 1, 0), (5, 7, 7), (1_800_000_000_000, i64::MAX as u64, 3), (u64::MAX, 0, 0)]
                .map(|(expires_at_ms, taken, reset)| LimitBucket { expires_at_ms, taken, reset });
        assert_eq!(BucketReader::new(&put_buckets(&buckets)).collect::<Vec<_>>(), buckets);
        assert_eq!(BucketReader::new(b"").count(), 0);
        assert_eq!(BucketReader::new(b"\xff\xff").count(), 0);
    }
}
