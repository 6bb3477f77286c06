//! BITCOUNT and BITPOS.

use crate::{Call, CommandError};
use headcount_crdt::vector;
use std::cell::Cell;
use std::ops::{ControlFlow, Range};

const NO_BIT: CommandError = CommandError::fixed("ERR The bit argument must be 1 or 0.");

/// A range of bits from the first to the last, both included.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Span {
    first: u64,
    last: u64,
}

impl Span {
    /// Returns the range of bytes that contain these bits.
    fn bytes(self) -> Range<usize> {
        self.first as usize / 8..self.last as usize / 8 + 1
    }

    /// Returns the part of the range that lies in a piece of `len` bytes, relative to the start of
    /// the piece. `before` bits precede the piece, and the range must overlap it.
    fn within(self, before: u64, len: usize) -> Span {
        let last = self.last.min(before + len as u64 * 8 - 1);
        Span { first: self.first.max(before) - before, last: last - before }
    }
}

/// The range that a request's arguments specify.
#[derive(Clone, Copy)]
struct Window {
    start: i64,
    end: Option<i64>,
    in_bits: bool,
}

impl Window {
    const WHOLE: Window = Window { start: 0, end: None, in_bits: false };
    const NOTHING: Window = Window { start: 1, end: Some(0), in_bits: false };

    /// Parses `start [end [BYTE | BIT]]` from argument `index` on.
    fn parse(call: &Call<'_, '_>, index: usize) -> Result<Window, CommandError> {
        let given = call.args.len() - index;
        if given == 0 {
            return Ok(Window::WHOLE);
        }
        if given > 3 {
            return Err(CommandError::SYNTAX);
        }
        let start = call.integer(index)?;
        let in_bits = match call.args.get(index + 2) {
            None => false,
            Some(unit) if unit.eq_ignore_ascii_case(b"bit") => true,
            Some(unit) if unit.eq_ignore_ascii_case(b"byte") => false,
            Some(_) => return Err(CommandError::SYNTAX),
        };
        let end = if given > 1 { Some(call.integer(index + 1)?) } else { None };
        Ok(Window { start, end, in_bits })
    }

    /// Returns the bits that the window selects in a string of `len` bytes.
    fn of(self, len: usize) -> Option<Span> {
        let unit = if self.in_bits { 1 } else { 8 };
        let total = len as i64 * (8 / unit);
        let from_front = |index: i64| if index < 0 { (total + index).max(0) } else { index };
        let start = from_front(self.start);
        let end = self.end.map_or(total - 1, |end| from_front(end).min(total - 1));
        (start <= end)
            .then(|| Span { first: (start * unit) as u64, last: (end * unit + unit - 1) as u64 })
    }

    /// Whether Redis treats the window as empty whatever the length: both ends are negative and the
    /// start lies after the end.
    fn is_backwards(self) -> bool {
        self.start < 0 && self.end.is_some_and(|end| end < 0 && self.start > end)
    }
}

pub(super) fn bitcount(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let window = Window::parse(call, 2)?;
    if call.args.len() == 3 {
        return Err(CommandError::SYNTAX);
    }
    let window = if window.is_backwards() { Window::NOTHING } else { window };
    let mut count = 0;
    look(call, window, |piece, span| {
        count += count_ones(piece, span);
        None
    })?;
    call.reply.integer(count as i64);
    Ok(())
}

pub(super) fn bitpos(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let bit = match call.integer(2)? {
        0 => false,
        1 => true,
        _ => return Err(NO_BIT),
    };
    let window = Window::parse(call, 3)?;
    let Some(Looked { span, found }) = look(call, window, |piece, span| find(piece, span, bit))?
    else {
        // A missing key counts as zeros only.
        call.reply.integer(if bit { -1 } else { 0 });
        return Ok(());
    };
    // Without an explicit end, the string counts as followed by zeros.
    let after = span.filter(|_| !bit && window.end.is_none()).map(|span| span.last + 1);
    call.reply.integer(found.or(after).map_or(-1, |place| place as i64));
    Ok(())
}

/// The range of bits that was searched, and the first match.
struct Looked {
    span: Option<Span>,
    found: Option<u64>,
}

/// Searches a window of a string piece by piece until `find` returns a bit. Returns `None` if the
/// key does not exist.
fn look(
    call: &Call<'_, '_>,
    window: Window,
    mut find: impl FnMut(&[u8], Span) -> Option<u64>,
) -> Result<Option<Looked>, CommandError> {
    let span = Cell::new(None);
    let mut found = None;
    let bytes = |len| {
        span.set(window.of(len));
        span.get().map_or(0..0, Span::bytes)
    };
    let is_there = call.keys.read_pieces(call.key(1), bytes, |offset, piece| {
        let Some(span) = span.get() else { return ControlFlow::Break(()) };
        let before = offset as u64 * 8;
        found = find(piece, span.within(before, piece.len())).map(|place| before + place);
        if found.is_some() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    })?;
    Ok(is_there.then_some(Looked { span: span.get(), found }))
}

fn count_ones(string: &[u8], span: Span) -> u64 {
    let (first, last) = (span.first as usize / 8, span.last as usize / 8);
    let Some(bytes) = string.get(first..=last) else { return 0 };
    let before = string[first] & !(0xff >> (span.first % 8));
    let after = string[last] & !(0xff_u8 << (7 - span.last % 8));
    vector::count_ones(bytes) - u64::from(before.count_ones()) - u64::from(after.count_ones())
}

/// Returns the position of the first `bit` within `span`.
fn find(string: &[u8], span: Span, bit: bool) -> Option<u64> {
    let (first, last) = (span.first as usize / 8, span.last as usize / 8);
    let bytes = string.get(first..=last)?;
    let nothing = if bit { 0 } else { 0xff };
    // Bits of the first byte that precede the span are masked out.
    let (head, rest) = bytes.split_first()?;
    let mask = 0xff_u8 >> (span.first % 8);
    let head = if bit { head & mask } else { head | !mask };
    let (at, byte) = if head != nothing {
        (0, head)
    } else {
        let at = vector::find_other(rest, nothing)?;
        (at + 1, rest[at])
    };
    let within = if bit { byte.leading_zeros() } else { byte.leading_ones() };
    let place = (first + at) as u64 * 8 + u64::from(within);
    (place <= span.last).then_some(place)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn bits(string: &[u8], span: Span) -> impl Iterator<Item = (u64, bool)> {
        let bit = |at: u64| string[at as usize / 8] >> (7 - at % 8) & 1 != 0;
        (span.first..=span.last).map(move |at| (at, bit(at)))
    }

    proptest! {
        #[test]
        fn one_by_one_it_is_the_same(
            string in prop::collection::vec(prop::sample::select(vec![0u8, 0xff, 1, 0x80, 0x5a]), 1..40),
            a in 0u64..320, b in 0u64..320,
        ) {
            let all = string.len() as u64 * 8;
            let (a, b) = (a % all, b % all);
            let span = Span { first: a.min(b), last: a.max(b) };
            let ones = bits(&string, span).filter(|(_, bit)| *bit).count() as u64;
            prop_assert_eq!(count_ones(&string, span), ones);
            for wanted in [false, true] {
                let first = bits(&string, span).find(|(_, bit)| *bit == wanted).map(|(at, _)| at);
                prop_assert_eq!(find(&string, span, wanted), first);
            }
        }

        #[test]
        fn a_window_stays_inside(start: i64, end: i64, len in 0usize..10, in_bits: bool) {
            let window = Window { start, end: Some(end), in_bits };
            if let Some(span) = window.of(len) {
                prop_assert!(span.first <= span.last && span.last < len as u64 * 8);
            }
        }
    }
}
