//! Access to the registers of a HyperLogLog.

use crate::forms::{AccessError, State, StringChange};
use crate::key::KeyRef;
use crate::scope::Keys;
use crate::scope::Notice;
use headcount_crdt::hll::{self, HllEncoding, HllError, Registers};
use headcount_crdt::{CellKind, Key, Write};
use std::borrow::Cow;

/// If a command raises at most this many registers, the log records only their bytes, not the whole
/// string.
const LOGGED_ALONE_MAX: usize = 64;
/// A command that raises at least this many registers writes them as one wide overlay cell.
const WIDE_MIN: usize = 8;

/// The registers of a HyperLogLog, and the encoding of its string.
type EncodedRegisters<'a> = (Cow<'a, Registers>, HllEncoding);

impl Keys<'_> {
    /// PFADD, PFMERGE on a node that stores registers as overlay cells: raises registers, creating
    /// a missing key, and keeps the deadline. The caller has checked the type, and that the ranks
    /// are higher than the stored ones.
    pub fn raise_registers(&mut self, key: KeyRef<'_>, raised: &[(u16, u8)]) {
        self.join_registers(key, Registers::of_list(raised.to_vec()));
    }

    /// As [`Keys::raise_registers`], for registers that are decoded.
    pub fn join_registers(&mut self, key: KeyRef<'_>, raised: Registers) {
        let knows_wide_cells = self.keyspace.history.has_upgraded_peers();
        let raise = |whole: &mut Key, write: &Write| match raised.len() {
            // A register of rank 0 marks a HyperLogLog without elements.
            0 => whole.raise_registers(write, [(0, 0)]),
            WIDE_MIN.. if knows_wide_cells => whole.raise_together(write, raised),
            _ => whole.raise_registers(write, raised.each()),
        };
        self.put_cells(key, CellKind::Registers, Notice::ALL, |_, _| true, raise);
    }

    /// PFMERGE on a node that edits the string in place: raises registers, creating a missing key.
    /// The string becomes dense if `is_dense` is set.
    pub fn merge_in_string(
        &mut self,
        key: KeyRef<'_>,
        raised: Registers,
        is_dense: bool,
        sparse_max_bytes: usize,
    ) -> Result<Result<(), HllError>, AccessError> {
        let was_dense = hll::form(self.only_string(key)?) == Ok(HllEncoding::Dense);
        if !is_dense || was_dense && raised.len() <= LOGGED_ALONE_MAX {
            let raised: Vec<(u16, u8)> = raised.each().collect();
            return Ok(self.raise_in_string(key, &raised, true, sparse_max_bytes)?.map(|_| ()));
        }
        self.edit_string(key, Notice::ALL, |string| {
            (raise_densely(string, raised), StringChange::All)
        })
    }

    /// The string of a key, if it is stored as nothing else. Otherwise an empty one.
    fn only_string(&self, key: KeyRef<'_>) -> Result<&[u8], AccessError> {
        Ok(self.entry(key)?.and_then(|entry| entry.state.only_string()).unwrap_or_default())
    }

    /// PFADD, PFMERGE on a node that edits the string in place: returns whether a register was
    /// raised. PFMERGE invalidates the cached cardinality even if none was. A HyperLogLog that
    /// exceeds `sparse_max_bytes` becomes dense.
    pub fn raise_in_string(
        &mut self,
        key: KeyRef<'_>,
        raised: &[(u16, u8)],
        is_merge: bool,
        sparse_max_bytes: usize,
    ) -> Result<Result<bool, HllError>, AccessError> {
        let string = self.only_string(key)?;
        if raised.len() > LOGGED_ALONE_MAX || hll::form(string) != Ok(HllEncoding::Dense) {
            return self.edit_string(key, Notice::ALL, |string| {
                let raised = raise(string, raised, is_merge, sparse_max_bytes);
                let change =
                    if raised == Ok(false) { StringChange::Nothing } else { StringChange::All };
                (raised, change)
            });
        }
        if hll::cardinality(string).is_some() {
            self.edit_string(key, Notice::ALL, |string| {
                hll::make_stale(string);
                ((), StringChange::Part(hll::CARDINALITY))
            })?;
        }
        let mut rose = false;
        for (register, rank) in raised {
            let raised = self.edit_string(key, Notice::ALL, |string| {
                let raised = hll::raise(string, *register, *rank, sparse_max_bytes);
                (raised, StringChange::Part(hll::dense_bytes(*register)))
            })?;
            match raised {
                Ok(raised) => rose |= raised,
                Err(error) => return Ok(Err(error)),
            }
        }
        Ok(Ok(rose))
    }

    /// Makes a HyperLogLog dense, creating a missing key as an empty one.
    pub fn make_dense(&mut self, key: KeyRef<'_>) -> Result<Result<(), HllError>, AccessError> {
        self.edit_string(key, Notice::ALL, |string| {
            if string.is_empty() {
                *string = hll::empty();
            }
            (hll::to_dense(string).map(|_| ()), StringChange::All)
        })
    }

    /// The registers of a HyperLogLog; `None` if there is no such key. One that has overlay cells
    /// counts as sparse.
    pub fn registers(
        &self,
        key: KeyRef<'_>,
    ) -> Result<Result<Option<EncodedRegisters<'_>>, HllError>, AccessError> {
        let reading = self.entry(key)?.and_then(|entry| entry.reading(self.now_ms));
        if let Some(registers) = reading.and_then(|reading| reading.registers()) {
            return Ok(Ok(Some((registers, HllEncoding::Sparse))));
        }
        let decode = |text: &[u8]| Ok((Cow::Owned(Registers::of_string(text)?), hll::form(text)?));
        Ok(self.string(key)?.as_deref().map(decode).transpose())
    }

    /// Those of the given registers whose ranks are higher than the stored ones. Returns `None` if
    /// `raised` is empty, or if the HyperLogLog is stored only as a string.
    pub fn rising(
        &self,
        key: KeyRef<'_>,
        raised: &[(u16, u8)],
    ) -> Result<Option<Vec<(u16, u8)>>, AccessError> {
        let reading = self.entry(key)?.and_then(|entry| entry.reading(self.now_ms));
        let Some(reading) = reading else { return Ok(None) };
        let mut rising = Vec::new();
        for (register, rank) in raised {
            match reading.rank(*register) {
                None => return Ok(None),
                Some(known) if known < *rank => rising.push((*register, *rank)),
                Some(_) => {}
            }
        }
        Ok((!raised.is_empty()).then_some(rising))
    }

    /// PFCOUNT of one key: the approximate number of elements, which is cached until a register is
    /// raised.
    pub fn cardinality(&mut self, key: KeyRef<'_>) -> Result<Result<u64, HllError>, AccessError> {
        let Some(entry) = self.entry_touched(key)? else { return Ok(Ok(0)) };
        if let State::Whole(whole) = &*entry.state {
            let estimate = || Some(whole.key.reading(self.now_ms)?.registers()?.estimate());
            let known = whole.cardinality.get_or_find(estimate);
            if let Some(known) = known {
                return Ok(Ok(known));
            }
        }
        let Some(string) = entry.string(self.now_ms)? else { return Ok(Ok(0)) };
        if hll::form(&string).is_ok()
            && let Some(known) = hll::cardinality(&string)
        {
            return Ok(Ok(known));
        }
        let count = hll::count(&string);
        drop(string);
        // Caching in the string would make a replicated value differ between nodes.
        if let Ok(count) = count
            && !self.replicates_cells()
        {
            self.put_cardinality(key, count)?;
        }
        Ok(count)
    }

    /// Caches the cardinality in the string, as Redis does.
    fn put_cardinality(&mut self, key: KeyRef<'_>, count: u64) -> Result<(), AccessError> {
        if !self.is_exclusive(key) {
            return Err(AccessError::NeedsExclusive);
        }
        self.edit_string(key, Notice::ALL, |string| {
            hll::put_cardinality(string, count);
            ((), StringChange::Part(hll::CARDINALITY))
        })
    }
}

/// Raises registers of a HyperLogLog, or of an empty string, and marks its cardinality as stale.
/// Returns whether anything has changed.
fn raise(
    string: &mut Vec<u8>,
    raised: &[(u16, u8)],
    is_merge: bool,
    sparse_max_bytes: usize,
) -> Result<bool, HllError> {
    let mut rose = string.is_empty() || is_merge;
    if string.is_empty() {
        *string = hll::empty();
    }
    for (register, rank) in raised {
        rose |= hll::raise(string, *register, *rank, sparse_max_bytes)?;
    }
    if rose {
        hll::make_stale(string);
    }
    Ok(rose)
}

/// Raises registers of a HyperLogLog, or of an empty string, makes it dense, and marks its
/// cardinality as stale.
fn raise_densely(string: &mut Vec<u8>, mut raised: Registers) -> Result<(), HllError> {
    match string.is_empty() {
        true => *string = hll::empty(),
        false => raised.join(&Registers::of_string(string)?),
    }
    hll::put_dense(string, &raised.into_ranks());
    hll::make_stale(string);
    Ok(())
}
