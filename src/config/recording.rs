//! The settings of events and history: which keys are recorded, and for how long.
//!
//! These are settings of the node, and are not stored in the recorded keys, because a set
//! disappears with its last member.

use super::kind::CustomSyntax;
use super::prefixes::{Prefixes, prefixes};
use super::settings::Config;
use super::time_zone::Zone;
use headcount_base::derived_key::{Derived, FEED, RESERVED, is_recordable};

/// The most buckets of one length that a history may keep.
const BUCKETS_MAX: u32 = 100_000;

pub(super) const EVENTS_PREFIX: CustomSyntax = prefixes!(recording.events, refuse_reserved);
pub(super) const HISTORY_PREFIX: CustomSyntax = prefixes!(recording.history, refuse_reserved);

pub(super) const HISTORY_RETENTION: CustomSyntax = CustomSyntax {
    syntax: "minutes hours days",
    show: retention_words,
    lines: |config| vec![retention_words(config)],
    set: set_retention,
    reset: |_| {},
};

/// The settings of events and history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordingRules {
    pub events: Prefixes,
    pub events_retention_s: u32,
    pub events_max_entries: u32,
    pub history: Prefixes,
    /// How many minutes, hours and days are kept.
    pub history_retention: [u32; 3],
    /// The time zone whose days are stored.
    pub history_zone: Zone,
    /// See [`Config::recording_limit_bytes`].
    pub max_bytes: u64,
}

impl Default for RecordingRules {
    fn default() -> RecordingRules {
        RecordingRules {
            events: Prefixes::default(),
            events_retention_s: 86_400,
            events_max_entries: 1_000_000,
            history: Prefixes::default(),
            history_retention: [1_500, 840, 400],
            history_zone: Zone::default(),
            max_bytes: 1 << 30,
        }
    }
}

impl RecordingRules {
    /// Whether any keys are recorded.
    pub fn is_on(&self) -> bool {
        !self.events.is_empty() || !self.history.is_empty()
    }

    /// Whether the joins and leaves of a key are recorded.
    #[inline]
    pub fn has_events(&self, key: &[u8]) -> bool {
        self.events.matches(key) && is_recordable(key)
    }

    /// Whether the sums and peaks of a key are recorded.
    #[inline]
    pub fn has_history(&self, key: &[u8]) -> bool {
        self.history.matches(key) && is_recordable(key)
    }

    /// The name of the feed with a key's events: that of the longest prefix that is shorter than
    /// the key.
    pub fn feed_of(&self, key: &[u8]) -> Option<Vec<u8>> {
        let (_, shorter) = key.split_last()?;
        Some([FEED, self.events.longest_of(shorter)?].concat())
    }

    /// The kind and the source of a key that these rules derive from another one.
    pub fn derivation<'n>(&self, name: &'n [u8]) -> Option<(Derived, &'n [u8])> {
        Derived::parse(name).filter(|(kind, source)| match kind {
            Derived::History => self.history.matches(source),
            _ => self.events.matches(source),
        })
    }

    /// Whether the server writes this key: it is derived from a recorded key, or is a feed.
    pub fn writes(&self, name: &[u8]) -> bool {
        let is_prefix = |prefix| self.events.iter().any(|known| known == prefix);
        name.starts_with(RESERVED)
            && (self.derivation(name).is_some() || name.strip_prefix(FEED).is_some_and(is_prefix))
    }
}

impl Config {
    /// The names and values of the directives of recording on which all nodes have to agree.
    pub fn recording_directives(&self) -> [(&'static str, String); 6] {
        let rules = &self.recording;
        [
            ("events-max-entries", rules.events_max_entries.to_string()),
            ("events-prefix", rules.events.words().join(" ")),
            ("events-retention", rules.events_retention_s.to_string()),
            ("history-prefix", rules.history.words().join(" ")),
            ("history-retention", retention_words(self)),
            ("history-timezone", rules.history_zone.name().to_owned()),
        ]
    }

    /// The memory that events and history may take. They are never evicted, so they get half of
    /// `maxmemory` at most.
    pub fn recording_limit_bytes(&self) -> u64 {
        let limits = [self.recording.max_bytes, self.maxmemory_bytes.div_ceil(2)];
        limits.into_iter().filter(|bytes| *bytes != 0).min().unwrap_or(u64::MAX)
    }
}

fn refuse_reserved(prefixes: &[&[u8]]) -> Result<(), &'static str> {
    match prefixes.iter().any(|prefix| prefix.starts_with(RESERVED)) {
        true => Err("keys below hc: hold events and history, and are never recorded themselves"),
        false => Ok(()),
    }
}

fn retention_words(config: &Config) -> String {
    config.recording.history_retention.map(|count| count.to_string()).join(" ")
}

fn set_retention(config: &mut Config, arguments: &[&[u8]]) -> Result<(), &'static str> {
    let count = |word: &&[u8]| {
        str::from_utf8(word).ok()?.parse().ok().filter(|count| (1..=BUCKETS_MAX).contains(count))
    };
    let counts: Option<Vec<u32>> = arguments.iter().map(count).collect();
    config.recording.history_retention = counts
        .and_then(|counts| counts.try_into().ok())
        .ok_or("arguments must be the numbers of minutes, hours and days, each from 1 to 100000")?;
    Ok(())
}

pub(super) fn set_zone(config: &mut Config, name: &[u8]) -> Result<(), &'static str> {
    config.recording.history_zone = (str::from_utf8(name).ok().and_then(Zone::named))
        .ok_or("argument must be the IANA name of a time zone, such as UTC or Europe/Berlin")?;
    Ok(())
}
