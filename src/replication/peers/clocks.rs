//! Protects stamps from wall clocks that are wrong.
//!
//! Stamps never go back, so a wall clock that is far ahead for a moment would leave its node with
//! stamps from the future until all clocks have caught up. The section "Clocks" of
//! docs/design/replication.md explains the rules that prevent this.
//!
//! A node knows a peer's clock from the last acknowledgement and its own monotonic clock, which
//! does not jump. Each tick sets the limit for the stamps until the next tick. If that tick is
//! late, as after a pause of the process, commands raise the limit by the monotonic time that has
//! passed. Their writes would otherwise lose to earlier ones of other nodes.
//!
//! A stamp is refused only if it is ahead of both the receiver's wall clock and its latest stamp.
//! So nodes whose clocks were all ahead keep accepting each other's writes.

use super::PeerTable;
use super::clock_offset::ClockOffset;
use super::peer::PeerState;
use crate::caller::{InputFault, Now};
use headcount_base::clock::MedianClock;
use headcount_base::{NodeId, Stamp, UnixMs};
use headcount_store::Keyspace;

/// What this node knows of a peer's clock, and what it has logged about it.
#[derive(Debug, Default)]
pub(crate) struct PeerClock {
    pub(crate) offset: ClockOffset,
    /// Whether the clock was off by more than `cluster-clock-warning` when it was last checked.
    is_off: bool,
    /// Whether the peer's latest writes were refused because they were stamped too far ahead.
    is_refused: bool,
}

impl PeerClock {
    pub(crate) fn is_refused(&self) -> bool {
        self.is_refused
    }

    /// Records whether the peer's writes are refused. Returns true if that has changed.
    fn set_refused(&mut self, is_refused: bool) -> bool {
        std::mem::replace(&mut self.is_refused, is_refused) != is_refused
    }

    /// Checks whether the clock is off by more than `limit_ms`. Returns the offset if the answer
    /// has changed.
    fn check(&mut self, limit_ms: u64) -> Option<i64> {
        let offset_ms = self.offset.offset_ms()?;
        let is_off = self.offset.surely_off_ms().is_some_and(|off_ms| off_ms > limit_ms);
        (std::mem::replace(&mut self.is_off, is_off) != is_off).then_some(offset_ms)
    }
}

impl PeerTable {
    /// Limits this node's stamps to the latest clock of any connected peer, plus `slack_ms`. If
    /// this node's wall clock jumps ahead, its stamps then do not follow.
    pub(crate) fn limit_stamps(&self, keyspace: &Keyspace, slack_ms: u64, now: Now) {
        let connected = self.values().filter(|peer| peer.incoming_id().is_some());
        let latest_ms = connected.filter_map(|peer| peer.clock.offset.peer_ms(now)).max();
        let until_ms = latest_ms.map_or(UnixMs::NEVER, |ms| ms.saturating_add(slack_ms));
        keyspace.limit_stamps(until_ms.get(), now.mono_ms.get());
    }

    /// Returns the median of the wall clocks of this node and of all peers that were heard from
    /// recently.
    pub fn median_clock(&self, now: Now) -> Option<MedianClock> {
        MedianClock::of(self.clocks_ms(now).chain([now.system_ms]).map(UnixMs::get).collect())
    }

    /// Refuses states of a peer whose latest stamp would take this node's clock more than
    /// `max_ahead_ms` ahead. After an error the states must not be merged yet.
    pub(crate) fn check_stamps(
        &mut self,
        keyspace: &Keyspace,
        node: NodeId,
        latest: Stamp,
        max_ahead_ms: u64,
        now: Now,
    ) -> Result<(), InputFault> {
        let here_ms = now.wall_ms.max(keyspace.last_stamp().time());
        let is_ahead = latest.time() > here_ms.saturating_add(max_ahead_ms);
        if !is_ahead || self.trusts_clock_of(node, max_ahead_ms) {
            return Ok(());
        }
        self.counts.refused_stamps += 1;
        self.note_refused(node, latest.time().since(now.wall_ms));
        Err(InputFault::StampAhead)
    }

    /// Iterates over the current wall clocks of the peers that were heard from recently.
    fn clocks_ms(&self, now: Now) -> impl Iterator<Item = UnixMs> {
        self.values().filter_map(move |peer| peer.clock.offset.peer_ms(now))
    }

    /// Records that states of a peer were refused, and logs it unless earlier ones were too.
    fn note_refused(&mut self, node: NodeId, ahead_ms: u64) {
        if let Some(peer) = self.get_mut(&node)
            && peer.clock.set_refused(true)
        {
            warn_of_stamps(node, peer, ahead_ms);
        }
    }

    /// Records that a batch of a peer was accepted, and logs it if earlier ones were refused.
    pub(crate) fn note_accepted(&mut self, node: NodeId) {
        if let Some(peer) = self.get_mut(&node)
            && peer.clock.set_refused(false)
        {
            let address = peer.address().escape_debug();
            tracing::info!("Writes of node {node:08x} ({address}) are accepted again");
        }
    }

    /// Whether a peer's stamps may be merged however far ahead they are. The peer's clock has to be
    /// right by now, so that later stamps will not be further ahead.
    fn trusts_clock_of(&self, node: NodeId, max_ahead_ms: u64) -> bool {
        let offset_ms = self.get(&node).and_then(|peer| peer.clock.offset.offset_ms());
        offset_ms.is_some_and(|ms| ms.unsigned_abs() <= max_ahead_ms)
    }

    /// Logs once that a peer's clock is off by more than `limit_ms`, and once that it agrees again.
    pub(crate) fn warn_of_clocks(&mut self, limit_ms: u64) {
        for (node, peer) in self.iter_mut() {
            let Some(offset_ms) = peer.clock.check(limit_ms) else { continue };
            let address = peer.address().escape_debug();
            if peer.clock.is_off {
                let (ms, way) =
                    (offset_ms.unsigned_abs(), if offset_ms > 0 { "ahead of" } else { "behind" });
                tracing::warn!(
                    "The clock of node {node:08x} ({address}) is {ms} ms {way} this node's"
                );
            } else {
                tracing::info!(
                    "The clock of node {node:08x} ({address}) agrees with this node's again"
                );
            }
        }
    }
}

fn warn_of_stamps(node: NodeId, peer: &PeerState, ahead_ms: u64) {
    let address = peer.address().escape_debug();
    let clock = match peer.clock.offset.offset_ms() {
        Some(offset_ms) => format!("now they differ by {} ms", offset_ms.unsigned_abs()),
        None => "the other one is not known yet".to_owned(),
    };
    tracing::warn!(
        "Refused writes of node {node:08x} ({address}): their timestamps are {ahead_ms} ms ahead of this node's \
         clock, more than cluster-max-stamp-ahead. They are accepted once the clocks agree ({clock})"
    );
}
