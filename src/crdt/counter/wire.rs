//! Binary encoding of counters, for peers and for the disk.

use super::Counter;
use crate::LoneCount;
use crate::wire::{Decoder, Encoder, flag_if};
use crate::{
    CellsDelta, Count, CounterCell, DeadlineRegister, Deletion, FloatCell, Overlays, Plain,
    PlainCell, Register, ReplicaMap,
};
use headcount_base::codec::{Malformed, put_varint_128};
use headcount_base::decimal::Decimal;
use headcount_base::{Replica, Stamp, Tag};

// Flags in the first byte of a counter: which parts follow.
const CREATED: u8 = 1;
const BASE: u8 = 2;
/// The base is reset, so only its tag follows.
const NO_VALUE: u8 = 4;
/// The base was written when the counter was created, so its stamp is left out.
const BASE_AT_CREATION: u8 = 8;
const CELLS: u8 = 16;
const FLOATS: u8 = 32;
const OVERLAYS: u8 = 64;
/// The base is an update, and the tag of its origin follows it.
const ORIGIN: u8 = 128;
/// The flags of a string that was written once.
const WRITTEN: u8 = CREATED | BASE | BASE_AT_CREATION;
/// The flags of such a string after its removal.
const REMOVED: u8 = WRITTEN | NO_VALUE;

// The number of flags that are encoded together with the replica of a counter cell.
const CELL_BITS: u32 = 4;
/// Another counter cell follows.
const MORE: u8 = 1;
/// The counter cell was opened when the counter was created, so its stamp is left out.
const OPENED_AT_CREATION: u8 = 2;
/// The counter cell has subtractions.
const SUBTRACTED: u8 = 4;
/// Something in the counter cell is reset.
const RESET: u8 = 8;

/// The upper bound of decoded sums. It is more than a replica can reach at one request per
/// nanosecond, and low enough that adding such sums does not overflow.
const SUM_MAX: u128 = 1 << 120;
const SEQ_MAX: u64 = 1 << 63;
/// The maximum length of an encoded decimal. It allows for the largest number that Redis accepts,
/// added as often as possible.
const DECIMAL_BYTES_MAX: usize = 4_096;

impl Counter {
    pub(crate) fn encode(&self, out: &mut Encoder) {
        let base_tag = self.base.tag();
        let has_base = self.base != Register::default();
        let is_base_first = has_base && base_tag.stamp == self.created;
        out.byte(
            flag_if(self.created != Stamp::NEVER, CREATED)
                | flag_if(has_base, BASE)
                | flag_if(has_base && !self.base.is_live(), NO_VALUE)
                | flag_if(is_base_first, BASE_AT_CREATION)
                | flag_if(!self.cells.is_empty(), CELLS)
                | flag_if(!self.floats.is_empty(), FLOATS)
                | flag_if(self.overlays.is_some(), OVERLAYS)
                | flag_if(self.base.is_update(), ORIGIN),
        );
        if self.created != Stamp::NEVER {
            out.stamp(self.created);
        }
        if has_base {
            out.replica(base_tag.replica);
            if !is_base_first {
                out.stamp(base_tag.stamp);
            }
        }
        if let Some((_, value)) = self.base.get() {
            out.bytes(value);
        }
        if self.base.is_update() {
            out.tag(self.base.origin());
        }
        for (left, (replica, cell)) in (0..self.cells.len()).rev().zip(self.cells.iter()) {
            encode_cell(out, replica, cell, self.created, flag_if(left > 0, MORE));
        }
        for (left, (replica, cell)) in (0..self.floats.len()).rev().zip(self.floats.iter()) {
            encode_float(out, replica, cell, self.created, flag_if(left > 0, MORE));
        }
        self.overlays.iter().for_each(|overlays| overlays.encode(out));
    }

    pub(crate) fn decode(from: &mut Decoder<'_>) -> Result<Counter, Malformed> {
        let flags = from.byte()?;
        if flags & (BASE | ORIGIN) == ORIGIN {
            return Err(Malformed("an unknown kind of counter"));
        }
        let mut counter = Counter::default();
        if flags & CREATED != 0 {
            counter.created = from.stamp()?;
        }
        if flags & BASE != 0 {
            let replica = from.replica()?;
            let stamp = if flags & BASE_AT_CREATION != 0 { counter.created } else { from.stamp()? };
            let value = if flags & NO_VALUE != 0 { None } else { Some(from.bytes()?.into()) };
            counter.base = Register::written(Tag::new(stamp, replica), value);
        }
        if flags & ORIGIN != 0 {
            let origin = Some(from.tag()?).filter(|origin| *origin < counter.base.tag());
            counter.base.set_origin(origin.ok_or(Malformed("an update before its origin"))?);
        }
        if flags & CELLS != 0 {
            counter.cells = decode_cells(from, counter.created, decode_cell)?;
        }
        if flags & FLOATS != 0 {
            counter.floats = decode_cells(from, counter.created, decode_float)?;
        }
        if flags & OVERLAYS != 0 {
            counter.overlays = Some(Box::new(Overlays::decode(from)?));
        }
        Ok(counter)
    }
}

/// The encoding of a single counter, in which the store holds some counters in memory.
impl Counter {
    pub fn to_bytes(&self) -> Vec<u8> {
        let mut out = Encoder::new(self.created);
        self.encode(&mut out);
        out.finish()
    }

    /// Reads what [`Counter::to_bytes`] has written.
    pub fn from_bytes(bytes: &[u8]) -> Result<Counter, Malformed> {
        Counter::decode(&mut Decoder::new(bytes)?)
    }

    /// Reads the stamp of the base from the output of [`Counter::to_bytes`]. Returns `None` unless
    /// the base was written when the counter was created.
    pub fn base_stamp_in(bytes: &[u8]) -> Result<Option<Stamp>, Malformed> {
        let mut from = Decoder::new(bytes)?;
        let is_first = from.byte()? & (CREATED | BASE_AT_CREATION) == CREATED | BASE_AT_CREATION;
        if is_first { from.stamp().map(Some) } else { Ok(None) }
    }
}

impl Encoder {
    pub(crate) fn plain_counter(&mut self, plain: &Plain<'_>) {
        let has_base = plain.base.is_some();
        self.byte(
            flag_if(plain.created != Stamp::NEVER, CREATED)
                | flag_if(has_base, BASE | BASE_AT_CREATION)
                | flag_if(plain.counted.is_some(), CELLS),
        );
        if plain.created != Stamp::NEVER {
            self.stamp(plain.created);
        }
        if let Some(string) = plain.base {
            self.replica(plain.replica);
            self.bytes(string);
        }
        plain.counted.inspect(|cell| self.plain_cell(plain.replica, *cell, plain.created, 0));
    }

    /// Writes [`Counter::with_reset_base`], for a tag that has a stamp.
    pub(crate) fn reset_base(&mut self, tag: Tag) {
        self.byte(REMOVED);
        self.stamp(tag.stamp);
        self.replica(tag.replica);
    }

    pub(crate) fn deleted_counter(&mut self, &Deletion { created, added, .. }: &Deletion) {
        if added == 0 {
            return self.reset_base(created);
        }
        self.byte(CREATED | CELLS);
        self.stamp(created.stamp);
        self.cell_head(created.replica, RESET, created.stamp, created.stamp);
        self.varint(added);
        self.varint(0);
    }

    /// Writes the counter of a [`Count`].
    pub(crate) fn count(&mut self, count: &Count) {
        self.byte(flag_if(count.created != Stamp::NEVER, CREATED) | CELLS);
        if count.created != Stamp::NEVER {
            self.stamp(count.created);
        }
        for (left, (replica, cell)) in (0..count.cells.len()).rev().zip(&count.cells) {
            self.plain_cell(*replica, *cell, count.created, flag_if(left > 0, MORE));
        }
    }

    /// Writes the counter of a [`CellsDelta`].
    pub(crate) fn cells_delta(&mut self, delta: &CellsDelta) {
        self.byte(flag_if(delta.created != Stamp::NEVER, CREATED) | OVERLAYS);
        if delta.created != Stamp::NEVER {
            self.stamp(delta.created);
        }
        Overlays::encode_written(delta.kind, &delta.cells, self);
    }

    /// Begins a cell of any kind: its replica and flags, and the stamp at which it was opened.
    #[inline]
    fn cell_head(&mut self, replica: Replica, flags: u8, opened: Stamp, created: Stamp) {
        let at_creation = flag_if(opened == created, OPENED_AT_CREATION);
        self.replica_and(replica, flags | at_creation, CELL_BITS);
        if at_creation == 0 {
            self.stamp(opened);
        }
    }

    /// Writes the same as [`encode_cell`].
    fn plain_cell(&mut self, replica: Replica, cell: PlainCell, created: Stamp, more: u8) {
        let flags = more | flag_if(cell.subtracted > 0, SUBTRACTED);
        self.cell_head(replica, flags, cell.opened, created);
        self.varint(cell.added);
        if cell.subtracted > 0 {
            self.varint(cell.subtracted);
        }
    }
}

impl<'a> Decoder<'a> {
    /// Reads what [`Encoder::reset_base`] writes. Returns `None` for any other counter.
    #[inline]
    pub(crate) fn reset_base(&mut self) -> Result<Option<Tag>, Malformed> {
        if self.byte()? != REMOVED {
            return Ok(None);
        }
        Ok(Some(Tag::new(self.stamp()?, self.replica()?)).filter(|tag| tag.stamp != Stamp::NEVER))
    }

    /// Reads the counter of a [`Deletion`]. Returns `None` if the counter has another shape.
    pub(crate) fn deleted_counter(
        &mut self,
        id: Tag,
        deadline: DeadlineRegister,
    ) -> Result<Option<Deletion>, Malformed> {
        let start = self.checkpoint();
        if let Some(created) = self.reset_base()? {
            return Ok(Some(Deletion { id, deadline, created, added: 0 }));
        }
        self.roll_back(start);
        if self.byte()? != CREATED | CELLS {
            return Ok(None);
        }
        let (stamp, (replica, flags)) = (self.stamp()?, self.replica_and(CELL_BITS)?);
        if flags != OPENED_AT_CREATION | RESET || stamp == Stamp::NEVER {
            return Ok(None);
        }
        let (created, added, left) = (Tag::new(stamp, replica), self.varint()?, self.varint()?);
        Ok((added > 0 && left == 0).then_some(Deletion { id, deadline, created, added }))
    }

    /// Reads the counter of a [`Count`] into one that has no cells. Returns false if the counter
    /// has another shape.
    #[inline]
    pub(crate) fn read_count(&mut self, count: &mut Count) -> Result<bool, Malformed> {
        if self.byte()? != CREATED | CELLS {
            return Ok(false);
        }
        count.created = self.stamp()?;
        loop {
            let (replica, flags) = self.replica_and(CELL_BITS)?;
            let cell = self.plain_cell(flags, count.created)?;
            let is_next = count.cells.last().is_none_or(|(last, _)| *last < replica);
            if flags & RESET != 0 || !is_next || (cell.added, cell.subtracted) == (0, 0) {
                return Ok(false);
            }
            count.cells.push((replica, cell));
            if flags & MORE == 0 {
                return Ok(true);
            }
        }
    }

    /// Reads the counter of a [`CellsDelta`]. Returns `None` if the counter has another shape.
    pub(crate) fn cells_delta(
        &mut self,
        id: Tag,
        deadline: DeadlineRegister,
    ) -> Result<Option<CellsDelta>, Malformed> {
        if self.byte()? != CREATED | OVERLAYS {
            return Ok(None);
        }
        let (created, mut cells) = (self.stamp()?, Default::default());
        let kind = Overlays::read_written(&mut cells, self)?;
        Ok(kind.map(|kind| CellsDelta { id, deadline, created, kind, cells }))
    }

    /// Reads a counter that has only the increments of `writer`. Returns `None` for any other.
    #[inline(always)]
    pub(crate) fn lone_count(&mut self, writer: Replica) -> Result<Option<LoneCount>, Malformed> {
        if self.byte()? != CREATED | CELLS {
            return Ok(None);
        }
        let (created, (replica, flags)) = (self.stamp()?, self.replica_and(CELL_BITS)?);
        if flags & (MORE | RESET) != 0 || replica != writer {
            return Ok(None);
        }
        let cell = self.plain_cell(flags, created)?;
        Ok(((cell.added, cell.subtracted) != (0, 0)).then_some(LoneCount { created, cell }))
    }

    /// Reads a cell without reset parts, after its replica and its `flags`.
    #[inline(always)]
    fn plain_cell(&mut self, flags: u8, created: Stamp) -> Result<PlainCell, Malformed> {
        let opened = if flags & OPENED_AT_CREATION != 0 { created } else { self.stamp()? };
        let added = self.varint()?;
        let subtracted = if flags & SUBTRACTED != 0 { self.varint()? } else { 0 };
        Ok(PlainCell { opened, added, subtracted })
    }

    /// Reads the counter of a [`Plain`] key. Returns `None` if the counter has another shape.
    pub(crate) fn plain_counter(
        &mut self,
        id: Tag,
        deadline: DeadlineRegister,
    ) -> Result<Option<Plain<'a>>, Malformed> {
        let flags = self.byte()?;
        let has_base = flags & BASE != 0;
        if !matches!(flags & !CELLS, CREATED | WRITTEN) || flags == CREATED {
            return Ok(None);
        }
        let created = self.stamp()?;
        let writer = if has_base { Some(self.replica()?) } else { None };
        let base = if has_base { Some(self.bytes()?) } else { None };
        let (mut replica, mut counted) = (writer.unwrap_or(Replica::NOBODY), None);
        if flags & CELLS != 0 {
            let (counter, flags) = self.replica_and(CELL_BITS)?;
            let at_creation = flags & OPENED_AT_CREATION != 0;
            if flags & (MORE | RESET) != 0
                || writer.is_some_and(|writer| writer != counter)
                || !(has_base || at_creation)
            {
                return Ok(None);
            }
            (replica, counted) = (counter, Some(self.plain_cell(flags, created)?));
        }
        Ok(Some(Plain { id, deadline, replica, created, base, counted }))
    }
}

/// Writes a counter cell: its replica and flags, the stamp at which it was opened, and the sums of
/// additions and subtractions. If anything is reset, the live part of each sum follows.
fn encode_cell(out: &mut Encoder, replica: Replica, cell: &CounterCell, created: Stamp, more: u8) {
    let [added, subtracted, added_reset, subtracted_reset] = cell.sums();
    let has_subtracted = flag_if(subtracted > 0, SUBTRACTED);
    let reset = flag_if(added_reset > 0 || subtracted_reset > 0, RESET);
    out.cell_head(replica, more | has_subtracted | reset, cell.opened(), created);
    put_varint_128(out.out(), added);
    if has_subtracted != 0 {
        put_varint_128(out.out(), subtracted);
    }
    if reset != 0 {
        put_varint_128(out.out(), added - added_reset);
    }
    if reset != 0 && has_subtracted != 0 {
        put_varint_128(out.out(), subtracted - subtracted_reset);
    }
}

fn decode_cell(from: &mut Decoder<'_>, opened: Stamp, flags: u8) -> Result<CounterCell, Malformed> {
    let mut sum = |there: bool| match there {
        true => from.reader().varint_128(),
        false => Ok(0),
    };
    let (has_subtracted, reset) = (flags & SUBTRACTED != 0, flags & RESET != 0);
    let (added, subtracted) = (sum(true)?, sum(has_subtracted)?);
    let left = if reset { (sum(true)?, sum(has_subtracted)?) } else { (added, subtracted) };
    if added.max(subtracted) > SUM_MAX || left.0 > added || left.1 > subtracted {
        return Err(Malformed("a sum out of range"));
    }
    Ok(CounterCell::of(opened, [added, subtracted, added - left.0, subtracted - left.1]))
}

/// Writes a float cell: its replica and flags, the stamp at which it was opened, and the number and
/// sum of its additions. If anything is reset, the number of live additions and the reset sum
/// follow.
fn encode_float(out: &mut Encoder, replica: Replica, cell: &FloatCell, created: Stamp, more: u8) {
    let [(seq, sum), (seq_reset, sum_reset)] = cell.sums();
    let reset = flag_if(seq_reset > 0, RESET);
    out.cell_head(replica, more | reset, cell.opened(), created);
    out.varint(seq);
    out.bytes(&sum.to_bytes());
    if reset != 0 {
        out.varint(seq - seq_reset);
        out.bytes(&sum_reset.to_bytes());
    }
}

fn decode_float(from: &mut Decoder<'_>, opened: Stamp, flags: u8) -> Result<FloatCell, Malformed> {
    let seq = from.varint()?;
    let sum = decode_decimal(from)?;
    let (left, sum_reset) = match flags & RESET {
        0 => (seq, Decimal::default()),
        _ => (from.varint()?, decode_decimal(from)?),
    };
    // A reset sum of zero additions is refused, because encoding the cell again would lose it.
    let resets_nothing = flags & RESET != 0 && left == seq;
    if flags & SUBTRACTED != 0 || seq > SEQ_MAX || left > seq || resets_nothing {
        return Err(Malformed("a sum out of range"));
    }
    // Stored data may have a sum of zero additions, which cannot be reset. It counts as one.
    let additions = seq.max(u64::from(sum != Decimal::default()));
    Ok(FloatCell::of(opened, [(additions, sum), (seq - left, sum_reset)]))
}

fn decode_decimal(from: &mut Decoder<'_>) -> Result<Decimal, Malformed> {
    let bytes = from.bytes()?;
    match bytes.len() <= DECIMAL_BYTES_MAX {
        true => Ok(Decimal::from_bytes(bytes)),
        false => Err(Malformed("a sum out of range")),
    }
}

fn decode_cells<T>(
    from: &mut Decoder<'_>,
    counter_created: Stamp,
    decode: impl Fn(&mut Decoder<'_>, Stamp, u8) -> Result<T, Malformed>,
) -> Result<ReplicaMap<T>, Malformed> {
    let mut cells = ReplicaMap::default();
    loop {
        let (replica, flags) = from.replica_and(CELL_BITS)?;
        let opened = if flags & OPENED_AT_CREATION != 0 { counter_created } else { from.stamp()? };
        if flags & MORE != 0 {
            cells.reserve(2 + usize::from(cells.is_empty()));
        }
        cells.push(replica, decode(from, opened, flags)?)?;
        if flags & MORE == 0 {
            return Ok(cells);
        }
    }
}
