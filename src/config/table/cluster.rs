//! Directives of the cluster.

use super::Mutability::{AtRunTime, AtStart};
use super::text::{path_bytes, path_of};
use super::{
    Directive, DirectiveSection, INT_MAX, LONG_MAX, ValueKind, number, secret, secret_file, yes_no,
};
use crate::Secret;
use crate::cluster::{
    CLUSTER_PEER, set_announce, set_announce_host, set_group, set_node_id, set_region, set_zone,
    show_node_id,
};
use crate::number::Unit;
use crate::primary::{LOCAL_PREFIX, PRIMARY_PREFIX};
use crate::sentinel::MASTER_NAME;

pub(crate) const CLUSTER: DirectiveSection = DirectiveSection {
    title: "Cluster",
    directives: &[
        Directive::new(
            "availability-zone",
            AtRunTime,
            ValueKind::Text { get: |config| config.cluster_member.zone.clone(), set: set_zone },
            "Zone of this node, which INFO, HELLO and CLUSTER SLOTS show to clients that read from their own zone.
It also serves as the node's region, unless cluster-region is set.",
        ),
        Directive::new(
            "cluster-announce",
            AtStart,
            ValueKind::Text {
                get: |config| config.cluster_announce.address.clone().unwrap_or_default().into(),
                set: set_announce,
            },
            "Address of this node's cluster-port for other nodes, as host:port.
If empty, the host is the first `bind` address. If that address is a wildcard, the host is the local
address of the connection to the first peer. Set this directive if other nodes reach this node at
another address, such as behind NAT.",
        ),
        Directive::new(
            "cluster-announce-ip",
            AtRunTime,
            ValueKind::Text {
                get: |config| config.cluster_announce.host.clone().unwrap_or_default().into(),
                set: set_announce_host,
            },
            "Host that cluster clients are given for this node (CLUSTER SLOTS).
If empty, the host at which other nodes reach it.",
        ),
        Directive::new(
            "cluster-announce-port",
            AtRunTime,
            number!(cluster_announce.port, Plain, 0..=65535),
            "Port that cluster clients are given for this node; 0 for the value of `port`.
With `port 0`, this directive is also the default of cluster-announce-tls-port.",
        ),
        Directive::new(
            "cluster-announce-tls-port",
            AtRunTime,
            number!(cluster_announce.tls_port, Plain, 0..=65535),
            "Port that cluster clients are given for this node if they use TLS; 0 for the value of `tls-port`.",
        ),
        Directive::new(
            "cluster-clock-warning",
            AtRunTime,
            number!(cluster_clocks.warning_ms, Plain, 1..=INT_MAX),
            "Difference between a peer's clock and this node's, in milliseconds, above which INFO and the log warn.",
        ),
        Directive::new(
            "cluster-enabled",
            AtStart,
            yes_no!(cluster_member.redirects),
            "Whether this node sends clients to the group that has their keys, as a node of Redis Cluster does (MOVED).
Only cluster clients understand MOVED. With `no`, the node forwards such commands. `yes` needs a
cluster-port, and turns single-server-view off on this node.",
        ),
        Directive::new(
            "cluster-fold-writers",
            AtRunTime,
            yes_no!(cluster_lag.folds_writers),
            "Whether the cluster combines the subtotals that a counter keeps for crashed or replaced nodes.
Combining saves memory, and changes no value. It happens only if all nodes have `yes`.",
        ),
        Directive::new(
            "cluster-garbage-budget",
            AtRunTime,
            number!(cluster_lag.garbage_budget_bytes, Memory, 0..=LONG_MAX),
            "Bytes of deleted and expired data that a node keeps for absent nodes before it begins to save memory.
Above the budget, the node keeps no trace of keys and members that are both created and deleted during the absence.
The budget is at most a quarter of what is left of maxmemory.",
        ),
        Directive::new(
            "cluster-group",
            AtStart,
            ValueKind::Text { get: |config| config.cluster_member.group.clone().into(), set: set_group },
            "Group of this node: the nodes of a group hold the same keys. Up to 32 letters, digits, _ and -.
The group `main` has all keys until `headcount rebalance` or CLUSTER MIGRATESLOTS moves some to another
one. A node stays in its group for as long as its `dir` lives.",
        ),
        Directive::new(
            "cluster-max-stamp-ahead",
            AtRunTime,
            number!(cluster_clocks.max_stamp_ahead_ms, Plain, 1..=INT_MAX),
            "Maximum time in milliseconds by which a peer's writes may be timestamped ahead of this node's clock.
Writes beyond that are refused, and wait at the peer until the clocks agree better. Otherwise a node
whose clock is far ahead would win every conflict between SETs.",
        ),
        Directive::new(
            "cluster-node-id",
            AtStart,
            ValueKind::Text { get: show_node_id, set: set_node_id },
            "ID of this node in its cluster, 1 to 8 hexadecimal digits. It must be unique in the cluster.
If empty, a random ID is generated and stored in `dir`, in the file `node-<cluster-port>.id`.",
        ),
        Directive::new(
            "cluster-node-timeout",
            AtRunTime,
            number!(cluster_node_timeout_ms, Plain, 100..=INT_MAX),
            "Milliseconds of silence after which a peer is considered unreachable.
This node reports the peer and keeps trying to reconnect. A starting node that cannot fetch the data
from any peer within this time serves clients without it.",
        ),
        Directive::new(
            "cluster-peer",
            AtStart,
            ValueKind::Words(CLUSTER_PEER),
            "Address of another node's cluster-port, as host:port. The line may be repeated.
One peer is enough to join: the node learns the others from it. A name that resolves to several
addresses stands for several nodes. CLUSTER MEET adds a peer at run time. `\"\"` clears the peers of
earlier lines.",
        ),
        Directive::new(
            "cluster-port",
            AtStart,
            number!(cluster_port, Plain, 0..=65535),
            "TCP port for connections from other nodes; 0 to run without a cluster.
The node listens on the addresses that `bind` has at startup. In protected mode, it refuses other
machines unless cluster-secret is set. In Redis, 0 means port + 10000.",
        ),
        Directive::new(
            "cluster-region",
            AtRunTime,
            ValueKind::Text { get: |config| config.cluster_member.region.clone().into(), set: set_region },
            "Region of this node: up to 64 letters, digits, _, - and dots. If empty, it is the availability-zone.
A node forwards commands to nodes of its own region, fetches its data there, and sends less to other
regions. WAIT with REGIONS counts them. Either all nodes of a cluster should have a region, or none.",
        ),
        Directive::new(
            "cluster-secret",
            AtRunTime,
            secret!(Cluster),
            "Secret shared by all nodes of a cluster. Nodes that do not know it are refused.
It is never sent. It authenticates nodes, but does not encrypt. When it changes, connections to
other nodes are closed, and only nodes with the new secret can reconnect. A node that
restricts its clients by a password or by permissions needs a secret.",
        )
        .sensitive(),
        Directive::new(
            "cluster-secret-file",
            AtStart,
            secret_file!(Cluster),
            "File whose only line is the cluster-secret. It works as requirepass-file does.",
        ),
        Directive::new(
            "cluster-sync-interval",
            AtRunTime,
            number!(cluster_sync_interval_s, Plain, 1..=INT_MAX),
            "Seconds between two attempts to fetch the writes of an unreachable node from another peer.
If no write is known to be missing, a node compares its data with one peer after 60 times this interval.",
        ),
        Directive::new(
            "cluster-window",
            AtRunTime,
            number!(cluster_lag.window_bytes, Memory, 1 << 20..=LONG_MAX),
            "Maximum size in bytes of the changes that a node keeps for peers that lag behind.
A peer that lags further behind is brought up to date by comparing the data instead. These changes do not count
towards maxmemory. They are also limited to the larger of two sizes: half of the unused part of maxmemory, and a
sixteenth of maxmemory.",
        ),
        Directive::new(
            "local-prefix",
            AtRunTime,
            ValueKind::Words(LOCAL_PREFIX),
            "All commands on keys whose names start with this prefix run on the client's node; * for all keys.
These commands wait for no other node, and work without a majority. But two nodes can then hand out
the same lock or job, and a read can miss a write on another node. If a key also has a
primary-prefix, the longer prefix decides. All nodes need the same prefixes.
The syntax of prefixes is the same as for primary-prefix.",
        ),
        Directive::new(
            "min-replicas-max-lag",
            AtRunTime,
            number!(one_address.rules.min_replicas_max_lag_s, Plain, 0..=INT_MAX),
            "Maximum lag in seconds of a node that counts for min-replicas-to-write; 0 turns that check off.
A node that has been silent for cluster-node-timeout never counts.",
        )
        .aliases(&["min-slaves-max-lag"]),
        Directive::new(
            "min-replicas-to-write",
            AtRunTime,
            number!(one_address.rules.min_replicas_to_write, Plain, 0..=INT_MAX),
            "Minimum number of nodes that must follow the primary, or writes to keys of primary-prefix get NOREPLICAS.",
        )
        .aliases(&["min-slaves-to-write"]),
        Directive::new(
            "node-forget-after",
            AtRunTime,
            number!(node_forget_after_s, Plain, 0..=INT_MAX),
            "Seconds of absence after which a node is removed from the cluster; 0 for never. Values from 1 to 59 act as 60.
Removal is final: writes that only the removed node has are lost.
If all nodes of a group are absent, only CLUSTER FORGET removes them.",
        ),
        Directive::new(
            "primary-prefix",
            AtRunTime,
            ValueKind::Words(PRIMARY_PREFIX),
            "All commands on keys whose names start with this prefix run on the primary, even INCR and GET; * for all keys.
The reply of INCR is then an id, and a limit is exact. These keys need a majority. The line may
be repeated; `\"\"` clears the prefixes of earlier lines. All nodes need the same prefixes. Prefixes
are separated by blanks, and are not patterns. A prefix cannot contain any of `# , ; * ' \\`, begin with
`-`, `=`, `[`, `//`, `${` or `$(`, or end with `.conf`.",
        ),
        Directive::new(
            "primary-quorum",
            AtRunTime,
            yes_no!(one_address.rules.quorum),
            "Whether a primary waits with its reply until a majority of its group has the write.
With `yes` there are never two primaries, and a node without a majority answers NOQUORUM to decisions,
such as SET NX, pops and scripts. With `no`, each side of a partition has a primary, so a lock can have
two holders. All nodes need the same value.",
        ),
        Directive::new(
            "replica-priority",
            AtRunTime,
            number!(one_address.rules.priority, Plain, 0..=INT_MAX),
            "Of equally healthy nodes, the one with the lowest number is the primary of its group.
A node with 0 has the role only while no other node can.",
        )
        .aliases(&["slave-priority"]),
        Directive::new(
            "report-replica-role",
            AtRunTime,
            yes_no!(one_address.report_replica_role),
            "Whether INFO, ROLE and HELLO report a replica on all nodes but the primary of each group.
With `no`, every node reports a master. Clients and load balancers that check the role need `yes`
on all nodes. Every node accepts writes either way.",
        ),
        Directive::new(
            "sentinel-master-name",
            AtRunTime,
            ValueKind::Words(MASTER_NAME),
            "The names by which Sentinel clients know the primary; `mymaster` if there is none. SENTINEL
answers for any name, but redis-py looks for its name in the list of SENTINEL MASTERS. The line may
be repeated; `\"\"` clears the names of earlier lines.",
        ),
        Directive::new(
            "single-server-view",
            AtRunTime,
            yes_no!(one_address.single_server_view),
            "Whether Pub/Sub, notifications, client-side caching, the script cache, DBSIZE, KEYS, SCAN and RANDOMKEY cover the cluster.
This is for clients that know of one server only, as behind a load balancer. Cluster clients add up
the replies of the nodes themselves, so `cluster-enabled yes` turns the view off. All nodes need the
same value.",
        ),
    ],
};
