//! Carries out what the node's [`PopLedger`] decides: sends its verdicts, and undoes missed pops.
//! Under `primary-quorum`, the store's records take the place of the ledger's pops (Q7).

use super::frame::ForwardingContext;
use super::links::{Links, TARGET_TIMEOUT};
use super::origin::{Channel, ChannelEvent};
use headcount_acl::User;
use headcount_node::{Account, Cluster, Node, OutcomeRelay, Preference};
use headcount_replication::forwarding::{ChannelEnd, HOPS_MAX, PopLedger, Undo, Verdict};
use headcount_replication::{Owners, PrimaryRoute, QuorumOutcome};
use headcount_store::{Mode, Scope};
use std::future::poll_fn;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// Interval at which a ledger that is not empty is looked at. The verdicts of this time share a
/// frame.
const INTERVAL: Duration = Duration::from_millis(100);
/// Pause after this node has refused to undo a pop, for example because it is out of memory.
const REFUSAL_PAUSE: Duration = Duration::from_secs(1);
/// How long a node that stops tries to pass its verdicts on.
const LAST_TRY: Duration = Duration::from_secs(1);

/// Serves the ledger for as long as the thread runs. Only one thread of a node may call this.
pub(crate) async fn settle_pops(node: &Node, links: &Links, outcomes: &OutcomeRelay) {
    let Some(cluster) = &node.cluster else { return };
    tokio::join!(
        repeat(node, async || send_verdicts(node, cluster, links).await),
        repeat(node, async || undo_missed(node, cluster, links).await),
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
    node.pops.with(|ledger| ledger.expire(links.now_ms()));
    let owners = cluster.slot_table.owners();
    for name in node.pops.with(|ledger| ledger.groups()) {
        let group = match owners.groups.iter().position(|known| *known == name) {
            Some(Owners::OWN_GROUP) if cluster.primary.followed().is_some() => Owners::OWN_PRIMARY,
            Some(Owners::OWN_GROUP) | None => continue,
            Some(group) => group,
        };
        let send = async {
            let link =
                links.reach(&owners, group, Preference::default(), links.begin_search()).await;
            let link = link.ok().filter(|link| link.target.is_some())?;
            let verdicts = node.pops.with(|ledger| ledger.verdicts(&name));
            link.send_verdicts(&verdicts).await.then_some(verdicts)
        };
        if let Ok(Some(verdicts)) = timeout(TARGET_TIMEOUT, send).await {
            node.pops.with(|ledger| ledger.confirm(&name, &verdicts));
        }
    }
}

/// Whether another node may have served as the primary since this one's last pop.
fn is_deposed(cluster: &Cluster) -> bool {
    matches!(cluster.primary_route(0), PrimaryRoute::Forward(_) | PrimaryRoute::NoQuorum)
}

async fn undo_missed(node: &Node, cluster: &Cluster, links: &Links) {
    let undo_all = async {
        let mut is_any_refused = false;
        for ticket in node.pops.with(|ledger| ledger.missed()) {
            // The ledger keeps the pop while this node still waits for its votes.
            let undo = node.pops.with(|ledger| ledger.undo(ticket));
            let Some(undo) = undo.filter(|_| cluster.is_primary()) else { return };
            match execute(links, &undo).await {
                true => node.pops.with(|ledger| ledger.release(ticket)),
                false => is_any_refused = true,
            }
        }
        if is_any_refused {
            sleep(REFUSAL_PAUSE).await;
        }
    };
    let deposed = cluster.directory.until(|_| is_deposed(cluster));
    tokio::select! {
        biased;
        () = deposed => node.pops.with(PopLedger::lose_role),
        () = undo_all => {}
    }
}

/// The verdicts of one kind on which this node acts itself, as a primary with a quorum.
fn own_verdicts(node: &Node, cluster: &Cluster, is_missed: bool) -> Option<Vec<Verdict>> {
    let config = node.config();
    if !(config.one_address.rules.quorum && cluster.is_primary()) {
        return None;
    }
    let mut verdicts = node.pops.with(|ledger| ledger.verdicts(&config.cluster_member.group));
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
        node.pops.with(|ledger| ledger.confirm(&node.config().cluster_member.group, &verdicts));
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
    let elements = {
        let _no_script = keyspace.try_open(Scope::Scan, Mode::Shared, now_ms.get())?;
        cluster.change(|engine, now| {
            engine.leadership.reclaim_pops(keyspace, &tickets, engine.membership.slot_map(), now)
        })?
    };
    // Otherwise a successor may still have the records, and then gets the verdicts.
    (outcomes.since(cluster, first).await == QuorumOutcome::Confirmed).then_some(())?;
    node.pops.with(|ledger| ledger.confirm(&node.config().cluster_member.group, &verdicts));
    for of_key in elements.chunk_by(|one, next| (one.db, &one.key) == (next.db, &next.key)) {
        while !keyspace.pop_records().return_popped(of_key, cluster.now().wall_ms.get()) {
            sleep(INTERVAL).await;
        }
    }
    cluster.await_peers();
    Some(())
}

/// Executes a write on this node, and never on another. Returns false if it has certainly had no
/// effect, and may succeed later.
async fn execute(links: &Links, undo: &Undo) -> bool {
    let link = links.own();
    link.settled().await;
    if !link.is_open() {
        return false;
    }
    let (channel, mut reply) = (Channel::open(&link), Vec::new());
    channel.send_user(&Account::new(b"default", User::default_user(None)));
    let context = ForwardingContext { db: undo.db, hops: HOPS_MAX, ..ForwardingContext::default() };
    channel.send_round(&context, &[], &undo.request);
    loop {
        match channel.receive(&mut reply) {
            None => poll_fn(|context| channel.poll_more(context)).await,
            Some(ChannelEvent::Ended(ChannelEnd::Closed)) => return false,
            Some(_) => return !reply.starts_with(b"-") || reply.starts_with(b"-WRONGTYPE"),
        }
    }
}
