//! The visible value of a string or counter.

use crate::Visible;
use headcount_base::number::parse_i64;
use std::ops::{Deref, Range};

/// A string value as a reader sees it.
pub enum StringValue<'a> {
    /// An integer that is stored as a number, with its decimal digits.
    Integer(i64, Digits),
    Borrowed(&'a [u8]),
    Owned(Vec<u8>),
}

/// The decimal digits of a 64-bit integer, stored inline.
pub struct Digits {
    bytes: [u8; 20],
    len: u8,
}

impl<'a> StringValue<'a> {
    /// The substring that `window` selects, given the length in bytes; empty if the range is out of
    /// bounds.
    pub fn part(self, window: impl FnOnce(usize) -> Range<usize>) -> StringValue<'a> {
        let range = window(self.len());
        match self {
            StringValue::Borrowed(bytes) => {
                StringValue::Borrowed(bytes.get(range).unwrap_or_default())
            }
            made => StringValue::Owned(made.get(range).unwrap_or_default().to_vec()),
        }
    }

    #[inline]
    pub fn of_integer(value: i64) -> StringValue<'static> {
        let mut buffer = itoa::Buffer::new();
        let string = buffer.format(value).as_bytes();
        let mut digits = Digits { bytes: [0; 20], len: string.len() as u8 };
        digits.bytes[..string.len()].copy_from_slice(string);
        StringValue::Integer(value, digits)
    }

    /// The value as an integer, if it is one. One that is stored as a number need not be parsed.
    #[inline]
    pub fn integer(&self) -> Option<i64> {
        match self {
            StringValue::Integer(value, _) => Some(*value),
            string => parse_i64(string),
        }
    }
}

impl<'a> From<Visible<'a>> for StringValue<'a> {
    #[inline]
    fn from(visible: Visible<'a>) -> StringValue<'a> {
        match visible {
            Visible::Integer(value) => StringValue::of_integer(value),
            Visible::Bytes(string) => StringValue::Borrowed(string),
            Visible::Number(string) => StringValue::Owned(string.into_bytes()),
            Visible::Composed(string) => StringValue::Owned(string),
        }
    }
}

impl Deref for StringValue<'_> {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        match self {
            StringValue::Integer(_, digits) => &digits.bytes[..usize::from(digits.len)],
            StringValue::Borrowed(bytes) => bytes,
            StringValue::Owned(bytes) => bytes,
        }
    }
}
