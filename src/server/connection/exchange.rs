//! The exchange with one group in a round: finds the target, sends the part, and takes its replies.
//! [`Retries`] decides what becomes of those that do not arrive.

use super::pops::PopTicket;
use super::{Connection, End};
use crate::link::{Channel, ForwardingContext, ForwardingLink, TARGET_TIMEOUT};
use headcount_base::{MonoMs, NodeId};
use headcount_command::request::forwarding::{Holder, Part};
use headcount_command::request::merge::NOTHING_DONE;
use headcount_node::clients::flag;
use headcount_node::{Listing, Preference, Presence, Unblock};
use headcount_replication::forwarding::{
    Retries, SearchStep, TargetSearch, TargetState, pause_before_hop_ms,
};
use headcount_replication::{Owners, PeerStatus};
use headcount_resp::{ErrorCode, Protocol};
use std::future::poll_fn;
use std::rc::Rc;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::time::Duration;
use tokio::time::{sleep, timeout};

pub(super) const UNKNOWN: &str = "UNKNOWN the node that has the keys has not answered. The command may or may not \
     take effect; with a ONCE token it is safe to repeat it";

/// Why a request has been forwarded too often.
const CIRCLING: &str = "the nodes disagree on which of them has the keys";

/// Why a request could not follow the earlier ones of its client.
const LACKS_WRITES: &str =
    "the primary still lacks the earlier writes of this connection, so try again";

/// A channel on which the client's requests are forwarded. The target keeps the client's state as
/// long as the channel is open.
pub(super) struct Handle {
    pub(crate) channel: Rc<Channel>,
    pub(crate) writes: Writes,
    /// Whether the last writes were sent there because the target was this group's primary.
    pub(crate) was_primary: bool,
    /// The index of the group for which the target has executed writes, until another node of that
    /// group takes its place.
    pub(crate) wrote_for: Option<usize>,
    /// Until then the client stays with the target, because the other node has lacked its writes.
    pub(crate) kept_until_ms: MonoMs,
}

/// Whether a target has executed writes of the client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Writes {
    None,
    /// The target has executed writes that no WAIT has covered yet.
    Unreported,
    /// The target has executed writes, and WAIT has told the client how many nodes have them.
    Reported,
}

/// A part of a round, and how far it has been answered.
pub(super) struct Exchange {
    pub(crate) part: Part,
    /// The index of the first piece that has not been answered.
    pub(crate) next: usize,
    pub(crate) state: Result<Rc<Channel>, ExchangeFailure>,
    pub(crate) retries: Retries,
    /// The ticket of the last piece, if that is a blocking pop for a primary.
    pub(crate) ticket: Option<PopTicket>,
}

/// Why the remaining pieces of a part have no replies.
#[derive(Clone, Debug)]
pub(super) enum ExchangeFailure {
    /// The pieces were not executed, for this reason.
    NotExecuted(Rc<str>),
    /// The pieces may have been executed.
    Unknown,
}

impl ExchangeFailure {
    /// The error for a client. Some libraries answer CLUSTERDOWN by sending a whole pipeline again,
    /// so only a request that `is_alone` gets that code.
    pub(crate) fn text(&self, is_alone: bool) -> String {
        match self {
            ExchangeFailure::NotExecuted(why) if is_alone => {
                format!("{} {why}{NOTHING_DONE}", ErrorCode::ClusterDown)
            }
            ExchangeFailure::NotExecuted(why) => {
                format!("{} {why}{NOTHING_DONE}", ErrorCode::Unavailable)
            }
            ExchangeFailure::Unknown => UNKNOWN.to_owned(),
        }
    }
}

impl Connection<'_> {
    /// Finds the channel for a part, without sending it yet.
    pub(super) async fn begin_exchange(
        &mut self,
        owners: &Owners,
        part: Part,
    ) -> Result<Exchange, End> {
        let hops = self.session.forwarding.hops;
        let pause_ms = pause_before_hop_ms(hops, part.group == Owners::OWN_PRIMARY);
        if let Some(pause_ms @ 1..) = pause_ms {
            let pause = sleep(Duration::from_millis(pause_ms));
            Box::pin(self.finish(flag::AWAITS_REPLY, pause)).await?;
        }
        let state = match self.shared.links.find(owners, part.group, self.preference(&part, 0)) {
            _ if pause_ms.is_none() => Err(ExchangeFailure::NotExecuted(CIRCLING.into())),
            Some(link) if !part.calls_functions && self.has(&link, self.drain_before(&part)) => {
                Ok(self.channel_on(&link))
            }
            _ => Box::pin(self.reach(owners, (&part, 0), self.shared.links.begin_search())).await?,
        };
        let state = match (self.former_handle(part.group, &state), state) {
            (Some(former), Ok(next)) => Ok(Box::pin(self.hand_over(former, next)).await?),
            (_, state) => state,
        };
        Ok(Exchange { part, next: 0, state, retries: Retries::default(), ticket: None })
    }

    /// What the target of a part depends on, whose piece with the index `next` is sent first.
    fn preference(&self, part: &Part, next: usize) -> Preference {
        // Under `single-server-view`, a client with a cache reads from the primary. A second hop
        // would empty its cache each time.
        let wants_primary =
            self.session.client.has(flag::TRACKING) && self.shared.node.single_server.is_on();
        let has_fallback = part.pieces.get(next).is_some_and(|piece| piece.has_fallback);
        Preference { origin: self.session.forwarding.origin, wants_primary, has_fallback }
    }

    /// The drain of this node that the primary must have before it is sent a part (D5), or 0. The
    /// primary's probe is not enough, because it goes on without a node that stalls.
    fn drain_before(&self, part: &Part) -> u64 {
        let node = &self.shared.node;
        match node.progress() {
            Some(progress) if part.is_mixed => progress.seen(&node.keyspace),
            _ if part.has_keys_by_class => self.session.drains.wrote,
            _ => 0,
        }
    }

    /// Whether the target of a link has a drain of this node.
    fn has(&self, link: &ForwardingLink, drain: u64) -> bool {
        let target = link.target.zip(self.shared.node.progress());
        drain == 0 || target.is_none_or(|(target, progress)| !progress.lacks(target, drain))
    }

    /// The index of the handle on which the client has written to a group before the `next` channel
    /// took its place.
    fn former_handle(
        &self,
        group: usize,
        next: &Result<Rc<Channel>, ExchangeFailure>,
    ) -> Option<usize> {
        let id = next.as_ref().ok()?.id;
        self.handles.iter().position(|it| it.wrote_for == Some(group) && it.channel.id != id)
    }

    /// Waits for a target that can execute a part, from its piece with the index `next` on.
    async fn reach(
        &mut self,
        owners: &Owners,
        (part, next): (&Part, usize),
        search: TargetSearch,
    ) -> Result<Result<Rc<Channel>, ExchangeFailure>, End> {
        let (shared, drain) = (self.shared, self.drain_before(part));
        loop {
            let preference = self.preference(part, next);
            let reach = shared.links.reach(owners, part.group, preference, search);
            let link = match self.finish(flag::AWAITS_REPLY, reach).await? {
                Ok(link) => link,
                Err(why) => return Ok(Err(ExchangeFailure::NotExecuted(why.into()))),
            };
            let is_target = |node| Some(node) == link.target && link.is_open();
            if part.calls_functions {
                self.await_libraries(is_target).await?;
            }
            let runs_here = || shared.links.keeps(preference);
            self.await_drain(drain, |node| is_target(node) && !runs_here()).await?;
            if link.is_open() && self.has(&link, drain) {
                return Ok(Ok(self.channel_on(&link)));
            }
            match search.attempt_failed(TargetState::Unusable, shared.links.now_ms()) {
                SearchStep::TryAgain { pause_ms } => {
                    self.finish(flag::AWAITS_REPLY, sleep(Duration::from_millis(pause_ms))).await?;
                }
                _ => return Ok(Err(ExchangeFailure::NotExecuted(LACKS_WRITES.into()))),
            }
        }
    }

    /// Holds the replies back until all online nodes have this node's changes of libraries.
    pub(super) async fn spread_libraries(&mut self) -> Result<(), End> {
        self.session.forwarding.has_changed_libraries = false;
        self.held = std::mem::take(&mut self.shared.io_buffers.borrow_mut().replies.bytes);
        self.await_libraries(|_| true).await?;
        self.put_back_held();
        Ok(())
    }

    /// Waits until the online nodes that `is_meant` selects have this node's changes of function
    /// libraries. A node that lags for too long runs its old versions of the functions.
    async fn await_libraries(&mut self, is_meant: impl Fn(NodeId) -> bool) -> Result<(), End> {
        let Some(cluster) = &self.shared.node.cluster else { return Ok(()) };
        self.await_drain(cluster.functions_drain.load(SeqCst), is_meant).await
    }

    /// Whether the client's own node lacks writes that this node has made for the client since the
    /// last call. A probe has usually brought them there.
    pub(super) fn is_origin_behind(&mut self) -> bool {
        let (wrote, origin) = (self.session.drains.wrote, self.session.forwarding.origin);
        std::mem::replace(&mut self.origin_drain, wrote) != wrote
            && origin
                .zip(self.shared.node.progress())
                .is_some_and(|(it, progress)| progress.lacks(it, wrote))
    }

    /// Holds the replies back until the client's own node has the client's writes (D2). A node that
    /// stays silent gets no replies: when it wakes up, it could read them before those writes.
    pub(super) async fn await_origin(&mut self) -> Result<(), End> {
        let (cluster, wrote) = (self.shared.node.cluster.as_ref(), self.session.drains.wrote);
        let Some((cluster, origin)) = cluster.zip(self.session.forwarding.origin) else {
            return Ok(());
        };
        self.held = std::mem::take(&mut self.shared.io_buffers.borrow_mut().replies.bytes);
        self.await_drain(wrote, |node| node == origin).await?;
        let is_silent = |it: &PeerStatus| it.node == origin && it.is_silent();
        if cluster.progress.lacks(origin, wrote)
            && cluster.status_without_keys().peers.iter().any(is_silent)
        {
            self.held.clear();
            return Err(self.close().await);
        }
        self.put_back_held();
        Ok(())
    }

    /// Waits until the online nodes that `is_meant` selects have a drain of this node, but no
    /// longer than [`TARGET_TIMEOUT`].
    pub(super) async fn await_drain(
        &mut self,
        drain: u64,
        is_meant: impl Fn(NodeId) -> bool,
    ) -> Result<(), End> {
        let Some(cluster) = &self.shared.node.cluster else { return Ok(()) };
        let lacks = |node| is_meant(node) && cluster.progress.lacks(node, drain);
        let is_awaited =
            |it: &Listing| matches!(it.presence, Presence::Online { .. }) && lacks(it.node);
        // A node that forwards requests serves clients, even if the listings do not show that yet.
        let origin = self.session.forwarding.origin;
        let is_lacking = || {
            origin.is_some_and(lacks)
                || cluster.directory.read(|listings| listings.members.iter().any(is_awaited))
        };
        if is_lacking() {
            self.shared.outcomes.await_peers(cluster);
        }
        let have_all = async {
            loop {
                let confirmed = cluster.confirmed.notified();
                if !is_lacking() {
                    break;
                }
                confirmed.await;
            }
        };
        self.finish(flag::AWAITS_REPLY, timeout(TARGET_TIMEOUT, have_all)).await.map(drop)
    }

    /// Returns the client's channel on an open link, and opens it if there is none.
    fn channel_on(&mut self, link: &Rc<ForwardingLink>) -> Rc<Channel> {
        let mut open = self.handles.iter().map(|handle| &handle.channel).filter(|it| it.is_open());
        if let Some(channel) = open.find(|channel| Rc::ptr_eq(&channel.link, link)) {
            return channel.clone();
        }
        // One ended channel with writes is enough for WAIT to count nothing.
        let ended = self.handles.iter().filter(|handle| !handle.channel.is_open());
        let kept = ended.filter(|handle| handle.writes != Writes::None);
        let kept = kept.max_by_key(|it| it.writes == Writes::Unreported).map(|it| it.channel.id);
        self.handles.retain(|handle| handle.channel.is_open() || Some(handle.channel.id) == kept);
        let channel = Channel::open(link);
        self.handles.push(Handle {
            channel: channel.clone(),
            writes: Writes::None,
            was_primary: false,
            wrote_for: None,
            kept_until_ms: MonoMs::ZERO,
        });
        channel
    }

    /// Whether the client watches keys on this channel.
    pub(super) fn is_watched_on(&self, channel: &Channel) -> bool {
        let watch = self.session.forwarding.watch;
        watch.is_some_and(|watch| watch.holder == Holder::Channel(channel.id))
    }

    /// The context in which the client's next requests are executed.
    pub(super) fn context(&self, keeps_watch: bool) -> ForwardingContext {
        let session = &self.session;
        let (db, is_resp3) = (session.db, session.protocol == Protocol::Resp3);
        let hops = session.forwarding.hops + 1;
        let no_touch = session.modes.no_touch;
        ForwardingContext { db, is_resp3, no_touch, keeps_watch, hops, is_mixed: false }
    }

    /// Adopts the context of the requests that another node has just forwarded.
    #[inline]
    pub(super) fn take_context(&mut self) {
        let Some(channel) = self.stream.channel() else { return };
        let Some((context, account)) = channel.take_context() else { return };
        let session = &mut self.session;
        session.select(context.db);
        session.set_protocol(if context.is_resp3 { Protocol::Resp3 } else { Protocol::Resp2 });
        (session.modes.no_touch, session.forwarding.is_mixed) =
            (context.no_touch, context.is_mixed);
        session.set_remembering(channel.remembers());
        (session.forwarding.hops, session.forwarding.origin) = (context.hops, channel.origin);
        session.forwarding.pop_ticket = channel.ticket();
        if let Some(account) = account {
            session.account = account;
        }
        if !context.keeps_watch {
            session.unwatch(&self.shared.node.keyspace);
        }
    }

    /// Sends the pieces that have not been answered. `has_watch` is set for an EXEC whose keys are
    /// watched on the exchange's channel. If `with_scripts`, the target is sent the scripts first.
    pub(super) fn send_part(&mut self, exchange: &Exchange, has_watch: bool, with_scripts: bool) {
        let Exchange { part, next, state: Ok(channel), .. } = exchange else { return };
        let Some(pieces @ [_, ..]) = part.pieces.get(*next..) else { return };
        channel.send_user(&self.session.account);
        self.send_tracking(channel);
        let (sent, needed) =
            if with_scripts { (&part.scripts[..], &[][..]) } else { (&[][..], &part.scripts[..]) };
        sent.iter().for_each(|script| channel.send_script(script));
        let context = self.context(has_watch || self.is_watched_on(channel));
        let context =
            ForwardingContext { is_mixed: part.is_mixed || part.has_keys_by_class, ..context };
        exchange.ticket.iter().for_each(|ticket| channel.send_ticket(ticket.id));
        channel.send_round(&context, needed, part.bytes_from(*next));
        if pieces.iter().any(|piece| piece.writes) {
            self.session.forwarding.has_written = true;
            // The client knows that writes on an ended channel are unconfirmed, and has gone on.
            self.handles.retain(|it| it.channel.is_open() || it.writes == Writes::Unreported);
            let handle = self.handles.iter_mut().find(|handle| handle.channel.id == channel.id);
            if let Some(handle) = handle {
                handle.writes = Writes::Unreported;
                handle.was_primary = part.group == Owners::OWN_PRIMARY;
                let is_own = matches!(part.group, Owners::OWN_GROUP | Owners::OWN_PRIMARY);
                handle.wrote_for = (!is_own).then_some(part.group);
            }
        }
    }

    /// Sends the remaining pieces of a part to the next target, or fails them if there is none.
    pub(super) async fn resend(
        &mut self,
        owners: &Owners,
        exchange: &mut Exchange,
        pause_ms: u64,
        search: TargetSearch,
    ) -> Result<(), End> {
        self.finish(flag::AWAITS_REPLY, sleep(Duration::from_millis(pause_ms))).await?;
        exchange.state = self.reach(owners, (&exchange.part, exchange.next), search).await?;
        self.send_part(exchange, false, false);
        Ok(())
    }

    /// Waits until more has arrived on a channel. `held_bytes` is what the round holds besides,
    /// which counts against the client's limits too.
    pub(super) async fn await_more(
        &mut self,
        channel: &Channel,
        held_bytes: usize,
    ) -> Result<(), End> {
        let received_bytes = channel.received_bytes();
        if received_bytes > 0 {
            let limit_bytes = self.output_limit().hard_bytes;
            if limit_bytes != 0 && (self.output.len() + received_bytes) as u64 > limit_bytes {
                return Err(End::OutputBuffer);
            }
        }
        self.session.client.activity.held_bytes.store(held_bytes + received_bytes, Relaxed);
        self.finish(flag::AWAITS_REPLY, poll_fn(|context| channel.poll_more(context))).await
    }

    /// Like [`Connection::await_more`], for a request that may be waiting at the target. If CLIENT
    /// UNBLOCK ends that, the target still answers, since it may have served the request already.
    pub(super) async fn await_blocked(
        &mut self,
        channel: &Channel,
        unblocked: &mut Option<Unblock>,
    ) -> Result<(), End> {
        if unblocked.is_some() || channel.received_bytes() > 0 {
            return self.await_more(channel, 0).await;
        }
        let account = self.session.account.clone();
        let more = async {
            tokio::select! {
                () = poll_fn(|context| channel.poll_more(context)) => {}
                never = channel.follow_user(&account) => match never {},
            }
        };
        *unblocked = match self.wait_or_unblock(more).await {
            // The target may have popped an element, which the client has to get.
            Err(End::Ended) if self.events.is_stopping() => Some(Unblock::TimeOut),
            other => other?,
        };
        if unblocked.is_some() {
            channel.cancel();
        }
        Ok(())
    }
}
