//! Parses and formats the configuration, without any file access.
//!
//! The module `table` defines every directive once. The parser of redis.conf, the flags, CONFIG
//! GET, SET and REWRITE, redis.conf.example and docs/reference/configuration.md are all derived
//! from it.
#![warn(unreachable_pub)]

mod backups;
mod check;
mod choice;
mod cluster;
mod commands;
mod docs;
mod encodings;
mod events;
mod http;
mod key_levels;
mod kind;
mod latency;
mod line;
mod linearizable;
mod mistakes;
mod modules;
mod number;
mod once;
mod plain_text;
mod prefix_report;
mod prefixes;
mod primary;
mod recording;
mod renaming;
mod rewrite;
mod safety;
mod secrets;
mod sentinel;
mod settings;
mod share;
mod signals;
mod special;
mod syslog;
pub mod table;
mod time_zone;
mod tls;
mod users;

pub use backups::Backups;
pub use choice::{
    AppendFsync, LogFormat, LogLevel, MaxmemoryPolicy, Permission, PubsubDefault, Supervised,
    TlsAuthClients, TlsAuthClientsUser, TlsCluster,
};
pub use cluster::{Announce, parse_address, peer_address};
pub use commands::SetError;
pub use docs::{example, flags_help, reference};
pub use events::EventClasses;
pub use http::Http;
pub use key_levels::{KeyLevel, KeyLevels};
pub use latency::percentile_text;
pub use line::{Line, lines, quote, split_words};
pub use mistakes::LineSource;
pub use number::parse_memory;
pub use plain_text::{invisible_character, plain_text};
pub use prefixes::Prefixes;
pub use primary::PrimaryRules;
pub use recording::RecordingRules;
pub use renaming::RenamedCommand;
pub use rewrite::{RewriteScope, rewrite};
pub use secrets::Secret;
pub use settings::{
    BackgroundSettings, BindAddress, BufferLimit, Config, LogOutput, Process, SavePoint,
};
pub(crate) use share::MemoryAmount;
pub use signals::OnSignal;
pub use time_zone::Zone;
pub use tls::{TlsFiles, TlsSettings};
pub use users::UserLine;

/// Reason why a directive was refused. The texts are those of Redis if it has one for the case.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ConfigError {
    /// There is no directive of this name. The text may suggest a similar name.
    #[error("Bad directive or wrong number of arguments{0}")]
    UnknownDirective(String),
    #[error("wrong number of arguments")]
    WrongNumberOfArguments,
    /// A quote is not closed, or a closing quote is not followed by a blank.
    #[error("Unbalanced quotes in configuration line")]
    UnbalancedQuotes,
    /// The value is invalid for the directive. The text is the reason.
    #[error("{0}")]
    InvalidValue(String),
}

impl ConfigError {
    fn unknown(name: &[u8]) -> ConfigError {
        let similar = table::similar(name);
        let question = similar.map(|known| format!(" (did you mean '{known}'?)"));
        ConfigError::UnknownDirective(question.unwrap_or_default())
    }

    fn invalid(reason: impl Into<String>) -> ConfigError {
        ConfigError::InvalidValue(reason.into())
    }
}

impl Config {
    /// Sets a directive from its arguments, as a line of redis.conf does.
    ///
    /// # Errors
    /// Fails if the name is unknown or the arguments are invalid, and leaves `self` unchanged.
    pub fn apply<A: AsRef<[u8]>>(
        &mut self,
        name: impl AsRef<[u8]>,
        arguments: &[A],
    ) -> Result<(), ConfigError> {
        let name = name.as_ref();
        let Some(directive) = table::find(name) else {
            if modules::is_setting(name) && !arguments.is_empty() {
                self.inert.module_settings.insert(String::from_utf8_lossy(name).into_owned());
                return Ok(());
            }
            return Err(ConfigError::unknown(name));
        };
        // Redis accepts these without arguments, or lists their choices.
        let checks_itself = [
            "bind",
            "client-output-buffer-limit",
            "latency-tracking-info-percentiles",
            "save",
            "shutdown-on-sigint",
            "shutdown-on-sigterm",
        ];
        if arguments.is_empty()
            && directive.takes_words()
            && !checks_itself.contains(&directive.name)
        {
            return Err(ConfigError::WrongNumberOfArguments);
        }
        let arguments: Vec<&[u8]> = arguments.iter().map(AsRef::as_ref).collect();
        directive.set(self, &arguments)
    }
}
