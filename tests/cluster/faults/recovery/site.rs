//! A directory in which the shell commands of the manual run, with free ports in place of theirs.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::net::TcpStream;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use headcount_resp::info_text::field;
use redis::Connection;
use rustix::process::{Pid, Signal, kill_process, kill_process_group};
use serde_json::Value;
use tempfile::TempDir;

use crate::clients::{ask, connect_to, try_ask};
use crate::support::{Running, eventually, free_port, program};

/// The nodes of the manual by their client ports, with their groups.
const NODES: [(u16, &str); 7] = [
    (7001, "main"),
    (7002, "main"),
    (7003, "main"),
    (7004, "b"),
    (7005, "b"),
    (7006, "c"),
    (7007, "c"),
];

pub struct Site {
    /// The free port for each port of the manual.
    ports: BTreeMap<u16, u16>,
    /// An idle process, whose process group all shells and nodes join.
    leader: Child,
    shells: usize,
    folder: TempDir,
}

impl Site {
    pub fn new() -> Site {
        let folder = TempDir::new().expect("a folder");
        std::os::unix::fs::symlink(program(), folder.path().join("headcount")).expect("a link");
        let ports = (7001..=7009).chain(8001..=8009).map(|shown| (shown, free_port())).collect();
        let leader = Command::new("cat").stdin(Stdio::piped()).process_group(0).spawn();
        Site { ports, leader: leader.expect("cat"), shells: 0, folder }
    }

    /// Starts the seven nodes of the manual, and waits until they have met.
    pub fn start_nodes(&mut self) {
        NODES.into_iter().for_each(|(port, group)| self.spawn_node(port, group));
        for (port, _) in NODES {
            self.wait_for(port);
            eventually("the nodes have met", || self.info(port, "peers") == "6");
        }
    }

    /// Starts one more node, and waits until it answers clients.
    pub fn start_node(&mut self, port: u16, group: &str) {
        self.spawn_node(port, group);
        self.wait_for(port);
    }

    fn spawn_node(&mut self, port: u16, group: &str) {
        let (bus, number) = (port + 1_000, port - 7_000);
        let peer = if port == 7001 { "" } else { "--cluster-peer 127.0.0.1:8001" };
        self.run(&format!(
            "headcount --port {port} --cluster-port {bus} {peer} --cluster-group {group} \
             --dir node{number} --logfile log &"
        ));
    }

    fn wait_for(&self, port: u16) {
        eventually("the node listens", || self.listens(port));
        let mut client = self.connect(port);
        eventually("the node answers", || try_ask::<i64>(&mut client, "DBSIZE").is_ok());
    }

    fn listens(&self, port: u16) -> bool {
        TcpStream::connect(("127.0.0.1", self.ports[&port])).is_ok()
    }

    /// Kills nodes and deletes their data. Returns their ids, separated by spaces.
    pub fn lose(&self, ports: &[u16]) -> String {
        let ids: Vec<String> = ports.iter().map(|port| self.info(*port, "node_id")).collect();
        for port in ports {
            kill_process(self.pid(*port), Signal::KILL).expect("a process");
            eventually("the node has ended", || !self.listens(*port));
            let data = self.folder.path().join(format!("node{}", port - 7_000));
            fs::remove_dir_all(data).expect("the node's directory");
        }
        ids.join(" ")
    }

    pub fn connect(&self, port: u16) -> Connection {
        connect_to(&format!("redis://127.0.0.1:{}", self.ports[&port]))
    }

    pub fn info(&self, port: u16, name: &str) -> String {
        field(&ask::<String>(&mut self.connect(port), "INFO"), name).to_owned()
    }

    /// Returns whether `headcount status --json` has succeeded on a node, and its output.
    pub fn status(&self, port: u16) -> (bool, Value) {
        let mut command = Command::new(program());
        command.args(["status", "--json", "--port", &self.ports[&port].to_string()]);
        let output = command.env_remove("REDISCLI_AUTH").output().expect("the program to run");
        (output.status.success(), serde_json::from_slice(&output.stdout).expect("JSON"))
    }

    /// Shuts a node down, and starts it again with its data.
    pub fn restart(&mut self, port: u16) {
        let (group, pid) = (self.info(port, "group"), self.pid(port));
        self.run(&format!("redis-cli -p {port} SHUTDOWN"));
        // A process that has ended may stay a zombie, which has no working directory.
        let directory = format!("/proc/{}/cwd", pid.as_raw_nonzero());
        eventually("the node has ended", || {
            !self.listens(port) && fs::read_link(&directory).is_err()
        });
        self.start_node(port, &group);
    }

    fn pid(&self, port: u16) -> Pid {
        self.info(port, "process_id").parse().ok().and_then(Pid::from_raw).expect("a process id")
    }

    /// Runs the first shell commands after a heading of docs/operate/recovery.md, with `$lost` set.
    pub fn follow(&mut self, heading: &str, lost: &str) -> String {
        self.follow_and_check(heading, lost, "", |_| {})
    }

    /// As [`Site::follow`], and calls `check` before the first line that begins with `pause`.
    pub fn follow_and_check(
        &mut self,
        heading: &str,
        lost: &str,
        pause: &str,
        check: impl FnOnce(&Site),
    ) -> String {
        let page = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/operate/recovery.md");
        let page = fs::read_to_string(page).expect("the page");
        let (_, section) = page.split_once(&format!("{heading}\n")).expect("the heading");
        let (_, block) = section.split_once("```sh\n").expect("shell commands");
        let (block, _) = block.split_once("```").expect("their end");
        let line = format!("\n{block}").find(&format!("\n{pause}")).expect("the line");
        let (before, after) = block.split_at(line);
        let mut said = self.run(&format!("lost='{lost}'\n{before}"));
        check(self);
        said += &self.run(&format!("lost='{lost}'\n{after}"));
        assert!(!said.contains("ERR"), "{said}");
        said
    }

    /// Runs shell commands that have to succeed, and returns their output.
    pub fn run(&mut self, commands: &str) -> String {
        let (has_succeeded, said) = self.shell(commands);
        assert!(has_succeeded, "{commands}\n{said}");
        said
    }

    /// Runs shell commands that have to fail, and returns their output.
    pub fn fail(&mut self, commands: &str) -> String {
        let (has_succeeded, said) = self.shell(commands);
        assert!(!has_succeeded, "{commands}\n{said}");
        said
    }

    fn shell(&mut self, commands: &str) -> (bool, String) {
        let folder = self.folder.path();
        let path = format!("{}:{}", folder.display(), std::env::var("PATH").unwrap_or_default());
        let output = folder.join(format!("output{}", self.shells));
        self.shells += 1;
        let file = File::create(&output).expect("a file");
        let mut command = Command::new("sh");
        command.args(["-ec", &self.with_free_ports(commands)]).current_dir(folder);
        command.env("PATH", path).env_remove("REDISCLI_AUTH");
        command.process_group(Pid::from_child(&self.leader).as_raw_nonzero().get());
        command.stdin(Stdio::null()).stdout(file.try_clone().expect("a file")).stderr(file);
        let (mut shell, mut status) = (Running(command.spawn().expect("a shell")), None);
        eventually("the shell commands end", || {
            status = shell.0.try_wait().expect("a child");
            status.is_some()
        });
        (status.is_some_and(|it| it.success()), fs::read_to_string(output).expect("the output"))
    }

    fn with_free_ports(&self, commands: &str) -> String {
        let words = commands.split_inclusive([' ', ':', ';', '\n']).map(|word| {
            let bare = word.trim_end_matches([' ', ':', ';', '\n']);
            let free =
                bare.parse().ok().filter(|_| bare.len() == 4).and_then(|it| self.ports.get(&it));
            free.map_or(word.to_owned(), |free| word.replace(bare, &free.to_string()))
        });
        words.collect()
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        // Both calls only fail if the processes have ended already.
        let _ = kill_process_group(Pid::from_child(&self.leader), Signal::KILL);
        let _ = self.leader.wait();
    }
}
