//! Measures how far a peer's wall clock is from this node's, by round trips as in NTP (RFC 5905,
//! section 8).
//!
//! A peer's last offset is still relied on for ten minutes after the peer has fallen silent. If
//! that peer's clock is set right meanwhile, the clock counts as wrong until the peer is heard
//! again.

use crate::caller::Now;
use crate::wire::message::Ack;
use headcount_base::{MonoMs, UnixMs};
use std::collections::VecDeque;

/// Number of samples that are kept. The one with the shortest round trip is the most accurate.
const SAMPLES: usize = 8;

/// Maximum difference between two offsets that is due to rounding.
const ROUNDING_MS: u64 = 2;

/// How long a peer's clock is relied on after its last ack. Two clocks hardly drift apart by more
/// than 60 ms in that time.
const REMEMBERED_MS: u64 = 10 * 60 * 1000;

/// Clock measurements of one peer.
#[derive(Clone, Debug, Default)]
pub struct ClockOffset {
    /// Pairs of round trip and offset, in milliseconds.
    samples: VecDeque<(u64, i64)>,
    last: Option<(UnixMs, Now)>,
    /// The peer's wall clock, and this node's monotonic clock at the same moment, in milliseconds.
    measured: Option<(UnixMs, MonoMs)>,
}

impl ClockOffset {
    /// Takes a measurement from a peer's ack.
    pub fn note(&mut self, ack: &Ack, now: Now) {
        self.last = Some((ack.wall_ms, now));
        let round_trip_ms = (now.system_ms >= ack.echo_wall_ms)
            .then(|| now.system_ms - ack.echo_wall_ms)
            .and_then(|ms| ms.checked_sub(ack.echo_age_ms))
            .filter(|_| ack.echo_wall_ms != UnixMs::ZERO);
        self.measure(ack.wall_ms, round_trip_ms.unwrap_or(0), now);
        let Some(round_trip_ms) = round_trip_ms else {
            // The peer had received no ack from this node yet, or a clock has jumped meanwhile.
            return;
        };
        let here_ms = now.system_ms.saturating_sub(round_trip_ms / 2);
        let offset_ms = ack.wall_ms.get().wrapping_sub(here_ms.get()) as i64;
        // If two samples contradict each other, one of the clocks was set in between.
        if self.best().is_some_and(|(best_trip_ms, best_ms)| {
            offset_ms.abs_diff(best_ms) > (round_trip_ms + best_trip_ms) / 2 + ROUNDING_MS
        }) {
            self.samples.clear();
        }
        if self.samples.len() == SAMPLES {
            self.samples.pop_front();
        }
        self.samples.push_back((round_trip_ms, offset_ms));
    }

    /// Updates the measurement of the peer's clock, unless that clock may still be where it was
    /// expected. An ack that was long in flight, or that waited while this process was suspended,
    /// would otherwise set the peer's clock back.
    fn measure(&mut self, wall_ms: UnixMs, round_trip_ms: u64, now: Now) {
        let possible_ms = wall_ms..=wall_ms.saturating_add(round_trip_ms);
        if !self.peer_ms(now).is_some_and(|expected_ms| possible_ms.contains(&expected_ms)) {
            self.measured = Some((wall_ms, now.mono_ms));
        }
    }

    /// Returns the two fields that the next ack echoes: the peer's wall clock in its last ack, and
    /// how long ago that arrived.
    pub fn echo(&self, now: Now) -> (UnixMs, u64) {
        let age_ms = |at: Now| now.mono_ms.since(at.mono_ms);
        self.last.map_or((UnixMs::ZERO, 0), |(wall_ms, at)| (wall_ms, age_ms(at)))
    }

    /// Returns the peer's current wall clock, computed from its acks and this node's monotonic
    /// clock. Returns `None` if the last ack arrived too long ago.
    pub fn peer_ms(&self, now: Now) -> Option<UnixMs> {
        let (_, heard) = self.last?;
        let (wall_ms, at_ms) = self.measured?;
        (now.mono_ms.since(heard.mono_ms) <= REMEMBERED_MS)
            .then(|| wall_ms.saturating_add(now.mono_ms.since(at_ms)))
    }

    /// Returns the peer's wall clock minus this node's, in milliseconds.
    pub(crate) fn offset_ms(&self) -> Option<i64> {
        self.best().map(|(_, offset_ms)| offset_ms)
    }

    /// Returns a lower bound of how far the peer's clock is off: the offset minus half of the round
    /// trip.
    pub(crate) fn surely_off_ms(&self) -> Option<u64> {
        let (round_trip_ms, offset_ms) = self.best()?;
        Some(offset_ms.unsigned_abs().saturating_sub(round_trip_ms / 2))
    }

    /// The shortest of the recent round trips, in milliseconds.
    pub(crate) fn round_trip_ms(&self) -> Option<u64> {
        self.best().map(|(round_trip_ms, _)| round_trip_ms)
    }

    fn best(&self) -> Option<(u64, i64)> {
        self.samples.iter().min_by_key(|(round_trip_ms, _)| round_trip_ms).copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn half_of_the_round_trip_is_taken_off() {
        let mut offset = ClockOffset::default();
        let ack = Ack {
            written: Default::default(),
            epoch: 0,
            delivered: 0,
            held: 0,
            wall_ms: UnixMs::new(5_060),
            echo_wall_ms: UnixMs::new(1_000),
            echo_age_ms: 20,
            durable: 0,
        };
        // This node's ack left at 1000 and took 50 ms. The peer answered 20 ms later, at 1070 by
        // this node's clock and 5060 by its own, and its ack took another 50 ms.
        offset.note(&ack, Now::new(UnixMs::new(1_120), MonoMs::ZERO));
        assert_eq!(offset.offset_ms(), Some(3_990));
        assert_eq!(offset.surely_off_ms(), Some(3_940));
        assert_eq!(
            offset.peer_ms(Now::new(UnixMs::ZERO, MonoMs::new(30))),
            Some(UnixMs::new(5_090))
        );
    }

    #[test]
    fn a_late_ack_does_not_set_the_peers_clock_back() {
        let mut offset = ClockOffset::default();
        let mut heard_ms = |wall_ms, echo_wall_ms, here_ms| {
            let (epoch, delivered, held, echo_age_ms) = (0, 0, 0, 0);
            let durable = 0;
            let ack = Ack {
                written: Default::default(),
                epoch,
                delivered,
                held,
                wall_ms: UnixMs::new(wall_ms),
                echo_wall_ms: UnixMs::new(echo_wall_ms),
                echo_age_ms,
                durable,
            };
            let now = Now::new(UnixMs::new(here_ms), MonoMs::new(here_ms));
            offset.note(&ack, now);
            offset.peer_ms(now).map(UnixMs::get)
        };
        assert_eq!(heard_ms(1_001, 1_000, 1_002), Some(1_001));
        assert_eq!(heard_ms(2_001, 2_000, 7_000), Some(6_999), "this process stood still");
        assert_eq!(heard_ms(1_500, 7_500, 7_502), Some(1_500), "it was set");
        assert_eq!(heard_ms(9_500, 8_000, 8_002), Some(9_500), "again");
        let ten_minutes = Now::new(UnixMs::ZERO, MonoMs::new(8_002 + REMEMBERED_MS));
        assert!(offset.peer_ms(ten_minutes).is_some());
        assert_eq!(offset.peer_ms(Now { mono_ms: ten_minutes.mono_ms + 1, ..ten_minutes }), None);
    }

    #[test]
    fn a_clock_that_was_set_is_measured_again() {
        let mut offset = ClockOffset::default();
        let mut heard = |ahead_ms: u64, sent_ms: u64, trip_ms: u64| {
            let wall_ms = sent_ms + trip_ms / 2 + ahead_ms;
            let (epoch, delivered, held) = (0, 0, 0);
            let (echo_wall_ms, echo_age_ms) = (sent_ms, 0);
            let durable = 0;
            let ack = Ack {
                written: Default::default(),
                epoch,
                delivered,
                held,
                wall_ms: UnixMs::new(wall_ms),
                echo_wall_ms: UnixMs::new(echo_wall_ms),
                echo_age_ms,
                durable,
            };
            offset.note(&ack, Now::new(UnixMs::new(sent_ms + trip_ms), MonoMs::new(sent_ms)));
            offset.offset_ms()
        };
        assert_eq!(heard(0, 1_000, 2), Some(0));
        assert_eq!(heard(3_600_000, 2_000, 10), Some(3_600_000));
        assert_eq!(heard(0, 3_000, 100), Some(0));
    }
}
