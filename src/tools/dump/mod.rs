//! Writes all keys of a running server or cluster to a backup: `headcount dump` to standard output.

mod output;
mod schedule;
mod series;

pub use schedule::Schedule;

use std::io::{self, IsTerminal, Write};
use std::time::Instant;

use crate::backup::BackupError;
use crate::backup::{BackupKey, BackupScope, BackupWriter};
use crate::cli::Login;
use crate::remote::{
    self, AllKeys, CommandBatch, CommandRunner, KeyPage, ProgressMeter, grouped, receive,
};
use headcount_client::Reply;
use headcount_log::{FileHeader, LogIdentity};
use headcount_node::clock::unix_ms;
use headcount_rdb::state_in;
use output::{BackupOutput, Dumped};

/// Number of keys that are requested at once.
const AT_ONCE: usize = 256;

/// Runs `headcount dump`. The backup goes to standard output, everything else to standard error.
///
/// # Errors
/// Fails if the server or standard output ended the dump. The backup then lacks its footer, so it
/// cannot be mistaken for a complete one. Also fails, with a valid backup of everything else, if
/// too few voters of linearizable keys answer.
pub fn dump(login: &Login) -> Result<(), BackupError> {
    if io::stdout().is_terminal() {
        return Err(BackupError::OutputIsTerminal);
    }
    let mut all = AllKeys::connect(login)?;
    let node = node_id(all.runner())?;
    let out = io::BufWriter::with_capacity(1 << 20, io::stdout().lock());
    let (begun, mut progress) = (Instant::now(), ProgressMeter::begin(0));
    let show = |bytes, keys| progress.show(bytes, keys);
    let result = write_backup(&mut all, node, &BackupScope::Dump, out, show);
    progress.end();
    let Dumped { contents, bytes, gaps, lacks_voters } = result?;
    let (megabytes, seconds) = (bytes as f64 / 1e6, begun.elapsed().as_secs_f64());
    let (keys, more) = (grouped(contents.keys), contents.besides_keys());
    write!(io::stderr(), "Dumped {keys} keys to {megabytes:.1} MB in {seconds:.1} s\n{more}").ok();
    if lacks_voters {
        return Err(BackupError::VotersAway);
    }
    gaps.iter().for_each(|gap| drop(writeln!(io::stderr(), "{gap}")));
    Ok(())
}

/// Writes the tokens of ONCE, the linearizable keys and all other keys to `out`. `progress` gets
/// the bytes and keys so far. Fails if the server or `out` ended the backup, which then lacks its
/// footer.
fn write_backup<W: Write>(
    all: &mut AllKeys,
    node: u32,
    scope: &BackupScope,
    out: W,
    mut progress: impl FnMut(u64, u64),
) -> Result<Dumped, BackupError> {
    let header = FileHeader {
        identity: LogIdentity { node, incarnation: scope.encode() },
        number: unix_ms(),
        salt: rand::random(),
    };
    let mut output = BackupOutput::new(BackupWriter::begin(out, &header)?);
    output.add_tokens(all.runner())?;
    output.add_linearizable(all.runner())?;
    while let Some((KeyPage { db, names }, runner)) = all.next_page()? {
        for names in names.chunks(AT_ONCE) {
            CommandBatch::from_iter(names.iter().map(|name| [b"DUMP", &name[..]])).send(runner)?;
            for name in names {
                match receive(runner)? {
                    Reply::Bulk(payload) => {
                        // The state may be the whole payload, as for types that Redis lacks.
                        let payload = state_in(&payload).unwrap_or(payload);
                        output.add(BackupKey { db, name, payload: &payload })?;
                    }
                    // The key was deleted or expired since SCAN returned it.
                    Reply::Null => {}
                    other => return Err(remote::unexpected(&other).into()),
                }
                progress(output.dumped.bytes, output.dumped.contents.keys);
            }
        }
    }
    // The keys may show commands that have run during the dump. The nodes from which they were read
    // have the tokens of these commands.
    output.add_tokens(all.runner())?;
    for login in all.visited() {
        output.add_tokens(&mut remote::connect(login)?)?;
    }
    output.finish()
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
