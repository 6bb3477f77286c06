//! Reads the value of a key one element at a time.

use super::error::{Damage, Problem, ReadError};
use super::input::{ByteSource, RdbInput, Result};
use super::packed::{PackedFormat, PackedValue};
use super::skip::SkippedValue;
use super::stream::{StreamElement, StreamForm};
use super::stream_reader::StreamReader;
use super::template::{Templated, Templates};
use headcount_base::number::parse_i64;

/// An element of a value. Values pass between files, payloads, the store and commands as sequences
/// of elements, so that a large collection need not be in memory as a whole.
///
/// Deadlines are Unix times in milliseconds.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Element<'a> {
    /// A whole string.
    Text(&'a [u8]),
    /// A member of a set, or an element of a list from left to right, which has no deadline.
    Member {
        member: &'a [u8],
        deadline_ms: Option<i64>,
    },
    /// A field of a hash.
    Field {
        name: &'a [u8],
        value: &'a [u8],
        deadline_ms: Option<i64>,
    },
    /// A member of a sorted set. The score is never NaN. RDB values have no such deadlines.
    Scored {
        member: &'a [u8],
        score: f64,
        deadline_ms: Option<i64>,
    },
    Stream(StreamElement<'a>),
}

impl<'a> Element<'a> {
    /// Returns the name of a member or field. The name of any other element is empty.
    pub fn name(self) -> &'a [u8] {
        match self {
            Element::Member { member, .. } | Element::Scored { member, .. } => member,
            Element::Field { name, .. } => name,
            Element::Text(_) | Element::Stream(_) => &[],
        }
    }

    /// Returns the deadline of a member or field, if it has one.
    pub fn deadline_ms(self) -> Option<i64> {
        match self {
            Element::Member { deadline_ms, .. }
            | Element::Field { deadline_ms, .. }
            | Element::Scored { deadline_ms, .. } => deadline_ms,
            Element::Text(_) | Element::Stream(_) => None,
        }
    }
}

/// Which items of a packed value form one element.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PackedShape {
    Member,
    /// A member and its deadline, where 0 means none.
    TimedMember,
    Field,
    /// A field, its value and its deadline, where 0 means none.
    TimedField,
    Scored,
}

/// Which items form one element of a value that is not packed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Item {
    Member(DeadlinePosition),
    Field(DeadlinePosition),
    Scored(ScoreForm),
}

/// Where the deadline of an element is stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DeadlinePosition {
    Never,
    /// Before the element, as a length. 0 means none.
    Before,
    /// After the element, as a number of 8 bytes. -1 means none.
    After,
}

/// Encoding of scores in values that are not packed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ScoreForm {
    Decimal,
    Binary,
}

/// Encoding of the nodes of a list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ListNodes {
    Ziplists,
    /// Each node states whether it is a listpack or a single large element.
    Marked,
}

/// Encoding of a hash that shares its field names with other hashes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TemplateForm {
    /// Whether the names are stored with the hash, rather than in a template of the file.
    pub(crate) is_inline: bool,
    /// Whether the values are a listpack, which begins with the number of the template.
    pub(crate) is_packed: bool,
}

/// Encoding of a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Encoding {
    Text,
    /// A count, followed by the elements. With `has_earliest`, the earliest deadline precedes them,
    /// and each element's deadline is stored relative to one millisecond before the earliest.
    Items {
        item: Item,
        has_earliest: bool,
    },
    /// All elements in one string. With `has_earliest`, the earliest deadline precedes the string.
    Packed {
        format: PackedFormat,
        shape: PackedShape,
        has_earliest: bool,
    },
    Nodes(ListNodes),
    Template(TemplateForm),
    Stream(StreamForm),
    Skipped(SkippedValue),
}

/// The part of the current key's value that has not been read yet.
#[derive(Debug)]
enum Unread {
    Nothing,
    Whole(Encoding),
    /// `left` elements that are stored one by one. Deadlines stored before elements are relative to
    /// `from`.
    Items {
        left: u64,
        item: Item,
        from: u64,
    },
    Packed {
        items: PackedValue,
        shape: PackedShape,
        offset: u64,
    },
    Nodes {
        left: u64,
        form: ListNodes,
        /// The current node and its position in the file.
        node: Option<(PackedValue, u64)>,
    },
    Templated(Templated),
    Stream(Box<StreamReader>),
}

/// Reads the value of one key after another. Its buffers are reused.
#[derive(Debug)]
pub(crate) struct ValueReader {
    unread: Unread,
    /// The parts of the current element, such as the name, value and deadline of a field.
    first: Vec<u8>,
    second: Vec<u8>,
    third: Vec<u8>,
    /// Reusable buffer for packed values.
    blob: Vec<u8>,
    pub(crate) templates: Templates,
}

impl ValueReader {
    pub(crate) fn new() -> ValueReader {
        ValueReader {
            unread: Unread::Nothing,
            first: Vec::new(),
            second: Vec::new(),
            third: Vec::new(),
            blob: Vec::new(),
            templates: Templates::default(),
        }
    }

    /// Prepares for reading a value with this encoding, which begins at the input's position.
    pub(crate) fn begin(&mut self, encoding: Encoding) {
        self.unread = Unread::Whole(encoding);
    }

    /// Reads the next element. Returns `None` after the last one, and for values of unsupported
    /// types.
    pub(crate) fn next<S: ByteSource>(
        &mut self,
        input: &mut RdbInput<S>,
    ) -> Result<Option<Element<'_>>, S> {
        if let Unread::Whole(encoding) = self.unread {
            self.unread = Unread::Nothing;
            if encoding == Encoding::Text {
                input.text(&mut self.first)?;
                return Ok(Some(Element::Text(&self.first)));
            }
            self.open(encoding, input)?;
        }
        match &mut self.unread {
            Unread::Nothing | Unread::Whole(_) => Ok(None),
            Unread::Packed { .. } => self.next_packed(),
            Unread::Nodes { .. } => self.next_of_nodes(input),
            Unread::Items { left: 0, .. } => {
                self.unread = Unread::Nothing;
                Ok(None)
            }
            Unread::Items { left, item, from } => {
                *left -= 1;
                let (item, from) = (*item, *from);
                self.item(item, from, input).map(Some)
            }
            Unread::Templated(_) => self.next_templated(input),
            Unread::Stream(_) => self.next_of_stream(input),
        }
    }

    fn item<S: ByteSource>(
        &mut self,
        item: Item,
        from: u64,
        input: &mut RdbInput<S>,
    ) -> Result<Element<'_>, S> {
        let stored_before = match item {
            Item::Member(DeadlinePosition::Before) | Item::Field(DeadlinePosition::Before) => {
                deadline_before(from, input)?
            }
            _ => None,
        };
        input.text(&mut self.first)?;
        if let Item::Field(_) = item {
            input.text(&mut self.second)?;
        }
        let deadline_ms = match item {
            Item::Member(DeadlinePosition::After) | Item::Field(DeadlinePosition::After) => {
                deadline_after(input)?
            }
            _ => stored_before,
        };
        Ok(match item {
            Item::Member(_) => Element::Member { member: &self.first, deadline_ms },
            Item::Field(_) => {
                Element::Field { name: &self.first, value: &self.second, deadline_ms }
            }
            Item::Scored(form) => Element::Scored {
                member: &self.first,
                score: score(form, input)?,
                deadline_ms: None,
            },
        })
    }

    /// Reads what precedes the elements, or skips the whole value if its type is not supported.
    fn open<S: ByteSource>(
        &mut self,
        encoding: Encoding,
        input: &mut RdbInput<S>,
    ) -> Result<(), S> {
        self.unread = match encoding {
            Encoding::Items { item, has_earliest } => {
                // Stored deadlines are one higher than their distance from the earliest, because 0
                // means none.
                let earliest = if has_earliest { u64::from_le_bytes(input.array()?) } else { 1 };
                Unread::Items { left: input.length()?, item, from: earliest.wrapping_sub(1) }
            }
            Encoding::Packed { format, shape, has_earliest } => {
                if has_earliest {
                    input.skip(8)?;
                }
                let (items, offset) = packed(&mut self.blob, format, input)?;
                Unread::Packed { items, shape, offset }
            }
            Encoding::Nodes(form) => Unread::Nodes { left: input.length()?, form, node: None },
            Encoding::Template(form) => Unread::Templated(self.templates.open(form, input)?),
            Encoding::Stream(form) => Unread::Stream(StreamReader::open(form, input)?.into()),
            Encoding::Text => return input.skip_text(),
            Encoding::Skipped(skipped) => return input.skip_value(skipped),
        };
        Ok(())
    }

    /// Reads the next element of a list that is stored in nodes.
    fn next_of_nodes<S: ByteSource>(
        &mut self,
        input: &mut RdbInput<S>,
    ) -> Result<Option<Element<'_>>, S> {
        /// Type of a node that is a single large element.
        const PLAIN: u64 = 1;
        const PACKED: u64 = 2;
        let Unread::Nodes { left, form, node } = &mut self.unread else { return Ok(None) };
        loop {
            if let Some((items, offset)) = node {
                let next = items.next(&mut self.first);
                if next.map_err(|problem| Damage { offset: *offset, problem })? {
                    return Ok(Some(Element::Member { member: &self.first, deadline_ms: None }));
                }
            }
            if let Some((items, _)) = node.take() {
                self.blob = items.into_bytes();
            }
            let Some(fewer) = left.checked_sub(1) else {
                self.unread = Unread::Nothing;
                return Ok(None);
            };
            *left = fewer;
            let offset = input.offset();
            let (kind, format) = match form {
                ListNodes::Ziplists => (PACKED, PackedFormat::Ziplist),
                ListNodes::Marked => (input.length()?, PackedFormat::Listpack),
            };
            match kind {
                PLAIN => {
                    input.text(&mut self.first)?;
                    return Ok(Some(Element::Member { member: &self.first, deadline_ms: None }));
                }
                PACKED => *node = Some(packed(&mut self.blob, format, input)?),
                kind => return Err(Damage { offset, problem: Problem::ListPart(kind) }.into()),
            }
        }
    }

    fn next_of_stream<S: ByteSource>(
        &mut self,
        input: &mut RdbInput<S>,
    ) -> Result<Option<Element<'_>>, S> {
        let Unread::Stream(stream) = &mut self.unread else { return Ok(None) };
        Ok(stream.next(input)?.map(Element::Stream))
    }

    fn next_templated<S: ByteSource>(
        &mut self,
        input: &mut RdbInput<S>,
    ) -> Result<Option<Element<'_>>, S> {
        let Unread::Templated(templated) = &mut self.unread else { return Ok(None) };
        let name = templated.next(&mut self.first, input)?;
        let value = &self.first;
        Ok(name.map(|name| Element::Field { name, value, deadline_ms: None }))
    }

    fn next_packed<E>(&mut self) -> std::result::Result<Option<Element<'_>>, ReadError<E>> {
        let Unread::Packed { items, shape, offset } = &mut self.unread else {
            return Ok(None);
        };
        let damage = |problem| Damage { offset: *offset, problem };
        if !items.next(&mut self.first).map_err(damage)? {
            if let Unread::Packed { items, .. } =
                std::mem::replace(&mut self.unread, Unread::Nothing)
            {
                self.blob = items.into_bytes();
            }
            return Ok(None);
        }
        let odd = Problem::Odd(items.format().name());
        let mut read_next = |into: &mut Vec<u8>| match items.next(into) {
            Ok(true) => Ok(()),
            Ok(false) => Err(damage(odd)),
            Err(problem) => Err(damage(problem)),
        };
        if *shape != PackedShape::Member {
            read_next(&mut self.second)?;
        }
        if *shape == PackedShape::TimedField {
            read_next(&mut self.third)?;
        }
        let deadline = |text: &[u8]| {
            let time_ms = parse_i64(text).filter(|time_ms| *time_ms >= 0);
            let time_ms = time_ms.ok_or(damage(Problem::MemberDeadline))?;
            Ok::<_, Damage>(Some(time_ms).filter(|time_ms| *time_ms != 0))
        };
        let (first, second) = (self.first.as_slice(), self.second.as_slice());
        Ok(Some(match shape {
            PackedShape::Member => Element::Member { member: first, deadline_ms: None },
            PackedShape::TimedMember => {
                Element::Member { member: first, deadline_ms: deadline(second)? }
            }
            PackedShape::Field => Element::Field { name: first, value: second, deadline_ms: None },
            PackedShape::TimedField => {
                let deadline_ms = deadline(&self.third)?;
                Element::Field { name: first, value: second, deadline_ms }
            }
            PackedShape::Scored => {
                let score = parse_score(second).ok_or(damage(Problem::Score))?;
                Element::Scored { member: first, score, deadline_ms: None }
            }
        }))
    }
}

/// Reads a packed value and returns it with its position in the file. `blob` is a buffer that is
/// reused.
pub(crate) fn packed<S: ByteSource>(
    blob: &mut Vec<u8>,
    format: PackedFormat,
    input: &mut RdbInput<S>,
) -> Result<(PackedValue, u64), S> {
    let offset = input.offset();
    let mut bytes = std::mem::take(blob);
    input.text(&mut bytes)?;
    let items = PackedValue::open(format, bytes).map_err(|problem| Damage { offset, problem })?;
    Ok((items, offset))
}

/// Reads a deadline that is stored before its element.
fn deadline_before<S: ByteSource>(from: u64, input: &mut RdbInput<S>) -> Result<Option<i64>, S> {
    let offset = input.offset();
    let added = input.length()?;
    if added == 0 {
        return Ok(None);
    }
    let deadline_ms = from.checked_add(added).and_then(|time| i64::try_from(time).ok());
    Ok(Some(deadline_ms.ok_or(Damage { offset, problem: Problem::MemberDeadline })?))
}

/// Reads a deadline that is stored after its element.
fn deadline_after<S: ByteSource>(input: &mut RdbInput<S>) -> Result<Option<i64>, S> {
    let offset = input.offset();
    match i64::from_le_bytes(input.array()?) {
        -1 => Ok(None),
        deadline_ms @ 0.. => Ok(Some(deadline_ms)),
        _ => Err(Damage { offset, problem: Problem::MemberDeadline }.into()),
    }
}

fn score<S: ByteSource>(form: ScoreForm, input: &mut RdbInput<S>) -> Result<f64, S> {
    // In place of the length of the digits, these values stand for scores that have none.
    const NEGATIVE_INFINITY: u8 = 255;
    const INFINITY: u8 = 254;
    const NAN: u8 = 253;
    let offset = input.offset();
    let score = match form {
        ScoreForm::Binary => Some(f64::from_le_bytes(input.array()?)).filter(|it| !it.is_nan()),
        ScoreForm::Decimal => match input.byte()? {
            NEGATIVE_INFINITY => Some(f64::NEG_INFINITY),
            INFINITY => Some(f64::INFINITY),
            NAN => None,
            len => {
                let mut digits = Vec::new();
                input.append(len.into(), &mut digits)?;
                parse_score(&digits)
            }
        },
    };
    Ok(score.ok_or(Damage { offset, problem: Problem::Score })?)
}

fn parse_score(text: &[u8]) -> Option<f64> {
    let score: f64 = std::str::from_utf8(text).ok()?.parse().ok()?;
    (!score.is_nan()).then_some(score)
}
