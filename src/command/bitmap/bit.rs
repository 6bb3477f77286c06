//! SETBIT and GETBIT.

use crate::{Call, CommandError};
use headcount_base::number::parse_i64;
use headcount_store::EventClasses;

const BAD_OFFSET: CommandError =
    CommandError::fixed("ERR bit offset is not an integer or out of range");
const BAD_BIT: CommandError = CommandError::fixed("ERR bit is not an integer or out of range");

pub(super) fn setbit(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let place = offset(call, &call.args[2], None)?;
    let bit = match parse_i64(&call.args[3]) {
        Some(0) => false,
        Some(1) => true,
        _ => return Err(BAD_BIT),
    };
    let key = call.key(1);
    let before = call.keys.bit(key, place)?;
    call.keys.put_bits(key, [(place, bit)].into_iter())?;
    if before != Some(bit) {
        call.keys.notify(EventClasses::STRING, "setbit", key);
    }
    call.reply.integer(before.unwrap_or(false).into());
    Ok(())
}

pub(super) fn getbit(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let place = offset(call, &call.args[2], None)?;
    let bit = call.keys.bit(call.key(1), place)?.unwrap_or(false);
    call.reply.integer(bit.into());
    Ok(())
}

/// Parses a bit offset and checks that the string would not exceed the maximum length. For commands
/// with fields, `#n` means the `n`th field of `field_bits` bits.
pub(super) fn offset(
    call: &Call<'_, '_>,
    text: &[u8],
    field_bits: Option<u32>,
) -> Result<u32, CommandError> {
    let (number, factor) = match (text.strip_prefix(b"#"), field_bits) {
        (Some(number), Some(bits)) => (number, i64::from(bits)),
        _ => (text, 1),
    };
    let place = parse_i64(number).and_then(|number| number.checked_mul(factor));
    let place = place.and_then(|place| u32::try_from(place).ok());
    let max_bytes = call.node.config().proto_max.bulk_len_bytes;
    place.filter(|place| u64::from(*place) / 8 < max_bytes).ok_or(BAD_OFFSET)
}
