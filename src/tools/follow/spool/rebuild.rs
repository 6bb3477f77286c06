//! Rebuilds the copy of the source's data from the spool, after a restart or for a compaction.

use super::segment::SpoolSegment;
use super::{COMMANDS, Spool, SpoolOffset};
use crate::cli::KeyMap;
use crate::follow::checkpoint::Checkpoint;
use crate::follow::error::FollowError;
use crate::follow::full_sync::{load, write_all};
use crate::follow::stream_applier::{ApplyOutcome, StreamApplier};
use headcount_command::LocalClient;
use std::fs;
use std::path::Path;
use std::time::Duration;

/// Rebuilds the copy as of a checkpoint: loads the latest snapshot before it, and applies the
/// changes since. Fails if the spool does not have them.
pub(crate) fn rebuild(
    spool: &Spool,
    checkpoint: &Checkpoint,
    memory_max_bytes: Option<u64>,
) -> Result<StreamApplier, FollowError> {
    let gone = || FollowError::SpoolMissing(spool.path().to_owned());
    let upto = checkpoint.spool_offset;
    let data = spool.data_before(upto).map_err(|error| spool.io_error(error))?;
    let (first, path) = data.filter(|_| spool.id == checkpoint.copy).ok_or_else(gone)?;
    let mut applier = open_data(spool, &path, memory_max_bytes)?;
    for number in first.segment..=upto.segment {
        let segment = spool.segment(number).ok_or_else(gone)?;
        if number > first.segment || first.offset == 0 {
            applier.begin(segment);
        } else {
            applier.spool_offset = first;
        }
        let is_last = number == upto.segment;
        let limit = if is_last { upto.offset } else { segment.len() };
        if limit > segment.len() {
            return Err(gone());
        }
        apply(&mut applier, segment, limit)?;
        if is_last && applier.spool_offset != upto {
            return Err(gone());
        }
    }
    Ok(applier)
}

/// Writes a snapshot as of an offset, so that a later start needs no older changes.
pub(crate) fn compact(spool: &Spool, spool_offset: SpoolOffset) -> Result<(), FollowError> {
    let checkpoint = Checkpoint { copy: spool.id, spool_offset, ..Checkpoint::default() };
    let mut applier = rebuild(spool, &checkpoint, None)?;
    let part = spool.path().join("renewed");
    let io_error = |error| spool.io_error(error);
    let segment = SpoolSegment::create(part.clone(), 0, None, None).map_err(io_error)?;
    write_all(&mut applier.copy, &segment)?;
    fs::rename(part, spool.data_file(spool_offset)).map_err(io_error)
}

fn open_data(
    spool: &Spool,
    path: &Path,
    memory_max_bytes: Option<u64>,
) -> Result<StreamApplier, FollowError> {
    if path.extension().is_none_or(|extension| extension != COMMANDS) {
        return Ok(StreamApplier::new(load(path, &KeyMap::default(), memory_max_bytes)?.0));
    }
    let data = SpoolSegment::open(path.to_owned(), 0).map_err(|error| spool.io_error(error))?;
    let data = data.ok_or_else(|| FollowError::SpoolMissing(spool.path().to_owned()))?;
    let mut applier = StreamApplier::new(LocalClient::scratch());
    applier.begin(&data);
    apply(&mut applier, &data, data.len())?;
    Ok(applier)
}

fn apply(
    applier: &mut StreamApplier,
    segment: &SpoolSegment,
    limit: u64,
) -> Result<(), FollowError> {
    while applier.spool_offset.offset < limit
        && applier.step(segment, limit, Duration::ZERO, None)? == ApplyOutcome::Applied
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

    fn get(applier: &mut StreamApplier, words: &[&str]) -> Reply {
        let words: Vec<&[u8]> = words.iter().map(|word| word.as_bytes()).collect();
        call(&mut applier.copy, &words).expect("a reply")
    }

    #[test]
    fn the_copy_is_the_same_after_compaction() {
        let home = tempfile::tempdir().expect("a folder");
        let dir = home.path().as_os_str().to_owned();
        let arguments = ["follow".into(), "redis://source".into(), "--dir".into(), dir];
        let parsed = cli::parse(arguments, std::io::empty());
        let Ok(Invocation::Follow(options)) = parsed else { panic!("{parsed:?}") };
        let mut spool = Spool::open(&options, None).expect("opened");
        spool.reset("id").expect("written");
        let write = |path: PathBuf, lines: &str| {
            let segment = SpoolSegment::create(path, 0, None, None).expect("created");
            segment.append(&commands(lines)).expect("written");
        };
        let data = spool.data_file(SpoolOffset { segment: 1, offset: 0 });
        write(data, "SELECT 3\nSET a 1\nRPUSH l x y z");
        let streams = [(1, "INCR a\nRPOP l"), (2, "SELECT 2\nSADD s m"), (3, "SADD s n\nDEL s")];
        for (number, lines) in streams {
            write(spool.file(number, STREAM), lines);
            let segment = SpoolSegment::open(spool.file(number, STREAM), number).expect("read");
            spool.add(Arc::new(segment.expect("a segment")));
        }
        let upto = SpoolOffset { segment: 3, offset: commands("SADD s n").len() as u64 };
        let checkpoint = Checkpoint { copy: spool.id, spool_offset: upto, ..Checkpoint::default() };
        let mut seen = Vec::new();
        let in_between = SpoolOffset { segment: 2, offset: commands("SELECT 2").len() as u64 };
        for spool_offset in [SpoolOffset { segment: 1, offset: 0 }, in_between, upto] {
            if spool_offset.offset > 0 {
                compact(&spool, spool_offset).expect("stored");
                spool.remove_old().expect("removed");
            }
            let (first, _) = spool.data_before(upto).expect("read").expect("data");
            assert_eq!(first, spool_offset);
            let mut applier = rebuild(&spool, &checkpoint, None).expect("rebuilt");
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
        let beyond = SpoolOffset { offset: 10_000, ..upto };
        let beyond = Checkpoint { spool_offset: beyond, ..checkpoint.clone() };
        assert!(matches!(rebuild(&spool, &beyond, None), Err(FollowError::SpoolMissing(_))));
        let other = Checkpoint { copy: 1, ..checkpoint };
        assert!(matches!(rebuild(&spool, &other, None), Err(FollowError::SpoolMissing(_))));
    }
}
