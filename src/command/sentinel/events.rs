//! The messages that tell Sentinel clients of a new primary. Each node tells its own subscribers.

use super::instances::{Instances, replica_name};
use headcount_node::clients::flag;
use headcount_node::{ClientHandle, Node, Space};
use std::time::{Duration, Instant};

const SWITCH_MASTER: &[u8] = b"+switch-master";
/// Time between a change of the primary and its announcement. The old primary's clients reconnect
/// meanwhile, and ioredis closes for good if the message arrives while it asks for the address.
const DELAY: Duration = Duration::from_secs(1);

/// Publishes `+switch-master` if the primary has changed. A timer calls this, and keeps `noticed`:
/// when a change that is not yet announced was first seen, for clients without TLS and with it.
pub fn announce_primary(node: &Node, noticed: &mut [Option<Instant>; 2]) {
    let Some(cluster) = &node.cluster else { return };
    if !expects_sentinel_clients(node) {
        return;
    }
    node.sentinel.begin_use();
    // The clients of a node without a majority may still reach the real primary.
    if cluster.primary.is_in_minority() || cluster.primary.lacks_quorum() {
        *noticed = [None; 2];
        return;
    }
    let status = cluster.status_without_keys();
    for uses_tls in [false, true] {
        let primary = Instances::of_cluster(node, &status, uses_tls).primary;
        if !primary.is_online || primary.port == 0 {
            continue;
        }
        let (new, kind) = (primary.address(), usize::from(uses_tls));
        let old = node.sentinel.announced.lock()[kind].get_or_insert_with(|| new.clone()).clone();
        if old == new {
            noticed[kind] = None;
        } else if noticed[kind].get_or_insert_with(Instant::now).elapsed() >= DELAY {
            noticed[kind] = None;
            publish_switch(node, uses_tls, &old, &new);
            node.sentinel.announced.lock()[kind] = Some(new);
        }
    }
}

/// Some libraries ask one Sentinel and subscribe on all, so a subscription is a sign too. A pattern
/// is none: an application that subscribes to `*` does not expect messages from the server.
fn expects_sentinel_clients(node: &Node) -> bool {
    node.sentinel.is_in_use()
        || !node.config().one_address.sentinel_master_names.is_empty()
        || node.pubsub.clients() > 0 && node.pubsub.subscribers(Space::Channels, SWITCH_MASTER) > 0
}

fn publish_switch(node: &Node, uses_tls: bool, old: &(String, u16), new: &(String, u16)) {
    let config = node.config();
    let is_chosen = |client: &ClientHandle| uses_tls == (client.has(flag::TLS) || config.port == 0);
    let replica = replica_name(&old.0, old.1);
    let [old, new] = [old, new].map(|(host, port)| format!("{host} {port}"));
    for name in node.sentinel.names(&config) {
        node.publish_to_some(SWITCH_MASTER, format!("{name} {old} {new}").as_bytes(), is_chosen);
        // Sentinel then reports the old primary as a replica. node-redis depends on that, because
        // none of its patterns matches `+switch-master`.
        let demoted = format!("slave {replica} {old} @ {name} {new}");
        node.publish_to_some(b"+slave", demoted.as_bytes(), is_chosen);
    }
}
