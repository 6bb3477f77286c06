//! CLUSTER FAILOVER, by which a node becomes the primary of its group.

use super::{ADMINISTRATION, BASE, cluster, status};
use crate::shared::failover::fail_over;
use crate::table::{Command, Flags};
use crate::{Call, CommandError};

pub(crate) const FAILOVER: Command = Command {
    name: "failover",
    flags: ADMINISTRATION.or(Flags::NO_ASYNC_LOADING),
    summary: "Makes this node the primary of its group.",
    syntax: "[FORCE | TAKEOVER]",
    run: failover,
    ..BASE
};

const UNFIT: CommandError = CommandError::fixed(
    "ERR this node is loading, or is less healthy than the primary: see `headcount status`",
);
const NO_MAJORITY: CommandError = CommandError::fixed(
    "NOQUORUM this node reaches no majority of its group. If the other nodes are lost for good, use \
     CLUSTER FAILOVER TAKEOVER",
);

const OLD_MEMBER: CommandError = CommandError::fixed(
    "NOQUORUM a member runs 0.5.0, which needs CONFIG SET primary-quorum yes on all nodes",
);

fn failover(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let status = status(call)?;
    let has = |option: &[u8]| call.args.len() == 3 && call.args[2].eq_ignore_ascii_case(option);
    if call.args.len() > 2 && !has(b"force") && !has(b"takeover") {
        return Err(CommandError::SYNTAX);
    }
    match status.roster.lacks_quorum {
        true if status.roster.refused.is_some() => Err(OLD_MEMBER),
        true if has(b"takeover") => {
            cluster(call)?.change(|engine, now| engine.leadership.take_over(now));
            tracing::warn!("The connected nodes of this group are its only voters from now on");
            call.reply.ok();
            Ok(())
        }
        true => Err(NO_MAJORITY),
        false if status.roster.primary_of(&status.group) == Some(status.node) => {
            Err(CommandError::fixed("ERR You should send CLUSTER FAILOVER to a replica"))
        }
        false => fail_over(call, &status.group, Some(status.node), UNFIT),
    }
}
