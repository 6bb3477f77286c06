//! Every command within every command that runs or inspects others, on one node and through another
//! group. It runs as it does without the wrapper, or is refused with an error and changes nothing.

mod costs;
mod samples;
mod wrapper;

use crate::lanes::in_lanes;
use crate::support::{Server, eventually, print};
use crate::topology::{Cluster, NEAR, Topology, ask};
use headcount_client::{Client, Reply};
use headcount_command::registry;
use samples::{Request, Sample, entry, keys, parse};
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use wrapper::{LIBRARY, NESTINGS, Wrapper, wrap};

/// Number of clusters that share the samples.
const LANES: usize = 2;

/// The wrappers within which users with few permissions are tried.
const WITH_USERS: &[&[Wrapper]] =
    &[&[Wrapper::Once], &[Wrapper::Once, Wrapper::Multi], &[Wrapper::Eval], &[Wrapper::Synced]];

#[test]
fn every_command_has_a_sample() {
    let sampled: BTreeSet<_> = samples::all().iter().map(|it| entry(&it.request).index).collect();
    let rows = registry::all().iter().filter(|entry| entry.command.subcommands.is_empty());
    let missing: Vec<_> =
        rows.filter(|row| !sampled.contains(&row.index)).map(|row| &row.full_name).collect();
    assert!(missing.is_empty(), "tests/server/commands/wrappers/samples.txt lacks {missing:?}");
}

#[test]
fn on_one_node() {
    try_all(Topology::OneNode);
}

#[test]
fn through_another_group() {
    try_all(Topology::TwoGroups);
}

fn try_all(topology: Topology) {
    let (keyless, keyed): (Vec<_>, Vec<_>) =
        samples::all().into_iter().partition(|sample| keys(&sample.request).is_empty());
    let (next_keyed, next_keyless) = (AtomicUsize::new(0), AtomicUsize::new(0));
    let failures = in_lanes(LANES, || {
        let cluster = Cluster::start(topology);
        let mut trial = Trial::new(&cluster);
        while let Some(sample) = keyed.get(next_keyed.fetch_add(1, Relaxed)) {
            trial.compare(sample, NESTINGS);
            trial.inspect(sample);
            trial.restrict(sample);
            trial.damage(sample);
        }
        while let Some(sample) = keyless.get(next_keyless.fetch_add(1, Relaxed)) {
            trial.survive(sample);
        }
        trial.failures
    });
    let failures = failures.concat();
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

struct Trial<'c> {
    near: &'c Server,
    client: Client,
    /// A connection to the node that has the keys.
    owner: Client,
    dump: Vec<u8>,
    sha: Vec<u8>,
    /// Number of tokens so far.
    tokens: usize,
    failures: Vec<String>,
}

/// What a request has done.
#[derive(Debug, PartialEq)]
struct Outcome {
    reply: String,
    /// The digests of the keys afterwards.
    digests: String,
}

fn is_error(reply: &str) -> bool {
    reply.starts_with("(error)")
}

/// WATCH is refused without being queued, so that the transaction is empty.
fn is_refusal(sample: &Sample, reply: &str) -> bool {
    is_error(reply) || sample.line.starts_with("WATCH") && reply == "(empty array)"
}

impl<'c> Trial<'c> {
    fn new(cluster: &'c Cluster) -> Trial<'c> {
        let near = &cluster.nodes[NEAR];
        let (mut client, owner) = (near.connect(), cluster.nodes.last().expect("a node").connect());
        ask(&mut client, &["FUNCTION", "LOAD", LIBRARY]);
        let sha = print::text(&ask(&mut client, &["SCRIPT", "LOAD", "return #KEYS"])).into_bytes();
        let names: BTreeSet<_> = samples::all().iter().flat_map(|it| keys(&it.request)).collect();
        let names: Vec<_> = names.iter().map(|name| String::from_utf8_lossy(name)).collect();
        for node in &cluster.nodes {
            let mut client = node.connect();
            eventually("the node has the library", || {
                print::redis_cli(&ask(&mut client, &["FUNCTION", "LIST"])).contains("wrappers")
            });
            ask(&mut client, &["ACL", "SETUSER", "tagged", "on", "nopass", "+@all", "~{t}*"]);
            for name in &names {
                let others = names.iter().filter(|it| *it != name).map(|it| format!("~{it}"));
                let rules = others.collect::<Vec<_>>().join(" ");
                let request = parse(&format!("ACL SETUSER without{name} on nopass +@all {rules}"));
                client.call(&request).expect("a reply");
            }
        }
        ask(&mut client, &["SET", "dumped", "value"]);
        let Reply::Bulk(dump) = ask(&mut client, &["DUMP", "dumped"]) else { panic!("no payload") };
        Trial { near, client, owner, dump, sha, tokens: 0, failures: Vec::new() }
    }

    /// Replaces the words that begin with `%`.
    fn fill(&mut self, mut requests: Vec<Request>) -> Vec<Request> {
        for word in requests.iter_mut().flatten() {
            match &word[..] {
                b"%dump" => word.clone_from(&self.dump),
                b"%sha" => word.clone_from(&self.sha),
                b"%token" => {
                    self.tokens += 1;
                    *word = self.tokens.to_string().into_bytes();
                }
                _ => {}
            }
        }
        requests
    }

    /// Sends a pipeline, and returns its last reply.
    fn exchange(&mut self, requests: Vec<Request>) -> Reply {
        let requests = self.fill(requests);
        let sent = self.client.send(&requests.iter().map(Vec::as_slice).collect::<Vec<_>>());
        sent.expect("an open connection");
        let mut last = Reply::Null;
        for request in &requests {
            let typed = || String::from_utf8_lossy(&request.join(&b' ')).into_owned();
            last = self.client.receive().unwrap_or_else(|error| panic!("{}: {error}", typed()));
            assert!(!print::redis_cli(&last).contains("internal error"), "{}", typed());
        }
        last
    }

    /// Runs requests on keys that were just reset.
    fn run(&mut self, keys: &Request, requests: Vec<Request>) -> Outcome {
        let is_transaction = requests.last() == Some(&parse("EXEC"));
        let reply = match self.exchange([samples::reset(keys), requests].concat()) {
            Reply::Array(mut replies) if is_transaction && replies.len() == 1 => replies.remove(0),
            reply => reply,
        };
        let digests = self.owner.call(&[parse("DEBUG DIGEST-VALUE"), keys.clone()].concat());
        Outcome {
            reply: print::redis_cli(&reply),
            digests: print::redis_cli(&digests.expect("a reply")),
        }
    }

    fn check(&mut self, holds: bool, sample: &Sample, what: impl FnOnce() -> String) {
        if !holds {
            self.failures.push(format!("{}: {}", sample.line, what()));
        }
    }

    /// Compares a request within wrappers with the request alone.
    fn compare(&mut self, sample: &Sample, nestings: &[&[Wrapper]]) {
        let keys = keys(&sample.request);
        let before = self.run(&keys, Vec::new()).digests;
        let alone = self.run(&keys, vec![sample.request.clone()]);
        self.exchange(vec![parse("UNWATCH")]);
        self.check(sample.may_fail || !is_error(&alone.reply), sample, || alone.reply.clone());
        for nesting in nestings {
            let wrapped = wrap(&sample.request, nesting);
            let mut requests = self.fill(wrapped.requests);
            if **nesting == [Wrapper::Once] {
                requests.extend(requests.clone());
            }
            let outcome = self.run(&keys, requests);
            let has_changed = outcome.digests != before;
            let holds = if wrapped.is_refused || is_error(&alone.reply) {
                is_refusal(sample, &outcome.reply) && !has_changed
            } else if sample.varies {
                !is_error(&outcome.reply) && has_changed == (alone.digests != before)
            } else {
                outcome == alone
            };
            self.check(holds, sample, || format!("within {nesting:?} {outcome:?}, not {alone:?}"));
        }
    }

    /// Checks which keys COMMAND GETKEYS finds, alone and within ONCE or SYNCED.
    fn inspect(&mut self, sample: &Sample) {
        let expected: BTreeSet<_> = keys(&sample.request).into_iter().collect();
        for request in alone_and_wrapped(sample) {
            let reply = self.exchange(vec![
                [parse("COMMAND GETKEYSANDFLAGS"), request.clone()].concat(),
                [parse("COMMAND GETKEYS"), request].concat(),
            ]);
            let found: BTreeSet<_> = match &reply {
                Reply::Array(keys) => {
                    keys.iter().map(|key| print::text(key).into_bytes()).collect()
                }
                _ => BTreeSet::new(),
            };
            self.check(found == expected, sample, || format!("COMMAND GETKEYS is {reply:?}"));
        }
    }

    /// Tries a user who may use the keys, and for each key a user who may not use it.
    fn restrict(&mut self, sample: &Sample) {
        let keys = keys(&sample.request);
        self.exchange(vec![parse("AUTH tagged any")]);
        self.compare(sample, WITH_USERS);
        for key in &keys {
            let user = format!("without{}", String::from_utf8_lossy(key));
            self.exchange(vec![parse(&format!("AUTH {user} any"))]);
            for nesting in WITH_USERS {
                let reply =
                    print::redis_cli(&self.exchange(wrap(&sample.request, nesting).requests));
                let is_denied = is_refusal(sample, reply.trim_start_matches("1) "));
                self.check(is_denied, sample, || format!("{user} within {nesting:?} gets {reply}"));
            }
            for request in alone_and_wrapped(sample) {
                let reply =
                    self.exchange(vec![[parse(&format!("ACL DRYRUN {user}")), request].concat()]);
                let is_denied = print::redis_cli(&reply).contains("no permissions to access");
                self.check(is_denied, sample, || format!("ACL DRYRUN {user} is {reply:?}"));
            }
        }
        self.exchange(vec![parse("AUTH default any")]);
    }

    /// Sends the request within ONCE with each of its arguments left out, and cut off before each.
    fn damage(&mut self, sample: &Sample) {
        let (once, words) = (parse("ONCE %token"), &sample.request);
        let mut requests = samples::reset(&keys(words));
        for at in 1..words.len() {
            requests.push([&once, &words[..at]].concat());
            requests.push([&once, &words[..at], &words[at + 1..]].concat());
        }
        self.exchange(requests);
    }

    /// Tries a command without keys. It may change its connection, so each try has a new one.
    fn survive(&mut self, sample: &Sample) {
        for nesting in NESTINGS {
            let wrapped = wrap(&sample.request, nesting);
            if sample.line == "QUIT" && **nesting == [Wrapper::Multi] {
                // QUIT is not queued, and closes the connection before EXEC.
                continue;
            }
            self.client = self.near.connect();
            let reply = print::redis_cli(&self.exchange(wrapped.requests));
            let holds = !wrapped.is_refused || reply.contains("(error)");
            self.check(holds, sample, || format!("within {nesting:?} {reply}"));
            if sample.line == "FUNCTION FLUSH" {
                ask(&mut self.client, &["FUNCTION", "LOAD", "REPLACE", LIBRARY]);
            }
        }
    }
}

/// The request, and the same within ONCE and within SYNCED, as far as these can contain it.
fn alone_and_wrapped(sample: &Sample) -> Vec<Request> {
    let mut requests = vec![sample.request.clone()];
    let wrappers: &[Wrapper] = match entry(&sample.request).command.name {
        "synced" => &[],
        "once" => &[Wrapper::Synced],
        _ => &[Wrapper::Once, Wrapper::Synced],
    };
    requests.extend(wrappers.iter().flat_map(|it| wrap(&sample.request, &[*it]).requests));
    requests
}
