//! Directives of the network and of the limits for clients.

use std::path::Path;

use super::Mutability::{AtRunTime, AtStart};
use super::text::{path_bytes, path_of};
use super::{
    Directive, DirectiveSection, INT_MAX, LONG_MAX, UINT_MAX, ValueKind, number, optional_path,
    yes_no,
};
use crate::number::Unit;
use crate::special::{BIND, CLIENT_OUTPUT_BUFFER_LIMIT, set_source_address, show_source_address};

pub(crate) const NETWORK: DirectiveSection = DirectiveSection {
    title: "Network",
    directives: &[
        Directive::new(
            "bind",
            AtRunTime,
            ValueKind::Words(BIND),
            "Addresses to listen on.
`*` stands for all IPv4 addresses, `::*` for all IPv6 addresses, `\"\"` for none. With a `-` prefix,
an address may be unavailable on this machine. Without a configuration file, Redis listens on all
addresses, but Headcount only on loopback.",
        ),
        Directive::new(
            "bind-source-addr",
            AtRunTime,
            ValueKind::Text { get: show_source_address, set: set_source_address },
            "Local IP address for connections to peers; if empty, the system chooses it.
It must belong to this machine. It is not used for peers of the other IP version.",
        ),
        Directive::new(
            "port",
            AtRunTime,
            number!(port, Plain, 0..=65535),
            "TCP port for clients; 0 to disable TCP.",
        ),
        Directive::new(
            "protected-mode",
            AtRunTime,
            yes_no!(protected_mode),
            "Whether clients from other machines are refused while no password is set.",
        ),
        Directive::new(
            "tcp-backlog",
            AtStart,
            number!(tcp.backlog, Plain, 0..=INT_MAX),
            "Maximum number of connections that wait to be accepted.
The kernel's net.core.somaxconn limits it too.",
        ),
        Directive::new(
            "tcp-keepalive",
            AtRunTime,
            number!(tcp.keepalive_s, Plain, 0..=INT_MAX),
            "Seconds of silence after which TCP keepalive probes are sent to a client; 0 for never.",
        ),
        Directive::new(
            "timeout",
            AtRunTime,
            number!(timeout_s, Plain, 0..=INT_MAX),
            "Seconds after which an idle client is disconnected; 0 for never.
Subscribers, monitors and blocked clients do not count as idle.",
        ),
        Directive::new(
            "unixsocket",
            AtStart,
            optional_path!(unix_socket.path),
            "Path of a Unix socket to listen on; none if empty.",
        ),
        Directive::new(
            "unixsocketperm",
            AtStart,
            number!(unix_socket.permissions, Octal, 0..=0o777),
            "Permissions of the Unix socket, in octal; 0 to leave them to the umask.",
        ),
    ],
};

pub(crate) const CLIENTS: DirectiveSection = DirectiveSection {
    title: "Clients",
    directives: &[
        Directive::new(
            "client-output-buffer-limit",
            AtRunTime,
            ValueKind::Words(CLIENT_OUTPUT_BUFFER_LIMIT),
            "Maximum output that may wait for a client that reads too slowly.
The classes are normal, replica and pubsub. A client is disconnected immediately above the hard
limit, and after soft-seconds above the soft limit; 0 disables a limit. Classes that are not named
keep their limits. Redis does not limit normal clients (0 0 0); Headcount does, so that a client
that does not read cannot use up all memory. For Pub/Sub messages, a hard limit of 0 means 1gb.",
        ),
        Directive::new(
            "client-query-buffer-limit",
            AtRunTime,
            number!(client_query_buffer_limit_bytes, Memory, 1 << 20..=LONG_MAX),
            "Maximum input that is buffered for a client: an incomplete request, and commands queued by MULTI.",
        ),
        Directive::new(
            "maxclients",
            AtRunTime,
            number!(maxclients, Plain, 1..=UINT_MAX),
            "Maximum number of connected clients.",
        ),
        Directive::new(
            "proto-max-bulk-len",
            AtRunTime,
            number!(proto_max.bulk_len_bytes, Memory, 1 << 20..=LONG_MAX),
            "Maximum size of one argument in a request, and of a string value.",
        ),
        Directive::new(
            "proto-max-multibulk-len",
            AtRunTime,
            number!(proto_max.multibulk_len, Plain, 1024..=INT_MAX),
            "Maximum number of arguments in a request.
Redis does not have this directive: its limit is fixed.",
        ),
        Directive::new(
            "tracking-table-max-keys",
            AtRunTime,
            number!(tracking_table_max_keys, Plain, 0..=LONG_MAX),
            "Maximum number of keys that are tracked for client-side caching (CLIENT TRACKING); 0 for no limit.
Beyond it, keys are removed from the table, and the clients that have read them get an invalidation.",
        ),
    ],
};
