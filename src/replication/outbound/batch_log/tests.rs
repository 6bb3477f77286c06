//! Tests what the batch log keeps and drops.

use super::*;

fn limits(bytes: usize) -> WindowLimits {
    let unsent_from_ms = MonoMs::ZERO;
    WindowLimits { bytes, first_unsent: None, unsent_from_ms, useless_upto: 0, dropped_bytes: 0 }
}

fn frames() -> BatchFrames {
    BatchFrames { ties: None, batch: EncodedFrame::new(2, vec![0; 100]), is_empty: false }
}

/// Adds a batch that the drain number `n` has written.
fn push(batch_log: &mut BatchLog, n: u64) {
    let head = BatchHead { epoch: 1, seq: batch_log.last() + 1, stamp: Stamp(n), deltas: 1 };
    batch_log.push(MonoMs::new(n), &head, (frames(), None));
    batch_log.finish_drain(n);
}

#[test]
fn one_drain_beyond_the_window_waits_a_while_to_be_sent() {
    for (last, unsent_from_ms, first_kept) in [(2, 2, 2), (2, 3, 3), (3, 2, 4)] {
        let mut batch_log = BatchLog::default();
        (1..=last).for_each(|n| push(&mut batch_log, n));
        let (first_unsent, unsent_from_ms) = (Some(2), MonoMs::new(unsent_from_ms));
        batch_log.trim(1, WindowLimits { first_unsent, unsent_from_ms, ..limits(1) });
        assert_eq!((batch_log.first_kept(), batch_log.is_freeing()), (first_kept, first_kept == 2));
    }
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
fn the_latest_dropped_batches_can_be_read_but_not_sent() {
    let mut batch_log = BatchLog::default();
    for seq in 1..=9 {
        let batch = EncodedFrame::new(2, vec![seq; 100]);
        let head = BatchHead { epoch: 1, seq: seq.into(), stamp: Stamp(1), deltas: 1 };
        batch_log.push(MonoMs::ZERO, &head, (BatchFrames { batch, ..frames() }, None));
    }
    batch_log.trim(7, WindowLimits { dropped_bytes: 400, ..limits(1 << 20) });
    let read = (0..=10).filter_map(|seq| Some((seq, batch_log.readable_frame(seq)?.payload()[0])));
    assert_eq!(read.collect::<Vec<_>>(), [(6, 6), (7, 7), (8, 8), (9, 9)]);
    assert!(batch_log.frame(7, BatchAudience::OwnGroup).is_none());
}
