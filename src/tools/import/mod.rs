//! `headcount import`: writes the data files of Redis or Valkey to a running server with ordinary
//! commands.
//!
//! The keys of an RDB file are sent while the file is read, so memory does not depend on its size.
//! An append-only file is a history of commands, which a scratch server runs first.
//!
//! The data is gone through twice. The first pass only checks it and asks which keys exist, so that
//! an import that is refused leaves the server as it was.

mod aof_replay;
mod at_start;
mod capabilities;
mod error;
mod files;
mod key_sender;
mod key_writer;
mod rdb_import;
mod scratch_copy;
mod seen_files;
mod summary;

use std::fs::Metadata;
use std::io::{self, Write};
use std::path::Path;
use std::time::Instant;

pub use at_start::{Importing, StartImport};
pub(crate) use error::ImportError;

use crate::cli::{ExistingKeys, ImportOptions, KeyMap};
use crate::remote::{self, CommandRunner, ProgressMeter, keys};
use aof_replay::AofReplay;
use files::{FileSource, ImportFiles, open};
use headcount_command::LocalClient;
use headcount_rdb::{DataFile, Reader};
use rdb_import::{RdbDestination, import_rdb};
use summary::ImportSummary;

#[derive(Clone, Debug, Default)]
pub struct ImportSettings {
    pub(crate) map: KeyMap,
    pub(crate) existing: ExistingKeys,
    /// Whether a first pass refuses data that cannot be imported completely.
    refuses_loss: bool,
    /// Whether this is the first pass, which writes nothing.
    is_check: bool,
}

impl ImportSettings {
    /// Returns the settings of the first pass, unless nothing could make it refuse the import.
    fn check(&self) -> Option<ImportSettings> {
        let is_needed = self.refuses_loss || self.existing == ExistingKeys::Refuse;
        is_needed.then(|| ImportSettings { is_check: true, ..self.clone() })
    }

    /// Fails if the first pass, with this summary and result, has found a reason not to import.
    fn admit(
        &self,
        summary: &ImportSummary,
        checked: Result<(), ImportError>,
    ) -> Result<(), ImportError> {
        let loss = match checked {
            Err(error) if !error.is_of_file() => return Err(error),
            Err(damage) => Some(damage.to_string()),
            Ok(()) => summary.losses().map(|losses| format!("{losses}; see above")),
        };
        match (loss.filter(|_| self.refuses_loss), &summary.first_existing) {
            (Some(loss), _) => Err(ImportError::WouldLose(loss)),
            (None, Some(name)) => Err(ImportError::WouldOverwrite(name.clone())),
            (None, None) => Ok(()),
        }
    }

    /// Describes what is missing after an import that has run to its end.
    fn shortfall(&self, summary: &ImportSummary) -> Option<String> {
        // A client may have written a key since the check, or --db-map may have joined databases.
        let kept = summary.kept + summary.kept_libraries;
        let clashed = (self.existing == ExistingKeys::Refuse && kept > 0)
            .then(|| format!("{} existed already", keys(kept)));
        if self.refuses_loss { summary.losses() } else { summary.problems() }.or(clashed)
    }
}

/// Runs `headcount import`. Progress goes to standard error, the summary to standard output.
///
/// # Errors
/// Fails if the check has refused the import, if the file or the server has ended it, or if the
/// server has refused some keys. The summary still lists what was imported.
pub fn run(options: &ImportOptions) -> Result<(), ImportError> {
    let source = RedisData::open(&options.file)?;
    let mut client = remote::connect(&options.login)?;
    let settings = ImportSettings {
        map: options.map.clone(),
        existing: options.existing,
        refuses_loss: !options.accept_loss,
        is_check: false,
    };
    let (begun, mut progress) = (Instant::now(), ProgressMeter::begin(source.files.bytes()));
    let (summary, result) = source.import(&settings, &mut client, &mut progress);
    progress.end();
    let read_bytes = progress.total(0);
    write!(io::stdout(), "{}", summary.report(read_bytes, begun.elapsed())).ok();
    match result {
        Err(error @ (ImportError::WouldLose(_) | ImportError::WouldOverwrite(_))) => Err(error),
        Err(error @ ImportError::Pipe { .. }) => Err(error),
        Err(error) => Err(ImportError::Ended { error: error.into(), count: summary.keys() }),
        Ok(()) => settings
            .shortfall(&summary)
            .map_or(Ok(()), |problems| Err(ImportError::Refusals(problems))),
    }
}

/// Returns the database in which the stream of the server that has sent an RDB file begins.
pub(crate) fn stream_db(file: &Path) -> Result<u64, ImportError> {
    Ok(open_rdb(file)?.stream_db().unwrap_or_default())
}

/// What [`load_file`] has found.
pub struct LoadReport {
    /// The summary for the user.
    pub(crate) report: String,
    /// The number of keys that were not loaded, for each reason.
    pub(crate) missing: Vec<(String, u64)>,
}

/// Loads an RDB file into a scratch server. Keys whose deadline has passed are loaded, too, because
/// commands that follow may renew them. Only keys that `selection` takes can count as missing.
pub(crate) fn load_file(
    file: &Path,
    scratch: &mut LocalClient,
    selection: &KeyMap,
) -> Result<LoadReport, ImportError> {
    let mut reader = open_rdb(file)?;
    let file_bytes = file.metadata().map_or(0, |metadata| metadata.len());
    let (begun, mut progress) = (Instant::now(), ProgressMeter::begin(file_bytes));
    let destination = RdbDestination::Scratch(selection);
    let (summary, loaded) = import_rdb(file, &mut reader, scratch, destination, &mut progress);
    progress.end();
    loaded.and_then(|()| check_end(file, &mut reader))?;
    Ok(LoadReport {
        report: summary.report(reader.offset(), begun.elapsed()),
        missing: summary.missing(),
    })
}

/// Data files of Redis or Valkey, of which the first has been opened.
struct RedisData {
    files: ImportFiles,
    first: DataFile<FileSource>,
}

impl RedisData {
    fn open(path: &Path) -> Result<RedisData, ImportError> {
        let files = ImportFiles::find(path)?;
        let first = open(files.paths.first().map_or(path, |path| path.as_path()))?;
        Ok(RedisData { files, first })
    }

    /// Writes all data to the server of `runner`.
    fn import(
        self,
        settings: &ImportSettings,
        runner: &mut dyn CommandRunner,
        progress: &mut ProgressMeter,
    ) -> (ImportSummary, Result<(), ImportError>) {
        let ImportFiles { paths, is_log } = self.files;
        match (self.first, paths.as_slice()) {
            (DataFile::Rdb(reader), [file]) if !is_log && !reader.begins_log() => {
                let reader = match settings.check() {
                    Some(check) => check_rdb(file, *reader, &check, runner),
                    None => Ok(*reader),
                };
                match reader {
                    Ok(reader) => rdb_pass(file, reader, settings, runner, progress),
                    Err(refusal) => (refusal.0, Err(refusal.1)),
                }
            }
            (first, paths) => AofReplay::new(settings, progress).run(paths, first, runner),
        }
    }
}

/// Runs the first pass over an RDB file, and opens the file again for the second.
fn check_rdb(
    file: &Path,
    reader: Reader<FileSource>,
    check: &ImportSettings,
    runner: &mut dyn CommandRunner,
) -> Result<Reader<FileSource>, Box<(ImportSummary, ImportError)>> {
    let Some(metadata) = file.metadata().ok().filter(Metadata::is_file) else {
        return Err((ImportSummary::default(), ImportError::Pipe { file: file.to_owned() }).into());
    };
    let mut progress = ProgressMeter::begin(metadata.len());
    let (summary, checked) = rdb_pass(file, reader, check, runner, &mut progress);
    progress.end();
    let reopened = check.admit(&summary, checked).and_then(|()| open_rdb(file));
    reopened.map_err(|error| (summary, error).into())
}

/// Goes through an RDB file that stands alone.
fn rdb_pass(
    file: &Path,
    mut reader: Reader<FileSource>,
    settings: &ImportSettings,
    runner: &mut dyn CommandRunner,
    progress: &mut ProgressMeter,
) -> (ImportSummary, Result<(), ImportError>) {
    let destination = RdbDestination::Server(settings);
    let (summary, result) = import_rdb(file, &mut reader, runner, destination, progress);
    let result = result.and_then(|()| check_end(file, &mut reader));
    progress.next_file(reader.offset());
    (summary, result)
}

fn open_rdb(file: &Path) -> Result<Reader<FileSource>, ImportError> {
    match open(file)? {
        DataFile::Rdb(reader) => Ok(*reader),
        DataFile::Log(_) => Err(ImportError::NotRdb { file: file.to_owned() }),
    }
}

/// Verifies that nothing follows an RDB file that is not the beginning of an append-only file.
fn check_end(file: &Path, reader: &mut Reader<FileSource>) -> Result<(), ImportError> {
    let is_at_end = reader.is_at_end();
    match is_at_end.map_err(|error| ImportError::file(file, error))? {
        true => Ok(()),
        false => Err(ImportError::Trailing { file: file.to_owned(), offset: reader.offset() }),
    }
}
