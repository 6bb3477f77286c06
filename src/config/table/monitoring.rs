//! Directives of the slow log, latency monitoring and keyspace notifications.

use super::Mutability::AtRunTime;
use super::{Directive, DirectiveSection, LONG_MAX, ValueKind, number, yes_no};
use crate::latency::PERCENTILES;
use crate::number::Unit;
use crate::{Config, EventClasses};

pub(crate) const MONITORING: DirectiveSection = DirectiveSection {
    title: "Monitoring",
    directives: &[
        Directive::new(
            "busy-reply-threshold",
            AtRunTime,
            number!(busy_reply_threshold_ms, Plain, 0..=LONG_MAX),
            "Milliseconds that a script may run before waiting clients get BUSY errors; 0 for never.",
        )
        .aliases(&["lua-time-limit"]),
        Directive::new(
            "latency-monitor-threshold",
            AtRunTime,
            number!(latency.monitor_threshold_ms, Plain, 0..=LONG_MAX),
            "Minimum duration in milliseconds of the events that LATENCY records; 0 to record none.",
        ),
        Directive::new(
            "latency-tracking",
            AtRunTime,
            yes_no!(latency.tracking),
            "Whether latencies are recorded per command, for INFO latencystats and LATENCY HISTOGRAM.",
        ),
        Directive::new(
            "latency-tracking-info-percentiles",
            AtRunTime,
            ValueKind::Words(PERCENTILES),
            "Latency percentiles that INFO latencystats shows.",
        ),
        Directive::new(
            "notify-keyspace-events",
            AtRunTime,
            ValueKind::Text { get: show_events, set: set_events },
            "Keyspace events that are published on this node's channels, as letters; none by default.
At least one of K (publish on `__keyspace@<db>__:<key>`) and E (on `__keyevent@<db>__:<event>`), and
classes of events: g generic, $ strings, l lists, s sets, h hashes, z sorted sets, x expired,
t streams, d limits, e evicted, n new keys, m key misses; A all except n and m. Redis 8's a, o, c,
S, T, I and V are accepted, but publish nothing.",
        ),
        Directive::new(
            "slowlog-log-slower-than",
            AtRunTime,
            number!(slowlog.slower_than_us, Plain, -1..=LONG_MAX),
            "Minimum duration in microseconds of the commands that SLOWLOG records; 0 for all, -1 for none.",
        )
        .aliases(&["commandlog-execution-slower-than"]),
        Directive::new(
            "slowlog-max-len",
            AtRunTime,
            number!(slowlog.max_len, Plain, 0..=LONG_MAX),
            "Maximum number of commands in SLOWLOG.",
        )
        .aliases(&["commandlog-slow-execution-max-len"]),
    ],
};

fn show_events(config: &Config) -> Vec<u8> {
    config.notify_keyspace_events.letters().into()
}

fn set_events(config: &mut Config, letters: &[u8]) -> Result<(), &'static str> {
    let unknown = "Invalid event class character. Use 'Ag$lshzxeKEtmdnocaSTIV'.";
    config.notify_keyspace_events = EventClasses::parse(letters).ok_or(unknown)?;
    Ok(())
}
