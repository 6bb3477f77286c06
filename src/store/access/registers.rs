//! Access to the registers of a HyperLogLog.

use crate::forms::{AccessError, State, StringChange};
use crate::key::KeyRef;
use crate::scope::Keys;
use crate::scope::Notice;
use headcount_crdt::hll::{self, HllEncoding, HllError};
use headcount_crdt::{Key, Write};

/// If a command raises at most this many registers, the log records only their bytes, not the whole
/// string.
const LOGGED_ALONE_MAX: usize = 16;

impl Keys<'_> {
    /// PFADD, PFMERGE on a node that stores registers as overlay cells: raises registers, creating
    /// a missing key, and keeps the deadline. The caller has checked the type, and that the ranks
    /// are higher than the stored ones.
    pub fn raise_registers(&mut self, key: KeyRef<'_>, raised: &[(u16, u8)]) {
        // A register of rank 0 marks a HyperLogLog without elements.
        let raised = if raised.is_empty() { &[(0, 0)] } else { raised };
        let raise = |whole: &mut Key, write: &Write| {
            whole.raise_registers(write, raised.iter().copied());
        };
        self.put_cells(key, Notice::ALL, |_, _| true, raise);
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
        let string =
            self.entry(key)?.and_then(|entry| entry.state.only_string()).unwrap_or_default();
        if is_merge
            || raised.len() > LOGGED_ALONE_MAX
            || hll::form(string) != Ok(HllEncoding::Dense)
        {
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

    /// The ranks of a HyperLogLog that has overlay cells; `None` if it is stored only as a string.
    pub fn held_ranks(&self, key: KeyRef<'_>) -> Result<Option<Box<hll::Ranks>>, AccessError> {
        let reading = self.entry(key)?.and_then(|entry| entry.reading(self.now_ms));
        Ok(reading.and_then(|reading| reading.ranks()))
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
            let ranks = || whole.key.reading(self.now_ms)?.ranks();
            let known = whole.cardinality.get_or_find(|| Some(hll::estimate(&*ranks()?)));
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
