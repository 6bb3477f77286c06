//! Events and history wait, have no room, or are removed before a worker has read them.

use super::board::Check;
use super::facts::Facts;
use super::rises::Rises;
use super::text::size;
use super::{Problem, Severity};
use headcount_base::UnixMs;
use headcount_store::Allowance;

pub(crate) const CHECKS: &[Check] = &[full, waiting, unread];

/// Time for which events may wait without being a problem.
const WAIT_MS: u64 = 10_000;
/// Time for which lost events and increments are reported.
const RECENT_MS: u64 = 600_000;

fn full(facts: &Facts, _: &Rises) -> Option<Problem> {
    let limit_bytes = facts.config.recording_limit_bytes();
    let is_recent = |at_ms| facts.now_ms.since(UnixMs::new(at_ms)) <= RECENT_MS;
    let (memory, rules) = (facts.recording_memory, &facts.config.recording);
    let has_events = !rules.events.is_empty();
    let events = has_events.then(|| memory.events_allowance(limit_bytes));
    let history = Some(memory.history_allowance(limit_bytes, has_events));
    let history = history.filter(|_| !rules.history.is_empty());
    let (severity, title) = match events.into_iter().chain(history).min()? {
        Allowance::NewKeys if facts.recording.left_out_ms.is_some_and(is_recent) => {
            (Severity::Warning, "Events and history had no room a short time ago")
        }
        Allowance::NewKeys => return None,
        Allowance::KnownKeys => {
            (Severity::Warning, "Events and history have no room for further keys")
        }
        Allowance::Nothing => {
            (Severity::Critical, "Events and history have reached their memory limit")
        }
    };
    let of_events = match events {
        Some(Allowance::Nothing) => "Joins wait. ",
        Some(Allowance::KnownKeys) => "Keys that have no events yet get none. ",
        _ => "",
    };
    let of_history = match history {
        Some(Allowance::Nothing) => "Increments and peaks are left out of the history. ",
        Some(Allowance::KnownKeys) => "Keys that have no history yet get none. ",
        _ if of_events.is_empty() => {
            "Some increments or peaks of the last ten minutes were left out of the history. "
        }
        _ => "",
    };
    let [events, history, limit] =
        [memory.events_bytes, memory.history_bytes, limit_bytes].map(size);
    let problem = Problem::new(severity, "recording-full", title)
        .effect(format!(
            "{of_events}{of_history}Of {limit}, events take {events} and history {history}."
        ))
        .advice(
            "Narrow events-prefix and history-prefix, shorten their retention, or raise \
             recording-max-memory, which is at most half of maxmemory.",
        );
    Some(problem)
}

fn waiting(facts: &Facts, _: &Rises) -> Option<Problem> {
    let (waited_ms, reason) = facts.recording.wait.as_ref().filter(|(ms, _)| *ms > WAIT_MS)?;
    Some(
        Problem::new(Severity::Warning, "events-wait", format!("Events wait: {reason}"))
            .effect("Joins and leaves are late, short visits get none, and peaks may have a gap.")
            .advice("Remove the cause. The events then catch up by themselves.")
            .since(facts.now_ms.saturating_sub(*waited_ms)),
    )
}

fn unread(facts: &Facts, _: &Rises) -> Option<Problem> {
    let (prefix, at_ms) = facts.recording.unread.as_ref()?;
    // Those who read problems may have no permission for the key, so only its prefix is shown.
    let problem = Problem::new(Severity::Warning, "events-unread", "Events were removed unread")
        .effect(format!(
            "A consumer group or a feed has not taken some events of keys '{}*' within \
             events-retention and events-max-entries. It will never get them.",
            prefix.escape_ascii()
        ))
        .advice(
            "Find the consumer group by XINFO GROUPS. Start its worker, and have it read the members \
             again, or remove the group by XGROUP DESTROY.",
        );
    (facts.now_ms.since(UnixMs::new(*at_ms)) <= RECENT_MS).then_some(problem)
}
