//! CLUSTER MYID and CLUSTER MYSHARDID.

use super::{ALWAYS, BASE, cluster, long_id, status};
use crate::table::Command;
use crate::{Call, CommandError};
use headcount_base::FIRST_GROUP;
use xxhash_rust::xxh3::xxh3_64;

pub(crate) const MYID: Command = Command {
    name: "myid",
    arity: 2,
    flags: ALWAYS,
    summary: "Replies with this node's ID.",
    run: myid,
    ..BASE
};

pub(crate) const MYSHARDID: Command = Command {
    name: "myshardid",
    since: "7.2.0",
    summary: "Replies with the ID of this node's shard.",
    run: myshardid,
    ..MYID
};

fn myid(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let id = long_id(status(call)?.node);
    call.reply.bulk(id.as_bytes());
    Ok(())
}

/// Replies with an id that the nodes of a group share: 0 for `main`, and a hash of the name for any
/// other.
fn myshardid(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    cluster(call)?;
    let group = &call.node.config().cluster_member.group;
    let hash = if group == FIRST_GROUP { 0 } else { xxh3_64(group.as_bytes()) };
    call.reply.bulk(format!("{hash:040x}").as_bytes());
    Ok(())
}
