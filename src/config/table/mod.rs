//! The table of directives, divided into sections. Each section is in alphabetical order.

mod cluster;
mod data;
mod general;
mod http;
mod inert;
mod linearizable;
mod memory;
mod monitoring;
mod network;
mod recording;
mod security;
mod text;
mod tls;

pub use super::kind::{Directive, Mutability, ValueKind, Visibility};
use std::collections::BTreeMap;
use std::sync::LazyLock;

pub struct DirectiveSection {
    pub title: &'static str,
    pub directives: &'static [Directive],
}

/// Sections of directives that have an effect, in the order of the documentation.
pub const SECTIONS: &[&DirectiveSection] = &[
    &network::NETWORK,
    &network::CLIENTS,
    &security::SECURITY,
    &tls::TLS,
    &http::HTTP,
    &general::GENERAL,
    &memory::MEMORY,
    &memory::BACKGROUND,
    &cluster::CLUSTER,
    &linearizable::LINEARIZABLE,
    &recording::RECORDING,
    &data::PERSISTENCE,
    &data::ENCODINGS,
    &monitoring::MONITORING,
];

pub(crate) use inert::WITHOUT_EFFECT;

/// Returns all directives in the order of the documentation.
pub fn directives() -> impl Iterator<Item = &'static Directive> {
    SECTIONS.iter().flat_map(|section| section.directives).chain(WITHOUT_EFFECT.directives)
}

/// Finds a directive by its name or an alias, ignoring case.
pub fn find(name: &[u8]) -> Option<&'static Directive> {
    static BY_NAME: LazyLock<BTreeMap<&[u8], &Directive>> = LazyLock::new(|| {
        directives().flat_map(|it| it.names().map(move |name| (name.as_bytes(), it))).collect()
    });
    BY_NAME.get(&name.to_ascii_lowercase()[..]).copied()
}

/// Returns the directive name that is most similar to `name`, if any is close enough to suggest.
pub(crate) fn similar(name: &[u8]) -> Option<&'static str> {
    let name = std::str::from_utf8(name).ok()?.to_ascii_lowercase();
    let most = (name.len() / 3).max(1);
    let names = directives().flat_map(Directive::names);
    let distances = names.map(|known| (strsim::osa_distance(known, &name), known));
    distances.filter(|(distance, _)| *distance <= most).min().map(|(_, known)| known)
}

/// Defines the kind of a directive that is stored in a `bool` field of `Config`.
macro_rules! yes_no {
    ($($field:ident).+) => {
        ValueKind::YesNo {
            get: |config| config.$($field).+,
            set: |config, value| config.$($field).+ = value,
        }
    };
}

/// Defines the kind of a directive that is stored in a numeric field of `Config`.
macro_rules! number {
    ($($field:ident).+, $unit:ident, $range:expr) => {
        ValueKind::Number {
            unit: Unit::$unit,
            range: $range,
            get: |config| config.$($field).+.into(),
            set: |config, value| value.try_into().map(|value| config.$($field).+ = value).is_ok(),
        }
    };
}

/// Defines the kind of a directive that is stored in `Config` as one of the enums of the module
/// `choice`.
macro_rules! choice {
    ($($field:ident).+, $choice:ident) => {
        ValueKind::Choice {
            names: $choice::NAMES,
            get: |config| config.$($field).+.name(),
            set: |config, name| {
                $choice::from_name(name).map(|choice| config.$($field).+ = choice).is_some()
            },
        }
    };
}

/// Defines the kind of a directive that is stored in `Config` as an optional path. An empty value
/// stands for `None`.
macro_rules! optional_path {
    ($($field:ident).+) => {
        ValueKind::Text {
            get: |config| path_bytes(config.$($field).+.as_deref().unwrap_or(Path::new(""))),
            set: |config, value| {
                config.$($field).+ = (!value.is_empty()).then(|| path_of(value));
                Ok(())
            },
        }
    };
}

/// Defines the kind of a directive that is a `Secret`.
macro_rules! secret {
    ($secret:ident) => {
        ValueKind::Text {
            get: |config| Secret::$secret.get(config),
            set: |config, value| Secret::$secret.set(config, value),
        }
    };
}

/// Defines the kind of a directive that names the file of a `Secret`.
macro_rules! secret_file {
    ($secret:ident) => {
        ValueKind::Text {
            get: |config| Secret::$secret.file(config).map(path_bytes).unwrap_or_default(),
            set: |config, value| Secret::$secret.set_file(config, path_of(value)),
        }
    };
}

use {choice, number, optional_path, secret, secret_file, yes_no};

/// Limits of the C types that Redis uses for its settings. They appear in its error messages.
const INT_MAX: i128 = i32::MAX as i128;
const UINT_MAX: i128 = u32::MAX as i128;
const LONG_MAX: i128 = i64::MAX as i128;
const ULONG_MAX: i128 = u64::MAX as i128;
