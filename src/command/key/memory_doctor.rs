//! MEMORY DOCTOR: Redis's heuristics for memory problems.

use super::memory_report::{difference, ratio};
use headcount_node::MemoryStats;

const MB: u64 = 1 << 20;

/// Below this memory use, the heuristics are not meaningful.
const SMALL_BYTES: u64 = 5 * MB;
// The thresholds are those of Redis. `CLIENT_BYTES` is an average over all clients.
const PEAK_RATIO: f64 = 1.5;
const FRAGMENTATION_RATIO: f64 = 1.4;
const FRAGMENTATION_BYTES: i64 = 10 * MB as i64;
const CLIENT_BYTES: u64 = 200 << 10;

const EMPTY: &str = "This server uses less than 5 MB of memory, which is too little to judge. \
    Ask again when it has more data.\n";
const HEALTHY: &str = "The peak, the resident memory and the buffers of clients are in \
    proportion to the data. `headcount status` checks maxmemory.\n";
const PEAK: &str = " * Earlier peak: this server once used more than 150% of the memory that it \
    uses now. What the allocator has kept since then is used again when the data grows; MEMORY \
    PURGE asks it to give that back.\n\n";
const FRAGMENTATION: &str = " * Resident memory: the process holds more than 1.4 times the memory \
    that its data needs. The rest is the program itself, and memory that the allocator keeps for \
    later use. MEMORY PURGE may give some of it back.\n\n";
const CLIENTS: &str = " * Buffers of clients: clients use more than 200 kB each on average. \
    Clients that read slowly, very long pipelines or very large replies do that; CLIENT LIST \
    shows which.\n\n";

/// Returns the report for a server with this number of `clients`.
pub(crate) fn diagnosis(memory: &MemoryStats, clients: usize) -> String {
    if memory.used_bytes < SMALL_BYTES {
        return EMPTY.to_owned();
    }
    let findings = findings(memory, clients);
    if findings.is_empty() {
        return HEALTHY.to_owned();
    }
    format!(
        "Memory beyond what the data needs:\n\n{}MEMORY STATS has the numbers.\n",
        findings.concat()
    )
}

fn findings(memory: &MemoryStats, clients: usize) -> Vec<&'static str> {
    let peak = ratio(memory.peak_bytes, memory.used_bytes) > PEAK_RATIO;
    let fragmented = ratio(memory.resident_bytes, memory.used_bytes) > FRAGMENTATION_RATIO
        && difference(memory.resident_bytes, memory.used_bytes) > FRAGMENTATION_BYTES;
    let big_clients =
        memory.clients_bytes.checked_div(clients as u64).is_some_and(|each| each > CLIENT_BYTES);
    [(peak, PEAK), (fragmented, FRAGMENTATION), (big_clients, CLIENTS)]
        .into_iter()
        .filter_map(|(found, text)| found.then_some(text))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const WELL: MemoryStats = MemoryStats {
        used_bytes: 100 * MB,
        peak_bytes: 110 * MB,
        startup_bytes: MB,
        resident_bytes: 120 * MB,
        clients_bytes: MB,
    };

    #[test]
    fn finds_what_exceeds_the_thresholds_of_redis() {
        assert!(findings(&WELL, 10).is_empty());
        assert_eq!(findings(&MemoryStats { peak_bytes: 151 * MB, ..WELL }, 10), [PEAK]);
        assert!(findings(&MemoryStats { peak_bytes: 150 * MB, ..WELL }, 10).is_empty());
        let swollen = MemoryStats { resident_bytes: 141 * MB, ..WELL };
        assert_eq!(findings(&swollen, 10), [FRAGMENTATION]);
        let small = MemoryStats { used_bytes: 6 * MB, peak_bytes: 6 * MB, ..WELL };
        assert!(findings(&MemoryStats { resident_bytes: 16 * MB, ..small }, 10).is_empty());
        let slow = MemoryStats { clients_bytes: 10 * MB, ..WELL };
        assert_eq!(findings(&slow, 10), [CLIENTS]);
        assert!(findings(&slow, 100).is_empty());
        assert!(findings(&slow, 0).is_empty());
    }

    #[test]
    fn says_so_when_there_is_little_to_look_at() {
        let empty = MemoryStats { used_bytes: 5 * MB - 1, ..WELL };
        assert_eq!(diagnosis(&empty, 1), EMPTY);
        assert_eq!(diagnosis(&WELL, 10), HEALTHY);
    }
}
