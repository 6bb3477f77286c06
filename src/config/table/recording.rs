//! Directives of events and history.

use super::Mutability::AtRunTime;
use super::{Directive, DirectiveSection, INT_MAX, ULONG_MAX, ValueKind, number};
use crate::number::Unit;
use crate::recording::{EVENTS_PREFIX, HISTORY_PREFIX, HISTORY_RETENTION, set_zone};

pub(crate) const RECORDING: DirectiveSection = DirectiveSection {
    title: "Events and history",
    directives: &[
        Directive::new(
            "events-max-entries",
            AtRunTime,
            number!(recording.events_max_entries, Plain, 1..=INT_MAX),
            "Maximum number of entries in a stream of events.
Beyond it the oldest are removed, even if a consumer group has not read them.",
        ),
        Directive::new(
            "events-prefix",
            AtRunTime,
            ValueKind::Words(EVENTS_PREFIX),
            "Joins and leaves are recorded for sets, hashes and sorted sets whose names start with this prefix; * for all.
They are entries of the stream `hc:events:{key}`. All nodes need the same prefixes.
The syntax of prefixes is the same as for primary-prefix.",
        ),
        Directive::new(
            "events-retention",
            AtRunTime,
            number!(recording.events_retention_s, Plain, 1..=INT_MAX),
            "Seconds for which events are kept. The time at which a member was last seen is kept equally long.",
        ),
        Directive::new(
            "history-prefix",
            AtRunTime,
            ValueKind::Words(HISTORY_PREFIX),
            "Sums and peaks are recorded for keys whose names start with this prefix; * for all.
TS.RANGE reads them by minute, hour or day. All nodes need the same prefixes.
The syntax of prefixes is the same as for primary-prefix.",
        ),
        Directive::new(
            "history-retention",
            AtRunTime,
            ValueKind::Words(HISTORY_RETENTION),
            "How many minutes, hours and days of history are kept.
Lowering a number hides the older ones at once, and then deletes them.",
        ),
        Directive::new(
            "history-timezone",
            AtRunTime,
            ValueKind::Text {
                get: |config| config.recording.history_zone.name().into(),
                set: set_zone,
            },
            "Time zone whose days the history stores, by its IANA name, such as Europe/Berlin.
All nodes need the same. Days that are stored already keep their bounds.",
        ),
        Directive::new(
            "recording-max-memory",
            AtRunTime,
            number!(recording.max_bytes, Memory, 0..=ULONG_MAX),
            "Maximum memory for events and history on a node.
They never get more than half of maxmemory, and with 0 that is the only limit. At half of the limit,
recording starts for no further key. At the limit, join events are delayed and history has gaps. A
quarter of the limit is reserved for events.",
        ),
    ],
};
