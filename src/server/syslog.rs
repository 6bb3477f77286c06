//! Sends log messages to the system's logger (`syslog-enabled`).

use headcount_config::Config;
use headcount_system::SystemLog;
use std::io::{self, Write};
use tracing::{Level, Metadata, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::registry::LookupSpan;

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
    Ok(Some(plain.with_writer(Syslog::new(config)?)))
}

struct Syslog {
    log: SystemLog,
    facility: u8,
    ident: String,
}

impl Syslog {
    fn new(config: &Config) -> io::Result<Syslog> {
        let facility = config.syslog.facility.number();
        Ok(Syslog { log: SystemLog::open()?, facility, ident: config.syslog.ident.clone() })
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

/// Writes one log message as a single line.
struct Message<'s> {
    syslog: &'s Syslog,
    severity: u8,
}

impl Message<'_> {
    fn priority(&self) -> u8 {
        self.syslog.facility << 3 | self.severity
    }

    fn line(&self, text: &[u8]) -> Vec<u8> {
        // The id is read for each message, because it changes when the server becomes a daemon.
        let head = format!("{}[{}]: ", self.syslog.ident, std::process::id());
        let mut line = [head.as_bytes(), text.trim_ascii_end()].concat();
        line.iter_mut().filter(|byte| byte.is_ascii_control()).for_each(|byte| *byte = b' ');
        line
    }
}

impl Write for Message<'_> {
    fn write(&mut self, text: &[u8]) -> io::Result<usize> {
        self.syslog.log.send(self.priority(), &self.line(text));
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
        let mut config = Config::default();
        config.apply("syslog-facility", &["local3"]).expect("a facility");
        let syslog = Syslog::new(&config).expect("a socket");
        let message = Message { syslog: &syslog, severity: severity_of(Level::WARN) };
        assert_eq!(message.priority(), 156);
        let expected = format!("redis[{}]: two lines", std::process::id());
        assert_eq!(String::from_utf8_lossy(&message.line(b"two\nlines\n")), expected);
    }
}
