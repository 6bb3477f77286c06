//! `headcount container` and `headcount healthcheck`: the entry point of the image, and its check.

mod health;

pub use health::{HealthError, check_health};

use crate::cli::{self, CliError, ContainerOptions, Invocation};
use headcount_config::quote;
use std::ffi::OsString;
use std::io::{self, Write};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;

/// Other containers and published ports do not reach loopback.
const DEFAULTS: &str = "bind * -::*\nhttp-bind * -::*";
const HTTP_PORT: u16 = 6380;

/// A command that was written for the image of Redis or Valkey starts this server, too.
const SERVER_NAMES: [&str; 3] = ["headcount", "redis-server", "valkey-server"];

/// Interprets the command of a container. If it names another program, that replaces this process.
///
/// # Errors
/// Fails if the arguments or the configuration are invalid, or if the program cannot be run.
pub fn enter(options: &ContainerOptions) -> Result<Invocation, CliError> {
    let arguments = match options.command.as_slice() {
        [first, rest @ ..] if is_server(Path::new(first)) => rest,
        [first, rest @ ..] if is_other_program(first) => {
            let error = Command::new(first).args(rest).exec();
            return Err(CliError::Usage(format!(
                "'{}' is no subcommand, configuration file or program: {error}",
                first.display()
            )));
        }
        all => all,
    };
    let directory = quote(options.directory.as_os_str().as_encoded_bytes());
    let defaults = format!("{DEFAULTS}\nhttp-port {HTTP_PORT}\ndir {directory}");
    let mut invocation = cli::parse_with_defaults(arguments, &defaults, io::stdin())?;
    let Invocation::Serve(config, _) = &mut invocation else { return Ok(invocation) };
    // Configurations of Redis often use this port for TLS.
    let other_ports = [config.port, config.tls.port, config.http.tls_port, config.cluster_port];
    if config.http.port == HTTP_PORT && other_ports.contains(&HTTP_PORT) {
        config.http.port = 0;
    }
    if let Err(error) = health::record_addresses(&options.directory, config) {
        let _ = writeln!(
            io::stderr(),
            "Cannot write to {directory}: {error}. The health check assumes the default port"
        );
    }
    Ok(invocation)
}

fn is_server(program: &Path) -> bool {
    SERVER_NAMES.iter().any(|name| program.ends_with(name))
}

fn is_other_program(word: &OsString) -> bool {
    let path = Path::new(word);
    // Files that are mounted from Windows are all executable, so the name counts too.
    let is_configuration = path.extension().is_some_and(|it| it == "conf")
        || path.metadata().is_ok_and(|it| it.permissions().mode() & 0o111 == 0);
    let is_flag = word.as_encoded_bytes().starts_with(b"-");
    !is_flag && !is_configuration && cli::command().find_subcommand(word).is_none()
}
