//! The subscriptions of other nodes' clients, and the messages that are published to them.

use super::member::Member;
use super::{SingleServerView, State};
use crate::{Node, Space};
use headcount_base::glob;
use headcount_replication::Post;
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

/// How many clients of one peer have subscribed to each name, for each [`Space`].
#[derive(Default)]
pub(super) struct SubscriberCounts([HashMap<Arc<[u8]>, usize>; 3]);

impl SubscriberCounts {
    pub(super) fn set(&mut self, space: u8, name: &[u8], count: usize) {
        let Some(counts) = self.0.get_mut(usize::from(space)) else { return };
        match count {
            0 => counts.remove(name),
            _ => counts.insert(name.into(), count),
        };
    }

    fn get(&self, space: Space, name: &[u8]) -> usize {
        self.0[space as usize].get(name).copied().unwrap_or(0)
    }

    fn receivers(&self, post: Post<'_>) -> usize {
        if post.is_sharded {
            return self.get(Space::ShardChannels, post.channel);
        }
        let patterns = self.0[Space::Patterns as usize].iter();
        let matching = patterns.filter(|(pattern, _)| glob::matches(pattern, post.channel, false));
        let by_name = self.get(Space::Channels, post.channel);
        matching.fold(by_name, |sum, (_, count)| sum.saturating_add(*count))
    }
}

impl State {
    fn subscriber_counts(&self) -> impl Iterator<Item = &SubscriberCounts> {
        self.members.values().map(|member| &member.pairing.subscribers)
    }

    pub(super) fn has_subscribers(&self) -> bool {
        self.subscriber_counts().flat_map(|counts| &counts.0).any(|names| !names.is_empty())
            || self.members.values().any(Member::misses_events)
            || self.gaps.absent.values().any(|peer| peer.expects_events)
    }
}

impl SingleServerView {
    /// Whether a client of any peer may have a subscription. This costs one relaxed load.
    pub(crate) fn has_subscribers(&self) -> bool {
        self.has_subscribers.load(Relaxed)
    }

    /// Sends a keyspace event to the peers that have subscribers for it.
    pub(crate) fn publish_event(&self, channel: &[u8], payload: &[u8]) {
        if !self.has_subscribers() {
            return;
        }
        let post = Post { is_sharded: false, channel, payload };
        let mut state = self.state.lock();
        for peer in state.gaps.absent.values_mut() {
            peer.missed.has_events |= peer.expects_events;
        }
        for member in state.members.values_mut() {
            if member.pairing.subscribers.receivers(post) > 0 {
                member.post(post);
            } else if member.misses_events() {
                member.undelivered.missed.has_events = true;
            }
        }
    }

    /// The number of a message's subscribers on the peers.
    pub(crate) fn receivers(&self, post: Post<'_>) -> usize {
        let state = self.state.lock();
        state.subscriber_counts().fold(0, |sum, it| sum.saturating_add(it.receivers(post)))
    }

    /// Sends a message to the peers that have subscribers for it, and returns the number of these
    /// subscribers. A peer whose subscriptions are unknown gets every message. For each peer, one
    /// of the counters `sent` and `dropped` rises.
    pub(crate) fn publish(&self, post: Post<'_>, [sent, dropped]: [&AtomicU64; 2]) -> usize {
        let mut total = 0_usize;
        let mut state = self.state.lock();
        state.gaps.note_published(post.channel);
        for member in state.members.values_mut() {
            let receivers = member.pairing.subscribers.receivers(post);
            if receivers == 0 && member.is_settled() {
                continue;
            }
            if member.post(post) {
                total = total.saturating_add(receivers);
                sent.fetch_add(1, Relaxed);
            } else {
                dropped.fetch_add(1, Relaxed);
            }
        }
        total
    }
}

impl Node {
    /// The names in `space` that have subscribers, on any node of the view.
    pub fn subscribed_names(&self, space: Space) -> Vec<Arc<[u8]>> {
        let own = self.pubsub.names(space);
        if !self.single_server.has_subscribers() {
            return own;
        }
        let (mut names, state) = (own, self.single_server.state.lock());
        names.extend(state.subscriber_counts().flat_map(|it| it.0[space as usize].keys().cloned()));
        drop(state);
        BTreeSet::from_iter(names).into_iter().collect()
    }

    /// Number of patterns that have subscribers, on any node of the view.
    pub fn subscribed_patterns(&self) -> usize {
        match self.single_server.has_subscribers() {
            true => self.subscribed_names(Space::Patterns).len(),
            false => self.pubsub.count(Space::Patterns),
        }
    }

    /// Number of clients that have subscribed to a name, on all nodes of the view.
    pub fn subscribers(&self, space: Space, name: &[u8]) -> usize {
        let own = self.pubsub.subscribers(space, name);
        let state = self.single_server.state.lock();
        state.subscriber_counts().fold(own, |sum, it| sum.saturating_add(it.get(space, name)))
    }
}
