//! A number of few digits that one replica has incremented by INCRBYFLOAT, and may have set before.

use super::access_error::AccessError;
use super::form::{Form, FormContext};
use headcount_base::codec::{Reader, put_signed, put_varint};
use headcount_base::decimal::Decimal;
use headcount_base::{Replica, Scratch, Stamp, Tag};
use headcount_crdt::{Counter, LocalFloat, StringParts, StringValue};

const BYTES: usize = 15;
/// The highest number of digits after the point.
const PLACES_MAX: u8 = 9;
/// The bound of the digits. It keeps their sums within 64 bits.
const DIGITS_END: u64 = 10u64.pow(15);
/// What a number that was never set has in place of the places of its base.
const NO_BASE: u8 = 15;

/// The [`Parts`] as varints, followed by zeros.
#[derive(Debug)]
pub(crate) struct ShortNumber([u8; BYTES]);

struct Parts {
    base: Option<Scaled>,
    /// When the cell was opened: the milliseconds since the creation, and the count of the stamp.
    opened: [u64; 2],
    seq: u64,
    sum: Scaled,
}

/// A decimal number: its digits, and how many of them follow the point. These do not end in 0.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
struct Scaled {
    digits: i64,
    places: u8,
}

impl Scaled {
    fn new(mut digits: i128, mut places: u8) -> Option<Scaled> {
        while places > 0 && digits % 10 == 0 {
            (digits, places) = (digits / 10, places - 1);
        }
        let digits = i64::try_from(digits).ok().filter(|it| it.unsigned_abs() < DIGITS_END)?;
        (places <= PLACES_MAX).then_some(Scaled { digits, places })
    }

    /// Parses a number that is written as [`Scaled::format`] writes it.
    fn parse(string: &[u8]) -> Option<Scaled> {
        let text = str::from_utf8(string).ok().filter(|text| text.len() < 20)?;
        let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
        let digits = [whole, fraction].concat().parse().ok()?;
        Scaled::new(digits, fraction.len() as u8).filter(|it| it.format() == string)
    }

    fn format(self) -> Vec<u8> {
        let (mut buffer, places) = (itoa::Buffer::new(), usize::from(self.places));
        let digits = buffer.format(self.digits.unsigned_abs()).as_bytes();
        let mut out = Vec::with_capacity(digits.len() + places + 3);
        out.extend((self.digits < 0).then_some(b'-'));
        out.extend(std::iter::repeat_n(b'0', (places + 1).saturating_sub(digits.len())));
        out.extend_from_slice(digits);
        if places > 0 {
            out.insert(out.len() - places, b'.');
        }
        out
    }

    /// The number after adding `other` times `sign`.
    fn plus(self, sign: i128, other: Scaled) -> Option<Scaled> {
        let places = self.places.max(other.places);
        let digits = |it: Scaled| i128::from(it.digits) * 10i128.pow((places - it.places).into());
        Scaled::new(digits(self) + sign * digits(other), places)
    }
}

impl Parts {
    fn value(&self) -> Option<Scaled> {
        self.base.unwrap_or_default().plus(1, self.sum)
    }

    /// Returns `None` if the parts take too many bytes, or their sum has too many digits.
    fn pack(&self) -> Option<ShortNumber> {
        let (mut out, mut bytes) = (Scratch::new(), [0; BYTES]);
        out.push(self.base.map_or(NO_BASE, |base| base.places) << 4 | self.sum.places);
        self.base.inspect(|base| put_signed(&mut out, base.digits));
        self.opened.into_iter().chain([self.seq]).for_each(|it| put_varint(&mut out, it));
        put_signed(&mut out, self.sum.digits);
        bytes.get_mut(..out.len())?.copy_from_slice(&out);
        self.value().map(|_| ShortNumber(bytes))
    }
}

impl ShortNumber {
    /// Packs a counter that only `writer` has written, if this form can hold it.
    pub(crate) fn of(counter: &Counter, writer: Replica) -> Option<ShortNumber> {
        let (created, own) = (counter.created(), counter.own(writer).float?);
        // Increments add to the base as a long double shows it, which may have more digits.
        let is_exact = |string| StringParts::number_of(string) == Decimal::parse(string);
        let base = counter.base().get().map(|(_, it)| Scaled::parse(it).filter(|_| is_exact(it)));
        let number = Parts {
            base: base.map_or(Some(None), |base| base.map(Some))?,
            opened: [own.opened.ms().checked_sub(created.ms())?, own.opened.count()],
            seq: own.seq,
            sum: Scaled::parse(own.sum.to_string().as_bytes())?,
        };
        let context = FormContext { me: writer, writer, created };
        number.pack().filter(|number| number.to_counter(&context) == *counter)
    }

    /// Increments the number so that it becomes `to`. Returns `None`, and changes nothing, if that
    /// does not fit.
    pub(crate) fn move_to(&mut self, to: &str) -> Option<()> {
        let mut parts = self.parts();
        let by = Scaled::parse(to.as_bytes())?.plus(-1, parts.value()?)?;
        parts.seq += u64::from(by.digits != 0);
        parts.sum = parts.sum.plus(1, by)?;
        *self = parts.pack()?;
        Some(())
    }

    /// Whether the increments are based on a SET.
    pub(crate) fn has_base(&self) -> bool {
        self.0[0] >> 4 != NO_BASE
    }

    fn parts(&self) -> Parts {
        let (places, mut reader) = (self.0[0], Reader::new(&self.0[1..]));
        let scaled = |reader: &mut Reader<'_>, places| Scaled {
            digits: reader.signed().unwrap_or(0),
            places,
        };
        let base = self.has_base().then(|| scaled(&mut reader, places >> 4));
        let [ms, count, seq] = [(); 3].map(|()| reader.varint().unwrap_or(0));
        Parts { base, opened: [ms, count], seq, sum: scaled(&mut reader, places & 15) }
    }
}

impl Form for ShortNumber {
    fn string(&self, _now_ms: u64) -> Result<Option<StringValue<'_>>, AccessError> {
        Ok(self.parts().value().map(|value| StringValue::Owned(value.format())))
    }

    fn to_counter(&self, context: &FormContext) -> Counter {
        let (Parts { base, opened: [ms, count], seq, sum }, created) =
            (self.parts(), context.created);
        let mut counter = Counter::omitted(created);
        base.inspect(|base| counter.write(Tag::new(created, context.writer), &base.format()));
        let opened = Stamp::new(created.ms() + ms, count).unwrap_or_default();
        let sum = Decimal::parse(&sum.format()).unwrap_or_default();
        counter.put_float_of(context.writer, LocalFloat { opened, seq, sum });
        counter
    }

    fn heap_bytes(&self) -> usize {
        BYTES
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ME: Replica = Replica { node: 1, epoch: 5 };
    const CREATED: Stamp = Stamp::at_ms(1_000_000);

    fn counter(base: Option<&str>, increments: &[&str]) -> Counter {
        let mut counter = Counter::default();
        base.inspect(|base| counter.write(Tag::new(CREATED, ME), base.as_bytes()));
        for by in increments {
            let by = Decimal::parse(by.as_bytes()).expect("a number");
            counter.add_decimal(Tag::new(Stamp::at_ms(1_060_000), ME), &by);
        }
        counter
    }

    #[test]
    fn an_increment_in_place_equals_that_of_the_counter() {
        for (base, first, shown, to, second) in [
            (Some("1000000"), "0.5", "1000000.5", "1000001", "0.5"),
            (Some("-0.25"), "0.2", "-0.05", "0.001", "0.051"),
            (None, "1.5", "1.5", "0", "-1.5"),
        ] {
            let before = counter(base, &[first]);
            let mut number = ShortNumber::of(&before, ME).expect("it is short");
            assert_eq!(&*number.string(0).unwrap().unwrap(), shown.as_bytes());
            assert_eq!(number.move_to(to), Some(()));
            let context = FormContext { me: ME, writer: ME, created: before.created() };
            assert_eq!(number.to_counter(&context), counter(base, &[first, second]));
        }
    }

    #[test]
    fn other_numbers_keep_their_general_form() {
        let (tiny, huge) = ("0.0000000001", "1000000000000000");
        for (base, by) in [("3.0", "1"), ("+3", "1"), ("1e3", "1"), ("1", tiny), ("1", huge)] {
            assert!(ShortNumber::of(&counter(Some(base), &[by]), ME).is_none(), "{base} {by}");
        }
    }
}
