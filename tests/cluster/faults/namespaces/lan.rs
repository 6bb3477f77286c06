//! A virtual network for tests: one Linux network namespace for each node, and one with a bridge
//! that connects them. The machine's own network interfaces and firewall rules do not change.

use std::process::Command;

/// The prefix of the namespaces' names. The id of the test process, the number of the network, and
/// the node's number (or `hub` for the bridge) follow.
const PREFIX: &str = "headcount-test-";
/// Number of networks that this process has created.
static CREATED: std::sync::atomic::AtomicU32 = std::sync::atomic::AtomicU32::new(0);

/// The namespaces of one network. They are removed when this value is dropped.
pub struct Lan {
    prefix: String,
    nodes: usize,
}

impl Lan {
    /// Creates a network for `nodes` nodes.
    ///
    /// # Errors
    ///
    /// Returns the reason if this machine does not allow it, for example because the user is not
    /// root.
    pub fn new(nodes: usize) -> Result<Lan, String> {
        remove_stale();
        let number = CREATED.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
        let lan = Lan { prefix: format!("{PREFIX}{}-{number}-", std::process::id()), nodes };
        lan.create()?;
        Ok(lan)
    }

    fn create(&self) -> Result<(), String> {
        let hub = self.hub();
        ip(&format!("netns add {hub}"))?;
        ip(&format!("-n {hub} link add lan type bridge"))?;
        ip(&format!("-n {hub} link set lan up"))?;
        for node in 0..self.nodes {
            let name = self.node(node);
            ip(&format!("netns add {name}"))?;
            ip(&format!("-n {hub} link add port{node} type veth peer name eth0 netns {name}"))?;
            ip(&format!("-n {hub} link set port{node} master lan up"))?;
            ip(&format!("-n {name} address add {}/24 dev eth0", address(node)))?;
            ip(&format!("-n {name} link set eth0 up"))?;
            ip(&format!("-n {name} link set lo up"))?;
        }
        Ok(())
    }

    fn hub(&self) -> String {
        format!("{}hub", self.prefix)
    }

    fn node(&self, node: usize) -> String {
        format!("{}{node}", self.prefix)
    }

    /// Returns a command that runs a program in the namespace of a node.
    pub fn command(&self, node: usize, program: &str) -> Command {
        let mut command = Command::new("ip");
        command.args(["netns", "exec", &self.node(node), program]);
        command
    }

    /// Connects a node to the bridge, or disconnects it.
    pub fn set_link(&self, node: usize, is_up: bool) {
        let state = if is_up { "up" } else { "down" };
        ip(&format!("-n {} link set port{node} {state}", self.hub())).expect("a link");
    }

    /// Makes the bridge block all traffic between these nodes, or forward it again. Other nodes
    /// still reach them.
    pub fn set_isolated(&self, nodes: &[usize], is_isolated: bool) {
        let state = if is_isolated { "on" } else { "off" };
        for node in nodes {
            let port = format!("port{node} type bridge_slave isolated {state}");
            ip(&format!("-n {} link set {port}", self.hub())).expect("a port of the bridge");
        }
    }

    /// Installs the packet filter that [`Lan::set_blocked`] uses on every node.
    ///
    /// # Errors
    ///
    /// Returns the reason if that is not possible, for example because nftables is missing.
    pub fn prepare_one_way_cuts(&self) -> Result<(), String> {
        for node in 0..self.nodes {
            self.nft(node, "add table inet cuts")?;
            self.nft(node, "add set inet cuts senders { type ipv4_addr; }")?;
            self.nft(node, "add chain inet cuts input { type filter hook input priority 0; }")?;
            self.nft(node, "add rule inet cuts input ip saddr @senders drop")?;
        }
        Ok(())
    }

    /// Makes `node` drop all packets from `sender`, or accept them again.
    pub fn set_blocked(&self, node: usize, sender: usize, is_blocked: bool) {
        let change = if is_blocked { "add" } else { "delete" };
        let element = format!("{change} element inet cuts senders {{ {} }}", address(sender));
        self.nft(node, &element).expect("the prepared packet filter");
    }

    fn nft(&self, node: usize, rule: &str) -> Result<String, String> {
        ip(&format!("netns exec {} nft {rule}", self.node(node)))
    }

    /// Delays or drops packets to each node. `netem` has the parameters of `tc … netem`.
    ///
    /// # Errors
    ///
    /// Returns the reason if that is not possible.
    pub fn impair(&self, netem: &str) -> Result<(), String> {
        for node in 0..self.nodes {
            let rule = format!("qdisc add dev port{node} root netem {netem}");
            run("tc", &format!("-n {} {rule}", self.hub()))?;
        }
        Ok(())
    }
}

impl Drop for Lan {
    fn drop(&mut self) {
        remove(&self.prefix);
    }
}

/// Returns the address of a node in its namespace.
pub fn address(node: usize) -> String {
    format!("10.20.30.{}", node + 1)
}

/// Removes the namespaces of test processes that were killed.
fn remove_stale() {
    for name in names() {
        let process = name.strip_prefix(PREFIX).and_then(|rest| rest.split('-').next());
        let is_gone = |id: &str| !std::path::Path::new("/proc").join(id).exists();
        if process.is_some_and(is_gone) {
            // Another test process may have removed the namespace first.
            let _ = ip(&format!("netns delete {name}"));
        }
    }
}

fn remove(prefix: &str) {
    for name in names().iter().filter(|name| name.starts_with(prefix)) {
        if let Err(error) = ip(&format!("netns delete {name}")) {
            println!("{error}");
        }
    }
}

fn names() -> Vec<String> {
    let listed = ip("netns list").unwrap_or_default();
    listed.lines().filter_map(|line| line.split(' ').next()).map(str::to_owned).collect()
}

fn ip(arguments: &str) -> Result<String, String> {
    run("ip", arguments)
}

fn run(program: &str, arguments: &str) -> Result<String, String> {
    let command_line = format!("{program} {arguments}");
    let output = Command::new(program).args(arguments.split(' ')).output();
    let output = output.map_err(|error| format!("{command_line}: {error}"))?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    Err(format!("{command_line}: {}", String::from_utf8_lossy(&output.stderr).trim()))
}
