//! Every write that redis-server has, with random options: `headcount follow`, `headcount import`
//! of the append-only file and a first start on that file have to reproduce the data.
//!
//! The data to expect is what redis-server itself loads from the file, because it does not forward
//! every effect of a command. `HEADCOUNT_DIFFERENTIAL_SEED` and `HEADCOUNT_DIFFERENTIAL_COMMANDS`
//! choose other and longer runs.

mod grammar;

use super::random::contents::{Contents, contents, differences, written_out};
use super::unapplied::import;
use super::{ask, follow, messages};
use crate::differential::{Command, from_env};
use crate::support::{Server, eventually, free_port, print};
use crate::topology::Topology::{OneNode, TwoGroups};
use crate::topology::moves::Mover;
use crate::topology::{Cluster, NEAR};
use grammar::{Grammar, field, items, split};
use headcount_client::{Client, Reply};
use headcount_needs::needs;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeSet;
use tempfile::TempDir;

/// Number of commands between two comparisons, and of such rounds on one set of servers.
const ROUND: u64 = 50;
const ROUNDS: u64 = 10;
/// Number of commands by default, and the number from which each write must have succeeded.
const COMMANDS: u64 = 2_000;
const COMMANDS_FOR_ALL: u64 = 50_000;
/// Number of entries in a node of the source's streams.
const NODE_ENTRIES: usize = 2;

#[needs("redis-server")]
#[test]
fn every_way_to_move_reproduces_the_data() {
    let first_seed = from_env("HEADCOUNT_DIFFERENTIAL_SEED").unwrap_or(0);
    let count = from_env("HEADCOUNT_DIFFERENTIAL_COMMANDS").unwrap_or(COMMANDS);
    let (mut known, mut accepted) = (BTreeSet::new(), BTreeSet::new());
    for seed in (first_seed..).take(count.div_ceil(ROUND * ROUNDS) as usize) {
        println!("HEADCOUNT_DIFFERENTIAL_SEED={seed}");
        let mut source = Source::start(seed);
        move_in_every_way(&mut source);
        known.extend(source.grammar.names().map(str::to_owned));
        accepted.extend(source.accepted);
    }
    let never: Vec<_> = known.difference(&accepted).collect();
    let allowed = if count >= COMMANDS_FOR_ALL { 0 } else { known.len() / 3 };
    assert!(never.len() <= allowed, "redis-server has never accepted {never:?}");
}

fn move_in_every_way(source: &mut Source) {
    let port = free_port().to_string();
    let mut flags = vec!["--appendonly", source.one_of(["yes", "no"])];
    if source.is_followed_into_cluster {
        flags.extend(["--cluster-port", &port]);
    }
    let followed = Server::headcount(&flags);
    source.round();
    source.reload();
    let mut following = follow(&source.redis, &followed);
    source.wait_for(&followed);
    let rewritten_at = source.rng.random_range(1..2 * ROUNDS);
    for round in 1..ROUNDS {
        source.round();
        source.wait_for(&followed);
        source.reload();
        source.expect_data_in(&[&followed], "follow");
        if round == rewritten_at {
            source.rewrite();
        }
    }
    let status = following.stop();
    source.expect_report(status.success(), &messages(&followed));

    let cluster = if source.has_two_groups { two_groups() } else { Cluster::start(OneNode) };
    let folder = source.folder.path().display().to_string();
    let log = format!("{folder}/appendonlydir");
    let (is_success, said) = import(&cluster.nodes[NEAR], &log, &[]);
    source.expect_report(is_success, &said);
    if !is_success {
        import(&cluster.nodes[NEAR], &log, &["--accept-loss"]);
    }
    source.expect_data_in(&cluster.nodes.iter().collect::<Vec<_>>(), "import");

    // Where the import reports a write, the start is refused, which `unapplied` tests.
    if is_success {
        let started = Server::headcount(&["--dir", &folder, "--appendonly", "yes"]);
        source.expect_data_in(&[&started], "the first start");
    }
}

/// Starts two groups, each with half of the slots.
fn two_groups() -> Cluster {
    let cluster = Cluster::start(TwoGroups);
    Mover::new(&cluster).give(&(0..=8_191), NEAR);
    cluster
}

/// A redis-server that runs random writes.
struct Source {
    redis: Server,
    folder: TempDir,
    client: Client,
    rng: StdRng,
    grammar: Grammar,
    has_lacking_types: bool,
    /// Whether its file is imported into a cluster that divides the keys.
    has_two_groups: bool,
    /// Whether it is followed into a node with a cluster-port, which stores data in other forms.
    is_followed_into_cluster: bool,
    /// The commands that have succeeded, and the names of such commands.
    history: Vec<Command>,
    accepted: BTreeSet<String>,
}

impl Source {
    fn start(seed: u64) -> Source {
        let (mut rng, folder) = (StdRng::seed_from_u64(seed), TempDir::new().expect("a folder"));
        let preamble = if rng.random() { "yes" } else { "no" };
        let flags = format!(
            "--repl-diskless-sync-delay 0 --appendonly yes --appendfsync no --hz 100 \
             --stream-node-max-entries {NODE_ENTRIES} --aof-use-rdb-preamble {preamble} --dir"
        );
        let flags: Vec<&str> = flags.split(' ').chain(folder.path().to_str()).collect();
        let redis = Server::redis(&flags);
        let mut client = redis.connect();
        let has_lacking_types = seed % 4 == 3 && redis.version() >= (8, 0);
        let grammar = Grammar::of(&mut client, has_lacking_types);
        let (history, accepted) = Default::default();
        let has_two_groups = seed % 4 == 1;
        Source {
            redis,
            folder,
            client,
            rng,
            grammar,
            has_lacking_types,
            has_two_groups,
            // Every four seeds the halves swap, so that this meets each of the other choices.
            is_followed_into_cluster: (seed + seed / 4).is_multiple_of(2),
            history,
            accepted,
        }
    }

    fn one_of(&mut self, choices: [&'static str; 2]) -> &'static str {
        choices[self.rng.random_range(0..2)]
    }

    fn round(&mut self) {
        let db = if self.rng.random_bool(0.8) { "SELECT 0" } else { "SELECT 1" };
        for command in [split(db)].into_iter().chain(self.grammar.fill()) {
            self.run(command);
        }
        for _ in 0..ROUND {
            let (name, command) = self.grammar.write(&mut self.rng);
            if let Some(preparation) = equal_scores(&command) {
                self.run(preparation);
            }
            let may_fail_silently = name == "bitfield" && command.contains(&b"FAIL".to_vec());
            if self.run(command) {
                self.accepted.insert(name);
            }
            // Redis creates the key even if all writes fail, and does not log that. It could not
            // replay its own RENAME of that key, a case that `unapplied` tests.
            if may_fail_silently {
                self.reload();
            }
        }
    }

    /// Runs a command, and returns whether it has succeeded. Nothing blocks in a transaction.
    fn run(&mut self, command: Command) -> bool {
        let transaction = [&split("MULTI")[..], &command, &split("EXEC"), &split("PING")];
        self.client.send(&transaction).expect("a connection");
        // Redis 8.8 replies twice to some invalid commands.
        let replies = std::iter::repeat_with(|| self.client.receive().expect("a reply"));
        let pong = Reply::Simple(b"PONG".to_vec());
        let replies: Vec<Reply> = replies.take_while(|reply| *reply != pong).collect();
        let has_succeeded = !matches!(items(replies.get(2)).first(), None | Some(Reply::Error(_)));
        self.history.extend(has_succeeded.then_some(command));
        has_succeeded
    }

    /// Replaces the data by what the append-only file says.
    ///
    /// Redis 8.8 logs `MAXLEN ~ … ACKED` as an exact trim. When it replays that, it may stop too
    /// early, at the end of a radix tree node whose entries are all pending. That cannot happen to
    /// a stream in one node, so this replay decides. Small nodes are kept if they give the same
    /// data, because approximate trims remove only whole nodes.
    fn reload(&mut self) {
        let expected = self.reload_with_node_size(0);
        if self.reload_with_node_size(NODE_ENTRIES) != expected {
            self.reload_with_node_size(0);
        }
        self.set_node_size(NODE_ENTRIES);
    }

    fn reload_with_node_size(&mut self, entries: usize) -> Contents {
        self.set_node_size(entries);
        assert_eq!(ask(&mut self.client, "DEBUG LOADAOF"), "OK");
        everything(&mut self.redis.connect())
    }

    /// Sets how many entries of a stream are stored in one node. 0 means any number.
    fn set_node_size(&mut self, entries: usize) {
        let command = format!("CONFIG SET stream-node-max-entries {entries}");
        assert_eq!(ask(&mut self.client, &command), "OK");
    }

    fn rewrite(&mut self) {
        // Without an RDB preamble, Redis does not load pending entries that were deleted, while its
        // replicas keep them. XAUTOCLAIM drops them everywhere.
        if ask(&mut self.client, "CONFIG GET aof-use-rdb-preamble").contains("\"no\"") {
            for (db, key) in contents(&mut self.client).into_keys() {
                self.run(split(&format!("SELECT {db}")));
                for group in ["a", "b"] {
                    self.run(split(&format!("XAUTOCLAIM {key} {group} a 900000000 0 COUNT 1000")));
                }
            }
            self.reload();
        }
        ask(&mut self.client, "BGREWRITEAOF");
        eventually("the file is rewritten", || {
            let is_zero = |name| self.redis.info(name).as_deref() == Some("0");
            is_zero("aof_rewrite_scheduled") && is_zero("aof_rewrite_in_progress")
        });
        self.history.push(split("BGREWRITEAOF"));
    }

    /// Waits until a server that follows this one has all changes.
    fn wait_for(&mut self, headcount: &Server) {
        let (mut client, mark) = (headcount.connect(), self.history.len());
        ask(&mut self.client, "SELECT 9");
        ask(&mut client, "SELECT 9");
        // A value may come with the first copy before other keys do. A change comes after them.
        for mark in [format!("{mark}a"), format!("{mark}b")] {
            ask(&mut self.client, &format!("SET mark {mark}"));
            let mark = format!("\"{mark}\"");
            eventually("the last change arrives", || ask(&mut client, "GET mark") == mark);
        }
    }

    /// `nodes` has one node of each group, because KEYS covers only the node's own.
    fn expect_data_in(&mut self, nodes: &[&Server], way: &str) {
        let theirs = everything(&mut self.client);
        let ours: Contents = nodes.iter().flat_map(|it| everything(&mut it.connect())).collect();
        let Some((_, key)) =
            theirs.keys().chain(ours.keys()).find(|key| theirs.get(key) != ours.get(key))
        else {
            return;
        };
        let key = key.split(' ').next().unwrap_or_default().as_bytes();
        let has_key =
            |command: &&Command| command.len() < 4 || command.iter().any(|word| word == key);
        let commands: Vec<Command> = self.history.iter().filter(has_key).cloned().collect();
        let (commands, said) = (written_out(&commands), messages(nodes[0]));
        panic!("{commands}{said}{way} has other data:\n{}", differences(&theirs, &ours));
    }

    /// Checks that only writes of types that Headcount lacks were left out, and that they decide
    /// the exit code.
    fn expect_report(&self, is_success: bool, report: &str) {
        let is_loss = |line: &&str| line.starts_with("Left out: ") || line.starts_with("  byte ");
        for line in report.lines().filter(is_loss) {
            let reasons = ["unknown command", "Headcount lacks", "this type", "Bad data format"];
            let is_of_type = reasons.iter().any(|reason| line.contains(reason));
            assert!(self.has_lacking_types && is_of_type && !is_success, "{report}");
        }
        assert!(is_success || self.has_lacking_types, "{report}");
    }
}

/// Returns a command that makes all scores equal before a range by names, which is undefined
/// otherwise.
fn equal_scores(command: &Command) -> Option<Command> {
    let key = match &command[0][..] {
        b"zremrangebylex" => command.get(1)?,
        b"zrangestore" if command.contains(&b"BYLEX".to_vec()) => command.get(2)?,
        _ => return None,
    };
    let key = String::from_utf8_lossy(key);
    Some(split(&format!("ZUNIONSTORE {key} 1 {key} WEIGHTS 0")))
}

/// The keys of a server with all details of its streams, and its functions.
fn everything(client: &mut Client) -> Contents {
    let mut all = contents(client);
    let keys: Vec<_> = all.keys().cloned().collect();
    for (db, name) in keys {
        ask(client, &format!("SELECT {db}"));
        let info = client.call(&["XINFO", "STREAM", &name, "FULL", "COUNT", "0"]).expect("a reply");
        let shown =
            |of: &Reply, name| format!("{name} {:?}", field(of, name).map(print::redis_cli));
        if matches!(info, Reply::Error(_)) {
            continue;
        }
        let totals = ["last-generated-id", "max-deleted-entry-id", "entries-added"];
        all.insert(
            (db, format!("{name} totals")),
            totals.map(|name| shown(&info, name)).join(", "),
        );
        for group in items(field(&info, "groups")) {
            let mut parts = vec![shown(group, "pending")];
            parts.extend(items(field(group, "consumers")).iter().map(|it| shown(it, "name")));
            all.insert((db, format!("{name} group {}", shown(group, "name"))), parts.join(", "));
        }
    }
    let libraries = client.call(&["FUNCTION", "LIST", "WITHCODE"]).expect("a reply");
    for library in items(Some(&libraries)) {
        let text = |name| print::text(field(library, name).expect(name));
        all.insert(("functions", text("library_name")), text("library_code"));
    }
    all
}
