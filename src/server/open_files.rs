//! The limit of open files (`ulimit -n`), which bounds how many clients there can be.
//!
//! Every client takes a file descriptor. If clients could take all of them, the node could neither
//! write a snapshot nor reach its peers, so some are kept in reserve.

use super::workers::thread_count;
use headcount_config::Config;
use headcount_http::CONNECTIONS_MAX;

/// Descriptors for listeners, the log and snapshots.
const RESERVED: u64 = 48;
/// Descriptors that the runtime of a serving thread takes.
const RESERVED_PER_THREAD: u64 = 4;
/// Descriptors for connections to peers, those in their handshake included.
const RESERVED_FOR_PEERS: u64 = 192;

/// Descriptors for HTTP connections, and for the runtimes of their two threads.
const RESERVED_FOR_HTTP: u64 = CONNECTIONS_MAX as u64 + 2 * RESERVED_PER_THREAD;

/// The limit of open files leaves no room for a single client.
#[derive(Debug, thiserror::Error)]
#[error(
    "The limit of open files is {limit}, too low to serve any client. For maxclients {max_clients} raise it to {wanted}: \
     `ulimit -n {wanted}` in a shell, LimitNOFILE={wanted} in a systemd unit"
)]
pub struct TooFewFiles {
    limit: u64,
    max_clients: u32,
    wanted: u64,
}

/// The highest `maxclients` that a limit of open files allows.
pub(crate) fn max_possible_clients(config: &Config, limit: u64) -> u32 {
    u32::try_from(limit.saturating_sub(reserved(config))).unwrap_or(u32::MAX)
}

/// Lowers `maxclients` to what the limit of open files allows, and says so in the log.
///
/// # Errors
/// Fails if not even one client could be served.
pub fn fit_clients(config: &mut Config, limit: u64) -> Result<(), TooFewFiles> {
    let (max_clients, most) = (config.maxclients, max_possible_clients(config, limit));
    if max_clients <= most {
        return Ok(());
    }
    let wanted = reserved(config) + u64::from(max_clients);
    if most == 0 {
        return Err(TooFewFiles { limit, max_clients, wanted });
    }
    config.maxclients = most;
    tracing::warn!(
        "maxclients is {most} instead of {max_clients}, because the limit of open files is {limit}. Raise that to \
         {wanted}: `ulimit -n {wanted}` in a shell, LimitNOFILE={wanted} in a systemd unit"
    );
    Ok(())
}

/// Number of descriptors that clients may not take.
fn reserved(config: &Config) -> u64 {
    let for_peers = if config.cluster_port == 0 { 0 } else { RESERVED_FOR_PEERS };
    let for_http =
        if config.http.port == 0 && config.http.tls_port == 0 { 0 } else { RESERVED_FOR_HTTP };
    for_http + RESERVED + RESERVED_PER_THREAD * thread_count(config) as u64 + for_peers
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_leave_descriptors_for_files_and_peers() {
        for (limit, cluster_port, expected) in [
            (u64::MAX, 0, Some(10_000)),
            (10_064, 0, Some(10_000)),
            (10_064, 7000, Some(9_808)),
            (1_024, 0, Some(960)),
            (65, 0, Some(1)),
            (64, 0, None),
            (256, 7000, None),
        ] {
            let mut config = Config { cluster_port, io_threads: 4, ..Config::default() };
            let fitted = fit_clients(&mut config, limit);
            assert_eq!(fitted.ok().map(|()| config.maxclients), expected, "{limit}");
        }
    }
}
