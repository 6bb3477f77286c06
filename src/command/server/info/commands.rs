//! The sections of INFO on commands and errors.

use super::report::{InfoReport, InfoValue};
use crate::registry;
use headcount_base::Latencies;
use headcount_config::percentile_text;
use headcount_node::Node;

pub(crate) fn commandstats(node: &Node, report: &mut InfoReport) {
    for (entry, totals) in registry::all().iter().zip(node.stats.commands()) {
        if totals.calls + totals.rejected + totals.failed == 0 {
            continue;
        }
        let usec_per_call = totals.duration_ns as f64 / 1000.0 / totals.calls.max(1) as f64;
        let parts = vec![
            ("calls", totals.calls.into()),
            ("usec", (totals.duration_ns / 1000).into()),
            ("usec_per_call", InfoValue::Decimal { number: usec_per_call, places: 2 }),
            ("rejected_calls", totals.rejected.into()),
            ("failed_calls", totals.failed.into()),
        ];
        report.field(format!("cmdstat_{}", entry.full_name), InfoValue::Parts(parts));
    }
}

pub(crate) fn errorstats(node: &Node, report: &mut InfoReport) {
    for (code, count) in node.stats.errors().1 {
        // A script can choose the error code, which must not be able to imitate another field.
        // Redis replaces these characters too.
        let code = code.replace(['#', ':'], "_");
        report.field(format!("errorstat_{code}"), format!("count={count}"));
    }
}

pub(crate) fn latencystats(node: &Node, report: &mut InfoReport) {
    let percentiles = &node.config().latency.percentiles;
    for (entry, totals) in registry::all().iter().zip(node.stats.commands()) {
        if totals.latencies.count() > 0 {
            let name = format!("latency_percentiles_usec_{}", entry.full_name);
            report.field(name, percentiles_text(&totals.latencies, percentiles));
        }
    }
}

/// Formats percentiles as Redis does: `p50=1.003,p99=2.007`.
pub(crate) fn percentiles_text(latencies: &Latencies, percentiles: &[f64]) -> String {
    let shown = percentiles.iter().map(|percent| {
        format!("p{}={:.3}", percentile_text(*percent), latencies.percentile_us(*percent))
    });
    shown.collect::<Vec<_>>().join(",")
}
