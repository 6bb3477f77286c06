//! Reading and raising the registers of a HyperLogLog, for PFADD and its like, and for GUEST.

use crate::{Call, CommandError};
use headcount_crdt::hll::{self, HllEncoding, HllError, Registers};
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
    raised: Vec<(u16, u8)>,
) -> Result<bool, CommandError> {
    // In the common case this avoids reading all registers.
    if let Some(rising) = call.keys.rising(key, &raised)? {
        let is_changed = !rising.is_empty();
        if is_changed {
            call.keys.join_registers(key, Registers::of_list(rising));
        }
        return Ok(is_changed);
    }
    let mut rising = Registers::of_list(raised.clone());
    let is_there = match call.keys.registers(key)? {
        // SETRANGE has damaged the value. As in Redis, adding works until it reaches the damaged
        // part.
        Err(HllError::Corrupted) => return raise_string(call, key, raised),
        known => known?.inspect(|(known, _)| rising.keep_above(known)).is_some(),
    };
    let is_changed = !is_there || !rising.is_empty();
    if is_changed {
        call.keys.join_registers(key, rising);
    }
    Ok(is_changed)
}

/// Raises the registers of a key to at least these. `is_dense` says whether one of their strings is
/// dense.
pub(crate) fn merge(
    call: &mut Call<'_, '_>,
    key: KeyRef<'_>,
    mut raised: Registers,
    is_dense: bool,
) -> Result<(), CommandError> {
    let known = call.keys.registers(key)??;
    let form = known.map(|(known, form)| {
        raised.keep_above(&known);
        form
    });
    if !call.keys.replicates_cells() {
        let is_dense = is_dense || form == Some(HllEncoding::Dense);
        let limit = sparse_max_bytes(call);
        call.keys.merge_in_string(key, raised, is_dense, limit)??;
    } else if form.is_none() || !raised.is_empty() {
        call.keys.join_registers(key, raised);
    }
    Ok(())
}

/// Joins the registers of the keys that are a command's arguments, and tells whether one of these
/// keys is dense.
pub(crate) fn union(call: &Call<'_, '_>) -> Result<(Registers, bool), CommandError> {
    let (mut all, mut is_dense) = (None::<Registers>, false);
    for index in 1..call.args.len() {
        let Some((registers, form)) = call.keys.registers(call.key(index))?? else { continue };
        match &mut all {
            Some(all) => all.join(&registers),
            None => all = Some(registers.into_owned()),
        }
        is_dense |= form == HllEncoding::Dense;
    }
    Ok((all.unwrap_or_default(), is_dense))
}
