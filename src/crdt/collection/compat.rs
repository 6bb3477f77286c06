//! Reads the members that earlier releases have stored.

use super::dots::Dot;

/// Whether a dot repeats another one of a member's `dots`. Up to 4b6f60f8, a node that rejoins
/// repeats its writes under a new replica, and includes the dead originals.
pub(super) fn is_repeated(dot: &Dot, dots: &[Dot]) -> bool {
    dots.iter()
        .any(|it| it.stamp == dot.stamp && !it.is_live() && it.replica.node == dot.replica.node)
}
