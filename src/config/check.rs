//! Checks of the configuration as a whole. They run after all files and flags have been read, so
//! that a flag can override an invalid value from a file.

use super::modules::loaded_modules;
use super::settings::Config;
use super::share::MemoryAmount;
use super::signals::OnSignals;
use super::table::{self, Directive};

/// A directive that prevents the server from starting.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{reason}")]
pub struct RefusedLine {
    pub directive: &'static str,
    pub reason: String,
}

/// Directives that have no effect unless one of some others is also set. They cause only warnings,
/// because no safety depends on them.
const DEPENDENT: &[(&str, &[&str])] = &[
    ("bind-source-addr", &["cluster-port"]),
    ("cluster-announce", &["cluster-port"]),
    ("cluster-group", &["cluster-port"]),
    ("cluster-node-id", &["cluster-port"]),
    ("cluster-secret", &["cluster-port"]),
    ("linearizable-voters", &["linearizable-prefix"]),
    ("tls-cert-file", &["tls-port", "tls-cluster", "http-tls-port"]),
    ("unixsocketperm", &["unixsocket"]),
];

impl Config {
    /// Checks that the server can start with this configuration.
    ///
    /// # Errors
    /// Returns the first directive that cannot be honoured.
    pub fn check(&self) -> Result<(), RefusedLine> {
        let refused = |directive: &Directive| {
            let reason = directive.refusal(self)?.to_owned();
            Some(RefusedLine { directive: directive.name, reason })
        };
        if let Some(refusal) = table::directives().find_map(refused) {
            return Err(refusal);
        }
        if !self.cluster_peer.is_empty() && self.cluster_port == 0 {
            let reason =
                "cluster-peer needs a cluster-port: without one this node would stay alone";
            return Err(RefusedLine { directive: "cluster-peer", reason: reason.to_owned() });
        }
        if self.cluster_member.redirects && self.cluster_port == 0 {
            let reason =
                "cluster-enabled needs a cluster-port, at which the other nodes reach this one";
            return Err(RefusedLine { directive: "cluster-enabled", reason: reason.to_owned() });
        }
        self.check_safety()
    }

    /// Returns log messages about directives that have no effect, or look like mistakes.
    pub fn warnings(&self) -> Vec<String> {
        let is_set = |name: &str| {
            table::find(name.as_bytes()).is_some_and(|directive| !directive.is_default(self))
        };
        let is_used = |needed: &[&str]| needed.iter().any(|name| is_set(name));
        let in_vain = DEPENDENT.iter().filter(|(name, needed)| is_set(name) && !is_used(needed));
        let mut warnings: Vec<String> = in_vain
            .map(|(name, needed)| format!("{name} has no effect without {}", needed[0]))
            .collect();
        warnings.extend(loaded_modules(self).into_iter().map(|module| {
            format!("loadmodule {module}: modules cannot be loaded, so their commands are missing")
        }));
        let settings = self.inert.module_settings.iter();
        warnings.extend(settings.map(|name| {
            format!(
                "{name} has no effect: it is a setting of a Redis module, which cannot be loaded"
            )
        }));
        warnings.extend(self.partly_honoured());
        warnings.extend(self.values_with_blanks());
        warnings.extend(self.doubtful_prefixes().iter().map(|doubt| {
            format!("{doubt}, but selects only the keys that begin with exactly these characters")
        }));
        warnings.extend(self.process.flag_warnings.iter().cloned());
        let events = self.notify_keyspace_events.letters();
        let is_part = matches!(self.maxmemory_clients, MemoryAmount::Percent(_));
        let others = [
            (
                !events.is_empty() && !events.contains(['K', 'E']),
                "notify-keyspace-events publishes nothing without K or E",
            ),
            (
                is_part && self.maxmemory_bytes == 0,
                "maxmemory-clients has no effect: it is a percentage of maxmemory, which is not set",
            ),
            (
                self.process.daemonize && self.log.file.is_none(),
                "daemonize without a logfile: all log messages are lost",
            ),
        ];
        let is_so = others.into_iter().filter(|(is_so, _)| *is_so);
        warnings.extend(is_so.map(|(_, warning)| warning.to_owned()));
        warnings
    }

    /// Returns warnings about values of Redis 8 and Valkey that do less here.
    fn partly_honoured(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        let letters = self.notify_keyspace_events.unpublished();
        if !letters.is_empty() {
            warnings.push(format!("notify-keyspace-events publishes nothing for {letters}"));
        }
        let (policy, effective) = (self.maxmemory_policy, self.maxmemory_policy.effective());
        if policy != effective {
            let (policy, effective) = (policy.name(), effective.name());
            warnings.push(format!("maxmemory-policy {policy} evicts as {effective} does"));
        }
        let OnSignals { sigint, sigterm } = self.shutdown_on;
        for (name, on) in [("shutdown-on-sigint", sigint), ("shutdown-on-sigterm", sigterm)] {
            if on.safe || on.failover {
                warnings.push(format!("{name}: safe and failover have no effect"));
            }
        }
        warnings
    }

    /// Returns warnings about paths and passwords with blanks around them, which Redis accepts.
    fn values_with_blanks(&self) -> impl Iterator<Item = String> {
        let has_blanks = |directive: &&Directive| {
            let value = directive.show(self);
            value.trim_ascii() != value
        };
        table::directives().filter(has_blanks).map(|directive| {
            format!("{} begins or ends with a blank, which is part of its value", directive.name)
        })
    }
}
