//! A row of the table of metrics and INFO fields.

use headcount_command::server::info::InfoValue;

/// A field of INFO, a metric, or a field and the metric that has its value.
pub struct Row {
    /// The field of INFO. It is empty if the code computes the metric.
    pub field: &'static str,
    /// The name of the metric. It is empty if only INFO has the field.
    pub metric: &'static str,
    pub(super) kind: MetricKind,
    /// Of several adjacent rows with the same metric, only the first needs a help text.
    pub help: &'static str,
    /// The names of the metric's labels.
    pub labels: &'static [&'static str],
    /// The value of the only label, if several fields share the metric.
    pub label_value: &'static str,
    is_milliseconds: bool,
}

#[derive(Clone, Copy)]
pub(super) enum MetricKind {
    Counter,
    Gauge,
    Histogram,
}

impl Row {
    /// Whether the metric takes its value from the field.
    pub(super) fn is_copied(&self) -> bool {
        !self.field.is_empty() && !self.metric.is_empty()
    }

    /// Converts the value of the field to the metric's unit; `None` if there is no number.
    pub(super) fn number(&self, value: Option<&InfoValue>) -> Option<f64> {
        let number = value?.number()?;
        Some(if self.is_milliseconds { number / 1e3 } else { number })
    }

    pub(super) const fn milliseconds(self) -> Row {
        Row { is_milliseconds: true, ..self }
    }

    pub(super) const fn histogram(self) -> Row {
        Row { kind: MetricKind::Histogram, ..self }
    }

    pub(super) const fn by(self, labels: &'static [&'static str]) -> Row {
        Row { labels, ..self }
    }

    pub(super) const fn of(self, label_value: &'static str) -> Row {
        Row { label_value, ..self }
    }
}

pub(super) const fn gauge(field: &'static str, metric: &'static str, help: &'static str) -> Row {
    let kind = MetricKind::Gauge;
    Row { field, metric, kind, help, labels: &[], label_value: "", is_milliseconds: false }
}

pub(super) const fn counter(field: &'static str, metric: &'static str, help: &'static str) -> Row {
    Row { kind: MetricKind::Counter, ..gauge(field, metric, help) }
}

/// A gauge that is no copy of a field.
pub(super) const fn computed(metric: &'static str, help: &'static str) -> Row {
    gauge("", metric, help)
}

/// A field that has no metric.
pub(super) const fn info(field: &'static str, help: &'static str) -> Row {
    gauge(field, "", help)
}
