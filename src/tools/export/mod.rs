//! `headcount export`: writes the keys of one moment and the functions as an RDB file.

mod dump_file;
mod keys;
mod rdb_writer;

pub use dump_file::{remove_partial_rdb, save_rdb};

use crate::cli::ExportOptions;
use crate::remote::{
    self, ProgressMeter, RemoteError, config_value, grouped, libraries, read_moments, shown,
};
use crate::transfer::unreadable_values;
use headcount_replication::{Payload, PayloadHead};
use headcount_store::{ExportedValue, is_hidden};
use keys::{Export, Ignored};
use rdb_writer::RdbVersion;
use std::io::{self, IsTerminal, Write};

/// Why a server cannot be exported. The text is shown to the user.
#[derive(Debug, thiserror::Error)]
pub enum ExportError {
    #[error(transparent)]
    Remote(#[from] RemoteError),
    #[error("The file cannot be written: {0}")]
    Write(#[from] io::Error),
    #[error(
        "{0}The file was not completed, and no server loads it. --accept-loss writes it all the same. `headcount dump` \
         writes a backup that has everything"
    )]
    WouldLose(String),
    #[error("An RDB file is not text, so write it to a file: headcount export > dump.rdb")]
    Terminal,
}

/// How to load the file. Redis reads it only at its start, and writes its own when it stops.
const HOW_TO_LOAD: &str = "\
To load the file: stop Redis, store the file in its `dir` under its `dbfilename` (dump.rdb), and start Redis.
With `appendonly yes` Redis ignores the file: start it with `--appendonly no`, then run CONFIG SET appendonly yes.
";

/// Runs `headcount export`. The file goes to standard output, everything else to standard error.
///
/// # Errors
/// Fails if the server or standard output ended the export, or if Redis would not get all data from
/// the file. The file then lacks its end.
pub fn export(options: &ExportOptions) -> Result<(), ExportError> {
    if io::stdout().is_terminal() {
        return Err(ExportError::Terminal);
    }
    let mut first = remote::connect(&options.login).and_then(remote::check_release)?;
    let linearizable = config_value(&mut first, "linearizable-prefix")?.unwrap_or_default();
    let libraries = libraries(&mut first)?;
    let mut export = Export::begin(io::stdout().lock(), &libraries, options.field_deadlines);
    let mut progress = ProgressMeter::begin(0);
    let written = read_moments(first, &options.login, |db, name, payload| {
        progress.show(export.writer.written_bytes(), || export.keys);
        if let Some(db) = u16::try_from(db).ok().filter(|db| !is_hidden(*db)) {
            let (PayloadHead { read_ms, .. }, state) =
                Payload::decode_state(payload).map_err(unreadable_values)?;
            if let Some(value) = ExportedValue::of_decoded(name, state, read_ms.get()) {
                export.key(db, name, value);
            }
        }
        Ok::<(), ExportError>(export.writer.flush_if_full()?)
    });
    progress.end();
    written?;
    let losses = losses(&export.ignored, &linearizable);
    if !losses.is_empty() && !options.accept_loss {
        export.writer.flush()?;
        return Err(ExportError::WouldLose(losses));
    }
    let summary = summary(&export, libraries.len() as u64);
    export.writer.finish()?;
    // The file is complete even if standard error is closed.
    let _ = write!(io::stderr(), "{summary}\n{losses}{HOW_TO_LOAD}");
    Ok(())
}

fn summary<W>(export: &Export<W>, libraries: u64) -> String {
    let libraries = match libraries {
        0 => String::new(),
        1 => " and 1 function library".to_owned(),
        count => format!(" and {} function libraries", grouped(count)),
    };
    let readers = match export.version {
        RdbVersion::Plain => "Redis 5 and later and for Valkey",
        RdbVersion::WithFunctionsOrStreams => "Redis 7.0 and later and for Valkey",
        RdbVersion::WithFieldDeadlines => "Redis 7.4 and later",
    };
    format!("Exported {}{libraries}, for {readers}", remote::keys(export.keys))
}

/// Returns a line for each kind of data that Redis does not get from the file.
fn losses(ignored: &Ignored, linearizable_prefixes: &[u8]) -> String {
    let counts = [
        ("Members that would expire, and stay for ever in Redis", ignored.member_deadlines),
        (
            "Fields that would expire, and stay for ever in Redis without --field-deadlines",
            ignored.field_deadlines,
        ),
        ("Limits, which Redis does not have", ignored.limits),
    ];
    let counts = counts.into_iter().filter(|(_, count)| *count > 0);
    let lines = counts.map(|(what, count)| format!("{what}: {}\n", grouped(count)));
    let linearizable = (!linearizable_prefixes.is_empty()).then(|| {
        format!(
            "Linearizable keys, which the file lacks, begin with {}\n",
            shown(linearizable_prefixes)
        )
    });
    lines.chain(linearizable).collect()
}
