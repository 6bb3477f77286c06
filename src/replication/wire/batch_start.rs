//! The numbers with which a batch begins. A bundle has their differences from those of the batch
//! before, which are nearly always the same, and so take hardly any room.

use headcount_base::Stamp;
use headcount_base::codec::{Malformed, Reader, put_signed, put_varint, varint_len};

/// The fields of a [`BatchHead`](super::batch::BatchHead), and the time to which the stamps of the
/// states are relative. A batch has each as a varint.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct BatchStart {
    epoch: u64,
    seq: u64,
    stamp: Stamp,
    deltas: u64,
    base_ms: u64,
}

impl BatchStart {
    /// Splits a payload into its start and the rest; `None` unless
    /// [`BatchStart::write_whole`] would restore the same bytes.
    pub(super) fn split(payload: &[u8]) -> Option<(BatchStart, &[u8])> {
        let mut reader = Reader::new(payload);
        let mut next = || reader.varint().ok();
        let (epoch, seq, stamp) = (next()?, next()?, Stamp(next()?));
        let start = BatchStart { epoch, seq, stamp, deltas: next()?, base_ms: next()? };
        let len: usize = start.fields().into_iter().map(varint_len).sum();
        (len + reader.rest().len() == payload.len()).then_some((start, reader.rest()))
    }

    pub(super) fn write_whole(self, out: &mut Vec<u8>) {
        self.fields().into_iter().for_each(|field| put_varint(out, field));
    }

    fn fields(self) -> [u64; 5] {
        [self.epoch, self.seq, self.stamp.0, self.deltas, self.base_ms]
    }

    /// Writes the differences from the `last` start. Those that vary most come last, so that the
    /// others form one match.
    pub(super) fn write_after(self, last: BatchStart, out: &mut Vec<u8>) {
        let (stamp, last_ms) = (self.stamp, last.stamp.ms());
        let pairs = [(self.epoch, last.epoch), (self.seq, last.seq), (self.base_ms, stamp.ms())];
        pairs.into_iter().for_each(|(to, from)| put_signed(out, to.wrapping_sub(from) as i64));
        put_varint(out, stamp.count());
        put_varint(out, self.deltas);
        put_signed(out, stamp.ms().wrapping_sub(last_ms) as i64);
    }

    /// Reads what [`BatchStart::write_after`] has written.
    pub(super) fn read_after(
        last: BatchStart,
        reader: &mut Reader<'_>,
    ) -> Result<BatchStart, Malformed> {
        let epoch = last.epoch.wrapping_add_signed(reader.signed()?);
        let seq = last.seq.wrapping_add_signed(reader.signed()?);
        let (from_stamp_ms, count, deltas) = (reader.signed()?, reader.varint()?, reader.varint()?);
        let ms = last.stamp.ms().wrapping_add_signed(reader.signed()?);
        let stamp = Stamp::new(ms, count).ok_or(Malformed("an impossible stamp"))?;
        Ok(BatchStart { epoch, seq, stamp, deltas, base_ms: ms.wrapping_add_signed(from_stamp_ms) })
    }
}
