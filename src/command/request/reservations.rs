//! MLIMIT on linearizable keys. Consensus is per key, so the command takes up to two phases.
//!
//! The first one reserves the amount in each limit. If a limit refuses, the second phase releases
//! the reservations in the others. If all pass and the request has a name, it assigns the amounts
//! to that name. A reservation that no second phase follows expires with its period, so no failure
//! lets more than the maximum pass.

use crate::shared::linearizable_command::{LIMIT_NUMBERS, integers};
use headcount_base::Name;
use headcount_base::limit::Reservation;
use headcount_paxos::Outcome;
use headcount_paxos::operation::{Operation, Reply, Request};

/// The requests of the first phase.
#[derive(Debug)]
pub(crate) struct Reservations(pub Vec<(Name, Operation)>);

impl Reservations {
    /// The requests of the second phase, given the outcomes of the first.
    pub(crate) fn second_phase(&self, first: &[Outcome]) -> Vec<(Name, Request)> {
        let have_passed = first.iter().all(|outcome| reserved_until_ms(outcome).is_some());
        let next = |((key, reserve), outcome): (&(Name, Operation), &Outcome)| {
            let Operation::Reserve { request, name } = reserve.clone() else { return None };
            let expires_at_ms = reserved_until_ms(outcome)?;
            let reserved = Reservation { expires_at_ms, amount: request.amount };
            let operation = match have_passed {
                true => Operation::Assign { reserved, name: name? },
                false => Operation::Release { request, name, expires_at_ms },
            };
            Some((key.clone(), Request { operation, token: None }))
        };
        self.0.iter().zip(first).filter_map(next).collect()
    }
}

/// Turns the outcomes of the first phase into those of the command.
pub(crate) fn conclude(first: &mut [Outcome], second: Vec<Outcome>) {
    let reserved = first.iter_mut().filter(|outcome| reserved_until_ms(outcome).is_some());
    for (outcome, next) in reserved.zip(second) {
        match next {
            Outcome::Done(Reply::Ok) => {}
            Outcome::Done(_) => *outcome = next,
            Outcome::NoQuorum | Outcome::Unknown => *outcome = Outcome::Unknown,
        }
    }
    // Any other error would tell the client that nothing was done.
    if first.contains(&Outcome::Unknown) {
        first.fill(Outcome::Unknown);
    }
}

/// When a reservation expires; `None` if nothing is known to be reserved.
fn reserved_until_ms(outcome: &Outcome) -> Option<u64> {
    let Outcome::Done(reply) = outcome else { return None };
    let expires_at_ms = integers(reply).nth(LIMIT_NUMBERS)?;
    u64::try_from(expires_at_ms).ok().filter(|expires_at_ms| *expires_at_ms > 0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use headcount_base::limit::LimitRequest;

    fn done(text: &str) -> Outcome {
        Outcome::Done(Reply::Text(text.as_bytes().into()))
    }

    #[test]
    fn a_reservation_that_cannot_be_given_back_makes_the_outcome_unknown() {
        let request = LimitRequest { max: 5, period_ms: 1_000, amount: 2, is_forced: false };
        let reserve = |key| (Name::from_slice(key), Operation::Reserve { request, name: None });
        let reservations = Reservations(vec![reserve(b"a"), reserve(b"b")]);
        let first = [Outcome::NoQuorum, done("2 3 0 1000 77")];
        let release = Operation::Release { request, name: None, expires_at_ms: 77 };
        let expected = (Name::from_slice(b"b"), Request { operation: release, token: None });
        assert_eq!(reservations.second_phase(&first), [expected]);

        let mut outcomes = first.clone();
        conclude(&mut outcomes, vec![done("0 5 0 0")]);
        assert_eq!(outcomes, [Outcome::NoQuorum, done("0 5 0 0")]);
        let mut outcomes = first;
        conclude(&mut outcomes, vec![Outcome::NoQuorum]);
        assert_eq!(outcomes, [Outcome::Unknown, Outcome::Unknown]);
    }
}
