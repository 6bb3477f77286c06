//! Automatic import at startup: a server without data of its own that finds data files of Redis or
//! Valkey in its directory loads them, as Redis would.
//!
//! The import must take effect exactly once. A marker file is created before anything is written,
//! and removed when all imported data is on disk. No client is served in between. If the next start
//! finds the marker, all existing data comes from the interrupted import, so the start can
//! delete it and repeat the import.

use super::{ImportError, ImportSettings, RedisData, seen_files};
use crate::remote::ProgressMeter;
use headcount_command::LocalClient;
use headcount_config::Config;
use headcount_node::clock::unix_ms;
use headcount_node::paths::{is_present, naming};
use headcount_node::{Disk, Node, ShutdownRequest};
use headcount_store::{FUNCTIONS, Mode, Scope};
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};
use thiserror::Error;

/// Name of the marker file of an unfinished import.
const MARKER: &str = "import-unfinished";
/// Poll interval while waiting for the disk thread.
const POLL: Duration = Duration::from_millis(5);

/// Reason why a server does not start with the data that it found.
#[derive(Debug, Error)]
pub enum StartImportError {
    #[error(
        "Cannot import {}: {error}\nTo start without it, set `import-redis-data no`. `headcount import \
         --accept-loss` then imports as much as it can",
        file.display()
    )]
    Import { file: PathBuf, error: ImportError },
    #[error(
        "Cannot look for the data of Redis: {0}\nMake it readable for this user. To start without it, set \
         `import-redis-data no`"
    )]
    Unreadable(io::Error),
    #[error("Cannot write {}: {error}", file.display())]
    Marker { file: PathBuf, error: io::Error },
    #[error(
        "An import into this directory was interrupted. To repeat it, start the server without cluster-port and with the \
         files of Redis in `dir`. To continue with the part that was imported, remove {}",
        marker.display()
    )]
    Interrupted { marker: PathBuf },
    #[error(
        "Cannot import {} on a server with linearizable-prefix. Start once without the prefix, which imports the file. \
         Or set `import-redis-data no`, and run `headcount import`",
        file.display()
    )]
    Linearizable { file: PathBuf },
    #[error(
        "Redis has written {} since this server's last start, and the server has data of its own. To import the file, \
         move Headcount's log-*, snapshot-* and closed-* out of `dir`. To keep Headcount's data, move that file away, or \
         set `import-redis-data no`",
        file.display()
    )]
    Newer { file: PathBuf },
    #[error("The imported data could not be saved; see the server's log")]
    NotSaved,
    #[error("Cannot start the import: {0}")]
    Thread(io::Error),
}

/// An import that runs when the server starts.
pub struct StartImport {
    /// File to import, or `None` if only the remains of an interrupted import have to be removed.
    source: Option<PathBuf>,
    /// Path of the marker file, or `None` if the server does not persist its data.
    marker: Option<PathBuf>,
    was_interrupted: bool,
}

impl StartImport {
    /// Looks for data to import. `has_data` states whether the server has data of its own.
    /// `started_in` is the working directory at startup; data there is only reported, not imported.
    ///
    /// # Errors
    /// Fails if the directory is not writable, if data of Redis may be there but cannot be read, or
    /// if an interrupted import cannot be repeated.
    pub fn find(
        config: &Config,
        has_data: bool,
        started_in: &Path,
    ) -> Result<Option<StartImport>, StartImportError> {
        let marker = config.dir.join(MARKER);
        let was_interrupted = is_present(&marker).map_err(StartImportError::Unreadable)?;
        let imports = !has_data || was_interrupted;
        if config.keeps_data() && reason_against(config).is_none() {
            watch_files(config, imports)?;
        }
        if !imports {
            return Ok(None);
        }
        let mut source = match source_in(&config.dir, config) {
            Err(error) if reason_against(config).is_some() => {
                tracing::warn!("Cannot look for the data of Redis, which is not imported: {error}");
                None
            }
            found => found.map_err(StartImportError::Unreadable)?,
        };
        // Repeating the import would delete the imported part first, and in a cluster that would
        // delete the keys of peers.
        if was_interrupted && (source.is_none() || config.cluster_port != 0) {
            return Err(StartImportError::Interrupted { marker });
        }
        if let (Some(file), Some(why)) = (&source, reason_against(config)) {
            report_ignored(file, why);
            source = None;
        } else if let Some(file) = &source
            && !config.linearizable.prefixes.is_empty()
        {
            return Err(StartImportError::Linearizable { file: file.clone() });
        } else if source.is_none()
            && let Ok(Some(file)) = source_in(started_in, config)
        {
            report_ignored(&file, "it is not in `dir`");
        }
        if source.is_none() && !was_interrupted {
            return Ok(None);
        }
        let marker = config.keeps_data().then_some(marker);
        if let Some(file) = &marker {
            write_marker(file)
                .map_err(|error| StartImportError::Marker { file: file.clone(), error })?;
        }
        Ok(Some(StartImport { source, marker, was_interrupted }))
    }

    /// Starts to import into a node, which refuses clients until the import has succeeded. The node
    /// shuts down if the import fails.
    pub fn begin(self, node: &Arc<Node>) -> Result<Importing, StartImportError> {
        node.is_importing.store(true, Relaxed);
        let importing = node.clone();
        let work = move || {
            let result = self.run(&importing);
            if result.is_err() && importing.shutdown.requested().is_some() {
                tracing::warn!("Shutting down during the import: the next start repeats it");
                return Ok(());
            }
            match &result {
                Ok(()) => importing.is_importing.store(false, Relaxed),
                Err(error) => {
                    // The error is also logged, because nobody sees the standard error of a server
                    // in the background.
                    tracing::error!("{error}");
                    stop(&importing);
                }
            }
            result
        };
        let thread = std::thread::Builder::new().name("import".to_owned());
        let thread = thread.spawn(work).map_err(StartImportError::Thread)?;
        Ok(Importing { thread, node: node.clone() })
    }

    fn run(self, node: &Arc<Node>) -> Result<(), StartImportError> {
        if !has_loaded(node) {
            // The disk thread has logged the reason, or the server is shutting down.
            return Ok(());
        }
        if self.was_interrupted {
            tracing::warn!("The last import was interrupted: removing its keys to repeat it");
            empty(node);
        }
        if let Some(source) = &self.source {
            import(source, node)
                .map_err(|error| StartImportError::Import { file: source.clone(), error })?;
        }
        if let (Some(marker), Some(disk)) = (&self.marker, node.disk()) {
            if !save(node, disk) {
                return Err(StartImportError::NotSaved);
            }
            let removed = fs::remove_file(marker).and_then(|()| sync_folder(marker));
            removed.map_err(|error| StartImportError::Marker { file: marker.clone(), error })?;
        }
        if self.source.is_some() {
            tracing::info!("The import is complete: accepting clients");
        }
        Ok(())
    }
}

fn import(source: &Path, node: &Arc<Node>) -> Result<(), ImportError> {
    tracing::info!("Importing {}: this server has no data of its own yet", source.display());
    let data = RedisData::open(source)?;
    let (begun, mut progress) = (Instant::now(), ProgressMeter::in_log(data.files.bytes()));
    let mut runner = LocalClient::running(node.clone());
    // The marker undoes an import that fails, so no check has to precede it.
    let (summary, result) = data.import(&ImportSettings::default(), &mut runner, &mut progress);
    result?;
    let losses = summary.losses();
    for line in summary.report(progress.total(0), begun.elapsed()).lines() {
        match losses.is_some() {
            true => tracing::warn!("{line}"),
            false => tracing::info!("{line}"),
        }
    }
    // Clients would take a part of the data for all of it.
    losses.map_or(Ok(()), |losses| Err(ImportError::Refusals(losses)))
}

pub struct Importing {
    thread: JoinHandle<Result<(), StartImportError>>,
    node: Arc<Node>,
}

impl Importing {
    /// Shuts the node down and waits for the import to end.
    pub fn stop(self) -> Result<(), StartImportError> {
        stop(&self.node);
        self.thread.join().unwrap_or(Err(StartImportError::NotSaved))
    }
}

fn stop(node: &Node) {
    let (now, force) = (true, true);
    node.shutdown.request(ShutdownRequest { now, force, ..ShutdownRequest::default() });
}

/// Records the files of Redis in `dir`. Fails if one has changed, unless this start `imports`.
fn watch_files(config: &Config, imports: bool) -> Result<(), StartImportError> {
    let (log, log_folder) = log_paths(&config.dir, config);
    let parts = fs::read_dir(log_folder).into_iter().flatten().flatten().map(|part| part.path());
    let files = Vec::from_iter(parts.chain([log, config.dir.join(&config.redis_files.dbfilename)]));
    let changed = seen_files::changed(&config.dir, &files).map_err(StartImportError::Unreadable)?;
    if let Some(file) = changed.filter(|_| !imports) {
        return Err(StartImportError::Newer { file });
    }
    if let Err(error) = seen_files::record(&config.dir, &files) {
        tracing::warn!("Cannot record which files of Redis are in `dir`: {error}");
    }
    Ok(())
}

/// Returns the paths of Redis's single append-only file, and of the folder for one of several
/// parts.
fn log_paths(folder: &Path, config: &Config) -> (PathBuf, PathBuf) {
    let named = |directive: &str, name: &str| {
        let value =
            config.inert.values.get(directive).and_then(|value| std::str::from_utf8(value).ok());
        folder.join(value.unwrap_or(name))
    };
    (named("appendfilename", "appendonly.aof"), named("appenddirname", "appendonlydir"))
}

/// Returns the file that Redis would load from this directory: with `appendonly` the append-only
/// file, otherwise the RDB file. If that file is missing, the other one is used. Fails if it is
/// unknown whether the preferred file exists, because the other one may be older.
fn source_in(folder: &Path, config: &Config) -> io::Result<Option<PathBuf>> {
    let (log, log_folder) = log_paths(folder, config);
    let log_name = log.file_name().unwrap_or_default().to_string_lossy();
    let manifest = log_folder.join(format!("{log_name}.manifest"));
    let find_log = || match is_present(&manifest)? {
        false if is_present(&log)? => Ok(Some(log.clone())),
        // Parts of a log that have lost their manifest are data, too. Their import fails.
        false if !has_parts(&log_folder, &log_name)? => Ok(None),
        _ => io::Result::Ok(Some(manifest.clone())),
    };
    let rdb = folder.join(&config.redis_files.dbfilename);
    let find_rdb = || io::Result::Ok(is_present(&rdb)?.then(|| rdb.clone()));
    match config.appendonly {
        true => find_log()?.map_or_else(find_rdb, |log| Ok(Some(log))),
        false => find_rdb()?.map_or_else(find_log, |rdb| Ok(Some(rdb))),
    }
}

/// Whether a folder has files of the append-only file with this name.
fn has_parts(folder: &Path, log_name: &str) -> io::Result<bool> {
    if !is_present(folder)? {
        return Ok(false);
    }
    let entries = fs::read_dir(folder).and_then(Iterator::collect::<io::Result<Vec<_>>>);
    let (entries, prefix) =
        (entries.map_err(|error| naming(folder, &error))?, format!("{log_name}."));
    Ok(entries.iter().any(|entry| entry.file_name().to_string_lossy().starts_with(&prefix)))
}

/// Returns the reason why a server with this configuration does not import automatically.
fn reason_against(config: &Config) -> Option<&'static str> {
    if config.cluster_port != 0 {
        Some("nodes of a cluster do not import by themselves; run the command for one of them")
    } else {
        (!config.redis_files.are_imported).then_some("import-redis-data is off")
    }
}

/// Logs that a file was found but not imported, with the command to import it.
fn report_ignored(source: &Path, why: &str) {
    let source = source.display();
    tracing::warn!(
        "Redis data in {source} is not imported: {why}. To import it: headcount import {source}"
    );
}

fn write_marker(file: &Path) -> io::Result<()> {
    File::create(file)?.sync_all()?;
    sync_folder(file)
}

fn sync_folder(file: &Path) -> io::Result<()> {
    file.parent().map_or(Ok(()), |folder| File::open(folder)?.sync_all())
}

/// Waits until the node has loaded its own data. Returns `false` if loading fails or the node is
/// shutting down.
fn has_loaded(node: &Node) -> bool {
    while let Some(disk) = node.disk()
        && disk.is_loading()
    {
        if disk.loading_error().is_some() || node.shutdown.requested().is_some() {
            return false;
        }
        std::thread::sleep(POLL);
    }
    true
}

/// Removes all keys and functions.
fn empty(node: &Node) {
    let databases = (0..node.keyspace.databases()).chain([FUNCTIONS]);
    for db in databases.filter(|db| node.keyspace.is_in_use(*db)) {
        node.keyspace.open(Scope::All(&[db]), Mode::Exclusive, unix_ms()).databases().flush(db);
    }
}

/// Waits until the log has all data, or else a new snapshot. Returns whether that succeeded.
fn save(node: &Node, disk: &Disk) -> bool {
    if disk.is_logging() {
        return disk.wait_until_logged(node);
    }
    let number = disk.snapshots.request_another();
    disk.request_write();
    while node.shutdown.requested().is_none() {
        let snapshot = disk.snapshots.get();
        if snapshot.ended >= number {
            return !snapshot.has_last_failed();
        }
        std::thread::sleep(POLL);
    }
    false
}
