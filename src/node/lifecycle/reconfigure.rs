//! Configuration changes that the node cannot apply by itself, because `src/server` owns the
//! sockets, the log messages and the disk thread. All other settings take effect by themselves,
//! because they are read each time they are needed.

use crate::Node;
use headcount_config::{Config, LogOutput};

/// The server cannot listen on the new addresses, and keeps the old ones. The reason has been
/// logged.
#[derive(Debug)]
pub struct CannotListen;

/// Applies changes of the configuration to what `src/server` owns. The server implements this
/// trait, because `src/node` is a lower layer and cannot call it directly.
pub trait Reconfigure: Send + Sync {
    /// Listens on the TCP addresses of `config` instead of the previous ones.
    ///
    /// # Errors
    /// Fails if one of the addresses cannot be bound; the previous listeners remain.
    fn listen(&self, config: &Config) -> Result<(), CannotListen>;

    /// The highest `maxclients` that the limit of open files allows.
    fn max_possible_clients(&self, config: &Config) -> u32;

    /// Uses the level and the format of `log` from now on.
    fn change_log(&self, log: &LogOutput);

    /// Starts to write the node's data to disk, as `config` specifies.
    fn start_persistence(&self, config: &Config) -> Result<(), String>;
}

impl Node {
    /// Sets the server that applies configuration changes. Only the first call has an effect.
    pub fn set_server(&self, server: impl Reconfigure + 'static) {
        self.server.get_or_init(|| Box::new(server));
    }

    /// Listens on the TCP addresses of `config` instead of the previous ones.
    ///
    /// # Errors
    /// Fails if one of the addresses cannot be bound; the previous listeners remain.
    pub fn listen(&self, config: &Config) -> Result<(), CannotListen> {
        // A node without a server, as in tests, listens nowhere.
        self.server.get().map_or(Ok(()), |server| server.listen(config))
    }

    /// The highest `maxclients` that the limit of open files allows.
    pub fn max_possible_clients(&self, config: &Config) -> u32 {
        self.server.get().map_or(u32::MAX, |server| server.max_possible_clients(config))
    }

    /// Starts to write the node's data to disk, if `config` asks for that and it is not done yet.
    pub fn start_persistence(&self, config: &Config) -> Result<(), String> {
        match self.server.get() {
            Some(server) if config.keeps_data() && self.disk().is_none() => {
                server.start_persistence(config)
            }
            _ => Ok(()),
        }
    }

    /// Uses the level and the format of `log` from now on.
    pub fn change_log(&self, log: &LogOutput) {
        if let Some(server) = self.server.get() {
            server.change_log(log);
        }
    }
}
