//! Rebuilds the copy of the source's data from the folder, after a restart, or to store it again.

use super::segment::Segment;
use super::{COMMANDS, Folder, Place};
use crate::cli::KeyMap;
use crate::follow::checkpoint::Progress;
use crate::follow::error::MigrateError;
use crate::follow::full_sync::{load, write_all};
use crate::follow::stream_applier::{Applier, Step};
use crate::remote::Local;
use std::fs;
use std::path::Path;
use std::time::Duration;

/// Rebuilds the copy as of a position that Headcount has stored: loads the latest data before that,
/// and applies the changes since.
///
/// # Errors
/// The folder does not have them, or cannot be read.
pub fn rebuild(
    folder: &Folder,
    progress: &Progress,
    memory_max_bytes: Option<u64>,
) -> Result<Applier, MigrateError> {
    let gone = || MigrateError::Gone(folder.path().to_owned());
    let upto = progress.place;
    let data = folder.data_before(upto).map_err(|error| folder.io_error(error))?;
    let (first, path) = data.filter(|_| folder.id == progress.copy).ok_or_else(gone)?;
    let mut applier = open_data(folder, &path, memory_max_bytes)?;
    for number in first.segment..=upto.segment {
        let segment = folder.segment(number).ok_or_else(gone)?;
        if number > first.segment || first.offset == 0 {
            applier.begin(segment);
        } else {
            applier.place = first;
        }
        let is_last = number == upto.segment;
        let limit = if is_last { upto.offset } else { segment.len() };
        if limit > segment.len() {
            return Err(gone());
        }
        apply(&mut applier, segment, limit)?;
        if is_last && applier.place != upto {
            return Err(gone());
        }
    }
    Ok(applier)
}

/// Stores the data as of a place in the segments, by which a later start needs no older changes.
///
/// # Errors
/// The folder cannot be read or written.
pub fn renew(folder: &Folder, place: Place) -> Result<(), MigrateError> {
    let progress = Progress { copy: folder.id, place, ..Progress::default() };
    let mut applier = rebuild(folder, &progress, None)?;
    let part = folder.path().join("renewed");
    let io_error = |error| folder.io_error(error);
    let segment = Segment::create(part.clone(), 0, None, None).map_err(io_error)?;
    write_all(&mut applier.copy, &segment)?;
    fs::rename(part, folder.data_file(place)).map_err(io_error)
}

fn open_data(
    folder: &Folder,
    path: &Path,
    memory_max_bytes: Option<u64>,
) -> Result<Applier, MigrateError> {
    if path.extension().is_none_or(|extension| extension != COMMANDS) {
        return Ok(Applier::new(load(path, &KeyMap::default(), memory_max_bytes)?.0));
    }
    let data = Segment::open(path.to_owned(), 0).map_err(|error| folder.io_error(error))?;
    let data = data.ok_or_else(|| MigrateError::Gone(folder.path().to_owned()))?;
    let mut applier = Applier::new(Local::scratch());
    applier.begin(&data);
    apply(&mut applier, &data, data.len())?;
    Ok(applier)
}

fn apply(applier: &mut Applier, segment: &Segment, limit: u64) -> Result<(), MigrateError> {
    while applier.place.offset < limit
        && applier.step(segment, limit, Duration::ZERO, None)? == Step::Applied
    {}
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::super::STREAM;
    use super::*;
    use crate::cli::{self, Invocation};
    use crate::remote::call;
    use headcount_client::Reply;
    use std::path::PathBuf;
    use std::sync::Arc;

    fn commands(lines: &str) -> Vec<u8> {
        let mut bytes = Vec::new();
        for line in lines.lines() {
            let words: Vec<&[u8]> = line.split_whitespace().map(str::as_bytes).collect();
            headcount_resp::ReplyWriter::new(&mut bytes, headcount_resp::Protocol::Resp2)
                .request(&words);
        }
        bytes
    }

    fn get(applier: &mut Applier, words: &[&str]) -> Reply {
        let words: Vec<&[u8]> = words.iter().map(|word| word.as_bytes()).collect();
        call(&mut applier.copy, &words).expect("a reply")
    }

    #[test]
    fn the_copy_is_the_same_after_its_data_was_stored_anew() {
        let home = tempfile::tempdir().expect("a folder");
        let dir = home.path().as_os_str().to_owned();
        let arguments = ["follow".into(), "redis://source".into(), "--dir".into(), dir];
        let parsed = cli::parse(arguments, std::io::empty());
        let Ok(Invocation::Follow(options)) = parsed else { panic!("{parsed:?}") };
        let mut folder = Folder::open(&options, None).expect("opened");
        folder.start_anew("id").expect("written");
        let write = |path: PathBuf, lines: &str| {
            let segment = Segment::create(path, 0, None, None).expect("created");
            segment.append(&commands(lines)).expect("written");
        };
        let data = folder.data_file(Place { segment: 1, offset: 0 });
        write(data, "SELECT 3\nSET a 1\nRPUSH l x y z");
        let streams = [(1, "INCR a\nRPOP l"), (2, "SELECT 2\nSADD s m"), (3, "SADD s n\nDEL s")];
        for (number, lines) in streams {
            write(folder.file(number, STREAM), lines);
            let segment = Segment::open(folder.file(number, STREAM), number).expect("read");
            folder.add(Arc::new(segment.expect("a segment")));
        }
        let upto = Place { segment: 3, offset: commands("SADD s n").len() as u64 };
        let progress = Progress { copy: folder.id, place: upto, ..Progress::default() };
        let mut seen = Vec::new();
        let in_between = Place { segment: 2, offset: commands("SELECT 2").len() as u64 };
        for place in [Place { segment: 1, offset: 0 }, in_between, upto] {
            if place.offset > 0 {
                renew(&folder, place).expect("stored");
                folder.remove_old().expect("removed");
            }
            let (first, _) = folder.data_before(upto).expect("read").expect("data");
            assert_eq!(first, place);
            let mut applier = rebuild(&folder, &progress, None).expect("rebuilt");
            let members = get(&mut applier, &["SCARD", "s"]);
            get(&mut applier, &["SELECT", "3"]);
            seen.push((
                members,
                get(&mut applier, &["GET", "a"]),
                get(&mut applier, &["LRANGE", "l", "0", "-1"]),
            ));
        }
        let texts = [b"x", b"y"].map(|text| Reply::Bulk(text.to_vec()));
        let list = Reply::Array(texts.to_vec());
        assert_eq!(seen, vec![(Reply::Integer(2), Reply::Bulk(b"2".to_vec()), list); 3]);
        let beyond = Place { offset: 10_000, ..upto };
        let beyond = Progress { place: beyond, ..progress.clone() };
        assert!(matches!(rebuild(&folder, &beyond, None), Err(MigrateError::Gone(_))));
        let other = Progress { copy: 1, ..progress };
        assert!(matches!(rebuild(&folder, &other, None), Err(MigrateError::Gone(_))));
    }
}
