//! Servers for tests that use Headcount through its port, and helpers to show replies.

// Not every test binary uses all of this module.
#![allow(dead_code)]

pub mod certificates;
pub mod linearizability;
mod ports;
pub mod print;
mod slowness;
pub mod topology;
pub mod words;

pub use ports::free_port;
pub use slowness::slowness;

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use headcount_client::{Client, Reply};
use headcount_needs::{has, needs};
use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process, waitid};
use tempfile::TempDir;

/// Maximum time for a server to start or stop, or for a condition to become true.
pub fn patience() -> Duration {
    Duration::from_secs(30) * slowness()
}

/// Whether the tests that check Headcount also check their expected values against redis-server.
pub const HAS_REDIS: bool = has!("redis-server");

/// Maximum number of attempts to start a server whose port another process has taken meanwhile.
const STARTS: usize = 5;

/// Flags that Headcount is started with unless a test sets them itself. Nothing is kept on disk, so
/// nothing has to be loaded. `tests/server/durability` tests persistence.
const OWN_FLAGS: [[&str; 2]; 3] = [["--dir", "."], ["--appendonly", "no"], ["--save", ""]];
/// Path of a server's configuration file, relative to its directory.
pub const CONFIG_FILE: &str = "conf/redis.conf";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Headcount,
    Redis,
}

/// A server process with a port of its own. Dropping the value ends the process, also when a test
/// panics.
pub struct Server {
    pub kind: Kind,
    pub port: u16,
    /// Whether the server may have to load data from its peers or its disk before it answers
    /// clients.
    loads: bool,
    /// The command that has started the process.
    command: Command,
    child: Child,
    directory: TempDir,
}

impl Server {
    /// Starts Headcount with additional flags.
    pub fn headcount(flags: &[&str]) -> Server {
        if std::env::var("HEADCOUNT_TESTS_AGAINST").is_ok_and(|name| name == "redis") {
            return Server::redis(flags);
        }
        Server::start(Kind::Headcount, &program(), flags)
    }

    /// Tries once to start a build of Headcount with additional flags. Returns `None` if the
    /// process ends at once, for example because another one has taken a port that a flag names.
    pub fn try_headcount(program: &str, flags: &[&str]) -> Option<Server> {
        let directory = TempDir::new().expect("a temporary directory");
        let mut server = Server::spawn(Kind::Headcount, program, directory, flags);
        server.is_up().then_some(server)
    }

    /// Starts Headcount with this text as its configuration file.
    pub fn headcount_with_file(text: &str) -> Server {
        Server::start_with_file(Kind::Headcount, &program(), text)
    }

    /// Starts redis-server with this text as its configuration file.
    pub fn redis_with_file(text: &str) -> Server {
        Server::start_with_file(Kind::Redis, "redis-server", text)
    }

    /// Starts Headcount, and redis-server if it is installed, with this configuration file.
    pub fn both_with_file(text: &str) -> Vec<Server> {
        let redis = HAS_REDIS.then(|| Server::redis_with_file(text));
        [Server::headcount_with_file(text)].into_iter().chain(redis).collect()
    }

    /// Starts redis-server. The test has to be marked with `#[needs("redis-server")]`.
    pub fn redis(flags: &[&str]) -> Server {
        let mut all = vec!["--save", "", "--appendonly", "no", "--loglevel", "warning"];
        all.extend_from_slice(flags);
        Server::start(Kind::Redis, "redis-server", &all)
    }

    fn start(kind: Kind, program: &str, flags: &[&str]) -> Server {
        Server::start_in(kind, program, flags, |_| Vec::new())
    }

    fn start_with_file(kind: Kind, program: &str, text: &str) -> Server {
        Server::start_in(kind, program, &[], |directory| {
            let folder = directory.path().join(CONFIG_FILE);
            let folder = folder.parent().expect("a folder");
            std::fs::create_dir(folder).expect("a folder for the file");
            std::fs::write(directory.path().join(CONFIG_FILE), text).expect("a file");
            vec![CONFIG_FILE]
        })
    }

    /// Starts a server. `prepare` may create files in its directory and returns the first
    /// arguments.
    fn start_in(
        kind: Kind,
        program: &str,
        flags: &[&str],
        prepare: impl Fn(&TempDir) -> Vec<&'static str>,
    ) -> Server {
        for _ in 0..STARTS {
            let directory = TempDir::new().expect("a temporary directory");
            let all = [&prepare(&directory), flags].concat();
            let mut server = Server::spawn(kind, program, directory, &all);
            if server.is_up() {
                // Other programs and HTTP requests would get LOADING. A node of a cluster is not
                // waited for, because it loads until it has met its peers.
                if server.loads && !flags.contains(&"--cluster-port") {
                    server.connect();
                }
                return server;
            }
        }
        panic!("{program} {flags:?} did not start, {STARTS} times");
    }

    fn spawn(kind: Kind, program: &str, directory: TempDir, arguments: &[&str]) -> Server {
        let port = free_port();
        // Headcount gets several serving threads on every machine, so that they contend for locks.
        // Redis's I/O threads only read and write, and would spin.
        let threads: &[&str] = match kind {
            Kind::Headcount if !arguments.contains(&"--io-threads") => &["--io-threads", "3"],
            _ => &[],
        };
        let own: Vec<&str> = OWN_FLAGS
            .into_iter()
            .filter(|[name, _]| kind == Kind::Headcount && !arguments.contains(name))
            .flatten()
            .collect();
        let mut command = Command::new(program);
        let child = command
            .args(arguments)
            .args(["--port", &port.to_string(), "--enable-debug-command", "yes"])
            .args(threads)
            .args(own)
            .current_dir(directory.path())
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .spawn()
            .unwrap_or_else(|error| panic!("{program}: {error}"));
        let loads = arguments.contains(&"--cluster-port")
            || arguments.windows(2).any(|flag| flag == ["--appendonly", "yes"]);
        Server { kind, port, loads, command, child, directory }
    }

    /// Waits until the process answers. Returns false if it has ended or another process answers on
    /// its port.
    fn is_up(&mut self) -> bool {
        let start = Instant::now();
        while start.elapsed() < patience() {
            if self.child.try_wait().expect("a child to ask about").is_some() {
                return false;
            }
            if let Ok(reply) =
                Client::connect(self.address()).and_then(|mut it| it.call(&["INFO", "server"]))
            {
                return self.is_mine(&reply);
            }
            std::thread::sleep(Duration::from_millis(10));
        }
        false
    }

    fn is_mine(&self, info: &Reply) -> bool {
        let mine = format!("process_id:{}\r", self.child.id());
        // A server that requires a password replies NOAUTH instead.
        print::text(info).contains(&mine) || matches!(info, Reply::Error(_))
    }

    pub fn address(&self) -> SocketAddr {
        SocketAddr::from((Ipv4Addr::LOCALHOST, self.port))
    }

    /// Connects once the server answers clients.
    pub fn connect(&self) -> Client {
        let mut client = self.connect_early();
        if self.loads {
            eventually("it has loaded", || !is_loading(&client.call(&["PING"])));
        }
        client
    }

    /// Connects, even if the server is still loading.
    pub fn connect_early(&self) -> Client {
        let mut client = Client::connect(self.address()).expect("a connection");
        client.set_timeout(Some(patience())).expect("a timeout");
        client
    }

    pub fn path(&self, name: &str) -> std::path::PathBuf {
        self.directory.path().join(name)
    }

    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// The text of one INFO field.
    pub fn info(&self, field: &str) -> Option<String> {
        let info = print::text(&self.connect_early().call(&["INFO", "everything"]).expect("INFO"));
        info.lines().find_map(|line| Some(line.strip_prefix(field)?.strip_prefix(':')?.to_owned()))
    }

    /// The Redis version that the server reports, such as (7, 2).
    pub fn version(&self) -> (u32, u32) {
        let version = self.info("redis_version").expect("redis_version");
        let mut parts = version.split('.').map(|part| part.parse().expect("a number"));
        (parts.next().expect("major"), parts.next().expect("minor"))
    }

    /// Sends a signal and waits for the process to end.
    pub fn signal(self, signal: Signal) -> ExitStatus {
        self.send_signal(signal);
        self.end()
    }

    /// Sends a signal. After SIGSTOP it waits until all threads have stopped, for on a busy machine
    /// some go on executing commands for a while.
    pub fn send_signal(&self, signal: Signal) {
        let pid = i32::try_from(self.pid()).ok().and_then(Pid::from_raw).expect("a process id");
        kill_process(pid, signal).expect("a process to signal");
        if signal == Signal::STOP {
            let states = WaitIdOptions::STOPPED | WaitIdOptions::EXITED | WaitIdOptions::NOWAIT;
            waitid(WaitId::Pid(pid), states).expect("a child that stops");
        }
    }

    /// Waits for the process to end, and starts it again with the same ports and directory.
    pub fn start_again(&mut self) {
        self.wait_for_end();
        self.child = self.command.spawn().expect("the program that has run before");
        assert!(self.is_up(), "the server did not start again");
    }

    /// Waits for the process to end by itself.
    pub fn end(mut self) -> ExitStatus {
        self.wait_for_end()
    }

    fn wait_for_end(&mut self) -> ExitStatus {
        let start = Instant::now();
        while start.elapsed() < patience() {
            if let Some(status) = self.child.try_wait().expect("a child to ask about") {
                return status;
            }
            std::thread::sleep(Duration::from_millis(10));
        }
        panic!("the server did not stop");
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // Both calls only fail if the process has ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// A process that a test has started. Dropping the value ends the process, also when the test
/// panics.
pub struct Running(pub Child);

impl Running {
    /// Sends SIGTERM and waits for the process to end.
    pub fn stop(&mut self) -> ExitStatus {
        let pid = i32::try_from(self.0.id()).ok().and_then(Pid::from_raw).expect("a process id");
        kill_process(pid, Signal::TERM).expect("a process to signal");
        self.0.wait().expect("a child")
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        // Both calls only fail if the process has ended already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Path of the program under test: the one built with the tests, or `HEADCOUNT_TESTS_PROGRAM`
/// (absolute, or relative to the package's root) for tests that need an optimised build.
pub fn program() -> String {
    match std::env::var("HEADCOUNT_TESTS_PROGRAM") {
        Ok(path) => Path::new(env!("CARGO_MANIFEST_DIR")).join(path).display().to_string(),
        Err(_) => env!("CARGO_BIN_EXE_headcount").to_owned(),
    }
}

/// Polls a condition until it is true.
pub fn eventually(what: &str, mut is_true: impl FnMut() -> bool) {
    let start = Instant::now();
    while !is_true() {
        assert!(start.elapsed() < patience(), "in {:?} it never came true that {what}", patience());
        std::thread::sleep(Duration::from_millis(5));
    }
}

fn is_loading(reply: &io::Result<Reply>) -> bool {
    matches!(reply, Ok(Reply::Error(text)) if text.starts_with(b"LOADING "))
}

/// Runs a test's script against Headcount, and against redis-server if it is installed.
pub fn against_both(flags: &[&str], script: impl Fn(&Server)) {
    script(&Server::headcount(flags));
    if HAS_REDIS {
        println!("Headcount passed; now the same script against redis-server");
        script(&Server::redis(flags));
    }
}

/// This test shows as ignored where [`against_both`] leaves out redis-server.
#[needs("redis-server")]
#[test]
fn tests_against_both_servers_include_redis() {
    assert!(Server::redis(&[]).info("redis_version").is_some());
}

/// Formats a reply, or the end of the connection, as redis-cli would show it.
pub fn show(reply: &io::Result<Reply>) -> String {
    match reply {
        Ok(reply) => print::redis_cli(reply),
        Err(error) => match error.kind() {
            io::ErrorKind::UnexpectedEof
            | io::ErrorKind::ConnectionReset
            | io::ErrorKind::BrokenPipe => "(closed)".to_owned(),
            _ => format!("({error})"),
        },
    }
}
