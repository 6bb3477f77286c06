//! The maps that describe instances. They have Sentinel's fields in its order, and all values are
//! strings. Fields about Sentinel's own probes and elections have fixed values.

use super::instances::{Instance, Instances, replica_name};
use crate::Call;

pub(super) fn write_master(call: &mut Call<'_, '_>, name: &[u8], instances: &Instances) {
    let fields: &[(&str, &str)] = &[
        ("info-refresh", "0"),
        ("role-reported", "master"),
        ("role-reported-time", "0"),
        ("config-epoch", "0"),
        ("num-slaves", &instances.replicas.len().to_string()),
        ("num-other-sentinels", &instances.sentinels.len().to_string()),
        ("quorum", "1"),
        ("failover-timeout", &call.node.config().cluster_node_timeout_ms.to_string()),
        ("parallel-syncs", "1"),
    ];
    write(call, name, "master", &instances.primary, fields);
}

pub(super) fn write_replica(call: &mut Call<'_, '_>, replica: &Instance, primary: &Instance) {
    let fields: &[(&str, &str)] = &[
        ("info-refresh", "0"),
        ("role-reported", "slave"),
        ("role-reported-time", "0"),
        ("master-link-down-time", "0"),
        ("master-link-status", if replica.is_online { "ok" } else { "err" }),
        ("master-host", &primary.host),
        ("master-port", &primary.port.to_string()),
        ("slave-priority", &replica.priority.to_string()),
        ("slave-repl-offset", "0"),
        ("replica-announced", "1"),
    ];
    write(call, replica_name(&replica.host, replica.port).as_bytes(), "slave", replica, fields);
}

pub(super) fn write_sentinel(call: &mut Call<'_, '_>, sentinel: &Instance) {
    let fields = [("last-hello-message", "0"), ("voted-leader", "?"), ("voted-leader-epoch", "0")];
    write(call, sentinel.id.as_bytes(), "sentinel", sentinel, &fields);
}

/// Writes the fields that all roles have, and then those of the instance's role.
fn write(
    call: &mut Call<'_, '_>,
    name: &[u8],
    role: &str,
    instance: &Instance,
    of_role: &[(&str, &str)],
) {
    // Libraries differ in which of the two flags makes them avoid an instance.
    let down = format!("s_down,{role},disconnected");
    let common: &[(&str, &str)] = &[
        ("ip", &instance.host),
        ("port", &instance.port.to_string()),
        ("runid", &instance.id),
        ("flags", if instance.is_online { role } else { &down }),
        ("link-pending-commands", "0"),
        ("link-refcount", "1"),
        ("last-ping-sent", "0"),
        ("last-ok-ping-reply", "0"),
        ("last-ping-reply", "0"),
        ("down-after-milliseconds", &call.node.config().cluster_node_timeout_ms.to_string()),
    ];
    call.reply.map(1 + common.len() + of_role.len());
    call.reply.bulk(b"name");
    call.reply.bulk(name);
    for (field, value) in common.iter().chain(of_role) {
        call.reply.bulk(field.as_bytes());
        call.reply.bulk(value.as_bytes());
    }
}
