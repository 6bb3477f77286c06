//! The kind of a round, drawn from its seed.

use std::fmt;

use super::random::Random;

/// Independent streams of random numbers that are derived from one seed.
pub enum Stream {
    Profile,
    Schedule,
    Transactions,
    /// The stream of the first client. Each client has its own.
    Clients,
}

/// What a round puts at risk. Successive seeds take the themes in turn.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Theme {
    /// Nodes stop, crash and start.
    Restarts,
    /// Disks refuse writes, and nodes crash before their disks accept writes again.
    Disks,
    /// The clocks of single nodes jump.
    Clocks,
    /// Voters for linearizable keys lose their disks, are removed and added.
    Voters,
    /// A primary with `primary-quorum` and its followers are cut off, stop and crash.
    Primary,
}

const THEMES: [Theme; 5] =
    [Theme::Restarts, Theme::Disks, Theme::Clocks, Theme::Voters, Theme::Primary];

/// What nodes keep on disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Durability {
    Nothing,
    Snapshots,
    LogEverySecond,
    LogAlways,
}

impl Durability {
    fn flags(self) -> &'static [&'static str] {
        match self {
            Durability::Nothing => &["--appendonly", "no", "--save", ""],
            Durability::Snapshots => &["--appendonly", "no"],
            Durability::LogEverySecond => &["--appendonly", "yes"],
            Durability::LogAlways => &["--appendonly", "yes", "--appendfsync", "always"],
        }
    }
}

pub struct Profile {
    pub seed: u64,
    pub theme: Theme,
    pub nodes: usize,
    pub durability: Durability,
}

impl Profile {
    pub fn of(seed: u64) -> Profile {
        let mut random = Random::new(seed, Stream::Profile as u64);
        let theme = THEMES[(seed % THEMES.len() as u64) as usize];
        let nodes = if random.chance(250) { 5 } else { 3 };
        let durability = match theme {
            Theme::Restarts => random.pick(&[
                Durability::Nothing,
                Durability::Snapshots,
                Durability::Snapshots,
                Durability::LogEverySecond,
                Durability::LogEverySecond,
            ]),
            Theme::Disks => Durability::LogAlways,
            Theme::Clocks | Theme::Voters | Theme::Primary => {
                random.pick(&[Durability::LogEverySecond, Durability::LogAlways])
            }
        };
        Profile { seed, theme, nodes, durability }
    }

    pub fn random(&self, stream: Stream, number: usize) -> Random {
        Random::new(self.seed, stream as u64 + number as u64)
    }

    /// Whether some keys are linearizable.
    pub fn is_linearizable(&self) -> bool {
        matches!(self.theme, Theme::Clocks | Theme::Voters)
    }

    /// Whether a crash may take acknowledged writes that no other node has.
    pub fn crashes_lose(&self) -> bool {
        self.durability != Durability::LogAlways
    }

    /// Whether all clocks stay correct.
    pub fn has_right_clocks(&self) -> bool {
        self.theme != Theme::Clocks
    }

    /// Returns the flags of every node, for nodes whose cluster ports are at `addresses`.
    pub fn flags(&self, addresses: &[String]) -> Vec<String> {
        // After this time, nodes that start without a link answer clients.
        let mut flags = vec!["--cluster-node-timeout", "1000"];
        flags.extend(headcount_testkit::ALL_LOCAL);
        flags.extend(self.durability.flags());
        let voters = addresses.join(" ");
        if self.is_linearizable() {
            flags.extend(["--linearizable-prefix", "exact:", "--linearizable-voters", &voters]);
            flags.extend(["--linearizable-timeout", "1500"]);
        }
        if self.theme == Theme::Primary {
            flags.extend(["--primary-prefix", "one:", "--primary-quorum", "yes"]);
        }
        flags.into_iter().map(str::to_owned).collect()
    }
}

impl fmt::Display for Profile {
    fn fmt(&self, out: &mut fmt::Formatter) -> fmt::Result {
        write!(out, "{:?}, {} nodes that keep {:?}", self.theme, self.nodes, self.durability)
    }
}
