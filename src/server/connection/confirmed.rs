//! Waits until nodes have confirmed a client's writes (WAIT, WAITAOF).
//!
//! Each node that has executed writes of the client counts the confirmations in its own group, and
//! the client gets the least number.
//!
//! Near peers confirm within a moment. The replies that precede WAIT in a pipeline are held back
//! for that moment, so that one write has them, the reply to WAIT, and those that follow it.

use super::exchange::Writes;
use super::waiting::elapsed;
use super::{Connection, End};
use crate::link::{Channel, ChannelEvent};
use headcount_base::MonoMs;
use headcount_command::AwaitConfirmed;
use headcount_command::request::forwarding::Part;
use headcount_command::request::merge::integers;
use headcount_node::clients::flag;
use headcount_node::{Confirmation, Unblock};
use headcount_replication::Copies;
use std::pin::pin;
use std::rc::Rc;
use std::time::Instant;

/// How long after the timeout the answer of another node is still awaited.
const LATE_MS: u64 = 500;
/// How long a client waits for its writes to reach the node that has replaced their target, and
/// how long it stays with the former one if they have not.
const HAND_OVER_MS: u64 = 1_000;
const KEPT_MS: u64 = 10_000;

impl Connection<'_> {
    /// Waits until enough nodes have confirmed this connection's writes, and replies with their
    /// number.
    pub(super) async fn await_confirmed(&mut self, wait: AwaitConfirmed) -> Result<(), End> {
        let (node, wrote, begun) = (&self.shared.node, self.session.drains.wrote, Instant::now());
        self.forget_former_targets();
        let mut channels = Vec::new();
        for handle in self.handles.iter_mut().filter(|handle| handle.writes != Writes::None) {
            handle.writes = Writes::Reported;
            channels.push(handle.channel.clone());
        }
        let (counts_here, mut unblocked) = (wrote > 0 || channels.is_empty(), None);
        let relay = &self.shared.outcomes;
        let mut here = pin!(async {
            tokio::select! {
                biased;
                () = node.confirmed(wait.what, wrote, relay) => {}
                () = elapsed(wait.timeout_ms) => {}
            }
        });
        let is_brief = channels.is_empty() && self.hold_replies_for(&mut here).await;
        if !is_brief {
            self.send().await?;
        }
        if counts_here && !is_brief {
            unblocked = self.wait_or_unblock(here).await?;
        }
        let mut all = Vec::new();
        for channel in channels {
            all.push(
                self.ask_confirmed(&channel, wait.after(begun.elapsed()), &mut unblocked).await?,
            );
        }
        let mut confirmed = wait.confirmed(node, wrote);
        for (at, count) in confirmed.iter_mut().enumerate() {
            let remote = all.iter().map(|counts| counts.get(at).copied().unwrap_or(0));
            *count = remote.chain(counts_here.then_some(*count)).min().unwrap_or(0);
        }
        if !is_brief {
            self.put_back_held();
            self.await_disk().await?;
        }
        if !wait.silent {
            self.reply(|reply| match unblocked {
                None | Some(Unblock::TimeOut) => wait.answer(&confirmed, reply),
                Some(Unblock::Error) => self.say_unblocked(reply),
            });
        }
        if self.share_write() { Ok(()) } else { self.send().await }
    }

    /// Holds the replies back until `awaited` is ready, but only for a moment. Returns whether it
    /// has become ready.
    async fn hold_replies_for(&self, awaited: impl Future<Output = ()>) -> bool {
        let shared = self.shared;
        let cluster = shared.node.cluster.as_ref().filter(|_| !self.session.forwarding.has_popped);
        let held = cluster.and_then(|_| shared.io_buffers.borrow_mut().replies.hold_back());
        let Some(held) = held else { return false };
        let is_ready = tokio::select! {
            biased;
            () = awaited => true,
            () = shared.outcomes.holding_ended() => false,
        };
        shared.io_buffers.borrow_mut().replies.put_back(held);
        is_ready
    }

    /// Returns the channel for a group whose target has changed: the `next` one if its node has the
    /// client's writes, and otherwise that of the `former` handle. A node of the client's region
    /// replaces a far one as soon as it serves, and may be behind.
    pub(super) async fn hand_over(
        &mut self,
        former: usize,
        next: Rc<Channel>,
    ) -> Result<Rc<Channel>, End> {
        let Some(handle) = self.handles.get(former) else { return Ok(next) };
        let (channel, links) = (handle.channel.clone(), &self.shared.links);
        let nodes = channel.link.target.zip(next.link.target).filter(|(one, other)| one != other);
        let online = nodes.zip(self.shared.node.cluster.as_ref()).map(|(nodes, cluster)| {
            cluster.directory.read(|listings| listings.online_beside(nodes.into()))
        });
        let mut stays = false;
        if let Some(online @ 2..) = online.filter(|_| channel.is_open()) {
            if links.now_ms() < handle.kept_until_ms {
                return Ok(channel);
            }
            let what = Confirmation::InMemory { count: online - 1, copies: Copies::Nodes };
            let wait = AwaitConfirmed { what, timeout_ms: HAND_OVER_MS, silent: false };
            let counts = self.ask_confirmed(&channel, wait, &mut None).await?;
            stays = channel.is_open() && counts.first().is_none_or(|it| *it < online as i64 - 1);
        }
        if let Some(handle) = self.handles.get_mut(former) {
            handle.wrote_for = handle.wrote_for.filter(|_| stays);
            handle.kept_until_ms = if stays { links.now_ms() + KEPT_MS } else { MonoMs::ZERO };
        }
        Ok(if stays { channel } else { next })
    }

    /// Stops asking targets that are lost or no longer the primary, if WAIT has reported on them
    /// and the client has written since.
    fn forget_former_targets(&mut self) {
        let wrote = self.session.drains.wrote;
        let has_written = std::mem::replace(&mut self.awaited_drain, wrote) != wrote
            || self.handles.iter().any(|handle| handle.writes == Writes::Unreported);
        let followed = self.shared.node.cluster.as_ref().and_then(|it| it.primary.followed());
        for handle in self.handles.iter_mut().filter(|handle| handle.writes == Writes::Reported) {
            let is_primary = followed.is_some() && handle.channel.link.target == followed;
            if has_written && (!handle.channel.is_open() || handle.was_primary && !is_primary) {
                handle.writes = Writes::None;
            }
        }
    }

    /// Asks the target of a channel to wait for confirmations, and returns its counts. There are
    /// none if the channel has ended, because only its target knew what the client had written.
    async fn ask_confirmed(
        &mut self,
        channel: &Rc<Channel>,
        wait: AwaitConfirmed,
        unblocked: &mut Option<Unblock>,
    ) -> Result<Vec<i64>, End> {
        let mut part = Part::new(0);
        part.push(wait.words().iter().map(String::as_bytes), false);
        channel.send_user(&self.session.account);
        channel.send_round(&self.context(self.is_watched_on(channel)), &[], &part.bytes);
        if unblocked.is_some() {
            channel.cancel();
        }
        let client = self.session.client.clone();
        let answered = async {
            let mut reply = Vec::new();
            loop {
                match channel.receive(&mut reply) {
                    Some(ChannelEvent::Reply) => return Ok(integers(&reply)),
                    Some(_) => return Ok(Vec::new()),
                    None => self.await_blocked(channel, unblocked).await?,
                }
            }
        };
        let limit_ms = if wait.timeout_ms == 0 { 0 } else { wait.timeout_ms + LATE_MS };
        tokio::select! {
            biased;
            counts = answered => counts,
            () = elapsed(limit_ms) => {
                client.end_waiting();
                client.end_wait(flag::AWAITS_REPLY);
                channel.abandon();
                Ok(Vec::new())
            }
        }
    }
}
