//! Health reports, which nodes send each other so that any one can show the statistics and the
//! worst problem of all.
//!
//! Health reports travel as packets of the failure detector, as notices do (see `notice`): releases
//! that do not know them drop a packet that they cannot read.

use super::frame::EncodedFrame;
use super::message::ControlMessage;
use super::shared_settings::SharedSettings;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The prefix of a gossip packet with a health report. No other packet begins with these bytes.
const MARK: [u8; 5] = [0xff, 0xff, 0xff, 0xff, 0xfe];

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
    /// Further statistics, which follow the other fields in a packet. Earlier releases neither send
    /// nor read them.
    #[serde(skip)]
    pub details: Option<NodeStatistics>,
    /// The settings that nodes compare, which follow the details. Earlier releases neither send nor
    /// read them.
    #[serde(skip)]
    pub settings: Option<SharedSettings>,
    /// Whether the node writes the events of its group. This follows the settings.
    #[serde(skip)]
    pub is_recorder: bool,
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
    pub lags_ms: BTreeMap<u32, u64>,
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
    pub since_ms: u64,
}

impl HealthReport {
    /// Encodes the report as a frame.
    pub(crate) fn to_frame(&self) -> EncodedFrame {
        // Serialising plain structures into memory cannot fail.
        let health_report =
            postcard::to_stdvec(&(self, &self.details, &self.settings, self.is_recorder))
                .unwrap_or_default();
        ControlMessage::Gossip([&MARK[..], &health_report].concat()).to_frame()
    }

    /// Decodes the health report in a gossip packet; `None` if the packet has none. Later releases
    /// may append fields.
    pub(crate) fn read(packet: &[u8]) -> Option<HealthReport> {
        let health_report = packet.strip_prefix(&MARK)?;
        let (health_report, appended) = postcard::take_from_bytes(health_report).ok()?;
        let (details, appended) = postcard::take_from_bytes(appended).unwrap_or_default();
        let (settings, appended) = postcard::take_from_bytes(appended).unwrap_or_default();
        let (is_recorder, _) = postcard::take_from_bytes(appended).unwrap_or_default();
        Some(HealthReport { details, settings, is_recorder, ..health_report })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::notice::Notice;

    #[test]
    fn details_are_appended_to_what_earlier_releases_send() {
        let earlier = [&MARK[..], &[1, 2, 3, 4, 0]].concat();
        let health_report = HealthReport::read(&earlier).expect("a report");
        assert_eq!(
            (health_report.commands_per_second, health_report.clients, &health_report.details),
            (1, 4, &None)
        );
        let details = NodeStatistics { version: "1.2.3".to_owned(), ..NodeStatistics::default() };
        let health_report = HealthReport { details: Some(details), ..health_report };
        let Some(ControlMessage::Gossip(packet)) =
            ControlMessage::read(health_report.to_frame().payload())
        else {
            panic!("a health report is gossip")
        };
        assert!(packet.starts_with(&earlier), "earlier releases read the beginning");
        assert_eq!(HealthReport::read(&packet), Some(health_report));
    }

    #[test]
    fn a_health_report_is_no_notice() {
        let worst =
            WorstProblem { is_critical: true, title: "memory is full".to_owned(), since_ms: 7 };
        let health_report =
            HealthReport { clients: 3, problem: Some(worst), ..HealthReport::default() };
        let Some(ControlMessage::Gossip(packet)) =
            ControlMessage::read(health_report.to_frame().payload())
        else {
            panic!("older releases close the connection")
        };
        assert_eq!(Notice::read(&packet), None);
        assert_eq!(HealthReport::read(&packet), Some(health_report.clone()));
        assert_eq!(
            HealthReport::read(&[&packet[..], b"more"].concat()),
            Some(health_report),
            "later fields"
        );
        let notice = Notice::default().to_frame();
        let Some(ControlMessage::Gossip(notice)) = ControlMessage::read(notice.payload()) else {
            panic!("a notice is gossip")
        };
        assert_eq!(HealthReport::read(&notice), None);
    }
}
