//! All pairs of the writes in `pairs.txt`. Where both orders give the same result on one server,
//! two nodes that have each run one of them merge to that result, or the file says why not.

use crate::nodes::Cluster;
use crate::proxy::Way;
use crate::support::{Server, show};
use headcount_needs::needs;
use std::collections::BTreeSet;

/// Two writes to a key, each a list of commands on the key `k` that semicolons separate.
struct Pair<'t> {
    start: &'t str,
    first: &'t str,
    second: &'t str,
    read: &'t str,
}

/// The values of the lines of `text` that begin with `label`.
fn values<'t>(text: &'t str, label: &'t str) -> impl Iterator<Item = &'t str> {
    let lines = text.lines().filter_map(move |line| line.strip_prefix(label));
    lines.flat_map(|line| line.split('|')).map(str::trim)
}

/// The pairs of the paragraphs that name this reference.
fn pairs<'t>(table: &'t str, reference: &str) -> Vec<Pair<'t>> {
    let mut pairs = Vec::new();
    for part in table.split("\n\n").filter(|it| values(it, "reference:").eq([reference])) {
        let read = values(part, "read:").next().expect("a read");
        let writes = || values(part, "write:").chain(values(table, "write any:"));
        for start in values(part, "start:") {
            for first in writes() {
                pairs.extend(writes().map(|second| Pair { start, first, second, read }));
            }
        }
    }
    pairs
}

/// Runs a step of each pair on a key of its own, and returns the replies.
fn run<'t>(server: &Server, pairs: &[Pair<'t>], step: fn(&Pair<'t>) -> &'t str) -> Vec<String> {
    let mut client = server.connect();
    let commands = |pair| step(pair).split("; ").filter(|command| *command != "nothing");
    let mut replies = Vec::new();
    for chunk in pairs.chunks(500) {
        for (number, pair) in (replies.len()..).zip(chunk) {
            let key = format!("k{number}");
            for command in commands(pair) {
                let words = command.split(' ').map(|word| if word == "k" { &key } else { word });
                client.send(&[&words.collect::<Vec<&str>>()]).expect("a connection");
            }
        }
        for pair in chunk {
            let shown = commands(pair).map(|_| show(&client.receive()));
            replies.push(shown.collect::<Vec<_>>().join("; ").replace('\n', " "));
        }
    }
    replies
}

/// What one server has after the writes of each pair, if their order does not matter.
fn serial_results(server: &Server, pairs: &[Pair<'_>]) -> Vec<Option<String>> {
    let [forward, backward] = [true, false].map(|is_forward| {
        server.connect().call(&["FLUSHALL"]).expect("a reply");
        run(server, pairs, |pair| pair.start);
        run(server, pairs, if is_forward { |pair| pair.first } else { |pair| pair.second });
        run(server, pairs, if is_forward { |pair| pair.second } else { |pair| pair.first });
        run(server, pairs, |pair| pair.read)
    });
    forward.into_iter().zip(backward).map(|(one, other)| (one == other).then_some(one)).collect()
}

fn merged_results(pairs: &[Pair<'_>]) -> Vec<String> {
    let cluster = Cluster::start(2);
    cluster.wait_for_links();
    run(cluster.server(0), pairs, |pair| pair.start);
    cluster.converge();
    cluster.between(&[0], &[1], Way::Reset);
    run(cluster.server(0), pairs, |pair| pair.first);
    run(cluster.server(1), pairs, |pair| pair.second);
    cluster.heal().converge();
    run(cluster.server(0), pairs, |pair| pair.read)
}

/// Whether an exception, such as `SET XX & DEL, GETDEL after INCRBY`, names a pair. A name has some
/// of the words of a command.
fn covers(exception: &str, pair: &Pair<'_>) -> bool {
    let (writes, start) = exception.split_once(" after ").unwrap_or((exception, ""));
    let (these, those) = writes.split_once(" & ").expect("two lists");
    let names = |list: &str, write: &str| {
        let has = |word| write.split(' ').any(|it| it == word);
        list.split(", ").any(|name| name.split_whitespace().all(has))
    };
    let names_both = |one, other| names(these, one) && names(those, other);
    names(start, pair.start)
        && (names_both(pair.first, pair.second) || names_both(pair.second, pair.first))
}

#[needs("redis-7.0")]
#[test]
fn writes_whose_order_does_not_matter_merge_to_the_result_of_one_server() {
    let table = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cluster/commands/pairs.txt");
    let table = std::fs::read_to_string(table).expect("the table");
    let (mut all, mut expected) = (Vec::new(), Vec::new());
    for (name, server) in [("redis", Server::redis(&[])), ("headcount", Server::headcount(&[]))] {
        let pairs = pairs(&table, name);
        expected.extend(serial_results(&server, &pairs));
        all.extend(pairs);
    }
    assert!(expected.iter().flatten().count() > 1_000, "the table has too few pairs");
    let mut unused: BTreeSet<&str> = values(&table, "except:").collect();
    let mut wrong = Vec::new();
    for ((pair, expected), merged) in all.iter().zip(expected).zip(merged_results(&all)) {
        let Some(expected) = expected.filter(|expected| *expected != merged) else { continue };
        if let Some(exception) = values(&table, "except:").find(|it| covers(it, pair)) {
            unused.remove(exception);
        } else {
            let Pair { start, first, second, .. } = pair;
            wrong.push(format!("{first} & {second} after {start}: {merged}, not {expected}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert!(unused.is_empty(), "no pair needs these exceptions: {unused:?}");
}
