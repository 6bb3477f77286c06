//! The metrics that are made of fields of INFO.

use headcount_command::server::info::InfoValue;

/// A metric, and the field that has its value.
pub(crate) struct Metric {
    pub(crate) field: &'static str,
    pub(crate) name: &'static str,
    pub(crate) kind: MetricKind,
    pub(crate) help: &'static str,
    pub(crate) labels: &'static [(&'static str, &'static str)],
    is_milliseconds: bool,
}

#[derive(Clone, Copy)]
pub(crate) enum MetricKind {
    Counter,
    Gauge,
    Histogram,
}

impl Metric {
    /// Converts the value of the field to the metric's unit; `None` if there is no number.
    pub(crate) fn number(&self, value: Option<&InfoValue>) -> Option<f64> {
        let number = value?.number()?;
        Some(if self.is_milliseconds { number / 1e3 } else { number })
    }

    const fn milliseconds(mut self) -> Metric {
        self.is_milliseconds = true;
        self
    }

    const fn labels(mut self, labels: &'static [(&'static str, &'static str)]) -> Metric {
        self.labels = labels;
        self
    }
}

const fn gauge(field: &'static str, name: &'static str, help: &'static str) -> Metric {
    Metric { field, name, kind: MetricKind::Gauge, help, labels: &[], is_milliseconds: false }
}

const fn counter(field: &'static str, name: &'static str, help: &'static str) -> Metric {
    Metric { kind: MetricKind::Counter, ..gauge(field, name, help) }
}

const CONFLICTS: &str = "Elements, locks and stream entries that another node has given out too.";

#[rustfmt::skip]
pub(crate) const TABLE: &[Metric] = &[
    gauge("uptime_in_seconds", "headcount_uptime_seconds", "Time since the server has started."),
    gauge("connected_clients", "headcount_clients_connected", "Connected clients."),
    gauge("maxclients", "headcount_clients_max", "Maximum number of clients."),
    gauge("blocked_clients", "headcount_clients_blocked", "Clients that wait in a blocking command."),
    gauge("tracking_clients", "headcount_clients_tracking", "Clients that use client-side caching."),
    gauge("pubsub_clients", "headcount_clients_pubsub", "Clients that are subscribed to channels."),
    counter("total_connections_received", "headcount_connections_total", "Connections that were accepted."),
    counter("rejected_connections", "headcount_connections_rejected_total", "Connections that were refused because of maxclients."),
    counter("evicted_clients", "headcount_clients_evicted_total", "Clients that were disconnected because of maxmemory-clients."),
    counter("total_commands_processed", "headcount_commands_processed_total", "Commands that were executed."),
    counter("total_error_replies", "headcount_error_replies_total", "Commands that were answered with an error."),
    counter("total_net_input_bytes", "headcount_net_input_bytes_total", "Bytes received from clients."),
    counter("total_net_output_bytes", "headcount_net_output_bytes_total", "Bytes sent to clients."),
    gauge("used_memory", "headcount_memory_used_bytes", "Memory that is allocated."),
    gauge("used_memory_peak", "headcount_memory_used_peak_bytes", "Most memory that was allocated so far."),
    gauge("used_memory_rss", "headcount_memory_resident_bytes", "Memory of the process in RAM."),
    gauge("used_memory_dataset", "headcount_memory_dataset_bytes", "Memory that the data takes."),
    gauge("maxmemory", "headcount_memory_max_bytes", "The limit maxmemory, or 0 for none."),
    gauge("total_system_memory", "headcount_memory_system_bytes", "Memory of the machine, or the limit of the container if that is less."),
    gauge("mem_clients_normal", "headcount_memory_clients_bytes", "Memory of the clients' buffers."),
    gauge("used_memory_vm_total", "headcount_memory_scripts_bytes", "Memory of the engines of scripts and functions."),
    counter("keyspace_hits", "headcount_keyspace_hits_total", "Reads of keys that existed."),
    counter("keyspace_misses", "headcount_keyspace_misses_total", "Reads of keys that did not exist."),
    counter("expired_keys", "headcount_keys_expired_total", "Keys that have expired."),
    counter("expired_subkeys", "headcount_members_expired_total", "Members and fields that have expired."),
    counter("evicted_keys", "headcount_keys_evicted_total", "Keys that were removed because of maxmemory."),
    counter("headcount_limits_allowed", "headcount_limits_allowed_total", "Requests that a limit has allowed."),
    counter("headcount_limits_refused", "headcount_limits_refused_total", "Requests that a limit has refused."),
    gauge("lazyfree_pending_objects", "headcount_lazyfree_pending_objects", "Values that wait for their memory to be freed."),
    gauge("headcount_once_tokens", "headcount_once_tokens", "Tokens that ONCE keeps, including those of other nodes."),
    gauge("headcount_once_tokens_max", "headcount_once_tokens_max", "Approximate number of tokens from which ONCE refuses new ones."),
    gauge("headcount_once_tokens_bytes", "headcount_once_tokens_bytes", "Approximate memory of the tokens that ONCE keeps."),
    gauge("headcount_once_replies_bytes", "headcount_once_replies_bytes", "Size of the replies above 1 kB that ONCE keeps."),
    gauge("events_recorder", "headcount_events_recorder", "1 if this node records the events and peaks of its group."),
    counter("events_recorded", "headcount_events_recorded_total", "Joins and leaves that this node has recorded."),
    gauge("events_wait_seconds", "headcount_events_wait_seconds", "Time for which events have been waiting to be recorded."),
    gauge("recording_memory", "headcount_recording_memory_bytes", "Memory that events and history take."),
    gauge("loading", "headcount_loading", "1 while the data is loaded."),
    gauge("isolated", "headcount_cluster_isolated", "1 while this new node has the data of no other node."),
    gauge("rdb_changes_since_last_save", "headcount_changes_since_snapshot", "Writes since the last snapshot."),
    gauge("rdb_last_save_time", "headcount_snapshot_last_timestamp_seconds", "When the last snapshot was taken."),
    gauge("rdb_last_bgsave_status", "headcount_snapshot_last_success", "1 if the last snapshot succeeded."),
    gauge("rdb_bgsave_in_progress", "headcount_snapshot_in_progress", "1 while a snapshot is taken."),
    counter("rdb_saves", "headcount_snapshots_total", "Snapshots that were taken."),
    gauge("headcount_last_backup_time", "headcount_backup_last_timestamp_seconds", "When the last backup of backup-interval was complete, or 0."),
    gauge("headcount_last_backup_status", "headcount_backup_last_success", "0 if the last backup has failed."),
    gauge("aof_last_write_status", "headcount_log_last_write_success", "1 if the last write to the log succeeded."),
    gauge("headcount_writes_refused", "headcount_writes_refused", "1 while all writes are refused, because the disk fails or maxmemory is reached."),
    gauge("aof_current_size", "headcount_log_size_bytes", "Size of the log on disk."),
    gauge("aof_buffer_length", "headcount_log_buffer_bytes", "Data that waits to be written to the log."),
    counter("aof_delayed_fsync", "headcount_log_delayed_fsyncs_total", "Writes that had to wait for a sync of the log."),
    counter("headcount_fsyncs", "headcount_log_fsyncs_total", "Syncs of the log."),
    gauge("pubsub_channels", "headcount_pubsub_channels", "Channels with subscribers."),
    gauge("pubsub_patterns", "headcount_pubsub_patterns", "Patterns with subscribers."),
    counter("pubsub_sent_to_peers", "headcount_pubsub_sent_to_peers_total", "Messages that were sent to peers."),
    counter("pubsub_dropped_for_peers", "headcount_pubsub_dropped_for_peers_total", "Messages that peers did not take in time."),
    counter("pubsub_received_from_peers", "headcount_pubsub_received_from_peers_total", "Messages that were received from peers."),
    gauge("tracking_total_keys", "headcount_tracking_keys", "Keys that are tracked for client-side caching."),
    counter("acl_access_denied_auth", "headcount_acl_denied_total", "Requests that the ACL has denied.").labels(&[("reason", "auth")]),
    counter("acl_access_denied_cmd", "headcount_acl_denied_total", "").labels(&[("reason", "command")]),
    counter("acl_access_denied_key", "headcount_acl_denied_total", "").labels(&[("reason", "key")]),
    counter("acl_access_denied_channel", "headcount_acl_denied_total", "").labels(&[("reason", "channel")]),
    counter("acl_access_denied_tls_cert", "headcount_acl_denied_total", "").labels(&[("reason", "tls-cert")]),
    counter("used_cpu_user", "headcount_cpu_seconds_total", "CPU time of the process.").labels(&[("mode", "user")]),
    counter("used_cpu_sys", "headcount_cpu_seconds_total", "").labels(&[("mode", "system")]),
    gauge("peers", "headcount_cluster_peers", "Other members of the cluster."),
    gauge("clocks_off", "headcount_cluster_clocks_off", "Peers whose clocks differ by more than cluster-clock-warning."),
    gauge("view_agreed", "headcount_cluster_view_agreed", "1 when all members agree on who is a member."),
    gauge("leaving", "headcount_cluster_leaving", "1 while the node hands everything over to leave the cluster."),
    gauge("is_primary", "headcount_primary", "1 on the primary of a group."),
    gauge("primary_needed", "headcount_primary_needed", "1 unless all keys are local and single-server-view is off."),
    counter("primary_failovers", "headcount_primary_failovers_total", "Changes of the group's primary that this node has seen."),
    gauge("primary_followers", "headcount_primary_followers", "Nodes that follow this one, within min-replicas-max-lag."),
    gauge("primary_lacks_quorum", "headcount_primary_lacks_quorum", "1 while decisions are refused for lack of a majority."),
    gauge("groups", "headcount_cluster_groups", "Groups of nodes that divide the keys."),
    gauge("slots", "headcount_cluster_slots", "Key slots that the node's group has."),
    gauge("slots_down", "headcount_cluster_slots_down", "Key slots of groups of which no node can be reached."),
    gauge("slots_moving", "headcount_cluster_slots_moving", "Key slots that are moving to another group."),
    counter("stream_batches", "headcount_cluster_batches_total", "Batches of changes that this node has sent."),
    gauge("data_age_ms", "headcount_cluster_data_age_seconds", "Age of the oldest write that this node may lack.").milliseconds(),
    gauge("window_bytes", "headcount_cluster_window_bytes", "Batches that are kept for peers that lag."),
    gauge("keys_waiting", "headcount_cluster_keys_waiting", "Changed keys that are not in a batch yet."),
    gauge("keys_in_doubt", "headcount_cluster_keys_in_doubt", "Always 0."),
    gauge("tombstones_waiting", "headcount_cluster_tombstones", "Keys with deletions that not all members have confirmed."),
    gauge("garbage_bytes", "headcount_cluster_garbage_bytes", "Deleted and expired data that waits for members."),
    gauge("garbage_bounded", "headcount_cluster_garbage_bounded", "1 if nothing of new keys is kept for absent members."),
    counter("full_resyncs", "headcount_cluster_full_resyncs_total", "Times that the node has fetched the whole state."),
    counter("sync_rounds", "headcount_cluster_sync_rounds_total", "Comparisons with peers."),
    counter("keys_pulled", "headcount_cluster_keys_pulled_total", "Keys that were fetched after a comparison."),
    counter("refused_stamps", "headcount_cluster_refused_stamps_total", "Batches that were refused because their timestamps were too far ahead."),
    counter("pop_conflicts", "headcount_cluster_conflicts_total", CONFLICTS).labels(&[("kind", "pop")]),
    counter("set_nx_conflicts", "headcount_cluster_conflicts_total", CONFLICTS).labels(&[("kind", "set_nx")]),
    counter("stream_id_conflicts", "headcount_cluster_conflicts_total", CONFLICTS).labels(&[("kind", "stream_id")]),
    counter("delivery_conflicts", "headcount_cluster_conflicts_total", CONFLICTS).labels(&[("kind", "delivery")]),
    counter("script_conflicts", "headcount_cluster_conflicts_total", CONFLICTS).labels(&[("kind", "script")]),
    counter("count_conflicts", "headcount_cluster_conflicts_total", CONFLICTS).labels(&[("kind", "count")]),
    counter("type_conflicts", "headcount_cluster_type_conflicts_total", "Keys that two nodes have created with different types."),
    gauge("linearizable_voters", "headcount_linearizable_voters", "Voters."),
    gauge("linearizable_log_has_failed", "headcount_linearizable_log_failed", "1 if the voter's log has failed."),
    gauge("linearizable_ranges_owned", "headcount_linearizable_ranges_owned", "Ranges of keys for which this node proposes."),
    gauge("linearizable_registers", "headcount_linearizable_keys", "Linearizable keys that this voter has stored."),
    counter("linearizable_operations", "headcount_linearizable_operations_total", "Operations on linearizable keys."),
    gauge("linearizable_operations_pending", "headcount_linearizable_operations_pending", "Operations that are not decided yet."),
    counter("linearizable_forwarded", "headcount_linearizable_forwarded_total", "Operations that were forwarded to another node."),
    counter("linearizable_rounds", "headcount_linearizable_rounds_total", "Rounds of messages to the voters."),
    counter("linearizable_prepares", "headcount_linearizable_prepares_total", "Rounds that took over a range."),
    counter("linearizable_conflicts", "headcount_linearizable_conflicts_total", "Rounds that another node has interrupted."),
    counter("linearizable_retries", "headcount_linearizable_retries_total", "Rounds that were repeated."),
    counter("linearizable_answered_under_lease", "headcount_linearizable_leased_reads_total", "Reads that were answered under a lease, without a round."),
    gauge("linearizable_leases_held", "headcount_linearizable_leases_held", "Leases that this node holds."),
    gauge("linearizable_leases_granted", "headcount_linearizable_leases_granted", "Leases that this voter has granted."),
    gauge("linearizable_tokens", "headcount_linearizable_tokens", "Tokens of ONCE for linearizable keys."),
    counter("linearizable_tokens_refused", "headcount_linearizable_tokens_refused_total", "Tokens that were refused because there were too many."),
    counter("linearizable_unknown", "headcount_linearizable_unknown_total", "Operations whose result is unknown."),
    counter("linearizable_no_quorum", "headcount_linearizable_no_quorum_total", "Operations that failed because too few voters answered."),
    gauge("linearizable_log_bytes", "headcount_linearizable_log_size_bytes", "Size of the voter's log."),
    counter("linearizable_fsyncs", "headcount_linearizable_fsyncs_total", "Syncs of the voter's log."),
];

/// Metrics of the fields that each peer has.
#[rustfmt::skip]
pub(crate) const PEER_METRICS: &[Metric] = &[
    gauge("link", "headcount_peer_connected", "1 if both connections with the peer are up."),
    gauge("health", "headcount_peer_alive", "1 if the peer is alive."),
    gauge("lag_ms", "headcount_peer_lag_seconds", "Age of the oldest write that the peer has not confirmed.").milliseconds(),
    gauge("data_age_ms", "headcount_peer_data_age_seconds", "Age of the oldest write of the peer that this node may lack.").milliseconds(),
    gauge("unconfirmed_batches", "headcount_peer_unconfirmed_batches", "Batches that the peer has not confirmed."),
    gauge("unconfirmed_deltas", "headcount_peer_unconfirmed_keys", "Changed keys in batches that the peer has not confirmed."),
    gauge("last_contact_ms", "headcount_peer_last_contact_seconds", "Time since the peer was last heard from.").milliseconds(),
    gauge("clock_offset_ms", "headcount_peer_clock_offset_seconds", "The peer's clock minus that of this node.").milliseconds(),
    gauge("round_trip_ms", "headcount_peer_round_trip_seconds", "The shortest of the recent round trips to the peer.").milliseconds(),
    counter("bytes_in", "headcount_peer_input_bytes_total", "Bytes received from the peer."),
    counter("bytes_out", "headcount_peer_output_bytes_total", "Bytes sent to the peer."),
];
