//! What a cluster is made of, and what its operator has turned on. Each seed draws its own.

use crate::simulator::plan::{Hardware, Setting};
use headcount_testkit::random::Random;

/// The keys of the primary begin with this hash tag.
pub const PRIMARY_PREFIX: &str = "{p}";
/// The keys with events, and the counter with a history.
pub const EVENTS_PREFIX: &str = "room:";
pub const HISTORY_PREFIX: &str = "total";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Primary {
    None,
    WithoutQuorum,
    WithQuorum,
}

#[derive(Clone, Copy, Debug)]
pub struct Features {
    pub folds: bool,
    pub primary: Primary,
    /// Whether there is a second group of three nodes, with which the first trades keys.
    pub has_groups: bool,
    /// The time from one of three regions to another; 0 without regions.
    pub far_ms: u64,
    pub records: bool,
    /// Whether meters repeat their events, with ONCE.
    pub retries: bool,
    pub restores_backups: bool,
    /// `cluster-garbage-budget`, unless it is the default.
    pub garbage_budget_bytes: Option<u64>,
    /// `maxmemory`; 0 without a limit.
    pub max_bytes: u64,
}

impl Features {
    /// Three nodes with the default configuration.
    pub const DEFAULT: Features = Features {
        folds: true,
        primary: Primary::None,
        has_groups: false,
        far_ms: 0,
        records: false,
        retries: false,
        restores_backups: false,
        garbage_budget_bytes: None,
        max_bytes: 0,
    };

    pub fn draw(seed: u64) -> Features {
        use Primary::{WithQuorum, WithoutQuorum};
        let mut random = Random::new(seed, 105);
        Features {
            folds: random.chance(900),
            primary: random.pick(&[Primary::None, WithoutQuorum, WithQuorum, WithQuorum]),
            has_groups: random.chance(300),
            far_ms: random.pick(&[0, 0, 0, 10, 60]),
            records: random.chance(400),
            retries: random.chance(700),
            restores_backups: random.chance(600),
            garbage_budget_bytes: random.pick(&[None, None, None, Some(0), Some(4 << 10)]),
            max_bytes: random.pick(&[0, 0, 0, 1 << 20, 8 << 20]),
        }
    }

    pub fn nodes(&self) -> usize {
        if self.has_groups { 6 } else { 3 }
    }

    fn directives(&self) -> String {
        let yes_if = |is_on| if is_on { "yes" } else { "no" };
        let mut all = vec![
            format!("cluster-fold-writers {}", yes_if(self.folds)),
            format!("maxmemory {}", self.max_bytes),
        ];
        if self.primary != Primary::None {
            let quorum = yes_if(self.primary == Primary::WithQuorum);
            all.push(format!("primary-prefix {PRIMARY_PREFIX} primary-quorum {quorum}"));
        }
        if self.records {
            all.push(format!("events-prefix {EVENTS_PREFIX} history-prefix {HISTORY_PREFIX}"));
        }
        all.extend(self.garbage_budget_bytes.map(|it| format!("cluster-garbage-budget {it}")));
        all.join(" ")
    }

    pub fn setting(&self) -> Setting {
        let (nodes, hardware) = (self.nodes(), Hardware { write_ms: 3, ..Hardware::default() });
        let labelled = if self.far_ms > 0 { nodes as u64 } else { 0 };
        Setting {
            groups: (0..nodes).map(|node| node / 3).collect(),
            regions: (0..labelled).map(|node| node % 3).collect(),
            far_ms: self.far_ms,
            ..Setting::shipped(nodes, &self.directives(), hardware)
        }
    }
}
