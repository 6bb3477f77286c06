//! The text format of Prometheus.

use super::row::{MetricKind, Row};
use std::fmt::Write;

/// A response in the text format of Prometheus that is being written.
#[derive(Default)]
pub(crate) struct Exposition(String);

impl Exposition {
    /// Begins a metric. All its samples follow.
    pub(crate) fn family(&mut self, row: &Row) {
        let Row { metric, help, .. } = row;
        let kind = match row.kind {
            MetricKind::Counter => "counter",
            MetricKind::Gauge => "gauge",
            MetricKind::Histogram => "histogram",
        };
        self.push(format_args!("# HELP {metric} {help}\n# TYPE {metric} {kind}\n"));
    }

    /// Writes a sample. `label_values` are in the order of the row's labels.
    pub(crate) fn sample(&mut self, row: &Row, label_values: &[&str], value: f64) {
        self.line(row.metric, &labels(row, label_values), value);
    }

    fn line(&mut self, name: &str, labels: &[(&str, &str)], value: f64) {
        self.0.push_str(name);
        for (number, (label, text)) in labels.iter().enumerate() {
            let before = if number == 0 { '{' } else { ',' };
            let text = text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n");
            self.push(format_args!("{before}{label}=\"{text}\""));
        }
        if !labels.is_empty() {
            self.0.push('}');
        }
        self.push(format_args!(" {value}\n"));
    }

    /// Writes a histogram. Each bucket has its upper bound, and the number of all calls up to it.
    pub(crate) fn histogram(
        &mut self,
        row: &Row,
        label_values: &[&str],
        buckets: &[(f64, i64)],
        count: i64,
        sum: f64,
    ) {
        let (name, labels) = (row.metric, &labels(row, label_values)[..]);
        let bucket = format!("{name}_bucket");
        for (bound, calls) in buckets {
            let bound = bound.to_string();
            self.line(&bucket, &[labels, &[("le", &bound)]].concat(), *calls as f64);
        }
        self.line(&bucket, &[labels, &[("le", "+Inf")]].concat(), count as f64);
        self.line(&format!("{name}_sum"), labels, sum);
        self.line(&format!("{name}_count"), labels, count as f64);
    }

    pub(crate) fn finish(self) -> String {
        self.0
    }

    fn push(&mut self, text: std::fmt::Arguments<'_>) {
        // Writing to a string does not fail.
        let _ = self.0.write_fmt(text);
    }
}

fn labels<'v>(row: &Row, values: &[&'v str]) -> Vec<(&'static str, &'v str)> {
    row.labels.iter().copied().zip(values.iter().copied()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_may_have_any_text() {
        let mut text = Exposition::default();
        text.line("a", &[("b", "x\"\\\n"), ("c", "ä")], 1.5);
        text.line("d", &[], 2e18);
        assert_eq!(text.finish(), "a{b=\"x\\\"\\\\\\n\",c=\"ä\"} 1.5\nd 2000000000000000000\n");
    }
}
