//! The memory of this process, and how much it can get.

use super::cgroup::Mounts;
use crate::TotalMemory;
use std::fs;
use std::sync::{LazyLock, Mutex, PoisonError};
use std::time::{Duration, Instant};

/// How long the total memory is cached. It comes from a dozen files, and each INFO asks for it.
const CACHE_TIME: Duration = Duration::from_millis(500);

/// Turns transparent huge pages off for this process, as Redis does. With them, memory becomes
/// resident in steps of 2 MB, and 12 MB or more of it stay unused.
pub fn disable_huge_pages() {
    // A kernel that refuses this only costs memory.
    let _ = nix::sys::prctl::set_thp_disable(true);
}

/// Resident set size of this process; 0 if the system does not report it.
pub fn resident_bytes() -> u64 {
    size_field(&read("/proc/self/status"), "VmRSS:").unwrap_or(0)
}

/// The machine's memory, or the limit of this process's cgroup if that is lower. Either can change
/// while the process runs.
pub fn total_memory() -> TotalMemory {
    static CACHE: Mutex<Option<(Instant, TotalMemory)>> = Mutex::new(None);
    let cache = || CACHE.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some((_, total)) = cache().filter(|(read_at, _)| read_at.elapsed() < CACHE_TIME) {
        return total;
    }
    let total = read_total_memory();
    *cache() = Some((Instant::now(), total));
    total
}

fn read_total_memory() -> TotalMemory {
    // The host of many containers has thousands of mounts, so they are read only once.
    static MOUNTS: LazyLock<Mounts> =
        LazyLock::new(|| Mounts::parse(&read("/proc/self/mountinfo")));
    let machine_bytes = size_field(&read("/proc/meminfo"), "MemTotal:");
    let limit = MOUNTS.memory_limit(&read("/proc/self/cgroup"), |path| read(path));
    let limit = limit.filter(|limit| machine_bytes.is_none_or(|bytes| *limit < bytes));
    TotalMemory { bytes: limit.or(machine_bytes).unwrap_or(0), is_cgroup_limit: limit.is_some() }
}

/// The text of a file of the kernel, which is empty if the file is missing. Names in it need not
/// be UTF-8.
fn read(path: impl AsRef<std::path::Path>) -> String {
    String::from_utf8_lossy(&fs::read(path).unwrap_or_default()).into_owned()
}

/// The bytes in a line such as `MemTotal: 24684092 kB`.
fn size_field(text: &str, name: &str) -> Option<u64> {
    let line = text.lines().find_map(|line| line.strip_prefix(name))?;
    line.split_whitespace().next()?.parse::<u64>().ok()?.checked_mul(1024)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_in_kibibytes() {
        let meminfo = "MemTotal:       24684092 kB\nMemFree: 1 kB\n";
        assert_eq!(size_field(meminfo, "MemTotal:"), Some(25_276_510_208));
        assert_eq!(size_field(meminfo, "VmRSS:"), None);
    }
}
