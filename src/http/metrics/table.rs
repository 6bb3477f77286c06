//! All metrics, and the fields of INFO that they are made of or that Redis lacks. The tables of
//! docs/reference/metrics.md are generated from these rows.

use super::row::{Row, computed, counter, gauge, info};

/// The rows whose fields stand at the top level of INFO, under their titles in the manual.
pub const SECTIONS: &[(&str, &[Row])] = &[
    ("Server", SERVER),
    ("Clients and commands", CLIENTS),
    ("Keys and memory", KEYS_AND_MEMORY),
    ("Disk", DISK),
    ("Cluster", CLUSTER),
    ("Groups and primaries", GROUPS),
    ("Linearizable keys", LINEARIZABLE),
];

pub(super) const BUILD_INFO: Row =
    computed("headcount_build_info", "Version of the server.").by(&["version"]);
pub(super) const NODE_INFO: Row =
    computed("headcount_node_info", "The id, the address and the group of this node.")
        .by(&["node_id", "address", "group"]);
pub(super) const NODE_REGION: Row =
    computed("headcount_node_region_info", "The region and the zone of this node.")
        .by(&["region", "zone"]);
pub(super) const PROBLEM: Row = computed(
    "headcount_problem",
    "Severity of each kind of problem: 0 absent, 1 hint, 2 warning, 3 critical.",
)
.by(&["kind"]);
pub(super) const CERTIFICATE_EXPIRY: Row = computed(
    "headcount_tls_certificate_expiry_timestamp_seconds",
    "When the first of the TLS certificates and authorities expires.",
);
pub(super) const COMMAND_DURATION: Row =
    computed("headcount_command_duration_seconds", "A histogram of the time that commands took.")
        .histogram()
        .by(&["command"]);
pub(super) const COMMAND_REJECTED: Row =
    counter("", "headcount_command_rejected_total", "Calls that were refused before they ran.")
        .by(&["command"]);
pub(super) const COMMAND_FAILED: Row =
    counter("", "headcount_command_failed_total", "Calls that returned an error.").by(&["command"]);
pub(super) const KEYS: Row = computed("headcount_keys", "Keys in each database.").by(&["db"]);
pub(super) const KEYS_EXPIRING: Row =
    computed("headcount_keys_expiring", "Keys with an expiry time in each database.").by(&["db"]);

#[rustfmt::skip]
const SERVER: &[Row] = &[
    BUILD_INFO,
    NODE_INFO,
    PROBLEM,
    info("headcount_version", "The version of Headcount. redis_version is the version of Redis that it imitates."),
    gauge("uptime_in_seconds", "headcount_uptime_seconds", "Time since the server started."),
    gauge("loading", "headcount_loading", "1 while the node loads its data."),
    gauge("isolated", "headcount_cluster_isolated", "1 while this new node has not got the data of any other node."),
    gauge("headcount_writes_refused", "headcount_writes_refused", "1 while all writes are refused, because the disk fails or maxmemory is reached."),
    counter("used_cpu_user", "headcount_cpu_seconds_total", "CPU time of the process.").by(&["mode"]).of("user"),
    counter("used_cpu_sys", "headcount_cpu_seconds_total", "").by(&["mode"]).of("system"),
    CERTIFICATE_EXPIRY,
];

#[rustfmt::skip]
const CLIENTS: &[Row] = &[
    gauge("connected_clients", "headcount_clients_connected", "Connected clients."),
    gauge("maxclients", "headcount_clients_max", "Maximum number of clients."),
    gauge("blocked_clients", "headcount_clients_blocked", "Clients that wait in a blocking command."),
    gauge("tracking_clients", "headcount_clients_tracking", "Clients that use client-side caching."),
    gauge("pubsub_clients", "headcount_clients_pubsub", "Clients that are subscribed to channels."),
    counter("evicted_clients", "headcount_clients_evicted_total", "Clients that were disconnected because of maxmemory-clients."),
    counter("total_connections_received", "headcount_connections_total", "Connections that were accepted."),
    counter("rejected_connections", "headcount_connections_rejected_total", "Connections that were refused because of maxclients."),
    counter("total_net_input_bytes", "headcount_net_input_bytes_total", "Bytes received from clients."),
    counter("total_net_output_bytes", "headcount_net_output_bytes_total", "Bytes sent to clients."),
    counter("total_commands_processed", "headcount_commands_processed_total", "Commands that were executed."),
    COMMAND_DURATION,
    COMMAND_REJECTED,
    COMMAND_FAILED,
    counter("total_error_replies", "headcount_error_replies_total", "Commands that were answered with an error."),
    counter("acl_access_denied_auth", "headcount_acl_denied_total", "Requests that the ACL has denied.").by(&["reason"]).of("auth"),
    counter("acl_access_denied_cmd", "headcount_acl_denied_total", "").by(&["reason"]).of("command"),
    counter("acl_access_denied_key", "headcount_acl_denied_total", "").by(&["reason"]).of("key"),
    counter("acl_access_denied_channel", "headcount_acl_denied_total", "").by(&["reason"]).of("channel"),
    counter("acl_access_denied_tls_cert", "headcount_acl_denied_total", "").by(&["reason"]).of("tls-cert"),
    counter("headcount_limits_allowed", "headcount_limits_allowed_total", "Requests that a limit has allowed."),
    counter("headcount_limits_refused", "headcount_limits_refused_total", "Requests that a limit has refused."),
    gauge("pubsub_channels", "headcount_pubsub_channels", "Channels with subscribers."),
    gauge("pubsub_patterns", "headcount_pubsub_patterns", "Patterns with subscribers."),
    counter("pubsub_sent_to_peers", "headcount_pubsub_sent_to_peers_total", "Messages that were sent to peers."),
    counter("pubsub_dropped_for_peers", "headcount_pubsub_dropped_for_peers_total", "Messages that were dropped because a peer was too slow."),
    counter("pubsub_received_from_peers", "headcount_pubsub_received_from_peers_total", "Messages that were received from peers."),
    gauge("tracking_total_keys", "headcount_tracking_keys", "Keys that are tracked for client-side caching."),
];

#[rustfmt::skip]
const KEYS_AND_MEMORY: &[Row] = &[
    KEYS,
    KEYS_EXPIRING,
    counter("keyspace_hits", "headcount_keyspace_hits_total", "Reads of keys that existed."),
    counter("keyspace_misses", "headcount_keyspace_misses_total", "Reads of keys that did not exist."),
    counter("expired_keys", "headcount_keys_expired_total", "Keys that have expired."),
    counter("evicted_keys", "headcount_keys_evicted_total", "Keys that were removed because of maxmemory."),
    counter("expired_subkeys", "headcount_members_expired_total", "Members and fields that have expired."),
    gauge("used_memory", "headcount_memory_used_bytes", "Memory that is allocated."),
    gauge("used_memory_peak", "headcount_memory_used_peak_bytes", "The highest value of used_memory so far."),
    gauge("used_memory_rss", "headcount_memory_resident_bytes", "Memory of the process in RAM."),
    gauge("used_memory_dataset", "headcount_memory_dataset_bytes", "Memory that the data takes."),
    gauge("maxmemory", "headcount_memory_max_bytes", "The limit maxmemory, or 0 for none."),
    gauge("total_system_memory", "headcount_memory_system_bytes", "Memory of the machine, or the limit of the container if that is less."),
    gauge("mem_clients_normal", "headcount_memory_clients_bytes", "Memory of the clients' buffers."),
    gauge("used_memory_vm_total", "headcount_memory_scripts_bytes", "Memory of the engines of scripts and functions."),
    gauge("lazyfree_pending_objects", "headcount_lazyfree_pending_objects", "Values that wait for their memory to be freed."),
    gauge("headcount_once_tokens", "headcount_once_tokens", "Tokens that ONCE keeps, including those of other nodes."),
    gauge("headcount_once_tokens_max", "headcount_once_tokens_max", "Approximate number of tokens at which ONCE refuses new tokens."),
    gauge("headcount_once_tokens_bytes", "headcount_once_tokens_bytes", "Approximate memory of the tokens that ONCE keeps."),
    gauge("headcount_once_replies_bytes", "headcount_once_replies_bytes", "Size of the replies above 1 kB that ONCE keeps."),
    gauge("events_recorder", "headcount_events_recorder", "1 if this node records the events and peaks of its group."),
    counter("events_recorded", "headcount_events_recorded_total", "Joins and leaves that this node has recorded."),
    gauge("events_wait_seconds", "headcount_events_wait_seconds", "Time for which events have been waiting to be recorded."),
    gauge("recording_memory", "headcount_recording_memory_bytes", "Memory that events and history take."),
];

#[rustfmt::skip]
const DISK: &[Row] = &[
    info("headcount_durability", "What reaches the disk: memory-only, snapshots, or the value of appendfsync."),
    gauge("rdb_changes_since_last_save", "headcount_changes_since_snapshot", "Writes since the last snapshot."),
    gauge("rdb_last_save_time", "headcount_snapshot_last_timestamp_seconds", "When the last snapshot was taken."),
    gauge("rdb_last_bgsave_status", "headcount_snapshot_last_success", "Whether the last snapshot succeeded."),
    gauge("rdb_bgsave_in_progress", "headcount_snapshot_in_progress", "1 while a snapshot is taken."),
    counter("rdb_saves", "headcount_snapshots_total", "Snapshots that were taken."),
    gauge("headcount_last_backup_time", "headcount_backup_last_timestamp_seconds", "When the last scheduled backup was complete, or 0."),
    gauge("headcount_last_backup_status", "headcount_backup_last_success", "Whether the last scheduled backup succeeded."),
    gauge("aof_last_write_status", "headcount_log_last_write_success", "Whether the last write to the log succeeded."),
    gauge("aof_current_size", "headcount_log_size_bytes", "Size of the log on disk."),
    gauge("aof_buffer_length", "headcount_log_buffer_bytes", "Data that waits to be written to the log."),
    counter("aof_delayed_fsync", "headcount_log_delayed_fsyncs_total", "Writes that had to wait for a sync of the log."),
    counter("headcount_fsyncs", "headcount_log_fsyncs_total", "Syncs of the log."),
];

#[rustfmt::skip]
const CLUSTER: &[Row] = &[
    info("node_id", "The id of this node."),
    info("node_epoch", "The epoch under which this node stores its own increments."),
    info("node_incarnation", "Identifies the data of this node. It changes when the node starts empty."),
    info("node_address", "The address that this node announces to other nodes."),
    info("region", "The region of this node, or empty."),
    NODE_REGION,
    gauge("peers", "headcount_cluster_peers", "Other nodes of the cluster."),
    gauge("clocks_off", "headcount_cluster_clocks_off", "Peers whose clocks differ by more than cluster-clock-warning."),
    gauge("view_agreed", "headcount_cluster_view_agreed", "1 when all nodes agree on which nodes belong to the cluster."),
    gauge("leaving", "headcount_cluster_leaving", "1 while the node hands its writes over after CLUSTER LEAVE."),
    info("rejoin_waits_for", "The ids of the nodes that this node must reach before it can rejoin."),
    info("catch_up_percent", "How much of the data a starting node has fetched."),
    info("catch_up_seconds_left", "How long a starting node still needs to fetch the data."),
    gauge("data_age_ms", "headcount_cluster_data_age_seconds", "Age of the oldest write that this node may lack.").milliseconds(),
    counter("stream_batches", "headcount_cluster_batches_total", "Batches of changes that this node has sent."),
    gauge("window_bytes", "headcount_cluster_window_bytes", "Size of the batches that this node keeps for peers that lag."),
    gauge("keys_waiting", "headcount_cluster_keys_waiting", "Changed keys that are not in a batch yet."),
    gauge("keys_in_doubt", "headcount_cluster_keys_in_doubt", "Always 0."),
    gauge("tombstones_waiting", "headcount_cluster_tombstones", "Keys with deletions that not all nodes have confirmed."),
    gauge("garbage_bytes", "headcount_cluster_garbage_bytes", "Approximate size of the deleted and expired data that is kept for absent nodes."),
    gauge("garbage_bounded", "headcount_cluster_garbage_bounded", "1 if new keys and members no longer add to garbage_bytes."),
    counter("full_resyncs", "headcount_cluster_full_resyncs_total", "Times that the node has fetched all data from a peer."),
    counter("sync_rounds", "headcount_cluster_sync_rounds_total", "Times that the node has compared its data with a peer."),
    counter("keys_pulled", "headcount_cluster_keys_pulled_total", "Keys that were fetched after a comparison."),
    counter("refused_stamps", "headcount_cluster_refused_stamps_total", "Batches that were refused because their timestamps were too far ahead."),
    counter("pop_conflicts", "headcount_cluster_conflicts_total", "Jobs, locks and stream ids that both this node and another node have given out.").by(&["kind"]).of("pop"),
    counter("set_nx_conflicts", "headcount_cluster_conflicts_total", "").by(&["kind"]).of("set_nx"),
    counter("stream_id_conflicts", "headcount_cluster_conflicts_total", "").by(&["kind"]).of("stream_id"),
    counter("delivery_conflicts", "headcount_cluster_conflicts_total", "").by(&["kind"]).of("delivery"),
    counter("script_conflicts", "headcount_cluster_conflicts_total", "").by(&["kind"]).of("script"),
    counter("count_conflicts", "headcount_cluster_conflicts_total", "").by(&["kind"]).of("count"),
    counter("type_conflicts", "headcount_cluster_type_conflicts_total", "Keys that two nodes have created with different types."),
];

#[rustfmt::skip]
const GROUPS: &[Row] = &[
    info("group", "The group of this node."),
    gauge("groups", "headcount_cluster_groups", "Groups of nodes that divide the keys."),
    gauge("slots", "headcount_cluster_slots", "Key slots that the node's group has."),
    gauge("slots_down", "headcount_cluster_slots_down", "Key slots whose group has no reachable node."),
    gauge("slots_moving", "headcount_cluster_slots_moving", "Key slots that are moving to another group."),
    info("moves_wait_for", "What a move of key slots is waiting for."),
    info("data_lost_in", "The groups that have started again without their data."),
    info("cross_slot_commands", "Calls with keys in several slots, as in exec=1,sunion=3. Such calls fail once there are several groups."),
    gauge("is_primary", "headcount_primary", "1 on the primary of a group."),
    info("primary_node", "The id of the primary, or empty if this node knows of no primary with a majority."),
    info("primary_voters", "The ids of the nodes of which the primary needs a majority."),
    gauge("primary_needed", "headcount_primary_needed", "1 if the group needs a primary, as it does by default."),
    counter("primary_failovers", "headcount_primary_failovers_total", "Changes of the group's primary that this node has seen, planned ones included."),
    gauge("primary_followers", "headcount_primary_followers", "Nodes that follow this primary, and lag by at most min-replicas-max-lag."),
    gauge("primary_lacks_quorum", "headcount_primary_lacks_quorum", "1 while this node lacks a majority, and so refuses SET NX, pops and scripts."),
];

#[rustfmt::skip]
const LINEARIZABLE: &[Row] = &[
    info("linearizable_enabled", "1 if linearizable keys are configured."),
    info("linearizable_node", "The id of this node as a voter."),
    info("linearizable_is_voter", "Whether this node votes."),
    info("linearizable_configuration", "Grows with each change of voters. It is 0 until all voters have connected."),
    gauge("linearizable_voters", "headcount_linearizable_voters", "Number of voters."),
    info("linearizable_read_quorum", "Voters that a read needs."),
    info("linearizable_write_quorum", "Voters that a write needs."),
    info("linearizable_voters_missing", "The addresses of the voters that have never connected."),
    info("linearizable_nodes_with_other_rules", "Nodes that are ignored because their prefixes or voters differ."),
    gauge("linearizable_log_has_failed", "headcount_linearizable_log_failed", "Whether the voter's log has failed."),
    gauge("linearizable_ranges_owned", "headcount_linearizable_ranges_owned", "How many of the 256 ranges of keys this node owns."),
    info("linearizable_owner0", "One line for each owner of ranges. slots=0-63@7 means slots 0 to 63, since round 7."),
    gauge("linearizable_registers", "headcount_linearizable_keys", "Linearizable keys that this voter stores, deleted keys included."),
    counter("linearizable_operations", "headcount_linearizable_operations_total", "Operations on linearizable keys."),
    gauge("linearizable_operations_pending", "headcount_linearizable_operations_pending", "Operations that are not decided yet."),
    counter("linearizable_forwarded", "headcount_linearizable_forwarded_total", "Operations that were forwarded to another node."),
    info("linearizable_forwarded_here", "Operations that other nodes have forwarded to this node."),
    info("linearizable_forwards_pending", "Forwarded operations that wait for their reply."),
    info("linearizable_forwards_lost", "Operations that were forwarded to a node that then fell silent."),
    info("linearizable_letters_dropped", "Messages between voters that were dropped."),
    counter("linearizable_rounds", "headcount_linearizable_rounds_total", "Rounds of messages to the voters."),
    counter("linearizable_prepares", "headcount_linearizable_prepares_total", "Rounds that took over a range."),
    counter("linearizable_conflicts", "headcount_linearizable_conflicts_total", "Rounds that another node has interrupted."),
    counter("linearizable_retries", "headcount_linearizable_retries_total", "Rounds that were repeated."),
    info("linearizable_prepare_percentiles_usec", "Duration of the rounds that take over a range."),
    info("linearizable_accept_percentiles_usec", "Duration of the rounds that store a value."),
    info("linearizable_read_write_backs", "Reads that first had to store their value on more voters."),
    info("linearizable_read_write_backs_refused", "Such writes that the voters refused."),
    counter("linearizable_answered_under_lease", "headcount_linearizable_leased_reads_total", "Reads that the owner of a range has answered alone, under a lease."),
    gauge("linearizable_leases_held", "headcount_linearizable_leases_held", "Leases that this node holds."),
    gauge("linearizable_leases_granted", "headcount_linearizable_leases_granted", "Leases that this voter has granted."),
    gauge("linearizable_tokens", "headcount_linearizable_tokens", "Tokens of ONCE for linearizable keys."),
    counter("linearizable_tokens_refused", "headcount_linearizable_tokens_refused_total", "Tokens that were refused because there were too many."),
    counter("linearizable_unknown", "headcount_linearizable_unknown_total", "Operations whose result is unknown."),
    counter("linearizable_no_quorum", "headcount_linearizable_no_quorum_total", "Operations that failed because too few voters answered."),
    gauge("linearizable_log_bytes", "headcount_linearizable_log_size_bytes", "Size of the voter's log."),
    counter("linearizable_fsyncs", "headcount_linearizable_fsyncs_total", "Syncs of the voter's log."),
];

const PEER: &[&str] = &["peer", "address"];
pub(super) const PEER_INFO: Row =
    computed("headcount_peer_info", "The group of the peer.").by(&["peer", "address", "group"]);
pub(super) const PEER_REGION: Row =
    computed("headcount_peer_region_info", "The region of the peer.")
        .by(&["peer", "address", "region"]);
pub(super) const PEER_TUNNELLED: Row =
    computed("headcount_peer_tunnelled", "1 if the peer is reached only through another node.")
        .by(PEER);

/// The rows whose fields are parts of a line of INFO such as `peer0`.
#[rustfmt::skip]
pub const PEER_ROWS: &[Row] = &[
    info("node", "The id of the peer."),
    info("addr", "The address of its cluster-port."),
    info("group", "Its group."),
    PEER_INFO,
    info("region", "Its region, or empty if this node does not know of one."),
    PEER_REGION,
    info("relay", "The id of the node through which the peer is reached while the direct link is broken."),
    PEER_TUNNELLED,
    info("syncing", "1 while this node fetches data from the peer."),
    gauge("health", "headcount_peer_alive", "1 if the peer is alive. INFO says alive, suspect or down.").by(PEER),
    gauge("link", "headcount_peer_connected", "1 if both connections with the peer are up. INFO says up, down, or in or out if only one is up.").by(PEER),
    gauge("lag_ms", "headcount_peer_lag_seconds", "Age of the oldest write that the peer has not confirmed.").milliseconds().by(PEER),
    gauge("data_age_ms", "headcount_peer_data_age_seconds", "Age of the oldest write of the peer that this node may lack.").milliseconds().by(PEER),
    gauge("unconfirmed_batches", "headcount_peer_unconfirmed_batches", "Batches that the peer has not confirmed.").by(PEER),
    gauge("unconfirmed_deltas", "headcount_peer_unconfirmed_keys", "Changed keys in batches that the peer has not confirmed.").by(PEER),
    gauge("last_contact_ms", "headcount_peer_last_contact_seconds", "Time since the peer was last heard from.").milliseconds().by(PEER),
    gauge("clock_offset_ms", "headcount_peer_clock_offset_seconds", "The peer's clock minus that of this node.").milliseconds().by(PEER),
    gauge("round_trip_ms", "headcount_peer_round_trip_seconds", "The shortest of the recent round trips to the peer.").milliseconds().by(PEER),
    counter("bytes_in", "headcount_peer_input_bytes_total", "Bytes received from the peer.").by(PEER),
    counter("bytes_out", "headcount_peer_output_bytes_total", "Bytes sent to the peer.").by(PEER),
];

pub(super) const GROUP_REACHABLE: Row = computed(
    "headcount_group_nodes_reachable",
    "Nodes of the group that this node reaches, including this node.",
)
.by(&["group"]);
pub(super) const GROUP_DATA_LOST: Row =
    computed("headcount_group_data_lost", "1 when the group has started again without its data.")
        .by(&["group"]);

/// The rows whose fields are parts of a line of INFO such as `group0`.
#[rustfmt::skip]
pub const GROUP_ROWS: &[Row] = &[
    info("name", "The name of the group."),
    gauge("nodes", "headcount_group_nodes", "Nodes of the group.").by(&["group"]),
    GROUP_REACHABLE,
    gauge("slots", "headcount_group_slots", "Key slots that the group has.").by(&["group"]),
    info("ranges", "The numbers of these slots."),
    gauge("arriving", "headcount_group_slots_arriving", "Key slots that are moving to the group.").by(&["group"]),
    GROUP_DATA_LOST,
];
