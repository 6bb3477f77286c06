//! Formats the results.

use super::Outcome;
use crate::tools::table;
use headcount_testkit::life::{Measure, PhaseReport, Size, Statistic};

/// The title of a column or a group of rows, and what it shows; `None` stands for wrong results.
#[derive(Clone, Copy)]
struct Topic(&'static str, Option<Measure>);

const OVERVIEW: [Topic; 3] = [
    Topic("bytes to peers per request", Some(Measure::PeerBytes)),
    Topic("allocated MB of a node", Some(Measure::AllocatedBytes)),
    Topic("wrong results", None),
];

const REGIONS: [Topic; 3] = [
    Topic("bytes between regions per request", Some(Measure::PeerBytes)),
    Topic("longest lag, ms", Some(Measure::LagMs)),
    Topic("wrong results", None),
];

const DETAILS: [Topic; 9] = [
    Topic("CPU, µs", Some(Measure::CpuNs)),
    Topic("to peers, B", Some(Measure::PeerBytes)),
    Topic("to disk, B", Some(Measure::DiskBytes)),
    Topic("allocated, MB", Some(Measure::AllocatedBytes)),
    Topic("resident, MB", Some(Measure::ResidentBytes)),
    Topic("peak, MB", Some(Measure::PeakBytes)),
    Topic("wait, ms", Some(Measure::WaitMs)),
    Topic("lag, ms", Some(Measure::LagMs)),
    Topic("wrong results", None),
];

/// Returns one table with a column for each phase of the nodes, and one for each other side.
fn by_phase(topics: &[Topic], outcomes: &[Outcome], versions: &[String], size: Size) -> String {
    let phases = outcomes[0].sides[0].iter().map(|report| report.phase);
    let head: Vec<&str> =
        [""].into_iter().chain(versions.iter().map(String::as_str)).chain(phases).collect();
    let mut rows = Vec::new();
    for &Topic(title, measure) in topics {
        rows.push([vec![format!("**{title}**")], vec![String::new(); head.len() - 1]].concat());
        for Outcome { workload, sides } in outcomes {
            let others = sides[1..].iter().map(|reports| summary(reports, measure));
            let own = sides[0].iter().map(|report| cell(report, measure));
            rows.push([(*workload).to_owned()].into_iter().chain(others).chain(own).collect());
        }
    }
    let healthy = outcomes.iter().flat_map(|outcome| &outcome.sides).map(|reports| &reports[0]);
    let reached = healthy.map(PhaseReport::requests_per_s).min().unwrap_or(0);
    let warning = match reached < size.requests_per_s as u64 * 9 / 10 {
        true => format!(
            "\n**The machine was overloaded: a healthy cluster got {reached} requests a second.**\n"
        ),
        false => String::new(),
    };
    table(&head, &rows) + &warning
}

pub fn overview(outcomes: &[Outcome], versions: &[String], size: Size) -> String {
    format!(
        "## The life of a cluster\n\nThree nodes of Headcount go through the phases from left to right, with {} requests a second \
         and expiry times of seconds. So does a primary with two replicas, whose column has the healthy value and, in brackets, \
         the highest. In *return* the node that was down comes back, and in *replaced* an empty node takes the place of another. \
         The limiters have windows of a second, in one *reused* key or in a *new* one each.\n\n\
         **↑ marks what still grows at the end of a phase.** A key is *endless* if it does not expire, a session *back* \
         if it is valid after its logout, and a session or member *lost* if it is gone too early. \
         The workloads provoke these races, and the phases differ in length, so the counts are no rates.\n\n{}",
        size.requests_per_s,
        by_phase(&OVERVIEW, outcomes, versions, size)
    )
}

pub fn overview_of_regions(outcomes: &[Outcome], versions: &[String], size: Size) -> String {
    format!(
        "## The life of a cluster\n\n\
         One node in each region goes through the phases of `life`, with {} requests a second. \
         Then the link\nbetween eu and ap turns silent, while us reaches both. The columns of the other servers have the healthy \
         value and, in brackets, the\nhighest, or the sum of all wrong results. ↑ marks what still grows at the end of a phase.\n\n{}",
        size.requests_per_s,
        by_phase(&REGIONS, outcomes, versions, size)
    )
}

/// Returns a table for each workload, with all that was measured.
pub fn details(outcomes: &[Outcome], versions: &[String]) -> String {
    let head: Vec<&str> = ["phase"].into_iter().chain(DETAILS.map(|topic| topic.0)).collect();
    let mut text = format!("Each cell has Headcount / {}.\n", versions.join(" / "));
    for Outcome { workload, sides } in outcomes {
        let row = |phase: usize| {
            let cells = DETAILS.map(|Topic(_, measure)| {
                let cells = sides.iter().map(|reports| cell(&reports[phase], measure));
                cells.collect::<Vec<_>>().join(" / ")
            });
            [sides[0][phase].phase.to_owned()].into_iter().chain(cells).collect()
        };
        let rows: Vec<Vec<String>> = (0..sides[0].len()).map(row).collect();
        text += &format!("\n## {workload}\n\n{}", table(&head, &rows));
    }
    text
}

pub fn cell(report: &PhaseReport, measure: Option<Measure>) -> String {
    let Some(measure) = measure else {
        let counts = report.wrong.iter().map(|(wrong, count)| format!("{count} {}", wrong.name()));
        let counts = counts.collect::<Vec<_>>().join(", ");
        return if counts.is_empty() { "0".to_owned() } else { format!("**{counts}**") };
    };
    match report.statistic(measure) {
        Statistic { value, grows: true } => format!("**{}↑**", number(value, measure)),
        Statistic { value, grows: false } => number(value, measure),
    }
}

/// Returns the healthy value and the highest of all phases, or the sum of their wrong results.
fn summary(reports: &[PhaseReport], measure: Option<Measure>) -> String {
    let Some(measure) = measure else {
        return reports.iter().flat_map(|report| report.wrong.values()).sum::<u64>().to_string();
    };
    let highest = reports.iter().map(|report| report.statistic(measure).value).max();
    format!("{} ({})", cell(&reports[0], Some(measure)), number(highest.unwrap_or(0), measure))
}

fn number(value: u64, measure: Measure) -> String {
    match measure {
        Measure::CpuNs => (value / 1_000).to_string(),
        Measure::AllocatedBytes | Measure::ResidentBytes | Measure::PeakBytes => {
            format!("{:.1}", value as f64 / 1e6)
        }
        _ => value.to_string(),
    }
}
