//! Binary encoding of keys, for peers and for the disk.

use super::{DecodedState, Delta, Key, KeyDelta};
use crate::wire::{Decoder, Encoder, flag_if};
use crate::{
    Collections, Count, CountDelta, Counter, DeadlineRegister, Generation, Kind, MembersDelta,
    Plain,
};
use headcount_base::Tag;
use headcount_base::codec::Malformed;
use smallvec::SmallVec;

// Flags in the first byte of a generation: which parts follow.
const ID: u8 = 1;
const DEADLINE: u8 = 2;
const AT: u8 = 4;
const COUNTER: u8 = 8;
const SET: u8 = 16;
/// Another generation follows.
const MORE: u8 = 32;
/// The byte that replaces the generations of a key that has none.
const NO_GENERATION: u8 = 64;
/// The byte that replaces the generations before a [`StringPatch`](crate::StringPatch).
const PATCH: u8 = NO_GENERATION | COUNTER;
/// As [`PATCH`], if the patch does not have exactly one part.
const COUNTED_PATCH: u8 = PATCH | MORE;
/// With the flags of the id and the deadline, the byte before a [`StringDiff`](crate::StringDiff).
const DIFF: u8 = NO_GENERATION | OTHERS;
/// As [`DIFF`], if the diff does not have exactly one part.
const COUNTED_DIFF: u8 = DIFF | MORE;
/// The byte that replaces the generations of a key that was removed.
const REMOVED: u8 = NO_GENERATION | SET;
/// The byte that replaces the generations before the name of a removed member.
const REMOVED_MEMBER: u8 = NO_GENERATION | ID;
/// A second byte with flags follows.
const OTHERS: u8 = 128;

impl Encoder {
    /// Writes a whole key or a delta.
    pub fn key(&mut self, key: &Key) {
        if key.generations.is_empty() {
            return self.byte(NO_GENERATION);
        }
        for (at, generation) in key.generations.iter().enumerate() {
            self.generation(generation, flag_if(at + 1 < key.generations.len(), MORE));
        }
    }

    /// Encodes a delta, which [`Decoder::delta`] reads. Removals may only go into logs:
    /// [`Decoder::state`] rejects them.
    pub fn delta(&mut self, delta: &Delta<'_>) {
        match delta {
            Delta::Plain(plain) => self.plain(plain),
            Delta::Count(count) => {
                self.byte(COUNTER | head_flags(count.id, &count.deadline));
                self.head(count.id, &count.deadline);
                self.count(count);
            }
            Delta::Deletion(deletion) => {
                self.byte(COUNTER | head_flags(deletion.id, &deletion.deadline));
                self.head(deletion.id, &deletion.deadline);
                self.deleted_counter(deletion);
            }
            Delta::Members(id, deadline, members) => {
                self.only_collection(*id, deadline, members.kind());
                members.encode_delta(self);
            }
            Delta::AllMembers(id, deadline, members) => {
                self.only_collection(*id, deadline, members.kind());
                members.encode_all(self);
            }
            Delta::OwnCounts(id, deadline, fields) => {
                self.only_collection(*id, deadline, Kind::Hash);
                fields.encode_own_counts(self);
            }
            Delta::FieldCount(id, count) => {
                self.only_collection(*id, &DeadlineRegister::default(), Kind::Hash);
                count.encode(self);
            }
            Delta::Cells(cells) => {
                self.byte(COUNTER | head_flags(cells.id, &cells.deadline));
                self.head(cells.id, &cells.deadline);
                self.cells_delta(cells);
            }
            Delta::Key(key) => self.key(key),
            Delta::Patch(patch) => {
                self.byte(if patch.parts.len() == 1 { PATCH } else { COUNTED_PATCH });
                self.string_patch(patch);
            }
            Delta::Diff(diff) => {
                let first = if diff.patch.parts.len() == 1 { DIFF } else { COUNTED_DIFF };
                self.byte(first | head_flags(diff.id, &diff.deadline));
                self.head(diff.id, &diff.deadline);
                self.string_diff(diff);
            }
            Delta::Removed => self.byte(REMOVED),
            Delta::RemovedMember(name) => {
                self.byte(REMOVED_MEMBER);
                self.bytes(name);
            }
        }
    }

    /// Begins a key that has only one generation and one collection in it.
    fn only_collection(&mut self, id: Tag, deadline: &DeadlineRegister, kind: Kind) {
        self.flags(head_flags(id, deadline), flag_of(kind));
        self.head(id, deadline);
    }

    fn plain(&mut self, plain: &Plain<'_>) {
        self.byte(COUNTER | head_flags(plain.id, &plain.deadline));
        self.head(plain.id, &plain.deadline);
        self.plain_counter(plain);
    }

    /// Writes the id and the deadline of a generation.
    fn head(&mut self, id: Tag, deadline: &DeadlineRegister) {
        if id != Tag::NEVER {
            self.tag(id);
        }
        if *deadline != DeadlineRegister::default() {
            self.tag(deadline.tag());
        }
        if let Some(at_ms) = deadline.at_ms() {
            self.time(at_ms, deadline.tag().stamp);
        }
    }

    /// Writes the flags of a generation: `first`, and those of its collections.
    fn flags(&mut self, first: u8, collections: u16) {
        let [others, set] = collections.to_be_bytes();
        self.byte(first | set | flag_if(others != 0, OTHERS));
        if others != 0 {
            self.byte(others);
        }
    }

    fn generation(&mut self, generation: &Generation, more: u8) {
        let collections = generation.collections.each().map(|(kind, _)| flag_of(kind));
        let first = more
            | head_flags(generation.id, &generation.deadline)
            | flag_if(generation.counter != Counter::default(), COUNTER);
        self.flags(first, collections.fold(0, |all, flag| all | flag));
        self.head(generation.id, &generation.deadline);
        if generation.counter != Counter::default() {
            generation.counter.encode(self);
        }
        // Collections follow in the order of their flags.
        generation.collections.each().for_each(|(_, members)| members.encode(self));
    }
}

/// Returns the flag of a collection type: [`SET`], or a flag in the second byte.
fn flag_of(kind: Kind) -> u16 {
    match kind {
        Kind::String => 0,
        Kind::Set => SET.into(),
        other => 1 << (8 + other as u16 - Kind::Hash as u16),
    }
}

fn head_flags(id: Tag, deadline: &DeadlineRegister) -> u8 {
    flag_if(id != Tag::NEVER, ID)
        | flag_if(*deadline != DeadlineRegister::default(), DEADLINE)
        | flag_if(deadline.at_ms().is_some(), AT)
}

impl<'a> Decoder<'a> {
    /// Reads what [`Encoder::delta`] has written into a log.
    pub fn delta(&mut self) -> Result<KeyDelta<'a>, Malformed> {
        let start = self.checkpoint();
        match self.byte()? {
            REMOVED => Ok(KeyDelta::Removed),
            REMOVED_MEMBER => Ok(KeyDelta::RemovedMember(self.bytes()?)),
            _ => {
                self.roll_back(start);
                self.state().map(KeyDelta::State)
            }
        }
    }

    /// Reads a key like [`Decoder::key`], a patch or a diff. The common shapes need no [`Key`].
    pub fn state(&mut self) -> Result<DecodedState<'a>, Malformed> {
        let mut state = DecodedState::default();
        self.read_state(&mut state)?;
        Ok(state)
    }

    /// As [`Decoder::state`], but fills a state where it is stored, since moving one takes long.
    #[inline]
    pub fn read_state(&mut self, state: &mut DecodedState<'a>) -> Result<(), Malformed> {
        let start = self.checkpoint();
        // If the bytes are malformed, `Decoder::key` fails too, and says why.
        if self.common_state(state) != Ok(true) {
            self.roll_back(start);
            *state = DecodedState::Key(Box::new(self.key()?));
        }
        Ok(())
    }

    /// Reads a patch, a diff, or a key that has only one generation and a single type in it.
    /// Returns false for any other key.
    fn common_state(&mut self, state: &mut DecodedState<'a>) -> Result<bool, Malformed> {
        let flags = self.byte()?;
        let kind = match flags & !(ID | DEADLINE | AT) {
            COUNTER => Some(Kind::String),
            SET => Some(Kind::Set),
            OTHERS => {
                let others = u16::from(self.byte()?) << 8;
                Kind::ALL.iter().copied().find(|kind| others != 0 && flag_of(*kind) == others)
            }
            PATCH | COUNTED_PATCH if flags & (ID | DEADLINE | AT) == 0 => {
                *state = DecodedState::Patch(self.string_patch(flags == COUNTED_PATCH)?);
                return Ok(true);
            }
            DIFF | COUNTED_DIFF => return self.read_diff(flags, state).map(|()| true),
            _ => None,
        };
        let Some(kind) = kind else { return Ok(false) };
        let (id, deadline) = self.head(flags)?;
        let start = self.checkpoint();
        if kind == Kind::Hash {
            if let Some(delta) = CountDelta::read(self)? {
                *state = DecodedState::FieldCount(id, deadline, delta);
                return Ok(true);
            }
            self.roll_back(start.clone());
        }
        if let Some(empty) = MembersDelta::empty(kind) {
            *state = DecodedState::Members(id, deadline, empty);
            let DecodedState::Members(.., delta) = state else { return Ok(false) };
            return delta.read(self).map(|()| true);
        }
        *state = DecodedState::Count(Count { id, deadline, ..Count::default() });
        if let DecodedState::Count(count) = state
            && self.read_count(count)?
        {
            return Ok(true);
        }
        self.roll_back(start.clone());
        if let Some(plain) = self.plain_counter(id, deadline)? {
            *state = DecodedState::Plain(plain);
            return Ok(true);
        }
        self.roll_back(start.clone());
        if let Some(deletion) = self.deleted_counter(id, deadline)? {
            *state = DecodedState::Deletion(deletion);
            return Ok(true);
        }
        self.roll_back(start);
        let cells = self.cells_delta(id, deadline)?;
        Ok(cells.map(|cells| *state = DecodedState::Cells(cells)).is_some())
    }

    #[cold]
    fn read_diff(&mut self, flags: u8, state: &mut DecodedState<'a>) -> Result<(), Malformed> {
        let head = self.head(flags)?;
        *state = DecodedState::Diff(Box::new(self.string_diff(head, flags & MORE != 0)?));
        Ok(())
    }

    /// Reads a whole key or a delta, to be merged into the local state.
    pub fn key(&mut self) -> Result<Key, Malformed> {
        let mut generations: SmallVec<Generation, 1> = SmallVec::new();
        loop {
            let flags = self.byte()?;
            if flags == NO_GENERATION && generations.is_empty() {
                break;
            }
            if flags & !(ID | DEADLINE | AT | COUNTER | SET | MORE | OTHERS) != 0 {
                return Err(Malformed("an unknown kind of generation"));
            }
            let others = if flags & OTHERS != 0 { self.byte()? } else { 0 };
            if (flags & OTHERS != 0) != (others != 0) {
                return Err(Malformed("an unknown kind of generation"));
            }
            let known = Kind::ALL.iter().fold(0, |all, kind| all | flag_of(*kind));
            if u16::from(others) << 8 & !known != 0 {
                return Err(Malformed("a data type of a later release"));
            }
            let generation = self.generation(flags, others)?;
            if generations.last().is_some_and(|last| last.id >= generation.id) {
                return Err(Malformed("generations out of order"));
            }
            generations.push(generation);
            if flags & MORE == 0 {
                break;
            }
        }
        Ok(Key { generations })
    }

    fn generation(&mut self, flags: u8, others: u8) -> Result<Generation, Malformed> {
        let (id, deadline) = self.head(flags)?;
        let counter = match flags & COUNTER {
            0 => Counter::default(),
            _ => Counter::decode(self)?,
        };
        let flags = u16::from_be_bytes([others, flags]);
        let collections = Collections::decode(self, |kind| flags & flag_of(kind) != 0)?;
        Ok(Generation { id, deadline, counter, collections })
    }

    #[inline]
    fn head(&mut self, flags: u8) -> Result<(Tag, DeadlineRegister), Malformed> {
        let id = if flags & ID != 0 { self.tag()? } else { Tag::NEVER };
        let tag = if flags & DEADLINE != 0 { self.tag()? } else { Tag::NEVER };
        let at_ms = if flags & AT != 0 { Some(self.time(tag.stamp)?) } else { None };
        Ok((id, DeadlineRegister::written(tag, at_ms)))
    }
}
