//! `headcount import`: writes the data files of Redis or Valkey to a running server with ordinary
//! commands.
//!
//! The keys of an RDB file are sent while the file is read, so memory does not depend on its size.
//! An append-only file is a history of commands, which a scratch server runs first.

mod aof_replay;
mod at_start;
mod capabilities;
mod error;
mod files;
mod key_sender;
mod key_writer;
mod rdb_import;
mod scratch_copy;
mod summary;

use std::io::{self, Write};
use std::path::Path;
use std::time::Instant;

pub use at_start::{Importing, StartImport};
pub(crate) use error::ImportError;

use crate::cli::{ImportOptions, KeyMap};
use crate::remote::{self, CommandRunner, ProgressMeter};
use aof_replay::AofReplay;
use files::{FileSource, ImportFiles, open};
use headcount_command::LocalClient;
use headcount_rdb::{DataFile, Reader};
use rdb_import::{RdbDestination, import_rdb};
use summary::ImportSummary;

#[derive(Clone, Debug, Default)]
pub struct ImportSettings {
    pub(crate) map: KeyMap,
    /// Whether keys that already exist on the server are left unchanged.
    pub(crate) keep_existing: bool,
}

/// Runs `headcount import`. Progress goes to standard error, the summary to standard output.
///
/// # Errors
/// Fails if the file or the server ended the import, or if the server refused some keys. The
/// summary still lists what was imported.
pub fn run(options: &ImportOptions) -> Result<(), ImportError> {
    let source = RedisData::open(&options.file)?;
    let mut client = remote::connect(&options.login)?;
    let settings =
        ImportSettings { map: options.map.clone(), keep_existing: options.keep_existing };
    let (begun, mut progress) = (Instant::now(), ProgressMeter::begin(source.files.bytes()));
    let (summary, result) = source.import(&settings, &mut client, &mut progress);
    progress.end();
    let read_bytes = progress.total(0);
    write!(io::stdout(), "{}", summary.report(read_bytes, begun.elapsed())).ok();
    match result {
        Err(error) => Err(ImportError::Ended { error: error.into(), count: summary.keys() }),
        Ok(()) => {
            summary.problems().map_or(Ok(()), |problems| Err(ImportError::Refusals(problems)))
        }
    }
}

/// Returns the database in which the stream of the server that has sent an RDB file begins.
pub(crate) fn stream_db(file: &Path) -> Result<u64, ImportError> {
    match open(file)? {
        DataFile::Rdb(reader) => Ok(reader.stream_db().unwrap_or_default()),
        DataFile::Log(_) => Err(ImportError::NotRdb { file: file.to_owned() }),
    }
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
    let DataFile::Rdb(mut reader) = open(file)? else {
        return Err(ImportError::NotRdb { file: file.to_owned() });
    };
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
            (DataFile::Rdb(mut reader), [file]) if !is_log && !reader.begins_log() => {
                let destination = RdbDestination::Server(settings);
                let (summary, result) =
                    import_rdb(file, &mut reader, runner, destination, progress);
                let result = result.and_then(|()| check_end(file, &mut reader));
                progress.next_file(reader.offset());
                (summary, result)
            }
            (first, paths) => AofReplay::new(settings, progress).run(paths, first, runner),
        }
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
