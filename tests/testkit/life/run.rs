//! Takes a cluster through all phases under one workload.

use super::absences::{Absence, PERIOD_S};
use super::balancer::Balancer;
use super::cluster::{Cluster, Usage};
use super::lag::Probe;
use super::phases::{BROKEN_LINK, PHASES, Phase, Step, WARM_UP};
use super::report::{PhaseReport, Sample};
use super::workloads::{Application, Workload};
use std::io;
use std::mem::take;

/// The time without requests after which all nodes have to show the right results.
const SETTLE_MS: u64 = 1_000;
/// Requests that are later than this are left out, so that no burst follows a stall.
const LATE_MS: u64 = 100;
/// Time between the requests of a burst.
const BURST_GAP_MS: u64 = 3;
/// Even a shortened phase goes on for this long after its last step.
const AFTER_STEPS_S: u64 = 4;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Size {
    /// The numbers of users, sessions and keys are proportional to this rate.
    pub requests_per_s: usize,
    /// So many requests follow each other closely. It has to divide the rate.
    pub burst: usize,
    /// Number of members in each heartbeat to the large set.
    pub members_per_request: usize,
    /// Duration of the phases, where 100 is the usual one.
    pub duration_percent: u64,
}

/// Runs the workload on an empty cluster, and returns a report for each phase.
///
/// # Errors
/// Fails if the cluster does, or if it takes no commands for minutes.
pub fn run(
    cluster: &mut dyn Cluster,
    workload: &Workload,
    size: Size,
) -> io::Result<Vec<PhaseReport>> {
    Life::new(cluster, workload, size)?.live(PHASES.iter())
}

/// Runs the phases of [`run`], and then those in which one link is broken.
///
/// # Errors
/// Fails like [`run`].
pub fn run_with_broken_link(
    cluster: &mut dyn Cluster,
    workload: &Workload,
    size: Size,
) -> io::Result<Vec<PhaseReport>> {
    Life::new(cluster, workload, size)?.live(PHASES.iter().chain(&BROKEN_LINK))
}

/// Runs the workload on an empty cluster, of which a node is away for `duration_s`. Returns reports
/// of the time before, of the two halves of the absence, and of the return.
///
/// # Errors
/// Fails like [`run`].
pub fn run_absence(
    cluster: &mut dyn Cluster,
    workload: &Workload,
    size: Size,
    absence: &Absence,
    duration_s: u64,
) -> io::Result<[PhaseReport; 4]> {
    let mut life = Life::new(cluster, workload, size)?;
    life.balancer.keyless = absence.is_in_other_group.then_some(2);
    let half = |name, steps| Phase { name, duration_s: duration_s / 2, steps };
    life.run_phase(&Phase { duration_s: 40, ..WARM_UP }, &[])?;
    Ok([
        life.report(&PHASES[0], &[])?,
        life.report(&half("first half", absence.begin), absence.repeated)?,
        life.report(&half("second half", &[]), absence.repeated)?,
        life.report(&Phase { name: "return", duration_s: 30, steps: absence.end }, &[])?,
    ])
}

struct Life<'c> {
    balancer: Balancer<'c>,
    application: Box<dyn Application>,
    size: Size,
    probe: Option<Probe>,
    empty: Usage,
}

impl<'c> Life<'c> {
    fn new(cluster: &'c mut dyn Cluster, workload: &Workload, size: Size) -> io::Result<Life<'c>> {
        let (empty, application) = (cluster.usage()?, (workload.start)(size));
        Ok(Life { balancer: Balancer::new(cluster), application, size, probe: None, empty })
    }

    /// Runs the warm-up and then these phases.
    fn live<'p>(mut self, phases: impl Iterator<Item = &'p Phase>) -> io::Result<Vec<PhaseReport>> {
        self.run_phase(&WARM_UP, &[])?;
        phases.map(|phase| self.report(phase, &[])).collect()
    }

    /// Runs a phase, and checks the data at its end.
    fn report(&mut self, phase: &Phase, repeated: &[(u64, Step)]) -> io::Result<PhaseReport> {
        let samples = self.run_phase(phase, repeated)?;
        if !self.balancer.is_split() {
            self.balancer.cluster.wait_until(self.balancer.now_ms() + SETTLE_MS)?;
            self.application.audit(&mut self.balancer)?;
        }
        let wrong = take(&mut self.balancer.wrong);
        Ok(PhaseReport { phase: phase.name, wrong, samples, empty: self.empty })
    }

    /// Returns a sample for each second of the phase.
    fn run_phase(&mut self, phase: &Phase, repeated: &[(u64, Step)]) -> io::Result<Vec<Sample>> {
        let shortest_s = phase.steps.last().map_or(0, |(at_s, _)| *at_s) + AFTER_STEPS_S;
        let duration_s = (phase.duration_s * self.size.duration_percent / 100).max(shortest_s);
        let mut before = self.balancer.cluster.usage()?;
        // The lag of one phase must not count for the next.
        self.probe = None;
        let mut samples = Vec::new();
        for second in 0..duration_s {
            let is_whole_period = second / PERIOD_S < duration_s / PERIOD_S;
            let again =
                repeated.iter().filter(|(at_s, _)| is_whole_period && *at_s == second % PERIOD_S);
            for (_, step) in phase.steps.iter().filter(|(at_s, _)| *at_s == second).chain(again) {
                self.balancer.take_step(*step)?;
            }
            let mut sample = Sample { before, ..Sample::default() };
            self.run_second(&mut sample)?;
            // Reading the usage takes commands too, so a stall may be noticed only here.
            let asked_ms = self.balancer.now_ms();
            sample.after = self.balancer.cluster.usage()?;
            self.balancer.note_wait(asked_ms);
            sample.wait_ms = take(&mut self.balancer.longest_wait_ms);
            before = sample.after;
            samples.push(sample);
        }
        Ok(samples)
    }

    fn run_second(&mut self, sample: &mut Sample) -> io::Result<()> {
        let (start_ms, rate) = (self.balancer.now_ms(), self.size.requests_per_s as u64);
        if self.probe.is_none() {
            self.probe = Some(Probe::write(&mut self.balancer)?);
        }
        let (burst, mut due_ms) = (self.size.burst as u64, start_ms);
        // Each burst comes at a random time within its share of the second.
        let spare_ms = 1_000 * burst / rate - (burst - 1) * BURST_GAP_MS;
        for request in 0..rate {
            due_ms = match request % burst {
                0 => start_ms + 1_000 * request / rate + self.balancer.random.below(spare_ms),
                _ => due_ms + BURST_GAP_MS,
            };
            self.wait_until(due_ms, sample)?;
            if self.balancer.now_ms() <= due_ms + LATE_MS {
                self.balancer.take_connection();
                self.application.request(&mut self.balancer)?;
                sample.requests += 1;
            }
        }
        self.wait_until(start_ms + 1_000, sample)
    }

    /// Waits, and polls the probe meanwhile.
    fn wait_until(&mut self, at_ms: u64, sample: &mut Sample) -> io::Result<()> {
        while let Some(probe) = &mut self.probe {
            if probe.due_ms > at_ms {
                sample.lag_ms = probe.age_ms(&self.balancer);
                break;
            }
            self.balancer.cluster.wait_until(probe.due_ms)?;
            if probe.poll(&mut self.balancer)? {
                sample.lag_ms = probe.age_ms(&self.balancer);
                self.probe = None;
            }
        }
        self.balancer.cluster.wait_until(at_ms)
    }
}
