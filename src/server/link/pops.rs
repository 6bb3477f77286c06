//! Carries out what the node's [`PopLedger`] decides: sends its verdicts, and undoes missed pops.

use super::frame::RoundContext;
use super::links::{Links, TARGET_TIMEOUT};
use super::origin::{Channel, ChannelEvent};
use headcount_acl::User;
use headcount_node::{Account, Cluster, Node, OutcomeRelay};
use headcount_replication::forwarding::{ChannelEnd, HOPS_MAX, PopLedger, Undo};
use headcount_replication::{Owners, PrimaryRoute, QuorumOutcome};
use std::future::poll_fn;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// Interval at which a ledger that is not empty is looked at. The verdicts of this time share a
/// frame.
const INTERVAL: Duration = Duration::from_millis(100);
/// Pause after this node has refused to undo a pop, for example because it is out of memory.
const REFUSAL_PAUSE: Duration = Duration::from_secs(1);

/// Serves the ledger for as long as the thread runs. Only one thread of a node may call this.
pub(crate) async fn settle_pops(node: &Node, links: &Links, outcomes: &OutcomeRelay) {
    let Some(cluster) = &node.cluster else { return };
    tokio::join!(
        repeat(node, async || send_verdicts(node, cluster, links).await),
        repeat(node, async || undo_missed(node, cluster, links, outcomes).await),
    );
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
            let link = links.reach(&owners, group, None, links.begin_search()).await;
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

async fn undo_missed(node: &Node, cluster: &Cluster, links: &Links, outcomes: &OutcomeRelay) {
    let undo_all = async {
        let mut is_any_refused = false;
        for ticket in node.pops.with(|ledger| ledger.missed()) {
            // The ledger keeps the pop while this node only bids for the role.
            let undo = node.pops.with(|ledger| ledger.undo(ticket));
            let Some(undo) = undo.filter(|_| cluster.is_primary()) else { return };
            let is_in_doubt = match undo.drain {
                Some(drain) => outcomes.since(cluster, drain).await == QuorumOutcome::Unknown,
                None => false,
            };
            match is_in_doubt || execute(links, &undo).await {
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
    let context = RoundContext { db: undo.db, hops: HOPS_MAX, ..RoundContext::default() };
    channel.send_round(&context, &[], &undo.request);
    loop {
        match channel.receive(&mut reply) {
            None => poll_fn(|context| channel.poll_more(context)).await,
            Some(ChannelEvent::Ended(ChannelEnd::Closed)) => return false,
            Some(_) => return !reply.starts_with(b"-") || reply.starts_with(b"-WRONGTYPE"),
        }
    }
}
