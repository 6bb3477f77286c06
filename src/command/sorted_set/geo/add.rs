//! GEOADD.

use super::units::parse_point;
use crate::sorted_set::add::{ZaddOptions, add_members};
use crate::{Call, CommandError};
use smallvec::SmallVec;

pub(super) fn geoadd(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let mut options = ZaddOptions::default();
    let mut set = |word: &[u8]| {
        let option = match word.to_ascii_lowercase().as_slice() {
            b"nx" => &mut options.only_new,
            b"xx" => &mut options.only_known,
            b"ch" => &mut options.count_changed,
            _ => return false,
        };
        *option = true;
        true
    };
    let known = call.args.from(2).iter().take_while(|word| set(word)).count();
    let places = call.args.from(2 + known);
    if places.is_empty()
        || !places.len().is_multiple_of(3)
        || options.only_new && options.only_known
    {
        return Err(CommandError::SYNTAX);
    }
    let member = |at| Ok((places.get(at + 2).unwrap_or_default(), parse_point(places.from(at))?));
    let members = (0..places.len()).step_by(3).map(member);
    let members = members.collect::<Result<SmallVec<_, 4>, CommandError>>()?;
    add_members(call, options, members.iter().map(|(name, place)| (*name, place.score())))
}
