//! Scores as bytes in a packed sorted set.

use super::share::{ScoreBase, ScoreCell, ScoreShare};
use super::{DoubleDouble, Score, ScoreForm, ScoreRule, total};
use crate::wire::flag_if;
use crate::{PackedValue, Packer, ReplicaMap, Unpacker};
use either::Either;
use headcount_base::codec::Reader;
use headcount_base::number::parse_u64;
use headcount_base::{Replica, Tag};

/// The kind of a score that was written with the member's latest dot. It has no bytes if the name
/// is the same number, as in a sliding window of timestamps.
const WRITTEN: u8 = 0;
/// The kind of a score that is preceded by the tag of its write.
const TAGGED: u8 = 1;
/// The kind of a single counter cell: its tag, the number of its increments, then their sum.
const COUNTED: u8 = 2;
/// The kind of a score with several parts, which [`pack_shares`] writes.
const SHARED: u8 = 3;

// Flags of a share: which parts follow.
const BASE: u8 = 1;
const CELL: u8 = 2;
/// The sum of the counter cell has a rounding error.
const LOW: u8 = 4;
/// The base is reset, so only its tag follows.
const NO_SCORE: u8 = 8;
/// Some increments of the counter cell are reset. Their number and their sum follow.
const RESET: u8 = 16;
/// The bits from this one on have the base's rule.
const RULE_SHIFT: u32 = 5;

/// The number of shares for which room is reserved at once, if the set has so many writers.
const USUAL_SHARES: usize = 3;

impl Score {
    pub(super) fn pack_form(&self, out: &mut Packer<'_>) -> Option<u8> {
        match &self.0 {
            ScoreForm::Written { tag, score } if *tag == out.latest => {
                if score_in(out.name).is_none_or(|it| it.to_bits() != score.to_bits()) {
                    out.number(*score);
                }
                Some(WRITTEN)
            }
            ScoreForm::Written { tag, score } => {
                out.tag(*tag)?;
                out.number(*score);
                Some(TAGGED)
            }
            ScoreForm::Counted { replica, opened, sum, seq } => {
                out.tag(Tag::new(*opened, *replica))?;
                out.varint((*seq).into());
                out.number(*sum);
                Some(COUNTED)
            }
            ScoreForm::Shared(shares) => pack_shares(shares, out),
        }
    }

    pub(super) fn unpack_form(from: &Unpacker<'_>) -> Score {
        let mut reader = from.reader();
        let tag = match from.value.kind {
            SHARED => return Score(ScoreForm::Shared(unpack_shares(from))),
            WRITTEN => {
                let (tag, score) = (from.latest, Score::of_packed(from.value));
                return Score(ScoreForm::Written { tag, score });
            }
            _ => from.tag(&mut reader),
        };
        if from.value.kind != COUNTED {
            return Score(ScoreForm::Written { tag, score: PackedValue::read_number(reader) });
        }
        let seq = reader.varint().unwrap_or_default() as u32;
        let (replica, opened) = (tag.replica, tag.stamp);
        Score(ScoreForm::Counted { replica, opened, sum: PackedValue::read_number(reader), seq })
    }

    /// The visible value of a score, packed or not. Returns `None` if nothing is live.
    #[inline]
    pub fn visible(score: Either<PackedValue<'_>, &Score>) -> Option<f64> {
        score.either(|packed| Some(Score::of_packed(packed)), Score::get)
    }

    /// The visible score in a packed sorted set.
    #[inline]
    pub fn of_packed(score: PackedValue<'_>) -> f64 {
        if score.bytes.is_empty() {
            return score_in(score.name).unwrap_or_default();
        }
        if score.kind == WRITTEN {
            return PackedValue::read_number(Reader::new(score.bytes));
        }
        if score.kind == SHARED {
            return read_part(&mut Reader::new(score.bytes));
        }
        let mut reader = score.after_tag();
        if score.kind == COUNTED {
            let _ = reader.varint();
        }
        PackedValue::read_number(reader)
    }
}

/// The number that a name is, if it has only digits.
#[inline]
fn score_in(name: &[u8]) -> Option<f64> {
    name.first().filter(|first| first.is_ascii_digit())?;
    parse_u64(name).map(|whole| whole as f64)
}

/// Writes the visible score, then for each replica its base and its counter cell, each with its
/// tag. Returns `None` if nothing is live, or if a share has neither.
fn pack_shares(shares: &ReplicaMap<ScoreShare>, out: &mut Packer<'_>) -> Option<u8> {
    out.number_with_len(total(shares.iter())?.round());
    for (replica, ScoreShare { base, cell }) in shares.iter() {
        let has_base = base.score.is_some() || base.is_reset();
        (has_base || cell.exists()).then_some(())?;
        let (sum, low) = cell.sum.parts();
        let has_low = low.to_bits() != 0;
        out.bytes(&[flag_if(has_base, BASE)
            | flag_if(base.is_reset(), NO_SCORE)
            | flag_if(cell.exists(), CELL)
            | flag_if(has_low, LOW)
            | flag_if(cell.seq_reset > 0, RESET)
            | base.score.map_or(0, |_| (base.rule as u8) << RULE_SHIFT)]);
        if has_base {
            out.tag(Tag::new(base.stamp, replica))?;
        }
        if let Some(score) = base.score {
            out.number_with_len(score);
        }
        if cell.exists() {
            out.tag(Tag::new(cell.opened, replica))?;
            out.varint(cell.seq);
            out.number_with_len(sum);
        }
        if has_low {
            out.number_with_len(low);
        }
        if cell.seq_reset > 0 {
            let (sum, low) = cell.sum_reset.parts();
            out.varint(cell.seq_reset);
            out.number_with_len(sum);
            out.number_with_len(low);
        }
    }
    Some(SHARED)
}

/// Reads what [`pack_shares`] wrote.
fn unpack_shares(from: &Unpacker<'_>) -> ReplicaMap<ScoreShare> {
    let mut reader = from.reader();
    read_part(&mut reader);
    let mut shares = ReplicaMap::default();
    shares.reserve(from.replicas().min(USUAL_SHARES));
    while let Ok(flags) = reader.byte() {
        let (mut share, mut replica) = (ScoreShare::default(), Replica::default());
        if flags & BASE != 0 {
            let tag = from.tag(&mut reader);
            replica = tag.replica;
            let rule = ScoreRule::numbered((flags >> RULE_SHIFT).into()).unwrap_or_default();
            let score = (flags & NO_SCORE == 0).then(|| read_part(&mut reader));
            share.base = ScoreBase { stamp: tag.stamp, rule, score };
        }
        if flags & CELL != 0 {
            let tag = from.tag(&mut reader);
            replica = tag.replica;
            let (seq, sum) = (reader.varint().unwrap_or_default(), read_part(&mut reader));
            let low = if flags & LOW != 0 { read_part(&mut reader) } else { 0.0 };
            let sum = DoubleDouble::of_parts(sum, low).unwrap_or_default();
            share.cell = ScoreCell { opened: tag.stamp, seq, sum, ..ScoreCell::default() };
        }
        if flags & RESET != 0 {
            share.cell.seq_reset = reader.varint().unwrap_or_default();
            let (sum, low) = (read_part(&mut reader), read_part(&mut reader));
            share.cell.sum_reset = DoubleDouble::of_parts(sum, low).unwrap_or_default();
        }
        // The shares were written in the order of their replicas.
        let _ = shares.push(replica, share);
    }
    shares
}

/// Reads what [`Packer::number_with_len`] wrote.
#[inline]
fn read_part(reader: &mut Reader<'_>) -> f64 {
    PackedValue::read_number(Reader::new(reader.bytes().unwrap_or_default()))
}
