//! Random writes from the description that a server gives of its own commands (COMMAND DOCS).
//!
//! Each option is chosen at random, and often moved or repeated. The server refuses what it does
//! not accept, so every order that it does accept is tried.

use crate::differential::Command;
use crate::support::print;
use headcount_client::{Client, Reply};
use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;

/// Commands that need other servers. Their replicas get DEL, or what `replicated_command` tests.
const OF_SEVERAL_SERVERS: [&str; 3] = ["migrate", "trimslots", "cluster|flushslot"];
/// Commands that destroy so much that they are mostly passed over.
const RARE: [&str; 4] = ["flushall", "flushdb", "swapdb", "xgroup|destroy"];
/// The groups of commands whose types Headcount lacks.
const LACKING: [&str; 2] = ["array", "module"];
/// An option of Valkey that Headcount lacks. `unapplied` tests that such a write is reported.
const LACKING_OPTION: &str = "BYPOLYGON";

/// The keys of each group of commands, and a command that fills such a key.
const KEYS: &[(&str, &[&str], &str)] = &[
    ("string", &["n", "t"], "SET key 5"),
    ("bitmap", &["b", "t"], "SETBIT key 9 1"),
    ("hyperloglog", &["p1", "p2"], "PFADD key a b"),
    ("list", &["l1", "l2"], "RPUSH key a 2 b 1 a"),
    ("set", &["s1", "s2"], "SADD key a b 1"),
    ("sorted-set", &["z1", "z2"], "ZADD key 1 a 2 b 3 1"),
    ("geo", &["g"], "GEOADD key 13.1 37.2 a 13.5 37.6 b 13.9 37.1 1"),
    ("hash", &["h1", "h2"], "HSET key a 1 b x 1 2"),
    ("stream", &["x1", "x2"], "XGROUP CREATE key a 0 MKSTREAM"),
    ("array", &["array"], "ARSET key 0 a b"),
    ("module", &["vectors"], "VADD key VALUES 2 1 2 a"),
];

/// Values of arguments, by words of which their names contain one. The first row that fits counts.
const VALUES: &[(&str, &[&str])] = &[
    ("unix-time-seconds", &["4000000000", "4000000007", "4000000009", "1000"]),
    ("unix-time-milliseconds", &["4000000000000", "4000000007000", "4000000009000", "1000000"]),
    ("milliseconds", &["900000000", "800000000"]),
    ("seconds", &["900000", "800000", "700000", "0"]),
    ("ttl", &["0", "4000000000000"]),
    ("min-idle-time timeout", &["0"]),
    ("db index1 index2", &["0", "0", "1"]),
    ("radius width height", &["30", "500", "90000"]),
    ("encoding", &["u4", "i8", "u16"]),
    ("operation", &["AND", "OR", "XOR", "NOT"]),
    ("subcommand", &["TODENSE", "GETREG"]),
    ("pattern", &["#", "nosort", "h*->a", "*"]),
    ("group consumer pid iid", &["a", "a", "b"]),
    ("library-name", &["one", "two"]),
    ("bound entries", &["0", "3", "20", "100"]),
    ("min max", &["0", "2", "(1", "-inf", "+inf", "-", "+", "[a", "(b", "-1"]),
];
/// Values of other arguments. Some look like options.
const TEXTS: &[&str] =
    &["a", "a", "b", "b", "1", "1", "2", "0.5", "", "xx", "fields", "limit", "maxlen"];
const INTEGERS: &[&str] = &["0", "1", "1", "1", "2", "3", "-1", "7"];
const DOUBLES: &[&str] = &["0", "1", "2.5", "-0.1", "1e9", "inf"];

/// An argument of a command, or the command itself as a block of all its arguments.
struct Argument {
    name: String,
    kind: String,
    token: Option<String>,
    is_optional: bool,
    is_multiple: bool,
    repeats_token: bool,
    parts: Vec<Argument>,
}

struct Write {
    /// The name, with `|` before a subcommand.
    name: String,
    group: String,
    syntax: Argument,
}

/// The writes of a server.
pub struct Grammar {
    writes: Vec<Write>,
    /// Whether keys get types that Headcount lacks, too.
    has_lacking_types: bool,
    /// What DUMP returns for a key of each type.
    payloads: Vec<Vec<u8>>,
    functions: Vec<u8>,
    /// The time in the latest id of a stream entry.
    last_ms: u64,
}

/// Returns the value after a name in a list of names and values.
pub fn field<'r>(reply: &'r Reply, name: &str) -> Option<&'r Reply> {
    items(Some(reply)).chunks(2).find(|pair| print::text(&pair[0]) == name).map(|pair| &pair[1])
}

pub fn items(reply: Option<&Reply>) -> &[Reply] {
    match reply {
        Some(Reply::Array(items)) => items,
        _ => &[],
    }
}

pub fn split(text: &str) -> Command {
    text.split(' ').map(Vec::from).collect()
}

fn library(name: &str, number: u8) -> Vec<u8> {
    format!("#!lua name={name}\nredis.register_function('{name}', function() return {number} end)")
        .into_bytes()
}

impl Argument {
    fn of(docs: &Reply) -> Argument {
        let text = |name| field(docs, name).map(print::text);
        let has = |flag| items(field(docs, "flags")).iter().any(|it| print::text(it) == flag);
        let is_lacking = |part: &Argument| part.token.as_deref() == Some(LACKING_OPTION);
        let parts = items(field(docs, "arguments")).iter().map(Argument::of);
        Argument {
            name: text("name").unwrap_or_default().to_lowercase().replace('_', "-"),
            kind: text("type").unwrap_or("block".to_owned()),
            token: text("token"),
            is_optional: has("optional"),
            is_multiple: has("multiple"),
            repeats_token: has("multiple_token"),
            parts: parts.filter(|part| !part.parts.iter().any(is_lacking)).collect(),
        }
    }
}

impl Grammar {
    /// Asks a server for its writes. This overwrites some of its keys.
    pub fn of(client: &mut Client, has_lacking_types: bool) -> Grammar {
        let mut call = |words: Command| client.call(&words).expect("a reply");
        let mut names: Vec<String> =
            items(Some(&call(split("ACL CAT write")))).iter().map(print::text).collect();
        names.sort();
        names.retain(|name| !OF_SEVERAL_SERVERS.contains(&name.as_str()));
        let mut writes = Vec::new();
        for name in names {
            let docs = call(split(&format!("COMMAND DOCS {name}")));
            let docs = &items(Some(&docs))[1];
            let group = print::text(field(docs, "group").expect("a group"));
            writes.push(Write { name, group, syntax: Argument::of(docs) });
        }
        writes.retain(|write| has_lacking_types || !LACKING.contains(&write.group.as_str()));
        let (payloads, functions) = (Vec::new(), Vec::new());
        let mut grammar = Grammar { writes, has_lacking_types, payloads, functions, last_ms: 0 };
        grammar.fill().into_iter().for_each(|command| drop(call(command)));
        for key in grammar.keys("generic") {
            if let Reply::Bulk(payload) = call(split(&format!("DUMP {key}"))) {
                grammar.payloads.push(payload);
            }
        }
        call([split("FUNCTION LOAD REPLACE"), vec![library("one", 0)]].concat());
        let Reply::Bulk(functions) = call(split("FUNCTION DUMP")) else { panic!("no payload") };
        Grammar { functions, ..grammar }
    }

    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.writes.iter().map(|write| write.name.as_str())
    }

    fn types(
        &self,
    ) -> impl Iterator<Item = &(&'static str, &'static [&'static str], &'static str)> {
        KEYS.iter().filter(|(group, ..)| self.has_lacking_types || !LACKING.contains(group))
    }

    fn keys(&self, group: &str) -> Vec<&'static str> {
        let types = self.types().filter(|(of, ..)| *of == group || group == "generic");
        types.flat_map(|(_, keys, _)| keys.iter().copied()).collect()
    }

    /// Returns commands that give each key elements, unless it has another type by now.
    pub fn fill(&mut self) -> Vec<Command> {
        let mut commands = Vec::new();
        for (_, keys, command) in self.types() {
            commands.extend(keys.iter().map(|key| split(&command.replace("key", key))));
        }
        for key in self.keys("stream") {
            for _ in 0..5 {
                self.last_ms += 1;
                commands.push(split(&format!("XADD {key} {}-0 a 1", self.last_ms)));
            }
            commands.push(split(&format!("XREADGROUP GROUP a a COUNT 3 STREAMS {key} >")));
        }
        commands
    }

    /// Returns a random write, and its name.
    pub fn write(&mut self, rng: &mut StdRng) -> (String, Command) {
        self.last_ms += u64::from(rng.random_bool(0.1));
        let write = loop {
            let write = self.writes.choose(rng).expect("a write");
            // Commands with more options have more to try.
            let weight = if RARE.contains(&write.name.as_str()) { 1 } else { size(&write.syntax) };
            if rng.random_range(0..20) < weight + 2 * usize::from(weight > 1) {
                break write;
            }
        };
        let mut filler = Filler { grammar: self, write, rng, count: None, pieces: Vec::new() };
        filler.argument(&write.syntax, false);
        let mut pieces = filler.pieces;
        for at in 0..pieces.len() {
            if pieces[at].is_option && rng.random_bool(0.3) {
                let is_repeated = rng.random_bool(0.2) && pieces[at].may_repeat_in(write);
                let piece = if is_repeated { pieces[at].clone() } else { pieces.remove(at) };
                pieces.insert(rng.random_range(pieces.len().min(1)..=pieces.len()), piece);
            }
        }
        // With ALPHA, Redis sorts elements of equal weights in an order that differs between runs.
        if pieces.iter().any(|it| it.begins_with("BY") && it.words[1].contains(&b'*')) {
            pieces.retain(|piece| !piece.begins_with("ALPHA"));
        }
        let words = pieces.into_iter().flat_map(|piece| piece.words);
        (write.name.clone(), write.name.split('|').map(Vec::from).chain(words).collect())
    }
}

fn size(argument: &Argument) -> usize {
    1 + argument.parts.iter().map(size).sum::<usize>()
}

/// Words that stay together: an argument at a fixed place, or an option with its values.
#[derive(Clone)]
struct Piece {
    words: Command,
    is_option: bool,
}

impl Piece {
    fn begins_with(&self, token: &str) -> bool {
        self.words.first().is_some_and(|word| word == token.as_bytes())
    }

    /// Redis and Valkey cannot load what they log for some repeated deadlines, so there would be no
    /// data to expect. `replicated` tests these forms.
    fn may_repeat_in(&self, write: &Write) -> bool {
        let is_deadline = ["EX", "PX", "EXAT"].iter().any(|token| self.begins_with(token));
        !(is_deadline && ["hsetex", "msetex"].contains(&write.name.as_str()))
    }
}

/// Fills in the arguments of one command.
struct Filler<'f> {
    grammar: &'f Grammar,
    write: &'f Write,
    rng: &'f mut StdRng,
    /// How often an argument is repeated, if the command has said so or two lists have to agree.
    count: Option<usize>,
    pieces: Vec<Piece>,
}

impl Filler<'_> {
    /// Adds an argument. `is_value` says that its words belong to the last piece.
    fn argument(&mut self, argument: &Argument, is_value: bool) {
        // Nobody tells a replica the deadline of a key whose type it lacks, so it cannot be kept.
        let is_limited = self.grammar.has_lacking_types && argument.name == "keepttl";
        if is_limited || argument.is_optional && self.rng.random_bool(0.55) {
            return;
        }
        let is_value = is_value && !argument.is_optional;
        if !is_value {
            let is_option = argument.is_optional || argument.token.is_some();
            self.pieces.push(Piece { words: Vec::new(), is_option });
        }
        let is_value = is_value || self.pieces.last().is_some_and(|piece| piece.is_option);
        let drawn = self.rng.random_range(1..=3);
        let times = if argument.is_multiple { *self.count.get_or_insert(drawn) } else { 1 };
        for time in 0..times {
            if let Some(token) =
                argument.token.as_ref().filter(|_| time == 0 || argument.repeats_token)
            {
                self.push(token.as_str().into());
            }
            match argument.kind.as_str() {
                "pure-token" => {}
                "block" => argument.parts.iter().for_each(|part| self.argument(part, is_value)),
                "oneof" => {
                    let part = argument.parts.choose(self.rng).expect("a choice");
                    self.argument(part, is_value);
                }
                _ => {
                    let value = self.value(argument);
                    self.push(value);
                }
            }
        }
    }

    fn push(&mut self, word: Vec<u8>) {
        self.pieces.last_mut().expect("a piece").words.push(word);
    }

    fn value(&mut self, argument: &Argument) -> Vec<u8> {
        let (name, group) = (argument.name.as_str(), self.write.group.as_str());
        let Grammar { payloads, functions, last_ms, .. } = self.grammar;
        let rng = &mut *self.rng;
        let one_of =
            |choices: &[&str], rng: &mut StdRng| Vec::from(*choices.choose(rng).expect("a choice"));
        if argument.kind == "key" {
            let group = if group == "server" || rng.random_bool(0.05) { "generic" } else { group };
            return one_of(&self.grammar.keys(group), rng);
        }
        let known = VALUES.iter().find(|(names, _)| names.split(' ').any(|it| name.contains(it)));
        match name {
            _ if name.starts_with("num") => {
                self.count.insert(rng.random_range(1..=3)).to_string().into()
            }
            "serialized-value" if group == "scripting" => functions.clone(),
            "serialized-value" => payloads.choose(rng).expect("a payload").clone(),
            "function-code" => library(["one", "two"][rng.random_range(0..2)], rng.random()),
            // No two places are equally far from a third, where COUNT could choose either.
            "longitude" => rng.random_range(13.0..14.2_f64).to_string().into(),
            "latitude" => rng.random_range(36.9..37.7_f64).to_string().into(),
            "vector" => one_of(&["\0\0\0\x01\0\0\0\x02"], rng),
            "id" if self.write.name == "xreadgroup" && rng.random_bool(0.7) => ">".into(),
            "id" | "last-id" if ["xadd", "xsetid"].contains(&self.write.name.as_str()) => {
                format!("{last_ms}-{}", ["*", "1", "2"][rng.random_range(0..3)]).into()
            }
            "threshold" if rng.random_bool(0.6) => rng.random_range(0..8).to_string().into(),
            _ if group == "stream" && is_entry_id(name) => {
                format!("{}", rng.random_range(last_ms.saturating_sub(12)..=*last_ms)).into()
            }
            _ => one_of(
                match (known, argument.kind.as_str()) {
                    (Some((_, choices)), _) if !name.starts_with("idmp") => choices,
                    (_, "integer") => INTEGERS,
                    (_, "double") => DOUBLES,
                    _ => TEXTS,
                },
                rng,
            ),
        }
    }
}

fn is_entry_id(name: &str) -> bool {
    ["id", "lastid", "start", "threshold"].contains(&name) || name.ends_with("-id")
}
