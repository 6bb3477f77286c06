//! Reading and raising the registers of a HyperLogLog, for PFADD and its like, and for GUEST.

use crate::{Call, CommandError};
use headcount_crdt::hll::{self, HllEncoding, HllError, Ranks};
use headcount_store::KeyRef;

const CORRUPTED: CommandError = CommandError::fixed("INVALIDOBJ Corrupted HLL object detected");

impl From<HllError> for CommandError {
    fn from(error: HllError) -> CommandError {
        match error {
            HllError::NotOne => {
                CommandError::fixed("WRONGTYPE Key is not a valid HyperLogLog string value.")
            }
            HllError::Corrupted => CORRUPTED,
        }
    }
}

/// Returns the maximum size of the sparse representation (`hll-sparse-max-bytes`).
pub(crate) fn sparse_max_bytes(call: &Call<'_, '_>) -> usize {
    usize::try_from(call.node.config().encodings.hll_sparse_max_bytes).unwrap_or(usize::MAX)
}

/// Raises registers, as PFADD does. Returns whether the key is new or a register changed.
pub(crate) fn raise(
    call: &mut Call<'_, '_>,
    key: KeyRef<'_>,
    raised: Vec<(u16, u8)>,
) -> Result<bool, CommandError> {
    match call.keys.replicates_cells() {
        true => raise_cells(call, key, raised),
        false => raise_string(call, key, raised),
    }
}

/// Raises registers of a string in place.
fn raise_string(
    call: &mut Call<'_, '_>,
    key: KeyRef<'_>,
    mut raised: Vec<(u16, u8)>,
) -> Result<bool, CommandError> {
    if let Some(string) = call.keys.string(key)? {
        hll::form(&string)?;
        let mut rising = Vec::with_capacity(raised.len());
        for (register, rank) in raised {
            if hll::rank(&string, register)? < rank {
                rising.push((register, rank));
            }
        }
        if rising.is_empty() {
            return Ok(false);
        }
        raised = rising;
    }
    let limit = sparse_max_bytes(call);
    Ok(call.keys.raise_in_string(key, &raised, false, limit)??)
}

/// Raises registers that are replicated individually. Registers that do not rise are not sent to
/// peers.
fn raise_cells(
    call: &mut Call<'_, '_>,
    key: KeyRef<'_>,
    mut raised: Vec<(u16, u8)>,
) -> Result<bool, CommandError> {
    // In the common case this avoids reading all registers.
    if let Some(rising) = call.keys.rising(key, &raised)? {
        if !rising.is_empty() {
            call.keys.raise_registers(key, &rising);
        }
        return Ok(!rising.is_empty());
    }
    let known = match ranks(call, key) {
        // SETRANGE has damaged the value. As in Redis, adding works until it reaches the damaged
        // part.
        Err(error) if error == CORRUPTED => return raise_string(call, key, raised),
        known => known?,
    };
    if let Some((ranks, _)) = &known {
        raised.retain(|(register, rank)| ranks[usize::from(*register)] < *rank);
    }
    let is_changed = known.is_none() || !raised.is_empty();
    if is_changed {
        call.keys.raise_registers(key, &raised);
    }
    Ok(is_changed)
}

/// Raises the registers of a key to at least these.
pub(crate) fn merge(
    call: &mut Call<'_, '_>,
    key: KeyRef<'_>,
    all: &Ranks,
    is_dense: bool,
) -> Result<(), CommandError> {
    let each = (0..).zip(all.iter()).map(|(register, rank)| (register, *rank));
    let raised: Vec<(u16, u8)> = each.filter(|(_, rank)| *rank > 0).collect();
    if call.keys.replicates_cells() {
        raise_cells(call, key, raised)?;
    } else {
        // With a limit of 0 the sparse representation never fits, so the value becomes dense.
        let limit = if is_dense { 0 } else { sparse_max_bytes(call) };
        if is_dense {
            call.keys.make_dense(key)??;
        }
        call.keys.raise_in_string(key, &raised, true, limit)??;
    }
    Ok(())
}

/// Returns the registers of a key and its representation, or `None` if there is no such key.
pub(crate) fn ranks(
    call: &Call<'_, '_>,
    key: KeyRef<'_>,
) -> Result<Option<(Box<Ranks>, HllEncoding)>, CommandError> {
    if let Some(ranks) = call.keys.held_ranks(key)? {
        return Ok(Some((ranks, HllEncoding::Sparse)));
    }
    match call.keys.string(key)? {
        None => Ok(None),
        Some(string) => Ok(Some((hll::ranks(&string)?, hll::form(&string)?))),
    }
}
