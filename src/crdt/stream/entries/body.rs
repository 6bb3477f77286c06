//! Splits the body of an entry into field names and values, and joins them again.
//!
//! A body is a sequence of length-prefixed strings: the first field, its value, the next field and
//! so on. Names and values keep their prefixes, so joining them restores the body byte by byte.

use headcount_base::Scratch;
use headcount_base::codec::Reader;
use smallvec::SmallVec;

/// Splits off the first string, including its length prefix.
fn split(strings: &[u8]) -> Option<(&[u8], &[u8])> {
    let mut reader = Reader::new(strings);
    reader.bytes().ok()?;
    strings.split_at_checked(strings.len() - reader.rest().len())
}

/// The field names of a body. The result is empty if the body does not consist of pairs.
pub(crate) fn names(body: &[u8]) -> Vec<u8> {
    let (mut names, mut rest) = (Vec::new(), body);
    while !rest.is_empty() {
        let pair = split(rest).and_then(|(name, rest)| Some((name, split(rest)?.1)));
        let Some((name, after)) = pair else { return Vec::new() };
        names.extend_from_slice(name);
        rest = after;
    }
    names
}

/// The values of a body, or `None` if its fields are not exactly `names`.
pub(crate) fn values(mut names: &[u8], body: &[u8]) -> Option<SmallVec<u8, 128>> {
    let mut values = SmallVec::with_capacity(body.len().checked_sub(names.len())?);
    let mut rest = body;
    while !names.is_empty() {
        let (name, after) = split(names)?;
        let (value, left) = split(rest.strip_prefix(name)?)?;
        values.extend_from_slice_copy(value);
        (names, rest) = (after, left);
    }
    rest.is_empty().then_some(values)
}

/// Iterates over separately stored field names and values, alternating.
pub(crate) fn strings<'b>(
    names: &'b [u8],
    values: &'b [u8],
) -> impl Iterator<Item = &'b [u8]> + Clone {
    let mut readers = [names, values].map(Reader::new);
    std::iter::from_fn(move || {
        let string = readers[0].bytes().ok();
        readers.reverse();
        string
    })
}

/// Builds the body with these fields and values.
pub(crate) fn join(mut names: &[u8], mut values: &[u8]) -> Scratch {
    let mut body = Scratch::new();
    body.reserve(names.len() + values.len());
    while let (Some((name, next_names)), Some((value, next_values))) = (split(names), split(values))
    {
        body.extend_from_slice(name);
        body.extend_from_slice(value);
        (names, values) = (next_names, next_values);
    }
    body
}
