//! The directives for keys whose commands run on the primary of their group.

use super::check::RefusedLine;
use super::kind::CustomSyntax;
use super::prefixes::prefixes;
use super::settings::Config;

pub(super) const PRIMARY_PREFIX: CustomSyntax = prefixes!(one_address.levels.primary);
pub(super) const LOCAL_PREFIX: CustomSyntax = prefixes!(one_address.levels.local);

/// Which node is the primary, and what it needs of the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PrimaryRules {
    /// `primary-quorum`.
    pub quorum: bool,
    /// `replica-priority`.
    pub priority: u32,
    pub min_replicas_to_write: u32,
    pub min_replicas_max_lag_s: u32,
}

impl Default for PrimaryRules {
    fn default() -> PrimaryRules {
        PrimaryRules {
            quorum: true,
            priority: 100,
            min_replicas_to_write: 0,
            min_replicas_max_lag_s: 10,
        }
    }
}

impl PrimaryRules {
    /// The number of followers that a write needs. As in Redis, a lag of 0 turns the check off.
    pub fn followers_min(self) -> usize {
        if self.min_replicas_max_lag_s == 0 { 0 } else { self.min_replicas_to_write as usize }
    }
}

impl Config {
    /// Checks that no directive promises a safety which no key would have.
    ///
    /// # Errors
    /// Returns that directive.
    pub(crate) fn check_primary(&self) -> Result<(), RefusedLine> {
        let lacks_keys = self.one_address.levels.primary.is_empty() || self.cluster_port == 0;
        if self.one_address.rules.min_replicas_to_write == 0 || !lacks_keys {
            return Ok(());
        }
        let reason = "every node counts at all times, except for the keys of primary-prefix: \
                      min-replicas-to-write needs a cluster-port and a primary-prefix";
        Err(RefusedLine { directive: "min-replicas-to-write", reason: reason.to_owned() })
    }

    /// Whether any commands run on the primary of a group, if the node is in a cluster.
    #[inline]
    pub fn needs_primary(&self) -> bool {
        self.has_single_server_view() || self.one_address.levels.need_primary()
    }

    /// Whether `single-server-view` is in effect. With `cluster-enabled yes` it is not, because the
    /// node then serves cluster clients, which add up the replies of the nodes themselves.
    #[inline]
    pub fn has_single_server_view(&self) -> bool {
        self.one_address.single_server_view && !self.cluster_member.redirects
    }
}
