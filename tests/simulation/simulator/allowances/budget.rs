//! Holds single runs, and the series of runs that a test makes, to the budgets of the table.

use super::{Allowance, census};
use std::collections::BTreeMap;

/// The highest probability that chance alone takes a series beyond a budget.
const FALSE_ALARMS: f64 = 1e-6;

/// How often one run has needed each allowance.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Usage {
    pub has_faults: bool,
    /// Number of events in the history of the run.
    pub events: usize,
    pub uses: BTreeMap<Allowance, usize>,
}

impl Usage {
    /// Checks the budgets for one run. `HEADCOUNT_SIMULATION_WITHOUT` in the environment names an
    /// allowance whose budget is zero instead.
    pub fn check(&self) -> Result<(), String> {
        let without = std::env::var("HEADCOUNT_SIMULATION_WITHOUT").ok();
        let without = without.map(|name| name.parse::<Allowance>()).transpose()?;
        for (allowance, uses) in &self.uses {
            let budget = allowance.row().budget;
            let (most, run) = match self.has_faults {
                _ if without == Some(*allowance) => (0, "this run"),
                true => (budget.with_faults, "a run with faults"),
                false => (budget.without_faults, "a run without faults"),
            };
            if *uses > most {
                return Err(format!(
                    "{uses} uses exceed the budget of {most} for {run}: {allowance}"
                ));
            }
        }
        Ok(())
    }

    /// What the run adds to the rate of an allowance, from 0 to 1.
    fn share(&self, allowance: Allowance) -> f64 {
        match self.uses.get(&allowance) {
            Some(open) if allowance == Allowance::Open => *open as f64 / self.events as f64,
            Some(_) => 1.0,
            None => 0.0,
        }
    }
}

/// The runs that a test has made with random seeds.
#[derive(Default)]
pub struct Series {
    pub runs: Vec<Usage>,
}

impl Series {
    /// Adds a run that has passed, and records it for the census.
    pub fn record(&mut self, test: &str, seed: u64, usage: Usage) {
        census::record(test, seed, &usage);
        self.runs.push(usage);
    }

    /// The share of the runs that have needed an allowance.
    pub fn rate(&self, allowance: Allowance) -> f64 {
        let sum: f64 = self.runs.iter().map(|run| run.share(allowance)).sum();
        sum / self.runs.len().max(1) as f64
    }

    /// Checks that no rate is further above its budget than chance explains.
    pub fn check(&self) -> Result<(), String> {
        for allowance in Allowance::ALL {
            let (rate, runs) = (self.rate(*allowance), self.runs.len());
            let permille = allowance.row().budget.permille;
            if chance_of(rate, runs, permille as f64 / 1_000.0) < FALSE_ALARMS {
                return Err(format!(
                    "{:.0} per mille in {runs} runs exceed the budget of {permille}: {allowance}",
                    rate * 1_000.0
                ));
            }
        }
        Ok(())
    }
}

/// The Chernoff-Hoeffding bound on the probability that the mean of `runs` independent values from
/// 0 to 1 reaches `rate`, if their expected value is `expected`.
fn chance_of(rate: f64, runs: usize, expected: f64) -> f64 {
    if rate <= expected {
        return 1.0;
    }
    let factor = |seen: f64, expected: f64| (expected / seen).powf(seen);
    (factor(rate, expected) * factor(1.0 - rate, 1.0 - expected)).powf(runs as f64)
}
