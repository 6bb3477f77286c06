//! Tests the table of concurrent writes in docs/reference/merge-rules.md: two nodes write
//! without having seen each other's writes, and then exchange their states.

use crate::crdt::laws::node::{Node, START_MS, string_at};
use headcount_crdt::{Deadline, Key, Kind, MemberDeadline, Score, Tombstones};

/// Runs `before` on one node and copies the result to another. Then the nodes run `on_a` and `on_b`
/// concurrently, and exchange their states. Returns the merged key.
fn concurrently(
    before: impl FnOnce(&mut Node),
    on_a: impl FnOnce(&mut Node),
    on_b: impl FnOnce(&mut Node),
) -> Key {
    let (mut a, mut b) = (Node::new(1), Node::new(2));
    before(&mut a);
    b.merge(&a.key.clone());
    on_a(&mut a);
    on_b(&mut b);
    let (of_a, of_b) = (a.key.clone(), b.key.clone());
    a.merge(&of_b);
    b.merge(&of_a);
    assert_eq!(a.key, b.key);
    a.key
}

fn incr(by: i128) -> impl FnOnce(&mut Node) {
    move |node| node.write(10, |key, write| key.add(write, by))
}

fn set(ms: u64, string: &'static str) -> impl FnOnce(&mut Node) {
    move |node| node.write(ms, |key, w| key.set_string(w, string.as_bytes(), Deadline::Clear))
}

fn del(ms: u64) -> impl FnOnce(&mut Node) {
    move |node| node.write(ms, |key, write| key.delete(write))
}

fn expire(ms: u64, at_ms: Option<u64>) -> impl FnOnce(&mut Node) {
    move |node| node.write(ms, |key, w| key.set_deadline(w, at_ms.map(|at| START_MS + at)))
}

fn sadd(ms: u64, member: &'static str) -> impl FnOnce(&mut Node) {
    move |node| {
        node.write(ms, |key, write| {
            key.insert(write, member.as_bytes(), MemberDeadline::Keep);
        });
    }
}

fn srem(ms: u64, member: &'static str) -> impl FnOnce(&mut Node) {
    move |node| {
        node.write(ms, |key, write| {
            key.remove(write, member.as_bytes());
        });
    }
}

fn zadd(ms: u64, score: f64) -> impl FnOnce(&mut Node) {
    move |node| {
        node.write(ms, |key, write| key.write_score(write, b"m", score, MemberDeadline::Keep))
    }
}

fn zincrby(ms: u64, by: f64) -> impl FnOnce(&mut Node) {
    move |node| {
        node.write(ms, |key, write| {
            let to = key.score(START_MS + ms, b"m").map_or(by, |seen| seen + by);
            key.count_score_to(write, b"m", to);
        });
    }
}

fn zrem(ms: u64) -> impl FnOnce(&mut Node) {
    move |node| {
        node.write(ms, |key, write| {
            key.remove_member::<Score>(write, b"m");
        });
    }
}

/// Sets or removes the deadline of a set's member, as SEXPIRE and SPERSIST do.
fn sexpire(ms: u64, at_ms: Option<u64>) -> impl FnOnce(&mut Node) {
    move |node| {
        node.write(ms, |key, write| {
            key.expire_member::<()>(write, b"x", at_ms.map(|at_ms| START_MS + at_ms));
        });
    }
}

/// Sets the deadline of a member of a sorted set, as EXPIREMEMBER does.
fn expire_scored(ms: u64, at_ms: u64) -> impl FnOnce(&mut Node) {
    move |node| {
        node.write(ms, |key, write| {
            key.expire_member::<Score>(write, b"m", Some(START_MS + at_ms));
        });
    }
}

fn score(key: &Key) -> Option<f64> {
    key.score(START_MS + 100, b"m")
}

fn both(first: impl FnOnce(&mut Node), second: impl FnOnce(&mut Node)) -> impl FnOnce(&mut Node) {
    move |node| {
        first(node);
        second(node);
    }
}

fn nothing(_: &mut Node) {}

fn string(key: &Key) -> Option<String> {
    string_at(key, 100)
}

fn members(key: &Key) -> Vec<String> {
    let names = key.sets(START_MS + 100).flat_map(|set| set.iter());
    let mut names: Vec<String> = names.map(|n| String::from_utf8_lossy(n).into_owned()).collect();
    names.sort();
    names.dedup();
    names
}

#[test]
fn concurrent_increments_all_count() {
    let key = concurrently(incr(1), incr(4), incr(-16));
    assert_eq!(string(&key).as_deref(), Some("-11"));
}

#[test]
fn an_increment_survives_a_concurrent_del() {
    let key = concurrently(incr(1), incr(4), del(50));
    assert_eq!(string(&key).as_deref(), Some("4"));
}

#[test]
fn concurrent_increments_are_added_to_the_value_of_set() {
    let key = concurrently(incr(1), incr(4), set(50, "100"));
    assert_eq!(string(&key).as_deref(), Some("104"));
    let key = concurrently(incr(1), incr(4), set(5, "100"));
    assert_eq!(string(&key).as_deref(), Some("104"), "whichever was earlier");
}

#[test]
fn the_later_of_two_sets_wins() {
    let key = concurrently(nothing, set(20, "a"), set(10, "b"));
    assert_eq!(string(&key).as_deref(), Some("a"));
    let key = concurrently(nothing, set(10, "a"), set(10, "b"));
    assert_eq!(string(&key).as_deref(), Some("b"), "at one moment, the higher node id");
}

/// Changes the value to `to`, as an INCRBYFLOAT by the difference does.
fn move_to(to: &'static str) -> impl Fn(&mut Node) {
    move |node: &mut Node| {
        node.write(20, |key, write| {
            let number = headcount_base::decimal::Decimal::parse(to.as_bytes());
            assert!(key.move_number_to(write, &number.expect("a decimal"), to.as_bytes()));
        });
    }
}

#[test]
fn concurrent_float_increments_all_count() {
    let key = concurrently(set(0, "10.5"), move_to("10.75"), move_to("9.5"));
    assert_eq!(string(&key).as_deref(), Some("9.75"));
}

#[test]
fn adding_zero_discards_no_concurrent_write() {
    let twice = |to| both(move_to(to), move_to(to));
    let key = concurrently(nothing, twice("0.5"), twice("1.5"));
    assert_eq!(string(&key).as_deref(), Some("2"), "of two that count");
    let key = concurrently(set(0, "3.0"), set(10, "7"), move_to("3"));
    assert_eq!(string(&key).as_deref(), Some("7"), "of a SET that it had not seen");
    let key = concurrently(nothing, set(10, "7"), move_to("0"));
    assert_eq!(string(&key).as_deref(), Some("7"), "of a SET, by what was nothing");
    let key = concurrently(set(0, "3.0"), move_to("3"), nothing);
    assert_eq!(string(&key).as_deref(), Some("3"), "it is written as INCRBYFLOAT writes it");
    let key = concurrently(nothing, nothing, move_to("0"));
    assert_eq!(string(&key).as_deref(), Some("0"), "a missing key counts from 0");
}

#[test]
fn the_later_command_decides_the_deadline() {
    let ends = |key: &Key| key.deadline_ms(START_MS + 100).map(|at_ms| at_ms - START_MS);
    let key = concurrently(incr(1), expire(20, Some(500)), expire(30, Some(400)));
    assert_eq!(ends(&key), Some(400));
    let key = concurrently(incr(1), expire(30, Some(500)), expire(20, Some(400)));
    assert_eq!(ends(&key), Some(500));
    let key = concurrently(incr(1), expire(20, Some(500)), expire(30, None));
    assert_eq!(ends(&key), None, "PERSIST was later");
    let key = concurrently(incr(1), expire(20, Some(500)), set(30, "7"));
    assert_eq!(ends(&key), None, "SET without a TTL was later");
    let key = concurrently(nothing, both(set(5, "1"), expire(20, Some(500))), set(30, "7"));
    assert_eq!(ends(&key), None, "also the first SET of a key");
}

#[test]
fn a_heartbeat_wins_over_expiry() {
    let created = both(incr(1), expire(10, Some(50)));
    let key = concurrently(created, expire(40, Some(500)), nothing);
    assert_eq!(string_at(&key, 60).as_deref(), Some("1"));
    let created = both(incr(1), expire(10, Some(50)));
    // The other node saw the key expire and started a new generation.
    let again = |node: &mut Node| node.write(60, |key, write| key.add(write, 16));
    let key = concurrently(created, expire(40, Some(500)), again);
    assert_eq!(string_at(&key, 70).as_deref(), Some("17"));
}

/// Returns the score of the member once everything that is due has expired.
fn score_at(mut key: Key, ms: u64) -> Option<f64> {
    key.purge_expired(START_MS + ms, Tombstones::KEEP);
    key.score(START_MS + ms, b"m")
}

#[test]
fn a_heartbeat_of_a_scored_member_wins_over_its_expiry() {
    let created = || both(zadd(1, 5.0), expire_scored(10, 50));
    let key = concurrently(created(), expire_scored(40, 500), nothing);
    assert_eq!(score_at(key.clone(), 60), Some(5.0));
    assert_eq!(score_at(key, 500), None);
    // The other node saw the member expire and added it again, which removes the expired score as
    // ZREM would.
    let key = concurrently(created(), expire_scored(40, 500), zincrby(60, 2.0));
    assert_eq!(score_at(key, 70), Some(2.0));
    let key = concurrently(created(), zrem(40), nothing);
    assert_eq!(score_at(key, 45), None);
}

#[test]
fn the_later_command_decides_the_deadline_of_a_scored_member() {
    let created = || both(zadd(1, 5.0), expire_scored(10, 600));
    let key = concurrently(created(), expire_scored(20, 500), expire_scored(30, 400));
    assert_eq!((score_at(key.clone(), 399), score_at(key, 400)), (Some(5.0), None));
    let key = concurrently(created(), expire_scored(30, 500), expire_scored(20, 400));
    assert_eq!((score_at(key.clone(), 499), score_at(key, 500)), (Some(5.0), None));
}

#[test]
fn adding_a_member_wins_over_removing_it() {
    let key = concurrently(sadd(0, "x"), sadd(10, "x"), srem(50, "x"));
    assert_eq!(members(&key), ["x"]);
    let key = concurrently(sadd(0, "x"), nothing, srem(50, "x"));
    assert_eq!(members(&key), [""; 0]);
    let key = concurrently(both(sadd(0, "x"), sadd(1, "y")), sadd(10, "x"), del(50));
    assert_eq!(members(&key), ["x"], "DEL takes away what it had seen");
}

#[test]
fn a_new_deadline_does_not_bring_back_what_is_removed_at_the_same_time() {
    for at_ms in [Some(500), None] {
        for ms in [10, 60] {
            let of_two = || both(sadd(0, "x"), sadd(1, "y"));
            let key = concurrently(of_two(), sexpire(ms, at_ms), srem(50, "x"));
            assert_eq!(members(&key), ["y"], "{at_ms:?}");
            let key = concurrently(of_two(), sexpire(ms, at_ms), del(50));
            assert_eq!((members(&key), key.kind(START_MS + 100)), (vec![], None), "{at_ms:?}");
            let again = both(sexpire(ms, at_ms), sadd(ms + 1, "x"));
            let key = concurrently(of_two(), again, srem(50, "x"));
            assert_eq!(members(&key), ["x", "y"], "SADD was an addition");
        }
    }
}

#[test]
fn the_later_command_decides_the_deadline_of_a_set_member() {
    let ends = |key: &Key| {
        let at_ms = key.member_deadline_ms::<()>(START_MS + 100, b"x").expect("a member");
        at_ms.map(|at_ms| at_ms - START_MS)
    };
    let saddex = |ms, at_ms: u64| {
        move |node: &mut Node| {
            let at_ms = MemberDeadline::Set(Some(START_MS + at_ms));
            node.write(ms, |key, write| key.insert(write, b"x", at_ms));
        }
    };
    let key = concurrently(sadd(0, "x"), sexpire(20, Some(500)), sexpire(30, Some(400)));
    assert_eq!(ends(&key), Some(400));
    let key = concurrently(saddex(0, 300), sexpire(20, Some(500)), sexpire(30, None));
    assert_eq!(ends(&key), None, "SPERSIST was later");
    let key = concurrently(sadd(0, "x"), sexpire(30, Some(500)), saddex(20, 400));
    assert_eq!(ends(&key), Some(500));
    let key = concurrently(sadd(0, "x"), sexpire(20, Some(500)), saddex(30, 400));
    assert_eq!(ends(&key), Some(400));
    // The other node saw the member expire.
    let key = concurrently(saddex(0, 50), sexpire(40, Some(500)), |node| {
        node.write(60, |key, _| assert!(key.sets(START_MS + 60).all(|set| set.is_empty())));
    });
    assert_eq!(ends(&key), Some(500));
}

#[test]
fn of_two_types_the_one_created_later_hides_the_other() {
    let mut key = concurrently(nothing, incr(1), sadd(50, "x"));
    assert!(key.has_type_conflict(START_MS + 100));
    assert_eq!(key.kind(START_MS + 100), Some(Kind::Set));
    let mut late = Node::new(3);
    late.merge(&key);
    srem(60, "x")(&mut late);
    key.merge(&late.key, Tombstones::KEEP);
    assert_eq!(string(&key).as_deref(), Some("1"), "the other was only hidden");
    let key = concurrently(nothing, incr(1), both(sadd(5, "x"), nothing));
    assert_eq!(key.kind(START_MS + 100), Some(Kind::String));
}

#[test]
fn deleting_a_key_of_two_types_deletes_both() {
    let key = concurrently(nothing, incr(1), sadd(50, "x"));
    let mut late = Node::new(3);
    late.merge(&key);
    del(60)(&mut late);
    assert_eq!(late.key.kind(START_MS + 100), None);
}

/// RENAME deletes the source and writes the destination. So a write that the renaming node had not
/// seen survives in the source.
#[test]
fn a_concurrent_write_survives_in_the_source_of_a_rename() {
    let source = concurrently(incr(1), del(50), incr(4));
    assert_eq!(string(&source).as_deref(), Some("4"));
}

#[test]
fn a_deadline_covers_concurrent_increments() {
    let key = concurrently(incr(1), expire(20, Some(60)), incr(4));
    assert_eq!(string_at(&key, 59).as_deref(), Some("5"));
    assert_eq!(string_at(&key, 60), None);
}

#[test]
fn concurrent_increments_of_a_score_all_count() {
    let key = concurrently(zincrby(1, 1.0), zincrby(10, 4.0), zincrby(20, -16.5));
    assert_eq!(score(&key), Some(-11.5));
}

#[test]
fn concurrent_increments_are_added_to_the_score_of_zadd() {
    for ms in [5, 50] {
        let key = concurrently(zincrby(1, 1.0), zincrby(10, 4.0), zadd(ms, 100.0));
        assert_eq!(score(&key), Some(104.0), "whichever was earlier");
    }
}

#[test]
fn the_later_of_two_scores_wins() {
    let key = concurrently(nothing, zadd(20, 1.0), zadd(10, 2.0));
    assert_eq!(score(&key), Some(1.0));
    let key = concurrently(nothing, both(zadd(20, 1.0), zrem(30)), zadd(10, 2.0));
    assert_eq!(score(&key), Some(2.0), "a removal of the later leaves what it had not seen");
}

#[test]
fn a_score_survives_a_concurrent_removal() {
    for remove in [true, false] {
        let removal =
            |ms| move |node: &mut Node| if remove { zrem(ms)(node) } else { del(ms)(node) };
        let key = concurrently(zadd(1, 5.0), zincrby(10, 1.0), removal(50));
        assert_eq!(score(&key), Some(1.0));
        let key = concurrently(zadd(1, 5.0), zadd(10, 7.0), removal(50));
        assert_eq!(score(&key), Some(7.0));
    }
}
