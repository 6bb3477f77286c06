//! Directives of the server process: threads, databases and logging.

use std::path::Path;

use super::Mutability::{AtRunTime, AtStart};
use super::text::{path_bytes, path_of};
use super::{
    Directive, DirectiveSection, INT_MAX, ValueKind, Visibility, choice, number, optional_path,
    yes_no,
};
use crate::choice::SyslogFacility;
use crate::modules::LOAD_MODULE;
use crate::number::Unit;
use crate::signals::{ON_SIGINT, ON_SIGTERM};
use crate::{Config, LogFormat, LogLevel, Supervised};

pub(crate) const GENERAL: DirectiveSection = DirectiveSection {
    title: "General",
    directives: &[
        Directive::new(
            "daemonize",
            AtStart,
            yes_no!(process.daemonize),
            "Whether the server runs in the background, detached from the terminal.
Set `logfile` too, because standard output is closed. Ignored under a service manager (`supervised`).",
        ),
        Directive::new(
            "databases",
            AtStart,
            number!(databases, Plain, 1..=INT_MAX),
            "Number of databases that SELECT can choose from.",
        ),
        Directive::new(
            "io-threads",
            AtStart,
            number!(io_threads, Plain, 0..=256),
            "Number of threads that serve clients; 0 for one less than the number of cores.
In Redis, I/O threads only read and write; in Headcount, they also execute commands.",
        ),
        Directive::new(
            "loadmodule",
            AtStart,
            ValueKind::Words(LOAD_MODULE),
            "A Redis module and its arguments. Modules are not loaded; the log mentions each one.",
        )
        .visibility(Visibility::FilesOnly),
        Directive::new(
            "log-format",
            AtRunTime,
            choice!(log.format, LogFormat),
            "Format of the log: plain text, key=value pairs, or JSON. One line per message.",
        ),
        Directive::new(
            "logfile",
            AtStart,
            optional_path!(log.file),
            "File to which log messages are appended; if empty, they go to standard output.",
        ),
        Directive::new(
            "loglevel",
            AtRunTime,
            choice!(log.level, LogLevel),
            "Minimum severity of the messages that are logged.",
        ),
        Directive::new(
            "pidfile",
            AtStart,
            optional_path!(process.pidfile),
            "File to which the process ID is written; none if empty.",
        ),
        Directive::new(
            "shutdown-on-sigint",
            AtRunTime,
            ValueKind::Words(ON_SIGINT),
            "Options of SHUTDOWN that apply when the server receives SIGINT.
Valkey's `safe` and `failover` are accepted, but have no effect.",
        ),
        Directive::new(
            "shutdown-on-sigterm",
            AtRunTime,
            ValueKind::Words(ON_SIGTERM),
            "Options of SHUTDOWN that apply when the server receives SIGTERM.
Valkey's `safe` and `failover` are accepted, but have no effect.",
        ),
        Directive::new(
            "supervised",
            AtStart,
            choice!(process.supervised, Supervised),
            "Service manager that is notified when the server is ready and when it stops.
systemd: through the socket in NOTIFY_SOCKET, for units with Type=notify. upstart: by raising
SIGSTOP, for jobs with `expect stop`. auto: depending on which of NOTIFY_SOCKET and UPSTART_JOB is
set in the environment.",
        ),
        Directive::new(
            "syslog-enabled",
            AtStart,
            yes_no!(syslog.enabled),
            "Whether log messages are also sent to syslog, through /dev/log.",
        ),
        Directive::new(
            "syslog-facility",
            AtStart,
            choice!(syslog.facility, SyslogFacility),
            "Syslog facility of the log messages.",
        ),
        Directive::new(
            "syslog-ident",
            AtStart,
            ValueKind::Text { get: |config| config.syslog.ident.clone().into(), set: set_ident },
            "Program name that identifies the log messages in syslog.",
        ),
    ],
};

fn set_ident(config: &mut Config, ident: &[u8]) -> Result<(), &'static str> {
    let ident = std::str::from_utf8(ident).map_err(|_| "argument must be text (UTF-8)")?;
    config.syslog.ident = ident.to_owned();
    Ok(())
}
