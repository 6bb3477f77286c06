//! Problems that keep clients from being served at all.

use super::board::Check;
use super::facts::Facts;
use super::rises::{Event, Rises};
use super::text::size;
use super::{Problem, Severity};
use crate::ScriptKind;
use headcount_base::{NodeId, UnixMs};

pub(crate) const CHECKS: &[Check] =
    &[loading, partial, isolated, busy_script, clients_refused, certificate];
/// The checks whose problems come after their causes, which are peers that are away.
pub(crate) const CONSEQUENCES: &[Check] = &[no_majority];

/// Time for which refused clients are reported as a problem.
const RECENT_MS: u64 = 60_000;
const DAY_S: u64 = 86_400;
/// Number of days before its expiry from which a certificate is reported as a problem.
const CERTIFICATE_DAYS: u64 = 14;

fn loading(facts: &Facts, _: &Rises) -> Option<Problem> {
    let (loaded, all) = facts.loaded_bytes;
    let own = facts.cluster.as_ref().and_then(|status| facts.reports.get(&status.node));
    let advice = match (own.and_then(|report| report.catch_up), all) {
        (Some(catch_up), _) => format!("Wait. It fetches the data of the other nodes: {catch_up}."),
        (None, 0) => "Wait. If no other node answers, it goes on with its own data.".to_owned(),
        _ => format!("Wait: {} of {} are read from the disk.", size(loaded), size(all)),
    };
    let (title, advice) = match &facts.join_refusal {
        Some(reason) => (
            "This new node cannot join its cluster",
            format!("Correct the configuration. The node {reason}."),
        ),
        None => ("This node is loading its data", advice),
    };
    let problem = Problem::new(Severity::Critical, "loading", title)
        .effect("Clients get LOADING errors until it has finished. Other nodes serve them.")
        .advice(advice)
        .since(facts.started_ms);
    facts.is_loading.then_some(problem)
}

fn partial(facts: &Facts, _: &Rises) -> Option<Problem> {
    let title = "This node serves clients with only a part of the data";
    let problem = Problem::new(Severity::Critical, "data-partial", title)
        .effect("It lost contact while it was catching up. Keys may be missing or out of date.")
        .advice("Bring another node of its group back. This one then fetches the rest by itself.");
    (facts.cluster.as_ref()?.is_partial && !facts.is_loading).then_some(problem)
}

fn isolated(facts: &Facts, _: &Rises) -> Option<Problem> {
    let title = "This new node has not reached its cluster yet";
    let problem = Problem::new(Severity::Critical, "data-partial", title)
        .effect("It lacks the keys of the other nodes, so it does not report that it is ready.")
        .advice("Start the other nodes, or check cluster-peer and the network.");
    (facts.is_isolated && !facts.is_loading).then_some(problem)
}

fn no_majority(facts: &Facts, _: &Rises) -> Option<Problem> {
    let status = facts.cluster.as_ref().filter(|status| status.roster.lacks_quorum)?;
    let voters = &status.roster.voters;
    let is_reached = |node: &&NodeId| {
        **node == status.node || status.peers.iter().any(|it| it.node == **node && it.is_reached())
    };
    let title = format!("This node finds no primary with a majority in group '{}'", status.group);
    let problem = Problem::new(Severity::Critical, "primary-no-quorum", title);
    if let Some(node) = status.roster.refused {
        let problem = problem
            .effect(format!("This node refuses the keys of primary-prefix, because node {node:08x} runs 0.5.0."))
            .advice("Start that node if it is down. Run CONFIG SET primary-quorum yes on all nodes, and add it \
                 to their configuration.");
        return Some(problem.docs("operate/upgrading.md"));
    }
    let effect = format!(
        "This node counts, reads and updates. It refuses decisions, such as SET NX, pops and \
         scripts, and the keys of primary-prefix. It reaches {} of {} voters, and {} are needed.",
        voters.iter().filter(is_reached).count(),
        voters.len(),
        voters.len() / 2 + 1
    );
    let problem = problem
        .effect(effect)
        .advice("Start the other nodes of the group, or repair the network between them. If they are \
             lost for good, run CLUSTER FAILOVER TAKEOVER on a node of this group, and remove them.");
    Some(problem)
}

fn busy_script(facts: &Facts, _: &Rises) -> Option<Problem> {
    let (kind, time) = facts.busy_script?;
    let command = if kind == ScriptKind::Function { "FUNCTION KILL" } else { "SCRIPT KILL" };
    Some(
        Problem::new(Severity::Critical, "busy-script", "A script blocks the server")
            .effect("Other clients get BUSY errors.")
            .advice("End the script. If it has written already, only SHUTDOWN NOSAVE ends it.")
            .command(command)
            .since(facts.now_ms.saturating_sub(time.as_millis() as u64)),
    )
}

fn clients_refused(facts: &Facts, rises: &Rises) -> Option<Problem> {
    let most = facts.config.maxclients as usize;
    let command = format!("CONFIG SET maxclients {}", most.saturating_mul(2));
    let refused = rises.recent(Event::RefusedClient, RECENT_MS, facts.now_ms);
    let problem = if let Some(refused) = refused {
        let title =
            format!("Clients were refused; {} of {most} connections are taken now", facts.clients);
        Problem::new(Severity::Critical, "clients-refused", title)
            .effect("While all are taken, new clients get an error. Connected clients work.")
            .since(refused.first_ms)
    } else if facts.clients * 10 >= most * 9 {
        let title = format!("{} of {most} connections are taken", facts.clients);
        Problem::new(Severity::Warning, "clients-nearly-refused", title)
            .effect("When all are taken, new clients get an error.")
    } else {
        return None;
    };
    let advice = "Find out who has so many connections (CLIENT LIST), or allow more.";
    Some(problem.advice(advice).command(command))
}

fn certificate(facts: &Facts, _: &Rises) -> Option<Problem> {
    let expiry = facts.certificate_expiry.as_ref()?;
    let expires_s = expiry.at_s;
    let left_s = expires_s.saturating_sub(facts.now_ms.seconds());
    let problem = match left_s / DAY_S {
        _ if left_s == 0 => {
            Problem::new(Severity::Critical, "certificate", "The TLS certificate has expired")
                .effect("Clients and other nodes refuse new connections.")
                .since(UnixMs::from_seconds(expires_s))
        }
        days if days < CERTIFICATE_DAYS => {
            let title = match days {
                0 => "The TLS certificate expires today".to_owned(),
                1 => "The TLS certificate expires tomorrow".to_owned(),
                days => format!("The TLS certificate expires in {days} days"),
            };
            Problem::new(Severity::Warning, "certificate", title)
                .effect("After that, clients and other nodes refuse new connections.")
                .since(UnixMs::from_seconds(expires_s.saturating_sub(CERTIFICATE_DAYS * DAY_S)))
        }
        _ => return None,
    };
    let advice = match left_s {
        0 => {
            "Replace the files, then make the node read them. redis-cli needs --insecure for that."
        }
        _ => "Replace the files, then make the node read them.",
    };
    let file = facts.config.tls.server.cert_file.as_ref().map(|path| path.display().to_string());
    Some(
        problem
            .advice(format!("It is {}. {advice}", expiry.name))
            .command(format!("CONFIG SET tls-cert-file {}", file.unwrap_or_default())),
    )
}
