//! Hands the role of the primary over, for FAILOVER, CLUSTER FAILOVER and SENTINEL FAILOVER.

use crate::{Call, CommandError};
use headcount_base::NodeId;
use headcount_replication::NoSuccessor;

/// Asks the primary of a group to hand over to the node `to`, or to the best other one. As in
/// Redis, the reply does not wait for that. `unfit` is the error if there is no such node.
pub(crate) fn fail_over(
    call: &mut Call<'_, '_>,
    group: &str,
    to: Option<NodeId>,
    unfit: CommandError,
) -> Result<(), CommandError> {
    let Some(cluster) = &call.node.cluster else { return Err(unfit) };
    let asked = cluster.change(|engine, now| engine.leadership.fail_over(group, to, now));
    asked.map_err(|NoSuccessor| unfit)?;
    call.reply.ok();
    Ok(())
}
