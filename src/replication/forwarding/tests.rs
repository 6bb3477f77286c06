//! The decisions of forwarding, against the rules in the heads of this folder's modules.

use super::*;
use headcount_base::MonoMs;

#[test]
fn only_what_cannot_be_done_twice_is_sent_again() {
    use RetryStep::{LoseWatch, Resume, Unblock, Unknown};
    let resend =
        RetryStep::Resend { pause_ms: 10, search: TargetSearch::begin(MonoMs::ZERO, 3000) };
    let blocked = |resumes, is_cancelled| Unanswered::Blocked(Waiting { resumes, is_cancelled });
    for (unanswered, expected) in [
        (Unanswered::Repeatable, [resend, resend]),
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

fn missed(ticket: u64) -> Verdict {
    Verdict { ticket, is_missed: true, hops: 0 }
}

#[test]
fn a_missed_reply_is_remembered_for_as_long_as_its_pop_is_recorded() {
    let mut queue = VerdictQueue::default();
    queue.queue("main", missed(1), MonoMs::ZERO);
    queue.receive(missed(2), "main", MonoMs::ZERO);
    queue.expire(MonoMs::new(3_599_999));
    assert_eq!(queue.verdicts("main"), [missed(1)]);
    queue.expire(MonoMs::new(3_600_000));
    assert!(queue.is_empty());
}

#[test]
fn a_full_queue_takes_a_new_missed_reply_and_does_not_grow() {
    let mut queue = VerdictQueue::default();
    (0..70_000).for_each(|n| queue.receive(missed(2 * n), "main", MonoMs::ZERO));
    for ticket in [10_001, u64::MAX] {
        queue.queue("main", missed(ticket), MonoMs::ZERO);
        let verdicts = queue.verdicts("main");
        assert!(verdicts.contains(&missed(ticket)));
        assert_eq!(verdicts.len(), 65_536);
    }
}

#[test]
fn a_verdict_that_goes_in_a_circle_ends() {
    let mut queue = VerdictQueue::default();
    queue.queue("main", missed(1), MonoMs::ZERO);
    for _ in 0..=HOPS_MAX {
        let sent = queue.verdicts("main");
        queue.receive(sent[0], "main", MonoMs::ZERO);
        queue.confirm("main", &sent);
    }
    assert!(queue.verdicts("main").is_empty());
}

#[test]
fn only_the_missed_replies_of_own_clients_are_repeated_when_the_roster_changes() {
    let mut queue = VerdictQueue::default();
    queue.note_roster(1);
    queue.queue("main", missed(1), MonoMs::ZERO);
    queue.queue("main", Verdict { is_missed: false, ..missed(2) }, MonoMs::ZERO);
    queue.receive(missed(3), "main", MonoMs::ZERO);
    queue.confirm("main", &queue.verdicts("main"));
    queue.note_roster(1);
    assert_eq!(queue.verdicts("main"), []);
    queue.note_roster(2);
    assert_eq!(queue.verdicts("main"), [missed(1)]);
}
