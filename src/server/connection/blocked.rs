//! Waits for keys of this node, as BLPOP does, and forwards the request if they migrate.

use super::pops::origin_lost;
use super::waiting::elapsed;
use super::{Connection, End};
use headcount_command::{After, Args, ReplyMode, blocking};
use headcount_node::clients::flag;
use headcount_node::{ClientHandle, Node, Unblock, clock};
use headcount_replication::PrimaryRoute;
use headcount_replication::forwarding::Class;
use headcount_resp::{Protocol, ReplyWriter, Words};
use headcount_store::Waiter;
use std::convert::Infallible;
use std::future::{pending, poll_fn, ready};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// Minimum time between two searches for entries that a blocked client can claim.
const CLAIM_PAUSE: Duration = Duration::from_millis(10);
/// Interval at which the slot table is polled, while slots are handed over.
const SETTLING_PAUSE: Duration = Duration::from_millis(1);
/// Interval at which a decision is routed again, while other requests need not wait.
const DECISION_PAUSE: Duration = Duration::from_millis(20);

pub(super) const UNBLOCKED: &str = "UNBLOCKED client unblocked via CLIENT UNBLOCK";

impl Connection<'_> {
    /// Waits until a thread has served this client, its time is over, or its keys have moved.
    pub(super) async fn await_keys(
        &mut self,
        waiter: Arc<Waiter>,
        timeout_ms: u64,
        silent: bool,
    ) -> Result<(), End> {
        // The session holds the waiter meanwhile, to unregister it however the connection ends.
        self.session.after = After::AwaitKeys { waiter: waiter.clone(), timeout_ms, silent };
        let (client, node, begun) =
            (self.session.client.clone(), &self.shared.node, Instant::now());
        let ended = tokio::select! {
            // This node has become the primary. Only the client's own session is registered, and so
            // can be served.
            () = ready(()), if self.session.forwarding.is_own_part() => Ok(true),
            () = poll_fn(|context| waiter.poll_served(context)) => Ok(true),
            () = moved(node, &client, &waiter) => Ok(true),
            () = origin_lost(node, self.session.forwarding.origin) => Ok(true),
            () = elapsed(timeout_ms) => Ok(false),
            never = look_for_claims(&waiter) => match never {},
            ended = self.listen() => ended.map(|()| false),
        };
        let served = self.stop_waiting();
        let unblocked = client.end_waiting();
        let request = || resumed(&waiter, timeout_ms, begun.elapsed());
        let is_stopping = served.is_none() && node.shutdown.requested().is_some();
        if let Some(channel) = self.stream.channel().filter(|_| is_stopping) {
            // The client goes on waiting on another node of this group.
            channel.resume(&request());
            return Err(End::Idle);
        }
        // An element that has been popped is delivered even though the server stops.
        let ended = if served.is_some() && self.events.is_stopping() { Ok(true) } else { ended };
        let has_moved = ended? && served.is_none() && unblocked.is_none();
        self.put_back_held();
        if has_moved {
            self.send().await?;
            self.await_settled().await?;
            self.resume(request(), silent);
            return Ok(());
        }
        if let Some(served) = &served {
            self.session.drains.wrote = served.wrote.max(self.session.drains.wrote);
            self.session.drains.note_as_primary(Class::Decision, served.as_primary);
        }
        if !silent {
            self.reply(|reply| match (served, unblocked) {
                (Some(served), _) => {
                    if served.reply.starts_with(b"-") {
                        self.note_failure();
                    }
                    reply.written(&served.reply);
                }
                (None, None | Some(Unblock::TimeOut)) => reply.null_array(),
                (None, Some(Unblock::Error)) => self.say_unblocked(reply),
            });
        }
        self.await_disk().await?;
        self.send().await
    }

    /// Forwards a blocked request whose keys have migrated. The client's own node finds out where
    /// that is, so that the request does not depend on the nodes on which it has waited.
    pub(super) fn resume(&mut self, request: Vec<u8>, silent: bool) {
        match self.stream.channel() {
            Some(channel) => channel.resume(&request),
            None => self.repeat(request, silent),
        }
    }

    /// Dispatches an encoded request once more, before all that have arrived after it.
    pub(super) fn repeat(&mut self, request: Vec<u8>, silent: bool) {
        self.requests.prepend(&mut self.input, request);
        self.session.forwarding.is_resumed = true;
        if silent && self.session.modes.reply == ReplyMode::On {
            self.session.modes.reply = ReplyMode::SkipNext;
        }
    }

    /// Waits until the new groups of all slots that are handed over answer for them, and until
    /// this node is no longer about to become the primary. If only decisions have to wait longer,
    /// this only pauses, because the request may be of another class, or may have to be refused.
    pub(super) async fn await_settled(&mut self) -> Result<(), End> {
        let Some(cluster) = &self.shared.node.cluster else { return Ok(()) };
        let shared = self.shared;
        let waits = |class| {
            shared.with_config(|config| config.needs_primary())
                && cluster.primary_route(class) == PrimaryRoute::Wait
                && !shared.node.is_loading()
        };
        let settled = async {
            while cluster.slot_table.owners().is_any_settling() || waits(Class::Update) {
                if cluster.primary.lacks_quorum() {
                    return sleep(DECISION_PAUSE).await;
                }
                sleep(SETTLING_PAUSE).await;
            }
            if waits(Class::Decision) || cluster.slot_table.route_of_unreleased().is_some() {
                sleep(DECISION_PAUSE).await;
            }
        };
        self.finish(flag::AWAITS_REPLY, settled).await
    }

    pub(super) fn say_unblocked(&self, reply: &mut ReplyWriter<'_>) {
        self.shared.node.stats.error(UNBLOCKED);
        self.note_failure();
        reply.error(UNBLOCKED);
    }

    fn note_failure(&self) {
        if let Some(command) = self.session.client.activity.last_command() {
            self.shared.thread_stats.failed(command);
        }
    }
}

/// Encodes a request in RESP.
pub(super) fn encode(request: &Words) -> Vec<u8> {
    let (mut bytes, words) = (Vec::new(), Args::of(request).iter().collect::<Vec<_>>());
    ReplyWriter::new(&mut bytes, Protocol::Resp2).request(&words);
    bytes
}

/// Encodes the request of a blocked client with what is left of its timeout.
fn resumed(waiter: &Waiter, timeout_ms: u64, waited: Duration) -> Vec<u8> {
    let waited_ms = u64::try_from(waited.as_millis()).unwrap_or(u64::MAX);
    let left_ms = timeout_ms.saturating_sub(waited_ms).max(timeout_ms.min(1));
    encode(&blocking::resumed_request(waiter, left_ms))
}

/// Returns when the node no longer answers for the keys of a blocked client.
async fn moved(node: &Node, client: &ClientHandle, waiter: &Waiter) {
    match &node.cluster {
        None => pending().await,
        Some(cluster) => {
            cluster.directory.until(|_| blocking::has_moved(node, client, &waiter.requester)).await;
        }
    }
}

/// Retries a blocked XREADGROUP CLAIM whenever an entry may have become claimable, which happens by
/// the passing of time alone.
async fn look_for_claims(waiter: &Waiter) -> Infallible {
    while let Some(at_ms) = waiter.claims_next_ms() {
        let wait_ms = at_ms.saturating_sub(clock::unix_ms());
        sleep(CLAIM_PAUSE.max(Duration::from_millis(wait_ms))).await;
        waiter.look_again();
    }
    pending().await
}
