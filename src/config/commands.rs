//! Implements CONFIG GET and CONFIG SET.

use super::table::{self, Directive, Mutability, Visibility};
use super::{Config, ConfigError};

/// Reason why CONFIG SET was refused. The text is Redis's error reply, including the code.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SetError {
    /// There is no directive of this name.
    #[error("ERR Unknown option or number of arguments for CONFIG SET - '{name}'")]
    Unknown { name: String },
    /// The value was refused, so none of the directives was changed.
    #[error("ERR CONFIG SET failed (possibly related to argument '{name}') - {reason}")]
    Failed { name: String, reason: String },
}

impl SetError {
    /// Creates the error for a valid value that could not be put into effect, such as a port that
    /// is in use.
    pub fn failed(name: &[u8], reason: impl Into<String>) -> SetError {
        SetError::Failed { name: lossy(name), reason: reason.into() }
    }
}

fn lossy(name: &[u8]) -> String {
    String::from_utf8_lossy(name).into_owned()
}

impl Config {
    /// Returns the directives that match the patterns of CONFIG GET, with their values.
    ///
    /// `matches(pattern, name)` has to implement Redis's glob patterns, ignoring case. A name that
    /// is not a pattern is returned in the spelling of the request. Each directive is returned
    /// once, for the first pattern that matches it.
    pub fn get<'a>(
        &self,
        patterns: &[&'a [u8]],
        matches: impl Fn(&[u8], &[u8]) -> bool,
    ) -> Vec<(&'a [u8], Vec<u8>)> {
        let mut found: Vec<(&'a [u8], &Directive)> = Vec::new();
        for &pattern in patterns {
            let mut add = |(name, directive): (&'a [u8], &'static Directive)| {
                if found.iter().all(|(known, _)| !known.eq_ignore_ascii_case(name)) {
                    found.push((name, directive));
                }
            };
            if is_glob(pattern) {
                let listed = names().filter(|(_, it)| it.visibility == Visibility::ByPattern);
                listed
                    .filter(|(name, _)| matches(pattern, name))
                    .for_each(|(name, it)| add((name, it)));
            } else if let Some(directive) = table::find(pattern)
                && directive.visibility != Visibility::FilesOnly
            {
                add((pattern, directive));
            }
        }
        found.into_iter().map(|(name, directive)| (name, directive.show(self))).collect()
    }

    /// Returns a copy of the configuration with the name-value pairs of CONFIG SET applied.
    ///
    /// The caller puts the new configuration into effect. If that fails, the caller keeps the old
    /// one and replies with [`SetError::failed`].
    ///
    /// # Errors
    /// Returns Redis's error reply for the first pair that is refused.
    pub fn set<A: AsRef<[u8]>>(
        &self,
        pairs: &[(A, A)],
        client_is_local: bool,
    ) -> Result<Config, SetError> {
        let protected_allowed = self.enable.protected_configs.allows(client_is_local);
        let mut changes: Vec<(&Directive, &[u8])> = Vec::with_capacity(pairs.len());
        for (name, value) in pairs {
            let name = name.as_ref();
            let value = value.as_ref();
            let directive = self.changeable(name, value, protected_allowed)?;
            if changes.iter().any(|(other, _)| other.name == directive.name) {
                return Err(SetError::failed(name, "duplicate parameter"));
            }
            changes.push((directive, value));
        }
        let mut config = self.clone();
        // What is fixed at start has its value already.
        changes.retain(|(directive, _)| directive.change != Mutability::AtStart);
        for (directive, value) in changes {
            let failed = |reason| SetError::failed(directive.name.as_bytes(), reason);
            set_value(&mut config, directive, value).map_err(|error| failed(error.to_string()))?;
            if let Some(reason) = directive.refusal(&config) {
                return Err(failed(reason.to_owned()));
            }
        }
        config.check_safety().map_err(|it| SetError::failed(it.directive.as_bytes(), it.reason))?;
        Ok(config)
    }

    /// Finds a directive that CONFIG SET may set to `value`. Redis refuses every value of a
    /// directive that is fixed at start; here its present value is accepted, so that a client can
    /// set all that CONFIG GET returned.
    fn changeable(
        &self,
        name: &[u8],
        value: &[u8],
        protected_allowed: bool,
    ) -> Result<&'static Directive, SetError> {
        let directive =
            table::find(name).filter(|directive| directive.visibility != Visibility::FilesOnly);
        let directive = directive.ok_or_else(|| SetError::Unknown { name: lossy(name) })?;
        match directive.change {
            Mutability::AtStart if directive.show(self) != value => {
                Err(SetError::failed(name, "can't set immutable config"))
            }
            Mutability::Protected if !protected_allowed => {
                Err(SetError::failed(name, "can't set protected config"))
            }
            _ => Ok(directive),
        }
    }
}

/// Returns all names, including aliases, with their directives.
fn names() -> impl Iterator<Item = (&'static [u8], &'static Directive)> {
    let names =
        |directive: &'static Directive| directive.names().map(move |name| (name, directive));
    table::directives().flat_map(names).map(|(name, directive)| (name.as_bytes(), directive))
}

/// Returns whether Redis treats a name as a pattern.
fn is_glob(name: &[u8]) -> bool {
    name.iter().any(|byte| b"[*?".contains(byte))
}

/// Replaces the whole value of a directive.
fn set_value(config: &mut Config, directive: &Directive, value: &[u8]) -> Result<(), ConfigError> {
    directive.reset(config);
    match value {
        b"" if directive.takes_words() => directive.set(config, &[]),
        value => directive.set(config, &[value]),
    }
}
