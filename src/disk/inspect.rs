//! Reports for `headcount check` and `headcount repair`.

use headcount_log::{
    Directory, Dropped, FileContents, FileReport, ReadError, RepairError, RepairedFile, TornTail,
    check, is_zero_fill, repair,
};
use std::fmt::Write;
use std::path::Path;

/// Describes each file in a directory. Also returns whether a node would start with these files.
pub fn check_directory(path: &Path) -> Result<(String, bool), ReadError> {
    let directory = Directory::new(path);
    let mut report = check(&directory)?;
    let tail = report.start.as_mut().ok().and_then(|start| start.torn_tail.take());
    // Zeros after the last record are preallocated space, not damage.
    let (room, torn) = match tail {
        Some(tail) if is_zero_fill(&directory, &tail).unwrap_or(false) => (Some(tail), None),
        tail => (None, tail),
    };
    let mut text = String::new();
    for file in &mut report.files {
        let room = room.as_ref().filter(|room| room.file == file.file);
        file.bad.retain(|bad| room.is_none_or(|room| room.offset != bad.offset));
        file_line(&mut text, file);
        // Writing to a string cannot fail.
        let _ = room.map(|TornTail { offset, bytes, .. }| {
            writeln!(text, "  byte {offset}, {bytes} bytes: preallocated space")
        });
    }
    let starts = report.start.is_ok();
    let _ = match &report.start {
        Ok(_) if report.files.is_empty() => {
            let path = path.display();
            writeln!(text, "There is no data in {path}: a server starts there without keys")
        }
        Ok(start) => {
            if let Some(torn) = torn {
                let _ = writeln!(text, "{torn}");
            }
            writeln!(text, "A server can start with these files: the last record is {}", start.last)
        }
        Err(error) => writeln!(text, "A server cannot start with these files: {error}"),
    };
    Ok((text, starts))
}

/// Copies all intact data of `from` to the directory `into`, and describes what was dropped.
///
/// # Errors
/// Nothing can be read, or the copy cannot be written.
pub fn repair_directory(from: &Path, into: &Path) -> Result<String, RepairError> {
    let copy = Directory::create(into).map_err(|error| {
        RepairError::Read(ReadError::Io { file: into.display().to_string(), error })
    })?;
    let repaired = repair(&Directory::new(from), &copy, rand::random())?;
    let mut text = String::new();
    for file in &repaired.files {
        repaired_line(&mut text, file);
    }
    let _ = writeln!(
        text,
        "A server can start with {}: the last record is {}",
        into.display(),
        repaired.start.last
    );
    Ok(text)
}

fn file_line(text: &mut String, file: &FileReport) {
    let FileReport { file, bytes, contents, bad } = file;
    let what = match contents {
        FileContents::Segment { records, last, left_out: 0, .. } => {
            format!("{records} records, up to {last}")
        }
        FileContents::Segment { records, last, left_out, .. } => {
            format!("{records} records, up to {last}; {left_out} are missing since a repair")
        }
        FileContents::Snapshot { totals, .. } => {
            format!("a snapshot of {} entries in {} blocks", totals.entries, totals.blocks)
        }
        FileContents::Unfinished => "unfinished, and ignored".to_owned(),
        FileContents::Unreadable(problem) => format!("cannot be read: {problem}"),
    };
    let _ = writeln!(text, "{file}: {bytes} bytes: {what}");
    bad.iter().for_each(|dropped| dropped_line(text, dropped));
}

fn repaired_line(text: &mut String, file: &RepairedFile) {
    let RepairedFile { file, kept, dropped, unreadable, left_out } = file;
    let _ = match unreadable {
        Some(problem) => writeln!(text, "{file}: nothing was recovered: {problem}"),
        None => writeln!(text, "{file}: {kept} records or blocks recovered, {left_out} missing"),
    };
    dropped.iter().for_each(|dropped| dropped_line(text, dropped));
}

fn dropped_line(text: &mut String, dropped: &Dropped) {
    let Dropped { offset, bytes, problem, records, was_durable } = dropped;
    let records = match records {
        Some((first, last)) if first <= last => format!(", records {first} to {last}"),
        _ => String::new(),
    };
    let durable = if *was_durable { "" } else { "; probably from a crash during a write" };
    let _ = writeln!(text, "  byte {offset}, {bytes} bytes{records}: {problem}{durable}");
}
