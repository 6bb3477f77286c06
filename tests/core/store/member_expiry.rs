//! When many members expire together, readers see the exact result at once, and the members are
//! removed in bounded steps.

use headcount_base::Replica;
use headcount_store::{ChangeHistory, KeyRef, Keyspace, MemberDeadline, Missing, Mode, PURGE_STEP};

const MEMBERS: usize = 20_000;
const EXPIRY_MS: u64 = 2_000;
const ONLINE: &[u8] = b"online";

fn key() -> KeyRef<'static> {
    KeyRef::new(0, ONLINE)
}

/// Creates a keyspace at time 1000 with one set, in which one member stays and [`MEMBERS`] members
/// expire at [`EXPIRY_MS`].
fn keyspace() -> Keyspace {
    keyspace_with(ChangeHistory::None)
}

fn keyspace_with(history: ChangeHistory) -> Keyspace {
    let keyspace = Keyspace::new(1, Replica::default(), history, 1_000);
    let mut keys = keyspace.open(key(), Mode::Exclusive, 1_000);
    keys.edit_set(key(), Missing::Create, |set| {
        set.insert(b"here to stay", MemberDeadline::Keep);
        for number in 0..MEMBERS {
            let name = format!("user:{number}");
            assert!(set.insert(name.as_bytes(), MemberDeadline::Set(Some(EXPIRY_MS))));
        }
    })
    .expect("a set");
    drop(keys);
    keyspace
}

fn count(keyspace: &Keyspace, now_ms: u64) -> usize {
    let keys = keyspace.open(key(), Mode::Exclusive, now_ms);
    keys.set(key()).expect("a set").map_or(0, |set| set.len())
}

fn expired_members(keyspace: &Keyspace) -> u64 {
    keyspace.stats(EXPIRY_MS).expired_members
}

#[test]
fn a_tick_reclaims_no_more_than_its_budget() {
    let keyspace = keyspace();
    assert_eq!(keyspace.expirer().expire(EXPIRY_MS - 1, 500), 0);
    let mut ticks = 0;
    let mut before = 0;
    while keyspace.expirer().expire(EXPIRY_MS, 500) >= 500 {
        ticks += 1;
        let now = expired_members(&keyspace);
        assert!(now - before <= 500, "{} members in one tick", now - before);
        before = now;
    }
    assert!(ticks >= MEMBERS / 500 - 1, "{ticks}");
    assert_eq!(expired_members(&keyspace), MEMBERS as u64);
    assert_eq!(count(&keyspace, EXPIRY_MS), 1);
}

#[test]
fn a_large_key_does_not_delay_the_expiry_of_other_shards() {
    let keyspace = Keyspace::new(2, Replica::default(), ChangeHistory::None, 1_000);
    let (large, small) = (KeyRef::new(0, ONLINE), KeyRef::new(1, ONLINE));
    for (key, members) in [(large, MEMBERS), (small, 1)] {
        let mut keys = keyspace.open(key, Mode::Exclusive, 1_000);
        keys.edit_set(key, Missing::Create, |set| {
            for number in 0..members {
                set.insert(&number.to_be_bytes(), MemberDeadline::Set(Some(EXPIRY_MS)));
            }
        })
        .expect("a set");
    }
    keyspace.expirer().expire(EXPIRY_MS, 500);
    keyspace.expirer().expire(EXPIRY_MS, 500);
    assert!(keyspace.has_expired_members(large, EXPIRY_MS));
    assert!(!keyspace.has_expired_members(small, EXPIRY_MS));
}

#[test]
fn a_reader_sees_none_of_many_expired_members() {
    let keyspace = keyspace();
    keyspace.expirer().expire(EXPIRY_MS, 100);
    assert_eq!(count(&keyspace, EXPIRY_MS), 1);
    assert_eq!(expired_members(&keyspace), MEMBERS as u64);
    assert_eq!(keyspace.expirer().expire(EXPIRY_MS, 100), 1, "the entry alone comes up once more");
    assert_eq!(keyspace.expirer().expire(EXPIRY_MS, 100), 0);
}

/// Opens the set like a connection, which lets others have their turn after each step. Returns the
/// number of steps until it could be read, and the number of members then.
fn open_in_steps(keyspace: &Keyspace) -> (usize, usize) {
    let mut before = expired_members(keyspace);
    for steps in 0.. {
        let keys =
            keyspace.try_open_once(key(), Mode::Exclusive, EXPIRY_MS).expect("no script runs");
        if !keys.needs_purge() {
            return (steps, keys.set(key()).expect("a set").map_or(0, |set| set.len()));
        }
        drop(keys);
        let now = expired_members(keyspace);
        assert!(now - before <= PURGE_STEP as u64, "{} members in one step", now - before);
        before = now;
    }
    unreachable!("the members come to an end")
}

#[test]
fn a_reader_purges_in_steps_between_which_others_have_their_turn() {
    for history in [ChangeHistory::None, ChangeHistory::Replicated] {
        let keyspace = keyspace_with(history);
        assert_eq!(open_in_steps(&keyspace), (MEMBERS / PURGE_STEP, 1));
        assert_eq!(open_in_steps(&keyspace), (0, 1));
    }
}

/// The deadlines before the heartbeats come up although nothing expires.
#[test]
fn heartbeats_of_many_members_are_looked_at_in_steps() {
    let keyspace = keyspace();
    let mut keys = keyspace.open(key(), Mode::Exclusive, 1_500);
    keys.edit_set(key(), Missing::Skip, |set| {
        for number in 0..MEMBERS {
            let name = format!("user:{number}");
            set.insert(name.as_bytes(), MemberDeadline::Set(Some(3_000)));
        }
    })
    .expect("a set");
    drop(keys);
    assert_eq!(open_in_steps(&keyspace), (MEMBERS / PURGE_STEP, MEMBERS + 1));
    assert_eq!(expired_members(&keyspace), 0);
}

#[test]
fn members_renewed_meanwhile_stay_and_end_later() {
    let keyspace = keyspace();
    let mut keys = keyspace.open(key(), Mode::Exclusive, 1_500);
    keys.edit_set(key(), Missing::Skip, |set| {
        for number in (0..MEMBERS).step_by(2) {
            let name = format!("user:{number}");
            set.insert(name.as_bytes(), MemberDeadline::Set(Some(3_000 + number as u64 % 7)));
        }
    })
    .expect("a set");
    drop(keys);
    assert_eq!(count(&keyspace, EXPIRY_MS), MEMBERS / 2 + 1);
    assert_eq!(count(&keyspace, 2_999), MEMBERS / 2 + 1);
    for late_ms in 0..7 {
        let left = (0..MEMBERS).step_by(2).filter(|number| *number as u64 % 7 > late_ms).count();
        assert_eq!(count(&keyspace, 3_000 + late_ms), left + 1, "{late_ms} ms later");
    }
}

#[test]
fn a_set_that_has_become_small_gives_its_memory_back() {
    let keyspace = keyspace();
    let bytes = |now_ms| {
        let keys = keyspace.open(key(), Mode::Exclusive, now_ms);
        keys.memory_bytes(key()).expect("a set").expect("a set")
    };
    let before = bytes(1_000);
    assert!(before > MEMBERS * 30, "{before}");
    let after = bytes(EXPIRY_MS);
    assert!(after < before / 50, "{after} of {before} bytes are kept for one member");
}

fn board() -> KeyRef<'static> {
    KeyRef::new(0, b"board")
}

fn player(number: usize) -> Vec<u8> {
    format!("player:{number:05}").into_bytes()
}

/// Creates a sorted set with [`MEMBERS`] numbered members, of which those with odd numbers expire
/// at [`EXPIRY_MS`].
fn leaderboard(history: ChangeHistory) -> Keyspace {
    let keyspace = Keyspace::new(1, Replica::default(), history, 1_000);
    let mut keys = keyspace.open(board(), Mode::Exclusive, 1_000);
    keys.edit_sorted(board(), Missing::Create, |set| {
        for number in 0..MEMBERS {
            set.write(&player(number), number as f64);
            if number % 2 == 1 {
                assert!(set.set_deadline(&player(number), Some(EXPIRY_MS)));
            }
        }
    })
    .expect("a sorted set");
    drop(keys);
    keyspace
}

#[test]
fn who_looks_at_a_sorted_set_sees_nobody_that_has_expired() {
    for history in [ChangeHistory::None, ChangeHistory::Replicated] {
        let keyspace = leaderboard(history);
        let keys = keyspace.open(board(), Mode::Exclusive, EXPIRY_MS - 1);
        let set = keys.sorted(board()).expect("a sorted set").expect("a sorted set");
        assert_eq!(set.len(), MEMBERS);
        assert_eq!(set.deadline(&player(1)), Some(Some(EXPIRY_MS)));
        drop(set);
        drop(keys);
        // Only some of the expired members have been removed, and the others must not be visible
        // either.
        keyspace.expirer().expire(EXPIRY_MS, 100);
        let keys = keyspace.open(board(), Mode::Exclusive, EXPIRY_MS);
        let set = keys.sorted(board()).expect("a sorted set").expect("a sorted set");
        assert_eq!(set.len(), MEMBERS / 2);
        assert_eq!(set.range(0..set.len()).len(), MEMBERS / 2);
        assert!(set.range(0..set.len()).all(|(_, score)| score % 2.0 == 0.0));
        assert_eq!(set.rank(&player(10)), Some((5, 10.0)));
        assert_eq!(set.score(&player(11)), None);
        assert_eq!(set.partition_point(|score, _| score < 100.0), 50);
    }
}

#[test]
fn a_score_keeps_the_deadline_and_a_member_added_again_starts_from_scratch() {
    let keyspace = leaderboard(ChangeHistory::Replicated);
    let ends = |now_ms, name: &[u8]| {
        let keys = keyspace.open(board(), Mode::Exclusive, now_ms);
        let set = keys.sorted(board()).expect("a sorted set").expect("a sorted set");
        (set.score(name), set.deadline(name))
    };
    let edit = |now_ms, edit: &dyn Fn(&mut headcount_store::SortedEdit<'_>)| {
        let mut keys = keyspace.open(board(), Mode::Exclusive, now_ms);
        keys.edit_sorted(board(), Missing::Create, |set| edit(set)).expect("a sorted set");
    };
    edit(1_500, &|set| set.write(&player(1), 70.0));
    edit(1_500, &|set| set.count_to(&player(3), 80.0));
    assert_eq!(ends(1_500, &player(1)), (Some(70.0), Some(Some(EXPIRY_MS))));
    assert_eq!(ends(1_500, &player(3)), (Some(80.0), Some(Some(EXPIRY_MS))));
    assert_eq!(ends(EXPIRY_MS, &player(3)), (None, None));
    edit(EXPIRY_MS, &|set| set.count_to(&player(3), 1.0));
    assert_eq!(ends(EXPIRY_MS, &player(3)), (Some(1.0), Some(None)));
}

#[test]
fn a_copy_of_a_sorted_set_expires_with_its_members() {
    let keyspace = leaderboard(ChangeHistory::Replicated);
    let copy = KeyRef::new(0, b"copy");
    let mut keys = keyspace.open(&[board(), copy], Mode::Exclusive, 1_500);
    assert!(keys.copies().copy(board(), copy));
    drop(keys);
    for (now_ms, len) in [(EXPIRY_MS - 1, MEMBERS), (EXPIRY_MS, MEMBERS / 2)] {
        let keys = keyspace.open(copy, Mode::Exclusive, now_ms);
        let set = keys.sorted(copy).expect("a sorted set").expect("a sorted set");
        assert_eq!(set.len(), len);
    }
}
