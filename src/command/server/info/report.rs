//! The values of INFO. The command formats them as text; `/metrics` and the dashboard read them as
//! they are.

use headcount_base::OneLine;
use std::borrow::Cow;
use std::fmt::{self, Display, Write};

/// A little more than the average length of a line of INFO.
const USUAL_LINE_BYTES: usize = 40;
/// Number of lines for which a section makes room when it begins.
const USUAL_SECTION_LINES: usize = 64;

/// The fields of INFO by section. The method `text` gives the reply: sections of `name:value`
/// lines.
#[derive(Default)]
pub struct InfoReport {
    lines: Vec<Line>,
}

enum Line {
    Title(&'static str),
    Field(Cow<'static, str>, InfoValue),
}

/// The value of a field of INFO, or of a part of one.
pub enum InfoValue {
    Integer(i128),
    /// A number that INFO shows with so many decimal places.
    Decimal {
        number: f64,
        places: usize,
    },
    /// A yes or no, which INFO shows as a word, such as `ok` or `err`.
    Flag {
        is_set: bool,
        word: &'static str,
    },
    /// A number that is not known, which INFO shows as this word.
    Missing(&'static str),
    Text(Cow<'static, str>),
    /// Names, which INFO separates by commas.
    List(Vec<String>),
    /// Named parts, which INFO shows as `name=value,name=value`.
    Parts(Vec<(&'static str, InfoValue)>),
}

impl InfoReport {
    pub(super) fn begin(&mut self, title: &'static str) {
        self.lines.reserve(USUAL_SECTION_LINES);
        self.lines.push(Line::Title(title));
    }

    #[inline]
    pub fn field(&mut self, name: impl Into<Cow<'static, str>>, value: impl Into<InfoValue>) {
        self.lines.push(Line::Field(name.into(), value.into()));
    }

    /// Adds the same value for each name, for fields of Redis that have no meaning here.
    pub(super) fn constant(&mut self, value: impl Into<InfoValue> + Copy, names: &[&'static str]) {
        names.iter().for_each(|name| self.field(*name, value));
    }

    /// Adds a number of bytes, both exactly and in human-readable form.
    pub(super) fn bytes(&mut self, name: &'static str, bytes: u64) {
        self.field(name, bytes);
        self.field(format!("{name}_human"), human(bytes));
    }

    pub fn get(&self, name: &str) -> Option<&InfoValue> {
        self.fields().find(|(known, _)| *known == name).map(|(_, value)| value)
    }

    /// Returns a family of fields with parts, such as `db0` and `db1`, each with the rest of its
    /// name after `prefix`.
    pub fn family(&self, prefix: &str) -> impl Iterator<Item = (&str, &InfoValue)> {
        let with_parts = self.fields().filter(|(_, value)| matches!(value, InfoValue::Parts(_)));
        with_parts.filter_map(move |(name, value)| Some((name.strip_prefix(prefix)?, value)))
    }

    fn fields(&self) -> impl Iterator<Item = (&str, &InfoValue)> {
        self.lines.iter().filter_map(|line| match line {
            Line::Title(_) => None,
            Line::Field(name, value) => Some((&**name, value)),
        })
    }
}

impl InfoReport {
    /// Returns the reply of INFO.
    pub(super) fn text(&self) -> String {
        let mut text = String::with_capacity(self.lines.len() * USUAL_LINE_BYTES);
        let mut field = String::with_capacity(USUAL_LINE_BYTES);
        for (index, line) in self.lines.iter().enumerate() {
            match line {
                Line::Title(title) => {
                    text.extend([if index == 0 { "# " } else { "\r\n# " }, title])
                }
                Line::Field(name, value) => {
                    field.clear();
                    field.extend([&**name, ":"]);
                    // Writing to a `String` cannot fail.
                    let _ = value.write(&mut field);
                    let _ = OneLine(&mut text).write_str(&field);
                }
            }
            text.push_str("\r\n");
        }
        text
    }
}

impl Display for InfoReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text())
    }
}

impl InfoValue {
    /// Creates a flag that INFO shows as the first word if it is set, and otherwise as the second.
    pub(super) fn flag(is_set: bool, [yes, no]: [&'static str; 2]) -> InfoValue {
        InfoValue::Flag { is_set, word: if is_set { yes } else { no } }
    }

    /// Returns the value as a number, if it is one. A flag is 1 or 0.
    pub fn number(&self) -> Option<f64> {
        match self {
            InfoValue::Integer(number) => Some(*number as f64),
            InfoValue::Decimal { number, .. } => Some(*number),
            InfoValue::Flag { is_set, .. } => Some(u8::from(*is_set).into()),
            _ => None,
        }
    }

    /// Returns the part with this name, if the value has parts.
    pub fn part(&self, name: &str) -> Option<&InfoValue> {
        let InfoValue::Parts(parts) = self else { return None };
        parts.iter().find(|(known, _)| *known == name).map(|(_, value)| value)
    }

    fn write(&self, to: &mut impl Write) -> fmt::Result {
        match self {
            InfoValue::Integer(number) => match u64::try_from(*number) {
                Ok(number) => to.write_str(itoa::Buffer::new().format(number)),
                Err(_) => write!(to, "{number}"),
            },
            InfoValue::Decimal { number, places } => write!(to, "{number:.places$}"),
            InfoValue::Flag { word, .. } | InfoValue::Missing(word) => to.write_str(word),
            InfoValue::Text(text) => to.write_str(text),
            InfoValue::List(names) => to.write_str(&names.join(",")),
            InfoValue::Parts(parts) => {
                parts.iter().enumerate().try_for_each(|(index, (name, value))| {
                    let separator = if index == 0 { "" } else { "," };
                    [separator, name, "="].into_iter().try_for_each(|it| to.write_str(it))?;
                    value.write(to)
                })
            }
        }
    }
}

impl Display for InfoValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.write(f)
    }
}

macro_rules! from_integers {
    ($($integer:ty)*) => {$(
        impl From<$integer> for InfoValue {
            fn from(number: $integer) -> InfoValue {
                InfoValue::Integer(i128::try_from(number).unwrap_or(i128::MAX))
            }
        }
    )*};
}
from_integers!(bool u8 u16 u32 u64 u128 usize i32 i64 i128);

impl From<&'static str> for InfoValue {
    fn from(text: &'static str) -> InfoValue {
        InfoValue::Text(text.into())
    }
}

impl From<String> for InfoValue {
    fn from(text: String) -> InfoValue {
        InfoValue::Text(text.into())
    }
}

/// Formats a size in human-readable form, as Redis does.
pub(crate) fn human(bytes: u64) -> String {
    const UNITS: [&str; 6] = ["B", "K", "M", "G", "T", "P"];
    if bytes < 1024 {
        return format!("{bytes}B");
    }
    let power = (bytes.ilog2() / 10).min(5);
    let value = bytes as f64 / 1024_f64.powi(power.cast_signed());
    format!("{value:.2}{}", UNITS.get(power as usize).unwrap_or(&""))
}

#[cfg(test)]
mod tests {
    use super::*;

    // The expected texts are those of redis-server 7.0.15.
    #[test]
    fn sizes_are_shortened() {
        assert_eq!(human(0), "0B");
        assert_eq!(human(200), "200B");
        assert_eq!(human(32_768), "32.00K");
        assert_eq!(human(1_833_792), "1.75M");
        assert_eq!(human(25_276_510_208), "23.54G");
        assert_eq!(human(1 << 60), "1024.00P");
    }

    #[test]
    fn sections_are_set_apart() {
        let mut report = InfoReport::default();
        report.begin("Server");
        report.field("a", 1);
        report.begin("Cluster");
        report.constant(0, &["b", "c"]);
        report.field("d", "1\r\ne:2");
        let cluster = "# Cluster\r\nb:0\r\nc:0\r\nd:1\\r\\ne:2\r\n";
        assert_eq!(report.to_string(), format!("# Server\r\na:1\r\n\r\n{cluster}"));
    }
}
