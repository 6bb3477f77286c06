//! Writes all keys of a running server or cluster to a backup: `headcount dump` to standard output.

mod output;
mod schedule;
mod series;

pub use schedule::Schedule;

use std::io::{self, IsTerminal, Write};
use std::time::Instant;

use crate::backup::{BackupError, BackupScope};
use crate::cli::Login;
use crate::remote::{self, CommandRunner, ProgressMeter, RemoteError, grouped};
use headcount_base::KEY_SLOTS;
use headcount_client::{Client, Reply};
use output::{BackupOutput, Dumped};

/// Runs `headcount dump`. The backup goes to standard output, everything else to standard error.
///
/// # Errors
/// Fails if the server or standard output ended the dump. The backup then lacks its footer, so it
/// cannot be mistaken for a complete one. Also fails if linearizable keys cannot be read. The
/// backup then has everything else, and says what it lacks.
pub fn dump(login: &Login) -> Result<(), BackupError> {
    if io::stdout().is_terminal() {
        return Err(BackupError::OutputIsTerminal);
    }
    let mut first = remote::connect(login)?;
    let out = io::BufWriter::with_capacity(1 << 20, io::stdout().lock());
    let mut output = BackupOutput::begin(out, node_id(&mut first)?, &BackupScope::Dump)?;
    output.add_linearizable(&mut first)?;
    let (begun, mut progress) = (Instant::now(), ProgressMeter::begin(0));
    let result = add_groups(&mut output, first, login, &mut progress);
    progress.end();
    result?;
    let Dumped { contents, bytes, gap } = output.finish()?;
    let (megabytes, seconds) = (bytes as f64 / 1e6, begun.elapsed().as_secs_f64());
    let (keys, more) = (grouped(contents.keys), contents.besides_keys());
    write!(io::stderr(), "Dumped {keys} keys to {megabytes:.1} MB in {seconds:.1} s\n{more}").ok();
    gap.map_or(Ok(()), |gap| Err(BackupError::Incomplete(gap)))
}

/// Adds one moment of each node group. Fails unless the groups had each slot exactly once at their
/// moments.
fn add_groups<W: Write>(
    output: &mut BackupOutput<W>,
    mut first: Client,
    login: &Login,
    progress: &mut ProgressMeter,
) -> Result<(), BackupError> {
    let mut show = |dumped: &Dumped| progress.show(dumped.bytes, dumped.contents.keys);
    let mut slots = Vec::new();
    if remote::has_all_keys(&mut first)? {
        slots = output.add_moment(&mut first, &mut show)?;
    } else {
        for login in remote::group_logins(&mut first, login)? {
            let mut node = remote::connect(&login).map_err(|it| RemoteError::OfGroup(it.into()))?;
            slots.extend(output.add_moment(&mut node, &mut show)?);
        }
    }
    slots.sort_unstable();
    let is_whole = slots.into_iter().eq(0..KEY_SLOTS as i64);
    if is_whole { Ok(()) } else { Err(BackupError::SlotsMissing) }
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
