//! CLUSTER LEAVE, by which a node hands over all that depends on it before it is shut down.

use super::{ADMINISTRATION, BASE, cluster};
use crate::table::{Command, Flags};
use crate::{Call, CommandError};
use headcount_resp::KnownError;

pub(crate) const LEAVE: Command = Command {
    name: "leave",
    arity: 3,
    flags: ADMINISTRATION.or(Flags::NOSCRIPT).or(Flags::NO_MULTI),
    since: "headcount 0.6",
    summary: "Hands over this node's data, role and vote, so that its shutdown removes it.",
    complexity: "O(N) for N nodes",
    syntax: "seconds",
    run: leave,
    ..BASE
};

fn leave(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let cluster = cluster(call)?;
    match u32::try_from(call.integer(2)?).map_err(|_| CommandError::NOT_INTEGER)? {
        0 => cluster.change(|engine, now| engine.leadership.stay(now)),
        seconds => hand_over(call, u64::from(seconds) * 1_000)?,
    }
    call.reply.ok();
    Ok(())
}

fn hand_over(call: &Call<'_, '_>, for_ms: u64) -> Result<(), CommandError> {
    let keyspace = call.unlocked_keyspace()?;
    let wait = cluster(call)?
        .change(|engine, now| engine.prepare_to_leave(keyspace, for_ms, now))
        .map_err(|refusal| CommandError::text(format!("ERR this node cannot leave: {refusal}")))?;
    match wait {
        Some(wait) => Err(CommandError::text(format!("{}{wait}", KnownError::LeaveWaits.text()))),
        // This vote goes last, because a node that stays after all does not get it back.
        None if call.node.is_linearizable_voter() => {
            Err(CommandError::fixed(KnownError::LeaveWaitsForVote.text()))
        }
        None => Ok(()),
    }
}
