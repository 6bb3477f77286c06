//! A cluster of three etcd nodes with default settings. Its clients are a separate program
//! (`benches/etcd`), so that building Headcount does not require an HTTP/2 client.

use super::compare::{Load, Side};
use super::tools::process;
use headcount_testkit::tally::Sum;
use headcount_testkit::{Running, free_port};
use std::io;
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};
use tempfile::TempDir;

const PATIENCE: Duration = Duration::from_secs(60);

pub struct Etcd {
    nodes: Vec<Running>,
    addresses: Vec<String>,
    _directory: TempDir,
}

impl Etcd {
    /// Starts the nodes and waits until they respond. Returns `None` if there is no `etcd` in PATH.
    ///
    /// # Errors
    /// Fails if the nodes do not respond or the client program cannot be built.
    pub fn start() -> io::Result<Option<Etcd>> {
        let directory = TempDir::new()?;
        let mut addresses = Vec::new();
        let mut peers = Vec::new();
        for _ in 0..3 {
            addresses.push(format!("127.0.0.1:{}", free_port()));
            peers.push(format!("http://127.0.0.1:{}", free_port()));
        }
        let named = peers.iter().enumerate().map(|(node, peer)| format!("node{node}={peer}"));
        let cluster = named.collect::<Vec<_>>().join(",");
        let mut etcd = Etcd { nodes: Vec::new(), addresses, _directory: directory };
        for (node, peer) in peers.iter().enumerate() {
            let started = etcd.start_node(&format!("node{node}"), peer, &cluster, node);
            match started {
                Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
                started => etcd.nodes.push(Running(started?)),
            }
        }
        // This prints the version that the results are compared with.
        Command::new("etcd").arg("--version").status()?;
        build_clients()?;
        etcd.wait_until_up()?;
        Ok(Some(etcd))
    }

    fn start_node(&self, name: &str, peer: &str, cluster: &str, node: usize) -> io::Result<Child> {
        let client = format!("http://{}", self.addresses[node]);
        Command::new("etcd")
            .args(["--name", name, "--data-dir", name, "--initial-cluster", cluster])
            .args(["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer])
            .args(["--listen-client-urls", &client, "--advertise-client-urls", &client])
            .current_dir(self._directory.path())
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
    }

    fn wait_until_up(&self) -> io::Result<()> {
        let begun = Instant::now();
        let listens = |address: &String| TcpStream::connect(address).is_ok();
        let load = Load { keys: 1, clients: 3, span: Duration::from_millis(100) };
        // A node returns an error as long as the cluster has no leader.
        while !self.addresses.iter().all(listens) || self.run(&load).is_err() {
            if begun.elapsed() > PATIENCE {
                return Err(io::ErrorKind::TimedOut.into());
            }
            std::thread::sleep(Duration::from_millis(100));
        }
        Ok(())
    }
}

fn build_clients() -> io::Result<()> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let built = Command::new(env!("CARGO"))
        .args(["build", "--release", "--quiet", "--examples", "--manifest-path"])
        .arg(root.join("benches/etcd/Cargo.toml"))
        .arg("--target-dir")
        .arg(root.join("target/etcd"))
        .status()?;
    if built.success() { Ok(()) } else { Err(io::Error::other("benches/etcd cannot be built")) }
}

impl Side for Etcd {
    fn run(&self, load: &Load) -> io::Result<Sum> {
        let program =
            concat!(env!("CARGO_MANIFEST_DIR"), "/target/etcd/release/examples/etcd-increments");
        let [keys, clients, connections] =
            [load.keys, load.clients, load.connections()].map(|it| it.to_string());
        let output = Command::new(program)
            .args([load.span.as_secs_f64().to_string(), clients, connections, keys])
            .args(&self.addresses)
            .output()?;
        if !output.status.success() {
            return Err(io::Error::other(String::from_utf8_lossy(&output.stderr).into_owned()));
        }
        String::from_utf8_lossy(&output.stdout).parse().map_err(io::Error::other)
    }

    fn cpu_ns(&self) -> io::Result<u64> {
        self.nodes.iter().map(|node| process::cpu_ns(node.0.id())).sum()
    }
}
