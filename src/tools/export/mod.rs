//! `headcount export`: writes all keys and functions as an RDB file, which Redis loads.

mod rdb_writer;

use crate::cli::ExportOptions;
use crate::compat;
use crate::remote::{
    AllKeys, CommandBatch, CommandRunner, KeyPage, ProgressMeter, RemoteError, grouped, keys,
    libraries, receive, unexpected,
};
use crate::transfer::{is_abandoned, is_checkpoint, remove_files, write_atomically};
use headcount_client::Reply;
use headcount_command::LocalClient;
use headcount_node::Node;
use headcount_rdb::{value_and_state, write_value};
use headcount_replication::Payload;
use headcount_store::{Kind, Value};
use rdb_writer::{RdbVersion, RdbWriter};
use std::fmt::Write as _;
use std::io::{self, BufWriter, IsTerminal, Write};
use std::path::Path;
use std::sync::Arc;

/// Why a server cannot be exported. The text is shown to the user.
#[derive(Debug, thiserror::Error)]
pub enum ExportError {
    #[error(transparent)]
    Remote(#[from] RemoteError),
    #[error("The file cannot be written: {0}")]
    Write(#[from] io::Error),
    #[error(
        "This server is older than `headcount export`, and cannot write its values for Redis. Update it first"
    )]
    OldServer,
    #[error("An RDB file is not text, so write it to a file: headcount export > dump.rdb")]
    Terminal,
}

/// Number of keys that are requested at once.
const AT_ONCE: usize = 256;
/// The name of the file of `export-redis-data` while it is written.
const PARTIAL_RDB: &str = "headcount-export.part";
/// How to load the file. Redis reads it only at its start, and writes its own when it stops.
const HOW_TO_LOAD: &str = "\
To load the file: stop Redis, store the file in its `dir` under its `dbfilename` (dump.rdb), and start Redis.
With `appendonly yes` Redis ignores the file: start it with `--appendonly no`, then run CONFIG SET appendonly yes.
";

/// Runs `headcount export`. The file goes to standard output, everything else to standard error.
///
/// # Errors
/// Fails if the server or standard output ended the export. The file then lacks its end.
pub fn export(options: &ExportOptions) -> Result<(), ExportError> {
    if io::stdout().is_terminal() {
        return Err(ExportError::Terminal);
    }
    let mut all = AllKeys::connect(&options.login)?;
    let out = BufWriter::with_capacity(1 << 20, io::stdout().lock());
    let mut progress = ProgressMeter::begin(0);
    let show = |bytes, keys| progress.show(bytes, keys);
    let written = write_rdb(&mut all, out, options.field_deadlines, show);
    progress.end();
    // The file is complete even if standard error is closed.
    let _ = io::stderr().write_all(written?.as_bytes());
    Ok(())
}

/// Writes the RDB file `path` of a running node, for `export-redis-data`. As in Redis, the old file
/// stays until the new one is complete and on disk.
pub fn save_rdb(node: &Arc<Node>, path: &Path) -> Result<(), String> {
    let written = write_atomically(Path::new(PARTIAL_RDB), path, ExportError::Write, |out| {
        write_rdb(&mut AllKeys::of(LocalClient::running(node.clone())), out, false, |_, _| {})
            .map(drop)
    });
    written.map_err(|error| error.to_string())
}

/// Removes what a server has left that was killed in [`save_rdb`]. The caller has locked `dir`.
pub fn remove_partial_rdb(node: &Node) {
    let exports = node.config().redis_files.are_exported;
    remove_files(Path::new("."), |path| {
        path.ends_with(PARTIAL_RDB) || exports && compat::is_partial_rdb(path) && is_abandoned(path)
    });
}

/// Writes everything to `out`, and returns a summary for the user. `progress` gets the bytes and
/// keys so far.
fn write_rdb<W: Write>(
    all: &mut AllKeys,
    out: W,
    field_deadlines: bool,
    progress: impl FnMut(u64, u64),
) -> Result<String, ExportError> {
    let libraries = libraries(all.runner())?;
    let version = match (field_deadlines, libraries.is_empty()) {
        (true, _) => RdbVersion::WithFieldDeadlines,
        (false, false) => RdbVersion::WithFunctionsOrStreams,
        (false, true) => RdbVersion::Plain,
    };
    let writer = RdbWriter::begin(out, version)?;
    let mut export = Export { writer, version, keys: 0, kept_for_ever: 0, limits: 0 };
    export.everything(all, &libraries, progress)?;
    let summary = summary(&export, libraries.len() as u64);
    export.writer.finish()?;
    Ok(summary)
}

fn summary<W>(export: &Export<W>, libraries: u64) -> String {
    let mut text = format!("Exported {}", keys(export.keys));
    // Writing to a string does not fail.
    let _ = match libraries {
        0 => Ok(()),
        1 => write!(text, " and 1 function library"),
        count => write!(text, " and {} function libraries", grouped(count)),
    };
    let _ = match export.version {
        RdbVersion::Plain => writeln!(text, ", for Redis 5 and later and for Valkey"),
        RdbVersion::WithFunctionsOrStreams => {
            writeln!(text, ", for Redis 7.0 and later and for Valkey")
        }
        RdbVersion::WithFieldDeadlines => writeln!(text, ", for Redis 7.4 and later"),
    };
    if export.kept_for_ever > 0 {
        let count = grouped(export.kept_for_ever);
        let _ = writeln!(
            text,
            "Members and fields that would expire, and stay for ever in Redis: {count}"
        );
    }
    if export.limits > 0 {
        let _ = writeln!(text, "Limits, which Redis does not have: {}", grouped(export.limits));
    }
    text + HOW_TO_LOAD
}

struct Export<W> {
    writer: RdbWriter<W>,
    /// What is needed to read the file. The header may have a lower one, as streams come late.
    version: RdbVersion,
    keys: u64,
    /// Members and fields with deadlines that the file does not have.
    kept_for_ever: u64,
    /// Limits, which Redis does not have.
    limits: u64,
}

impl<W: Write> Export<W> {
    fn everything(
        &mut self,
        all: &mut AllKeys,
        libraries: &[Vec<u8>],
        mut progress: impl FnMut(u64, u64),
    ) -> Result<(), ExportError> {
        for code in libraries {
            self.writer.library(code)?;
        }
        let mut selected = None;
        while let Some((KeyPage { db, mut names }, client)) = all.next_page()? {
            if selected.replace(db) != Some(db) {
                self.writer.select(db)?;
            }
            names.retain(|name| !is_checkpoint(name));
            for names in names.chunks(AT_ONCE) {
                self.page(client, names)?;
                progress(self.writer.bytes(), self.keys);
            }
        }
        Ok(())
    }

    fn page(
        &mut self,
        client: &mut dyn CommandRunner,
        names: &[Vec<u8>],
    ) -> Result<(), ExportError> {
        let commands = names.iter().flat_map(|name| [[b"PEXPIRETIME", &name[..]], [b"DUMP", name]]);
        CommandBatch::from_iter(commands).send(client)?;
        for name in names {
            match (receive(client)?, receive(client)?) {
                (Reply::Integer(deadline_ms), Reply::Bulk(payload)) => {
                    self.key(name, u64::try_from(deadline_ms).ok(), &payload)?;
                }
                // The key was deleted or expired since SCAN returned it.
                (_, Reply::Null) => {}
                (_, other) => return Err(unexpected(&other).into()),
            }
        }
        Ok(())
    }

    fn key(
        &mut self,
        name: &[u8],
        deadline_ms: Option<u64>,
        payload: &[u8],
    ) -> Result<(), ExportError> {
        const STREAM: u8 = 19;
        let Some((encoded, state)) = value_and_state(payload) else {
            // Only what Redis does not have stands alone. Older servers do so with all types.
            let state = Payload::decode(payload).map_err(|_| ExportError::OldServer)?;
            return match state.state.kind(state.read_ms.get()) {
                Some(Kind::Limit) | None => {
                    self.limits += 1;
                    Ok(())
                }
                Some(_) => Err(ExportError::OldServer),
            };
        };
        if encoded.first() == Some(&STREAM) && self.version == RdbVersion::Plain {
            self.version = RdbVersion::WithFunctionsOrStreams;
        }
        let timed = self.fields_with_deadlines(name, encoded, &state);
        let encoded = timed.as_deref().unwrap_or(encoded);
        self.writer.key(name, deadline_ms, encoded)?;
        self.keys += 1;
        Ok(())
    }

    /// Encodes a hash whose fields have deadlines, if the file is to have these. Otherwise counts
    /// the members and fields that lose theirs.
    fn fields_with_deadlines(
        &mut self,
        name: &[u8],
        encoded: &[u8],
        state: &[u8],
    ) -> Option<Vec<u8>> {
        const TEXT: u8 = 0;
        const LIST: u8 = 1;
        if let Some(&TEXT | &LIST) = encoded.first() {
            return None;
        }
        let Payload { state, read_ms, .. } = Payload::decode(state).ok()?;
        let value = Value::of_state(name, state, read_ms.get())?;
        let expiring = value.rdb_elements().filter(|it| it.deadline_ms().is_some()).count() as u64;
        let is_kept =
            matches!(value, Value::Hash(_)) && self.version == RdbVersion::WithFieldDeadlines;
        if expiring > 0 && is_kept {
            let mut timed = Vec::new();
            write_value(headcount_rdb::Kind::TimedHash, value.rdb_elements(), &mut timed);
            return Some(timed);
        }
        self.kept_for_ever += expiring;
        None
    }
}
