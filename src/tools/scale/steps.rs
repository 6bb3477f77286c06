//! Decides from a survey what `headcount scale` does next.

use super::survey::{NodeReport, Survey, SurveyedGroup, SurveyedPeer};
use crate::cli::PlannedNode;
use headcount_base::glob;
use thiserror::Error;

/// The next thing to do. `through` is the address of the node that is to be asked.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum ScaleStep {
    Done,
    /// The subcommand has to wait. The string completes the message "Waiting for".
    Wait(String),
    Rebalance {
        through: String,
        drained: Vec<String>,
    },
    /// The nodes at these addresses have to hand over, which is the last step before they stop.
    HandOver(Vec<String>),
    Remove {
        through: String,
        node: String,
        address: String,
    },
}

/// A change that waiting cannot make safe. The text is shown to the user.
#[derive(Debug, Error, PartialEq, Eq)]
pub enum ScaleRefusal {
    #[error(
        "The node at {0} is a voter of linearizable keys, and cannot be asked to hand its vote over. \
         Start it, or run CLUSTER VOTER REMOVE {0}, and try again"
    )]
    Voter(String),
    #[error(
        "Group '{0}' has key slots, but none of its nodes is to run, so its keys are unavailable. \
         Add the group again, with its data, and let it be drained before its nodes stop"
    )]
    NotDrained(String),
}

/// Returns the next step after which the nodes of `from` that are not in `to` can stop. Fails if
/// one of them is a voter and is down, or if the keys of another group would be given up.
pub(crate) fn prepare(
    survey: &Survey,
    from: &[PlannedNode],
    to: &[PlannedNode],
) -> Result<ScaleStep, ScaleRefusal> {
    let (staying, leaving): (Vec<&PlannedNode>, Vec<&PlannedNode>) =
        from.iter().partition(|node| to.contains(node));
    if let Some(wait) = staying.iter().find_map(|it| await_majority(survey, &it.group, &staying)) {
        return Ok(wait);
    }
    // A change that removes no node must be possible while the cluster is down: it may repair it.
    if leaving.is_empty() {
        return Ok(ScaleStep::Done);
    }
    if survey.reports.is_empty() {
        return Ok(await_answer(survey));
    }
    let (up, down): (Vec<String>, Vec<String>) =
        leaving.iter().map(|it| it.address.clone()).partition(|it| survey.report_at(it).is_some());
    down.iter().try_for_each(|address| refuse_voter(survey, address))?;
    let (shrinking, closing): (Vec<&PlannedNode>, Vec<&PlannedNode>) =
        leaving.into_iter().partition(|node| has_group(to, &node.group));
    let step = drain(survey, &closing)?
        .or_else(|| closing.iter().find_map(|node| await_report(survey, &node.address)))
        .or_else(|| shrinking.iter().find_map(|node| await_copy(survey, &node.group, to)));
    Ok(step.unwrap_or(ScaleStep::HandOver(up)))
}

/// Returns the next step after which the members that match `among` are those of `to`, and all of
/// their groups have slots. A node of `to` is never removed, however long it is down.
///
/// `was_spread` records that all groups have had slots during this run. They get none again: a run
/// may outlive its upgrade, and must not undo the drain with which a rollback begins. Fails if keys
/// or a vote would be lost with a member that is not in `to`.
pub(crate) fn finish(
    survey: &Survey,
    to: &[PlannedNode],
    among: &str,
    was_spread: &mut bool,
) -> Result<ScaleStep, ScaleRefusal> {
    if survey.reports.is_empty() {
        return Ok(await_answer(survey));
    }
    let is_surplus = |peer: &&SurveyedPeer| {
        glob::matches(among.as_bytes(), peer.address.as_bytes(), false)
            && !to.iter().any(|node| node.address == peer.address)
    };
    // All are checked before the first one is removed, so that a refusal changes nothing.
    for peer in survey.peers().filter(is_surplus) {
        refuse_voter(survey, &peer.address)?;
        if !has_group(to, &peer.group) && survey.showing_slots_of(&peer.group).is_some() {
            return Err(ScaleRefusal::NotDrained(peer.group.clone()));
        }
    }
    let mut reports = survey.reports.iter();
    match reports.find_map(|report| Some((report, report.peers.iter().find(is_surplus)?))) {
        Some((report, peer)) => Ok(remove(survey, report, peer, to)),
        None => spread(survey, to, was_spread),
    }
}

/// Waits while the restart of the nodes that stay would cost a group its majority. The orchestrator
/// begins with the last node of the group, whatever the state of the others. A group of two needs
/// no wait, because a node that shuts down leaves its voters.
fn await_majority(survey: &Survey, group: &str, staying: &[&PlannedNode]) -> Option<ScaleStep> {
    let nodes = Vec::from_iter(staying.iter().filter(|node| node.group == group));
    let last = survey.report_at(&nodes.last()?.address)?;
    let down = Vec::from_iter(nodes.iter().filter(|it| survey.report_at(&it.address).is_none()));
    let has_bare_majority = nodes.len() - down.len() == nodes.len() / 2 + 1;
    let awaited = &down.first().filter(|_| last.needs_majority && has_bare_majority)?.address;
    Some(ScaleStep::Wait(format!(
        "the node at {awaited} to be back, because a restart of another node would cost group \
         '{group}' its majority"
    )))
}

fn has_group(nodes: &[PlannedNode], group: &str) -> bool {
    nodes.iter().any(|node| node.group == group)
}

fn await_answer(survey: &Survey) -> ScaleStep {
    ScaleStep::Wait(format!("a node that answers. {}", survey.errors.first().map_or("", |it| it)))
}

fn refuse_voter(survey: &Survey, address: &str) -> Result<(), ScaleRefusal> {
    let mut voters = survey.reports.iter().flat_map(|report| &report.voters);
    match voters.any(|voter| voter == address) {
        true => Err(ScaleRefusal::Voter(address.to_owned())),
        false => Ok(()),
    }
}

/// Moves the slots out of the groups of these nodes; `None` if they have none.
fn drain(survey: &Survey, closing: &[&PlannedNode]) -> Result<Option<ScaleStep>, ScaleRefusal> {
    let report = closing.iter().find_map(|node| survey.showing_slots_of(&node.group));
    let Some(report) = report else { return Ok(None) };
    let known = report.groups.iter().map(|group| group.name.clone());
    let drained = known.filter(|name| closing.iter().any(|node| node.group == *name)).collect();
    await_moves(survey).map_or_else(|| rebalance(report, drained), Ok).map(Some)
}

/// Waits for a node of a drained group that runs but gives no report. Its disk may still have keys,
/// which it drops before it hands over.
fn await_report(survey: &Survey, address: &str) -> Option<ScaleStep> {
    let runs = survey.peers().any(|peer| peer.address == address && peer.is_connected);
    (runs && survey.report_at(address).is_none())
        .then(|| ScaleStep::Wait(format!("the node at {address} to answer")))
}

/// Waits until a node that stays in a group with slots serves clients.
fn await_copy(survey: &Survey, group: &str, to: &[PlannedNode]) -> Option<ScaleStep> {
    let lacks_copy =
        survey.showing_slots_of(group).is_some() && serving(survey, to, group).next().is_none();
    lacks_copy
        .then(|| ScaleStep::Wait(format!("a node that stays in group '{group}' and has its keys")))
}

/// Returns the reports of those nodes of a group that are to run and serve clients.
fn serving<'s>(
    survey: &'s Survey,
    to: &'s [PlannedNode],
    group: &'s str,
) -> impl Iterator<Item = &'s NodeReport> {
    let nodes = to.iter().filter(move |node| node.group == group);
    nodes.filter_map(|node| survey.report_at(&node.address))
}

/// Removes a member that has stopped without leaving. One that still runs may yet leave by itself.
fn remove(
    survey: &Survey,
    report: &NodeReport,
    member: &SurveyedPeer,
    to: &[PlannedNode],
) -> ScaleStep {
    let SurveyedPeer { node, address, group, .. } = member;
    if survey.peers().any(|peer| peer.node == *node && peer.is_connected) {
        return ScaleStep::Wait(format!("node {node} at {address} to end"));
    }
    await_copy(survey, group, to).unwrap_or_else(|| ScaleStep::Remove {
        through: report.address.clone(),
        node: node.clone(),
        address: address.clone(),
    })
}

/// Spreads the slots if a group has none. Otherwise they stay, also if their shares were chosen by
/// hand.
fn spread(
    survey: &Survey,
    to: &[PlannedNode],
    was_spread: &mut bool,
) -> Result<ScaleStep, ScaleRefusal> {
    let has_groups = to.windows(2).any(|pair| pair[0].group != pair[1].group);
    let Some(report) = survey.reports.first().filter(|_| has_groups) else {
        return Ok(ScaleStep::Done);
    };
    *was_spread |= to.iter().all(|node| survey.showing_slots_of(&node.group).is_some());
    if let Some(wait) = await_moves(survey) {
        return Ok(wait);
    }
    if *was_spread {
        return Ok(ScaleStep::Done);
    }
    let has_joined = |PlannedNode { address, .. }: &&PlannedNode| {
        let is_known = report.peers.iter().any(|peer| peer.address == *address && peer.is_reached);
        survey.report_at(address).is_some() && (is_known || report.address == *address)
    };
    if let Some(node) = to.iter().find(|node| !has_joined(node)) {
        return Ok(ScaleStep::Wait(format!("the node at {} to join", node.address)));
    }
    rebalance(report, Vec::new())
}

fn await_moves(survey: &Survey) -> Option<ScaleStep> {
    let report = survey.reports.iter().find(|report| report.is_moving)?;
    Some(ScaleStep::Wait(match &*report.moves_wait_for {
        "" => "slots that are moving".to_owned(),
        awaited => format!("slots that are moving, which wait for {awaited}"),
    }))
}

/// Rebalances once all members are reached, because a move would stall without one of them.
fn rebalance(report: &NodeReport, drained: Vec<String>) -> Result<ScaleStep, ScaleRefusal> {
    // The slots of a group without nodes would go to other groups without their keys.
    let is_lost =
        |it: &&SurveyedGroup| it.has_slots && it.nodes == 0 && !drained.contains(&it.name);
    if let Some(group) = report.groups.iter().find(is_lost) {
        return Err(ScaleRefusal::NotDrained(group.name.clone()));
    }
    Ok(match report.peers.iter().find(|peer| !peer.is_reached) {
        Some(SurveyedPeer { node, address, .. }) => ScaleStep::Wait(format!(
            "node {node} at {address} to be back, because moves need all nodes"
        )),
        None => ScaleStep::Rebalance { through: report.address.clone(), drained },
    })
}

#[cfg(test)]
mod tests;
