//! The body of a member's record: its dots and its value.
//!
//! | bytes | contents |
//! |---|---|
//! | 1 | index of the first dot's replica, flags, and the kind of the value |
//! | 0–3 | the index, if it is too large for the byte before |
//! | 1–13 | the dot's stamp, relative to that of the collection |
//! | 0–21 | the dot's [`Expiry`], relative to its stamp |
//! | | further live dots in the same way |
//! | 0 or more | with [`HAS_RESETS`]: a length, then the index and stamp of each dead dot |
//! | | the value ([`super::value`]) |
//!
//! A body that would begin with two zeros is *bare*: it has only its value. That means that the
//! first replica wrote the member when it created the collection.

pub(crate) use super::header::PackedHeader;
use super::value::{PackedValue, Packer, Unpacker};
use crate::collection::dots::{Dot, DotState};
use crate::collection::expiry::{self, Expiry};
use crate::collection::member::Member;
use crate::collection::{Structured, Value};
use headcount_base::codec::{Reader, put_varint};
use headcount_base::{Stamp, Tag};
use std::ops::Range;

pub(super) const REPLICA_MASK: u8 = 0b111;
/// The value of the replica bits that says that the index follows as a varint.
pub(super) const FAR_REPLICA: u8 = REPLICA_MASK;
pub(super) const HAS_DEADLINE: u8 = 1 << 3;
pub(super) const HAS_MORE_DOTS: u8 = 1 << 4;
/// The flag in the first dot that says that the member has dead dots or a partly reset value. Only
/// maps have such records, and these are never rewritten in part.
pub(super) const HAS_RESETS: u8 = 1 << 5;
/// The two highest bits of the first dot hold the kind of the value.
const KIND_SHIFT: u32 = 6;

/// The bytes of a record after its name: the first slice, or the second one if they are bare. The
/// third slice is the name.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RecordBody<'a>(pub(super) &'a [u8], pub(super) &'a [u8], pub(super) &'a [u8]);

/// A live dot as a record stores it.
#[derive(Clone, Copy, Debug)]
pub(in crate::collection) struct PackedDot {
    /// The index of the dot's replica in the header.
    pub(in crate::collection) by: u16,
    pub(in crate::collection) stamp: Stamp,
    pub(in crate::collection) expiry: Expiry,
}

/// An iterator over the live dots of a record.
pub(in crate::collection) struct PackedDots<'a> {
    reader: Reader<'a>,
    base: Stamp,
    has_more: bool,
}

impl Iterator for PackedDots<'_> {
    type Item = PackedDot;

    #[inline(always)]
    fn next(&mut self) -> Option<PackedDot> {
        let reader = self.has_more.then_some(&mut self.reader)?;
        let head = reader.byte().unwrap_or_default();
        let by = match head & REPLICA_MASK {
            FAR_REPLICA => reader.varint().unwrap_or_default() as u16,
            near => near.into(),
        };
        let stamp = read_stamp(reader, self.base);
        let expiry = match head & HAS_DEADLINE {
            0 => Expiry::NONE,
            _ => Expiry::read(reader, stamp).unwrap_or_default(),
        };
        self.has_more = head & HAS_MORE_DOTS != 0;
        Some(PackedDot { by, stamp, expiry })
    }
}

impl PackedDot {
    #[inline(always)]
    fn tag(self, header: &PackedHeader) -> Tag {
        Tag::new(self.stamp, header.replica(self.by))
    }

    /// Appends the dot, with `flags` in its first byte.
    #[inline(always)]
    fn append(self, out: &mut Vec<u8>, flags: u8, base: Stamp) {
        let has_deadline = if self.expiry != Expiry::NONE { HAS_DEADLINE } else { 0 };
        out.push(self.by.min(FAR_REPLICA.into()) as u8 | has_deadline | flags);
        if self.by >= FAR_REPLICA.into() {
            put_varint(out, self.by.into());
        }
        put_stamp(out, self.stamp, base);
        if has_deadline != 0 {
            self.expiry.append(out, self.stamp);
        }
    }

    /// Begins the body of a member that has only this dot. A value of kind 0 has to follow.
    pub(in crate::collection) fn append_only(self, out: &mut Vec<u8>, base: Stamp) {
        self.append(out, 0, base);
    }
}

impl<'a> RecordBody<'a> {
    /// The part of a body that begins with one of its dots.
    #[inline(always)]
    fn of_dots(bytes: &'a [u8]) -> RecordBody<'a> {
        RecordBody(bytes, &[], &[])
    }

    /// The live dots, whose stamps are relative to `base`.
    #[inline]
    pub(in crate::collection) fn dots(self, base: Stamp) -> PackedDots<'a> {
        PackedDots { reader: Reader::new(self.0), base, has_more: true }
    }

    /// The tag of the latest live dot.
    pub(in crate::collection) fn latest(self, header: &PackedHeader) -> Tag {
        let mut latest = Tag::default();
        for dot in self.dots(header.base) {
            latest = latest.max(dot.tag(header));
        }
        latest
    }

    pub(in crate::collection) fn deadline_ms<V: Value>(self, header: &PackedHeader) -> Option<u64> {
        self.expiry::<V>(header).at_ms
    }

    /// Computes [`Member::expiry`], without unpacking the member if its latest dot decides.
    pub(in crate::collection) fn expiry<V: Value>(self, header: &PackedHeader) -> Expiry {
        let dots = self.dots(header.base);
        if !V::LEAVES_TOMBSTONES {
            return Expiry::unstamped(dots.filter_map(|dot| dot.expiry.at_ms).max());
        }
        let mut set_at = Stamp::NEVER;
        let dots = dots.inspect(|dot| set_at = set_at.max(dot.expiry.set_at));
        let latest = dots.max_by_key(|dot| dot.tag(header)).map_or(Expiry::NONE, |dot| dot.expiry);
        match latest.set_at == set_at && !latest.is_offer() {
            true => latest,
            false => self.member::<V>(header).expiry(),
        }
    }

    /// Whether no dot has a deadline, or the stamp at which one was cleared.
    #[inline]
    pub(in crate::collection) fn has_no_expiry(self) -> bool {
        self.first() & (HAS_DEADLINE | HAS_MORE_DOTS) == 0
            || self.find_head(|head, _| head & HAS_DEADLINE != 0).is_err()
    }

    /// The live dot, if the body has only one.
    #[inline]
    pub(in crate::collection) fn only_dot(self, base: Stamp) -> Option<PackedDot> {
        (self.first() & HAS_MORE_DOTS == 0).then(|| self.dots(base).next())?
    }

    #[inline(always)]
    pub(in crate::collection) fn value(self) -> PackedValue<'a> {
        self.value_in(&self.0[self.dots_len()..])
    }

    /// Whether the member has dead dots or a partly reset value.
    #[inline(always)]
    pub(in crate::collection) fn has_resets(self) -> bool {
        self.first() & HAS_RESETS != 0
    }

    /// Divides the bytes after the live dots into those of the dead dots and those of the value.
    #[inline(always)]
    fn split_dead(self, rest: &'a [u8]) -> (&'a [u8], &'a [u8]) {
        match rest {
            [len, rest @ ..] if self.has_resets() => rest.split_at((*len).into()),
            _ => (&[], rest),
        }
    }

    /// Visits the tags of all dots, the live ones first.
    pub(in crate::collection) fn for_each_tag(
        self,
        header: &PackedHeader,
        mut visit: impl FnMut(Tag),
    ) {
        let mut dots = self.dots(header.base);
        dots.by_ref().for_each(|dot| visit(dot.tag(header)));
        read_dead(self.split_dead(dots.reader.rest()).0, header).for_each(visit);
    }

    /// The value, of which `rest` are the bytes after the live dots.
    #[inline]
    pub(super) fn value_in(self, rest: &'a [u8]) -> PackedValue<'a> {
        PackedValue {
            kind: self.first() >> KIND_SHIFT,
            bytes: if self.0.is_empty() { self.1 } else { self.split_dead(rest).1 },
            name: self.2,
        }
    }

    /// Appends the dots, with `new` in place of that of its replica. Returns the dot that it has
    /// replaced, or `None` if there is none. A value has to follow.
    pub(in crate::collection) fn append_dots_with(
        self,
        out: &mut Vec<u8>,
        new: PackedDot,
        base: Stamp,
    ) -> Option<PackedDot> {
        let at = self.find_dot(1 << new.by).ok().filter(|_| !self.has_resets())?;
        let first = out.len();
        let mut dots = RecordBody::of_dots(&self.0[at..]).dots(base);
        let replaced = dots.next();
        out.extend_from_slice(&self.0[..at]);
        new.append(out, if dots.has_more { HAS_MORE_DOTS } else { 0 }, base);
        if dots.has_more {
            let later = dots.reader.rest();
            out.extend_from_slice(&later[..RecordBody::of_dots(later).dots_len()]);
        }
        // The other bits of the first dot describe the old value.
        out[first] &= REPLICA_MASK | HAS_DEADLINE | HAS_MORE_DOTS;
        replaced
    }

    /// Whether one of `replicas` has written the member after `since`. `replicas` is a mask with a
    /// bit for each index.
    #[inline]
    pub(in crate::collection) fn is_written_after(
        mut self,
        since: Stamp,
        mut replicas: u64,
        base: Stamp,
    ) -> bool {
        while replicas != 0
            && let Ok(at) = self.find_dot(replicas)
            && let Some(dot) = RecordBody::of_dots(&self.0[at..]).dots(base).next()
        {
            if dot.stamp > since {
                return true;
            }
            (self.0, replicas) = (&self.0[at..], replicas & !(1 << dot.by));
        }
        false
    }

    pub(in crate::collection) fn unpacker(self, header: &'a PackedHeader) -> Unpacker<'a> {
        Unpacker { value: self.value(), latest: self.latest(header), header }
    }

    #[inline]
    pub(in crate::collection) fn member<V: Value>(self, header: &PackedHeader) -> Member<V> {
        let (mut member, mut dots) = (Member::<V>::default(), self.dots(header.base));
        for dot in dots.by_ref() {
            member.push(Dot::new(header.replica(dot.by), dot.stamp, DotState::Live(dot.expiry)));
        }
        // The members of a set have nothing to read.
        if size_of::<V>() > 0 {
            let (value, latest) = (self.value_in(dots.reader.rest()), tag_of(member.dots()));
            member.value = V::unpack(&Unpacker { value, latest, header });
        }
        if V::IS_MAP && self.has_resets() {
            for Tag { stamp, replica } in read_dead(self.split_dead(dots.reader.rest()).0, header) {
                member.put(Dot::new(replica, stamp, DotState::Dead));
            }
        }
        member
    }

    #[inline(always)]
    fn first(self) -> u8 {
        self.0.first().copied().unwrap_or_default()
    }

    /// The number of bytes that the dots take.
    #[inline(always)]
    fn dots_len(self) -> usize {
        let (Ok(end) | Err(end)) = self.find_dot(0);
        end
    }

    /// Returns the offset of the first dot of one of `replicas`, which is a mask with a bit for
    /// each index. If there is none, the error is the offset after all dots. No dot is decoded.
    #[inline(always)]
    fn find_dot(self, replicas: u64) -> Result<usize, usize> {
        self.find_head(|_, by| by < u64::BITS as u8 && replicas >> by & 1 != 0)
    }

    /// As [`RecordBody::find_dot`], for a condition on a dot's first byte and its replica's index.
    #[inline(always)]
    fn find_head(self, is_wanted: impl Fn(u8, u8) -> bool) -> Result<usize, usize> {
        let skip = |at: usize, varints: u8| self.skip(at, varints);
        let mut at = 0;
        while let Some(head) = self.0.get(at) {
            let is_far = head & REPLICA_MASK == FAR_REPLICA;
            let by = if is_far { self.0[at + 1] } else { head & REPLICA_MASK };
            if is_wanted(*head, by) {
                return Ok(at);
            }
            at = skip(at + 1, is_far.into());
            // A stamp that equals the base is one varint, and any other stamp is two.
            at = skip(at, if self.0[at] == 0 { 1 } else { 2 });
            if head & HAS_DEADLINE != 0 {
                at = skip(at, if self.0[at] & expiry::LONG == 0 { 1 } else { 3 });
            }
            if head & HAS_MORE_DOTS == 0 {
                return Err(at);
            }
        }
        // A bare body has a dot of the first replica.
        if is_wanted(0, 0) { Ok(at) } else { Err(at) }
    }

    /// The offset after some varints that begin at `at`.
    #[inline(always)]
    fn skip(self, mut at: usize, varints: u8) -> usize {
        for _ in 0..varints {
            while self.0[at] >= 0x80 {
                at += 1;
            }
            at += 1;
        }
        at
    }

    /// Appends what replaces the dot of `new`'s replica, and returns the byte range of that dot.
    /// Returns `None` if there is none, or if another dot may have a say in the deadline once `new`
    /// is the latest. `check` gets the replica of each dot, the bytes of its stamp, and whether it
    /// is the last.
    #[inline(always)]
    pub(in crate::collection) fn renew(
        self,
        out: &mut Vec<u8>,
        (new, base): (PackedDot, Stamp),
        mut check: impl FnMut(u16, &[u8], bool) -> Option<()>,
    ) -> Option<Range<usize>> {
        let refused =
            expiry::LONG | if new.expiry.is_stamped() { 0 } else { expiry::SET_BY_DOT as u8 };
        let (mut at, mut found) = (0, None);
        loop {
            let (start, head) = (at, *self.0.get(at).filter(|_| !self.has_resets())?);
            let is_far = head & REPLICA_MASK == FAR_REPLICA;
            let by = u16::from(if is_far { self.0[at + 1] } else { head & REPLICA_MASK });
            at += 1 + usize::from(is_far);
            check(by, &self.0[at..], head & HAS_MORE_DOTS == 0)?;
            at = self.skip(at, if self.0[at] == 0 { 1 } else { 2 });
            if head & HAS_DEADLINE != 0 {
                (self.0[at] & refused == 0).then_some(())?;
                at = self.skip(at, 1);
            }
            if by == new.by {
                new.append(out, head & !(REPLICA_MASK | HAS_DEADLINE), base);
                found = Some(start..at);
            }
            if head & HAS_MORE_DOTS == 0 {
                return found;
            }
        }
    }
}

/// Appends the body of a member. Returns `None` if the member has no live dot, a dead dot that no
/// record can hold, a replica that the header lacks, or a value without a packed form. The caller
/// must then discard the appended bytes.
pub(in crate::collection) fn append<V: Value>(
    out: &mut Vec<u8>,
    name: &[u8],
    member: &Member<V>,
    header: &PackedHeader,
) -> Option<()> {
    let (first, last) = (out.len(), member.dots().iter().rposition(Dot::is_live)?);
    for (at, dot) in member.dots().iter().enumerate() {
        if let DotState::Live(expiry) = dot.state() {
            let dot = PackedDot { by: header.index_of(dot.replica)?, stamp: dot.stamp, expiry };
            dot.append(out, if at < last { HAS_MORE_DOTS } else { 0 }, header.base);
        }
    }
    if member.packs_resets() {
        out[first] |= HAS_RESETS;
        append_dead::<V>(out, member.dots(), header)?;
    }
    append_value(out, first, |out| {
        member.value.pack(&mut Packer { out, name, latest: tag_of(member.dots()), header })
    })
}

fn append_dead<V: Value>(out: &mut Vec<u8>, dots: &[Dot], header: &PackedHeader) -> Option<()> {
    let at = V::IS_MAP.then_some(out.len())?;
    out.push(0);
    for dot in dots.iter().filter(|dot| !dot.is_live()) {
        put_varint(out, header.index_of(dot.replica).filter(|_| dot.is_plain_removal())?.into());
        put_stamp(out, dot.stamp, header.base);
    }
    out[at] = u8::try_from(out.len() - at - 1).ok()?;
    Some(())
}

#[inline]
fn read_dead(bytes: &[u8], header: &PackedHeader) -> impl Iterator<Item = Tag> {
    let mut reader = Reader::new(bytes);
    std::iter::from_fn(move || {
        let by = (!reader.is_empty()).then(|| reader.varint().unwrap_or_default())?;
        Some(Tag::new(read_stamp(&mut reader, header.base), header.replica(by as u16)))
    })
}

/// Completes a body whose dots begin at `first`. `value` appends the value and returns its kind.
pub(in crate::collection) fn append_value(
    out: &mut Vec<u8>,
    first: usize,
    value: impl FnOnce(&mut Vec<u8>) -> Option<u8>,
) -> Option<()> {
    let kind = value(out)?;
    out[first] |= kind << KIND_SHIFT;
    Some(())
}

/// The tag of the latest live dot.
#[inline]
pub(in crate::collection) fn tag_of(dots: &[Dot]) -> Tag {
    dots.iter().filter(|dot| dot.is_live()).map(Dot::tag).max().unwrap_or_default()
}

/// Writes a stamp relative to `base`: 0 if they are equal, and otherwise the signed difference in
/// milliseconds and the stamp's logical count.
#[inline]
pub(in crate::collection) fn put_stamp(out: &mut Vec<u8>, stamp: Stamp, base: Stamp) {
    if stamp == base {
        return out.push(0);
    }
    stamp_varints(stamp, base).into_iter().for_each(|number| put_varint(out, number));
}

/// The two numbers by which [`put_stamp`] writes a stamp that differs from `base`.
#[inline]
pub(in crate::collection) fn stamp_varints(stamp: Stamp, base: Stamp) -> [u64; 2] {
    let since_ms = stamp.ms() as i64 - base.ms() as i64;
    [((since_ms << 1) ^ (since_ms >> 63)) as u64 + 1, stamp.count()]
}

#[inline(always)]
pub(in crate::collection) fn read_stamp(reader: &mut Reader<'_>, base: Stamp) -> Stamp {
    let Some(zigzag) = reader.varint().unwrap_or_default().checked_sub(1) else { return base };
    let since_ms = (zigzag >> 1) as i64 ^ -((zigzag & 1) as i64);
    let count = reader.varint().unwrap_or_default();
    Stamp::new(base.ms().wrapping_add_signed(since_ms), count).unwrap_or_default()
}
