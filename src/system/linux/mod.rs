//! The implementation for Linux.

mod cgroup;
mod memory;
mod syslog;

pub use memory::{disable_huge_pages, resident_bytes, total_memory};
pub use syslog::SystemLog;

use rustix::fs::{FallocateFlags, fallocate, statvfs};
use rustix::process::Signal;
use rustix::time::{ClockId, clock_gettime};
use socket2::SockRef;
use std::fs::{self, File};
use std::io;
use std::ops::Range;
use std::os::fd::AsFd;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::time::Duration;

/// Signals beyond POSIX that ask a process to end. Container hosts send SIGPWR when they shut down.
pub const SHUTDOWN_SIGNALS: &[(Signal, &str)] = &[(Signal::POWER, "SIGPWR")];
/// Signals beyond POSIX that mean nothing to a server, but end it unless it handles them.
pub const IGNORED_SIGNALS: &[Signal] = &[Signal::STKFLT];

/// Continues in the background, in the same directory and without standard input and output. Only
/// the calling thread survives.
///
/// # Errors
/// Fails if the system cannot create a process.
pub fn daemonize() -> io::Result<()> {
    Ok(nix::unistd::daemon(true, false)?)
}

/// Replaces the arguments that process lists show, except for the program's name. Each new argument
/// has to be as long as the old one.
///
/// # Errors
/// Fails without `/proc`, or if the program has capabilities that its user lacks.
pub fn overwrite_arguments(arguments: &[Vec<u8>]) -> io::Result<()> {
    /// The position of `arg_end` in `/proc/self/stat`, counted from the field after the name.
    const END_FIELD: usize = 46;
    let stat = fs::read("/proc/self/stat")?;
    let fields = stat.rsplit(|byte| *byte == b')').next().unwrap_or_default();
    let end =
        String::from_utf8_lossy(fields).split_whitespace().nth(END_FIELD).map(str::parse::<u64>);
    let text: Vec<u8> = arguments.iter().flat_map(|it| it.iter().copied().chain([0])).collect();
    // Counting from the end also works if a loader or an emulator has added arguments in front.
    let start = end.and_then(Result::ok).and_then(|end| end.checked_sub(text.len() as u64));
    let start = start.ok_or(io::ErrorKind::Unsupported)?;
    let memory = File::options().read(true).write(true).open("/proc/self/mem")?;
    let mut old = vec![0; text.len()];
    memory.read_exact_at(&mut old, start)?;
    // Nothing but the arguments may be overwritten.
    if old.iter().zip(&text).any(|(old, new)| (*old == 0) != (*new == 0)) {
        return Err(io::ErrorKind::Unsupported.into());
    }
    memory.write_all_at(&text, start)
}

/// The time since the machine started, including the time that it was suspended. This clock never
/// goes back.
#[inline]
pub fn since_boot() -> Duration {
    Duration::try_from(clock_gettime(ClockId::Boottime)).unwrap_or_default()
}

/// Linux has no limit of open files for a process below its hard limit.
pub(crate) fn open_files_ceiling() -> Option<u64> {
    None
}

/// Free space for this process in a folder's file system.
pub fn free_disk_bytes(folder: &Path) -> Option<u64> {
    statvfs(folder).ok().map(|disk| disk.f_bavail.saturating_mul(disk.f_frsize))
}

/// Frees the disk space of bytes that nobody reads again. The file keeps its length.
///
/// # Errors
/// Fails if the file system has no sparse files.
pub fn punch_hole(file: &File, range: Range<u64>) -> io::Result<()> {
    if !range.is_empty() {
        let hole = FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE;
        fallocate(file, hole, range.start, range.end - range.start)?;
    }
    Ok(())
}

/// Makes TCP close a connection whose other end has for this long acknowledged neither data nor
/// keepalive probes, or had a full buffer. Keepalive has to be set up before.
///
/// # Errors
/// Fails unless the socket is an open TCP socket.
pub fn set_user_timeout(socket: &impl AsFd, timeout: Duration) -> io::Result<()> {
    SockRef::from(socket).set_tcp_user_timeout(Some(timeout))
}

/// Makes a socket writable only while it has fewer unsent bytes than this.
///
/// # Errors
/// Fails unless the socket is an open TCP socket.
pub fn limit_unsent_bytes(socket: &impl AsFd, bytes: u32) -> io::Result<()> {
    SockRef::from(socket).set_tcp_notsent_lowat(bytes)
}
