//! The directives for keys whose commands run on the primary of their group.

use super::check::RefusedLine;
use super::kind::CustomSyntax;
use super::prefixes::prefixes;
use super::settings::Config;

pub(super) const PRIMARY_PREFIX: CustomSyntax = prefixes!(one_address.primary_prefixes);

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
            quorum: false,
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
        let lacks_keys = self.one_address.primary_prefixes.is_empty();
        let (directive, needs) = match self.one_address.rules.min_replicas_to_write {
            1.. if lacks_keys || self.cluster_port == 0 => {
                ("min-replicas-to-write", "a cluster-port and a primary-prefix")
            }
            _ if lacks_keys && self.one_address.rules.quorum => {
                ("primary-quorum", "a primary-prefix")
            }
            _ => return Ok(()),
        };
        let reason = format!(
            "every node takes writes at all times, except for the keys of a primary: {directive} \
             needs {needs}"
        );
        Err(RefusedLine { directive, reason })
    }

    /// Whether any commands run on the primary of a group, if the node is in a cluster.
    #[inline]
    pub fn needs_primary(&self) -> bool {
        self.one_address.single_server_view || !self.one_address.primary_prefixes.is_empty()
    }

    /// Whether a key begins with a `primary-prefix`.
    #[inline]
    pub fn is_on_primary(&self, key: &[u8]) -> bool {
        self.one_address.primary_prefixes.matches(key)
    }
}
