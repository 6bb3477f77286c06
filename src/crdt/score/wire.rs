//! Binary encoding of scores, for peers and for the disk.

use super::share::{ScoreBase, ScoreCell, ScoreShare};
use super::{DoubleDouble, Score, ScoreForm, ScoreRule};
use crate::ReplicaMap;
use crate::wire::{Decoder, Encoder, flag_if};
use headcount_base::Stamp;
use headcount_base::codec::Malformed;

// The number of flags that are encoded together with the replica of a share.
const SHARE_BITS: u32 = 5;
/// The replica has written a base.
const BASE: u8 = 1;
/// The base is reset, so only its stamp follows.
const NO_SCORE: u8 = 2;
const CELL: u8 = 4;
/// Something in the counter cell is reset.
const RESET: u8 = 8;
/// The sums have rounding errors, which follow them.
const LOW: u8 = 16;

/// The minimum length of an encoded share: its replica and flags, which may announce nothing more.
const SHARE_BYTES_MIN: usize = 1;
/// The number of shares for which room is reserved before they have been read.
const RESERVED_MAX: usize = 4;
/// Whole numbers up to this magnitude are exact as doubles, and are written as varints.
const WHOLE_MAX: f64 = (1u64 << 53) as f64;
/// The marker before a double that is not written as a varint.
const ANY_DOUBLE: u64 = 1;

impl Score {
    pub(crate) fn encode(&self, out: &mut Encoder) {
        out.varint(self.cell_count() as u64);
        self.for_each_share(|replica, share| {
            let (base, cell) = (&share.base, &share.cell);
            let sums = [cell.sum, cell.sum_reset].map(DoubleDouble::parts);
            let flags = flag_if(base.stamp != Stamp::NEVER || base.score.is_some(), BASE)
                | flag_if(base.is_reset(), NO_SCORE)
                | flag_if(cell.exists(), CELL)
                | flag_if(cell.seq_reset > 0, RESET)
                | flag_if(sums.iter().any(|(_, low)| low.to_bits() != 0), LOW);
            out.replica_and(replica, flags, SHARE_BITS);
            encode_share(out, share, flags);
        });
    }

    pub(crate) fn decode(from: &mut Decoder<'_>) -> Result<Score, Malformed> {
        let (mut shares, count) = (ReplicaMap::default(), from.reader().count(SHARE_BYTES_MIN)?);
        for at in 0..count {
            let (replica, flags) = from.replica_and(SHARE_BITS)?;
            let share = decode_share(from, flags)?;
            if count == 1
                && let Some(form) = ScoreForm::narrow(replica, &share)
            {
                return Ok(Score(form));
            }
            shares.reserve((count - at).min(RESERVED_MAX));
            shares.push(replica, share)?;
        }
        Ok(Score(ScoreForm::Shared(shares)))
    }
}

fn encode_share(out: &mut Encoder, share: &ScoreShare, flags: u8) {
    let ScoreShare { base, cell } = share;
    if flags & BASE != 0 {
        out.stamp(base.stamp);
    }
    if let Some(score) = base.score {
        if base.rule != ScoreRule::Replace {
            out.varint((base.rule as u64) << 1 | 1);
        }
        encode_double(out, score);
    }
    if flags & CELL != 0 {
        out.stamp(cell.opened);
        out.varint(cell.seq);
        encode_sum(out, cell.sum, flags);
    }
    if flags & RESET != 0 {
        out.varint(cell.seq - cell.seq_reset);
        encode_sum(out, cell.sum_reset, flags);
    }
}

#[inline]
fn decode_share(from: &mut Decoder<'_>, flags: u8) -> Result<ScoreShare, Malformed> {
    let mut share = ScoreShare::default();
    if flags & BASE != 0 {
        let stamp = from.stamp()?;
        let rule = if flags & NO_SCORE != 0 { ScoreRule::Replace } else { decode_rule(from)? };
        let score = if flags & NO_SCORE != 0 { None } else { Some(decode_double(from)?) };
        share.base = ScoreBase { stamp, score, rule };
    }
    if flags & CELL != 0 {
        let (opened, seq) = (from.stamp()?, from.varint()?);
        share.cell =
            ScoreCell { opened, seq, sum: decode_sum(from, flags)?, ..ScoreCell::default() };
        if !share.cell.exists() {
            return Err(OUT_OF_RANGE);
        }
        // Stored data may have a sum of zero increments, which cannot be reset. It counts as one.
        if seq == 0 && share.cell.sum != DoubleDouble::default() {
            share.cell.seq = 1;
        }
    }
    if flags & RESET != 0 {
        let seq = share.cell.seq.checked_sub(from.varint()?).ok_or(OUT_OF_RANGE)?;
        // A reset sum of zero increments is refused, because encoding the share again would lose
        // it.
        if seq == 0 {
            return Err(OUT_OF_RANGE);
        }
        (share.cell.seq_reset, share.cell.sum_reset) = (seq, decode_sum(from, flags)?);
    }
    if share.cell.seq > SEQ_MAX {
        return Err(OUT_OF_RANGE);
    }
    Ok(share)
}

/// Reads the rule that may precede a base. It is an odd number with which no double begins.
fn decode_rule(from: &mut Decoder<'_>) -> Result<ScoreRule, Malformed> {
    let (start, word) = (from.checkpoint(), from.varint()?);
    if word & 1 == 1 && word != ANY_DOUBLE {
        return ScoreRule::numbered(word >> 1).ok_or(OUT_OF_RANGE);
    }
    from.roll_back(start);
    Ok(ScoreRule::Replace)
}

/// The upper bound of decoded numbers of increments: more than a replica can reach at one request
/// per nanosecond.
const SEQ_MAX: u64 = 1 << 63;
const OUT_OF_RANGE: Malformed = Malformed("a score out of range");

fn encode_sum(out: &mut Encoder, sum: DoubleDouble, flags: u8) {
    let (high, low) = sum.parts();
    encode_double(out, high);
    if flags & LOW != 0 {
        encode_double(out, low);
    }
}

fn decode_sum(from: &mut Decoder<'_>, flags: u8) -> Result<DoubleDouble, Malformed> {
    let high = decode_double(from)?;
    let low = if flags & LOW != 0 { decode_double(from)? } else { 0.0 };
    DoubleDouble::of_parts(high, low).ok_or(OUT_OF_RANGE)
}

/// Writes whole numbers as zigzag varints, which are short for small numbers of either sign.
#[inline]
fn encode_double(out: &mut Encoder, value: f64) {
    let is_whole = value.abs() <= WHOLE_MAX && value as i64 as f64 == value;
    if is_whole && value.to_bits() != (-0.0f64).to_bits() {
        let whole = value as i64;
        out.varint((((whole << 1) ^ (whole >> 63)) as u64) << 1);
    } else {
        out.varint(ANY_DOUBLE);
        out.out().extend(value.to_le_bytes());
    }
}

#[inline]
fn decode_double(from: &mut Decoder<'_>) -> Result<f64, Malformed> {
    let word = from.varint()?;
    if word == ANY_DOUBLE {
        let value = f64::from_le_bytes(from.reader().array()?);
        return if value.is_nan() { Err(OUT_OF_RANGE) } else { Ok(value) };
    }
    let (zigzag, odd) = (word >> 1, word & 1);
    let whole = (zigzag >> 1) as i64 ^ -((zigzag & 1) as i64);
    match odd == 0 && whole.unsigned_abs() as f64 <= WHOLE_MAX {
        true => Ok(whole as f64),
        false => Err(OUT_OF_RANGE),
    }
}
