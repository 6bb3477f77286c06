//! Starts server processes with default settings, except for the port, disabled persistence and the
//! flags that a benchmark adds.

use super::process;
use headcount_client::{Client, Reply};
use headcount_testkit::{Kind, Launch, built_program, wait_until};
use std::env;
use std::ffi::OsString;
use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::time::{Duration, Instant};

/// Maximum time for a server to start and load its data.
const START_TIMEOUT: Duration = Duration::from_secs(120);

/// Flags that disable persistence in both servers.
const NO_PERSISTENCE: [&str; 4] = ["--save", "", "--appendonly", "no"];

/// The server programs that are compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Program {
    Redis,
    Headcount,
}

impl Program {
    /// Prepares to start the build of this program that is measured.
    pub fn launch(self) -> Launch {
        match self {
            Program::Redis => Launch::new(Kind::Redis, &redis_programs()[0]),
            Program::Headcount => {
                Launch::new(Kind::Headcount, other_headcount().unwrap_or(built_program().into()))
            }
        }
    }
}

/// The program that `HEADCOUNT_BENCH_PROGRAM` names, to be measured instead of the one that was
/// built with the benchmark.
pub fn other_headcount() -> Option<OsString> {
    // Servers run in directories of their own.
    Some(std::path::absolute(env::var_os("HEADCOUNT_BENCH_PROGRAM")?).ok()?.into())
}

/// The paths of the programs to compare with. `REDIS_SERVER` can name one or more, separated like
/// the directories in PATH; otherwise it is the redis-server in PATH.
pub fn redis_programs() -> Vec<OsString> {
    let named = env::var_os("REDIS_SERVER").unwrap_or("redis-server".into());
    env::split_paths(&named).map(OsString::from).collect()
}

/// A server process on a port of its own. It is killed when the value is dropped.
pub struct Server {
    /// The process, which can be signalled and started again.
    pub process: headcount_testkit::Server,
}

impl Server {
    /// Starts Headcount.
    ///
    /// # Errors
    /// Fails if the program cannot be started or does not respond.
    pub fn headcount() -> io::Result<Server> {
        Server::headcount_with(&[])
    }

    /// Starts Headcount with additional flags.
    ///
    /// # Errors
    /// Fails in the same cases as [`Server::headcount`].
    pub fn headcount_with(flags: &[&str]) -> io::Result<Server> {
        Server::start(Program::Headcount.launch().flags(NO_PERSISTENCE).flags(flags))
    }

    /// Starts redis-server.
    ///
    /// # Errors
    /// Fails in the same cases as [`Server::headcount`]. The error is `NotFound` if there is no
    /// redis-server in PATH.
    pub fn redis() -> io::Result<Server> {
        Server::redis_with(&[])
    }

    /// Starts redis-server with additional flags.
    ///
    /// # Errors
    /// Fails in the same cases as [`Server::redis`].
    pub fn redis_with(flags: &[&str]) -> io::Result<Server> {
        Server::start(Program::Redis.launch().flags(NO_PERSISTENCE).flags(flags))
    }

    /// Starts each of the programs that `REDIS_SERVER` names, with additional flags.
    ///
    /// # Errors
    /// Fails in the same cases as [`Server::redis`].
    pub fn peers_with(flags: &[&str]) -> io::Result<Vec<Server>> {
        let launch = |path| Launch::new(Kind::Redis, path).flags(NO_PERSISTENCE).flags(flags);
        redis_programs().into_iter().map(launch).map(Server::start).collect()
    }

    /// Starts the first program of `REDIS_SERVER` that is Valkey 9 or later, if there is one.
    ///
    /// # Errors
    /// Fails in the same cases as [`Server::redis`].
    pub fn valkey_with(flags: &[&str]) -> io::Result<Option<Server>> {
        for path in redis_programs() {
            let launch = || Launch::new(Kind::Redis, &path).flags(NO_PERSISTENCE);
            let version = Server::start(launch())?.info("valkey_version");
            let major = version.ok().and_then(|it| it.split('.').next()?.parse::<u32>().ok());
            if major >= Some(9) {
                return Server::start(launch().flags(flags)).map(Some);
            }
        }
        Ok(None)
    }

    /// Starts a server in an existing directory, which outlives the server. Only the port and
    /// `flags` are set.
    ///
    /// # Errors
    /// Fails in the same cases as [`Server::redis`].
    pub fn in_directory(program: Program, directory: &Path, flags: &[&str]) -> io::Result<Server> {
        Server::start(program.launch().directory(directory).flags(flags))
    }

    /// Starts a server and waits until it has loaded its data. The polls stay frequent, because
    /// benchmarks measure this time.
    ///
    /// # Errors
    /// Fails in the same cases as [`Server::redis`].
    pub fn start(launch: Launch) -> io::Result<Server> {
        let (start, server) = (Instant::now(), Server { process: launch.spawn()? });
        while !server.is_loaded() || !server.process.answers() {
            if server.process.has_ended() {
                let status = server.process.end();
                return Err(io::Error::other(format!("the server ended with {status}")));
            }
            if start.elapsed() > START_TIMEOUT {
                return Err(io::ErrorKind::TimedOut.into());
            }
            std::thread::sleep(Duration::from_millis(5));
        }
        Ok(server)
    }

    fn is_loaded(&self) -> bool {
        matches!(self.call(&["PING"]), Ok(Reply::Simple(_)))
    }

    /// Stops the server without saving its data.
    ///
    /// # Errors
    /// Fails if the process does not end.
    pub fn stop(self) -> io::Result<()> {
        // The server replies only if it cannot shut down. Otherwise it closes the connection.
        let _ = self.call(&["SHUTDOWN", "NOSAVE"]);
        wait_until("the server ends", || self.process.has_ended()).map_err(io::Error::other)
    }

    pub fn pid(&self) -> u32 {
        self.process.pid()
    }

    pub fn address(&self) -> SocketAddr {
        self.process.address()
    }

    /// Runs a command over a new connection.
    ///
    /// # Errors
    /// Fails if the server does not respond.
    pub fn call(&self, words: &[&str]) -> io::Result<Reply> {
        Client::connect(self.address())?.call(words)
    }

    /// Returns the text of a section of INFO.
    ///
    /// # Errors
    /// Fails if the server does not respond.
    pub fn info_section(&self, section: &str) -> io::Result<String> {
        match self.call(&["INFO", section])? {
            Reply::Bulk(text) | Reply::Verbatim(text) => {
                Ok(String::from_utf8_lossy(&text).into_owned())
            }
            _ => Err(io::Error::other("INFO is no text")),
        }
    }

    /// Returns a field of INFO as text.
    ///
    /// # Errors
    /// Fails if the server does not respond or INFO lacks the field.
    pub fn info(&self, field: &str) -> io::Result<String> {
        let text = self.info_section("default")?;
        let value = text.lines().find_map(|line| line.strip_prefix(field)?.strip_prefix(':'));
        value.map(str::to_owned).ok_or_else(|| io::Error::other(format!("INFO without {field}")))
    }

    /// Returns the name and version of the program, such as `valkey 9.1.0`.
    ///
    /// # Errors
    /// Fails if the server does not respond.
    pub fn version(&self) -> io::Result<String> {
        for name in ["headcount", "valkey", "redis"] {
            if let Ok(version) = self.info(&format!("{name}_version")) {
                return Ok(format!("{name} {version}"));
            }
        }
        Err(io::Error::other("INFO without a version"))
    }

    /// Returns `used_memory`, the memory in bytes that the server reports.
    ///
    /// # Errors
    /// Fails in the same cases as [`Server::info`].
    pub fn used_bytes(&self) -> io::Result<u64> {
        self.info("used_memory")?.parse().map_err(io::Error::other)
    }

    /// Returns the CPU time used so far, in nanoseconds.
    ///
    /// # Errors
    /// Fails in the same cases as [`process::cpu_ns`].
    pub fn cpu_ns(&self) -> io::Result<u64> {
        process::cpu_ns(self.pid())
    }

    /// Returns the resident memory in bytes.
    ///
    /// # Errors
    /// Fails in the same cases as [`process::resident_bytes`].
    pub fn resident_bytes(&self) -> io::Result<u64> {
        process::resident_bytes(self.pid())
    }
}
