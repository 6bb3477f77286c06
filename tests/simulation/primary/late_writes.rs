//! Writes of a deposed primary that would hide what its successor has written.

use super::cluster::Way;
use super::commands::{Command, PREFIX};
use super::run::{Fault, Run};
use headcount_base::limit::LimitRequest;
use headcount_crdt::{Deadline, End, Kind, MemberDeadline};
use headcount_store::{KeyRef, Keys, Missing, Mode};
use headcount_testkit::{random::Random, seeds::seeds};

/// The writes before the failover, those without a reply, the successor's, and the result.
const CASES: [[&str; 4]; 26] = [
    ["", "SET lost", "INCR", "1"],
    ["SET 10", "SET lost", "INCR", "11"],
    ["INCR; INCR", "SET lost; EXPIRE 900", "INCR", "3"],
    ["INCR; EXPIRE 900", "SET lost", "INCR", "2, expires"],
    ["", "HSET lost", "HINCRBY", "field 1"],
    ["HSET 10", "HSET lost", "HINCRBY", "field 11"],
    ["PFADD 1", "SET lost", "PFADD 2", "registers 1 2"],
    ["RPUSH old", "SET lost", "RPUSH job", "list job"],
    ["RPUSH old", "SET lost; EXPIRE 7", "RPUSH job", "list job"],
    ["HSET old; EXPIRE 900", "DEL; RPUSH lost", "HSET new", "field new, expires"],
    ["INCR", "DEL; HSET lost", "INCR", "1"],
    ["", "SET lost; EXPIRE 900", "RPUSH job", "list job"],
    ["", "SET lost; EXPIRE 7", "HSET new", "field new"],
    ["SET old", "SET lost; EXPIRE 900", "DEL; RPUSH job", "list job"],
    ["SET old", "SET lost; EXPIRE 7", "DEL; INCR", "1"],
    ["SET old; EXPIRE 4", "SET lost; EXPIRE 7", "RPUSH job", "list job"],
    ["", "HSET lost; EXPIRE 900", "HINCRBY", "field 1"],
    ["SET old", "SET lost; EXPIRE 7", "DEL; LIMIT", "limit 1"],
    ["SET 20", "SETBIT 1", "INCR", "21"],
    ["RPUSH old", "RPUSH lost", "SET new", "new"],
    ["INCR", "INCR", "SET new", "new"],
    // These hide nothing, and so take effect.
    ["RPUSH old", "SET late; EXPIRE 900", "", "late, expires"],
    ["SET old", "SET late; EXPIRE 900", "", "late, expires"],
    ["INCR", "EXPIRE 900", "INCR", "2, expires"],
    ["INCR", "SET late", "", "late"],
    ["INCR", "SET 100", "INCR", "101"],
];

fn write(keys: &mut Keys<'_>, key: KeyRef<'_>, command: &str) {
    let (name, value) = command.split_once(' ').unwrap_or((command, ""));
    let (bytes, number) = (value.as_bytes(), value.parse::<u16>().unwrap_or(0));
    let (create, no_deadline) = (Missing::Create, MemberDeadline::Set(None));
    match name {
        "" => {}
        "SET" => keys.set_string(key, bytes, Deadline::Clear),
        "DEL" => _ = keys.delete(key),
        "EXPIRE" => _ = keys.set_deadline(key, Some(keys.now_ms() + 1_000 * u64::from(number))),
        "INCR" => _ = keys.add(key, 1),
        "SETBIT" => _ = keys.put_bits(key, [(number.into(), true)].into_iter()),
        "LIMIT" => {
            let request = LimitRequest { max: 9, period_ms: 900_000, amount: 1, is_forced: false };
            let usage = keys.limit_usage(key, None).expect("a limit");
            _ = keys.take_from_limit(key, &request, None, &usage);
        }
        "PFADD" => keys.raise_registers(key, &[(number, 1)]),
        "HSET" => _ = keys.edit_hash(key, create, |it| it.set(b"field", bytes, no_deadline)),
        "HINCRBY" => _ = keys.edit_hash(key, create, |it| it.add(b"field", 1)),
        "RPUSH" => _ = keys.edit_list(key, create, |it| it.push(End::Right, bytes)),
        _ => panic!("{command} is unknown"),
    }
}

fn read(keys: &Keys<'_>, key: KeyRef<'_>) -> Option<String> {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let value = match keys.kind(key).ok()?? {
        Kind::Hash => format!("field {}", text(&keys.hash(key).ok()??.get(b"field")?)),
        Kind::Limit => return Some(format!("limit {}", keys.limit_usage(key, None).ok()?.others)),
        Kind::List => {
            let list = keys.list(key).ok()??;
            list.iter().fold("list".to_owned(), |all, it| format!("{all} {}", text(it)))
        }
        _ => {
            let string = keys.string(key).ok()??;
            let raised = |ranks: &[u8]| {
                let raised = ranks.iter().enumerate().filter(|(_, rank)| **rank > 0);
                raised.fold("registers".to_owned(), |all, (at, _)| format!("{all} {at}"))
            };
            headcount_crdt::hll::ranks(&string).map_or(text(&string), |it| raised(&*it))
        }
    };
    Some(if keys.deadline(key).ok()??.is_some() { format!("{value}, expires") } else { value })
}

/// Visits the key of each case on a machine.
fn each_case(run: &mut Run, at: usize, mut visit: impl FnMut(&mut Keys<'_>, KeyRef<'_>, usize)) {
    let now_ms = run.world.now(at).wall_ms;
    let keyspace = &run.world.process(at).keyspace;
    for case in 0..CASES.len() {
        let name = format!("{PREFIX}{case}");
        let key = KeyRef::new(0, name.as_bytes());
        visit(&mut keyspace.open(key, Mode::Exclusive, now_ms.get()), key, case);
    }
}

fn run_column(run: &mut Run, at: usize, column: usize) {
    each_case(run, at, |keys, key, case| {
        CASES[case][column].split("; ").for_each(|command| write(keys, key, command));
    });
}

/// Deposes the first machine, which `suffers` something more before it returns. Returns the cases
/// with another result.
fn wrong_cases(seed: u64, groups: &[&'static str], suffers: fn(&mut Run)) -> Vec<String> {
    let random = &mut Random::new(seed, 4);
    let directives = "primary-quorum yes appendfsync always";
    let mut run = Run::start(seed, groups, directives, random.pick(&[1, 5, 40]));
    run_column(&mut run, 0, 0);
    run.pass(2_000);
    run.apply(Fault::Isolate(Way::Silent), 0);
    run_column(&mut run, 0, 1);
    run.pass(100);
    // A frozen node still takes itself for the primary when it gets the successor's writes.
    run.suffer(random.pick(&[Fault::Freeze, Fault::Isolate(Way::Silent)]), 0, 6_000);
    run.call(1, "id", Command::Incr);
    let successor = run.world.primary_at(1).expect("a primary");
    run_column(&mut run, successor, 2);
    run.pass(random.pick(&[300, 3_000]));
    suffers(&mut run);
    run.pass(15_000);
    run.recover();
    run.pass(15_000);
    let mut wrong = Vec::new();
    for at in groups.len() - 3..groups.len() {
        each_case(&mut run, at, |keys, key, case| {
            let found = read(keys, key).unwrap_or_default();
            if found != CASES[case][3] {
                wrong.push(format!("seed {seed}: n{} has {found:?}: {:?}", at + 1, CASES[case]));
            }
        });
    }
    wrong
}

#[track_caller]
fn check(groups: &[&'static str], suffers: fn(&mut Run)) {
    let wrong = Vec::from_iter(seeds(4).flat_map(|seed| wrong_cases(seed, groups, suffers)));
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn they_hide_nothing_when_the_partition_heals() {
    check(&["main"; 3], Run::recover);
}

#[test]
fn they_hide_nothing_after_a_restart() {
    check(&["main"; 3], |run| {
        run.apply(Fault::Kill, 0);
        run.recover();
    });
}

#[test]
fn they_hide_nothing_if_a_follower_gets_them_first() {
    check(&["main"; 3], |run| {
        let successor = run.world.primary_at(1).expect("a primary");
        run.apply(Fault::Recover, 0);
        run.world.set_way(0, 3 - successor, Way::Open);
    });
}

#[test]
fn they_hide_nothing_if_their_node_takes_the_role_back() {
    check(&["main"; 3], |run| {
        run.world.configure(0, "replica-priority", "1");
        run.recover();
    });
}

#[test]
fn they_hide_nothing_after_the_keys_have_moved() {
    check(&["main", "main", "main", "b", "b", "b"], |run| run.apply(Fault::Move, 3));
}
