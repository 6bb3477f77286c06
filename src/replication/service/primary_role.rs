//! Tells commands, without the engine's lock, which node is the primary of this node's group.

use super::Confirmations;
use crate::class::{Class, PrimaryRoute};
use headcount_base::{MonoMs, NodeId, UnixMs, is_planted};
use headcount_config::{KeyLevel, KeyLevels};
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, AtomicUsize};

/// This node's role. A node that neither serves nor follows is about to become the primary.
#[derive(Debug, Default)]
pub struct PrimaryRole {
    /// When this node's lease as the primary ends (monotonic ms); 0 if it is not the primary.
    lease_end_ms: AtomicU64,
    /// When this node's read lease ends (monotonic ms). Until then it has all that a primary has
    /// answered (D3).
    read_lease_end_ms: AtomicU64,
    /// When this node last was the primary (Unix ms); 0 if it never was.
    held_ms: AtomicU64,
    /// The result of [`PrimaryRole::followed`], or 0.
    followed: AtomicU32,
    followers: AtomicUsize,
    lacks_quorum: AtomicBool,
    is_in_minority: AtomicBool,
    /// The number of times that [`PrimaryRole::is_unserved`] has changed. It is odd while that is
    /// true.
    unserved_changes: AtomicU64,
    is_primary_silent: AtomicBool,
    holds_replies: AtomicBool,
    has_old_member: AtomicBool,
    /// The outcomes of the commands that this node has executed as the primary.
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

    /// Whether this node has been the primary at or after a time.
    pub fn was_held_since(&self, since_ms: UnixMs) -> bool {
        UnixMs::new(self.held_ms.load(SeqCst)) >= since_ms
    }

    /// Whether this node has all writes that a primary has answered, and a primary gets this node's
    /// counts before it runs a command.
    #[inline]
    pub fn is_in_step(&self, mono_ms: MonoMs) -> bool {
        mono_ms < MonoMs::new(self.read_lease_end_ms.load(SeqCst))
    }

    /// Whether this node has stopped waiting for a primary, and so runs reads and updates itself
    /// (D6).
    pub fn is_unserved(&self) -> bool {
        self.unserved_changes.load(SeqCst) % 2 == 1
    }

    /// Whether this node has heard from no primary for a while. A primary that is only busy still
    /// sends heartbeats.
    pub fn is_primary_silent(&self) -> bool {
        self.is_primary_silent.load(SeqCst)
    }

    /// Whether the replies of this node as the primary wait for a probe. They do not if the node is
    /// alone in its group, or if there is neither a quorum nor a read lease.
    pub fn holds_replies(&self) -> bool {
        self.holds_replies.load(SeqCst)
    }

    /// Whether a member runs 0.5.0, which knows no classes of commands.
    #[inline]
    pub fn has_old_member(&self) -> bool {
        self.has_old_member.load(SeqCst)
    }

    /// The level of a key. While a member runs 0.5.0, keys without a prefix are local.
    #[inline]
    pub fn level_of(&self, key: &[u8], levels: &KeyLevels) -> KeyLevel {
        match levels.of(key) {
            KeyLevel::ByClass if self.has_old_member() => KeyLevel::Local,
            level => level,
        }
    }

    /// Whether [`PrimaryRole::level_of`] returns this level for any key.
    pub fn has_level(&self, level: KeyLevel, levels: &KeyLevels) -> bool {
        match level {
            KeyLevel::ByClass if self.has_old_member() => false,
            KeyLevel::Local if self.has_old_member() && levels.has(KeyLevel::ByClass) => true,
            level => levels.has(level),
        }
    }

    /// A number that changes whenever a client that waits for a probe may be able to go on.
    pub fn progress(&self) -> u64 {
        self.confirmations.decided() + self.unserved_changes.load(SeqCst)
    }

    /// The primary, if that is another node.
    pub fn followed(&self) -> Option<NodeId> {
        Some(self.followed.load(SeqCst)).filter(|node| *node != 0).map(NodeId::new)
    }

    /// Decides what becomes of a request of a class that needs so many followers.
    pub fn route(&self, class: Class, followers_min: usize, mono_ms: MonoMs) -> PrimaryRoute {
        let serves = self.serves(mono_ms);
        let is_local = match class {
            Class::Count => true,
            Class::Read if is_planted!(ReadWithoutLease) => true,
            Class::Read => serves || self.is_in_step(mono_ms) || self.is_unserved(),
            Class::Update => !serves && self.is_unserved() && !is_planted!(UpdatesNeedPrimary),
            Class::Decision => false,
        };
        let is_refused = class == Class::Decision && self.lacks_quorum.load(SeqCst);
        match self.followed() {
            _ if is_local => PrimaryRoute::Local,
            _ if serves && self.has_followers(followers_min) => PrimaryRoute::Here,
            _ if serves => PrimaryRoute::NoReplicas,
            _ if is_refused => PrimaryRoute::NoQuorum,
            Some(node) => PrimaryRoute::Forward(node),
            None => PrimaryRoute::Wait,
        }
    }

    /// Whether a SET on a key of this level keeps the origin of the string that it replaces. It
    /// does so if it runs without a primary, so that a majority's DEL removes it, too (D7).
    pub fn set_keeps_origin(&self, level: KeyLevel) -> bool {
        level == KeyLevel::ByClass && !self.is_held() && !is_planted!(MinoritySetIsNew)
    }

    /// Whether so many nodes count for `min-replicas-to-write`.
    pub fn has_followers(&self, count: usize) -> bool {
        self.followers.load(SeqCst) >= count
    }

    /// Whether this node refuses decisions, because it reaches no majority.
    pub fn lacks_quorum(&self) -> bool {
        self.lacks_quorum.load(SeqCst)
    }

    /// Whether this node is connected to fewer than a majority of its voters. That is known before
    /// [`PrimaryRole::lacks_quorum`], which allows silent voters some time to return.
    pub fn is_in_minority(&self) -> bool {
        self.is_in_minority.load(SeqCst)
    }

    /// Whether this node is on a side of a partition that cannot take decisions.
    pub fn is_cut_off(&self) -> bool {
        self.lacks_quorum() || self.is_in_minority() && self.is_unserved()
    }

    /// Records the time, if this node is the primary.
    pub(crate) fn note_time(&self, now_ms: UnixMs) {
        if self.is_held() {
            self.held_ms.store(now_ms.get(), SeqCst);
        }
    }

    pub(crate) fn set_in_minority(&self, is_in_minority: bool) {
        self.is_in_minority.store(is_in_minority, SeqCst);
    }

    pub(crate) fn set_followers(&self, followers: usize) {
        self.followers.store(followers, SeqCst);
    }

    pub(crate) fn set_lacks_quorum(&self, lacks_quorum: bool) {
        self.lacks_quorum.store(lacks_quorum, SeqCst);
    }

    pub(crate) fn set_unserved(&self, is_unserved: bool) {
        self.unserved_changes.fetch_add(u64::from(is_unserved != self.is_unserved()), SeqCst);
    }

    pub(crate) fn set_primary_silent(&self, is_silent: bool) {
        self.is_primary_silent.store(is_silent, SeqCst);
    }

    pub(crate) fn set_holds_replies(&self, holds_replies: bool) {
        self.holds_replies.store(holds_replies, SeqCst);
    }

    pub(crate) fn set_has_old_member(&self, has_old_member: bool) {
        self.has_old_member.store(has_old_member, SeqCst);
    }

    pub(crate) fn set_lease(&self, end_ms: MonoMs) {
        self.lease_end_ms.store(end_ms.get(), SeqCst);
    }

    pub(crate) fn extend_read_lease(&self, end_ms: MonoMs) {
        self.read_lease_end_ms.fetch_max(end_ms.get(), SeqCst);
    }

    pub(crate) fn end_read_lease(&self) {
        self.read_lease_end_ms.store(0, SeqCst);
    }

    pub(crate) fn set_followed(&self, followed: Option<NodeId>) {
        self.followed.store(followed.map_or(0, NodeId::get), SeqCst);
    }
}
