//! The server's log: one line per message, with Redis's level names.

use super::log_file::LogFile;
use super::syslog;
use crossbeam::atomic::AtomicCell;
use headcount_base::OneLine;
use headcount_config::{Config, LogFormat, LogLevel, LogOutput};
use std::fmt;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use tracing::level_filters::LevelFilter;
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::{FormatTime, SystemTime};
use tracing_subscriber::fmt::writer::BoxMakeWriter;
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields};
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::registry::LookupSpan;
use tracing_subscriber::reload;
use tracing_subscriber::util::SubscriberInitExt;

/// Why logging cannot start.
#[derive(Debug, thiserror::Error)]
pub enum LogError {
    #[error(
        "Cannot write the log file {}: {error}. Its directory must exist, and this user must be allowed to write there; \
         `logfile \"\"` logs to standard output",
        path.display()
    )]
    File { path: PathBuf, error: io::Error },
    #[error("Cannot log to the system's logger (syslog-enabled): {0}")]
    Syslog(io::Error),
}

/// Starts logging as `config` specifies. Returns a function that changes the level and the format.
pub fn start(config: &Config) -> Result<impl Fn(&LogOutput) + use<>, LogError> {
    let writer = match &config.log.file {
        None => BoxMakeWriter::new(io::stdout),
        Some(path) => BoxMakeWriter::new(
            LogFile::open(path).map_err(|error| LogError::File { path: path.clone(), error })?,
        ),
    };
    let (filter, level) = reload::Layer::new(filter_of(config.log.level));
    let format = Arc::new(AtomicCell::new(config.log.format));
    let lines = tracing_subscriber::fmt::layer()
        .event_format(LogLineFormat(format.clone()))
        .with_writer(writer);
    // In tests, only the first call has an effect.
    let _ = tracing_subscriber::registry()
        .with(filter)
        .with(lines)
        .with(syslog::layer(config).map_err(LogError::Syslog)?)
        .try_init();
    log_panics();
    let level = Arc::new(level);
    Ok(move |new: &LogOutput| {
        format.store(new.format);
        // Reloading cannot fail, because the layer exists as long as the process.
        let _ = level.reload(filter_of(new.level));
    })
}

fn filter_of(level: LogLevel) -> LevelFilter {
    match level {
        LogLevel::Debug => LevelFilter::TRACE,
        LogLevel::Verbose => LevelFilter::DEBUG,
        LogLevel::Notice => LevelFilter::INFO,
        LogLevel::Warning => LevelFilter::WARN,
        LogLevel::Nothing => LevelFilter::OFF,
    }
}

/// Logs panics like other messages, followed by the backtrace with one line per frame.
fn log_panics() {
    std::panic::set_hook(Box::new(|panic| {
        tracing::error!("{panic}");
        let backtrace = std::backtrace::Backtrace::force_capture().to_string();
        backtrace.lines().for_each(|frame| tracing::error!("{frame}"));
    }));
}

/// The format of log lines: `2026-11-22T12:46:05.123456Z notice Ready to accept connections`, or
/// the same as key=value pairs or JSON.
struct LogLineFormat(Arc<AtomicCell<LogFormat>>);

impl<S, N> FormatEvent<S, N> for LogLineFormat
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
{
    fn format_event(
        &self,
        context: &FmtContext<'_, S, N>,
        mut writer: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        let level = name_of(*event.metadata().level());
        let format = self.0.load();
        if format == LogFormat::Legacy {
            SystemTime.format_time(&mut writer)?;
            write!(writer, " {level} ")?;
            // Messages quote clients and peers. Their text must not be able to forge a line of the
            // log.
            let mut line = OneLine(&mut writer);
            context.field_format().format_fields(Writer::new(&mut line), event)?;
            return writeln!(writer);
        }
        let (mut time, mut message) = (String::new(), String::new());
        SystemTime.format_time(&mut Writer::new(&mut time))?;
        context.field_format().format_fields(Writer::new(&mut OneLine(&mut message)), event)?;
        // Quoted strings of logfmt are escaped like those of JSON.
        let message = serde_json::Value::from(message);
        match format {
            LogFormat::Json => {
                writeln!(
                    writer,
                    "{{\"time\":\"{time}\",\"level\":\"{level}\",\"message\":{message}}}"
                )
            }
            _ => writeln!(writer, "time={time} level={level} message={message}"),
        }
    }
}

/// Redis's name of a level. Some messages that Redis logs as warnings are errors here.
fn name_of(level: Level) -> &'static str {
    match level {
        Level::ERROR => "error",
        Level::WARN => "warning",
        Level::INFO => "notice",
        Level::DEBUG => "verbose",
        Level::TRACE => "debug",
    }
}
