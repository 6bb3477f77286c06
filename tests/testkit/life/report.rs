//! What a phase has cost, whether that still grows, and which results were wrong.

use super::cluster::Usage;
use std::collections::BTreeMap;

/// A kind of result that one Redis server would not give.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Wrong {
    /// A counter lacks increments, or has some of an earlier window.
    Sum,
    /// A key or member has no expiry, or has outlived it.
    Endless,
    /// A session is valid after its logout.
    Back,
    /// A session or member is gone although it was renewed in time.
    Lost,
    /// A command got an error other than LOADING.
    Refused,
}

impl Wrong {
    pub const ALL: [Wrong; 5] =
        [Wrong::Sum, Wrong::Endless, Wrong::Back, Wrong::Lost, Wrong::Refused];

    pub fn name(self) -> &'static str {
        match self {
            Wrong::Sum => "sums",
            Wrong::Endless => "endless",
            Wrong::Back => "back",
            Wrong::Lost => "lost",
            Wrong::Refused => "refused",
        }
    }
}

/// What is measured. CPU time and the bytes to peers and disks are averages per request. Allocated
/// and resident memory are those at the end of a phase, and the others are its maximum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Measure {
    CpuNs,
    PeerBytes,
    DiskBytes,
    AllocatedBytes,
    ResidentBytes,
    PeakBytes,
    WaitMs,
    LagMs,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Statistic {
    pub value: u64,
    /// Whether the value still grows at the end of the phase.
    pub grows: bool,
}

/// One second of a phase.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Sample {
    pub before: Usage,
    pub after: Usage,
    pub requests: u64,
    pub wait_ms: u64,
    pub lag_ms: u64,
}

pub struct PhaseReport {
    pub phase: &'static str,
    /// How often each kind of wrong result was seen, if at all.
    pub wrong: BTreeMap<Wrong, u64>,
    pub(super) samples: Vec<Sample>,
    /// The usage of the cluster before its first key.
    pub(super) empty: Usage,
}

impl PhaseReport {
    pub fn statistic(&self, measure: Measure) -> Statistic {
        Statistic { value: value(measure, &self.samples), grows: self.grows(measure) }
    }

    /// Returns the rate that was reached. Stalls and an overloaded machine lower it.
    pub fn requests_per_s(&self) -> u64 {
        self.samples.iter().map(|sample| sample.requests).sum::<u64>() / self.samples.len() as u64
    }

    /// Whether the median of the seconds rises by more than noise from the second quarter of the
    /// phase to the third, and again to the fourth. So neither a burst nor a single step is growth.
    fn grows(&self, measure: Measure) -> bool {
        let quarters = self.samples.rchunks(self.samples.len() / 4).take(3);
        let median = |quarter: &[Sample]| {
            let mut values: Vec<u64> = quarter.chunks(1).map(|it| value(measure, it)).collect();
            values.sort_unstable();
            values[values.len() / 2]
        };
        let latest_first: Vec<u64> = quarters.map(median).collect();
        latest_first.windows(2).all(|pair| pair[0] > pair[1] + self.noise(measure, pair[1]))
    }

    fn noise(&self, measure: Measure, value: u64) -> u64 {
        match measure {
            Measure::CpuNs => value / 6,
            Measure::PeerBytes | Measure::DiskBytes => value / 20,
            Measure::AllocatedBytes => value.saturating_sub(self.empty.allocated_bytes) / 40,
            Measure::ResidentBytes | Measure::PeakBytes => value / 50,
            Measure::WaitMs | Measure::LagMs => 20 + value / 10,
        }
    }
}

fn value(measure: Measure, samples: &[Sample]) -> u64 {
    let (before, after) = (samples[0].before, samples[samples.len() - 1].after);
    let requests = samples.iter().map(|sample| sample.requests).sum::<u64>().max(1);
    let most = |of: fn(&Sample) -> u64| samples.iter().map(of).max().unwrap_or(0);
    match measure {
        Measure::CpuNs => (after.cpu_ns - before.cpu_ns) / requests,
        Measure::PeerBytes => (after.peer_bytes - before.peer_bytes) / requests,
        Measure::DiskBytes => (after.disk_bytes - before.disk_bytes) / requests,
        Measure::AllocatedBytes => after.allocated_bytes,
        Measure::ResidentBytes => after.resident_bytes,
        Measure::PeakBytes => most(|sample| sample.after.peak_bytes),
        Measure::WaitMs => most(|sample| sample.wait_ms),
        Measure::LagMs => most(|sample| sample.lag_ms),
    }
}
