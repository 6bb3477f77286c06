//! ROLE. Nodes have no replication offsets, so all are 0.

use crate::shared::cluster_members::has_tls_ports;
use crate::shared::role::ReportedRole;
use crate::{Call, CommandError};

pub(super) fn role(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let reply = &mut call.reply;
    match ReportedRole::of(call.node, has_tls_ports(call.node, call.session)) {
        ReportedRole::Master { replicas } => {
            reply.array(3);
            reply.bulk(b"master");
            reply.integer(0);
            reply.array(replicas.len());
            for replica in replicas {
                reply.array(3);
                reply.bulk(replica.host.as_bytes());
                reply.bulk_integer(replica.port.into());
                reply.bulk_integer(0);
            }
        }
        ReportedRole::Replica { primary } => {
            reply.array(5);
            reply.bulk(b"slave");
            reply.bulk(primary.host.as_bytes());
            reply.integer(primary.port.into());
            reply.bulk(if primary.is_linked { b"connected" } else { b"connect" });
            reply.integer(if primary.is_linked { 0 } else { -1 });
        }
    }
    Ok(())
}
