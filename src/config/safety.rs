//! Directives that ask for safety, and the configurations in which they would not give it. The
//! start and CONFIG SET refuse these, because nobody notices in time that such a line does nothing.
//!
//! A directive that can never be honoured is `only_default` in the table instead.

use super::check::RefusedLine;
use super::choice::{AppendFsync, TlsAuthClients, TlsAuthClientsUser, TlsCluster};
use super::settings::Config;

/// The name of a directive, whether it asks in vain, and what the rest of the error says.
type Rule = (&'static str, fn(&Config) -> bool, &'static str);

const ON_ANY_NODE: &[Rule] = &[
    (
        "appendfsync",
        |config| config.appendfsync == AppendFsync::Always && !config.appendonly,
        "always needs appendonly yes: without a log, no write is on disk before its reply",
    ),
    (
        "tls-auth-clients-user",
        |Config { tls, .. }| {
            tls.auth_clients_user != TlsAuthClientsUser::Off
                && tls.auth_clients == TlsAuthClients::No
        },
        "needs tls-auth-clients yes or optional: otherwise no client shows a certificate",
    ),
];

/// A node without peers has no link to protect, no stale data and no failover.
const IN_A_CLUSTER: &[Rule] = &[
    (
        "cluster-bus-port-protected-mode",
        |config| {
            config.has_changed("cluster-bus-port-protected-mode")
                && config.cluster_secret.is_empty()
                && config.tls.cluster != TlsCluster::Yes
        },
        "needs a cluster-secret or tls-cluster yes: otherwise any node can join",
    ),
    (
        "cluster-replica-no-failover",
        |config| config.has_changed("cluster-replica-no-failover") && config.needs_primary(),
        "cannot be honoured: any node may become the primary. With replica-priority 0, a node \
         does so only while no other can",
    ),
    (
        "propagation-error-behavior",
        |config| config.has_changed("propagation-error-behavior"),
        "has to be ignore: a node fetches again what it could not merge, and does not stop",
    ),
    (
        "replica-serve-stale-data",
        |config| config.has_changed("replica-serve-stale-data"),
        "has to be yes: a node that is cut off answers from its own data. Name keys that must not \
         be stale in primary-prefix",
    ),
    ("shutdown-on-sigint", |config| config.shutdown_on.sigint.safe, NOT_SAFE),
    ("shutdown-on-sigterm", |config| config.shutdown_on.sigterm.safe, NOT_SAFE),
    (
        "tls-expected-peer-name",
        |Config { tls, .. }| !tls.expected_peer_names.is_empty() && tls.cluster != TlsCluster::Yes,
        "needs tls-cluster yes: otherwise a peer can connect without a certificate",
    ),
    (
        "tls-replication",
        |config| config.has_changed("tls-replication") && config.tls.cluster != TlsCluster::Yes,
        "needs tls-cluster yes: nodes replicate over their cluster-port",
    ),
];

const NOT_SAFE: &str = "cannot have `safe`: a node stops even if no other has its keys";

impl Config {
    /// Checks that no directive promises a safety which it would not give.
    ///
    /// # Errors
    /// Returns the first such directive.
    pub(crate) fn check_safety(&self) -> Result<(), RefusedLine> {
        let of_cluster = if self.cluster_port == 0 { &[] } else { IN_A_CLUSTER };
        match ON_ANY_NODE.iter().chain(of_cluster).find(|(_, is_in_vain, _)| is_in_vain(self)) {
            Some(&(directive, _, reason)) => {
                Err(RefusedLine { directive, reason: format!("{directive} {reason}") })
            }
            None => self.check_primary(),
        }
    }

    /// Whether a directive without effect has another value than its default.
    fn has_changed(&self, name: &str) -> bool {
        self.inert.values.contains_key(name)
    }
}
