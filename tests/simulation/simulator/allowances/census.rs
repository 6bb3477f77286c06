//! Adds up the allowances of many tests. Tests may run in different processes, so each run appends
//! a line to the file that `HEADCOUNT_SIMULATION_CENSUS` names.

use super::{Allowance, Series, Usage};
use std::collections::BTreeMap;
use std::error::Error;
use std::fs::File;
use std::io::Write;

pub const VARIABLE: &str = "HEADCOUNT_SIMULATION_CENSUS";
/// The name under which fixed schedules are recorded. They have no rate.
pub const FIXED: &str = "fixed";

/// Records a run that has passed, if a census is being taken.
pub fn record(test: &str, seed: u64, usage: &Usage) {
    let Some(path) = std::env::var_os(VARIABLE) else { return };
    let file = File::options().create(true).append(true).open(&path);
    // A single write keeps the lines of concurrent tests apart.
    let written = file.and_then(|mut file| file.write_all(line(test, seed, usage).as_bytes()));
    written.unwrap_or_else(|error| panic!("cannot write to {}: {error}", path.display()));
}

/// The line for a run, such as `counts 7 true 52 LostWrites=2 Open=9`.
pub fn line(test: &str, seed: u64, Usage { has_faults, events, uses }: &Usage) -> String {
    let uses = uses.iter().map(|(allowance, uses)| format!(" {allowance:?}={uses}"));
    let test = test.replace(' ', "_");
    format!("{test} {seed} {has_faults} {events}{}\n", uses.collect::<String>())
}

fn parse_line(line: &str) -> Result<(&str, Usage), Box<dyn Error>> {
    let words: Vec<&str> = line.split(' ').collect();
    let [test, _seed, has_faults, events, counts @ ..] = &words[..] else {
        return Err("it is too short".into());
    };
    let mut uses = BTreeMap::new();
    for count in counts {
        let (name, count) = count.split_once('=').ok_or("a count is missing")?;
        uses.insert(name.parse()?, count.parse()?);
    }
    Ok((test, Usage { has_faults: has_faults.parse()?, events: events.parse()?, uses }))
}

/// The recorded runs of each test.
pub struct Census<'t>(BTreeMap<&'t str, Series>);

impl<'t> Census<'t> {
    pub fn parse(lines: &'t str) -> Result<Census<'t>, String> {
        let mut tests = BTreeMap::<&str, Series>::new();
        for line in lines.lines() {
            let (test, usage) = parse_line(line).map_err(|why| format!("line {line:?}: {why}"))?;
            tests.entry(test).or_default().runs.push(usage);
        }
        Ok(Census(tests))
    }

    /// Checks that each allowance was needed.
    pub fn check(&self) -> Result<(), String> {
        let unused = Allowance::ALL.iter().filter(|it| self.users(**it).next().is_none());
        match &unused.collect::<Vec<_>>()[..] {
            [] => Ok(()),
            unused => Err(format!(
                "no run has needed {unused:?}: remove each, or keep a schedule that needs it"
            )),
        }
    }

    /// For each allowance, the runs that needed it, and its highest counts beside their budgets.
    pub fn table(&self) -> String {
        let runs: usize = self.0.values().map(|series| series.runs.len()).sum();
        let head = "allowance           cause        runs  no faults     faults  per mille  in";
        let rows: Vec<String> = Allowance::ALL.iter().map(|it| self.row(*it)).collect();
        format!("{runs} runs; highest/budget\n{head}\n{}", rows.join("\n"))
    }

    fn row(&self, allowance: Allowance) -> String {
        let (row, runs) = (allowance.row(), self.users(allowance).count());
        let most = |has_faults: bool, budget: usize| {
            let users = self.users(allowance).filter(|run| run.has_faults == has_faults);
            format!("{}/{budget}", users.map(|run| run.uses[&allowance]).max().unwrap_or(0))
        };
        let random = self.0.iter().filter(|(test, _)| **test != FIXED);
        let rates = random.map(|(test, series)| (series.rate(allowance), *test));
        let highest = rates.filter(|(rate, _)| *rate > 0.0).max_by(|a, b| a.0.total_cmp(&b.0));
        let (rate, test) = highest.unwrap_or((0.0, "-"));
        let (name, cause) = (format!("{allowance:?}"), format!("{:?}", row.cause));
        let rate = format!("{:.0}/{}", rate * 1_000.0, row.budget.permille);
        format!(
            "{name:<20}{cause:<10}{runs:>7}{:>11}{:>11}{rate:>11}  {test}",
            most(false, row.budget.without_faults),
            most(true, row.budget.with_faults),
        )
    }

    /// The runs that have needed an allowance.
    fn users(&self, allowance: Allowance) -> impl Iterator<Item = &Usage> {
        let runs = self.0.values().flat_map(|series| &series.runs);
        runs.filter(move |run| run.uses.contains_key(&allowance))
    }
}
