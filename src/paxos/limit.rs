//! LIMIT, the steps of MLIMIT, and CL.THROTTLE on a register.
//!
//! Every linearizable key is a string, so a limit is one too. It begins with [`PREFIX`]. The
//! reservations follow, each with its expiry time, its amount, and its holder: 0, or 1 and the
//! name. The key expires with its last reservation.

use super::apply::{delete, write};
use super::operation::{DeadlineChange, OperationError, Reply};
use super::register::{State, VALUE_BYTES_MAX, Value};
use crate::throttle::{ThrottleBucket, ThrottleRequest};
use headcount_base::codec::{Malformed, Reader, put_bytes, put_varint};
use headcount_base::limit::{LimitAnswer, LimitRequest, LimitUsage, Reservation};
use headcount_base::number::parse_i64;

/// The prefix of an encoded limit. It is not valid UTF-8, so ordinary strings do not begin with it.
const PREFIX: &[u8] = b"\xffLIMIT\x01";

struct HeldReservation<'v> {
    reservation: Reservation,
    name: Option<&'v [u8]>,
}

/// The reservations of a limit that are live at `now_ms`.
struct RegisterLimit<'v> {
    held: Vec<HeldReservation<'v>>,
    now_ms: u64,
}

pub(super) fn take(
    request: &LimitRequest,
    name: Option<&Value>,
    state: &mut State,
    now_ms: u64,
) -> Reply {
    let (stored, name) = (state.value.clone(), name.map(|name| &**name));
    run(stored.as_deref(), now_ms, |mut limit| {
        let usage = limit.usage(name);
        if request.amount == 0 && name.is_none() {
            return Ok(integers(limit.refuse(request, &usage, 1).numbers()));
        }
        if !request.passes(&usage) {
            return Ok(integers(limit.refuse(request, &usage, request.amount).numbers()));
        }
        limit.hold(
            Reservation { expires_at_ms: request.expires_at_ms(now_ms), amount: request.amount },
            name,
        );
        limit.store(state)?;
        Ok(integers(usage.granted(request, now_ms).numbers()))
    })
}

pub(super) fn reserve(
    request: &LimitRequest,
    name: Option<&Value>,
    state: &mut State,
    now_ms: u64,
) -> Reply {
    let stored = state.value.clone();
    run(stored.as_deref(), now_ms, |mut limit| {
        let usage = limit.usage(name.map(|name| &**name));
        let reply = |answer: LimitAnswer, expires_at_ms: u64| {
            integers(answer.numbers().into_iter().chain([expires_at_ms.cast_signed()]))
        };
        if !request.passes(&usage) {
            return Ok(reply(limit.refuse(request, &usage, request.amount), 0));
        }
        let expires_at_ms = request.expires_at_ms(now_ms);
        limit.hold(Reservation { expires_at_ms, amount: request.amount }, None);
        limit.store(state)?;
        Ok(reply(usage.granted(request, now_ms), expires_at_ms))
    })
}

pub(super) fn assign(reserved: Reservation, name: &Value, state: &mut State, now_ms: u64) -> Reply {
    let stored = state.value.clone();
    run(stored.as_deref(), now_ms, |mut limit| {
        let reservation = limit.give_back(reserved);
        limit.hold(reservation, Some(name));
        limit.store(state).map(|()| Reply::Ok)
    })
}

pub(super) fn release(
    request: &LimitRequest,
    name: Option<&Value>,
    expires_at_ms: u64,
    state: &mut State,
    now_ms: u64,
) -> Reply {
    let stored = state.value.clone();
    run(stored.as_deref(), now_ms, |mut limit| {
        limit.give_back(Reservation { expires_at_ms, amount: request.amount });
        let usage = limit.usage(name.map(|name| &**name));
        limit.store(state)?;
        Ok(integers(usage.refused(request, now_ms, Some(0)).numbers()))
    })
}

pub(super) fn throttle(request: &ThrottleRequest, state: &mut State, now_ms: u64) -> Reply {
    let known = match state.value.as_deref().map(parse_i64) {
        Some(None) => return Reply::Error(OperationError::NotInteger),
        known => known.flatten(),
    };
    let Some(verdict) = request.judge(known, now_ms) else {
        return Reply::Error(OperationError::Overflow);
    };
    if let Some(ThrottleBucket { full_at_ns, expires_at_ms, .. }) = verdict.bucket {
        write(
            state,
            full_at_ns.to_string().into_bytes().into(),
            DeadlineChange::At(expires_at_ms),
            now_ms,
        );
    }
    integers(verdict.numbers)
}

/// Runs an operation on the limit that a register's value holds.
fn run<'v>(
    stored: Option<&'v [u8]>,
    now_ms: u64,
    operation: impl FnOnce(RegisterLimit<'v>) -> Result<Reply, OperationError>,
) -> Reply {
    let Ok(mut held) = stored.map_or(Ok(Vec::new()), read) else {
        return Reply::Error(OperationError::WrongType);
    };
    held.retain(|held| held.reservation.is_live(now_ms));
    operation(RegisterLimit { held, now_ms }).unwrap_or_else(Reply::Error)
}

impl<'v> RegisterLimit<'v> {
    fn reservations(&self) -> impl Iterator<Item = Reservation> {
        self.held.iter().map(|held| held.reservation)
    }

    fn usage(&self, name: Option<&[u8]>) -> LimitUsage {
        let own = self.held.iter().find(|held| name.is_some() && held.name == name);
        LimitUsage::of(
            self.reservations(),
            own.map(|held| held.reservation).unwrap_or_default(),
            self.now_ms,
        )
    }

    /// The reply to a request that takes nothing. It says when `amount` can be taken.
    fn refuse(&self, request: &LimitRequest, usage: &LimitUsage, amount: u64) -> LimitAnswer {
        let wait_ms = usage.wait_ms(self.reservations(), amount, request.max, self.now_ms);
        usage.refused(request, self.now_ms, wait_ms)
    }

    /// The unnamed reservation that expires at this time.
    fn unnamed(&mut self, expires_at_ms: u64) -> Option<&mut Reservation> {
        let unnamed = self.held.iter_mut().filter(|held| held.name.is_none());
        unnamed
            .map(|held| &mut held.reservation)
            .find(|reservation| reservation.expires_at_ms == expires_at_ms)
    }

    /// Adds an unnamed reservation, or replaces the reservation of a named holder.
    fn hold(&mut self, reservation: Reservation, name: Option<&'v [u8]>) {
        match self.unnamed(reservation.expires_at_ms).filter(|_| name.is_none()) {
            Some(same) => same.amount = same.amount.saturating_add(reservation.amount),
            None => {
                self.held.retain(|held| name.is_none() || held.name != name);
                self.held.push(HeldReservation { reservation, name });
            }
        }
    }

    /// Releases an unnamed reservation, and returns as much of it as was still held.
    fn give_back(&mut self, reservation: Reservation) -> Reservation {
        let Some(same) = self.unnamed(reservation.expires_at_ms) else {
            return Reservation::default();
        };
        let amount = same.amount.min(reservation.amount);
        same.amount -= amount;
        Reservation { amount, ..reservation }
    }

    fn store(mut self, state: &mut State) -> Result<(), OperationError> {
        self.held.retain(|held| held.reservation.amount > 0);
        let Some(expires_at_ms) =
            self.reservations().map(|reservation| reservation.expires_at_ms).max()
        else {
            delete(state, self.now_ms);
            return Ok(());
        };
        let value = encode(&self.held);
        if value.len() > VALUE_BYTES_MAX {
            return Err(OperationError::TooLong);
        }
        write(state, value.into(), DeadlineChange::At(expires_at_ms), self.now_ms);
        Ok(())
    }
}

fn integers(numbers: impl IntoIterator<Item = i64>) -> Reply {
    let numbers: Vec<String> = numbers.into_iter().map(|number| number.to_string()).collect();
    Reply::Text(numbers.join(" ").into_bytes().into())
}

fn encode(held: &[HeldReservation<'_>]) -> Vec<u8> {
    let mut out = PREFIX.to_vec();
    for HeldReservation { reservation, name } in held {
        put_varint(&mut out, reservation.expires_at_ms);
        put_varint(&mut out, reservation.amount);
        out.push(name.is_some().into());
        name.iter().for_each(|name| put_bytes(&mut out, name));
    }
    out
}

fn read(value: &[u8]) -> Result<Vec<HeldReservation<'_>>, Malformed> {
    let rest = value.strip_prefix(PREFIX).ok_or(Malformed("no limit"))?;
    let (mut reader, mut held) = (Reader::new(rest), Vec::new());
    while !reader.is_empty() {
        let reservation = Reservation { expires_at_ms: reader.varint()?, amount: reader.varint()? };
        let name = if reader.byte()? == 0 { None } else { Some(reader.bytes()?) };
        held.push(HeldReservation { reservation, name });
    }
    Ok(held)
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW_MS: u64 = 1_800_000_000_000;

    fn ask(state: &mut State, now_ms: u64, max: u64, amount: u64, name: &str) -> String {
        let request = LimitRequest { max, period_ms: 1_000, amount, is_forced: false };
        let name = (!name.is_empty()).then(|| Value::from(name.as_bytes()));
        text(take(&request, name.as_ref(), state, now_ms))
    }

    fn text(reply: Reply) -> String {
        match reply {
            Reply::Text(text) => String::from_utf8_lossy(&text).into_owned(),
            other => format!("{other:?}"),
        }
    }

    #[test]
    fn amounts_count_for_their_time() {
        let state = &mut State::default();
        assert_eq!(ask(state, NOW_MS, 3, 2, ""), "2 1 0 1000");
        assert_eq!(ask(state, NOW_MS, 3, 1, ""), "1 0 0 1000");
        let full = state.clone();
        assert_eq!(ask(state, NOW_MS + 400, 3, 1, ""), "0 0 600 600");
        assert_eq!(ask(state, NOW_MS + 400, 3, 0, ""), "0 0 600 600");
        assert_eq!(*state, full, "refused, it changes nothing");
        assert_eq!(state.deadline_ms, Some(NOW_MS + 1_000));
        assert_eq!(ask(state, NOW_MS + 1_000, 3, 3, ""), "3 0 0 1000");
    }

    #[test]
    fn names_hold_their_latest_amount() {
        let state = &mut State::default();
        assert_eq!(ask(state, NOW_MS, 2, 1, "one"), "1 1 0 1000");
        assert_eq!(ask(state, NOW_MS + 1, 2, 1, "one"), "1 1 0 1000");
        assert_eq!(ask(state, NOW_MS + 2, 2, 2, "two"), "0 1 999 999");
        assert_eq!(ask(state, NOW_MS + 2, 2, 0, "one"), "0 2 0 0");
        assert_eq!(state.value, None, "nobody holds anything");
    }

    #[test]
    fn a_name_keeps_what_it_holds_until_a_reservation_is_assigned() {
        let (state, name) = (&mut State::default(), Value::from(&b"one"[..]));
        assert_eq!(ask(state, NOW_MS, 5, 3, "one"), "3 2 0 1000");
        let request = LimitRequest { max: 5, period_ms: 1_000, amount: 1, is_forced: false };
        let expires_at_ms = NOW_MS + 1_100;
        let reserved = text(reserve(&request, Some(&name), state, NOW_MS + 100));
        assert_eq!(reserved, format!("1 4 0 1000 {expires_at_ms}"));
        assert_eq!(ask(state, NOW_MS + 100, 5, 2, ""), "0 1 900 1000", "both amounts count");

        let released = &mut state.clone();
        let reply = release(&request, Some(&name), expires_at_ms, released, NOW_MS + 200);
        assert_eq!(text(reply), "0 2 0 800");

        let reserved = Reservation { expires_at_ms, amount: 1 };
        assert_eq!(assign(reserved, &name, state, NOW_MS + 200), Reply::Ok);
        assert_eq!(ask(state, NOW_MS + 200, 5, 0, ""), "0 4 0 900");
        assert_eq!(ask(state, NOW_MS + 200, 5, 0, "one"), "0 5 0 0");
    }

    /// An expired reservation is not assigned, because others may have taken the amount since.
    #[test]
    fn a_reservation_that_has_ended_is_not_assigned() {
        let (state, name) = (&mut State::default(), Value::from(&b"one"[..]));
        assert_eq!(ask(state, NOW_MS + 1_000, 1, 1, ""), "1 0 0 1000");
        assign(
            Reservation { expires_at_ms: NOW_MS + 1_000, amount: 1 },
            &name,
            state,
            NOW_MS + 1_000,
        );
        assert_eq!(ask(state, NOW_MS + 1_000, 2, 0, ""), "0 1 0 1000");
    }

    #[test]
    fn other_strings_are_no_limits() {
        for text in ["", "5", "\u{ff}LIMIT"] {
            let state = &mut State { value: Some(text.as_bytes().into()), ..State::default() };
            assert_eq!(ask(state, NOW_MS, 2, 1, ""), "Error(WrongType)", "{text}");
        }
    }
}
