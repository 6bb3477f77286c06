//! Decides how many questions of a transfer are open at once: enough to keep a distant peer busy,
//! and so few that fresh writes hardly wait behind the answers. Like LEDBAT (RFC 6817), it goes by
//! how much longer an answer takes than the fastest one did, beyond the jitter of the link.

use headcount_base::MonoMs;
use std::collections::VecDeque;

pub(super) const OPEN_MAX: usize = 256;
/// Answers may queue up, on the network or on either node, for this time and for this fraction
/// (1/8) of a round trip.
const QUEUED_MS: u64 = 4;
const QUEUED_PART: u64 = 8;
/// Two open questions let both nodes work at the same time.
const OPEN_MIN: usize = 2;
/// The number of answers from which the jitter is estimated.
const SAMPLES: usize = 8;

/// The open questions.
#[derive(Debug)]
pub(super) struct Pacer {
    /// When each was asked (monotonic ms), and how many were open with it.
    asked: VecDeque<(MonoMs, u64)>,
    open_max: usize,
    fastest_ms: u64,
    /// Whether an answer has been queued for too long.
    is_full: bool,
    /// How long the latest answers took that could not queue up, because few questions were open.
    unqueued_ms: VecDeque<u64>,
}

impl Default for Pacer {
    fn default() -> Pacer {
        let (asked, unqueued_ms) = Default::default();
        Pacer { asked, open_max: 1, fastest_ms: u64::MAX, is_full: false, unqueued_ms }
    }
}

impl Pacer {
    pub(super) fn open(&self) -> usize {
        self.asked.len()
    }

    pub(super) fn has_room(&self) -> bool {
        self.open() < self.open_max
    }

    pub(super) fn note_question(&mut self, now_ms: MonoMs) {
        self.asked.push_back((now_ms, self.open() as u64 + 1));
    }

    pub(super) fn note_answer(&mut self, now_ms: MonoMs) {
        let Some((asked_ms, open)) = self.asked.pop_front() else { return };
        let took_ms = now_ms.since(asked_ms);
        self.fastest_ms = self.fastest_ms.min(took_ms);
        if open <= OPEN_MIN as u64 {
            self.unqueued_ms.truncate(SAMPLES - 1);
            self.unqueued_ms.push_front(took_ms);
        }
        let usual_ms = self.fastest_ms + 2 * self.jitter_ms();
        let target_ms = usual_ms + self.fastest_ms / QUEUED_PART + QUEUED_MS;
        // One more page is allowed for, because the fastest answer may have been an empty one.
        let fitting = ((open * target_ms + took_ms / 2) / took_ms.max(1)) as usize + 1;
        self.is_full |= took_ms > target_ms;
        // Until the network link is full, the number doubles in each round trip.
        let fitting = if self.is_full { fitting } else { usize::MAX };
        self.open_max = fitting.min(self.open_max + 1).clamp(OPEN_MIN, OPEN_MAX);
    }

    /// How far the times of unqueued answers lie apart. The shortest and the longest do not count,
    /// because one may be that of an empty page or of a pause.
    fn jitter_ms(&self) -> u64 {
        if self.unqueued_ms.len() < SAMPLES {
            return 0;
        }
        let mut sorted_ms: [u64; SAMPLES] = std::array::from_fn(|at| self.unqueued_ms[at]);
        sorted_ms.sort_unstable();
        sorted_ms[SAMPLES - 2] - sorted_ms[1]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn jitter_is_not_taken_for_a_queue() {
        let (mut pacer, mut answers, mut now_ms) = (Pacer::default(), VecDeque::new(), 0);
        let mut round_trips_ms = (0u64..).map(|turn| 10 + turn * 37 % 100);
        for _ in 0..1_000 {
            while pacer.has_room() {
                pacer.note_question(MonoMs::new(now_ms));
                answers.extend(round_trips_ms.next().map(|it| now_ms + it));
            }
            now_ms = now_ms.max(answers.pop_front().expect("an open question"));
            pacer.note_answer(MonoMs::new(now_ms));
        }
        assert!(now_ms < 10_000, "{now_ms} ms");
    }

    #[test]
    fn a_link_stays_busy_and_its_queue_short() {
        for (round_trip_ms, page_ms) in [(1, 1), (1, 26), (80, 26), (160, 3), (160, 26), (240, 5)] {
            let (mut pacer, mut answers) = (Pacer::default(), VecDeque::new());
            let (mut now_ms, mut free_ms, mut queued_ms) = (0, 0, 0);
            // The first page is empty.
            pacer.note_question(MonoMs::ZERO);
            answers.push_back(round_trip_ms);
            for _ in 0..5_000 {
                while pacer.has_room() {
                    pacer.note_question(MonoMs::new(now_ms));
                    free_ms = now_ms.max(free_ms) + page_ms;
                    queued_ms = queued_ms.max(free_ms - now_ms);
                    answers.push_back(free_ms + round_trip_ms);
                }
                now_ms = answers.pop_front().expect("an open question");
                pacer.note_answer(MonoMs::new(now_ms));
            }
            let figures = format!("{round_trip_ms}, {page_ms}: {now_ms} ms, {queued_ms} queued");
            assert!(now_ms < 7_000 * page_ms && queued_ms < 110 + round_trip_ms, "{figures}");
        }
    }
}
