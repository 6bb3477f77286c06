//! Shows that a type from the list of `src/crdt/types.rs` can be used by commands at once.

use headcount_base::{Replica, Stamp};
use headcount_crdt::MemberDeadline;
use headcount_crdt::wire::{Decoder, Encoder};
use headcount_store::{
    ChangeHistory, DrainExtent, DrainTarget, KeyRef, Keyspace, LoadedState, Mode,
};

const NOW_MS: u64 = 1_700_000_000_000;
const NAME: &[u8] = b"records";

/// The locks of this build work only under the scheduler of the model checker.
fn with_scheduler(test: fn()) {
    let mut config = shuttle::Config::new();
    config.stack_size = 2 << 20;
    shuttle::Runner::new(shuttle::scheduler::RoundRobinScheduler::new(1), config).run(test);
}

fn keyspace(node: u32, history: ChangeHistory) -> Keyspace {
    Keyspace::new(2, Replica { node, epoch: 1 }, history, NOW_MS)
}

fn report(keyspace: &Keyspace, name: &[u8], number: u64, deadline: MemberDeadline) {
    let key = KeyRef::new(0, NAME);
    let mut keys = keyspace.open(key, Mode::Exclusive, NOW_MS);
    keys.report(key, name, number, deadline).expect("no other type");
}

fn highest(keyspace: &Keyspace, name: &[u8], member: &[u8], now_ms: u64) -> Option<u64> {
    let key = KeyRef::new(0, name);
    let keys = keyspace.open(key, Mode::Exclusive, now_ms);
    keys.highest(key, member).expect("no other type")
}

#[test]
fn a_type_is_merged_logged_copied_and_expires() {
    with_scheduler(|| {
        let [one, other] = [1, 2].map(|node| keyspace(node, ChangeHistory::Replicated));
        let restarted = keyspace(1, ChangeHistory::Logged);
        report(&one, b"jump", 3, MemberDeadline::Keep);
        report(&one, b"run", 5, MemberDeadline::Set(Some(NOW_MS + 1_000)));
        report(&other, b"jump", 4, MemberDeadline::Keep);
        for (from, to) in [(&one, &other), (&other, &one), (&one, &restarted)] {
            let mut batch = Encoder::new(Stamp::at_ms(NOW_MS));
            from.drain(DrainTarget::Peers { now_ms: NOW_MS }, DrainExtent::Whole, &mut |drained| {
                batch.delta(drained.delta)
            });
            batch.key(&from.states().get(0, NAME).expect("a state"));
            let bytes = batch.finish();
            let mut decoder = Decoder::new(&bytes).expect("a batch");
            while !decoder.is_empty() {
                let delta = decoder.delta().expect("a delta");
                assert!(
                    !to.loader().load(&[LoadedState { key: KeyRef::new(0, NAME), delta }], NOW_MS)
                );
            }
        }
        for keyspace in [&one, &other, &restarted] {
            let (key, copy) = (KeyRef::new(0, NAME), KeyRef::new(0, b"copy"));
            assert!(keyspace.open(&[key, copy], Mode::Exclusive, NOW_MS).copies().copy(key, copy));
            for name in [NAME, b"copy"] {
                assert_eq!(highest(keyspace, name, b"jump", NOW_MS), Some(4));
                assert_eq!(highest(keyspace, name, b"run", NOW_MS), Some(5));
                assert_eq!(highest(keyspace, name, b"run", NOW_MS + 1_000), None);
            }
        }
        assert_eq!(one.digests().of_slots(0), other.digests().of_slots(0));
        let digest = |keyspace: &Keyspace| {
            let key = KeyRef::new(0, NAME);
            keyspace.open(key, Mode::Exclusive, NOW_MS).digester().digest_value(key)
        };
        let before = digest(&other);
        assert_eq!(digest(&one), before);
        report(&one, b"jump", 9, MemberDeadline::Keep);
        assert_ne!(digest(&one), before);
    });
}

/// What is left of a deleted key for its peers must not become a second key of the same name.
#[test]
fn a_copy_replaces_a_key_that_was_deleted() {
    with_scheduler(|| {
        let one = keyspace(1, ChangeHistory::Replicated);
        report(&one, b"jump", 3, MemberDeadline::Keep);
        let (key, copy) = (KeyRef::new(0, NAME), KeyRef::new(0, b"copy"));
        for _ in 0..2 {
            let mut keys = one.open(&[key, copy], Mode::Exclusive, NOW_MS);
            assert!(keys.copies().copy(key, copy));
            drop(keys);
            assert_eq!(highest(&one, b"copy", b"jump", NOW_MS), Some(3));
            assert_eq!(
                one.stats(NOW_MS).databases.iter().map(|stats| stats.keys).sum::<usize>(),
                2
            );
        }
    });
}
