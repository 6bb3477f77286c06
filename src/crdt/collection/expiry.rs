//! The deadline that a dot gives its member, and how a write arrives at it.
//!
//! A dot says when its deadline was set. A write that keeps the deadline repeats that stamp, so it
//! does not override a command that its node has not seen (docs/design/expiry.md).
//!
//! A deadline does not apply to a member that was created after the deadline had passed, nor after
//! a later HSET. Nodes without peers write dots without that stamp. These lose to dots that have
//! one, and among themselves the latest dot decides.

use super::{Structured, Value};
use crate::{Tombstones, Write};
use headcount_base::codec::{Malformed, Reader, put_signed, put_varint};
use headcount_base::{Replica, Stamp, is_planted};

/// A deadline (Unix ms) or its absence, and the stamp of the command that has decided so.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Expiry {
    pub at_ms: Option<u64>,
    /// `Stamp::NEVER` if no command has, or if some member of the cluster could not read the stamp.
    pub set_at: Stamp,
}

/// What an offer has in place of `set_at`.
const OFFERED: Stamp = Stamp(u64::MAX);

// Flags in the first varint of an encoded expiry.
/// The deadline was set at the stamp of its dot.
pub(super) const SET_BY_DOT: u64 = 1;
/// Two more varints follow: the age of `set_at`, and the deadline. Otherwise the higher bits are
/// the time to live.
pub(super) const LONG: u8 = 2;
const HAS_DEADLINE: u64 = 4;
const IS_OFFER: u64 = 8;

impl Expiry {
    pub(super) const NONE: Expiry = Expiry::unstamped(None);

    pub(super) const fn unstamped(at_ms: Option<u64>) -> Expiry {
        Expiry { at_ms, set_at: Stamp::NEVER }
    }

    /// The deadline of a command that has not found its member.
    pub(super) fn offered(at_ms: u64) -> Expiry {
        Expiry { at_ms: Some(at_ms), set_at: OFFERED }
    }

    #[inline]
    pub(super) fn is_offer(self) -> bool {
        self.set_at == OFFERED
    }

    #[inline]
    pub(super) fn is_stamped(self) -> bool {
        self.set_at != Stamp::NEVER
    }

    /// Whether the deadline was set before `stamp`, and had passed by then.
    pub(super) fn had_passed_at(self, stamp: Stamp) -> bool {
        stamp > self.set_at && self.at_ms.is_some_and(|at_ms| at_ms <= stamp.ms())
    }

    /// Appends the expiry of a dot that has this stamp.
    #[inline]
    pub(super) fn append(self, out: &mut Vec<u8>, stamp: Stamp) {
        let ttl_ms = self.at_ms.map(|at_ms| at_ms.wrapping_sub(stamp.ms()));
        match ttl_ms {
            Some(ttl_ms) if ttl_ms < 1 << 62 && (self.set_at == stamp || !self.is_stamped()) => {
                put_varint(out, ttl_ms << 2 | if self.is_stamped() { SET_BY_DOT } else { 0 });
            }
            _ => {
                let has_deadline = if ttl_ms.is_some() { HAS_DEADLINE } else { 0 };
                let is_offer = if self.is_offer() { IS_OFFER } else { 0 };
                put_varint(out, u64::from(LONG) | has_deadline | is_offer);
                put_varint(out, stamp.0.saturating_sub(self.set_at.0));
                put_signed(out, ttl_ms.unwrap_or(0) as i64);
            }
        }
    }

    /// Reads what [`Expiry::append`] has written.
    #[inline(always)]
    pub(super) fn read(from: &mut Reader<'_>, stamp: Stamp) -> Result<Expiry, Malformed> {
        let first = from.varint()?;
        if first & u64::from(LONG) != 0 {
            return Expiry::read_long(from, first ^ u64::from(LONG), stamp);
        }
        let set_at = if first & SET_BY_DOT != 0 { stamp } else { Stamp::NEVER };
        Ok(Expiry { at_ms: Some(stamp.ms() + (first >> 2)), set_at })
    }

    #[cold]
    fn read_long(from: &mut Reader<'_>, flags: u64, stamp: Stamp) -> Result<Expiry, Malformed> {
        let set_at = stamp.0.checked_sub(from.varint()?).map(Stamp);
        let set_at = set_at.ok_or(Malformed("a stamp out of range"))?;
        let at_ms = stamp.ms().wrapping_add_signed(from.signed()?);
        match flags {
            0 => Ok(Expiry { at_ms: None, set_at }),
            HAS_DEADLINE => Ok(Expiry { at_ms: Some(at_ms), set_at }),
            _ if flags == HAS_DEADLINE | IS_OFFER => Ok(Expiry::offered(at_ms)),
            _ => Err(Malformed("an unknown kind of deadline")),
        }
    }
}

/// How adding a member affects its deadline (Unix ms).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberDeadline {
    /// An existing member keeps its deadline, a new one gets none (SADD).
    Keep,
    /// The member keeps this deadline, which may be stored elsewhere.
    Repeat(Option<u64>),
    /// The member gets this deadline, whether or not it existed (SADDEX).
    Set(Option<u64>),
    /// An existing member keeps its deadline, a new one gets this one (SADDEX KEEPTTL).
    IfNew(u64),
    /// An existing member gets this deadline, and is not added again (SEXPIRE, SPERSIST).
    Change(Option<u64>),
}

impl MemberDeadline {
    /// The expiry of a member after the write. `before` has no deadline if the member `is_new`.
    #[inline]
    pub(super) fn after<V: Value>(self, write: &Write, before: Expiry, is_new: bool) -> Expiry {
        let at_ms = match self {
            MemberDeadline::IfNew(at_ms) if is_new => Some(at_ms),
            MemberDeadline::Repeat(at_ms) if at_ms != before.at_ms => at_ms,
            // Most members never have a deadline, and their dots take no room for a stamp.
            MemberDeadline::Set(None) if before == Expiry::NONE => return before,
            MemberDeadline::Set(at_ms) | MemberDeadline::Change(at_ms) => at_ms,
            _ if is_planted!(KeptDeadlineRestamped) => before.at_ms,
            _ => return Expiry { set_at: before.set_at.min(write.stamp()), ..before },
        };
        let is_stamped = V::STAMPS_DEADLINES && write.stamps_deadlines || before.is_stamped();
        Expiry { at_ms, set_at: if is_stamped { write.stamp() } else { Stamp::NEVER } }
    }

    /// The deadline to write if the member's present one, `present`, is stored elsewhere.
    pub fn given(self, present: Option<Option<u64>>) -> MemberDeadline {
        match (self, present) {
            (MemberDeadline::Keep | MemberDeadline::IfNew(_), Some(at_ms)) => {
                MemberDeadline::Repeat(at_ms)
            }
            (deadline, _) => deadline,
        }
    }

    /// The replica whose dot the write changes. A member of a set exists as long as one of its
    /// additions is live, so the node writes a change of its deadline as another replica, whose
    /// dots are no additions. Members with counted values need no such replica: they exist only
    /// while their value does, so a dot alone cannot bring them back.
    pub(super) fn writer<V: Value>(self, write: &Write) -> Replica {
        let is_addition = V::COUNTS || !matches!(self, MemberDeadline::Change(_));
        let is_addition = is_addition || is_planted!(DeadlineAdds);
        match is_addition || write.tombstones == Tombstones::Drop {
            true => write.replica(),
            false => write.replica().for_deadlines(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_expiry_is_read_as_it_was_written() {
        let stamp = Stamp::at_ms(1_800_000_000_000);
        let deadlines = [None, Some(0), Some(stamp.ms()), Some(stamp.ms() + 9), Some(u64::MAX)];
        for at_ms in deadlines {
            let set = [Stamp::NEVER, Stamp(7), stamp].map(|set_at| Expiry { at_ms, set_at });
            for expiry in set.into_iter().chain(at_ms.map(Expiry::offered)) {
                let mut bytes = Vec::new();
                expiry.append(&mut bytes, stamp);
                assert_eq!(Expiry::read(&mut Reader::new(&bytes), stamp), Ok(expiry));
            }
        }
    }
}
