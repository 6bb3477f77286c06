//! Sessions in the format of redis-cli, replayed against Headcount and redis-server.
//!
//! `tests/transcripts/README.md` describes the format. `TRANSCRIPT=strings/set` runs the files
//! whose path contains this text. `UPDATE_EXPECT=redis` writes the replies of redis-server to the
//! files. The module `topologies` replays them on several nodes.

mod connections;
mod file;
mod matching;
mod plan;
mod topologies;

use headcount_needs::needs;
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use crate::lanes::in_lanes;
use crate::support::{Kind, Server, eventually, print, words};
use connections::Connections;
use file::{Block, Rules, Step};
use headcount_client::{Client, Reply};
use headcount_command::registry;

/// Number of servers that share the files, many of which wait for a deadline or a timeout.
const LANES: usize = 4;

#[test]
fn headcount_answers_as_the_transcripts_say() {
    replay_all(|| Server::headcount(&[]), &[], false);
}

/// Leaves out files that show the memory of deleted keys, which a log keeps until the deletion is
/// on disk, or the encoding of HyperLogLogs, which with a log depends only on the registers. The
/// keys in `linearizable` are linearizable here.
#[test]
fn with_a_log_it_answers_the_same() {
    let of_memory =
        ["hyperloglog/pfdebug.txt", "keys/scan.txt", "server/debug.txt", "server/memory.txt"];
    let flags = ["--appendonly", "yes", "--linearizable-prefix", "exact:"];
    replay_all(|| Server::headcount(&flags), &of_memory, false);
}

#[needs("redis-server")]
#[test]
fn redis_answers_as_the_transcripts_say() {
    let update = std::env::var("UPDATE_EXPECT").is_ok_and(|server| server == "redis");
    replay_all(|| Server::redis(&[]), &[], update);
}

/// Checks that each command and subcommand occurs in some transcript.
#[test]
fn every_command_has_a_transcript() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/transcripts");
    let texts = transcripts(&root).into_iter().map(|path| fs::read_to_string(path).expect("it"));
    let said: BTreeSet<String> = texts
        .flat_map(|text| file::parse(&text))
        .flat_map(|block| block.steps)
        .map(|step| step.command.to_ascii_lowercase())
        .collect();
    let is_said = |name: &str| {
        let first = name.replace('|', " ");
        let from = said.range(first.clone()..).take_while(|line| line.starts_with(&first));
        from.into_iter()
            .any(|line| line.len() == first.len() || line[first.len()..].starts_with(' '))
    };
    let rows =
        registry::commands().flat_map(|entry| std::iter::once(entry).chain(entry.subcommands()));
    let silent: Vec<_> =
        rows.map(|entry| entry.full_name.as_str()).filter(|name| !is_said(name)).collect();
    assert!(silent.is_empty(), "no transcript says {silent:?}");
}

/// Files share a server, and FLUSHALL leaves its linearizable keys in place.
#[test]
fn no_two_transcripts_use_the_same_linearizable_key() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/transcripts");
    let mut used = BTreeSet::new();
    for path in transcripts(&root) {
        let blocks = file::parse(&fs::read_to_string(&path).expect("a transcript"));
        let steps = blocks.iter().flat_map(|block| &block.steps);
        let words = steps.flat_map(|step| step.command.split(' '));
        for key in words.filter(|word| word.starts_with("exact:")).collect::<BTreeSet<_>>() {
            assert!(
                used.insert(key.to_owned()),
                "{} needs a key of its own: {key}",
                path.display()
            );
        }
    }
}

fn replay_all(start: impl Fn() -> Server + Sync, without: &[&str], update: bool) {
    let wanted = std::env::var("TRANSCRIPT").unwrap_or_default();
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/transcripts");
    let (paths, next) = (transcripts(&root), AtomicUsize::new(0));
    let lanes = in_lanes(LANES, || {
        let (server, mut replayed, mut failures) = (start(), 0, Vec::new());
        while let Some(path) = paths.get(next.fetch_add(1, Relaxed)) {
            let name = path.strip_prefix(&root).expect("below").display().to_string();
            if !name.contains(&wanted) || without.contains(&name.as_str()) {
                continue;
            }
            let mut blocks = file::parse(&fs::read_to_string(path).expect("a transcript"));
            let mut replay = Replay::new(&server, &name, update);
            replay.run(&mut blocks);
            replayed += replay.steps;
            failures.append(&mut replay.failures);
            if update {
                fs::write(path, file::print(&blocks)).expect("a transcript to write");
            }
        }
        (replayed, failures)
    });
    let replayed: usize = lanes.iter().map(|(replayed, _)| replayed).sum();
    let failures: Vec<String> = lanes.into_iter().flat_map(|(_, failures)| failures).collect();
    println!("{replayed} commands replayed");
    assert!(replayed > 0, "no transcript has {wanted:?} in its path");
    assert!(failures.is_empty(), "{} differ:\n\n{}", failures.len(), failures.join("\n\n"));
}

fn transcripts(root: &Path) -> Vec<PathBuf> {
    let folders =
        fs::read_dir(root).expect("tests/transcripts").map(|entry| entry.expect("entry").path());
    let files = folders
        .filter(|path| path.is_dir())
        .flat_map(|folder| fs::read_dir(folder).expect("a family"));
    let mut paths: Vec<_> = files.map(|entry| entry.expect("entry").path()).collect();
    paths.sort();
    paths
}

/// The replay of one file: its connections by name, the number of steps, and the failures.
struct Replay<'a> {
    server: &'a Server,
    name: &'a str,
    update: bool,
    version: (u32, u32),
    connections: Connections,
    steps: usize,
    failures: Vec<String>,
}

impl<'a> Replay<'a> {
    fn new(server: &'a Server, name: &'a str, update: bool) -> Replay<'a> {
        let mut client = server.connect();
        wait_until_alone(&mut client);
        client.call(&["FLUSHALL"]).expect("FLUSHALL");
        // Headcount runs every step, whatever Redis version it reports.
        let version = if server.kind == Kind::Redis { server.version() } else { (0, 0) };
        let connections = Connections::default();
        Replay { server, name, update, version, connections, steps: 0, failures: Vec::new() }
    }

    fn run(&mut self, blocks: &mut [Block]) {
        let (kind, version) = (self.server.kind, self.version);
        for block in blocks.iter_mut().filter(|block| applies(block, kind, version)) {
            for step in &mut block.steps {
                self.step(step, &block.rules);
            }
        }
        if kind == Kind::Headcount {
            self.reload();
        }
    }

    /// Checks that the data that a file leaves is the same after it was saved and loaded.
    fn reload(&mut self) {
        let Ok(reply) = self.server.connect().call(&["DEBUG", "RELOAD"]) else { return };
        if matches!(&reply, Reply::Error(text) if text.starts_with(b"ERR Error trying to load")) {
            self.failures.push(format!("{}: {}", self.name, print::redis_cli(&reply)));
        }
    }

    fn step(&mut self, step: &mut Step, rules: &Rules) {
        self.steps += 1;
        let words = words::split(&step.command);
        let actual = self.connections.answer(self.server, step, &words, rules);
        if matching::fits(&step.expected, &actual, rules) {
            return;
        }
        if self.update {
            step.expected = actual;
            return;
        }
        self.failures.push(step.failure(self.name, &actual));
    }
}

/// Clients of the last file may be subscribed or blocked until the server notices their end.
fn wait_until_alone(client: &mut Client) {
    eventually("the clients of the last file are gone", || {
        let list = client.call(&["CLIENT", "LIST"]).expect("CLIENT LIST");
        print::text(&list).lines().count() == 1
    });
}

fn applies(block: &Block, kind: Kind, version: (u32, u32)) -> bool {
    kind == Kind::Headcount || (!block.rules.headcount && block.rules.since <= version)
}
