//! The directive `primary-prefix`: the keys whose commands run on the primary of their group.

use super::kind::CustomSyntax;
use super::prefixes::prefixes;
use super::settings::Config;

pub(super) const PRIMARY_PREFIX: CustomSyntax = prefixes!(one_address.primary_prefixes);

impl Config {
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
