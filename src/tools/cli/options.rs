//! The options of the subcommands, after they have been checked.

use super::key_map::KeyMap;
use super::login::Login;
use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

/// Options of `headcount demo`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DemoOptions {
    /// The first client port, if the user has chosen one. 0 stands for free ports.
    pub(crate) port: Option<u16>,
    pub(crate) http_port: Option<u16>,
    pub(crate) has_traffic: bool,
    pub(crate) server_flags: Vec<OsString>,
}

/// Options of `headcount container`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ContainerOptions {
    /// The image's volume.
    pub directory: PathBuf,
    /// The arguments that follow the image's name in `docker run`.
    pub(crate) command: Vec<OsString>,
}

/// Options of `headcount status`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StatusOptions {
    pub(crate) login: Login,
    /// Whether the status is shown again every second.
    pub(crate) watch: bool,
    pub(crate) json: bool,
}

/// Options of `headcount import`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ImportOptions {
    pub(crate) file: PathBuf,
    pub(crate) login: Login,
    pub(crate) map: KeyMap,
    pub(crate) existing: ExistingKeys,
    /// Whether a file is imported although not all of it can be.
    pub(crate) accept_loss: bool,
}

/// What an import does with keys and function libraries that the server has already.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum ExistingKeys {
    Refuse,
    Keep,
    #[default]
    Replace,
}

impl ExistingKeys {
    pub(super) fn of(keeps: bool, replaces: bool) -> ExistingKeys {
        match (keeps, replaces) {
            (true, _) => ExistingKeys::Keep,
            (_, true) => ExistingKeys::Replace,
            _ => ExistingKeys::Refuse,
        }
    }
}

/// Options of `headcount follow` and `compare`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MigrateOptions {
    /// The Redis or Valkey server.
    pub(crate) source: Login,
    /// The Headcount server.
    pub(crate) target: Login,
    pub(crate) map: KeyMap,
    /// `follow`: whether changes go from Headcount to the source, instead of from there.
    pub back: bool,
    /// `follow --back`: whether members are copied whose expiry times Redis cannot hold.
    pub(crate) accept_loss: bool,
    /// `follow`: whether to copy everything again.
    pub(crate) again: bool,
    /// `follow`: the directory for the copy of the data by which a second full copy is compared.
    pub(crate) dir: Option<PathBuf>,
    /// `follow`: maximum memory for that copy.
    pub(crate) memory_max_bytes: Option<u64>,
    /// `compare`: number of keys to compare, or `None` for all.
    pub(crate) sample: Option<u64>,
}

/// Options of `headcount export`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExportOptions {
    pub(crate) login: Login,
    /// Whether the file contains the expiry times of hash fields. Only Redis 7.4 and later read
    /// such a file.
    pub(crate) field_deadlines: bool,
    /// Whether the file is completed although Redis would not get all data from it.
    pub(crate) accept_loss: bool,
}

/// Options of `headcount restore`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RestoreOptions {
    pub(crate) login: Login,
    /// The backup to read, or `None` for standard input.
    pub(crate) file: Option<PathBuf>,
    /// Whether keys are written as new values that replace existing ones, instead of being merged.
    pub(crate) new: bool,
    /// Whether the user says that the keys' groups have lost their data since the backup.
    pub(crate) lost: bool,
    /// If there are any groups, only their keys are restored.
    pub(crate) groups: Vec<String>,
}

/// Options of `headcount rebalance`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RebalanceOptions {
    pub(crate) login: Login,
    /// Groups and their weights. The weight of all others is 1, and that of drained groups 0.
    pub(crate) weights: Vec<(String, u64)>,
    pub(crate) dry_run: bool,
}

/// Options of `headcount dump`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DumpOptions {
    pub(crate) login: Login,
    /// Whether the other groups are left out.
    pub(crate) own_group: bool,
}

/// Options of `headcount leave`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaveOptions {
    pub(crate) login: Login,
    pub(crate) timeout: Duration,
}

/// A node that an orchestrator runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PlannedNode {
    pub(crate) group: String,
    /// The address that the node announces to its peers, as `host:port`.
    pub(crate) address: String,
}

/// Whether `headcount scale` runs before or after the orchestrator changes the nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ScalePhase {
    /// Nodes are about to be stopped. `from` are all that run now.
    Prepare { from: Vec<PlannedNode> },
    /// Nodes are being started or stopped. Only members whose address matches `among` are removed.
    Finish { among: String },
}

/// Options of `headcount scale`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScaleOptions {
    /// The login for all nodes. Its host is replaced by that of each node.
    pub(crate) login: Login,
    pub(crate) phase: ScalePhase,
    /// The nodes that the cluster is to have.
    pub(crate) to: Vec<PlannedNode>,
    pub(crate) timeout: Duration,
}
