//! Tells commands, without the engine's lock, which node is the primary of this node's group.

use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicU32, AtomicU64};

/// This node's role. A node that neither serves nor follows is about to become the primary.
#[derive(Debug, Default)]
pub struct PrimaryRole {
    /// When this node's lease ends (monotonic ms); 0 if it is not the primary.
    lease_end_ms: AtomicU64,
    /// The id of the primary if that is another node, and otherwise 0.
    followed: AtomicU32,
}

impl PrimaryRole {
    /// Whether this node may begin a command as the primary. The caller has to ask again once it
    /// has locked the command's keys.
    pub fn serves(&self, mono_ms: u64) -> bool {
        mono_ms < self.lease_end_ms.load(SeqCst)
    }

    /// Whether this node is the primary, even if its lease has ended. That does not change while a
    /// script runs.
    pub fn is_held(&self) -> bool {
        self.serves(0)
    }

    /// The primary, if it is another node.
    pub fn followed(&self) -> Option<u32> {
        Some(self.followed.load(SeqCst)).filter(|node| *node != 0)
    }

    pub(super) fn publish(&self, lease_end_ms: u64, followed: Option<u32>) {
        self.lease_end_ms.store(lease_end_ms, SeqCst);
        self.followed.store(followed.unwrap_or(0), SeqCst);
    }
}
