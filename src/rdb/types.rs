//! Maps the type byte of a value to its type and encoding.
//!
//! In the layouts below, a *length* is Redis's variable-length number, and a *string* has Redis's
//! string encoding. A *listpack* is a string that contains one. `n × (…)` is a length, followed by
//! that many repetitions. Numbers of 8 bytes are little-endian. `stream` has the layouts of
//! streams.
//!
//! The types of Redis:
//!
//! - 22, a hash with expiring fields (release candidates of 7.4): n × (length: deadline or 0;
//!   string field; string value).
//! - 23, the same if small: a listpack of field, value, deadline or 0.
//! - 24, a hash with expiring fields: 8 bytes: earliest deadline; n × (length: 0, or 1 plus the
//!   time since the earliest deadline; string field; string value).
//! - 25, the same if small: 8 bytes: earliest deadline; a listpack as in 23.
//! - 28, an array: length: elements; length: 1 if a length with the insertion index follows; for
//!   each element a length (its index), a length (0 or 3: string; 1 or 2: 8 bytes) and the value.
//! - 29, a small hash with its field names (only in payloads): the names; a listpack of a template
//!   number and the values. The names are a length of 0 and a listpack, or a length of 1 and n ×
//!   (string).
//! - 30, a small hash by template: a listpack of the template number and the values.
//! - 31, a hash with its field names (only in payloads): names as in 29; a string for each value.
//! - 32, a hash by template: length: template number; a string for each value.
//! - 33, a bitmap: length; string. Before version 16 it is a rate limiter, as 36.
//! - 34, a small set with expiring members: 8 bytes: earliest deadline; a listpack of member,
//!   deadline or 0.
//! - 35, a set with expiring members: 8 bytes: earliest deadline; n × (length as in 24; string).
//! - 36, a rate limiter: length.
//!
//! The types of Valkey:
//!
//! - 22, a hash with expiring fields: n × (string field; string value; 8 bytes: deadline or -1).
//! - 23, a path hash: n × (string path; n × (string field; string value)).
//! - 24, a set with expiring members: n × (string member; 8 bytes: deadline or -1).
//!
//! KeyDB's type 64 is a cron job: string; 16 bytes; n × (string); n × (string).

use super::kind::Kind;
use super::packed::PackedFormat::{Intset, Listpack, Ziplist, Zipmap};
use super::skip::SkippedValue;
use super::stream::StreamForm;
use super::value::{
    DeadlinePosition, Encoding, Item, ListNodes, PackedShape, ScoreForm, TemplateForm,
};

/// First version in which Redis uses types above 21. Other servers, such as Dragonfly, write an
/// older version and give these types other meanings.
const REDIS_7_4: u32 = 12;
/// First version in which type 33 is a bitmap. Before that, it was a rate limiter.
const REDIS_8_12: u32 = 16;

/// Product and version that define the meaning of types and opcodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dialect {
    /// Redis, and Valkey before version 9, with the RDB version.
    Redis(u32),
    /// Valkey 9 and later, with the RDB version. Its types above 21 differ from those of Redis.
    Valkey(u32),
}

/// Meaning of a type byte.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Type {
    Value(Kind, Encoding),
    /// A module's value. The name of the module's type follows the key.
    Module,
}

/// Looks up a type byte. Returns `None` for opcodes and for types that the dialect does not define.
pub(crate) fn type_of(dialect: Dialect, code: u8) -> Option<Type> {
    let (kind, encoding) = match (code, dialect) {
        (7, _) => return Some(Type::Module),
        (0..=21, _) => common(code)?,
        (64, Dialect::Redis(9)) => (Kind::Cron, Encoding::Skipped(SkippedValue::Cron)),
        (_, Dialect::Redis(REDIS_7_4..)) => redis(code, dialect)?,
        (_, Dialect::Valkey(_)) => valkey(code)?,
        _ => return None,
    };
    Some(Type::Value(kind, encoding))
}

/// Returns the types that Redis and Valkey share.
fn common(code: u8) -> Option<(Kind, Encoding)> {
    let packed = |format, shape| Encoding::Packed { format, shape, has_earliest: false };
    let untimed = |item| Encoding::Items { item, has_earliest: false };
    let stream = |form| (Kind::Stream, Encoding::Stream(form));
    Some(match code {
        0 => (Kind::String, Encoding::Text),
        1 => (Kind::List, untimed(Item::Member(DeadlinePosition::Never))),
        2 => (Kind::Set, untimed(Item::Member(DeadlinePosition::Never))),
        3 => (Kind::SortedSet, untimed(Item::Scored(ScoreForm::Decimal))),
        4 => (Kind::Hash, untimed(Item::Field(DeadlinePosition::Never))),
        5 => (Kind::SortedSet, untimed(Item::Scored(ScoreForm::Binary))),
        9 => (Kind::Hash, packed(Zipmap, PackedShape::Field)),
        10 => (Kind::List, packed(Ziplist, PackedShape::Member)),
        11 => (Kind::Set, packed(Intset, PackedShape::Member)),
        12 => (Kind::SortedSet, packed(Ziplist, PackedShape::Scored)),
        13 => (Kind::Hash, packed(Ziplist, PackedShape::Field)),
        14 => (Kind::List, Encoding::Nodes(ListNodes::Ziplists)),
        15 => stream(StreamForm::V1),
        16 => (Kind::Hash, packed(Listpack, PackedShape::Field)),
        17 => (Kind::SortedSet, packed(Listpack, PackedShape::Scored)),
        18 => (Kind::List, Encoding::Nodes(ListNodes::Marked)),
        19 => stream(StreamForm::V2),
        20 => (Kind::Set, packed(Listpack, PackedShape::Member)),
        21 => stream(StreamForm::V3),
        _ => return None,
    })
}

/// Returns the types that only Redis has. Types 22 and 23 are those of the release candidates of
/// 7.4.
fn redis(code: u8, dialect: Dialect) -> Option<(Kind, Encoding)> {
    let packed = |shape, has_earliest| Encoding::Packed { format: Listpack, shape, has_earliest };
    let items = |item, has_earliest| Encoding::Items { item, has_earliest };
    let template = |form| (Kind::Hash, Encoding::Template(form));
    let skipped = |kind, skipped| (kind, Encoding::Skipped(skipped));
    Some(match code {
        22 => (Kind::TimedHash, items(Item::Field(DeadlinePosition::Before), false)),
        23 => (Kind::TimedHash, packed(PackedShape::TimedField, false)),
        24 => (Kind::TimedHash, items(Item::Field(DeadlinePosition::Before), true)),
        25 => (Kind::TimedHash, packed(PackedShape::TimedField, true)),
        26 => (Kind::Stream, Encoding::Stream(StreamForm::V4)),
        27 => (Kind::Stream, Encoding::Stream(StreamForm::V5)),
        28 => skipped(Kind::Array, SkippedValue::Array),
        29 => template(TemplateForm { is_inline: true, is_packed: true }),
        30 => template(TemplateForm { is_inline: false, is_packed: true }),
        31 => template(TemplateForm { is_inline: true, is_packed: false }),
        32 => template(TemplateForm { is_inline: false, is_packed: false }),
        33 if matches!(dialect, Dialect::Redis(..REDIS_8_12)) => {
            skipped(Kind::RateLimiter, SkippedValue::Length)
        }
        33 => skipped(Kind::Bitmap, SkippedValue::LengthAndText),
        34 => (Kind::TimedSet, packed(PackedShape::TimedMember, true)),
        35 => (Kind::TimedSet, items(Item::Member(DeadlinePosition::Before), true)),
        36 => skipped(Kind::RateLimiter, SkippedValue::Length),
        _ => return None,
    })
}

/// Returns the types that only Valkey has.
fn valkey(code: u8) -> Option<(Kind, Encoding)> {
    let items = |item| Encoding::Items { item, has_earliest: false };
    Some(match code {
        22 => (Kind::TimedHash, items(Item::Field(DeadlinePosition::After))),
        23 => (Kind::PathHash, Encoding::Skipped(SkippedValue::PathHash)),
        24 => (Kind::TimedSet, items(Item::Member(DeadlinePosition::After))),
        _ => return None,
    })
}
