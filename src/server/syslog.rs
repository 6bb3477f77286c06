//! Sends log messages to the system's logger (`syslog-enabled`), in the format of RFC 3164.

use headcount_config::Config;
use std::io::{self, Write};
use std::os::unix::net::UnixDatagram;
use std::path::{Path, PathBuf};
use tracing::{Level, Metadata, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::registry::LookupSpan;

/// Path of the socket on which the system's logger listens.
const SOCKET: &str = "/dev/log";

/// The logging layer for the system's logger; `None` unless `syslog-enabled` is on.
pub(crate) fn layer<S>(config: &Config) -> io::Result<Option<impl Layer<S> + use<S>>>
where
    S: Subscriber + for<'a> LookupSpan<'a>,
{
    if !config.syslog.enabled {
        return Ok(None);
    }
    let plain = tracing_subscriber::fmt::layer().with_ansi(false).without_time();
    let plain = plain.with_level(false).with_target(false);
    Ok(Some(plain.with_writer(Syslog::new(config, Path::new(SOCKET))?)))
}

struct Syslog {
    socket: UnixDatagram,
    path: PathBuf,
    facility: u8,
    ident: String,
}

impl Syslog {
    fn new(config: &Config, path: &Path) -> io::Result<Syslog> {
        let socket = UnixDatagram::unbound()?;
        // A logger that hangs must not block the server. Its messages are lost then.
        socket.set_nonblocking(true)?;
        let facility = config.syslog.facility.number();
        Ok(Syslog { socket, path: path.to_owned(), facility, ident: config.syslog.ident.clone() })
    }
}

impl<'s> MakeWriter<'s> for Syslog {
    type Writer = Message<'s>;

    fn make_writer(&'s self) -> Message<'s> {
        Message { syslog: self, severity: severity_of(Level::INFO) }
    }

    fn make_writer_for(&'s self, metadata: &Metadata<'_>) -> Message<'s> {
        Message { syslog: self, severity: severity_of(*metadata.level()) }
    }
}

fn severity_of(level: Level) -> u8 {
    match level {
        Level::ERROR => 3,
        Level::WARN => 4,
        Level::INFO => 5,
        Level::DEBUG => 6,
        Level::TRACE => 7,
    }
}

/// Writes one log message as a single datagram.
struct Message<'s> {
    syslog: &'s Syslog,
    severity: u8,
}

impl Write for Message<'_> {
    fn write(&mut self, text: &[u8]) -> io::Result<usize> {
        let priority = self.syslog.facility << 3 | self.severity;
        // The id is read for each message, because it changes when the server becomes a daemon.
        let head = format!("<{priority}>{}[{}]: ", self.syslog.ident, std::process::id());
        let mut message = [head.as_bytes(), text.trim_ascii_end()].concat();
        message.iter_mut().filter(|byte| byte.is_ascii_control()).for_each(|byte| *byte = b' ');
        // If the logger is gone, there is nowhere to report that.
        let _ = self.syslog.socket.send_to(&message, &self.syslog.path);
        Ok(text.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_has_its_priority_and_the_process() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("log");
        let logger = UnixDatagram::bind(&path).expect("a socket");
        let mut config = Config::default();
        config.apply("syslog-facility", &["local3"]).expect("a facility");
        let syslog = Syslog::new(&config, &path).expect("a socket");
        let mut message = Message { syslog: &syslog, severity: severity_of(Level::WARN) };
        message.write_all(b"two\nlines\n").expect("it is sent");
        let mut buffer = [0; 64];
        let length = logger.recv(&mut buffer).expect("a message");
        let expected = format!("<156>redis[{}]: two lines", std::process::id());
        assert_eq!(String::from_utf8_lossy(&buffer[..length]), expected);
    }
}
