//! Answers what the nodes of a side have confirmed under their fence.
//!
//! Only the current batch logs of these nodes count. Others may have gaps that only an absent
//! member can fill. A node announces the fence once it durably has all that the side has of them.

use super::Side;
use crate::tombstones::Confirmations;
use crate::versions::VersionReports;
use crate::wire::VersionVector;
use crate::wire::message::VersionReport;
use crate::wire::vector::covers;
use headcount_base::{MonoMs, NodeId, Replica, UnixMs, is_planted};
use std::borrow::Cow;

/// The latest version reports of the other nodes of a side whose fence is active.
pub(crate) struct SideReports<'a> {
    pub(crate) all: VersionReports<'a>,
    pub(crate) side: &'a Side,
}

impl SideReports<'_> {
    /// Whether this node has the current batch log of `node` as far as that has `reported`.
    fn has_heard(&self, node: NodeId, reported: &VersionVector) -> bool {
        let batch_log = self.all.peers.get(&node).and_then(|peer| peer.replica());
        batch_log.is_some_and(|it| reported.get(&it) <= Some(&self.all.versions.held(it)))
    }

    fn by_node(&self) -> impl Iterator<Item = (NodeId, Option<&VersionReport>)> {
        let of = |node| self.all.of(node).filter(|report| report.fence() == self.side.fence());
        let others = self.side.others(self.all).filter(|_| !is_planted!(SideNotAsked));
        others.map(move |node| (node, of(node)))
    }
}

impl Confirmations for SideReports<'_> {
    fn needed<'v>(&self, may: &'v VersionVector) -> Cow<'v, VersionVector> {
        let is_current =
            |it: &Replica| !self.side.absent.contains(&it.node_id()) && !self.all.has_ended(*it);
        Cow::Owned(
            may.iter().filter(|(it, _)| is_current(it)).map(|(it, seq)| (*it, *seq)).collect(),
        )
    }

    /// Every node of a side reports its time, so `since_ms` is not needed.
    fn confirmed(&self, may: &VersionVector, _since_ms: MonoMs) -> bool {
        covers(self.all.certain(), may)
            && self.by_node().all(|(node, report)| {
                report.is_some_and(|it| covers(&it.holds, may) && self.has_heard(node, &it.holds))
            })
    }

    fn stable(&self, may: &VersionVector, swept_ms: UnixMs) -> bool {
        self.reports()
            .all(|it| it.is_some_and(|it| it.swept_ms >= swept_ms && covers(&it.stable, may)))
    }

    fn passed_ms(&self) -> UnixMs {
        let passed_ms = |(node, report): (NodeId, Option<&VersionReport>)| {
            report
                .filter(|it| self.has_heard(node, &it.may))
                .map_or(UnixMs::ZERO, |it| it.passed_ms)
        };
        self.by_node().map(passed_ms).min().unwrap_or(UnixMs::NEVER)
    }

    fn reports(&self) -> impl Iterator<Item = Option<&VersionReport>> {
        self.by_node().map(|(_, report)| report)
    }

    fn is_majority(&self) -> bool {
        let view = self.all.view;
        let group = || view.members().map(|it| it.node).filter(|node| view.is_in_my_group(*node));
        let is_here = |node: &NodeId| !self.side.absent.contains(node);
        let (here, all) = (group().filter(is_here).count(), group().count());
        2 * here > all || 2 * here == all && group().min().is_some_and(|it| is_here(&it))
    }
}
