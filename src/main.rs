//! The `headcount` program: parses the command line and runs the requested subcommand.

use headcount_base::Replica;
use headcount_config::{Config, LogOutput, Process, Supervised};
use headcount_disk::DataFiles;
use headcount_node::clock::unix_ms;
use headcount_node::{Disk, Node};
use headcount_server::open_files;
use headcount_store::allocator::Counting;
use headcount_store::{ChangeHistory, Keyspace};
use headcount_tools::cli::{self, Invocation};
use headcount_tools::import::{self, Importing, StartImport};
use headcount_tools::remote::{self, RemoteError};
use headcount_tools::{
    backup, compare, dump, export, follow, leave, rebalance, restore, scale, status,
};
use headcount_tools::{container, data_directory, demo};
use mimalloc::MiMalloc;
use std::error::Error;
use std::fs::File;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;

#[global_allocator]
static ALLOCATOR: Counting<MiMalloc> = Counting(MiMalloc);

/// Exit code of `headcount ping` for a server that is up but still loading its data.
const LOADING: u8 = 3;

/// `headcount status` has shown a problem, so no further message is needed.
#[derive(Debug, thiserror::Error)]
#[error("Not all is well")]
struct NotWell;

fn main() -> ExitCode {
    let arguments: Vec<_> = std::env::args_os().skip(1).collect();
    cli::hide_secrets(&arguments);
    let invocation = cli::parse(arguments, io::stdin());
    match invocation.map_err(Box::from).and_then(run) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) if error.is::<NotWell>() => ExitCode::FAILURE,
        Err(error) => {
            // Unlike `eprintln!`, this does not panic when standard error is closed.
            let _ = writeln!(io::stderr(), "{error}");
            match error.downcast_ref() {
                Some(RemoteError::Loading(_) | RemoteError::NotJoined { .. }) => {
                    ExitCode::from(LOADING)
                }
                _ => ExitCode::FAILURE,
            }
        }
    }
}

fn run(invocation: Invocation) -> Result<(), Box<dyn Error>> {
    // A container may run another program, which keeps the umask that it was given.
    if !matches!(invocation, Invocation::Container(_)) {
        headcount_system::keep_new_files_private();
    }
    if matches!(invocation, Invocation::Dump(_) | Invocation::Export(_)) {
        headcount_system::keep_output_private();
    }
    match invocation {
        Invocation::Serve(config, file) => serve(*config, file),
        Invocation::Demo(options) => Ok(demo::run(&options)?),
        Invocation::Container(options) => run(container::enter(&options)?),
        Invocation::Healthcheck(directory) => Ok(container::check_health(&directory)?),
        Invocation::Ping(login) => {
            remote::ping(&login)?;
            Ok(writeln!(io::stdout(), "PONG")?)
        }
        Invocation::Status(options) => Ok(status::run(&options)?.then_some(()).ok_or(NotWell)?),
        Invocation::Import(options) => Ok(import::run(&options)?),
        Invocation::Follow(options) if options.back => Ok(follow::back(&options)?),
        Invocation::Follow(options) => Ok(follow::follow(&options)?),
        Invocation::Compare(options) => Ok(compare::compare(&options)?),
        Invocation::Export(options) => Ok(export::export(&options)?),
        Invocation::Dump(options) => Ok(dump::dump(&options)?),
        Invocation::Restore(options) => Ok(restore::restore(&options)?),
        Invocation::Rebalance(options) => Ok(rebalance::run(&options)?),
        Invocation::Leave(options) => Ok(leave::run(&options)?),
        Invocation::Scale(options) => Ok(scale::run(&options)?),
        // Unlike `println!`, this does not panic when the reader is gone (`headcount
        // --help | head`).
        Invocation::Check(path) if path.is_file() => {
            Ok(write!(io::stdout(), "{}", backup::check(&path)?)?)
        }
        Invocation::Check(path) => data_directory::check(&path),
        Invocation::Repair { from, into } => data_directory::repair(&from, &into)
            .map_err(|error| format!("Cannot repair {}: {error}", from.display()).into()),
        Invocation::Help(text) => Ok(write!(io::stdout(), "{text}")?),
        Invocation::Version => Ok(writeln!(io::stdout(), "{}", cli::version())?),
    }
}

fn serve(mut config: Config, file: Option<PathBuf>) -> Result<(), Box<dyn Error>> {
    headcount_system::disable_huge_pages();
    headcount_command::registry::rename(&config.renamed_commands)?;
    let started_in = std::env::current_dir()?;
    enter_folder(&mut config)?;
    let change_log = headcount_server::logging::start(&config)?;
    config.log.file.as_deref().into_iter().for_each(headcount_system::keep_private);
    let has_log_file = config.log.file.is_some();
    run_node(config, file, &started_in, change_log).inspect_err(|error| {
        // A daemon or service with a log file has no standard error that anybody reads.
        if has_log_file {
            tracing::error!("{error}");
        }
    })
}

fn run_node(
    mut config: Config,
    file: Option<PathBuf>,
    started_in: &Path,
    change_log: impl Fn(&LogOutput) + Send + Sync + 'static,
) -> Result<(), Box<dyn Error>> {
    headcount_system::raise_open_files_limit();
    open_files::fit_clients(&mut config, headcount_system::open_files_limit())?;
    let databases = u16::try_from(config.databases).unwrap_or(u16::MAX);
    let files = headcount_disk::DataFiles::open(&config)?;
    for name in files.iter().flat_map(DataFiles::names).chain([headcount_consensus::FOLDER]) {
        headcount_system::keep_private(&config.dir.join(name));
    }
    let has_data = files.as_ref().is_some_and(DataFiles::exist);
    let import = StartImport::find(&config, has_data, started_in)?;
    let cluster = headcount_peer::make_cluster(&config, has_data)?;
    let keyspace = match &cluster {
        Some(cluster) => {
            let me = cluster.engine.lock().membership.identity().replica();
            let has_peers = config.cluster_port != 0;
            let history = if has_peers { ChangeHistory::Replicated } else { ChangeHistory::Logged };
            Keyspace::new(databases, me, history, unix_ms())
        }
        // Every start is a new replica.
        None => {
            let me = Replica { node: rand::random(), epoch: rand::random() };
            Keyspace::new(databases, me, ChangeHistory::None, unix_ms())
        }
    };
    let mut node = Node::new(config, keyspace, headcount_command::registry::all().len());
    if let Some(cluster) = cluster.map(Arc::new) {
        if files.is_some() {
            export::remove_partial_rdb();
            node.set_disk(Arc::new(Disk::new(cluster.clone())));
        }
        // Without peers, only the disk uses the replication engine.
        node.cluster = (node.config().cluster_port != 0).then_some(cluster);
        node.configure_single_server();
    }
    node.consensus = headcount_server::make_consensus(&node.config())?;
    node.config_file = file;
    node.save_rdb = Some(export::save_rdb);
    headcount_command::users::load_at_start(&node)?;
    let node = Arc::new(node);
    detach(&node.config())?;
    let import = import.map(|import| import.begin(&node)).transpose()?;
    let backups = dump::Schedule::start(&node)?;
    let served = headcount_server::serve(&node, files, change_log);
    backups.into_iter().for_each(dump::Schedule::stop);
    let imported = import.map_or(Ok(()), Importing::stop);
    served?;
    Ok(imported?)
}

/// Becomes a daemon if the configuration asks for it and no service manager supervises
/// this process.
///
/// This happens before any thread starts, because threads do not survive the fork, and after all
/// warnings are logged, because it closes standard output.
fn detach(config: &Config) -> Result<(), Box<dyn Error>> {
    for (directive, prefixes) in config.prefixes() {
        tracing::info!("{directive}: {}", prefixes.join(" "));
    }
    for warning in config.warnings() {
        tracing::warn!("{warning}");
    }
    let Process { daemonize, supervised, .. } = config.process;
    let is_supervised = headcount_server::Supervisor::find(supervised).is_some();
    if !is_supervised && matches!(supervised, Supervised::Systemd | Supervised::Upstart) {
        tracing::warn!(
            "`supervised {0}` has no effect: {0} did not start this process",
            supervised.name()
        );
    }
    if daemonize && !is_supervised {
        headcount_system::daemonize()?;
    }
    Ok(())
}

/// Changes to the directory `dir`, and creates it if it is missing. A node that has neither data on
/// disk nor peers does so only if `dir` was set.
fn enter_folder(config: &mut Config) -> Result<(), Box<dyn Error>> {
    let keeps = config.keeps_data() || config.cluster_port != 0;
    if keeps || config.dir != Config::default().dir {
        let path = std::path::absolute(&config.dir).unwrap_or_else(|_| config.dir.clone());
        let trouble = |error| {
            format!(
                "Cannot use the data directory {}: {error}. Its parent directory must exist, and this user must be \
                 allowed to write there. --dir names another one",
                path.display()
            )
        };
        match std::fs::create_dir(&config.dir) {
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => {
                return Err(trouble(error).into());
            }
            made => {
                std::env::set_current_dir(&config.dir).map_err(trouble)?;
                if made.is_ok() {
                    // Files in a new directory survive a crash only if its entry in the parent
                    // directory does.
                    File::open("..").and_then(|parent| parent.sync_all()).map_err(trouble)?;
                }
            }
        }
    }
    // As in Redis, CONFIG GET dir returns the absolute path.
    config.dir = std::env::current_dir()?;
    Ok(())
}
