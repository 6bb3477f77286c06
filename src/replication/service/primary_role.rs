//! Tells commands, without the engine's lock, which node is the primary of this node's group.

use super::Confirmations;
use headcount_base::{MonoMs, NodeId};
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, AtomicUsize};

/// What a node does with a request for the primary of its group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PrimaryRoute {
    Here,
    Forward(NodeId),
    /// The request waits, because this node is about to serve.
    Wait,
    /// The request is refused by `primary-quorum`.
    NoQuorum,
    /// The request is refused by `min-replicas-to-write`.
    NoReplicas,
}

/// This node's role. A node that neither serves nor follows is about to become the primary.
#[derive(Debug, Default)]
pub struct PrimaryRole {
    /// When this node's lease ends (monotonic ms); 0 if it is not the primary.
    lease_end_ms: AtomicU64,
    /// The result of [`PrimaryRole::followed`], or 0.
    followed: AtomicU32,
    followers: AtomicUsize,
    lacks_quorum: AtomicBool,
    /// The outcomes of commands under `primary-quorum`.
    pub confirmations: Confirmations,
}

impl PrimaryRole {
    /// Whether this node may begin a command as the primary. The caller has to ask again once it
    /// has locked the command's keys.
    pub fn serves(&self, mono_ms: MonoMs) -> bool {
        mono_ms < MonoMs::new(self.lease_end_ms.load(SeqCst))
    }

    /// Whether this node is the primary, even if its lease has ended. That does not change while a
    /// script runs.
    pub fn is_held(&self) -> bool {
        self.serves(MonoMs::ZERO)
    }

    /// The primary if that is another node or, while the network link to it is broken, a peer that
    /// forwards to it.
    pub fn followed(&self) -> Option<NodeId> {
        Some(self.followed.load(SeqCst)).filter(|node| *node != 0).map(NodeId::new)
    }

    /// Decides what becomes of a request on keys of `primary-prefix` that needs so many followers.
    pub fn route(&self, followers_min: usize, mono_ms: MonoMs) -> PrimaryRoute {
        match (self.serves(mono_ms), self.followed()) {
            (true, _) if self.has_followers(followers_min) => PrimaryRoute::Here,
            (true, _) => PrimaryRoute::NoReplicas,
            _ if self.lacks_quorum.load(SeqCst) => PrimaryRoute::NoQuorum,
            (false, Some(node)) => PrimaryRoute::Forward(node),
            (false, None) => PrimaryRoute::Wait,
        }
    }

    /// Whether so many nodes count for `min-replicas-to-write`.
    pub fn has_followers(&self, count: usize) -> bool {
        self.followers.load(SeqCst) >= count
    }

    pub(crate) fn set_followers(&self, followers: usize) {
        self.followers.store(followers, SeqCst);
    }

    pub(crate) fn set_lacks_quorum(&self, lacks_quorum: bool) {
        self.lacks_quorum.store(lacks_quorum, SeqCst);
    }

    pub(crate) fn set_lease(&self, end_ms: MonoMs) {
        self.lease_end_ms.store(end_ms.get(), SeqCst);
    }

    pub(crate) fn set_followed(&self, followed: Option<NodeId>) {
        self.followed.store(followed.map_or(0, NodeId::get), SeqCst);
    }
}
