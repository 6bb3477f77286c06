//! The options of the subcommands, after they have been checked.

use super::key_map::KeyMap;
use super::login::Login;
use std::path::PathBuf;
use std::time::Duration;

/// Options of `headcount status`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StatusOptions {
    pub login: Login,
    /// Whether the status is shown again every second.
    pub watch: bool,
    pub json: bool,
}

/// Options of `headcount import`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ImportOptions {
    pub file: PathBuf,
    pub login: Login,
    pub map: KeyMap,
    /// Whether keys that already exist on the server are left unchanged.
    pub keep_existing: bool,
}

/// Options of `headcount follow` and `compare`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MigrateOptions {
    /// The Redis or Valkey server.
    pub source: Login,
    /// The Headcount server.
    pub target: Login,
    pub map: KeyMap,
    /// `follow`: whether changes go from Headcount to the source, instead of from there.
    pub back: bool,
    /// `follow`: whether to copy everything again.
    pub again: bool,
    /// `follow`: the directory for the copy of the data by which a second full copy is compared.
    pub dir: Option<PathBuf>,
    /// `follow`: maximum memory for that copy.
    pub memory_max_bytes: Option<u64>,
    /// `compare`: number of keys to compare, or `None` for all.
    pub sample: Option<u64>,
}

/// Options of `headcount export`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExportOptions {
    pub login: Login,
    /// Whether the file contains the expiry times of hash fields. Only Redis 7.4 and later read such a
    /// file.
    pub field_deadlines: bool,
}

/// Options of `headcount restore`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RestoreOptions {
    pub login: Login,
    /// The backup to read, or `None` for standard input.
    pub file: Option<PathBuf>,
    /// Whether keys are written as new values that replace existing ones, instead of being merged.
    pub new: bool,
    /// Whether the user says that the keys' groups have lost their data since the backup.
    pub lost: bool,
    /// If there are any groups, only their keys are restored.
    pub groups: Vec<String>,
}

/// Options of `headcount rebalance`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RebalanceOptions {
    pub login: Login,
    /// Groups and their weights. The weight of all others is 1, and that of drained groups 0.
    pub weights: Vec<(String, u64)>,
    pub dry_run: bool,
}

/// A node that an orchestrator runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlannedNode {
    pub group: String,
    /// The address that the node announces to its peers, as `host:port`.
    pub address: String,
}

/// Whether `headcount scale` runs before or after the orchestrator changes the nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ScalePhase {
    /// Nodes are about to be stopped. `from` are all that run now.
    Prepare { from: Vec<PlannedNode> },
    /// Nodes are being started or stopped. Only members whose address matches `among` are removed.
    Finish { among: String },
}

/// Options of `headcount scale`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScaleOptions {
    /// The login for all nodes. Its host is replaced by that of each node.
    pub login: Login,
    pub phase: ScalePhase,
    /// The nodes that the cluster is to have.
    pub to: Vec<PlannedNode>,
    pub timeout: Duration,
}
