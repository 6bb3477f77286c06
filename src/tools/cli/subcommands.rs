//! The subcommands and their options. The doc comments in this file and in the groups of options
//! are what users read in the help, the man page and the shell completions.

use super::Invocation;
use super::key_map::KeyMapArgs;
use super::login::LoginArgs;
use super::options::{
    ContainerOptions, DemoOptions, DumpOptions, ExistingKeys, ExportOptions, ImportOptions,
    LeaveOptions, MigrateOptions, PlannedNode, RebalanceOptions, RestoreOptions, ScaleOptions,
    ScalePhase, StatusOptions,
};
use super::redis_url::SourceArgs;
use super::values;
use clap::builder::NonEmptyStringValueParser as NonEmpty;
use clap::{Args, Parser, ValueEnum, ValueHint};
use std::collections::BTreeSet;
use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

const USAGE: &str = "\
headcount [/path/to/redis.conf] [--directive value …] [-]
       headcount - < redis.conf
       headcount SUBCOMMAND [OPTIONS]
       headcount help [SUBCOMMAND] | --help | --version";

#[derive(Parser)]
#[command(
    name = "headcount",
    about = "A Redis-compatible server for counting",
    override_usage = USAGE,
    help_template = "{usage-heading} {usage}\n\nSubcommands:\n{subcommands}{after-help}",
    after_help = "`headcount help SUBCOMMAND` explains its options, and shows examples.",
    // With a value, `-h` names a host, as in redis-cli.
    disable_help_flag = true,
    args_override_self = true,
    term_width = 100
)]
pub(super) enum Subcommand {
    /// Run three nodes on this machine, with some traffic
    #[command(after_help = "\
Press 1, 2 or 3 to kill or start a node. Press a, b or c to cut a node off or reconnect it, and p \
to pause the traffic. Press q or Ctrl-C to end the demo, which removes all its data.

Examples:
  headcount demo
  headcount demo --no-traffic -- --events-prefix online")]
    Demo {
        /// The first of three client ports, or 0 for free ones. The default is 6379, if these
        /// ports are free
        #[arg(long, value_parser = values::port_or_zero)]
        port: Option<u16>,
        /// The first of three ports for the dashboard, or 0 for free ones. The default is 8080
        #[arg(long, value_name = "PORT", value_parser = values::port_or_zero)]
        http_port: Option<u16>,
        /// Start with the traffic paused, and so without any keys
        #[arg(long)]
        no_traffic: bool,
        /// Flags of the server, for all three nodes. With --linearizable-prefix, all are voters
        #[arg(last = true, value_name = "FLAGS")]
        server_flags: Vec<OsString>,
    },

    /// Show the whole cluster: its problems and what to do, its groups, nodes and moves
    #[command(after_help = "\
Any one node can be asked, by a user who may run INFO. The exit code is 0 only if all is well.

Examples:
  headcount status --port 7001
  headcount status --host node1.example.com --tls --cacert ca.crt --watch")]
    Status {
        /// Show it again every second, until you press Ctrl-C
        #[arg(long)]
        watch: bool,
        /// Print one line of JSON instead; with --watch, one every second
        #[arg(long)]
        json: bool,
        #[command(flatten)]
        login: LoginArgs,
    },

    /// Check that a running server serves clients and can write to its disk
    #[command(after_help = "\
The exit code is 0 if the server is ready, 3 while it loads its data, and otherwise 1.

Example:
  headcount ping --port 7001")]
    Ping(LoginArgs),

    /// Copy an RDB or append-only file of Redis or Valkey to a running server
    #[command(after_help = "\
The file is checked first. Nothing is written if it is damaged, if a part of it cannot be imported, \
or if the server has one of its keys.

Examples:
  headcount import dump.rdb --port 7001
  headcount import dump.rdb --pattern 'page:*' --prefix old: --db-map 0:3")]
    Import {
        /// The RDB file, the append-only file, or Redis's appendonlydir
        file: PathBuf,
        /// Skip keys that the server has already
        #[arg(long)]
        keep_existing: bool,
        /// Replace keys that the server has already
        #[arg(long, conflicts_with = "keep_existing")]
        replace: bool,
        /// Import as much as possible of a damaged file, or of one with data that Headcount lacks
        #[arg(long)]
        accept_loss: bool,
        #[command(flatten)]
        map: KeyMapArgs,
        #[command(flatten)]
        login: LoginArgs,
    },

    /// Copy the data of a running Redis or Valkey, and then its changes; or the reverse
    #[command(after_help = "\
The subcommand runs until it is stopped. Started again, it continues where it was. The exit code is \
1 if writes were left out.

Examples:
  headcount follow redis://old.example.com:6379 --port 7001
  headcount follow --back redis://old.example.com:6379 --port 7001")]
    Follow {
        /// Copy everything again. This replaces what clients of Headcount have written to these
        /// keys
        #[arg(long)]
        again: bool,
        /// Where follow keeps its own copy of the data. The default is headcount/follow in
        /// $XDG_STATE_HOME or ~/.local/state
        #[arg(long, value_name = "DIRECTORY", value_hint = ValueHint::DirPath)]
        dir: Option<PathBuf>,
        /// Refuse to copy more than this, such as 4gb
        #[arg(long, value_name = "SIZE", value_parser = values::memory)]
        memory: Option<u64>,
        /// Copy Headcount's data and changes to Redis instead
        #[arg(long, conflicts_with_all = ["again", "dir", "memory"])]
        back: bool,
        /// With --back: also copy members with expiry times that Redis cannot hold. Once follow has
        /// ended, these members never expire in Redis
        #[arg(long, requires = "back")]
        accept_loss: bool,
        #[command(flatten)]
        migration: MigrationArgs,
    },

    /// List the keys that differ between a running Redis or Valkey and Headcount
    #[command(after_help = "\
The exit code is 1 if keys differ.

Example:
  headcount compare redis://old.example.com:6379 --sample 10000 --port 7001")]
    Compare {
        /// Compare this many random keys instead of all
        #[arg(long, value_name = "NUMBER", value_parser = values::sample)]
        sample: Option<u64>,
        #[command(flatten)]
        migration: MigrationArgs,
    },

    /// Write all keys to standard output as an RDB file, which Redis and Valkey load
    #[command(after_help = "\
Example:
  headcount export --port 7001 > dump.rdb")]
    Export {
        /// Include the expiry times of hash fields. Only Redis 7.4 and later load such a file
        #[arg(long)]
        field_deadlines: bool,
        /// Write the file although Redis would lose limits, linearizable keys or the expiry times
        /// of members
        #[arg(long)]
        accept_loss: bool,
        /// A file name, which is refused with a hint
        #[arg(hide = true)]
        file: Option<PathBuf>,
        #[command(flatten)]
        login: LoginArgs,
    },

    /// Write a backup of all keys to standard output
    #[command(after_help = "\
Any one node gives the keys of the whole cluster.

Example:
  headcount dump --port 7001 > counts.hcb")]
    Dump {
        /// Read only the keys of this node's group, without linearizable keys
        #[arg(long)]
        own_group: bool,
        /// Standard output, which is the default
        #[arg(hide = true, value_parser = values::standard_output)]
        output: Option<()>,
        #[command(flatten)]
        login: LoginArgs,
    },

    /// Merge a backup into the data of a running server; with --new, replace its keys
    #[command(after_help = "\
Examples:
  headcount restore counts.hcb --port 7001
  headcount restore counts.hcb --group b --port 7001")]
    Restore {
        /// The backup. Without it, or with -, standard input is read
        file: Option<PathBuf>,
        /// Overwrite existing keys with those of the backup, instead of merging
        #[arg(long)]
        new: bool,
        /// Use this if the nodes have started empty since the backup, but do not report data-lost.
        /// On nodes that have kept their data, it undoes deletions and can count twice
        #[arg(long)]
        lost: bool,
        /// Restore only the keys of this group. May be repeated
        #[arg(long = "group", value_name = "GROUP", value_parser = NonEmpty::new())]
        groups: Vec<String>,
        #[command(flatten)]
        login: LoginArgs,
    },

    /// Spread the keys of a cluster over its groups of nodes
    #[command(after_help = "\
The subcommand returns when all keys have moved. If it is interrupted, they keep moving.

Examples:
  headcount rebalance --port 7001
  headcount rebalance --weight b=2 --drain c --dry-run --port 7001")]
    Rebalance(RebalanceArgs),

    /// Take a running node out of its cluster, and shut it down
    #[command(after_help = "\
The node first hands over its writes, its role and its votes. It stays if its group would lose its \
keys or its majority. If the subcommand is interrupted, the node stays, too.

Example:
  headcount leave --port 7003")]
    Leave {
        /// Give up, and keep the node, if it has not handed everything over after this time
        #[arg(long, value_name = "SECONDS", default_value = "60", value_parser = values::timeout)]
        timeout: Duration,
        #[command(flatten)]
        login: LoginArgs,
    },

    /// Fit a cluster to the nodes that an orchestrator such as Kubernetes runs
    #[command(after_help = "\
Each node is named by its cluster-announce, and asked at that host on the same client port, so \
--host and --socket are refused.

Examples:
  headcount scale prepare --from main=db0:7379,b=db1:7379 --to main=db0:7379
  headcount scale finish --to main=db0:7379 --among 'db*'")]
    Scale(ScaleArgs),

    /// Check the files in a data directory, or a backup
    #[command(after_help = "\
The check changes nothing. The exit code is 1 if the data is damaged.

Examples:
  headcount check /var/lib/headcount
  headcount check counts.hcb")]
    Check {
        /// The `dir` of a node, or a backup file
        path: PathBuf,
    },

    /// Copy what is intact in a data directory to a new one
    #[command(after_help = "\
Example:
  headcount repair /var/lib/headcount /var/lib/headcount-repaired")]
    Repair {
        /// The damaged `dir` of a node that is not running. It stays as it is
        #[arg(value_name = "DIRECTORY", value_hint = ValueHint::DirPath)]
        from: PathBuf,
        /// The directory to create. Start the node with it afterwards
        #[arg(value_name = "NEW-DIRECTORY", value_hint = ValueHint::DirPath)]
        into: PathBuf,
    },

    /// Run the command of a container: the entry point of the image
    #[command(after_help = "\
A server listens on all addresses, with HTTP on port 6380, unless its configuration says otherwise.

Example:
  headcount container /data /etc/headcount.conf --maxmemory 1gb")]
    Container {
        /// The default of `dir`
        #[arg(value_hint = ValueHint::DirPath)]
        directory: PathBuf,
        /// Any arguments of headcount, or another program with its arguments
        command: Vec<OsString>,
    },

    /// Check the server of a container, without its password: the health check of the image
    #[command(after_help = "\
The exit code is 0 if the server is ready, and otherwise 1.

Example:
  headcount healthcheck /data")]
    Healthcheck {
        /// The directory that `headcount container` was given
        #[arg(value_hint = ValueHint::DirPath)]
        directory: PathBuf,
    },
}

impl Subcommand {
    /// Checks how the options combine, and converts them. Fails if options contradict each other.
    pub(crate) fn into_invocation(self) -> Result<Invocation, String> {
        Ok(match self {
            Subcommand::Demo { port, http_port, no_traffic, server_flags } => {
                let has_traffic = !no_traffic;
                Invocation::Demo(DemoOptions { port, http_port, has_traffic, server_flags })
            }
            Subcommand::Container { directory, command } => {
                Invocation::Container(ContainerOptions { directory, command })
            }
            Subcommand::Healthcheck { directory } => Invocation::Healthcheck(directory),
            Subcommand::Status { watch, json, login } => {
                Invocation::Status(Box::new(StatusOptions { login: login.check()?, watch, json }))
            }
            Subcommand::Ping(login) => Invocation::Ping(login.check()?),
            Subcommand::Import { file, keep_existing, replace, accept_loss, map, login } => {
                let (file, login, map) = (check_file(file)?, login.check()?, map.check()?);
                let existing = ExistingKeys::of(keep_existing, replace);
                let options = ImportOptions { file, login, map, existing, accept_loss };
                Invocation::Import(Box::new(options))
            }
            Subcommand::Follow { again, dir, memory, back, accept_loss, migration } => {
                let shared = MigrateOptions { memory_max_bytes: memory, ..migration.check()? };
                let options = MigrateOptions { back, again, dir, accept_loss, ..shared };
                Invocation::Follow(Box::new(options))
            }
            Subcommand::Compare { sample, migration } => {
                Invocation::Compare(Box::new(MigrateOptions { sample, ..migration.check()? }))
            }
            Subcommand::Export { file: Some(_), .. } => {
                return Err("export takes no file: it writes to standard output".to_owned());
            }
            Subcommand::Export { field_deadlines, accept_loss, login, file: None } => {
                let login = login.check()?;
                Invocation::Export(Box::new(ExportOptions { login, field_deadlines, accept_loss }))
            }
            Subcommand::Dump { login, own_group, .. } => {
                Invocation::Dump(Box::new(DumpOptions { login: login.check()?, own_group }))
            }
            Subcommand::Restore { new: true, lost: true, .. } => {
                return Err("--new overwrites keys and --lost merges them: choose one".to_owned());
            }
            Subcommand::Restore { file, new, lost, groups, login } => {
                let (login, file) = (login.check()?, file.filter(|file| file.as_os_str() != "-"));
                let file = file.map(check_file).transpose()?;
                Invocation::Restore(Box::new(RestoreOptions { login, file, new, lost, groups }))
            }
            Subcommand::Rebalance(rebalance) => Invocation::Rebalance(Box::new(rebalance.check()?)),
            Subcommand::Leave { timeout, login } => {
                Invocation::Leave(Box::new(LeaveOptions { login: login.check()?, timeout }))
            }
            Subcommand::Scale(scale) => Invocation::Scale(Box::new(scale.check()?)),
            Subcommand::Check { path } => Invocation::Check(path),
            Subcommand::Repair { from, into } => Invocation::Repair { from, into },
        })
    }
}

// The options that `follow` and `compare` share. A doc comment would replace their summaries.
#[derive(Args)]
pub(super) struct MigrationArgs {
    #[command(flatten)]
    source: SourceArgs,
    #[command(flatten)]
    map: KeyMapArgs,
    #[command(flatten)]
    login: LoginArgs,
}

impl MigrationArgs {
    fn check(self) -> Result<MigrateOptions, String> {
        Ok(MigrateOptions {
            source: self.source.check()?,
            target: self.login.check()?,
            map: self.map.check()?,
            back: false,
            accept_loss: false,
            again: false,
            dir: None,
            memory_max_bytes: None,
            sample: None,
        })
    }
}

#[derive(Args)]
pub(super) struct RebalanceArgs {
    /// Give the group this many shares of the key slots. Other groups have one share
    #[arg(long, value_name = "GROUP=NUMBER", value_parser = values::weight)]
    weight: Vec<(String, u64)>,
    /// Move all keys out of the group, so that it can be switched off
    #[arg(long, value_name = "GROUP", value_parser = NonEmpty::new())]
    drain: Vec<String>,
    /// Only show what would move
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    login: LoginArgs,
}

impl RebalanceArgs {
    fn check(self) -> Result<RebalanceOptions, String> {
        let RebalanceArgs { weight: mut weights, drain, dry_run, login } = self;
        weights.extend(drain.into_iter().map(|group| (group, 0)));
        let mut named = BTreeSet::new();
        if let Some((group, _)) = weights.iter().find(|(group, _)| !named.insert(group)) {
            return Err(format!("group '{group}' is named twice"));
        }
        Ok(RebalanceOptions { login: login.check()?, weights, dry_run })
    }
}

#[derive(Clone, Copy, ValueEnum)]
enum ScalePhaseName {
    Prepare,
    Finish,
}

/// The value of one option. Clap would take a plain `Vec` for an option that is repeated.
type PlannedNodes = Vec<PlannedNode>;

#[derive(Args)]
pub(super) struct ScaleArgs {
    /// Run `prepare` before nodes stop: it moves the keys out of groups that go away, and takes the
    /// departing nodes out. Run `finish` afterwards: it removes departing nodes that were down,
    /// and gives key slots to new groups
    phase: ScalePhaseName,
    /// For prepare: the nodes that run now, as GROUP=HOST:CLUSTER-PORT, with commas
    #[arg(long, value_name = "NODES", value_parser = values::nodes)]
    from: Option<PlannedNodes>,
    /// The nodes that are to run
    #[arg(long, value_name = "NODES", value_parser = values::nodes)]
    to: PlannedNodes,
    /// For finish: remove only members whose address matches
    #[arg(long, value_name = "PATTERN", value_parser = NonEmpty::new())]
    among: Option<String>,
    /// Give up after this time, except during a move
    #[arg(long, value_name = "SECONDS", default_value = "600", value_parser = values::timeout)]
    timeout: Duration,
    #[command(flatten)]
    login: LoginArgs,
}

impl ScaleArgs {
    fn check(self) -> Result<ScaleOptions, String> {
        use ScalePhaseName::{Finish, Prepare};
        let ScaleArgs { phase, from, to, among, timeout, login } = self;
        if login.names_host() {
            return Err("scale takes no --host or --socket: it asks the hosts of the nodes".into());
        }
        let phase = match (phase, from, among) {
            (Prepare, Some(from), None) => ScalePhase::Prepare { from },
            (Prepare, ..) => return Err("prepare needs --from, and takes no --among".into()),
            (Finish, None, Some(among)) => ScalePhase::Finish { among },
            (Finish, ..) => return Err("finish needs --among, and takes no --from".into()),
        };
        Ok(ScaleOptions { login: login.check()?, phase, to, timeout })
    }
}

/// Refuses the address of a server, because an error about the file would show its password.
fn check_file(file: PathBuf) -> Result<PathBuf, String> {
    match file.to_string_lossy().contains("://") && !file.exists() {
        true => Err("<FILE> is an address. `headcount follow` copies from a server".to_owned()),
        false => Ok(file),
    }
}
