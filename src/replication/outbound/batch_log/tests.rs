//! Tests what the batch log keeps and drops.

use super::*;
use headcount_base::{MonoMs, Name};
use headcount_crdt::{Delta, Kind, LocalContribution};
use headcount_store::Baseline;

fn limits(bytes: usize, notes: usize) -> WindowLimits {
    WindowLimits {
        bytes,
        first_unsent: None,
        unsent_from_ms: MonoMs::ZERO,
        useless_upto: 0,
        thinned_from_bytes: u64::MAX,
        notes,
    }
}

fn own(added: u64) -> LocalContribution {
    LocalContribution { added: added.into(), ..LocalContribution::default() }
}

fn frames() -> BatchFrames {
    BatchFrames { marks: None, batch: EncodedFrame::new(2, vec![0; 100]), is_empty: false }
}

/// Adds batch `n`, in which this node increments one key from `n - 1` to `n`.
fn push(batch_log: &mut BatchLog, n: u64) {
    let mut baselines = Baselines::default();
    baselines.note(0, b"hot", &Baseline { own: own(n - 1), since: Stamp(n) }, &Delta::Removed);
    batch_log.push(MonoMs::new(n), Stamp(n), (frames(), None), baselines);
    batch_log.finish_drain(n);
}

#[test]
fn one_drain_beyond_the_window_waits_a_while_to_be_sent() {
    for (last, unsent_from_ms, first_kept) in [(2, 2, 2), (2, 3, 3), (3, 2, 4)] {
        let mut batch_log = BatchLog::default();
        (1..=last).for_each(|n| push(&mut batch_log, n));
        let (first_unsent, unsent_from_ms) = (Some(2), MonoMs::new(unsent_from_ms));
        batch_log.trim(&[0..=1], WindowLimits { first_unsent, unsent_from_ms, ..limits(1, 1_000) });
        assert_eq!((batch_log.first_kept(), batch_log.is_freeing()), (first_kept, first_kept == 2));
    }
}

#[test]
fn what_overflows_for_one_dead_peer_is_bounded() {
    let mut batch_log = BatchLog::default();
    for n in 1..=20_000 {
        push(&mut batch_log, n);
        // One peer was sent three batches and died; another has all but the last.
        batch_log.trim(&[0..=3, n - 1..=n], limits(1_000, 1_000_000));
    }
    assert_eq!(batch_log.dropped_baselines.count(), 4);
    for upto in 0..=3 {
        assert_eq!(batch_log.as_of(0, b"hot", &own(20_000), upto), AsOf::Was(own(upto)));
    }
    assert_eq!(batch_log.as_of(0, b"hot", &own(20_000), 19_999), AsOf::Was(own(19_999)));
    assert_eq!(batch_log.as_of(0, b"hot", &own(20_000), 20_000), AsOf::Unchanged);
    assert_eq!(batch_log.as_of(0, b"cold", &own(20_000), 0), AsOf::Unchanged);
    let baselines = batch_log.baselines_after(2);
    let before = Baseline { own: own(2), since: Stamp(3) };
    assert_eq!(
        baselines.into_iter().collect::<Vec<_>>(),
        [((0, Name::from_slice(b"hot")), (3, before))]
    );
    batch_log.trim(&[20_000..=20_000], limits(1_000, 1_000_000));
    assert_eq!((batch_log.dropped_baselines.count(), batch_log.bytes()), (0, 0));
}

/// Adds a batch that increments `members` new fields of one key.
fn push_members(batch_log: &mut BatchLog, n: u64, members: u64) {
    let mut own = LocalContribution::default();
    let names = (0..members).map(|member| format!("member:{n}:{member}"));
    names.for_each(|name| {
        own.note_member(Kind::Hash, name.as_bytes(), &LocalContribution::default())
    });
    let mut baselines = Baselines::default();
    baselines.note(0, b"hot", &Baseline { own, since: Stamp(n) }, &Delta::Removed);
    batch_log.push(MonoMs::new(n), Stamp(n), (frames(), None), baselines);
    batch_log.finish_drain(n);
}

#[test]
fn what_is_noted_of_members_is_bounded_too() {
    let mut batch_log = BatchLog::default();
    for n in 1..=100 {
        push_members(&mut batch_log, n, 100);
        batch_log.trim(&[0..=0], limits(100_000, 1_000));
        assert!(batch_log.bytes() <= 100_000);
    }
    assert!(batch_log.later(0).count() < 10, "what is noted counts");
    assert!(batch_log.dropped_baselines.count() <= 1_100);
    assert!(batch_log.incomplete_from(0).is_some(), "and what is not noted is known");
}

#[test]
fn a_batch_confirms_what_was_drained_before_it_and_no_more() {
    let mut batch_log = BatchLog::default();
    batch_log.finish_drain(4);
    push(&mut batch_log, 5);
    push(&mut batch_log, 8);
    assert_eq!([0, 1, 2].map(|seq| batch_log.drain_of(seq)), [4, 5, 8]);
    batch_log.finish_drain(9);
    assert_eq!(batch_log.drain_of(2), 9);
    let mut fresh = BatchLog::default();
    push(&mut fresh, 10);
    assert_eq!(fresh.drain_of(0), 0, "no drain of the earlier batch log");
}

#[test]
fn the_baselines_of_many_keys_are_freed_in_steps() {
    let (mut batch_log, mut baselines) = (BatchLog::default(), Baselines::default());
    for key in 0..20_000u32 {
        baselines.note(
            0,
            &key.to_le_bytes(),
            &Baseline { own: own(1), since: Stamp(1) },
            &Delta::Removed,
        );
    }
    batch_log.push(MonoMs::new(1), Stamp(1), (frames(), None), baselines);
    batch_log.trim(&[0..=0], limits(0, 1_000_000));
    let steps = (1..100).find(|_| {
        batch_log.trim(&[1..=1], limits(0, 1_000_000));
        !batch_log.is_freeing()
    });
    assert_eq!(steps, Some(5));
}
