//! BACKUP.RESTORED: lists and adds the receipts of restores.

use super::{BASE, WRITES, check_writes_all};
use crate::table::{Command, Flags};
use crate::{Call, CommandError};

pub(super) const RESTORED: Command = Command {
    name: "backup.restored",
    arity: -1,
    flags: WRITES.or(Flags::DENYOOM),
    since: "headcount 0.6",
    summary: "Lists the receipts of restores, or adds one. `headcount restore` sends it.",
    syntax: "[receipt]",
    run: restored,
    ..BASE
};

fn restored(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    check_writes_all(call)?;
    let (receipts, now_ms) = (call.node.keyspace.restore_receipts(), call.now_ms());
    match call.args.len() {
        1 => {
            let all = receipts.all(now_ms);
            call.reply.array(all.len());
            all.iter().for_each(|receipt| call.reply.bulk(receipt));
        }
        2 => {
            receipts.add(&call.args[1], now_ms);
            call.thread_stats.changed();
            call.reply.ok();
        }
        _ => return Err(CommandError::SYNTAX),
    }
    Ok(())
}
