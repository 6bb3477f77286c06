//! The contents of an entry without the names of its fields.
//!
//! A body consists of texts, each behind its length: the first field, its value, the next field and
//! so on. Names and values are kept as such texts, so that a body is put together again byte by
//! byte.

use headcount_base::codec::Reader;

/// Splits off a text, together with its length.
fn split(strings: &[u8]) -> Option<(&[u8], &[u8])> {
    let mut reader = Reader::new(strings);
    reader.bytes().ok()?;
    strings.split_at_checked(strings.len() - reader.rest().len())
}

/// The names of the fields of a body; empty if it has no pairs of fields and values.
pub fn names(body: &[u8]) -> Vec<u8> {
    let (mut names, mut rest) = (Vec::new(), body);
    while !rest.is_empty() {
        let pair = split(rest).and_then(|(name, rest)| Some((name, split(rest)?.1)));
        let Some((name, after)) = pair else { return Vec::new() };
        names.extend_from_slice(name);
        rest = after;
    }
    names
}

/// The values of a body with these fields; `None` if it has others.
pub fn values(mut names: &[u8], body: &[u8]) -> Option<Vec<u8>> {
    let mut values = Vec::with_capacity(body.len().checked_sub(names.len())?);
    let mut rest = body;
    while !names.is_empty() {
        let (name, after) = split(names)?;
        let (value, left) = split(rest.strip_prefix(name)?)?;
        values.extend_from_slice(value);
        (names, rest) = (after, left);
    }
    rest.is_empty().then_some(values)
}

/// The fields and values of a body, in turn.
pub fn strings<'b>(names: &'b [u8], values: &'b [u8]) -> impl Iterator<Item = &'b [u8]> + Clone {
    let mut readers = [names, values].map(Reader::new);
    std::iter::from_fn(move || {
        let string = readers[0].bytes().ok();
        readers.reverse();
        string
    })
}

/// The body with these fields and values.
pub fn join(mut names: &[u8], mut values: &[u8]) -> Vec<u8> {
    let mut body = Vec::with_capacity(names.len() + values.len());
    while let (Some((name, next_names)), Some((value, next_values))) = (split(names), split(values))
    {
        body.extend_from_slice(name);
        body.extend_from_slice(value);
        (names, values) = (next_names, next_values);
    }
    body
}
