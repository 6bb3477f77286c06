//! The limits of a container. The server sees made-up files of cgroups, in a mount namespace.

use crate::support::{Kind, Launch, Server, eventually, program};
use headcount_needs::needs;
use std::fs;
use std::process::Command;
use tempfile::TempDir;

/// A server in the cgroup `/pod/server`.
struct Container {
    server: Server,
    files: TempDir,
}

impl Container {
    /// `hierarchy` begins a line of `/proc/self/cgroup`, and `files` are below `/sys/fs/cgroup`.
    fn start(hierarchy: &str, contents: &[(&str, &str)]) -> Container {
        let files = tempfile::tempdir().expect("a folder");
        let own = format!("{hierarchy}:/pod/server\n");
        for (name, text) in [("cgroup", &*own), ("mountinfo", "")].iter().chain(contents) {
            let path = files.path().join(name);
            fs::create_dir_all(path.parent().expect("a parent")).expect("a folder");
            fs::write(path, text).expect("a file");
        }
        let script = r#"mount --bind "$0" /sys/fs/cgroup
            for name in cgroup mountinfo; do mount --bind "$0/$name" /proc/$$/$name; done
            exec "$@""#;
        let mut command = Command::new("unshare");
        command.args(["--map-root-user", "--mount", "sh", "-ec", script]);
        command.arg(files.path()).arg(program());
        let server = Launch::with_command(Kind::Headcount, command).start().expect("a server");
        Container { server, files }
    }

    fn number(&self, field: &str) -> u64 {
        self.server.info(field).expect("a field").parse().expect("a number")
    }

    fn is_full(&self) -> bool {
        let port = self.server.port.to_string();
        let status = Command::new(program()).args(["status", "--json", "--port", &port]).output();
        String::from_utf8_lossy(&status.expect("a status").stdout).contains("machine-full")
    }
}

fn follows_the_limit(hierarchy: &str, file: &str, unlimited: &str) {
    let container = Container::start(hierarchy, &[(file, "500000000\n")]);
    let set_limit = |text| fs::write(container.files.path().join(file), text).expect("a file");
    assert_eq!(container.number("total_system_memory"), 500_000_000);
    assert!(!container.is_full());
    set_limit((container.number("used_memory_rss") / 2).to_string());
    eventually("the node warns", || container.is_full());
    set_limit(unlimited.to_owned());
    eventually("the warning ends", || !container.is_full());
    assert!((500_000_001..1 << 50).contains(&container.number("total_system_memory")));
}

#[needs("user-namespaces")]
#[test]
fn a_node_follows_its_own_memory_limit_in_version_1() {
    follows_the_limit("4:memory", "memory/pod/server/memory.limit_in_bytes", "9223372036854771712");
}

#[needs("user-namespaces")]
#[test]
fn a_node_follows_the_memory_limit_of_its_pod_in_version_2() {
    follows_the_limit("0:", "pod/memory.max", "max");
}
