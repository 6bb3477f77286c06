//! Settings of the slow log and of latency monitoring.

use super::Config;
use super::kind::CustomSyntax;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Slowlog {
    /// Minimum duration of a logged command in microseconds. 0 logs every command and -1 none.
    pub slower_than_us: i64,
    pub max_len: u64,
}

impl Default for Slowlog {
    fn default() -> Slowlog {
        Slowlog { slower_than_us: 10_000, max_len: 128 }
    }
}

/// Settings of LATENCY and INFO latencystats.
#[derive(Clone, Debug, PartialEq)]
pub struct Latency {
    /// Minimum duration of a recorded event in milliseconds, or 0 to record none.
    pub monitor_threshold_ms: u64,
    /// Whether the duration of every command is counted in histograms.
    pub tracking: bool,
    /// Percentiles that INFO latencystats shows.
    pub percentiles: Vec<f64>,
}

impl Default for Latency {
    fn default() -> Latency {
        Latency { monitor_threshold_ms: 0, tracking: true, percentiles: vec![50.0, 99.0, 99.9] }
    }
}

pub(super) const PERCENTILES: CustomSyntax = CustomSyntax {
    syntax: "percent …",
    show: |config| words(config).join(" "),
    lines: |config| match words(config) {
        words if words.is_empty() => vec!["\"\"".to_owned()],
        words => vec![words.join(" ")],
    },
    set,
    reset: |_| {},
};

/// Formats a percentile as INFO does, with up to six decimal places and without trailing zeros.
pub fn percentile_text(percent: f64) -> String {
    let text = format!("{percent:.6}");
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}

fn words(config: &Config) -> Vec<String> {
    config.latency.percentiles.iter().map(|percent| percentile_text(*percent)).collect()
}

fn set(config: &mut Config, arguments: &[&[u8]]) -> Result<(), &'static str> {
    config.latency.percentiles = match arguments {
        [] | [b""] => Vec::new(),
        words => words.iter().map(|word| parse(word)).collect::<Result<_, _>>()?,
    };
    Ok(())
}

fn parse(word: &[u8]) -> Result<f64, &'static str> {
    let percent: Option<f64> = std::str::from_utf8(word).ok().and_then(|word| word.parse().ok());
    match percent {
        None => Err("Invalid latency-tracking-info-percentiles parameters"),
        Some(percent) if (0.0..=100.0).contains(&percent) => Ok(percent),
        Some(_) => {
            Err("latency-tracking-info-percentiles parameters should sit between [0.0,100.0]")
        }
    }
}
