//! A counter to which several replicas have contributed, and which is too large for `small_count`.

use super::access_error::AccessError;
use super::atomic_counter::{AtomicCounter, SharedCounter};
use super::form::{Form, FormContext};
use super::rising_counter::RisingCounter;
use headcount_base::codec::{
    Malformed, Reader, put_signed, put_varint, put_varint_128, varint_len, write_varint,
};
use headcount_base::{Replica, ReplicaIndex, Scratch, Stamp};
use headcount_crdt::StringValue;
use headcount_crdt::{Counter, CounterCell, LocalContribution, PlainCell, PlainCells};

/// A counter that was never set or reset. It holds the cells of the other replicas as of the last
/// merge, in `INLINE` bytes if they fit, and the value in an atomic counter `C`. The sums of this
/// replica's cell follow from these.
#[derive(Debug)]
pub(crate) struct MergedCount<C, const INLINE: usize> {
    atomic_counter: C,
    contributions: Contributions<INLINE>,
}

/// A counter of 32 bytes, which this replica has never decremented. The cells of three replicas
/// take about 20.
pub(crate) type MergedRising = MergedCount<RisingCounter, 22>;
/// A counter of 48 bytes, and more if its cells do not fit into these.
pub(crate) type MergedAny = MergedCount<AtomicCounter, 30>;

/// The atomic counter of a [`MergedCount`].
pub(crate) trait MergedAtomic: Sized {
    /// Whether the cells may have an allocation of their own.
    const HOLDS_LONG: bool;

    /// Creates the counter; `None` if it cannot hold this replica's sum of decrements.
    fn of(value: i64, subtracted: u64) -> Option<Self>;

    fn shared(&self) -> SharedCounter<'_>;
}

impl MergedAtomic for RisingCounter {
    const HOLDS_LONG: bool = false;

    fn of(value: i64, subtracted: u64) -> Option<Self> {
        (subtracted == 0).then(|| RisingCounter::new(value))
    }

    fn shared(&self) -> SharedCounter<'_> {
        SharedCounter::Rising(self)
    }
}

impl MergedAtomic for AtomicCounter {
    const HOLDS_LONG: bool = true;

    fn of(value: i64, subtracted: u64) -> Option<Self> {
        Some(AtomicCounter::new(value, subtracted))
    }

    fn shared(&self) -> SharedCounter<'_> {
        SharedCounter::Any(self)
    }
}

/// The counter cells in packed form: the stamp of this replica's cell, or the byte 0 if it has
/// none, and then the cells of the other replicas.
#[derive(Debug)]
enum Contributions<const INLINE: usize> {
    Short { len: u8, bytes: [u8; INLINE] },
    Long(Box<[u8]>),
}

impl<C: MergedAtomic, const INLINE: usize> MergedCount<C, INLINE> {
    /// Packs the cells of a counter. Returns `None` if they need a more general form.
    pub(crate) fn of(created: Stamp, cells: &[(Replica, PlainCell)], me: Replica) -> Option<Self> {
        let own = cells.iter().find(|(replica, _)| *replica == me).map(|(_, cell)| cell);
        let value: i128 = cells.iter().map(|(_, cell)| cell.value()).sum();
        // A value at either bound may hide a sum beyond 64 bits.
        let is_shown = |value: &i64| !matches!(*value, i64::MIN | i64::MAX) && !cells.is_empty();
        let value = i64::try_from(value).ok().filter(is_shown)?;
        let atomic_counter = C::of(value, own.map_or(0, |own| own.subtracted))?;
        let mut bytes = Scratch::new();
        match own {
            Some(own) => put_stamp(&mut bytes, created, own.opened),
            None => bytes.push(0),
        }
        for (replica, cell) in cells.iter().filter(|(replica, _)| *replica != me) {
            put(&mut bytes, ReplicaIndex::of(*replica)?, created, *cell);
        }
        (C::HOLDS_LONG || bytes.len() <= INLINE)
            .then(|| MergedCount { atomic_counter, contributions: Contributions::new(&bytes) })
    }

    /// Merges cells that the counter has, of which one of another replica may have further
    /// additions. Returns whether the counter has changed. Returns `None`, and changes nothing, for
    /// any other cells, or if they would take more bytes.
    #[inline]
    pub(crate) fn raise(
        &mut self,
        created: Stamp,
        theirs: &[(Replica, PlainCell)],
        me: Replica,
    ) -> Option<bool> {
        let (bytes, counter) = (self.contributions.bytes_mut(), self.atomic_counter.shared());
        let mut reader = Reader::new(bytes);
        let opened = take_stamp(&mut reader, created).ok();
        let (mut sum, mut known, mut raised) = (0, 0, None);
        while let Ok((by, mine)) = take(&mut reader, created) {
            sum += mine.value();
            let Some((_, cell)) = theirs.iter().find(|it| it.0 == by) else { continue };
            (cell.opened == mine.opened && cell.subtracted <= mine.subtracted).then_some(())?;
            if cell.added > mine.added {
                let end = bytes.len() - reader.rest().len();
                raised.replace((end, mine, cell.added)).is_none().then_some(())?;
            }
            known += 1;
            if known == theirs.len() {
                break;
            }
        }
        let is_own = |(by, cell): &(Replica, PlainCell)| {
            let subtracted = counter.subtracted();
            let added = i128::from(counter.value()) - sum + i128::from(subtracted);
            let is_known = i128::from(cell.added) <= added && cell.subtracted <= subtracted;
            *by == me && Some(cell.opened) == opened && is_known
        };
        (known == theirs.len() || known + 1 == theirs.len() && theirs.iter().any(is_own))
            .then_some(())?;
        let Some((end, mine, added)) = raised else { return Some(false) };
        let len = varint_len(added << 1);
        (mine.subtracted == 0 && added < 1 << 63 && len == varint_len(mine.added << 1))
            .then_some(())?;
        let value = counter.value().checked_add_unsigned(added - mine.added);
        self.atomic_counter = C::of(value.filter(|it| *it != i64::MAX)?, counter.subtracted())?;
        write_varint(&mut bytes[end - len..end], added << 1);
        Some(true)
    }

    /// The cells of the other replicas, and this replica's with its latest increments.
    fn cells(&self, created: Stamp) -> (PlainCells, Option<CounterCell>) {
        let mut others = PlainCells::new();
        let own = self.own_cell(created, |replica, cell| others.push((replica, cell)));
        (others, own)
    }

    /// This replica's cell with its latest increments. `visit` gets those of the others.
    #[inline(always)]
    fn own_cell(
        &self,
        created: Stamp,
        mut visit: impl FnMut(Replica, PlainCell),
    ) -> Option<CounterCell> {
        let mut reader = Reader::new(self.contributions.bytes());
        let (opened, mut sum) = (take_stamp(&mut reader, created).ok(), 0);
        while let Ok((replica, cell)) = take(&mut reader, created) {
            visit(replica, cell);
            sum += cell.value();
        }
        opened.map(|opened| {
            let counter = self.atomic_counter.shared();
            // The decrements are read before the value: `AtomicCounter` explains why.
            let subtracted = counter.subtracted();
            let mut own = PlainCell { opened, added: 0, subtracted }.to_cell();
            own.add((i128::from(counter.value()) - sum + i128::from(subtracted)).max(0));
            own
        })
    }
}

impl<C: MergedAtomic, const INLINE: usize> Form for MergedCount<C, INLINE> {
    fn string(&self, _now_ms: u64) -> Result<Option<StringValue<'_>>, AccessError> {
        Ok(Some(StringValue::of_integer(self.atomic_counter.shared().value())))
    }

    fn atomic_counter(&self) -> Option<SharedCounter<'_>> {
        let has_own = self.contributions.bytes().first() != Some(&0);
        has_own.then(|| self.atomic_counter.shared())
    }

    fn to_counter(&self, context: &FormContext) -> Counter {
        let (others, own) = self.cells(context.created);
        let others = others.into_iter().map(|(replica, cell)| (replica, cell.to_cell()));
        Counter::merged(context.created, others.chain(own.map(|own| (context.me, own))))
    }

    fn plain_cells(&self, context: &FormContext) -> Option<PlainCells> {
        let (mut cells, own) = self.cells(context.created);
        if let Some(own) = own {
            let at = cells.iter().take_while(|(replica, _)| *replica < context.me).count();
            cells.insert(at, (context.me, own.plain()?));
        }
        Some(cells)
    }

    fn own(&self, context: &FormContext) -> LocalContribution {
        if let Some(own) = self.own_cell(context.created, |_, _| {}) {
            return own.contribution();
        }
        let (others, _) = self.cells(context.created);
        // A counter that was loaded before the epoch was decided has no cell of its own.
        let loaded = others.iter().find(|(by, _)| *by == context.me);
        loaded.map(|(_, cell)| cell.to_cell().contribution()).unwrap_or_default()
    }

    fn heap_bytes(&self) -> usize {
        let long = match &self.contributions {
            Contributions::Short { .. } => 0,
            Contributions::Long(bytes) => bytes.len(),
        };
        size_of::<Self>() + long
    }
}

impl<const INLINE: usize> Contributions<INLINE> {
    fn new(packed: &[u8]) -> Self {
        let mut bytes = [0; INLINE];
        match bytes.get_mut(..packed.len()) {
            Some(short) => {
                short.copy_from_slice(packed);
                Contributions::Short { len: packed.len() as u8, bytes }
            }
            None => Contributions::Long(packed.into()),
        }
    }

    fn bytes_mut(&mut self) -> &mut [u8] {
        match self {
            Contributions::Short { len, bytes } => &mut bytes[..usize::from(*len)],
            Contributions::Long(bytes) => bytes,
        }
    }

    fn bytes(&self) -> &[u8] {
        match self {
            Contributions::Short { len, bytes } => &bytes[..usize::from(*len)],
            Contributions::Long(bytes) => bytes,
        }
    }
}

/// Appends a stamp as its count plus 1, so that the first byte is never 0, and its time since
/// `created`.
fn put_stamp(bytes: &mut Vec<u8>, created: Stamp, stamp: Stamp) {
    put_varint(bytes, stamp.count() + 1);
    put_signed(bytes, stamp.ms() as i64 - created.ms() as i64);
}

/// Reads a stamp that [`put_stamp`] has appended. Fails after reading a single byte 0.
#[inline(always)]
fn take_stamp(reader: &mut Reader<'_>, created: Stamp) -> Result<Stamp, Malformed> {
    let count = reader.varint()?.checked_sub(1).ok_or(Malformed("no stamp"))?;
    let ms = created.ms().wrapping_add_signed(reader.signed()?);
    Stamp::new(ms, count).ok_or(Malformed("no stamp"))
}

/// Appends a cell: its replica, its stamp, the sum of its increments shifted left by a flag bit,
/// and, if that flag is set, the sum of its decrements.
fn put(bytes: &mut Vec<u8>, replica: ReplicaIndex, created: Stamp, cell: PlainCell) {
    bytes.extend(replica.to_bytes());
    put_stamp(bytes, created, cell.opened);
    put_varint_128(bytes, u128::from(cell.added) << 1 | u128::from(cell.subtracted > 0));
    if cell.subtracted > 0 {
        put_varint(bytes, cell.subtracted);
    }
}

/// Reads a cell that [`put`] has appended; fails at the end of the input.
#[inline(always)]
fn take(reader: &mut Reader<'_>, created: Stamp) -> Result<(Replica, PlainCell), Malformed> {
    let replica = ReplicaIndex::from_bytes(reader.array()?).ok_or(Malformed("no replica"))?;
    let opened = take_stamp(reader, created)?;
    let added = reader.varint_128()?;
    let subtracted = if added & 1 == 0 { 0 } else { reader.varint()? };
    Ok((replica.replica(), PlainCell { opened, added: (added >> 1) as u64, subtracted }))
}

#[cfg(test)]
mod tests {
    use super::*;

    const ME: Replica = Replica { node: 1, epoch: 5 };
    const CREATED: Stamp = Stamp::at_ms(1_000_000);
    const CONTEXT: FormContext = FormContext { me: ME, writer: ME, created: CREATED };

    fn cells(cells: &[(u32, u64, u64, u64)]) -> PlainCells {
        let cells = cells.iter().map(|&(node, opened, added, subtracted)| {
            (Replica { node, epoch: 5 }, PlainCell { opened: Stamp(opened), added, subtracted })
        });
        cells.collect()
    }

    #[test]
    fn what_is_packed_comes_back_whole() {
        let (soon, late) = (Stamp::at_ms(1_000_001).0 + 7, u64::MAX);
        for cells in [
            cells(&[(2, 0, 1, 0)]),
            cells(&[(1, soon, 1, 0), (2, 1, 0, 1)]),
            cells(&[(1, late, u64::MAX, u64::MAX - 5), (2, soon, 1 << 60, 1), (7, soon, 3, 4)]),
        ] {
            let counter = Counter::merged(CREATED, cells.iter().map(|it| (it.0, it.1.to_cell())));
            let merged = MergedAny::of(CREATED, &cells, ME).expect("it is packed");
            assert_eq!(merged.to_counter(&CONTEXT), counter);
            assert_eq!(merged.plain_cells(&CONTEXT).as_ref(), Some(&cells));
            assert_eq!(merged.atomic_counter().is_some(), cells[0].0 == ME);
            let rising = MergedRising::of(CREATED, &cells, ME);
            let unpacked = rising.map(|rising| rising.to_counter(&CONTEXT));
            assert_eq!(unpacked, (cells.len() < 3).then_some(counter));
        }
        assert!(MergedAny::of(CREATED, &[], ME).is_none());
        assert!(MergedAny::of(CREATED, &cells(&[(1, 0, u64::MAX, 0)]), ME).is_none());
    }

    #[test]
    fn a_counter_of_three_replicas_takes_one_small_allocation() {
        let opened = Stamp::at_ms(1_003_600).0;
        let of_three = cells(&[(1, opened, 900, 2), (2, opened + 1, 5, 0), (3, opened, 70, 0)]);
        let merged = MergedAny::of(CREATED, &of_three, ME);
        assert_eq!(merged.map(|merged| merged.heap_bytes()), Some(48));
    }
}
