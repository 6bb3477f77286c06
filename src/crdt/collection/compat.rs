//! What collections do for nodes of earlier releases, which docs/operate/upgrading.md lists.
//!
//! f80affc and 7d72417 take the dot of a changed deadline (see `dots`) for an addition by another
//! node. On them it keeps a removed member alive, until a later release also sends the removal of
//! that dot ([`Collection::reset_expired`](super::Collection::reset_expired)).

use super::dots::Dot;

/// Whether a dot repeats another one of a member's `dots`. Up to 4b6f60f8, a node that rejoins
/// repeats its writes under a new replica, and includes the dead originals.
pub(super) fn is_repeated(dot: &Dot, dots: &[Dot]) -> bool {
    dots.iter()
        .any(|it| it.stamp == dot.stamp && !it.is_live() && it.replica.node == dot.replica.node)
}
