//! Extends CLIENT LIST, KILL and UNBLOCK to the clients of all nodes, under `single-server-view`.

use crate::{After, Call, CommandError, OtherNodes};
use headcount_node::ClientHandle;
use headcount_node::clients::flag;
use headcount_resp::ReplyWriter;
use std::sync::Arc;

/// Whether the reply covers the cluster, or is a part of one that does.
fn covers_cluster(call: &Call<'_, '_>) -> bool {
    call.node.single_server.is_on() && call.session.can_repeat() && !call.session.modes.read_only
}

/// The clients that this node contributes, or only the one with this `id`. One whose commands it
/// only executes is left to its own node.
pub(super) fn clients(call: &Call<'_, '_>, id: Option<u64>) -> Vec<Arc<ClientHandle>> {
    let mut clients = match id {
        Some(id) => Vec::from_iter(call.node.clients.get(id)),
        None => call.node.clients.all(),
    };
    clients.retain(|client| !(covers_cluster(call) && client.has(flag::FORWARDED)));
    clients
}

/// The id on this node of the client that a request names, or 0. An id from before the
/// single-server view was turned on means a client of the node that was asked first.
pub(super) fn local_id(call: &Call<'_, '_>, id: u64) -> u64 {
    let single_server = &call.node.single_server;
    let is_foreign = call.session.forwarding.origin.is_some() && single_server.cluster_id(id) != id;
    if is_foreign { 0 } else { single_server.local_id(id) }
}

/// The id by which the caller can name a client of this node.
pub(super) fn shown_id(call: &Call<'_, '_>, id: u64) -> u64 {
    call.session.forwarding.origin.map_or(id, |_| call.node.single_server.cluster_id(id))
}

/// Writes this node's reply, or has the connection join it with those of the other nodes.
pub(super) fn reply(
    call: &mut Call<'_, '_>,
    write: impl FnOnce(&mut ReplyWriter<'_>) -> Result<(), CommandError>,
) -> Result<(), CommandError> {
    if !covers_cluster(call) || call.session.forwarding.is_forwarded {
        return write(&mut call.reply);
    }
    let mut own = Vec::new();
    let mut writer = ReplyWriter::new(&mut own, call.session.protocol);
    match write(&mut writer) {
        // Another node may have the client that this one lacks.
        Err(CommandError::Reply(text)) => writer.error(&text),
        other => other?,
    }
    let (request, silent) = (call.args.to_words(), call.session.is_silent());
    let closes = matches!(call.session.after, After::Close);
    call.session.after = After::AwaitOthers(Box::new(OtherNodes { request, own, closes, silent }));
    Ok(())
}
