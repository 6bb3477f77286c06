//! `headcount export`: writes all keys and functions as an RDB file, which Redis loads.

mod rdb_writer;

use crate::cli::ExportOptions;
use crate::follow::checkpoint::KEY_PREFIX;
use crate::follow::error::MigrateError;
use crate::remote::{
    AllKeys, KeyPage, Link, Local, Progress, RemoteError, grouped, keys, libraries, unexpected,
};
use crate::transfer::send;
use headcount_client::Reply;
use headcount_node::Node;
use headcount_rdb::value_and_state;
use headcount_replication::Payload;
use headcount_store::{Kind, Value};
use rdb_writer::{RdbWriter, Version};
use std::fmt::Write as _;
use std::fs::{self, File};
use std::io::{self, BufWriter, IsTerminal, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Number of keys that are requested at once.
const AT_ONCE: usize = 256;
/// How to load the file. Redis reads it only at its start, and writes its own when it stops.
const HOW_TO_LOAD: &str = "\
To load the file: stop Redis, store the file in its `dir` under its `dbfilename` (dump.rdb), and start Redis.
With `appendonly yes` Redis ignores the file: start it with `--appendonly no`, then run CONFIG SET appendonly yes.
";

/// Runs `headcount export`. The file goes to standard output, everything else to standard error.
///
/// # Errors
/// Fails if the server or standard output ended the export. The file then lacks its end.
pub fn export(options: &ExportOptions) -> Result<(), MigrateError> {
    if io::stdout().is_terminal() {
        return Err(MigrateError::Terminal);
    }
    let mut all = AllKeys::connect(&options.login)?;
    let out = BufWriter::with_capacity(1 << 20, io::stdout().lock());
    let mut progress = Progress::begin(0);
    let show = |bytes, keys| progress.show(bytes, keys);
    let written = write_rdb(&mut all, out, options.field_deadlines, show);
    progress.end();
    // The file is complete even if standard error is closed.
    let _ = io::stderr().write_all(written?.as_bytes());
    Ok(())
}

/// Writes the RDB file `path` of a running node, for `export-redis-data`. As in Redis, the old file
/// stays until the new one is complete and on disk.
///
/// # Errors
/// Returns why there is no new file.
pub fn save_rdb(node: &Arc<Node>, path: &Path) -> Result<(), String> {
    let temporary = PathBuf::from(format!("temp-{}.rdb", std::process::id()));
    let write = || {
        let file = File::create(&temporary).map_err(MigrateError::Write)?;
        let on_disk = file.try_clone().map_err(MigrateError::Write)?;
        let out = BufWriter::with_capacity(1 << 20, file);
        write_rdb(&mut AllKeys::of(Local::running(node.clone())), out, false, |_, _| {})?;
        let named = on_disk.sync_all().and_then(|()| fs::rename(&temporary, path));
        named.map_err(MigrateError::Write)
    };
    write().map_err(|error| {
        // It would only take space. The error that matters is the one of writing.
        let _ = fs::remove_file(&temporary);
        error.to_string()
    })
}

/// Writes everything to `out`, and returns a summary for the user. `progress` gets the bytes and
/// keys so far.
fn write_rdb<W: Write>(
    all: &mut AllKeys,
    out: W,
    field_deadlines: bool,
    progress: impl FnMut(u64, u64),
) -> Result<String, MigrateError> {
    let libraries = libraries(all.link())?;
    let version = match (field_deadlines, libraries.is_empty()) {
        (true, _) => Version::WithFieldDeadlines,
        (false, false) => Version::WithFunctionsOrStreams,
        (false, true) => Version::Plain,
    };
    let writer = RdbWriter::begin(out, version).map_err(MigrateError::Write)?;
    let mut export = Export { writer, version, keys: 0, kept_for_ever: 0, limits: 0 };
    export.everything(all, &libraries, progress)?;
    let summary = summary(&export, libraries.len() as u64);
    export.writer.finish().map_err(MigrateError::Write)?;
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
        Version::Plain => writeln!(text, ", for Redis 5 and later and for Valkey"),
        Version::WithFunctionsOrStreams => {
            writeln!(text, ", for Redis 7.0 and later and for Valkey")
        }
        Version::WithFieldDeadlines => writeln!(text, ", for Redis 7.4 and later"),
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
    version: Version,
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
    ) -> Result<(), MigrateError> {
        for code in libraries {
            self.writer.library(code).map_err(MigrateError::Write)?;
        }
        let mut selected = None;
        while let Some((KeyPage { db, names }, client)) = all.next_page()? {
            if selected.replace(db) != Some(db) {
                self.writer.select(db).map_err(MigrateError::Write)?;
            }
            // The positions of `headcount follow` mean nothing to Redis.
            let is_data = |name: &Vec<u8>| !name.starts_with(KEY_PREFIX.as_bytes());
            let names: Vec<_> = names.into_iter().filter(is_data).collect();
            for names in names.chunks(AT_ONCE) {
                self.page(client, names)?;
                progress(self.writer.bytes(), self.keys);
            }
        }
        Ok(())
    }

    fn page(&mut self, client: &mut dyn Link, names: &[Vec<u8>]) -> Result<(), MigrateError> {
        let commands = |name| [vec![&b"PEXPIRETIME"[..], name], vec![&b"DUMP"[..], name]];
        let commands: Vec<Vec<&[u8]>> = names.iter().flat_map(|name| commands(name)).collect();
        send(client, &commands)?;
        for name in names {
            let mut receive = || client.receive().map_err(RemoteError::Broken);
            match (receive()?, receive()?) {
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
    ) -> Result<(), MigrateError> {
        const STREAM: u8 = 19;
        let Some((encoded, state)) = value_and_state(payload) else {
            // Only what Redis does not have stands alone. Older servers do so with all types.
            let state = Payload::decode(payload).map_err(|_| MigrateError::OldServer)?;
            return match state.state.kind(state.read_ms) {
                Some(Kind::Limit) | None => {
                    self.limits += 1;
                    Ok(())
                }
                Some(_) => Err(MigrateError::OldServer),
            };
        };
        if encoded.first() == Some(&STREAM) && self.version == Version::Plain {
            self.version = Version::WithFunctionsOrStreams;
        }
        let timed = self.fields_with_deadlines(name, encoded, &state);
        let encoded = timed.as_deref().unwrap_or(encoded);
        self.writer.key(name, deadline_ms, encoded).map_err(MigrateError::Write)?;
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
        let value = Value::of_state(name, state, read_ms)?;
        let lost = match &value {
            Value::Hash(fields) => fields.iter().filter(|field| field.2.is_some()).count(),
            Value::Set(members) => members.iter().filter(|member| member.1.is_some()).count(),
            Value::Sorted(members) => members.iter().filter(|member| member.2.is_some()).count(),
            Value::Text(_) | Value::List(_) | Value::Stream(_) | Value::Members(_) => 0,
        };
        match &value {
            Value::Hash(fields) if lost > 0 && self.version == Version::WithFieldDeadlines => {
                let fields =
                    fields.iter().map(|(name, text, at_ms)| (&name[..], &text[..], *at_ms));
                let mut timed = Vec::new();
                headcount_rdb::Value::TimedHash(fields.collect()).write(None, &mut timed);
                Some(timed)
            }
            _ => {
                self.kept_for_ever += lost as u64;
                None
            }
        }
    }
}
