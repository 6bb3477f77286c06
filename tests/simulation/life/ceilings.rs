//! Compares what was measured with the table in `ceilings.txt`.

use super::clock::Clock;
use headcount_testkit::life::{Measure, PhaseReport, Statistic, Workload, Wrong};
use std::fs;

const PATH: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/life/ceilings.txt");
const GROWS: char = '+';

/// The columns of costs, each with its title and its unit.
const COSTS: [(&str, Measure, u64); 6] = [
    ("peers,B", Measure::PeerBytes, 1),
    ("disk,B", Measure::DiskBytes, 1),
    ("memory,kB", Measure::AllocatedBytes, 1_000),
    ("peak,kB", Measure::PeakBytes, 1_000),
    ("wait,ms", Measure::WaitMs, 1),
    ("lag,ms", Measure::LagMs, 1),
];

/// What was measured in one phase.
#[derive(Debug, PartialEq, Eq)]
pub struct Row {
    /// The clock and the workload, which make a paragraph of the table.
    run: String,
    phase: &'static str,
    cells: Vec<Statistic>,
}

impl Row {
    pub fn of(clock: Clock, workload: &Workload, report: &PhaseReport) -> Row {
        let costs = COSTS.iter().map(|(_, measure, unit)| {
            let Statistic { value, grows } = report.statistic(*measure);
            Statistic { value: value / unit, grows: grows && *measure != Measure::PeakBytes }
        });
        let counts = Wrong::ALL.map(|wrong| report.wrong.get(&wrong).copied().unwrap_or(0));
        let cells = costs.chain(counts.map(|value| Statistic { value, grows: false })).collect();
        Row { run: format!("{:<9}{}", clock.name, workload.name), phase: report.phase, cells }
    }

    fn label(&self) -> String {
        format!("{:<25}{:<10}", self.run, self.phase)
    }

    /// Reads the ceilings of this row; there are none if the table lacks it.
    fn ceilings(&self, table: &str) -> Vec<Statistic> {
        let line = table.lines().find_map(|line| line.strip_prefix(&self.label()));
        line.unwrap_or_default().split_whitespace().map(parse).collect()
    }
}

/// Fails if a ceiling does not fit. With `UPDATE_EXPECT`, it replaces those ceilings instead.
pub fn check(rows: &[Row]) {
    let table = fs::read_to_string(PATH).expect("the table of ceilings");
    let comments = table.lines().take_while(|line| line.starts_with('#'));
    let (mut lines, mut complaints): (Vec<_>, _) = (comments.map(str::to_owned).collect(), vec![]);
    for paragraph in rows.chunk_by(|a, b| a.run == b.run) {
        let head = titles().map(|title| format!("{title:>9} ")).collect::<Vec<_>>().concat();
        lines.push(format!("\n{:35}{}", "", head.trim_end()));
        for row in paragraph {
            let (ceilings, mut line) = (row.ceilings(&table), row.label());
            for (column, (title, measured)) in titles().zip(&row.cells).enumerate() {
                let mut ceiling = ceilings.get(column).copied().unwrap_or(parse("0"));
                if let Some(complaint) = complaint(*measured, ceiling) {
                    let (label, now, before) = (row.label(), show(*measured), show(ceiling));
                    complaints.push(format!("{label}{title:>10}{now} {complaint}{before}"));
                    ceiling = Statistic { value: (measured.value * 11).div_ceil(10), ..*measured };
                }
                line += &show(ceiling);
            }
            lines.push(line.trim_end().to_owned());
        }
    }
    if std::env::var_os("UPDATE_EXPECT").is_some() {
        return fs::write(PATH, lines.join("\n") + "\n").expect("the table can be written");
    }
    assert!(
        complaints.is_empty(),
        "{}\n\nIf that is intended: UPDATE_EXPECT=1 cargo simulate life::",
        complaints.join("\n")
    );
}

fn titles() -> impl Iterator<Item = &'static str> {
    COSTS.into_iter().map(|(title, ..)| title).chain(Wrong::ALL.map(Wrong::name))
}

const ABOVE: &str = "is ABOVE its ceiling of";
const BELOW: &str = "is far better: lower its ceiling of";

fn complaint(measured: Statistic, ceiling: Statistic) -> Option<&'static str> {
    if measured.value > ceiling.value || (measured.grows && !ceiling.grows) {
        return Some(ABOVE);
    }
    let is_far = ceiling.value > (measured.value * 3).div_ceil(2);
    (is_far || ceiling.grows != measured.grows).then_some(BELOW)
}

fn parse(cell: &str) -> Statistic {
    let value = cell.trim_end_matches(GROWS).parse().expect("a ceiling is a number");
    Statistic { value, grows: cell.ends_with(GROWS) }
}

fn show(cell: Statistic) -> String {
    format!("{:>9}{}", cell.value, if cell.grows { GROWS } else { ' ' })
}

#[test]
fn a_ceiling_may_be_neither_exceeded_nor_far_too_high() {
    for (measured, ceiling, expected) in [
        ("100", "100", None),
        ("100+", "150+", None),
        ("101", "100", Some(ABOVE)),
        ("100+", "110", Some(ABOVE)),
        ("100", "151", Some(BELOW)),
        ("100", "110+", Some(BELOW)),
        ("0", "1", Some(BELOW)),
    ] {
        assert_eq!(complaint(parse(measured), parse(ceiling)), expected, "{measured}, {ceiling}");
    }
}
