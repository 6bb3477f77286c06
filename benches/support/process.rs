//! Reads the CPU time and memory of processes and threads, on Linux.

use std::fs;
use std::io;
use std::path::Path;

/// Returns the CPU time that a process has used so far, in nanoseconds. It includes user and system
/// time, and threads that have ended.
///
/// # Errors
/// Fails if the process has ended, or if the system is not Linux.
#[cfg(target_os = "linux")]
pub fn cpu_ns(pid: u32) -> io::Result<u64> {
    let clock = nix::time::clock_getcpuclockid(nix::unistd::Pid::from_raw(pid as i32))?;
    Ok(std::time::Duration::from(clock.now()?).as_nanos() as u64)
}

#[cfg(not(target_os = "linux"))]
pub fn cpu_ns(_pid: u32) -> io::Result<u64> {
    Err(io::ErrorKind::Unsupported.into())
}

/// Returns the CPU time of the children that a process has waited for, in nanoseconds.
///
/// # Errors
/// Fails in the same cases as [`cpu_ns`].
pub fn children_cpu_ns(pid: u32) -> io::Result<u64> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat"))?;
    // The fields `cutime` and `cstime` are in hundredths of a second.
    let fields = stat.rsplit(") ").next().unwrap_or_default().split(' ').skip(13).take(2);
    fields.map(|ticks| Ok(ticks.parse::<u64>().map_err(io::Error::other)? * 10_000_000)).sum()
}

/// Returns the CPU time of the calling thread in nanoseconds.
///
/// # Errors
/// Fails in the same cases as [`cpu_ns`].
pub fn thread_cpu_ns() -> io::Result<u64> {
    let text = fs::read_to_string("/proc/thread-self/schedstat")?;
    let field = text.split_whitespace().next().and_then(|field| field.parse().ok());
    field.ok_or_else(|| io::Error::other("schedstat without a number"))
}

/// Returns how often the running threads of a process have gone to sleep so far, and so how often
/// they were woken up.
///
/// # Errors
/// Fails in the same cases as [`cpu_ns`].
pub fn wakeups(pid: u32) -> io::Result<u64> {
    let tasks = fs::read_dir(format!("/proc/{pid}/task"))?;
    tasks.map(|task| status_number(&task?.path(), "voluntary_ctxt_switches:")).sum()
}

/// Returns the resident memory of a process in bytes.
///
/// # Errors
/// Fails in the same cases as [`cpu_ns`].
pub fn resident_bytes(pid: u32) -> io::Result<u64> {
    status_bytes(pid, "VmRSS:")
}

/// Returns the maximum resident memory that a process has had so far, in bytes.
///
/// # Errors
/// Fails in the same cases as [`cpu_ns`].
pub fn peak_bytes(pid: u32) -> io::Result<u64> {
    status_bytes(pid, "VmHWM:")
}

/// Returns [`peak_bytes`], and resets it to the memory that is resident now.
///
/// # Errors
/// Fails in the same cases as [`cpu_ns`].
pub fn take_peak_bytes(pid: u32) -> io::Result<u64> {
    let bytes = peak_bytes(pid)?;
    fs::write(format!("/proc/{pid}/clear_refs"), "5")?;
    Ok(bytes)
}

fn status_bytes(pid: u32, field: &str) -> io::Result<u64> {
    Ok(status_number(Path::new(&format!("/proc/{pid}")), field)? * 1024)
}

/// Reads a field of the file `status` in the folder of a process or thread.
fn status_number(folder: &Path, field: &str) -> io::Result<u64> {
    let status = fs::read_to_string(folder.join("status"))?;
    let line = status.lines().find_map(|line| line.strip_prefix(field));
    let number = line.and_then(|line| line.split_whitespace().next()?.parse().ok());
    number.ok_or_else(|| io::Error::other(format!("no {field}")))
}
