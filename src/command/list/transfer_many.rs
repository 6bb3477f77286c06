//! LMOVEM, which moves several elements at once.

use super::{BASE, GROW, MOVES, end};
use crate::shared::popping::{notify_removed, popped, pushed};
use crate::table::Command;
use crate::{Args, Call, CommandError};
use headcount_base::number::parse_i64;
use headcount_store::{End, EventClasses, ListEdit, Missing};

pub(crate) const LMOVEM: Command = Command {
    name: "lmovem",
    arity: -5,
    flags: GROW,
    keys: MOVES,
    since: "8.10.0",
    summary: "Transfers several elements between two lists, at most or exactly a given number, and \
              replies with them.",
    complexity: "O(N) for N transferred elements",
    syntax: "source destination <LEFT | RIGHT> <LEFT | RIGHT> [<COUNT count | EXACTLY exactly> <OBO | \
        BULK>]",
    run: lmovem,
    ..BASE
};

const BAD_COUNT: CommandError = CommandError::fixed("ERR count should be greater than 0");

/// The optional arguments of LMOVEM.
#[derive(Clone, Copy)]
struct Amount {
    count: usize,
    /// EXACTLY: if the source has fewer elements, none is moved.
    exactly: bool,
    /// BULK: the elements keep the order that they have in the source. Otherwise (OBO) they end up
    /// as if they were moved one by one.
    keeps_order: bool,
}

impl Amount {
    fn parse(options: Args<'_>) -> Result<Amount, CommandError> {
        if options.is_empty() {
            return Ok(Amount { count: 1, exactly: false, keeps_order: true });
        }
        let is = |at: usize, name: &str| {
            options.get(at).is_some_and(|word| word.eq_ignore_ascii_case(name.as_bytes()))
        };
        let exactly = is(0, "exactly");
        if options.len() != 3 || !(exactly || is(0, "count")) {
            return Err(CommandError::SYNTAX);
        }
        let count = options.get(1).and_then(parse_i64).filter(|count| *count > 0);
        let count = usize::try_from(count.ok_or(BAD_COUNT)?).unwrap_or(usize::MAX);
        let keeps_order = is(2, "bulk");
        match keeps_order || is(2, "obo") {
            true => Ok(Amount { count, exactly, keeps_order }),
            false => Err(CommandError::SYNTAX),
        }
    }

    /// Returns how many elements are moved from a list of this length.
    fn of(self, len: usize) -> usize {
        if self.exactly && len < self.count { 0 } else { self.count.min(len) }
    }
}

/// Replies with the moved elements in the order that they have in the destination.
fn lmovem(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let (from, to) = (end(&call.args[3])?, end(&call.args[4])?);
    let amount = Amount::parse(call.args.from(5))?;
    let (source, destination) = (call.key(1), call.key(2));
    let count = amount.of(call.keys.list(source)?.map_or(0, |list| list.len()));
    if count == 0 {
        call.reply.null_array();
        return Ok(());
    }
    // Both types are checked before anything changes.
    call.keys.list(destination)?;
    let is_reversed = if amount.keeps_order { from == End::Right } else { to == End::Left };
    let claimant = call.keys.claims().claimant(source);
    let take = |list: &mut ListEdit<'_>| {
        let mut moved: Vec<_> =
            (0..count).map_while(|_| list.pop_claimed(from, &claimant)).collect();
        if is_reversed {
            moved.reverse();
        }
        moved
    };
    let moved = if source == destination {
        let turned = call.keys.edit_list(source, Missing::Skip, |list| {
            let moved = take(list);
            push_all(list, to, &moved);
            moved
        })?;
        turned.unwrap_or_default()
    } else {
        let moved = call.keys.edit_list(source, Missing::Skip, take)?.unwrap_or_default();
        call.keys.edit_list(destination, Missing::Create, |list| push_all(list, to, &moved))?;
        moved
    };
    call.keys.notify(EventClasses::LIST, pushed(to), destination);
    notify_removed(call.keys, popped(from), source)?;
    call.reply.array(moved.len());
    moved.iter().for_each(|element| call.reply.bulk(element));
    Ok(())
}

/// Adds the elements at an end of the list, where they keep their order.
fn push_all(list: &mut ListEdit<'_>, to: End, moved: &[Vec<u8>]) {
    match to {
        End::Left => moved.iter().rev().for_each(|element| list.push(to, element)),
        End::Right => moved.iter().for_each(|element| list.push(to, element)),
    }
}
