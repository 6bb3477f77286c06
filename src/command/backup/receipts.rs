//! BACKUP.RESTORED: reads and sets the receipts of completed restores.

use super::{BASE, WRITES, check_writes_all};
use crate::table::{Command, Flags};
use crate::{Call, CommandError};

pub(super) const RESTORED: Command = Command {
    name: "backup.restored",
    arity: -2,
    flags: WRITES.or(Flags::DENYOOM),
    since: "headcount 0.6",
    summary: "Reads or records that a backup was restored here. `headcount restore` sends it.",
    syntax: "receipt [SET]",
    run: restored,
    ..BASE
};

fn restored(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    check_writes_all(call)?;
    let (receipts, now_ms) = (call.node.keyspace.restore_receipts(), call.now_ms());
    match call.args.get(2) {
        None => call.reply.integer(receipts.contains(&call.args[1], now_ms).into()),
        Some(option) if option.eq_ignore_ascii_case(b"set") && call.args.len() == 3 => {
            receipts.add(&call.args[1], now_ms);
            call.thread_stats.changed();
            call.reply.ok();
        }
        Some(_) => return Err(CommandError::SYNTAX),
    }
    Ok(())
}
