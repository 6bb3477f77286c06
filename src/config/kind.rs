//! Definition of a directive, and how values of each kind are parsed and formatted.

use std::ops::RangeInclusive;

use super::line::{is_blank, quote};
use super::number::{Unit, parse_memory};
use super::users::written;
use super::{Config, ConfigError, Secret};

/// A directive of redis.conf. Each is one row of the table in `src/config/table`.
pub struct Directive {
    /// Name in lower case, as in redis.conf.
    pub name: &'static str,
    /// Other names of the directive in any release of Redis or Valkey.
    pub(crate) aliases: &'static [&'static str],
    pub change: Mutability,
    pub kind: ValueKind,
    /// Documentation for users. The first line is a summary.
    pub(crate) about: &'static str,
    /// Reason why only the default value is accepted, or `None` if the server honours every value.
    pub only_default: Option<&'static str>,
    /// Whether the value is secret and must not appear in logs.
    pub sensitive: bool,
    /// Whether CONFIG GET and CONFIG SET find the directive.
    pub visibility: Visibility,
}

/// Visibility of a directive to CONFIG GET and CONFIG SET.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Visibility {
    /// The directive is found by its name and by patterns.
    ByPattern,
    /// The directive is found by its name only.
    ByName,
    /// The directive is not visible, and can be set only in files and flags.
    FilesOnly,
}

/// When a directive can be changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mutability {
    /// The directive can be set only before the server starts.
    AtStart,
    /// CONFIG SET can change the directive at any time.
    AtRunTime,
    /// CONFIG SET can change the directive if `enable-protected-configs` permits it.
    Protected,
}

/// Type of a directive's value, with the functions that access its field in `Config`.
pub enum ValueKind {
    /// `yes` or `no`.
    YesNo { get: fn(&Config) -> bool, set: fn(&mut Config, bool) },
    /// A number within a range. `set` returns `false` if the field's type cannot hold the value.
    Number {
        unit: Unit,
        range: RangeInclusive<i128>,
        get: fn(&Config) -> i128,
        set: fn(&mut Config, i128) -> bool,
    },
    /// One of a few words. `set` returns `false` if the value is none of them.
    Choice {
        names: &'static [&'static str],
        get: fn(&Config) -> &'static str,
        set: fn(&mut Config, &[u8]) -> bool,
    },
    /// Any bytes, such as a path or a password.
    Text { get: fn(&Config) -> Vec<u8>, set: fn(&mut Config, &[u8]) -> Result<(), &'static str> },
    /// Several words.
    Words(CustomSyntax),
    /// A value that is stored and returned but has no effect. Only a list may consist of several
    /// arguments.
    Inert { default: &'static str, is_list: bool },
}

/// A directive with a syntax of its own.
pub struct CustomSyntax {
    /// Syntax of the arguments, for the documentation.
    pub(crate) syntax: &'static str,
    /// Returns the value for CONFIG GET.
    pub(crate) show: fn(&Config) -> String,
    /// Returns the arguments of each line that the directive needs in redis.conf.
    pub(crate) lines: fn(&Config) -> Vec<String>,
    pub(crate) set: fn(&mut Config, &[&[u8]]) -> Result<(), &'static str>,
    /// Resets values that accumulate over several lines. CONFIG SET calls it first, because it
    /// replaces the whole value.
    pub(crate) reset: fn(&mut Config),
}

impl Directive {
    pub(super) const fn new(
        name: &'static str,
        change: Mutability,
        kind: ValueKind,
        about: &'static str,
    ) -> Directive {
        Directive {
            name,
            aliases: &[],
            change,
            kind,
            about,
            only_default: None,
            sensitive: false,
            visibility: Visibility::ByPattern,
        }
    }

    pub(super) const fn aliases(mut self, aliases: &'static [&'static str]) -> Directive {
        self.aliases = aliases;
        self
    }

    /// Restricts the directive to its default value, for the given reason.
    pub(super) const fn only_default(mut self, reason: &'static str) -> Directive {
        self.only_default = Some(reason);
        self
    }

    pub(super) const fn sensitive(mut self) -> Directive {
        self.sensitive = true;
        self
    }

    pub(super) const fn visibility(mut self, visibility: Visibility) -> Directive {
        self.visibility = visibility;
        self
    }

    /// Returns whether the directive takes any number of arguments.
    pub fn takes_words(&self) -> bool {
        matches!(self.kind, ValueKind::Words(_))
    }

    /// Returns the directive's name and its aliases.
    pub fn names(&self) -> impl Iterator<Item = &'static str> {
        std::iter::once(self.name).chain(self.aliases.iter().copied())
    }

    /// Sets the directive's value.
    ///
    /// # Errors
    /// Fails if the arguments are invalid, and leaves `config` unchanged.
    pub fn set(&self, config: &mut Config, arguments: &[&[u8]]) -> Result<(), ConfigError> {
        match self.kind {
            ValueKind::Inert { default, is_list } if is_list || arguments.len() == 1 => {
                self.set_inert(config, default, &arguments.join(&b' '));
                Ok(())
            }
            _ => self.kind.set(config, &self.words(arguments)?),
        }
    }

    /// Whether an argument may contain several words, as in Redis. CONFIG SET requires this form,
    /// so directives that can be set only in files and flags do not have it.
    pub fn splits(&self) -> bool {
        self.takes_words() && self.visibility != Visibility::FilesOnly
    }

    /// Returns the words of an argument. An empty argument is one word.
    pub(super) fn split<'a>(&self, argument: &'a [u8]) -> Vec<&'a [u8]> {
        if !self.splits() || argument.is_empty() {
            return vec![argument];
        }
        argument.split(|byte| is_blank(*byte)).filter(|word| !word.is_empty()).collect()
    }

    /// Returns the words of all arguments. An empty argument clears a list, so it must not follow
    /// other words, and must not be the result of blanks.
    fn words<'a>(&self, arguments: &[&'a [u8]]) -> Result<Vec<&'a [u8]>, ConfigError> {
        let mut words = Vec::new();
        for argument in arguments {
            match self.split(argument).as_slice() {
                [] => return Err(ConfigError::invalid("an argument consists only of blanks")),
                [b""] if self.splits() && !words.is_empty() => {
                    return Err(ConfigError::invalid("an empty argument follows other ones"));
                }
                more => words.extend_from_slice(more),
            }
        }
        Ok(words)
    }

    /// Returns the reason why the server cannot honour the current value, if there is one.
    pub(crate) fn refusal(&self, config: &Config) -> Option<&'static str> {
        self.only_default.filter(|_| !self.is_default(config))
    }

    pub(crate) fn is_default(&self, config: &Config) -> bool {
        self.lines(config) == self.lines(&Config::default())
    }

    /// Resets values that accumulate over several lines of a file.
    pub(super) fn reset(&self, config: &mut Config) {
        if let ValueKind::Words(words) = &self.kind {
            (words.reset)(config);
        }
    }

    fn set_inert(&self, config: &mut Config, default: &str, value: &[u8]) {
        let value = normalize(default, value);
        if value == default.as_bytes() {
            config.inert.values.remove(self.name);
        } else {
            config.inert.values.insert(self.name, value);
        }
    }

    /// Returns the value for CONFIG GET.
    pub fn show(&self, config: &Config) -> Vec<u8> {
        match &self.kind {
            ValueKind::YesNo { get, .. } => yes_no(get(config)).into(),
            ValueKind::Number { unit, get, .. } => unit.show(get(config)).into(),
            ValueKind::Choice { get, .. } => get(config).into(),
            ValueKind::Text { get, .. } => get(config),
            ValueKind::Words(words) => (words.show)(config).into(),
            ValueKind::Inert { default, .. } => {
                config.inert.values.get(self.name).cloned().unwrap_or_else(|| (*default).into())
            }
        }
    }

    /// Returns the lines of redis.conf that set the current value.
    pub fn lines(&self, config: &Config) -> Vec<String> {
        if Secret::ALL.iter().any(|it| it.directive() == self.name && it.file(config).is_some()) {
            return Vec::new();
        }
        let arguments = match &self.kind {
            ValueKind::YesNo { get, .. } => vec![yes_no(get(config)).to_owned()],
            ValueKind::Number { unit, get, .. } => vec![unit.write(get(config))],
            ValueKind::Choice { get, .. } => vec![get(config).to_owned()],
            ValueKind::Text { get, .. } => vec![quote(&get(config))],
            ValueKind::Words(words) => (words.lines)(config),
            ValueKind::Inert { .. } => vec![written(&self.show(config))],
        };
        arguments.iter().map(|arguments| format!("{} {arguments}", self.name)).collect()
    }

    /// Returns a description of the valid values, for the documentation.
    pub fn syntax(&self) -> String {
        match &self.kind {
            ValueKind::Inert { default, .. } if self.only_default.is_some() => {
                written(default.as_bytes())
            }
            ValueKind::YesNo { .. } => "yes|no".to_owned(),
            ValueKind::Choice { names, .. } => names.join("|"),
            ValueKind::Number { unit, range, .. } => number_syntax(*unit, range),
            ValueKind::Text { .. } => "text".to_owned(),
            ValueKind::Words(words) => words.syntax.to_owned(),
            ValueKind::Inert { .. } => "any".to_owned(),
        }
    }
}

/// Formats the value of a directive without effect for CONFIG GET: sizes in bytes, and `yes` and
/// `no` in lower case.
fn normalize(default: &str, value: &[u8]) -> Vec<u8> {
    let is_number = !default.is_empty() && default.bytes().all(|byte| byte.is_ascii_digit());
    match parse_memory(value) {
        Some(bytes) if is_number => bytes.to_string().into(),
        _ if matches!(default, "yes" | "no") => value.to_ascii_lowercase(),
        _ => value.to_vec(),
    }
}

impl ValueKind {
    fn set(&self, config: &mut Config, arguments: &[&[u8]]) -> Result<(), ConfigError> {
        match (self, arguments) {
            (ValueKind::Words(words), _) => {
                (words.set)(config, arguments).map_err(ConfigError::invalid)
            }
            (ValueKind::YesNo { set, .. }, [value]) => {
                set(config, parse_yes_no(value)?);
                Ok(())
            }
            (ValueKind::Number { unit, range, set, .. }, [value]) => {
                let number = unit.parse(value).map_err(ConfigError::invalid)?;
                let fits = range.contains(&number) && set(config, number);
                if fits { Ok(()) } else { Err(out_of_range(*unit, range)) }
            }
            (ValueKind::Choice { names, set, .. }, [value]) => {
                if set(config, value) {
                    Ok(())
                } else {
                    Err(no_such_choice(names))
                }
            }
            (ValueKind::Text { set, .. }, [value]) => {
                set(config, value).map_err(ConfigError::invalid)
            }
            _ => Err(ConfigError::WrongNumberOfArguments),
        }
    }
}

fn yes_no(value: bool) -> &'static str {
    if value { "yes" } else { "no" }
}

fn parse_yes_no(value: &[u8]) -> Result<bool, ConfigError> {
    match value.to_ascii_lowercase().as_slice() {
        b"yes" => Ok(true),
        b"no" => Ok(false),
        _ => Err(ConfigError::invalid("argument must be 'yes' or 'no'")),
    }
}

fn out_of_range(unit: Unit, range: &RangeInclusive<i128>) -> ConfigError {
    let (least, most) = (unit.show(*range.start()), unit.show(*range.end()));
    ConfigError::invalid(format!("argument must be between {least} and {most} inclusive"))
}

fn no_such_choice(names: &[&str]) -> ConfigError {
    let names = names.join(", ");
    ConfigError::invalid(format!("argument(s) must be one of the following: {names}"))
}

/// Describes the range of a number. An upper bound that is merely the limit of the type is omitted.
fn number_syntax(unit: Unit, range: &RangeInclusive<i128>) -> String {
    let noun = match unit {
        Unit::Plain => "integer",
        Unit::Memory => "memory size",
        Unit::Octal => "octal mode",
    };
    let least = unit.write(*range.start());
    if *range.end() >= i128::from(i32::MAX) {
        format!("{noun}, at least {least}")
    } else {
        format!("{noun}, {least} to {}", unit.write(*range.end()))
    }
}
