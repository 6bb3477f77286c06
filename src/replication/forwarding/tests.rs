//! The decisions of forwarding, against the tables of docs/design/forwarding.md.

use super::*;
use headcount_base::MonoMs;

#[test]
fn only_what_cannot_be_done_twice_is_sent_again() {
    use RetryStep::{LoseWatch, Resume, Unblock, Unknown};
    let resend =
        RetryStep::Resend { pause_ms: 10, search: TargetSearch::begin(MonoMs::ZERO, 3000) };
    let blocked = |resumes, is_cancelled| Unanswered::Blocked(Waiting { resumes, is_cancelled });
    for (unanswered, expected) in [
        (Unanswered::Reads, [resend, resend]),
        (Unanswered::Writes, [resend, Unknown]),
        (Unanswered::WatchedExec, [LoseWatch, Unknown]),
        (blocked(false, false), [resend, Unknown]),
        (blocked(true, false), [resend, Resume]),
        (blocked(false, true), [Unblock, Unblock]),
        (blocked(true, true), [Unblock, Unblock]),
    ] {
        let step = |end| Retries::default().channel_ended(end, unanswered, MonoMs::ZERO, 3000);
        assert_eq!([ChannelEnd::Closed, ChannelEnd::Broken].map(step), expected, "{unanswered:?}");
    }
}

#[test]
fn retries_and_searches_share_the_time_since_the_first_failure() {
    let mut retries = Retries::default();
    let mut end = |end, now_ms| retries.channel_ended(end, Unanswered::Writes, now_ms, 3000);
    end(ChannelEnd::Closed, MonoMs::new(500));
    let RetryStep::Resend { search, .. } = end(ChannelEnd::Closed, MonoMs::new(3500)) else {
        panic!("refused")
    };
    assert_eq!(
        search.attempt_failed(TargetState::Unusable, MonoMs::new(3501)),
        SearchStep::TimedOut
    );
    assert_eq!(end(ChannelEnd::Closed, MonoMs::new(3501)), RetryStep::Refuse);
    assert_eq!(end(ChannelEnd::Broken, MonoMs::new(3501)), RetryStep::Unknown);
}

#[test]
fn a_group_has_a_second_to_recover() {
    let (search, offline) =
        (TargetSearch::begin(MonoMs::ZERO, 3000), TargetState::Offline { since_ms: MonoMs::ZERO });
    assert_eq!(
        search.attempt_failed(offline, MonoMs::new(999)),
        SearchStep::TryAgain { pause_ms: 20 }
    );
    assert_eq!(search.attempt_failed(offline, MonoMs::new(1000)), SearchStep::GroupDown);
    assert_eq!(search.attempt_failed(TargetState::Down, MonoMs::ZERO), SearchStep::GroupDown);
}

#[test]
fn a_request_that_goes_in_a_circle_slows_down_and_ends() {
    let pauses =
        |it| Vec::from_iter((0..=u8::MAX).filter_map(|hops| pause_before_hop_ms(hops, it)));
    assert_eq!(pauses(true), [0, 0, 0, 10, 40, 160, 640, 2560]);
    assert_eq!(pauses(false), [0; 8]);
}

fn undo(bytes: usize) -> Undo {
    Undo { db: 0, request: vec![0; bytes] }
}

fn missed(ticket: u64) -> Verdict {
    Verdict { ticket, is_missed: true, hops: 0 }
}

#[test]
fn a_missed_pop_is_undone_once_whenever_its_verdicts_arrive() {
    for position in 0..3 {
        let (mut ledger, mut undone) = (PopLedger::default(), Vec::new());
        for step in 0..3 {
            match step == position {
                true => ledger.keep(7, undo(1), MonoMs::ZERO),
                false => ledger.receive(missed(7), "main", MonoMs::ZERO),
            }
            undone.extend(ledger.missed().into_iter().inspect(|ticket| ledger.release(*ticket)));
        }
        assert_eq!(undone, [7], "the pop at step {position}");
    }
}

#[test]
fn neither_delivered_pops_nor_those_of_a_former_primary_are_undone() {
    let mut ledger = PopLedger::default();
    ledger.keep(1, undo(1), MonoMs::ZERO);
    ledger.receive(Verdict { is_missed: false, ..missed(1) }, "main", MonoMs::ZERO);
    assert!(ledger.is_empty());
    ledger.keep(2, undo(1), MonoMs::ZERO);
    ledger.lose_role();
    ledger.receive(missed(2), "main", MonoMs::ZERO);
    assert!(ledger.missed().is_empty());
}

#[test]
fn pops_are_bounded_in_size_and_age() {
    let mut ledger = PopLedger::default();
    for (ticket, megabytes) in [(1, 30), (3, 30), (2, 30), (4, 65)] {
        ledger.keep(ticket, undo(megabytes << 20), MonoMs::ZERO);
        ledger.receive(missed(ticket), "main", MonoMs::ZERO);
    }
    assert_eq!(ledger.missed(), [2, 3]);
    ledger.expire(MonoMs::new(600_000));
    assert!(ledger.is_empty());
}

#[test]
fn a_verdict_that_goes_in_a_circle_ends() {
    let mut ledger = PopLedger::default();
    ledger.queue("main", missed(1), MonoMs::ZERO);
    for _ in 0..=HOPS_MAX {
        let sent = ledger.verdicts("main");
        ledger.receive(sent[0], "main", MonoMs::ZERO);
        ledger.confirm("main", &sent);
    }
    assert!(ledger.verdicts("main").is_empty());
}
