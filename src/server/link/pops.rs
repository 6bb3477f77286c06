//! Sends this node's verdicts on blocking pops to their primaries. As a primary, this node acts on
//! the verdicts for its group, and returns the elements of missed pops (Q7).

use super::links::{Links, TARGET_TIMEOUT};
use headcount_node::{Cluster, Node, OutcomeRelay, Preference};
use headcount_replication::forwarding::{Class, Verdict};
use headcount_replication::{Owners, QuorumOutcome};
use headcount_store::{Mode, Scope};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// Interval at which a queue that is not empty is looked at. The verdicts of this time share a
/// frame.
const INTERVAL: Duration = Duration::from_millis(100);
/// How long a node that stops tries to pass its verdicts on.
const LAST_TRY: Duration = Duration::from_secs(1);

/// Serves the queue for as long as the thread runs. Only one thread of a node may call this.
pub(crate) async fn settle_pops(node: &Node, links: &Links, outcomes: &OutcomeRelay) {
    let Some(cluster) = &node.cluster else { return };
    tokio::join!(
        repeat(node, async || send_verdicts(node, cluster, links).await),
        repeat(node, async || drop_delivered(node, cluster)),
        repeat(node, async || _ = reclaim_missed(node, cluster, outcomes).await),
    );
}

/// Sends the verdicts that would otherwise end with this node.
pub(crate) async fn send_last_verdicts(node: &Node, links: &Links) {
    let Some(cluster) = &node.cluster else { return };
    let is_hurried = node.shutdown.requested().is_some_and(|request| request.now);
    if !is_hurried && timeout(LAST_TRY, send_verdicts(node, cluster, links)).await.is_err() {
        tracing::warn!(
            "This node stops before a primary has heard which of its blocking pops were answered. \
             A job whose reply was not sent stays popped. To avoid that, stop the workers first"
        );
    }
}

async fn repeat(node: &Node, work: impl AsyncFn()) {
    loop {
        node.pops.filled().await;
        sleep(INTERVAL).await;
        work().await;
    }
}

async fn send_verdicts(node: &Node, cluster: &Cluster, links: &Links) {
    let roster_digest = cluster.directory.read(|listings| listings.roster_digest);
    node.pops.with(|queue| {
        queue.expire(links.now_ms());
        queue.note_roster(roster_digest);
    });
    let owners = cluster.slot_table.owners();
    for name in node.pops.with(|queue| queue.groups()) {
        let group = match owners.groups.iter().position(|known| *known == name) {
            Some(Owners::OWN_GROUP) if cluster.primary.followed().is_some() => Owners::OWN_PRIMARY,
            Some(Owners::OWN_GROUP) | None => continue,
            Some(group) => group,
        };
        let send = async {
            let link =
                links.reach(&owners, group, Preference::default(), links.begin_search()).await;
            let link = link.ok().filter(|link| link.target.is_some())?;
            let verdicts = node.pops.with(|queue| queue.verdicts(&name));
            link.send_verdicts(&verdicts).await.then_some(verdicts)
        };
        if let Ok(Some(verdicts)) = timeout(TARGET_TIMEOUT, send).await {
            node.pops.with(|queue| queue.confirm(&name, &verdicts));
        }
    }
}

/// The verdicts of one kind on which this node acts itself, as the primary.
fn own_verdicts(node: &Node, cluster: &Cluster, is_missed: bool) -> Option<Vec<Verdict>> {
    let config = node.config();
    if !cluster.is_primary() {
        return None;
    }
    let mut verdicts = node.pops.with(|queue| queue.verdicts(&config.cluster_member.group));
    verdicts.retain(|verdict| verdict.is_missed == is_missed);
    Some(verdicts).filter(|verdicts| !verdicts.is_empty())
}

fn tickets_of(verdicts: &[Verdict]) -> Vec<u64> {
    verdicts.iter().map(|verdict| verdict.ticket).collect()
}

fn drop_delivered(node: &Node, cluster: &Cluster) {
    if let Some(verdicts) = own_verdicts(node, cluster, false)
        && node.keyspace.pop_records().delete(&tickets_of(&verdicts), cluster.now().wall_ms.get())
    {
        node.pops.with(|queue| queue.confirm(&node.config().cluster_member.group, &verdicts));
    }
}

/// Returns the recorded elements of missed pops. A verdict without a record stays, because the
/// record may still arrive from a former primary.
async fn reclaim_missed(node: &Node, cluster: &Cluster, outcomes: &OutcomeRelay) -> Option<()> {
    let (keyspace, now_ms) = (&node.keyspace, cluster.now().wall_ms);
    let mut verdicts = own_verdicts(node, cluster, true)?;
    keyspace.pop_records().retain_recorded(&mut verdicts, |verdict| verdict.ticket, now_ms.get());
    let tickets = Some(tickets_of(&verdicts)).filter(|tickets| !tickets.is_empty())?;
    let first = cluster.progress.ticket();
    let pops = {
        let _no_script = keyspace.try_open(Scope::Scan, Mode::Shared, now_ms.get())?;
        cluster.change(|engine, now| {
            engine.leadership.reclaim_pops(keyspace, &tickets, engine.membership.slot_map(), now)
        })
    };
    let pops = pops.filter(|pops| !pops.is_empty())?;
    let outcome = outcomes.since(cluster, first, Class::Decision).await;
    let has_stored = outcome == QuorumOutcome::Confirmed;
    let are_back = loop {
        match keyspace.pop_records().return_popped(&pops, has_stored, cluster.now().wall_ms.get()) {
            Some(are_back) => break are_back,
            None => sleep(INTERVAL).await,
        }
    };
    // Otherwise the next primary gets the verdicts.
    if are_back {
        let returned = BTreeSet::from_iter(pops.iter().map(|pop| pop.ticket));
        verdicts.retain(|verdict| returned.contains(&verdict.ticket));
        node.pops.with(|queue| queue.confirm(&node.config().cluster_member.group, &verdicts));
    }
    cluster.await_peers();
    Some(())
}
