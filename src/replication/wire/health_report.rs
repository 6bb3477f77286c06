//! Health reports, which nodes send each other so that any one can show the statistics and the
//! worst problem of all.

use super::packet_body::{Fields, PacketBody, append};
use super::shared_settings::SharedSettings;
use headcount_base::{NodeId, UnixMs};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;

/// The load and the worst problem of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HealthReport {
    pub commands_per_second: u64,
    pub memory_bytes: u64,
    /// The limit `maxmemory`, or 0.
    pub memory_max_bytes: u64,
    pub clients: u64,
    /// The worst problem that the other nodes cannot see themselves, if there is one.
    pub problem: Option<WorstProblem>,
    /// Further statistics, which follow the other fields in a packet.
    #[serde(skip)]
    pub details: Option<NodeStatistics>,
    /// The settings that nodes compare, which follow the details.
    #[serde(skip)]
    pub settings: Option<SharedSettings>,
    /// Whether the node writes the events of its group. This follows the settings.
    #[serde(skip)]
    pub is_recorder: bool,
    /// The age of the oldest write that the node may lack. This follows `is_recorder`.
    #[serde(skip)]
    pub data_age_ms: Option<u64>,
    /// How far the node has come, if it is loading. This follows the age.
    #[serde(skip)]
    pub catch_up: Option<CatchUp>,
    /// The node's connections to each other region. They follow `catch_up`. The packet ends before
    /// them if there are neither regions nor relays.
    #[serde(skip)]
    pub regions: BTreeMap<String, RegionStatistics>,
    /// For each peer that the node reaches only through a tunnel, the member that relays it.
    #[serde(skip)]
    pub relays: BTreeMap<NodeId, NodeId>,
}

/// The statistics of a node's connections to the nodes of another region.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RegionStatistics {
    /// The shortest round trip; `None` until one was measured.
    pub round_trip_ms: Option<u64>,
    /// The age of the oldest write that a node there has not confirmed.
    pub lag_ms: u64,
    /// What is sent there.
    pub bytes_per_second: u64,
}

impl RegionStatistics {
    /// The statistics of both sets of connections together.
    #[must_use]
    pub fn combined(self, other: RegionStatistics) -> RegionStatistics {
        RegionStatistics {
            round_trip_ms: self.round_trip_ms.into_iter().chain(other.round_trip_ms).min(),
            lag_ms: self.lag_ms.max(other.lag_ms),
            bytes_per_second: self.bytes_per_second.saturating_add(other.bytes_per_second),
        }
    }
}

/// How far a node has come that catches up before it serves clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CatchUp {
    /// The part of the work that is done, as far as the work is known.
    pub percent: u8,
    /// The estimated time for the rest; `None` until the speed is known.
    pub left_s: Option<u64>,
}

impl fmt::Display for CatchUp {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}% done", self.percent)?;
        match self.left_s {
            None => Ok(()),
            Some(left_s @ ..120) => write!(out, ", about {left_s} s left"),
            Some(left_s) => write!(out, ", about {} min left", left_s.div_ceil(60)),
        }
    }
}

/// The statistics in a node's health report. New fields belong at the end of the packet.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeStatistics {
    pub version: String,
    pub keys: KeyCounts,
    /// Number of keys that were pulled in anti-entropy rounds. It rises while a move advances.
    pub keys_pulled: u64,
    /// When the last scheduled backup was complete, in Unix seconds; 0 if there is none.
    pub last_backup_s: u64,
    /// For each peer that lags, the age of the oldest write that it has not confirmed.
    pub lags_ms: BTreeMap<NodeId, u64>,
    /// The advice for this node's worst problem.
    pub remedy: Option<Remedy>,
}

/// The numbers of keys on a node, over all databases.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyCounts {
    pub held: u64,
    /// Number of keys in the slots that the node's group serves.
    pub owned: u64,
    pub moving: Vec<MovingKeys>,
}

/// The number of keys that a node holds in the slots that move from one group to another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MovingKeys {
    pub from: String,
    pub to: String,
    pub keys: u64,
}

/// The kind of a problem, what it means, what to do, and where the documentation explains it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Remedy {
    pub kind: String,
    pub effect: String,
    pub advice: String,
    pub command: Option<String>,
    pub docs: String,
}

/// The worst problem of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorstProblem {
    pub is_critical: bool,
    pub title: String,
    /// When the problem began, in Unix milliseconds by the clock of its node.
    pub since_ms: UnixMs,
}

impl PacketBody<'_> for Box<HealthReport> {
    fn append_to(&self, packet: Vec<u8>) -> Vec<u8> {
        let packet = append(packet, &(self, &self.details, &self.settings, self.is_recorder));
        let packet = append(packet, &(self.data_age_ms, self.catch_up));
        if self.regions.is_empty() && self.relays.is_empty() {
            return packet;
        }
        append(packet, &(&self.regions, &self.relays))
    }

    fn read_from(mut fields: Fields<'_>) -> Option<Box<HealthReport>> {
        let mut report: Box<HealthReport> = fields.take()?;
        (report.details, report.settings, report.is_recorder) = fields.take()?;
        (report.data_age_ms, report.catch_up) = fields.take()?;
        (report.regions, report.relays) = fields.take().unwrap_or_default();
        Some(report)
    }
}
