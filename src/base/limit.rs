//! Decides whether a limit lets a request pass, and computes the reply. Ordinary and linearizable
//! keys share these rules, and differ in how they store what was taken.

/// If a limit's maximum is at most this, reservations expire to the millisecond. Otherwise their
/// expiry times are rounded up, so that there are at most about this many different ones.
const PARTS: u64 = 64;

/// An amount that counts until a time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Reservation {
    /// The expiry time, in Unix milliseconds.
    pub expires_at_ms: u64,
    pub amount: u64,
}

impl Reservation {
    /// Whether the reservation still counts at `now_ms`.
    pub fn is_live(&self, now_ms: u64) -> bool {
        self.expires_at_ms > now_ms && self.amount > 0
    }
}

/// A request to take from a limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct LimitRequest {
    /// The most that may be in use.
    pub max: u64,
    /// For how long the amount counts.
    pub period_ms: u64,
    pub amount: u64,
    /// Whether the amount is taken in any case, because it has been used already.
    pub is_forced: bool,
}

/// What is in use when a request arrives.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LimitUsage {
    /// What others have taken.
    pub others: u128,
    /// When the last reservation of the others expires; 0 if they have none.
    pub others_end_ms: u64,
    /// What the name in the request holds so far.
    pub own: Reservation,
}

/// The reply to a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LimitAnswer {
    /// What was taken, or what the name holds now; 0 if the request was refused.
    pub taken: u64,
    /// What others can still take.
    pub(crate) left: u64,
    /// Milliseconds until the request can pass: 0 if it has passed, `None` if it never will.
    pub(crate) retry_ms: Option<u64>,
    /// Milliseconds until nothing is in use any more.
    pub(crate) free_ms: u64,
}

impl LimitAnswer {
    /// The reply of LIMIT.
    pub fn numbers(&self) -> [i64; 4] {
        let integer = |number: u64| i64::try_from(number).unwrap_or(i64::MAX);
        let retry_ms = self.retry_ms.map_or(-1, integer);
        [integer(self.taken), integer(self.left), retry_ms, integer(self.free_ms)]
    }
}

impl LimitRequest {
    /// The expiry time of an amount that is taken now. It is never earlier than one period from
    /// now.
    pub fn expires_at_ms(&self, now_ms: u64) -> u64 {
        let step_ms = if self.max <= PARTS { 1 } else { (self.period_ms / PARTS).max(1) };
        now_ms.saturating_add(self.period_ms).div_ceil(step_ms).saturating_mul(step_ms)
    }

    /// Whether the request may pass. A name can always renew or lower what it holds.
    pub fn passes(&self, usage: &LimitUsage) -> bool {
        self.is_forced
            || self.amount <= usage.own.amount
            || usage.others + u128::from(self.amount) <= u128::from(self.max)
    }
}

impl LimitUsage {
    /// Adds up the reservations that are live at `now_ms`, except `own`, the requester's.
    pub fn of(
        reservations: impl Iterator<Item = Reservation>,
        own: Reservation,
        now_ms: u64,
    ) -> LimitUsage {
        let own = if own.is_live(now_ms) { own } else { Reservation::default() };
        let mut usage = LimitUsage { own, ..LimitUsage::default() };
        // `for_each` compiles nested iterators to nested loops, which a `for` loop does not.
        others(reservations, own, now_ms).for_each(|reservation| {
            usage.others += u128::from(reservation.amount);
            usage.others_end_ms = usage.others_end_ms.max(reservation.expires_at_ms);
        });
        usage
    }

    /// The reply to a request that has taken what it asked for.
    pub fn granted(&self, request: &LimitRequest, now_ms: u64) -> LimitAnswer {
        let own =
            Reservation { expires_at_ms: request.expires_at_ms(now_ms), amount: request.amount };
        let after = LimitUsage { own, ..*self };
        after.answer(request, now_ms, Some(0))
    }

    /// The reply to a request that has changed nothing. `retry_ms` is as in [`LimitAnswer`].
    pub fn refused(
        &self,
        request: &LimitRequest,
        now_ms: u64,
        retry_ms: Option<u64>,
    ) -> LimitAnswer {
        LimitAnswer { taken: 0, ..self.answer(request, now_ms, retry_ms) }
    }

    fn answer(&self, request: &LimitRequest, now_ms: u64, retry_ms: Option<u64>) -> LimitAnswer {
        let in_use = self.others + u128::from(self.own.amount);
        let left = u128::from(request.max).saturating_sub(in_use);
        let own_end_ms = if self.own.amount > 0 { self.own.expires_at_ms } else { 0 };
        LimitAnswer {
            taken: self.own.amount,
            left: u64::try_from(left).unwrap_or(u64::MAX),
            retry_ms,
            free_ms: self.others_end_ms.max(own_end_ms).saturating_sub(now_ms),
        }
    }

    /// Milliseconds until `amount` can be taken, if nobody else takes anything; `None` if that is
    /// more than the limit ever allows. `reservations` are those of which the usage was made.
    pub fn wait_ms(
        &self,
        reservations: impl Iterator<Item = Reservation>,
        amount: u64,
        max: u64,
        now_ms: u64,
    ) -> Option<u64> {
        let most_before = u128::from(max.checked_sub(amount)?);
        if self.others <= most_before {
            return Some(0);
        }
        let mut reservations: Vec<Reservation> = others(reservations, self.own, now_ms).collect();
        reservations.sort_unstable_by_key(|reservation| reservation.expires_at_ms);
        let mut left = self.others;
        let enough = reservations.iter().find(|reservation| {
            left = left.saturating_sub(reservation.amount.into());
            left <= most_before
        });
        enough.map(|reservation| reservation.expires_at_ms.saturating_sub(now_ms))
    }
}

/// The live reservations without `own`, the requester's, which may be part of a larger one.
fn others(
    reservations: impl Iterator<Item = Reservation>,
    own: Reservation,
    now_ms: u64,
) -> impl Iterator<Item = Reservation> {
    let mut own = Some(own).filter(|own| own.amount > 0);
    let without_own = reservations.map(move |mut reservation| {
        let is_own = |own: &mut Reservation| {
            own.expires_at_ms == reservation.expires_at_ms && own.amount <= reservation.amount
        };
        if let Some(own) = own.take_if(is_own) {
            reservation.amount -= own.amount;
        }
        reservation
    });
    without_own.filter(move |reservation| reservation.is_live(now_ms))
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW_MS: u64 = 1_800_000_000_000;

    fn request(max: u64, amount: u64) -> LimitRequest {
        LimitRequest { max, period_ms: 10_000, amount, is_forced: false }
    }

    fn reservations(of: &[(u64, u64)]) -> Vec<Reservation> {
        let reservation = |(in_ms, amount): &(u64, u64)| Reservation {
            expires_at_ms: NOW_MS + in_ms,
            amount: *amount,
        };
        of.iter().map(reservation).collect()
    }

    #[test]
    fn what_has_ended_does_not_count() {
        let reservations = reservations(&[(0, 5), (1, 2), (30, 1)]);
        let usage = LimitUsage::of(reservations.into_iter(), Reservation::default(), NOW_MS);
        assert_eq!((usage.others, usage.others_end_ms), (3, NOW_MS + 30));
    }

    #[test]
    fn a_refused_request_is_told_when_enough_has_ended() {
        let reservations = reservations(&[(500, 1), (20, 2), (300, 1)]);
        let usage = LimitUsage::of(reservations.iter().copied(), Reservation::default(), NOW_MS);
        let wait_ms = |amount| usage.wait_ms(reservations.iter().copied(), amount, 4, NOW_MS);
        assert_eq!(
            [0, 1, 2, 3, 4, 5].map(wait_ms),
            [Some(0), Some(20), Some(20), Some(300), Some(500), None]
        );
        assert!(!request(4, 1).passes(&usage) && request(5, 1).passes(&usage));
    }

    #[test]
    fn a_name_replaces_what_it_holds() {
        // The second reservation is the sum of the requester's and another one.
        let reservations = reservations(&[(10, 1), (20, 7)]);
        let own = Reservation { expires_at_ms: NOW_MS + 20, amount: 5 };
        let usage = LimitUsage::of(reservations.into_iter(), own, NOW_MS);
        assert_eq!((usage.others, usage.own.amount), (3, 5));
        // Others have taken so much that the name could not take its amount again.
        assert!([0, 1, 5].iter().all(|amount| request(4, *amount).passes(&usage)));
        assert!(!request(4, 6).passes(&usage) && request(9, 6).passes(&usage));
        let lowered = usage.granted(&request(4, 1), NOW_MS);
        assert_eq!(lowered, LimitAnswer { taken: 1, left: 0, retry_ms: Some(0), free_ms: 10_000 });
        let returned = usage.granted(&request(4, 0), NOW_MS);
        assert_eq!(returned, LimitAnswer { taken: 0, left: 1, retry_ms: Some(0), free_ms: 20 });
    }

    #[test]
    fn an_amount_never_ends_early_and_at_most_a_64th_later() {
        for (max, period_ms) in
            [(1, 10_000), (64, 777), (65, 10_000), (1_000, 63), (100, 3_600_000)]
        {
            for now_ms in [NOW_MS, NOW_MS + 1, NOW_MS + 155, NOW_MS + 12_345] {
                let request = LimitRequest { max, period_ms, amount: 1, is_forced: false };
                let later_ms = request.expires_at_ms(now_ms) - now_ms - period_ms;
                assert!(later_ms == 0 || max > 64 && later_ms * 64 <= period_ms, "{later_ms}");
            }
        }
    }
}
