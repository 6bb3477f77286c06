//! The increment that a command has made. In a cluster it is recorded with the command's token, so
//! that it can be cancelled if a client has retried the command on another node.

use crate::request::merge::integer;
use crate::shared::recording::{float_fraction, is_recorded};
use crate::{Args, Call};
use headcount_base::Name;
use headcount_base::decimal::Decimal;
use headcount_base::double::parse_f64;
use headcount_base::long_double::LongDouble;
use headcount_base::number::parse_i64;
use headcount_resp::{ReplyToken, items};
use headcount_store::{Counted, Increment, KeyRef, Keys, LocalFloat, score_fraction};

/// A command that is about to run, and may increment its first key.
pub(super) struct Counting<'a> {
    name: &'a str,
    request: Args<'a>,
    key: KeyRef<'a>,
    /// This node's float cell before the command, if the command can add to it.
    fraction: Option<LocalFloat>,
}

impl<'a> Counting<'a> {
    pub(super) fn begin(
        keys: &mut Keys<'_>,
        db: u16,
        name: &'a str,
        request: Args<'a>,
    ) -> Counting<'a> {
        let key = KeyRef::new(db, request.get(1).unwrap_or_default());
        let fraction =
            float_field(name, request).and_then(|field| keys.tokens().own_fraction(key, field));
        Counting { name, request, key, fraction }
    }

    /// Returns what was counted, once the command has given this reply.
    pub(super) fn finish(self, call: &mut Call<'_, '_>, reply: &[u8]) -> Option<Counted<'a>> {
        let Counting { name, request, key, fraction } = self;
        let fraction =
            || call.keys.tokens().fraction_since(key, float_field(name, request)?, fraction);
        let amount = amount_of(name, request, reply).or_else(fraction)?;
        let recorded = is_recorded(call, key).then(|| match amount {
            Increment::Score(_, by) => score_fraction(by),
            Increment::Fraction(_) if name == "increx" => {
                Decimal::parse(number_of(items(reply).nth(1)?)?)
            }
            Increment::Fraction(_) | Increment::FieldFraction(..) => {
                float_fraction(LongDouble::parse(request.get(request.len() - 1)?)?)
            }
            Increment::String(_) | Increment::Field(..) => None,
        });
        let recorded = recorded.flatten().filter(|by| !by.is_zero());
        Some(Counted { key, amount, recorded })
    }
}

/// The digits of a floating-point number in a reply of either protocol.
fn number_of(reply: &[u8]) -> Option<&[u8]> {
    match ReplyToken::split(reply).ok()?.0 {
        ReplyToken::Double(digits) | ReplyToken::Bulk(digits) => Some(digits),
        _ => None,
    }
}

/// Returns `Some` if a command can add a fraction, with the field if it is one of a hash.
fn float_field<'a>(name: &str, request: Args<'a>) -> Option<Option<&'a [u8]>> {
    match name {
        "incrbyfloat" | "increx" => Some(None),
        "hincrbyfloat" => request.get(2).map(Some),
        _ => None,
    }
}

/// Returns the increment that a command has made, if its arguments or its reply tell it.
fn amount_of(name: &str, request: Args<'_>, reply: &[u8]) -> Option<Increment> {
    let number = |at| parse_i64(request.get(at)?);
    let word = |at| Some(Name::from_slice(request.get(at)?));
    Some(match name {
        "incr" => Increment::String(1),
        "decr" => Increment::String(-1),
        "incrby" => Increment::String(number(2)?),
        "decrby" => Increment::String(number(2)?.checked_neg()?),
        // The reply is an array of the new value and what was added.
        "increx" => Increment::String(integer(items(reply).nth(1)?)?),
        "hincrby" => Increment::Field(word(2)?, number(3)?),
        "zincrby" => Increment::Score(word(3)?, parse_f64(request.get(2)?)?),
        "zadd" if has_incremented(request, reply) => {
            let last = request.len() - 1;
            Increment::Score(word(last)?, parse_f64(request.get(last - 1)?)?)
        }
        _ => return None,
    })
}

/// Whether ZADD has the option INCR, and no condition has prevented the increment. Its options end
/// at the first score.
fn has_incremented(request: Args<'_>, reply: &[u8]) -> bool {
    let mut options = request.from(2).iter().take_while(|word| parse_f64(word).is_none());
    let is_nil = matches!(reply, b"$-1\r\n" | b"_\r\n");
    options.any(|option| option.eq_ignore_ascii_case(b"incr")) && !is_nil
}
