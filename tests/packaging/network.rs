//! A private loopback network with names of its own. Each pod has one of its addresses, so the
//! chart's fixed ports are free, and no packet leaves the network.

use crate::support::Running;
use std::fs;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// Prepares the namespaces, and keeps them until its input ends. `$0` is the folder with its files.
const HOLDER: &str = r#"ip link set lo up && mount --bind "$0/hosts" /etc/hosts &&
    mount --bind "$0/nsswitch.conf" /etc/nsswitch.conf && echo ready && exec cat"#;

pub struct Network {
    holder: Running,
    hosts: PathBuf,
}

impl Network {
    /// Creates a network that keeps its files in `folder`. Returns `None` if this machine does not
    /// let the user create namespaces.
    pub fn new(folder: &Path) -> Option<Network> {
        let hosts = folder.join("hosts");
        fs::write(&hosts, "").expect("a file");
        fs::write(folder.join("nsswitch.conf"), "hosts: files\n").expect("a file");
        let mut command = Command::new("unshare");
        command.args(["--map-root-user", "--net", "--mount", "sh", "-c", HOLDER]).arg(folder);
        let mut holder =
            Running(command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().ok()?);
        let line = BufReader::new(holder.0.stdout.take()?).lines().next()?.ok()?;
        (line == "ready").then_some(Network { holder, hosts })
    }

    /// Replaces all names, which are given as the text of `/etc/hosts`.
    pub fn set_names(&self, hosts: &str) {
        fs::write(&self.hosts, hosts).expect("a file");
    }

    /// Returns a command that runs in the network, with an environment of its own. A program and
    /// its arguments have to be added.
    pub fn command(&self) -> Command {
        let mut command = Command::new("nsenter");
        command.args(["--user", "--net", "--mount", "--preserve-credentials", "--target"]);
        // Without this variable, a name resolves to its first address only.
        command.arg(self.holder.0.id().to_string()).env_clear().env("RESOLV_MULTI", "on");
        command
    }
}
