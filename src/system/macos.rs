//! The implementation for macOS. The module `linux` describes what each item does for its callers;
//! the comments here say what differs. Neither rustix, nix nor socket2 wraps these calls.
#![allow(unsafe_code)]

use crate::TotalMemory;
use nix::errno::Errno;
use rustix::fs::{fstatfs, statfs};
use rustix::process::Signal;
use rustix::time::{ClockId, clock_gettime};
use socket2::SockRef;
use std::ffi::{CStr, CString, c_char, c_int};
use std::fs::File;
use std::ops::Range;
use std::os::fd::{AsFd, AsRawFd};
use std::path::Path;
use std::time::Duration;
use std::{io, mem, ptr};

// The crate libc lacks these options of `netinet/tcp.h`.
const PERSIST_TIMEOUT: c_int = 0x40;
const TCP_RXT_CONNDROPTIME: c_int = 0x80;
const TCP_NOTSENT_LOWAT: c_int = 0x201;

/// The kernel converts a timeout to milliseconds in an `int`.
const TIMEOUT_MAX_S: u64 = c_int::MAX as u64 / 1000;
/// The limit of open files that `setrlimit` accepts in every release of macOS.
const OPEN_MAX: u64 = 10_240;

/// macOS has no SIGPWR.
pub const SHUTDOWN_SIGNALS: &[(Signal, &str)] = &[];
/// SIGEMT ends a process that does not handle it.
pub const IGNORED_SIGNALS: &[Signal] = &[Signal::EMT];

/// Continues in the background. Apple recommends launchd instead, so nix does not wrap `daemon`.
pub fn daemonize() -> io::Result<()> {
    unsafe extern "C" {
        fn daemon(keeps_directory: c_int, keeps_files: c_int) -> c_int;
    }
    // SAFETY: the function takes no pointers, and leaves the standard descriptors open.
    check(unsafe { daemon(1, 0) })
}

/// Process lists read the strings that `main` was given.
pub fn overwrite_arguments(arguments: &[Vec<u8>]) -> io::Result<()> {
    unsafe extern "C" {
        fn _NSGetArgc() -> *mut c_int;
        fn _NSGetArgv() -> *mut *mut *mut c_char;
    }
    // SAFETY: the C library has that many writable strings for as long as the process runs, and
    // none is written beyond its end. The standard library keeps no reference to them.
    unsafe {
        let count = usize::try_from(*_NSGetArgc()).unwrap_or(0);
        for (index, new) in (1..count).zip(arguments) {
            let old = *(*_NSGetArgv()).add(index);
            ptr::copy_nonoverlapping(new.as_ptr(), old.cast(), new.len().min(libc::strlen(old)));
        }
    }
    Ok(())
}

/// Unlike that of Linux, the monotonic clock of macOS goes on while the machine sleeps.
#[inline]
pub fn since_boot() -> Duration {
    Duration::try_from(clock_gettime(ClockId::Monotonic)).unwrap_or_default()
}

/// The hard limit of open files is usually "unlimited", but the kernel has another one.
pub(crate) fn open_files_ceiling() -> Option<u64> {
    Some(sysctl_number(c"kern.maxfilesperproc").unwrap_or(OPEN_MAX))
}

/// macOS has no transparent huge pages.
pub fn disable_huge_pages() {}

/// The footprint, which Activity Monitor shows. The resident size would include pages that the
/// allocator has given back, and leave out compressed ones.
pub fn resident_bytes() -> u64 {
    // SAFETY: the structure has only integers, so zeros are valid. It is the one that the kernel
    // fills for `RUSAGE_INFO_V2`, and stays as it is if the call fails.
    unsafe {
        let mut usage: libc::rusage_info_v2 = mem::zeroed();
        libc::proc_pid_rusage(libc::getpid(), libc::RUSAGE_INFO_V2, (&raw mut usage).cast());
        usage.ri_phys_footprint
    }
}

/// The machine's memory. Containers on a Mac run in Linux.
pub fn total_memory() -> TotalMemory {
    TotalMemory { bytes: sysctl_number(c"hw.memsize").unwrap_or(0), is_cgroup_limit: false }
}

/// Free space by `statfs`, because `statvfs` counts blocks in 32 bits.
pub fn free_disk_bytes(folder: &Path) -> Option<u64> {
    statfs(folder).ok().map(|disk| disk.f_bavail.saturating_mul(disk.f_bsize.into()))
}

/// Frees the whole blocks within the range, because APFS refuses parts of blocks.
pub fn punch_hole(file: &File, range: Range<u64>) -> io::Result<()> {
    let block_bytes = u64::from(fstatfs(file)?.f_bsize).max(1);
    let start = range.start.next_multiple_of(block_bytes);
    let end = range.end - range.end % block_bytes;
    if start >= end {
        return Ok(());
    }
    let (fp_offset, fp_length) = (start.cast_signed(), (end - start).cast_signed());
    let hole = libc::fpunchhole_t { fp_flags: 0, reserved: 0, fp_offset, fp_length };
    // SAFETY: the file is open, and `F_PUNCHHOLE` only reads a structure of this type.
    check(unsafe { libc::fcntl(file.as_raw_fd(), libc::F_PUNCHHOLE, &raw const hole) })
}

/// macOS has one option each for unacknowledged data, a full buffer and unanswered probes. They
/// count whole seconds.
pub fn set_user_timeout(socket: &impl AsFd, timeout: Duration) -> io::Result<()> {
    let seconds = (timeout.as_secs_f64().ceil() as u64).min(TIMEOUT_MAX_S);
    set_tcp_option(socket, TCP_RXT_CONNDROPTIME, seconds)?;
    set_tcp_option(socket, PERSIST_TIMEOUT, seconds)?;
    let options = SockRef::from(socket);
    if options.keepalive()? {
        let probing_s = seconds.saturating_sub(options.tcp_keepalive_time()?.as_secs());
        let probes = probing_s.div_ceil(options.tcp_keepalive_interval()?.as_secs().max(1));
        set_tcp_option(socket, libc::TCP_KEEPCNT, probes.max(1))?;
    }
    Ok(())
}

/// The option only delays the event that a socket is writable. A write can still fill the buffer.
pub fn limit_unsent_bytes(socket: &impl AsFd, bytes: u32) -> io::Result<()> {
    set_tcp_option(socket, TCP_NOTSENT_LOWAT, bytes.into())
}

/// The unified log, which has no socket and is reached through the C library.
pub struct SystemLog(());

impl SystemLog {
    /// The C library connects at the first message, so this never fails.
    pub fn open() -> io::Result<SystemLog> {
        Ok(SystemLog(()))
    }

    /// Sends a line that has no control characters.
    pub fn send(&self, priority: u8, line: &[u8]) {
        if let Ok(line) = CString::new(line) {
            // SAFETY: the format takes one string, and both end with a NUL.
            unsafe { libc::syslog(priority.into(), c"%s".as_ptr(), line.as_ptr()) }
        }
    }
}

fn set_tcp_option(socket: &impl AsFd, option: c_int, value: u64) -> io::Result<()> {
    let value = c_int::try_from(value).unwrap_or(c_int::MAX);
    let (socket, size) = (socket.as_fd().as_raw_fd(), size_of::<c_int>() as libc::socklen_t);
    let value = (&raw const value).cast();
    // SAFETY: the socket is open, and `value` points to `size` bytes.
    check(unsafe { libc::setsockopt(socket, libc::IPPROTO_TCP, option, value, size) })
}

/// Reads a number of 32 or 64 bits. Both fit the same buffer, because all Macs are little-endian.
fn sysctl_number(name: &CStr) -> Option<u64> {
    let mut bytes = [0_u8; 8];
    let (buffer, mut size) = (bytes.as_mut_ptr().cast(), size_of::<u64>());
    // SAFETY: the kernel writes at most `size` bytes to the buffer, and is given no new value.
    check(unsafe { libc::sysctlbyname(name.as_ptr(), buffer, &mut size, ptr::null_mut(), 0) })
        .ok()?;
    Some(u64::from_le_bytes(bytes))
}

fn check(result: c_int) -> io::Result<()> {
    Ok(Errno::result(result).map(drop)?)
}
