//! Names of log files. Numbers are padded with zeros, so that names sort in numeric order.

use super::header::FileKind;

/// Suffix of a file that is still being written.
const UNFINISHED: &str = ".tmp";

/// Returns the parts of a file name before and after the number.
fn affixes(kind: FileKind) -> (&'static str, &'static str) {
    match kind {
        FileKind::Segment => ("log-", ".hcl"),
        FileKind::Snapshot => ("snapshot-", ".hcs"),
    }
}

/// Returns the name of a file. `number` is the first record of a segment, or the first record that
/// a snapshot does not cover.
pub fn file_name(kind: FileKind, number: u64) -> String {
    let (before, after) = affixes(kind);
    format!("{before}{number:020}{after}")
}

/// Parses the name of a segment or snapshot. Returns `None` for any other file.
pub fn parse_name(name: &str) -> Option<(FileKind, u64)> {
    [FileKind::Segment, FileKind::Snapshot].into_iter().find_map(|kind| {
        let (before, after) = affixes(kind);
        let digits = name.strip_prefix(before)?.strip_suffix(after)?;
        let number = digits.parse().ok()?;
        (file_name(kind, number) == name).then_some((kind, number))
    })
}

/// What precedes the number in the name of an empty file that notes where the log ended.
const END: &str = "closed-";

/// Returns the name of the file that notes the last record of a log that was closed.
pub(super) fn end_name(last: u64) -> String {
    format!("{END}{last:020}")
}

/// Parses the name of the file that notes the end of the log.
pub(super) fn parse_end(name: &str) -> Option<u64> {
    let last = name.strip_prefix(END)?.parse().ok()?;
    (end_name(last) == name).then_some(last)
}

/// Returns the temporary name that a file has until it is complete.
pub(super) fn unfinished(name: &str) -> String {
    format!("{name}{UNFINISHED}")
}

/// Returns whether this is the temporary name of a log file, left behind by a process that ended
/// while writing.
pub(super) fn is_unfinished(name: &str) -> bool {
    name.strip_suffix(UNFINISHED).is_some_and(|name| parse_name(name).is_some())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_say_what_they_name() {
        for kind in [FileKind::Segment, FileKind::Snapshot] {
            for number in [0, 1, 1_234, u64::MAX] {
                let name = file_name(kind, number);
                assert_eq!(parse_name(&name), Some((kind, number)));
                assert!(is_unfinished(&unfinished(&name)) && !is_unfinished(&name));
            }
        }
        assert_eq!(parse_end(&end_name(7)), Some(7));
        assert_eq!(parse_name(&end_name(7)), None);
        assert_eq!(file_name(FileKind::Segment, 1), "log-00000000000000000001.hcl");
        assert_eq!(file_name(FileKind::Snapshot, 7), "snapshot-00000000000000000007.hcs");
    }

    #[test]
    fn other_names_are_not_ours() {
        for name in [
            "",
            "log-.hcl",
            "log-1.hcl",
            "log-+0000000000000000001.hcl",
            "log-99999999999999999999.hcl",
            "log-00000000000000000001.hcs",
            "snapshot-00000000000000000001.hcs.bak",
            "dump.rdb.tmp",
        ] {
            assert_eq!((parse_name(name), is_unfinished(name)), (None, false), "{name}");
        }
    }
}
