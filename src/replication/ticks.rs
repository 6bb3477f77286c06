//! Decides when the engine is ticked next.
//!
//! The engine has no regular tick. It sleeps until a deadline, or until something happens. Events
//! that come in quick succession share a tick, so that a busy node ticks once in `tick_ms`.
//!
//! Local writes share a drain in the same way. Counts for which nobody waits share one for longer,
//! because each batch wakes every node. A tick costs more than a drain and its batch do, so a drain
//! that is all that is due needs no tick of its own ([`Ticks::begin_lone_drain`]).
//!
//! Heartbeats and housekeeping are aligned with the wall clock. So the heartbeats of all
//! peers arrive together, and wake an idle node once instead of once for each peer. The monotonic
//! clock measures the wait, which is never longer than the interval, whatever the wall clock does.

use crate::caller::Now;
use crate::service::Stalls;
use crate::settings::ReplicationSettings;
use headcount_base::MonoMs;
use headcount_store::WriteSignal;
use std::sync::Arc;

/// Interval of housekeeping: collecting garbage, removing absent members, planning rounds, and
/// reporting versions.
pub(crate) const HOUSEKEEPING_MS: u64 = 1_000;

/// A tick that is this much later than planned means that the node was stalled. A shorter
/// stall, with a heartbeat interval before and after it, does not make a peer seem silent.
const LATE_MS: u64 = 400;

/// How soon peers have to get a write for which no client waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Urgency {
    /// The write takes from a limit, which nodes exceed by what they have not heard of.
    Limit,
    /// The write is no count, so a client of another node may be about to read or pop it.
    Update,
    Count,
}

impl Urgency {
    /// All kinds of writes, the most urgent first.
    pub const ALL: [Urgency; 3] = [Urgency::Limit, Urgency::Update, Urgency::Count];

    /// The time between two drains of a busy node.
    fn pause_ms(self, tick_ms: u64) -> u64 {
        if self == Urgency::Count { 3 * tick_ms } else { tick_ms }
    }

    /// Number of drains that a node may make without a pause after it has been idle. Writes at
    /// random times often come close together even if there are few.
    fn drains_at_once(self) -> u64 {
        if self == Urgency::Limit { 8 } else { 2 }
    }
}

/// A tick that is at most this much ahead of an aligned time counts as being on it. The two clocks
/// are rounded separately, and drift.
const AHEAD_MS: u64 = 10;

/// Returns the monotonic time at which the wall clock next shows a whole second, or a multiple of
/// the interval after one.
fn next_aligned_ms(interval_ms: u64, now: Now) -> MonoMs {
    let left_ms = interval_ms - now.wall_ms.get() % HOUSEKEEPING_MS % interval_ms;
    now.mono_ms + if left_ms <= AHEAD_MS { interval_ms } else { left_ms }
}

/// A pause between two ticks that was longer than the lease of a primary.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LongStall {
    /// Keepalives have told the peers that this node was busy.
    Busy,
    /// The peers have heard nothing, and so may have replaced this node.
    Frozen,
}

/// Times of ticks, on the monotonic clock.
#[derive(Debug)]
pub struct Ticks {
    /// Tells the thread of keepalives when a tick is overdue.
    pub(crate) stalls: Arc<Stalls>,
    /// When this boot began.
    started_ms: MonoMs,
    /// Whether the current tick also does the housekeeping.
    is_housekeeping: bool,
    last_ms: MonoMs,
    /// When the next tick is due if nothing happens.
    planned_ms: MonoMs,
    /// When the next tick is due if nothing is written.
    due_ms: MonoMs,
    /// The earliest time of the next tick for an event that is not urgent.
    soon_ms: MonoMs,
    /// The earliest time of the next tick for a local write, by its [`Urgency`].
    drains_ms: [MonoMs; 3],
    /// Whether a peer waits for an acknowledgement, for which a tick is due at once.
    pub(crate) has_ack_request: bool,
    /// Whether a drain is due at once, because the caller is awake anyway.
    pub is_drain_due: bool,
    /// Whether some step of a tick has to see each drain.
    pub(crate) follows_drains: bool,
    /// Whether the caller lowers `Keyspace::written` before each tick, and waits for it afterwards.
    pub(crate) follows_write_signal: bool,
    /// Whether that signal was raised before this tick. A probe may have drained those writes.
    pub(crate) was_signalled: bool,
    /// Time of the last tick that came late.
    woke_ms: MonoMs,
    /// When the next housekeeping is due.
    housekeeping_ms: MonoMs,
    /// When the last heartbeat was sent.
    heartbeat: Now,
}

impl Ticks {
    pub(crate) fn new(now: Now) -> Ticks {
        let now_ms = now.mono_ms;
        Ticks {
            stalls: Arc::default(),
            started_ms: now_ms,
            is_housekeeping: false,
            last_ms: now_ms,
            planned_ms: now_ms,
            due_ms: now_ms,
            soon_ms: now_ms,
            drains_ms: [now_ms; 3],
            has_ack_request: false,
            is_drain_due: false,
            follows_drains: true,
            follows_write_signal: false,
            was_signalled: false,
            woke_ms: now_ms,
            housekeeping_ms: now_ms + HOUSEKEEPING_MS,
            heartbeat: now,
        }
    }

    /// Records a tick. Returns true if it is late, which means that this node was stalled.
    pub(crate) fn begin(&mut self, now: Now) -> bool {
        let is_late = now.mono_ms.since(self.planned_ms) > LATE_MS;
        if is_late {
            self.woke_ms = now.mono_ms;
        }
        (self.last_ms, self.has_ack_request) = (now.mono_ms, false);
        is_late
    }

    /// How long a peer whose last sign of life is `away_ms` old was silent while this node ran. The
    /// time since the last tick does not count, because it may turn out to be a stall.
    pub(crate) fn silence_ms(&self, away_ms: u64, now: Now) -> u64 {
        self.last_ms.since(now.mono_ms.saturating_sub(away_ms).max(self.woke_ms))
    }

    /// Tells whether the last tick began longer ago than a lease lasts.
    pub(crate) fn long_stall(&self, lease_ms: u64, now: Now) -> Option<LongStall> {
        (now.mono_ms.since(self.last_ms) >= lease_ms).then(|| {
            match now.mono_ms.since(self.stalls.last_keepalive_ms()) >= lease_ms {
                true => LongStall::Frozen,
                false => LongStall::Busy,
            }
        })
    }

    /// How long this boot has run.
    pub(crate) fn uptime_ms(&self, now: Now) -> u64 {
        now.mono_ms.since(self.started_ms)
    }

    /// Lowers the signal of local writes before a tick. A caller that does so has to make another
    /// tick due when the signal is raised again, by [`Ticks::drain_ms_for`].
    pub fn lower(&mut self, written: &WriteSignal) {
        (self.follows_write_signal, self.was_signalled) = (true, written.is_raised());
        self.is_drain_due = false;
        written.lower();
    }

    /// Lowers the signal of local writes for a drain that takes the place of a tick. Returns false,
    /// and does nothing, if these writes need a tick.
    pub fn begin_lone_drain(&mut self, written: &WriteSignal, tick_ms: u64, now: Now) -> bool {
        if self.follows_drains {
            return false;
        }
        self.lower(written);
        self.pace_drain(tick_ms, now.mono_ms);
        true
    }

    /// Records that writes are drained now, which postpones the next drain.
    pub(crate) fn pace_drain(&mut self, tick_ms: u64, now_ms: MonoMs) {
        for (urgency, drain_ms) in Urgency::ALL.into_iter().zip(&mut self.drains_ms) {
            let pause_ms = urgency.pause_ms(tick_ms);
            let rested_ms = now_ms.saturating_sub(pause_ms * (urgency.drains_at_once() - 1));
            *drain_ms = (*drain_ms).clamp(rested_ms, now_ms) + pause_ms;
        }
    }

    /// Ends a tick. The next one is due at `deadline_ms`, or for a heartbeat or housekeeping.
    pub(crate) fn plan(&mut self, deadline_ms: MonoMs, settings: &ReplicationSettings) {
        let heartbeat_ms = next_aligned_ms(settings.heartbeat_ms(), self.heartbeat);
        let first_ms = deadline_ms.min(heartbeat_ms).min(self.housekeeping_ms);
        // What is due a rounding error ahead of housekeeping shares its tick.
        let first_ms = if first_ms + 1 == self.housekeeping_ms { first_ms + 1 } else { first_ms };
        self.soon_ms = self.last_ms + settings.tick_ms;
        self.planned_ms = first_ms.max(self.soon_ms);
        (self.due_ms, self.is_housekeeping) = (self.planned_ms, false);
        self.has_ack_request = false;
        self.stalls.expect_tick(self.due_ms, settings.lease_ms(), settings.node_timeout_ms);
    }

    /// Makes a tick due at once, unless the last one was less than `tick_ms` ago.
    pub(crate) fn wake_soon(&mut self) {
        self.wake_by(MonoMs::ZERO);
    }

    /// Makes a tick due at this time at the latest, but not within `tick_ms` of the last one.
    pub(crate) fn wake_by(&mut self, at_ms: MonoMs) {
        self.due_ms = self.due_ms.min(at_ms.max(self.soon_ms));
    }

    /// Makes a tick due at once, because a client waits for its result.
    pub(crate) fn wake_now(&mut self, now: Now) {
        self.due_ms = self.due_ms.min(now.mono_ms);
    }

    /// When the next tick is due if nothing is written. `is_wanted` acts as [`Ticks::wake_soon`].
    pub(crate) fn due_ms(&self, is_wanted: bool) -> MonoMs {
        match (self.has_ack_request || self.is_drain_due, is_wanted) {
            (true, _) => self.last_ms,
            (false, true) => self.due_ms.min(self.soon_ms),
            (false, false) => self.due_ms,
        }
    }

    /// Returns the monotonic time from which a local write makes a tick due. On an idle node that
    /// time is in the past. On a busy one, the writes until then share a batch.
    pub fn drain_ms_for(&self, urgency: Urgency) -> MonoMs {
        self.drains_ms[urgency as usize]
    }

    /// Whether the last drain was so long ago that no pause would follow one now.
    pub fn is_rested(&self, tick_ms: u64, now: Now) -> bool {
        Urgency::ALL
            .into_iter()
            .all(|it| self.drain_ms_for(it) + it.pause_ms(tick_ms) <= now.mono_ms)
    }

    /// Like [`Ticks::drain_ms_for`], for a caller that does not know how urgent its writes are.
    pub fn drain_ms(&self) -> MonoMs {
        self.drain_ms_for(Urgency::Limit)
    }

    /// Makes a drain due now if counts wait, and it is due within `tick_ms` anyway. The caller is
    /// awake for a peer's batch. So nodes fall into step, and need fewer wake-ups.
    pub(crate) fn join_drain(&mut self, written: &WriteSignal, tick_ms: u64, now: Now) {
        let is_near = self.drain_ms_for(Urgency::Count) <= now.mono_ms + tick_ms;
        self.is_drain_due |= self.follows_write_signal && is_near && written.is_raised();
    }

    /// When this node last resumed after a stall. Messages from its peers were still unread then.
    pub(crate) fn woke_ms(&self) -> MonoMs {
        self.woke_ms
    }

    /// When the last tick began.
    pub(crate) fn last_ms(&self) -> MonoMs {
        self.last_ms
    }

    /// Whether a heartbeat is due, by itself or with housekeeping.
    pub(crate) fn is_heartbeat_due(&self, interval_ms: u64, now: Now) -> bool {
        self.is_housekeeping || now.mono_ms >= next_aligned_ms(interval_ms, self.heartbeat)
    }

    /// Whether a heartbeat is due. If so, the next one is due within an interval.
    pub(crate) fn take_heartbeat(&mut self, interval_ms: u64, now: Now) -> bool {
        let is_due = now.mono_ms >= next_aligned_ms(interval_ms, self.heartbeat);
        if is_due {
            self.heartbeat = now;
        }
        is_due
    }

    /// Has the current tick do the housekeeping, if that is due. The version reports of
    /// housekeeping serve as a heartbeat, so that both share a tick.
    pub(crate) fn begin_housekeeping(&mut self, now: Now) {
        self.is_housekeeping = now.mono_ms >= self.housekeeping_ms;
        if self.is_housekeeping {
            (self.housekeeping_ms, self.heartbeat) = (next_aligned_ms(HOUSEKEEPING_MS, now), now);
        }
    }

    /// Whether the current tick does the housekeeping.
    pub(crate) fn is_housekeeping(&self) -> bool {
        self.is_housekeeping
    }

    /// Postpones the next housekeeping by a whole interval.
    pub(crate) fn put_off_housekeeping(&mut self, now: Now) {
        (self.housekeeping_ms, self.is_housekeeping) = (now.mono_ms + HOUSEKEEPING_MS, false);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use headcount_base::UnixMs;

    /// Returns the pauses before the drains of a node on which something is always written.
    fn pauses_ms(ticks: &mut Ticks, urgency: Urgency, mut now_ms: MonoMs) -> Vec<u64> {
        let mut drain = || {
            let pause_ms = ticks.drain_ms_for(urgency).since(now_ms);
            now_ms += pause_ms;
            ticks.begin(Now::new(UnixMs::ZERO, now_ms));
            ticks.pace_drain(5, now_ms);
            pause_ms
        };
        (0..10).map(|_| drain()).collect()
    }

    #[test]
    fn heartbeats_meet_the_wall_clock_and_are_never_late() {
        for wall_ms in 7_000..9_000 {
            for interval_ms in [200, 300, 500, HOUSEKEEPING_MS] {
                let now = Now::new(UnixMs::new(wall_ms), MonoMs::ZERO);
                let wait_ms = next_aligned_ms(interval_ms, now) - now.mono_ms;
                assert!((AHEAD_MS + 1..=interval_ms).contains(&wait_ms));
            }
        }
        let next_ms =
            |wall_ms| next_aligned_ms(500, Now::new(UnixMs::new(wall_ms), MonoMs::new(40))).get();
        assert_eq!([7_000, 7_003, 7_320, 7_499].map(next_ms), [540, 537, 220, 540]);
    }

    #[test]
    fn an_idle_node_drains_at_once_and_a_busy_one_pauses() {
        let mut ticks = Ticks::new(Now::new(UnixMs::ZERO, MonoMs::ZERO));
        for rested_ms in [1_000, 2_000] {
            assert_eq!(
                pauses_ms(&mut ticks, Urgency::Limit, MonoMs::new(rested_ms)),
                [0, 0, 0, 0, 0, 0, 0, 0, 5, 5]
            );
        }
    }

    #[test]
    fn a_batch_of_a_peer_takes_counts_along_that_are_nearly_due() {
        let at = |ms| Now::new(UnixMs::ZERO, MonoMs::new(ms));
        let (mut ticks, written) = (Ticks::new(at(0)), WriteSignal::default());
        ticks.lower(&written);
        ticks.pace_drain(5, MonoMs::ZERO);
        ticks.plan(MonoMs::NEVER, &ReplicationSettings::for_tests(1));
        let mut is_due = |ms| {
            ticks.join_drain(&written, 5, at(ms));
            ticks.due_ms(false) <= MonoMs::new(ms)
        };
        assert!(!is_due(12), "nothing is written");
        written.raise();
        assert_eq!([9, 10].map(is_due), [false, true]);
    }

    #[test]
    fn lone_drains_are_paced_and_make_no_tick_due() {
        let at = |ms| Now::new(UnixMs::ZERO, MonoMs::new(ms));
        let (mut ticks, written) = (Ticks::new(at(0)), WriteSignal::default());
        ticks.plan(MonoMs::NEVER, &ReplicationSettings::for_tests(1));
        written.raise();
        assert!(!ticks.begin_lone_drain(&written, 5, at(10)) && written.is_raised());
        ticks.follows_drains = false;
        assert!(ticks.begin_lone_drain(&written, 5, at(10)) && !written.is_raised());
        assert_eq!(ticks.drain_ms_for(Urgency::Count), MonoMs::new(15));
        assert_eq!(ticks.due_ms(false), ticks.planned_ms);
    }

    #[test]
    fn no_pause_follows_the_drain_of_a_rested_node() {
        let mut ticks = Ticks::new(Now::new(UnixMs::ZERO, MonoMs::ZERO));
        let mut drains = 0;
        for now in (0..100).map(|ms| Now::new(UnixMs::ZERO, MonoMs::new(ms))) {
            if ticks.is_rested(5, now) {
                ticks.pace_drain(5, now.mono_ms);
                drains += 1;
                assert!(Urgency::ALL.iter().all(|it| ticks.drain_ms_for(*it) <= now.mono_ms));
            }
        }
        assert_eq!(drains, 6);
    }

    #[test]
    fn counts_pause_for_longer_and_hold_up_no_other_write() {
        let mut ticks = Ticks::new(Now::new(UnixMs::ZERO, MonoMs::ZERO));
        let pauses_ms = pauses_ms(&mut ticks, Urgency::Count, MonoMs::new(1_000));
        assert_eq!(pauses_ms, [0, 0, 15, 15, 15, 15, 15, 15, 15, 15]);
        assert!(ticks.drain_ms_for(Urgency::Limit) <= ticks.last_ms());
        assert!(ticks.drain_ms_for(Urgency::Update) <= ticks.last_ms());
    }
}
