//! CLUSTER KEYSLOT, COUNTKEYSINSLOT and GETKEYSINSLOT.

use super::{BASE, cluster};
use crate::table::{Command, Flags, Reach};
use crate::{Call, CommandError};
use headcount_base::{KEY_SLOTS, key_slot};

pub(crate) const KEYSLOT: Command = Command {
    name: "keyslot",
    arity: 3,
    flags: Flags::STALE,
    summary: "Computes the slot to which a key name belongs.",
    complexity: "O(N) for a name of N bytes",
    syntax: "key",
    reach: Reach::Keys,
    run: keyslot,
    ..BASE
};

pub(crate) const COUNTKEYSINSLOT: Command = Command {
    name: "countkeysinslot",
    arity: 3,
    flags: Flags::STALE,
    summary: "Counts this node's keys in one slot.",
    complexity: "O(N) for N keys in the database",
    syntax: "slot",
    run: countkeysinslot,
    ..BASE
};

pub(crate) const GETKEYSINSLOT: Command = Command {
    name: "getkeysinslot",
    arity: 4,
    flags: Flags::STALE,
    summary: "Lists this node's keys in one slot.",
    complexity: "O(N) for N keys in the database",
    syntax: "slot count",
    tips: &["nondeterministic_output"],
    run: getkeysinslot,
    ..BASE
};

fn keyslot(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    cluster(call)?;
    call.reply.integer(key_slot(&call.args[2]).into());
    Ok(())
}

fn countkeysinslot(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    cluster(call)?;
    let slot = slot(call.integer(2)?).ok_or(CommandError::fixed("ERR Invalid slot"))?;
    let mut count = 0;
    call.keys.listing().for_each_in_slot(call.session.db, slot, &mut |_| count += 1);
    call.reply.integer(count);
    Ok(())
}

fn getkeysinslot(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    cluster(call)?;
    let (slot, count) = (slot(call.integer(2)?), usize::try_from(call.integer(3)?).ok());
    let invalid = CommandError::fixed("ERR Invalid slot or number of keys");
    let (slot, count) = slot.zip(count).ok_or(invalid)?;
    let mut names = Vec::new();
    call.keys.listing().for_each_in_slot(call.session.db, slot, &mut |name| {
        if names.len() < count {
            names.push(name.to_vec());
        }
    });
    call.reply.array(names.len());
    names.iter().for_each(|name| call.reply.bulk(name));
    Ok(())
}

pub(crate) fn slot(number: i64) -> Option<u16> {
    u16::try_from(number).ok().filter(|slot| usize::from(*slot) < KEY_SLOTS)
}
