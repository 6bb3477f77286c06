//! All that depends on the operating system. Other crates use only what Linux and macOS share.
//!
//! The modules `linux` and `macos` define the same items. Syncing a file needs none: on macOS the
//! standard library uses `F_FULLFSYNC`, which unlike `fsync` also empties the drive's cache. Nor
//! does counting cores: `available_parallelism` follows the CPU quota of a cgroup.

#[cfg(not(any(target_os = "linux", target_os = "macos")))]
compile_error!("Headcount runs on Linux and macOS. On Windows, use WSL 2 or a container.");

mod errors;
mod file_modes;
#[cfg(target_os = "linux")]
mod linux;
#[cfg(target_os = "macos")]
mod macos;
mod posix;
#[cfg(test)]
mod tests;

#[cfg(target_os = "linux")]
use linux as os;
#[cfg(target_os = "macos")]
use macos as os;

pub use errors::{error_text, is_address_absent, is_exhausted};
pub use file_modes::{
    keep_new_files_private, keep_output_private, keep_private, mode_by_inherited_umask,
};
pub use os::{
    IGNORED_SIGNALS, SHUTDOWN_SIGNALS, SystemLog, daemonize, disable_huge_pages, free_disk_bytes,
    limit_unsent_bytes, overwrite_arguments, punch_hole, resident_bytes, set_user_timeout,
    since_boot, total_memory,
};
pub use posix::{
    CpuTimes, cpu_times, description, host_name, open_files_limit, raise_open_files_limit,
};

/// The memory that this process can use before the system kills or stalls it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TotalMemory {
    /// Zero if the system does not report it.
    pub bytes: u64,
    /// Whether this is the limit of a container or service, which is below the machine's memory.
    pub is_cgroup_limit: bool,
}
