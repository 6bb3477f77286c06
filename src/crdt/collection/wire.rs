//! Binary encoding of collections, for peers and for the disk.

use super::dots::{Dot, DotState};
use super::encoded_members::{EncodedMembers, LONG_DELTA};
use super::member::Member;
use super::tracking::DotRange;
use super::{Collection, CollectionDelta, CountDelta, Expiry, Structured, Value};
use crate::ReplicaMap;
use crate::wire::{Decoder, Encoder, flag_if};
use headcount_base::codec::Malformed;
use headcount_base::{Replica, Stamp};

// Flags in the first byte of a collection: which parts follow.
const CREATED: u8 = 1;
const RESET_VECTOR: u8 = 2;
const SEEN: u8 = 4;
const DOT_RANGE: u8 = 8;

// The number of flags that are encoded together with the replica of a dot.
const DOT_BITS: u32 = 3;
/// Another dot of this member follows.
const MORE: u8 = 1;
const LIVE: u8 = 2;
/// The dot has a deadline.
const AT: u8 = 4;
/// The flags that replace the dots of a member that has none, only a partly reset value.
const NO_DOT: u8 = AT;
/// The flags of a live dot whose deadline has a stamp. [`NO_DOT`] differs by having no replica.
const STAMPED: u8 = AT;

/// The minimum length of an encoded member: an empty name and one dot.
const MEMBER_BYTES_MIN: usize = 3;
/// The number of members for which room is reserved before they have been read.
const RESERVED_MAX: usize = 128;

/// The fields that precede the members of an encoded collection.
#[derive(Default)]
pub(super) struct CollectionHead<'a> {
    pub(crate) created: Stamp,
    pub(crate) reset_vector: Option<&'a ReplicaMap<Stamp>>,
    /// `None` if the state has no causal context.
    pub(crate) seen: Option<&'a ReplicaMap<Stamp>>,
    pub(crate) dot_range: Option<DotRange>,
    /// The number of members, live ones and tombstones.
    pub(crate) members: usize,
}

impl CollectionHead<'_> {
    pub(crate) fn encode(&self, out: &mut Encoder) {
        let reset_vector = self.reset_vector.filter(|reset_vector| !reset_vector.is_empty());
        let seen = self.seen.filter(|seen| !seen.is_empty());
        out.byte(
            flag_if(self.created != Stamp::NEVER, CREATED)
                | flag_if(reset_vector.is_some(), RESET_VECTOR)
                | flag_if(seen.is_some(), SEEN)
                | flag_if(self.dot_range.is_some(), DOT_RANGE),
        );
        if self.created != Stamp::NEVER {
            out.stamp(self.created);
        }
        reset_vector.into_iter().chain(seen).for_each(|stamps| out.stamps(stamps));
        if let Some(dot_range) = self.dot_range {
            out.replica(dot_range.replica);
            out.stamp(dot_range.since);
            out.stamp(dot_range.upto);
        }
        out.varint(self.members as u64);
    }
}

pub(super) fn encode_member<V: Value>(out: &mut Encoder, name: &[u8], member: &Member<V>) {
    out.bytes(name);
    encode_dots(out, member);
    member.value.encode(out);
}

/// Reads what [`encode_member`] has written after the name.
pub(super) fn decode_member<V: Value>(from: &mut Decoder<'_>) -> Result<Member<V>, Malformed> {
    let mut member = Member::default();
    read_member(from, &mut member)?;
    Ok(member)
}

/// As [`decode_member`], into a blank member.
#[inline]
fn read_member<V: Value>(from: &mut Decoder<'_>, member: &mut Member<V>) -> Result<(), Malformed> {
    read_dots(from, member)?;
    member.value = V::decode(from)?;
    Ok(())
}

impl<V: Value> Collection<V> {
    pub(super) fn head(&self) -> CollectionHead<'_> {
        CollectionHead {
            created: self.created,
            reset_vector: Some(&self.reset_vector),
            seen: self.tracking.as_ref().map(|tracking| &tracking.seen),
            dot_range: self.tracking.as_ref().and_then(|tracking| tracking.dot_range),
            members: self.len() + self.tombstones.len(),
        }
    }
}

impl<'a, V: Value> CollectionDelta<'a, V> {
    /// Reads what [`FullMembers::encode`](crate::FullMembers::encode) has written.
    pub(crate) fn decode(from: &mut Decoder<'a>) -> Result<CollectionDelta<'a, V>, Malformed> {
        let mut delta = CollectionDelta::default();
        delta.read(from)?;
        Ok(delta)
    }

    /// As [`CollectionDelta::decode`], into an empty delta.
    pub(crate) fn read(&mut self, from: &mut Decoder<'a>) -> Result<(), Malformed> {
        let flags = from.byte()?;
        let reset_vector = if V::COUNTS && !V::LEAVES_TOMBSTONES { 0 } else { RESET_VECTOR };
        if flags & !(CREATED | reset_vector | SEEN | DOT_RANGE) != 0 {
            return Err(Malformed("an unknown kind of collection"));
        }
        if flags & CREATED != 0 {
            self.created = from.stamp()?;
        }
        if flags & RESET_VECTOR != 0 {
            self.reset_vector = from.stamps()?;
        }
        if flags & SEEN != 0 {
            self.seen = from.stamps()?;
        }
        if flags & DOT_RANGE != 0 {
            let (replica, since, upto) = (from.replica()?, from.stamp()?, from.stamp()?);
            self.dot_range = Some(DotRange { replica, since, upto });
        }
        let count = from.reader().count(MEMBER_BYTES_MIN)?;
        if count > LONG_DELTA
            && let Some(members) = EncodedMembers::skip::<V>(from, count)?
        {
            self.encoded = Some(members);
            return Ok(());
        }
        self.members.reserve_exact(count.min(RESERVED_MAX));
        for _ in 0..count {
            self.members.push((from.bytes()?, Member::default()));
            self.members.last_mut().map_or(Ok(()), |(_, member)| read_member(from, member))?;
        }
        if count > 1 {
            self.put_in_order()?;
        }
        Ok(())
    }
}

impl<'a> CountDelta<'a> {
    /// Reads a hash like [`CollectionDelta::read`]. Returns `None` if it has another shape.
    #[inline(always)]
    pub(crate) fn read(from: &mut Decoder<'a>) -> Result<Option<CountDelta<'a>>, Malformed> {
        if from.byte()? != CREATED | DOT_RANGE {
            return Ok(None);
        }
        let created = from.stamp()?;
        let (replica, since, upto) = (from.replica()?, from.stamp()?, from.stamp()?);
        if from.varint()? != 1 || upto == Stamp::NEVER {
            return Ok(None);
        }
        let (name, range) = (from.bytes()?, DotRange { replica, since, upto });
        if from.replica_and(DOT_BITS)? != (replica, LIVE) || from.stamp()? != upto {
            return Ok(None);
        }
        Ok(from.lone_count(replica)?.map(|count| CountDelta { created, range, name, count }))
    }
}

fn encode_dots<V: Value>(out: &mut Encoder, member: &Member<V>) {
    let dots = member.dots();
    if dots.is_empty() {
        out.replica_and(Replica::NOBODY, NO_DOT, DOT_BITS);
    }
    for (left, dot) in (0..dots.len()).rev().zip(dots) {
        let state = match dot.expiry().is_stamped() {
            true => STAMPED,
            false => flag_if(dot.is_live(), LIVE) | flag_if(dot.deadline_ms().is_some(), AT),
        };
        out.replica_and(dot.replica, flag_if(left > 0, MORE) | state, DOT_BITS);
        out.stamp(dot.stamp);
        if state == STAMPED {
            dot.expiry().append(out.out(), dot.stamp);
        } else if let Some(at_ms) = dot.deadline_ms() {
            out.time(at_ms, dot.stamp);
        }
    }
}

#[inline]
fn read_dots<V: Value>(from: &mut Decoder<'_>, member: &mut Member<V>) -> Result<(), Malformed> {
    loop {
        let (replica, flags) = from.replica_and(DOT_BITS)?;
        if member.dots().last().is_some_and(|last| last.replica >= replica) {
            return Err(Malformed("replicas out of order"));
        }
        if V::COUNTS && flags == NO_DOT && replica == Replica::NOBODY {
            return Ok(());
        }
        let stamp = from.stamp()?;
        let state = match flags & (LIVE | AT) {
            0 => DotState::Dead,
            LIVE => DotState::Live(Expiry::NONE),
            STAMPED if replica == Replica::NOBODY || !V::STAMPS_DEADLINES => {
                return Err(Malformed("a deadline of a removed member"));
            }
            STAMPED => {
                let expiry = Expiry::read(from.reader(), stamp)?;
                if expiry.is_offer() && !(replica.is_for_deadlines() && expiry.at_ms.is_some()) {
                    return Err(Malformed("an unknown kind of deadline"));
                }
                DotState::Live(expiry)
            }
            _ => DotState::Live(Expiry::unstamped(Some(from.time(stamp)?))),
        };
        member.push(Dot::new(replica, stamp, state));
        if flags & MORE == 0 {
            return Ok(());
        }
    }
}
