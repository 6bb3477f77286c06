//! MONITOR: streams every request that the server receives.

use super::{ADMINISTRATION, BASE};
use crate::table::Command;
use crate::{Call, CommandError};
use headcount_node::clients::flag;

pub(crate) const MONITOR: Command = Command {
    name: "monitor",
    arity: 1,
    flags: ADMINISTRATION,
    since: "1.0.0",
    summary: "Turns this connection into a live feed of the commands that the node runs.",
    run: monitor,
    ..BASE
};

/// Starts monitoring. As in Redis, a repeated MONITOR has no effect and no reply.
fn monitor(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    if call.session.execution.in_exec {
        let text = "ERR MONITOR isn't allowed for DENY BLOCKING client";
        return Err(CommandError::fixed(text));
    }
    if call.session.modes.monitoring {
        return Ok(());
    }
    call.session.modes.monitoring = true;
    call.session.client.set_flag(flag::MONITOR, true);
    call.node.monitors.add(call.session.client.clone());
    call.reply.ok();
    Ok(())
}
