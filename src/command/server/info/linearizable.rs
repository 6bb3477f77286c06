//! The section of INFO on linearizable keys.

use super::commands::percentiles_text;
use super::report::{InfoReport, InfoValue};
use headcount_base::KEY_SLOTS;
use headcount_node::{ConsensusStats, Node};
use headcount_paxos::router::{ProposerLocation, RangeProposer};
use headcount_paxos::{NodeId, RANGES};
use std::collections::BTreeMap;
use std::fmt::Write;
use std::sync::atomic::Ordering::Relaxed;

/// Writes the section, which only says so if linearizable keys are disabled. All counts are since
/// the start of the process.
pub(crate) fn linearizable(node: &Node, report: &mut InfoReport) {
    let Some(consensus) = &node.consensus else { return report.field("linearizable_enabled", 0) };
    report.field("linearizable_enabled", 1);
    let stats = consensus.stats();
    fields(&stats, report);
    let percentiles = &node.config().latency.percentiles;
    for (name, latencies) in [("prepare", &stats.times.prepare), ("accept", &stats.times.accept)] {
        if latencies.count() > 0 {
            let name = format!("linearizable_{name}_percentiles_usec");
            report.field(name, percentiles_text(latencies, percentiles));
        }
    }
    report.field("linearizable_letters_dropped", consensus.envelopes_dropped.load(Relaxed));
    proposers(&stats, report);
}

fn fields(stats: &ConsensusStats, report: &mut InfoReport) {
    report.field("linearizable_node", format!("{:016x}", stats.node));
    report.field("linearizable_configuration", stats.configuration);
    report.field("linearizable_voters", stats.voters);
    report.field("linearizable_read_quorum", stats.read_quorum);
    report.field("linearizable_write_quorum", stats.write_quorum);
    report.field("linearizable_is_voter", yes_no(stats.is_voter));
    report.field("linearizable_log_has_failed", yes_no(stats.has_failed));
    report.field("linearizable_voters_missing", stats.missing.join(" "));
    report.field("linearizable_nodes_with_other_rules", stats.foreign_peers.join(" "));
    report.field("linearizable_ranges_owned", stats.ranges_proposed);
    report.field("linearizable_registers", stats.registers);
    report.field("linearizable_operations", stats.submitted);
    report.field("linearizable_operations_pending", stats.pending);
    report.field("linearizable_forwarded", stats.forwarded);
    report.field("linearizable_forwarded_here", stats.forwarded_here);
    report.field("linearizable_forwards_pending", stats.forwards);
    report.field("linearizable_forwards_lost", stats.forwards_lost);
    let counts = &stats.counts;
    report.field("linearizable_prepares", counts.prepares);
    report.field("linearizable_conflicts", counts.conflicts);
    report.field("linearizable_rounds", counts.rounds);
    report.field("linearizable_retries", counts.retries);
    report.field("linearizable_read_write_backs", counts.write_backs);
    report.field("linearizable_read_write_backs_refused", counts.write_backs_refused);
    report.field("linearizable_answered_under_lease", counts.leased);
    report.field("linearizable_leases_held", stats.leases_held);
    report.field("linearizable_leases_granted", stats.leases_granted);
    report.field("linearizable_tokens", stats.tokens);
    report.field("linearizable_tokens_refused", counts.tokens_refused);
    report.field("linearizable_unknown", counts.unknown);
    report.field("linearizable_no_quorum", counts.no_quorum);
    report.field("linearizable_log_bytes", stats.log_bytes);
    report.field("linearizable_fsyncs", stats.fsyncs);
}

/// Writes a line for each proposer with its key slots. Adjacent ranges with the same ballot are
/// combined.
fn proposers(stats: &ConsensusStats, report: &mut InfoReport) {
    let mut proposers: BTreeMap<NodeId, (ProposerLocation, usize, String)> = BTreeMap::new();
    let mut first = 0;
    for run in stats.proposers.chunk_by(|one, next| one == next) {
        let (start, end) = (first * KEY_SLOTS / RANGES, (first + run.len()) * KEY_SLOTS / RANGES);
        first += run.len();
        let Some(Some(RangeProposer { ballot, location })) = run.first() else { continue };
        let proposer =
            proposers.entry(ballot.process.node).or_insert((*location, 0, String::new()));
        let space = if proposer.1 > 0 { " " } else { "" };
        proposer.1 += run.len();
        // Writing to a `String` cannot fail.
        let _ = write!(proposer.2, "{space}{start}-{}@{}", end - 1, ballot.round);
    }
    for (index, (node, (location, ranges, slots))) in proposers.into_iter().enumerate() {
        let peer = match location {
            ProposerLocation::Here => "here".to_owned(),
            ProposerLocation::Peer(peer) => format!("{:08x}", peer.0),
            ProposerLocation::Unreachable => "silent".to_owned(),
        };
        let text = format!("node={:016x},peer={peer},ranges={ranges},slots={slots}", node.0);
        report.field(format!("linearizable_owner{index}"), text);
    }
}

fn yes_no(is_so: bool) -> InfoValue {
    InfoValue::flag(is_so, ["yes", "no"])
}
