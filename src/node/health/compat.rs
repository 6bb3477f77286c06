//! How the checks treat nodes of earlier releases, which docs/operate/upgrading.md lists.
//!
//! f80affc and 7d72417 send no health reports. 4b6f60f8 sends them only if it has an `http-port`,
//! and without statistics, remedy or settings.

use headcount_replication::PeerStatus;

/// Time after which moves count as stalled if a receiving node runs 4b6f60f8, which does not report
/// its progress.
pub(super) const STALLED_UNSEEN_MS: u64 = 600_000;

/// Age of a connection by which a health report has arrived, if the peer sends any.
const UNREPORTED_MS: u64 = 20_000;
/// Silence after which a missing health report says nothing about a peer's release.
const SILENT_MS: u64 = 3_000;

/// Whether a peer without a health report is taken for a release up to 4b6f60f8.
pub(super) fn never_reports(peer: &PeerStatus) -> bool {
    peer.out_age_ms.is_some_and(|age_ms| age_ms >= UNREPORTED_MS)
        && peer.last_contact_ms.is_some_and(|silent_ms| silent_ms < SILENT_MS)
}

/// The advice for the named `nodes`, if there are any. They report no settings, because releases up
/// to 4b6f60f8 have none of the directives that nodes compare.
pub(super) fn upgrade_advice(nodes: &str) -> String {
    match nodes.is_empty() {
        true => String::new(),
        false => format!("Upgrade {nodes}: earlier releases do not have these directives. "),
    }
}
