//! Notifies the service manager that started this process when the server is ready and when it
//! stops (`supervised`).

use headcount_config::Supervised;
use headcount_node::Node;
use sd_notify::NotifyState;
use std::env::var_os;
use std::sync::Arc;
use std::time::Duration;

/// How often a server that loads its data checks whether it is done.
const LOADING_CHECK: Duration = Duration::from_millis(100);
/// How much longer systemd is asked to wait for a server that loads its data.
const LOADING_EXTENSION_US: u32 = 30_000_000;

/// The service manager that started this process and waits for notifications.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Supervisor {
    Systemd,
    Upstart,
}

impl Supervisor {
    /// The service manager that `supervised` asks for; `None` if the environment does not name it.
    pub fn find(supervised: Supervised) -> Option<Supervisor> {
        let systemd = || var_os("NOTIFY_SOCKET").map(|_| Supervisor::Systemd);
        let upstart = || var_os("UPSTART_JOB").map(|_| Supervisor::Upstart);
        match supervised {
            Supervised::No => None,
            Supervised::Systemd => systemd(),
            Supervised::Upstart => upstart(),
            Supervised::Auto => upstart().or_else(systemd),
        }
    }

    /// Waits until the data is loaded, and then reports that the server is ready.
    pub(crate) async fn notify_when_ready(self, node: Arc<Node>) {
        while node.is_loading() {
            if self == Supervisor::Systemd {
                notify(&[
                    NotifyState::Status("Loading the data"),
                    NotifyState::ExtendTimeoutUsec(LOADING_EXTENSION_US),
                ]);
            }
            tokio::time::sleep(LOADING_CHECK).await;
        }
        match self {
            Supervisor::Systemd => {
                notify(&[NotifyState::Status("Ready to accept connections"), NotifyState::Ready]);
            }
            Supervisor::Upstart => {
                let process = rustix::process::getpid();
                if let Err(error) =
                    rustix::process::kill_process(process, rustix::process::Signal::STOP)
                {
                    tracing::warn!("Cannot tell Upstart that the server is ready: {error}");
                }
            }
        }
    }

    /// Reports that the server stops.
    pub(crate) fn notify_stopping(self) {
        if self == Supervisor::Systemd {
            notify(&[NotifyState::Stopping]);
        }
    }
}

fn notify(states: &[NotifyState<'_>]) {
    if let Err(error) = sd_notify::notify(states) {
        tracing::warn!("Cannot notify systemd by the socket in NOTIFY_SOCKET: {error}");
    }
}
