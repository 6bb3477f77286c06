//! Reads `exceptions.txt`, the list of what cannot hold on a topology. Its head explains the
//! format.

use std::sync::LazyLock;

use super::Topology;

/// What the tests do about a subject.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Treatment {
    /// The reply must be an error with this code, and the command must have no effect.
    Refused(String),
    Unchecked,
    Local,
    Everywhere,
    Stays,
    Skipped,
    Allowed,
}

/// One subject of a line of the list.
#[derive(Debug)]
pub struct Exception {
    topologies: Vec<u8>,
    pub treatment: Treatment,
    /// The subject as it is written.
    pub subject: &'static str,
    /// The beginning of the paths of transcripts, or nothing for all tests.
    path: &'static str,
    /// The first words of the commands.
    words: Vec<&'static str>,
    /// The text in parentheses, if there is one.
    pub kind: Option<&'static str>,
}

/// A command that a test is about to send.
#[derive(Clone, Copy, Default)]
pub struct Case<'a> {
    /// The path of the transcript, or nothing for a random command.
    pub path: &'a str,
    pub command: &'a [Vec<u8>],
    /// The kinds that the test has recognised, such as `in MULTI`.
    pub kinds: &'a [&'a str],
}

/// The kinds that only a whole session of random commands shows, and no command by itself.
const SESSION_KINDS: &[&str] = &[
    "keyspace notifications",
    "bytes of a HyperLogLog",
    "lost WATCH",
    "unseen key",
    "watched by a peer",
];
/// The kinds of commands that the tests recognise.
const KINDS: &[&str] = &["in MULTI", "several slots", "undeclared keys", "patterns", "no reply"];

static LIST: LazyLock<Vec<Exception>> = LazyLock::new(|| {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/server/topology/exceptions.txt");
    let text = std::fs::read_to_string(path).expect("exceptions.txt").leak();
    text.split("\n\n").flat_map(parse_entry).collect()
});

/// Returns the exceptions of a topology, in the order of the list.
pub fn of(topology: Topology) -> impl Iterator<Item = &'static Exception> {
    LIST.iter().filter(move |exception| exception.topologies.contains(&(topology as u8)))
}

/// Returns the first exception that applies to a command.
pub fn find(topology: Topology, case: Case<'_>) -> Option<&'static Exception> {
    of(topology).find(|exception| exception.applies_to(case))
}

/// Whether the list has a kind by itself, without a path or command.
pub fn has_kind(topology: Topology, kind: &str) -> bool {
    find(topology, Case { kinds: &[kind], ..Case::default() }).is_some()
}

impl Exception {
    /// Whether the exception is of use even if it applies to no step of a transcript.
    pub fn is_for_random_commands(&self) -> bool {
        matches!(self.treatment, Treatment::Refused(_))
            || self.kind.is_some_and(|kind| SESSION_KINDS.contains(&kind))
    }

    pub fn applies_to(&self, case: Case<'_>) -> bool {
        let is_equal =
            |(ours, theirs): (&&str, &Vec<u8>)| ours.as_bytes().eq_ignore_ascii_case(theirs);
        self.words.len() <= case.command.len()
            && self.words.iter().zip(case.command).all(is_equal)
            && case.path.starts_with(self.path)
            && self.kind.is_none_or(|kind| case.kinds.contains(&kind))
    }
}

fn parse_entry(entry: &'static str) -> Vec<Exception> {
    assert!(entry.starts_with("# "), "an exception without a reason: {entry}");
    entry.lines().filter(|line| !line.starts_with('#')).flat_map(parse_line).collect()
}

fn parse_line(line: &'static str) -> Vec<Exception> {
    let (head, subjects) = line.split_once(": ").unwrap_or_else(|| panic!("no colon: {line}"));
    let head: Vec<&str> = head.split(' ').collect();
    let topologies: Vec<u8> = head.iter().map_while(|word| word.parse().ok()).collect();
    let treatment = match head[topologies.len()..] {
        ["refused", code] => Treatment::Refused(code.to_owned()),
        ["unchecked"] => Treatment::Unchecked,
        ["local"] => Treatment::Local,
        ["everywhere"] => Treatment::Everywhere,
        ["stays"] => Treatment::Stays,
        ["skipped"] => Treatment::Skipped,
        ["allowed"] => Treatment::Allowed,
        _ => panic!("no such treatment: {line}"),
    };
    let exception = |subject: &'static str| {
        let (words, kind) = match subject.strip_suffix(')').and_then(|it| it.split_once('(')) {
            Some((words, kind)) => (words, Some(kind)),
            None => (subject, None),
        };
        let is_known = |kind| KINDS.contains(&kind) || SESSION_KINDS.contains(&kind);
        assert!(kind.is_none_or(is_known), "no such kind: {subject}");
        let mut words: Vec<&str> = words.split_whitespace().collect();
        let has_path = words.first().is_some_and(|word| word.contains('/'));
        let path = if has_path { words.remove(0) } else { "" };
        let (topologies, treatment) = (topologies.clone(), treatment.clone());
        Exception { topologies, treatment, subject, path, words, kind }
    };
    subjects.split(", ").map(exception).collect()
}
