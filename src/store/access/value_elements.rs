//! Converts a [`Value`] from and to the elements of RDB files and DUMP payloads.

use super::stream_value::{StreamBuilder, stream_elements};
use super::value_snapshot::Value;
use headcount_rdb::{Element, Kind, Reader};

impl Value {
    /// Returns a value without elements, or `None` if Headcount lacks the type.
    pub fn empty(kind: Kind) -> Option<Value> {
        match kind {
            Kind::String => Some(Value::Text(Vec::new())),
            Kind::List => Some(Value::List(Vec::new())),
            Kind::Set | Kind::TimedSet => Some(Value::Set(Vec::new())),
            Kind::Hash | Kind::TimedHash => Some(Value::Hash(Vec::new())),
            Kind::SortedSet => Some(Value::Sorted(Vec::new())),
            Kind::Stream => Some(Value::Stream(Vec::new())),
            _ => None,
        }
    }

    /// Fills an empty value with the elements of a payload. Returns `None` if they are damaged.
    pub fn filled_from(mut self, reader: &mut Reader<&[u8]>) -> Option<Value> {
        let mut stream = StreamBuilder::default();
        while let Some(element) = reader.next_element().ok()? {
            let at_ms = element.deadline_ms().map(|at_ms| at_ms.max(0).cast_unsigned());
            match (&mut self, element) {
                (Value::Text(string), Element::Text(bytes)) => string.extend_from_slice(bytes),
                (Value::List(list), Element::Member { member, .. }) => list.push(member.to_vec()),
                (Value::Set(members), Element::Member { member, .. }) => {
                    members.push((member.to_vec(), at_ms));
                }
                (Value::Hash(fields), Element::Field { name, value, .. }) => {
                    fields.push((name.to_vec(), value.to_vec(), at_ms));
                }
                (Value::Sorted(members), Element::Scored { member, score, .. }) => {
                    members.push((member.to_vec(), score, at_ms));
                }
                (Value::Stream(_), Element::Stream(element)) => stream.add(element),
                _ => return None,
            }
        }
        Some(if matches!(self, Value::Stream(_)) { stream.finish() } else { self })
    }

    /// Returns the type of the value in Redis, or `None` if Redis has no such type.
    pub fn rdb_kind(&self) -> Option<Kind> {
        match self {
            Value::Text(_) => Some(Kind::String),
            Value::List(_) => Some(Kind::List),
            Value::Set(_) => Some(Kind::Set),
            Value::Hash(_) => Some(Kind::Hash),
            Value::Sorted(_) => Some(Kind::SortedSet),
            Value::Stream(_) => Some(Kind::Stream),
            Value::Members(_) => None,
        }
    }

    /// Returns the elements of the value. A type that Redis lacks has none.
    pub fn rdb_elements(&self) -> Box<dyn Iterator<Item = Element<'_>> + '_> {
        let signed = |at_ms: &Option<u64>| at_ms.map(u64::cast_signed);
        match self {
            Value::Text(string) => Box::new(std::iter::once(Element::Text(string))),
            Value::List(list) => {
                Box::new(list.iter().map(|member| Element::Member { member, deadline_ms: None }))
            }
            Value::Set(members) => Box::new(members.iter().map(move |(member, at_ms)| {
                Element::Member { member, deadline_ms: signed(at_ms) }
            })),
            Value::Hash(fields) => Box::new(fields.iter().map(move |(name, value, at_ms)| {
                Element::Field { name, value, deadline_ms: signed(at_ms) }
            })),
            Value::Sorted(members) => {
                Box::new(members.iter().map(move |(member, score, at_ms)| Element::Scored {
                    member,
                    score: *score,
                    deadline_ms: signed(at_ms),
                }))
            }
            Value::Stream(parts) => Box::new(stream_elements(parts).map(Element::Stream)),
            Value::Members(_) => Box::new(std::iter::empty()),
        }
    }
}
