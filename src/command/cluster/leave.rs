//! CLUSTER LEAVE, by which a node hands over all that depends on it before it is shut down.

use super::{ADMINISTRATION, BASE, cluster};
use crate::table::{Command, Flags};
use crate::{Call, CommandError};
use headcount_resp::KnownError;

pub(crate) const LEAVE: Command = Command {
    name: "leave",
    flags: ADMINISTRATION.or(Flags::NOSCRIPT).or(Flags::NO_MULTI),
    since: "headcount 0.6",
    summary: "Hands over this node's data, role and vote, so that its shutdown removes it.",
    complexity: "O(N) for N nodes",
    syntax: "[ABORT]",
    run: leave,
    ..BASE
};

fn leave(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let cluster = cluster(call)?;
    match call.args.len() {
        2 => hand_over(call)?,
        3 if call.args[2].eq_ignore_ascii_case(b"abort") => {
            cluster.change(|engine, now| engine.leadership.stay(now));
        }
        _ => return Err(CommandError::SYNTAX),
    }
    call.reply.ok();
    Ok(())
}

fn hand_over(call: &Call<'_, '_>) -> Result<(), CommandError> {
    let keyspace = call.unlocked_keyspace()?;
    let wait = cluster(call)?
        .change(|engine, now| engine.prepare_to_leave(keyspace, now))
        .map_err(|refusal| CommandError::text(format!("ERR this node cannot leave: {refusal}")))?;
    let awaited = match wait {
        _ if call.node.is_linearizable_voter() => "CLUSTER VOTER REMOVE of this node".to_owned(),
        Some(wait) => wait.to_string(),
        None => return Ok(()),
    };
    Err(CommandError::text(format!("{}{awaited}", KnownError::LeaveWaits.text())))
}
