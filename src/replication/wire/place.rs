//! Where a node runs (`src/replication/peers/regions.rs`).

use headcount_config::Config;
use serde::{Deserialize, Serialize};

/// The labels of a node. Each is empty if the node has none.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Place {
    /// `cluster-region`, or else `availability-zone`.
    pub region: String,
    /// `availability-zone`.
    pub zone: String,
}

impl Place {
    pub fn of(config: &Config) -> Place {
        Place { region: config.cluster_member.region(), zone: config.cluster_member.zone() }
    }

    /// Whether both nodes have a region, and it is the same.
    pub fn is_near(&self, other: &Place) -> bool {
        !self.region.is_empty() && self.region == other.region
    }

    /// Whether both nodes have a region, and these differ.
    pub fn is_far(&self, other: &Place) -> bool {
        !self.region.is_empty() && !other.region.is_empty() && self.region != other.region
    }
}
