//! Imports append-only files by replaying them in a scratch server and then copying its keys to the
//! target server.

use super::ImportSettings;
use super::error::ImportError;
use super::files::{FileSource, open};
use super::key_writer::KeyWriter;
use super::rdb_import::{RdbDestination, import_rdb};
use super::scratch_copy::copy_all;
use super::summary::ImportSummary;
use crate::remote::{CommandRunner, ProgressMeter, shown};
use crate::transfer::{concerns, run_on, run_replicated};
use headcount_command::LocalClient;
use headcount_command::table::Flags;
use headcount_command::{Args, registry};
use headcount_node::clock::unix_ms;
use headcount_rdb::{CommandReader, Damage, DataFile, Problem, ReadError};
use headcount_resp::Words;
use std::path::{Path, PathBuf};

/// The only command that is replayed although it does not write.
const SELECT: &[u8] = b"select";

/// A replay of append-only files.
pub(crate) struct AofReplay<'a> {
    settings: &'a ImportSettings,
    scratch: LocalClient,
    summary: ImportSummary,
    progress: &'a mut ProgressMeter,
    /// Commands since MULTI. They run at EXEC, because the last transaction of a file may be
    /// incomplete.
    transaction: Option<Vec<Words>>,
}

impl<'a> AofReplay<'a> {
    pub(crate) fn new(
        settings: &'a ImportSettings,
        progress: &'a mut ProgressMeter,
    ) -> AofReplay<'a> {
        let (scratch, summary) = (LocalClient::scratch(), ImportSummary::default());
        AofReplay { settings, scratch, summary, progress, transaction: None }
    }

    /// Replays all files and writes the resulting keys to `runner`. `first` is the first file,
    /// already opened. If a file is damaged and the settings allow it, everything before the damage
    /// is imported.
    pub(crate) fn run(
        mut self,
        paths: &[PathBuf],
        first: DataFile<FileSource>,
        runner: &mut dyn CommandRunner,
    ) -> (ImportSummary, Result<(), ImportError>) {
        let read = self.read(paths, first);
        if read.as_ref().is_err_and(|error| !error.is_of_file()) {
            return (self.summary, read);
        }
        if let Some(check) = self.settings.check() {
            let mut writer = KeyWriter::new(runner, &check);
            *writer.summary() = self.summary.clone();
            let checked = match &read {
                Err(damage) if check.refuses_loss => {
                    Err(ImportError::WouldLose(damage.to_string()))
                }
                _ => {
                    let copied = copy_all(&mut self.scratch, &mut writer);
                    check.admit(writer.summary(), copied)
                }
            };
            if checked.is_err() {
                return (writer.sender.summary, checked);
            }
        }
        let mut writer = KeyWriter::new(runner, self.settings);
        *writer.summary() = self.summary;
        let written = copy_all(&mut self.scratch, &mut writer);
        (writer.sender.summary, written.and(read))
    }

    fn read(&mut self, paths: &[PathBuf], first: DataFile<FileSource>) -> Result<(), ImportError> {
        let mut first = Some(first);
        for (at, path) in paths.iter().enumerate() {
            let file = first.take().map_or_else(|| open(path), Ok)?;
            let mut log = match file {
                DataFile::Log(log) => log,
                DataFile::Rdb(mut reader) => {
                    let (runner, to) =
                        (&mut self.scratch, RdbDestination::Scratch(&self.settings.map));
                    let (summary, result) =
                        import_rdb(path, &mut reader, runner, to, self.progress);
                    self.summary.add_problems(summary);
                    result?;
                    CommandReader::after(*reader)
                }
            };
            self.commands(path, &mut log, at + 1 == paths.len())?;
            self.progress.next_file(log.offset());
        }
        Ok(())
    }

    /// Replays the commands of a file. Only the last file may end within a command or a
    /// transaction, as a crash can leave it. Redis ignores such an incomplete end as well.
    fn commands(
        &mut self,
        file: &Path,
        log: &mut CommandReader<FileSource>,
        is_last: bool,
    ) -> Result<(), ImportError> {
        // Offset of the last command outside a transaction. While one is open, that is its MULTI.
        let mut begun_at = log.offset();
        let is_cut = loop {
            match log.next_command() {
                Ok(true) => {}
                Ok(false) => break false,
                Err(ReadError::Damaged(Damage { problem: Problem::CutShort, .. })) => break true,
                Err(error) => return Err(ImportError::file(file, error)),
            }
            if self.transaction.is_none() {
                begun_at = log.begins_at();
            }
            self.command(Words::new(log.words()), log.begins_at());
            self.progress.show(log.offset(), || 0);
        };
        let offset = match self.transaction.take() {
            Some(_) => begun_at,
            None if is_cut => log.begins_at(),
            None => return Ok(()),
        };
        if !is_last {
            let damage = Damage { offset, problem: Problem::CutShort };
            return Err(ImportError::file(file, damage.into()));
        }
        self.summary.cut_bytes = log.offset() - offset;
        Ok(())
    }

    fn command(&mut self, words: Words, at: u64) {
        let name = Args::of(&words).get(0).unwrap_or_default().to_ascii_lowercase();
        match (name.as_slice(), &mut self.transaction) {
            (b"multi", transaction) => *transaction = Some(Vec::new()),
            (b"exec", transaction) => {
                for words in transaction.take().unwrap_or_default() {
                    self.execute(&words, at);
                }
            }
            (_, Some(transaction)) => transaction.push(words),
            (_, None) => self.execute(&words, at),
        }
    }

    fn execute(&mut self, words: &Words, at: u64) {
        let args = Args::of(words);
        let name = args.get(0).unwrap_or_default().to_ascii_lowercase();
        let writes = Flags::WRITE.or(Flags::MAY_WRITE);
        let is_harmless = |flags: Flags| name != SELECT && flags.and(writes) == Flags::NONE;
        if registry::named(args).is_some_and(|entry| is_harmless(entry.command.flags)) {
            return self.summary.ignore(format!("command {}", shown(&name)));
        }
        let result = run_replicated(&mut self.scratch, args, unix_ms(), run_on);
        if let Err(reason) = result
            && concerns(&self.settings.map, args)
        {
            self.summary.fail(at, &name, args.get(1).unwrap_or_default(), reason);
        }
    }
}
