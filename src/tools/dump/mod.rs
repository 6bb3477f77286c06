//! Writes all keys of a running server or cluster to a backup: `headcount dump` to standard output.

mod output;
mod schedule;
mod series;

pub use schedule::Schedule;

use std::io::{self, IsTerminal, Write};
use std::time::Instant;

use crate::backup::{BackupError, BackupKey, BackupScope};
use crate::cli::DumpOptions;
use crate::remote::{self, CommandRunner, ProgressMeter, grouped, read_moment, read_moments};
use headcount_client::Reply;
use headcount_resp::info_text::field;
use output::{BackupOutput, Dumped};

/// Runs `headcount dump`. The backup goes to standard output, everything else to standard error.
///
/// # Errors
/// Fails if the server or standard output ended the dump. The backup then lacks its footer, so it
/// cannot be mistaken for a complete one. Also fails if linearizable keys cannot be read. The
/// backup then has everything else, and says what it lacks.
pub fn dump(options: &DumpOptions) -> Result<(), BackupError> {
    let &DumpOptions { ref login, own_group } = options;
    if io::stdout().is_terminal() {
        return Err(BackupError::OutputIsTerminal);
    }
    let mut first = remote::connect(login).and_then(remote::check_release)?;
    let out = io::BufWriter::with_capacity(1 << 20, io::stdout().lock());
    let mut scope = BackupScope::Dump;
    if own_group {
        let info = remote::call_for_text(&mut first, &[b"INFO", b"replication"])?;
        scope = BackupScope::Group(field(&info, "group").to_owned());
    }
    let mut output = BackupOutput::begin(out, node_id(&mut first)?, &scope)?;
    if !own_group {
        output.add_linearizable(&mut first)?;
    }
    let (begun, mut progress) = (Instant::now(), ProgressMeter::begin(0));
    let add = |db, name: &[u8], payload: &[u8]| {
        progress.show(output.dumped.bytes, || output.dumped.contents.keys);
        output.add(BackupKey { db, name, payload })
    };
    let result = match own_group {
        true => read_moment(&mut first, add).map(drop),
        false => read_moments(first, login, add),
    };
    progress.end();
    result?;
    let Dumped { contents, bytes, gap } = output.finish()?;
    let (megabytes, seconds) = (bytes as f64 / 1e6, begun.elapsed().as_secs_f64());
    let (keys, more) = (grouped(contents.keys), contents.besides_keys());
    write!(io::stderr(), "Dumped {keys} keys to {megabytes:.1} MB in {seconds:.1} s\n{more}").ok();
    gap.map_or(Ok(()), |gap| Err(BackupError::Incomplete(gap)))
}

/// Returns the node id of the server, which a backup contains for information only, or 0 if the
/// server does not report one.
fn node_id(runner: &mut dyn CommandRunner) -> Result<u32, BackupError> {
    let asked = remote::ask(runner, &[b"CLUSTER", b"MYID"])?;
    let Reply::Bulk(id) = asked else { return Ok(0) };
    let digits = String::from_utf8_lossy(&id).into_owned();
    let last = digits.get(digits.len().saturating_sub(8)..).unwrap_or_default();
    Ok(u32::from_str_radix(last, 16).unwrap_or(0))
}
