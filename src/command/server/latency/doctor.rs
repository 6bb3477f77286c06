//! LATENCY DOCTOR: a human-readable analysis of latency spikes.

use super::super::{ADMINISTRATION, BASE};
use crate::table::Command;
use crate::{Call, CommandError};
use headcount_node::clock;
use headcount_node::stats::latency::History;

pub(crate) const DOCTOR: Command = Command {
    name: "doctor",
    arity: 2,
    flags: ADMINISTRATION,
    since: "2.8.13",
    summary: "Explains the recorded latency spikes, in prose.",
    tips: &["nondeterministic_output", "request_policy:all_nodes", "response_policy:special"],
    run: doctor,
    ..BASE
};

const DISABLED: &str = "The latency monitor is off, so nothing was recorded. To record what takes \
    10 ms or longer, run CONFIG SET latency-monitor-threshold 10.\n";
const HEALTHY: &str = "Nothing was recorded that took as long as latency-monitor-threshold.\n";

fn doctor(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let events = call.node.latency.all();
    let text = if !events.is_empty() {
        report(&events, clock::since_epoch().as_secs())
    } else if call.node.config().latency.monitor_threshold_ms == 0 {
        DISABLED.to_owned()
    } else {
        HEALTHY.to_owned()
    };
    call.reply.verbatim(b"txt", text.as_bytes());
    Ok(())
}

fn report(events: &[(&str, History)], now_s: u64) -> String {
    let mut text =
        "The longest event of each second in which latency-monitor-threshold was reached:\n\n"
            .to_owned();
    for (number, (name, history)) in (1..).zip(events) {
        text.push_str(&format!("{number}. {name}: {}\n", findings(history, now_s)));
        text.push_str(&format!("   {}\n", advice(name)));
    }
    text
}

fn advice(event: &str) -> &'static str {
    match event {
        "expire-cycle" => "Spread the expiry times of keys, and split large keys.",
        "eviction-cycle" => "Raise maxmemory, or split large keys.",
        _ => "SLOWLOG GET names the commands, if slowlog-log-slower-than is low enough.",
    }
}

fn findings(history: &History, now_s: u64) -> String {
    let latencies: Vec<u64> =
        history.samples.iter().map(|sample| sample.latency_ms.into()).collect();
    let count = latencies.len().max(1) as u64;
    let average = latencies.iter().sum::<u64>() / count;
    let deviation = latencies.iter().map(|latency| latency.abs_diff(average)).sum::<u64>() / count;
    let oldest_s = history.samples.front().map_or(now_s, |sample| sample.unix_seconds);
    let span_s = now_s.saturating_sub(oldest_s).max(1);
    format!(
        "{} recorded in the last {span_s} s. They took {average} ms on average, give or take \
         {deviation} ms. The longest took {} ms.",
        latencies.len(),
        history.max_ms
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use headcount_node::stats::latency::Sample;

    #[test]
    fn advice_is_given_only_on_events_that_have_occurred() {
        let samples = [Sample { unix_seconds: 99, latency_ms: 20 }].into_iter().collect();
        let text = report(&[("eviction-cycle", History { samples, max_ms: 20 })], 100);
        assert!(text.contains("maxmemory") && !text.contains("SLOWLOG"), "{text}");
    }

    // The expected latencies are those of redis-server 7.0.15 for these samples.
    #[test]
    fn findings_have_the_numbers_of_redis() {
        let sample = |unix_seconds, latency_ms| Sample { unix_seconds, latency_ms };
        let samples = [sample(98, 50), sample(99, 20)].into_iter().collect();
        assert_eq!(
            findings(&History { samples, max_ms: 50 }, 100),
            "2 recorded in the last 2 s. They took 35 ms on average, give or take 15 ms. \
             The longest took 50 ms."
        );
    }
}
