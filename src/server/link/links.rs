//! The links of one serving thread: which node is the target for a group, and connecting to it.

use super::origin::ForwardingLink;
use super::pipe::Duplex;
use super::target::{Executor, LinkTarget};
use headcount_base::{MonoMs, NodeId};
use headcount_node::{Cluster, Listing, Listings, Node, Preference, Presence};
use headcount_peer::{PeerThread, open_link};
use headcount_replication::Owners;
use headcount_replication::forwarding::{ChannelEnd, SearchStep, TargetSearch, TargetState};
use headcount_replication::handshake::Forwarder;
use std::cell::RefCell;
use std::io;
use std::rc::Rc;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout, timeout_at};

/// How long a request looks for a target although the directory names one that it cannot use.
pub(crate) const TARGET_TIMEOUT: Duration = Duration::from_secs(3);
/// How long a link may be silent once its nodes reach each other in another way.
const BYPASSED: Duration = Duration::from_secs(1);
/// How long the origin waits for the echo on a fast direct link once it has a tunnel. Its updates
/// have waited for 1.5 seconds by then, and may wait for two (D6).
const DIRECT_ECHO: Duration = Duration::from_millis(250);
/// Capacity of a connection within this thread, in each direction.
const DUPLEX_BYTES: usize = 64 << 10;

/// The links that a thread has opened.
pub(crate) struct Links {
    node: Arc<Node>,
    /// Executes requests on this node.
    executor: Executor,
    /// Each link with the way that led to its target. A node that serves clients again, for
    /// example after a restart, gets a new link, and so does one that is reached in another way.
    links: RefCell<Vec<(Option<Way>, Rc<ForwardingLink>)>>,
    tasks: RefCell<JoinSet<()>>,
}

/// How another node is reached.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Way {
    presence: Presence,
    relay: Option<NodeId>,
}

impl Way {
    fn to(target: &Listing) -> Way {
        Way { presence: target.presence, relay: target.relay() }
    }
}

/// The result of looking up a group's target in the directory.
enum TargetChoice {
    ThisNode,
    Target(Box<Listing>),
    None(TargetState),
}

impl Links {
    pub(crate) fn new(node: Arc<Node>, executor: Executor) -> Links {
        Links { node, executor, links: RefCell::default(), tasks: RefCell::default() }
    }

    /// Returns the link to the target for a group if it is open already.
    pub(crate) fn find(
        &self,
        owners: &Owners,
        group: usize,
        preference: Preference,
    ) -> Option<Rc<ForwardingLink>> {
        if group == Owners::OWN_GROUP {
            return Some(self.own()).filter(|link| link.is_open());
        }
        let cluster = self.node.cluster.as_ref()?;
        let link = cluster.directory.read(|listings| {
            let target = match group {
                Owners::OWN_PRIMARY => listings.online(followed(cluster, preference)?)?,
                _ => listings.target(owners.name(group), preference)?,
            };
            self.known(Some(target.node), Some(Way::to(target)))
        });
        link.filter(|link| link.is_open())
    }

    /// Returns an open link to the target for a group. The error says why there is none.
    pub(crate) async fn reach(
        &self,
        owners: &Owners,
        group: usize,
        preference: Preference,
        search: TargetSearch,
    ) -> Result<Rc<ForwardingLink>, String> {
        let name = owners.name(group);
        let Some(cluster) = &self.node.cluster else { return Err(unreachable(name)) };
        loop {
            let choice = match group {
                Owners::OWN_GROUP => TargetChoice::ThisNode,
                Owners::OWN_PRIMARY => choose_primary(cluster, preference),
                _ => choose(cluster, name, preference, search),
            };
            let state = match choice {
                TargetChoice::None(state) => state,
                _ => TargetState::Unusable,
            };
            let link = match choice {
                TargetChoice::ThisNode => Some(self.own()),
                TargetChoice::Target(target) => Some(self.to(*target)),
                TargetChoice::None(_) => None,
            };
            if let Some(link) = link {
                let _ = timeout(TARGET_TIMEOUT, link.settled()).await;
                if link.is_open() {
                    return Ok(link);
                }
            }
            match search.attempt_failed(state, self.now_ms()) {
                SearchStep::TryAgain { pause_ms } => sleep(Duration::from_millis(pause_ms)).await,
                SearchStep::GroupDown | SearchStep::TimedOut => return Err(unreachable(name)),
            }
        }
    }

    /// Whether this node runs a request for its primary itself, because it is unserved (D6).
    pub(crate) fn keeps(&self, preference: Preference) -> bool {
        self.node.cluster.as_ref().is_some_and(|cluster| keeps(cluster, preference))
    }

    pub(crate) fn begin_search(&self) -> TargetSearch {
        TargetSearch::begin(self.now_ms(), self.patience_ms())
    }

    /// The time on the directory's monotonic clock.
    pub(crate) fn now_ms(&self) -> MonoMs {
        self.node.cluster.as_ref().map_or(MonoMs::ZERO, |cluster| cluster.now().mono_ms)
    }

    /// How long a request looks for a target. The notice of a primary that shuts down may arrive
    /// only after all writes that it hands over.
    pub(crate) fn patience_ms(&self) -> u64 {
        let patience = TARGET_TIMEOUT + PeerThread::time_to_hand_over(&self.node.config());
        u64::try_from(patience.as_millis()).unwrap_or(u64::MAX)
    }

    /// Returns the id of each member that `is_meant` selects, with an open link if there can be
    /// one. This node comes first.
    pub(crate) async fn reach_all(
        &self,
        is_meant: impl Fn(NodeId) -> bool,
    ) -> Vec<(NodeId, Option<Rc<ForwardingLink>>)> {
        let me = self.node.keyspace.me().node_id();
        let mut all = Vec::from_iter(is_meant(me).then(|| (me, Some(self.own()))));
        let Some(cluster) = &self.node.cluster else { return all };
        let members = cluster.directory.read(|listings| listings.members.clone());
        for member in members.into_iter().filter(|member| is_meant(member.node)) {
            let is_online = matches!(member.presence, Presence::Online { .. });
            all.push((member.node, is_online.then(|| self.to(member))));
        }
        let end = Instant::now() + TARGET_TIMEOUT;
        for link in all.iter().filter_map(|(_, link)| link.as_ref()) {
            let _ = timeout_at(end.into(), link.settled()).await;
        }
        all.into_iter().map(|(node, link)| (node, link.filter(|link| link.is_open()))).collect()
    }

    /// Executes what another node forwards on a link, until the link ends, its way is broken, or
    /// that node is down. Its blocked requests must not pop elements for nobody.
    pub(crate) async fn serve(&self, forwarder: Forwarder, stream: impl Duplex + 'static) {
        let (Some(cluster), origin) = (&self.node.cluster, forwarder.node) else { return };
        let is_bypassed = |listings: &Listings| {
            !forwarder.is_tunnelled
                && listings.member(origin).is_some_and(|it| it.dials_through_tunnel)
        };
        cluster.directory.note_used();
        let is_down = |listings: &Listings| listings.presence_of(origin) == Some(Presence::Down);
        let goes_down = async {
            cluster.directory.until(|listings| !is_down(listings)).await;
            cluster.directory.until(is_down).await;
        };
        let target = LinkTarget::new(self.node.clone(), Some(origin), self.executor.clone());
        let reason = tokio::select! {
            error = target.run(stream) => error,
            () = goes_down => io::Error::other("it is down"),
            () = cluster.directory.until_lasting(BYPASSED, is_bypassed) => broken_way(),
        };
        tracing::debug!("The link from node {origin:08x} has ended: {reason}");
    }

    pub(super) fn own(&self) -> Rc<ForwardingLink> {
        self.known(None, None).unwrap_or_else(|| self.connect_own())
    }

    fn to(&self, target: Listing) -> Rc<ForwardingLink> {
        let known = self.known(Some(target.node), Some(Way::to(&target)));
        known.unwrap_or_else(|| self.connect(target))
    }

    fn known(&self, target: Option<NodeId>, way: Option<Way>) -> Option<Rc<ForwardingLink>> {
        let links = self.links.borrow();
        let mut usable = links.iter().filter(|(known, link)| *known == way && !link.is_closed());
        usable.find(|(_, link)| link.target == target).map(|(_, link)| link.clone())
    }

    /// Starts opening a link to this node itself, for its part of requests that several groups
    /// execute.
    fn connect_own(&self) -> Rc<ForwardingLink> {
        let (link, target) = (
            ForwardingLink::new(None),
            LinkTarget::new(self.node.clone(), None, self.executor.clone()),
        );
        let running = link.clone();
        self.spawn(None, link, async move {
            run_in_thread(&running, &target).await;
        })
    }

    /// Starts opening a link to another node.
    fn connect(&self, target: Listing) -> Rc<ForwardingLink> {
        let (link, node) = (ForwardingLink::new(Some(target.node)), self.node.clone());
        let running = link.clone();
        self.spawn(Some(Way::to(&target)), link, async move {
            let Some(cluster) = &node.cluster else { return };
            let is_over = |listings: &Listings| match listings.presence_of(target.node) {
                Some(Presence::Offline { .. }) => !running.is_open(),
                presence => presence != Some(target.presence),
            };
            // The clients that wait for a silent primary may have to run their requests here (D6).
            let wakes_clients = async {
                loop {
                    cluster.directory.until(|listings| listings.is_unserved).await;
                    running.wake_all();
                    cluster.directory.until(|listings| !listings.is_unserved).await;
                }
            };
            let reason = tokio::select! {
                biased;
                error = run_remote(&running, &node, &target) => error,
                () = cluster.directory.until(is_over) => io::Error::other("it is down"),
                () = stops_answering(&running, cluster, &target) => broken_way(),
                error = wakes_clients => error,
            };
            tracing::debug!("The link to node {:08x} has ended: {reason}", target.node);
        })
    }

    /// Runs the task of a link, and closes the link when that ends.
    fn spawn(
        &self,
        way: Option<Way>,
        link: Rc<ForwardingLink>,
        task: impl Future<Output = ()> + 'static,
    ) -> Rc<ForwardingLink> {
        let (mut links, mut tasks) = (self.links.borrow_mut(), self.tasks.borrow_mut());
        links.retain(|(_, link)| !link.is_closed());
        links.push((way, link.clone()));
        while tasks.try_join_next().is_some() {}
        let closer = LinkCloseGuard(link.clone());
        tasks.spawn_local(async move {
            let _closer = closer;
            task.await;
        });
        link
    }
}

/// Closes a link however its task ends, so that no client waits for it.
struct LinkCloseGuard(Rc<ForwardingLink>);

impl Drop for LinkCloseGuard {
    fn drop(&mut self) {
        self.0.close(ChannelEnd::Broken);
    }
}

fn broken_way() -> io::Error {
    io::Error::other("the node is now reached in another way")
}

/// Waits until the target is reached in another way, and this link has stopped answering. Until
/// then the link is kept, because it may have requests that are blocked.
async fn stops_answering(link: &ForwardingLink, cluster: &Cluster, target: &Listing) {
    let dialled = Instant::now();
    link.settled().await;
    // The handshake has taken several round trips, so a slow link gets more time for its echo.
    let limit = match target.relay() {
        None => BYPASSED.min(DIRECT_ECHO + dialled.elapsed()),
        Some(_) => BYPASSED,
    };
    let is_bypassed = |listings: &Listings| {
        listings.member(target.node).and_then(Listing::relay) != target.relay()
    };
    loop {
        cluster.directory.until(is_bypassed).await;
        if timeout(limit, link.send_verdicts(&[])).await.is_err() {
            return;
        }
        sleep(BYPASSED).await;
    }
}

async fn run_remote(link: &ForwardingLink, node: &Arc<Node>, target: &Listing) -> io::Error {
    match open_link(node, &target.address, target.tunnel.as_ref()).await {
        Ok(stream) => link.run(stream).await,
        Err(error) => error,
    }
}

/// Runs both ends of a link.
async fn run_in_thread(link: &ForwardingLink, target: &LinkTarget) -> io::Error {
    let (near, far) = tokio::io::duplex(DUPLEX_BYTES);
    tokio::select! {
        biased;
        error = link.run(near) => error,
        error = target.run(far) => error,
    }
}

fn choose(
    cluster: &Cluster,
    group: &str,
    preference: Preference,
    search: TargetSearch,
) -> TargetChoice {
    let is_down =
        |state| search.attempt_failed(state, cluster.now().mono_ms) == SearchStep::GroupDown;
    let offline_since = |member: &Listing| match member.presence {
        Presence::Offline { since_ms } => Some(since_ms),
        Presence::Online { .. } | Presence::Down => None,
    };
    let read = |listings: &Listings| match listings.target(group, preference) {
        Some(target) => TargetChoice::Target(Box::new(target.clone())),
        None => match listings.of_group(group).filter_map(offline_since).max() {
            Some(since_ms) => TargetChoice::None(TargetState::Offline { since_ms }),
            None => TargetChoice::None(TargetState::Down),
        },
    };
    match cluster.directory.read(read) {
        // The directory may lag some milliseconds behind what INFO has already reported.
        TargetChoice::None(state) if is_down(state) => cluster.update_directory(),
        choice => return choice,
    }
    cluster.directory.read(read)
}

/// The node that gets the requests for this group's primary, unless this node keeps them.
fn followed(cluster: &Cluster, preference: Preference) -> Option<NodeId> {
    cluster.primary.followed().filter(|_| !keeps(cluster, preference))
}

fn keeps(cluster: &Cluster, preference: Preference) -> bool {
    preference.has_fallback && cluster.primary.is_unserved()
}

/// Chooses the primary of this node's group. If this node is about to become it, or has stopped
/// waiting for it, the requests are routed again at the other end of its own link.
fn choose_primary(cluster: &Cluster, preference: Preference) -> TargetChoice {
    let Some(node) = followed(cluster, preference) else { return TargetChoice::ThisNode };
    let listing = cluster.directory.read(|listings| listings.online(node).cloned().map(Box::new));
    listing.map_or(TargetChoice::None(TargetState::Unusable), TargetChoice::Target)
}

fn unreachable(group: &str) -> String {
    format!("no node of group '{group}', which has the keys, can be reached")
}
