//! `headcount check` and `headcount repair` for the log of a voter.
//!
//! A voter that has lost a promise or a state could undo acknowledged writes. So a log is only
//! copied if it is complete. Otherwise the node must start as a new voter, and the values that can
//! still be read are saved as commands.

use super::{LogContents, read_all, text};
use headcount_log::{Directory, FileContents, check, find, repair};
use headcount_paxos::configuration::{Configuration, VoterSet};
use headcount_paxos::message::VoterRecord;
use headcount_paxos::register::{State, StateChange};
use headcount_paxos::settings::PaxosSettings;
use headcount_paxos::{Engine, NodeId, ProcessId, Range};
use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};

/// Whether a folder holds the log of a voter. The folder's name does not matter, because a voter
/// that starts from an incomplete copy could undo acknowledged writes whatever the folder is
/// called.
pub fn is_voters(folder: &Path) -> bool {
    let Ok(report) = check(&Directory::new(folder)) else { return false };
    // Voter logs are recognised by the identity that `VoterLog::open_in` writes, in which the node
    // id repeats the upper half of the incarnation. Only the main data directory has a lock file,
    // and it is never a voter's log.
    let is_voters = |contents: &FileContents| match contents {
        FileContents::Segment { header, .. } | FileContents::Snapshot { header, .. } => {
            u64::from(header.identity.node) == header.identity.incarnation >> 32
        }
        FileContents::Unfinished | FileContents::Unreadable(_) => false,
    };
    !folder.join("headcount.lock").exists()
        && report.files.iter().any(|file| is_voters(&file.contents))
}

/// Checks a log and describes it: the voter's id and the number of registers.
///
/// # Errors
/// A node would refuse to start with this log, for the reason returned.
pub fn check_log(folder: &Path) -> Result<String, String> {
    let directory = Directory::new(folder);
    let found = find(&directory).map_err(text)?;
    let mut stored = LogContents::default();
    let recovered = read_all(&directory, &found, &mut stored)?;
    stored.check_complete(&recovered)?;
    let Some(voter) = stored.voter else { return Ok("No voter has used this log yet".to_owned()) };
    let registers = engine(stored.records)?.registers();
    Ok(format!("This is the log of voter {:016x}, with {registers} registers", voter.node))
}

/// Copies a complete log. If records are missing, saves the readable values next to `into` as
/// commands instead.
///
/// # Errors
/// A file cannot be read or written, or exists already.
pub fn repair_log(from: &Path, into: &Path) -> Result<String, String> {
    if fs::read_dir(into).is_ok_and(|mut files| files.next().is_some()) {
        return Err(format!("{} is not empty", into.display()));
    }
    // The copy gets its final name last, so that a partial copy is never taken for a log.
    let unfinished = beside(into, ".unfinished");
    let failed = |error| format!("{}: {error}", unfinished.display());
    fs::create_dir(&unfinished).map_err(failed)?;
    let shown = from.display();
    let Err(damage) = check_log(from) else {
        copy_whole(from, &unfinished).and_then(|()| put(&unfinished, into)).map_err(failed)?;
        let into = into.display();
        return Ok(format!(
            "{into} is a copy of the voter in {shown}: start a server with one of them, never with both"
        ));
    };
    let values = beside(into, ".resp");
    let salvaged = salvage(from, &unfinished, &values);
    fs::remove_dir_all(&unfinished).map_err(failed)?;
    let left = match salvaged {
        Ok(count) => format!(
            "{0} has {count} values that could still be read, as commands. They may be outdated, so use them only if no \
             other voter is left: redis-cli --pipe < {0}",
            values.display()
        ),
        Err(error) => format!("No values could be read: {error}"),
    };
    Ok(format!(
        "{shown}: {damage}\nThis voter has lost records. If it went on voting, acknowledged writes could be undone, so its \
         log was not copied. Start the server without this folder: it fetches the keys from the other voters, and votes \
         again after CLUSTER VOTER ADD.\n{left}"
    ))
}

/// Copies the files byte by byte, so that a node finds exactly the same log.
fn copy_whole(from: &Path, into: &Path) -> io::Result<()> {
    for entry in fs::read_dir(from)? {
        let (name, copy) = entry.map(|entry| (entry.path(), into.join(entry.file_name())))?;
        if name.is_file() {
            fs::copy(name, &copy)?;
            File::open(copy)?.sync_all()?;
        }
    }
    File::open(into)?.sync_all()
}

/// Renames a folder durably.
fn put(folder: &Path, name: &Path) -> io::Result<()> {
    fs::rename(folder, name)?;
    let parent = name.parent().filter(|parent| !parent.as_os_str().is_empty());
    File::open(parent.unwrap_or(Path::new(".")))?.sync_all()
}

/// Saves the values that can be read; returns their number.
fn salvage(from: &Path, scratch: &Path, values: &Path) -> Result<usize, String> {
    let scratch = Directory::new(scratch);
    repair(&Directory::new(from), &scratch, rand::random()).map_err(text)?;
    let mut stored = LogContents::default();
    let found = find(&scratch).map_err(text)?;
    // Records after one that cannot be decoded are lost as well.
    let _ = read_all(&scratch, &found, &mut stored);
    write_values(&engine(stored.records)?, values)
        .map_err(|error| format!("{}: {error}", values.display()))
}

/// Appends `end` to the last component of a path.
fn beside(path: &Path, end: &str) -> PathBuf {
    let mut name = OsString::from(path);
    name.push(end);
    name.into()
}

/// Restores an engine from records, to read the registers from it.
fn engine(records: Vec<VoterRecord>) -> Result<Engine, String> {
    let nobody = VoterSet::majorities([NodeId(0)].into()).map_err(text)?;
    let configuration = Configuration { number: 0, ..Configuration::first(nobody) };
    let mut engine = Engine::new(ProcessId::default(), configuration, PaxosSettings::default(), 0);
    records.into_iter().for_each(|record| engine.restore(record));
    Ok(engine)
}

/// Writes a SET command for each value; returns their number.
fn write_values(engine: &Engine, path: &Path) -> io::Result<usize> {
    let mut file = BufWriter::new(File::create_new(path)?);
    let mut count = 0;
    for record in Range::all().flat_map(|range| engine.records_of(range)) {
        let VoterRecord::Accepted { entry, .. } = record else { continue };
        let StateChange::Whole(state) = &entry.change else { continue };
        if let Some(words) = set(&entry.key, state) {
            write!(file, "*{}\r\n", words.len())?;
            for word in words {
                write!(file, "${}\r\n", word.len())?;
                file.write_all(&word)?;
                file.write_all(b"\r\n")?;
            }
            count += 1;
        }
    }
    file.into_inner()?.sync_all()?;
    Ok(count)
}

/// The command that restores a value, unless the key exists already.
fn set(key: &[u8], state: &State) -> Option<Vec<Vec<u8>>> {
    let mut words = vec![b"SET".to_vec(), key.to_vec(), state.value.as_ref()?.to_vec()];
    words.push(b"NX".to_vec());
    if let Some(end_ms) = state.deadline_ms {
        words.extend([b"PXAT".to_vec(), end_ms.to_string().into_bytes()]);
    }
    Some(words)
}
