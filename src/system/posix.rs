//! Facts about the machine and this process that both systems report through the same calls.

use nix::sys::resource::{UsageWho, getrusage};
use nix::sys::time::{TimeVal, TimeValLike};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use rustix::system::uname;
use std::ffi::CStr;

/// CPU time in seconds.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct CpuTimes {
    pub user_s: f64,
    pub system_s: f64,
}

/// CPU time that all threads of this process have used.
pub fn cpu_times() -> CpuTimes {
    let Ok(usage) = getrusage(UsageWho::RUSAGE_SELF) else { return CpuTimes::default() };
    let seconds = |time: TimeVal| time.num_microseconds() as f64 / 1e6;
    CpuTimes { user_s: seconds(usage.user_time()), system_s: seconds(usage.system_time()) }
}

/// The system's name, release and architecture, such as `Linux 6.1.0 x86_64`.
pub fn description() -> String {
    let system = uname();
    [system.sysname(), system.release(), system.machine()].map(CStr::to_string_lossy).join(" ")
}

/// The name of this machine.
pub fn host_name() -> Option<String> {
    let name = uname().nodename().to_str().ok()?.to_owned();
    Some(name).filter(|name| !name.is_empty())
}

/// The current limit of open files (`ulimit -n`).
pub fn open_files_limit() -> u64 {
    effective_limit(getrlimit(Resource::Nofile).current)
}

/// Raises the soft limit of open files as far as the system allows.
///
/// For the sake of programs that use `select`, it starts at 1,024 on Linux and 256 on macOS.
pub fn raise_open_files_limit() {
    let maximum = getrlimit(Resource::Nofile).maximum;
    // If the system refuses, the lower limit remains, and `open_files_limit` reports it.
    let _ =
        setrlimit(Resource::Nofile, Rlimit { current: Some(effective_limit(maximum)), maximum });
}

/// The number of open files that a soft or hard limit allows. `None` is unlimited.
fn effective_limit(limit: Option<u64>) -> u64 {
    limit.into_iter().chain(crate::os::open_files_ceiling()).min().unwrap_or(u64::MAX)
}
