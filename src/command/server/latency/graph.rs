//! LATENCY GRAPH: draws the samples of an event.

use super::super::{ADMINISTRATION, BASE};
use crate::table::Command;
use crate::{Call, CommandError};
use headcount_node::clock;
use headcount_node::stats::latency::{History, Sample};

pub(crate) const GRAPH: Command = Command {
    name: "graph",
    arity: 3,
    flags: ADMINISTRATION,
    since: "2.8.13",
    summary: "Draws the spikes of one event as a text chart.",
    syntax: "event",
    tips: &["nondeterministic_output", "request_policy:all_nodes", "response_policy:special"],
    run: graph,
    ..BASE
};

const COLUMNS: usize = 80;
const ROWS: usize = 4;
/// Characters for a column that ends in the lower, middle or upper third of a row.
const THIRDS: &[u8; 3] = b"_o#";

fn graph(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let Some((event, history)) = call.node.latency.history(&call.args[2]) else {
        let event = String::from_utf8_lossy(&call.args[2]);
        return Err(CommandError::text(format!("ERR No samples available for event '{event}'")));
    };
    let text = draw(event, &history, clock::since_epoch().as_secs());
    call.reply.verbatim(b"txt", text.as_bytes());
    Ok(())
}

fn draw(event: &str, history: &History, now_s: u64) -> String {
    let samples: Vec<Sample> = history.samples.iter().copied().collect();
    let latencies = || samples.iter().map(|sample| sample.latency_ms);
    let (low, high) = (latencies().min().unwrap_or(0), latencies().max().unwrap_or(0));
    let worst = history.max_ms;
    let head = format!("{event} - high {high} ms, low {low} ms (all time high {worst} ms)\n");
    let rule = "-".repeat(COLUMNS) + "\n";
    let range = f64::from(high - low).max(1.0);
    let height = |sample: &Sample| {
        let steps = THIRDS.len() * ROWS;
        let share = f64::from(sample.latency_ms - low) / range;
        ((share * steps as f64) as usize).min(steps - 1)
    };
    let strips: Vec<String> = samples
        .chunks(COLUMNS)
        .map(|samples| {
            let heights: Vec<usize> = samples.iter().map(height).collect();
            let labels: Vec<String> = samples
                .iter()
                .map(|sample| age(now_s.saturating_sub(sample.unix_seconds)))
                .collect();
            line_chart(&heights) + &upright(&labels)
        })
        .collect();
    head + &rule + &strips.join("\n")
}

/// Draws the columns, from the top row to the bottom one.
fn line_chart(heights: &[usize]) -> String {
    let mut text = String::new();
    for row in (0..ROWS).rev() {
        let floor = row * THIRDS.len();
        let column = |height: &usize| match height.checked_sub(floor) {
            None => ' ',
            Some(above) => THIRDS.get(above).map_or('|', |third| char::from(*third)),
        };
        text.extend(heights.iter().map(column));
        text.push('\n');
    }
    text
}

/// Writes the labels vertically below an empty line. Like Redis's output, the text ends with a line
/// break.
fn upright(labels: &[String]) -> String {
    let longest = labels.iter().map(String::len).max().unwrap_or(0);
    let mut text = " ".repeat(labels.len()) + "\n";
    for at in 0..longest {
        text.extend(labels.iter().map(|label| label.chars().nth(at).unwrap_or(' ')));
        text.push('\n');
    }
    text
}

/// Formats an age in two or three characters.
fn age(seconds: u64) -> String {
    match seconds {
        0..60 => format!("{seconds}s"),
        60..3600 => format!("{}m", seconds / 60),
        3600..86400 => format!("{}h", seconds / 3600),
        _ => format!("{}d", seconds / 86400),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Drawn by redis-server 7.0.15 after DEBUG SLEEP 0.05 and, a second later, DEBUG SLEEP 0.02.
    #[test]
    fn draws_as_redis() {
        let sample = |unix_seconds, latency_ms| Sample { unix_seconds, latency_ms };
        let samples = [sample(98, 50), sample(99, 20)].into_iter().collect();
        let drawn = draw("command", &History { samples, max_ms: 50 }, 100);
        let expected = [
            "command - high 50 ms, low 20 ms (all time high 50 ms)",
            &"-".repeat(80),
            "# ",
            "| ",
            "| ",
            "|_",
            "  ",
            "21",
            "ss",
            "",
        ];
        assert_eq!(drawn, expected.join("\n"));
    }
}
