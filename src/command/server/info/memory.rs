//! The memory section of INFO.

use super::report::{InfoReport, human};
use headcount_node::Node;
use headcount_system as system;
use std::sync::atomic::Ordering::Relaxed;

pub(crate) fn memory(node: &Node, report: &mut InfoReport) {
    let config = node.config();
    let memory = node.memory();
    let dataset = memory.used_bytes.saturating_sub(memory.startup_bytes + memory.clients_bytes);
    let overhead = memory.used_bytes - dataset;
    report.bytes("used_memory", memory.used_bytes);
    report.bytes("used_memory_rss", memory.resident_bytes);
    report.bytes("used_memory_peak", memory.peak_bytes);
    report.field("used_memory_peak_perc", percent(memory.used_bytes, memory.peak_bytes));
    report.field("used_memory_overhead", overhead);
    report.field("used_memory_startup", memory.startup_bytes);
    report.field("used_memory_dataset", dataset);
    let since_startup = memory.used_bytes.saturating_sub(memory.startup_bytes);
    report.field("used_memory_dataset_perc", percent(dataset, since_startup));
    report.field("allocator_allocated", memory.used_bytes);
    // The allocator's unused memory is unknown, so the memory of the whole process is reported.
    report.field("allocator_active", memory.resident_bytes);
    report.field("allocator_resident", memory.resident_bytes);
    report.bytes("total_system_memory", system::total_memory().bytes);
    scripts(node, report);
    report.bytes("maxmemory", config.maxmemory_bytes);
    report.field("maxmemory_policy", config.maxmemory_policy.name());
    let ratio = memory.resident_bytes as f64 / memory.used_bytes.max(1) as f64;
    let unused = i128::from(memory.resident_bytes) - i128::from(memory.used_bytes);
    report.field("allocator_frag_ratio", format!("{ratio:.2}"));
    report.field("allocator_frag_bytes", unused);
    report.field("allocator_rss_ratio", "1.00");
    report.field("allocator_rss_bytes", 0);
    report.field("rss_overhead_ratio", "1.00");
    report.field("rss_overhead_bytes", 0);
    report.field("mem_fragmentation_ratio", format!("{ratio:.2}"));
    report.field("mem_fragmentation_bytes", unused);
    report.field("mem_not_counted_for_evict", node.uncounted_bytes());
    report.constant(
        0,
        &["mem_replication_backlog", "mem_total_replication_buffers", "mem_clients_slaves"],
    );
    report.field("mem_clients_normal", memory.clients_bytes);
    report.constant(0, &["mem_cluster_links"]);
    report.field("mem_aof_buffer", node.log_buffer_bytes());
    report.field("mem_allocator", "mimalloc");
    report.constant(0, &["active_defrag_running"]);
    report.field("lazyfree_pending_objects", node.keyspace.deferred_frees.waiting());
    report.field("lazyfreed_objects", node.keyspace.deferred_frees.freed());
    let tokens = node.tokens.statistics();
    report.field("headcount_once_tokens", tokens.tokens);
    report.field("headcount_once_tokens_max", tokens.limit(&node.config()).1);
    report.field("headcount_once_tokens_bytes", tokens.bytes);
    report.field("headcount_once_replies_bytes", node.keyspace.once.large_replies.bytes());
}

/// Writes the fields on scripts and functions. Both run in the same Lua states, one for each
/// thread.
fn scripts(node: &Node, report: &mut InfoReport) {
    let lua_bytes = node.scripts.lua_bytes.load(Relaxed) as u64;
    let scripts_bytes = node.scripts.known_bytes() as u64;
    report.field("used_memory_lua", lua_bytes);
    report.field("used_memory_vm_eval", lua_bytes);
    report.field("used_memory_lua_human", human(lua_bytes));
    report.field("used_memory_scripts_eval", scripts_bytes);
    report.field("number_of_cached_scripts", node.scripts.len());
    let libraries = node.scripts.libraries().libraries;
    let functions_bytes = libraries.memory_bytes() as u64;
    report.field("number_of_functions", libraries.functions_len());
    report.field("number_of_libraries", libraries.len());
    report.constant(0, &["used_memory_vm_functions"]);
    report.bytes("used_memory_vm_total", lua_bytes);
    report.field("used_memory_functions", functions_bytes);
    report.bytes("used_memory_scripts", scripts_bytes + functions_bytes);
}

fn percent(part: u64, whole: u64) -> String {
    format!("{:.2}%", part as f64 * 100.0 / whole.max(1) as f64)
}
