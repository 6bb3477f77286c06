//! Leadership: which node is the primary of this node's group, and when this node may act as one.
//!
//! Each node *chooses* the best node that is alive. A node that chooses itself announces a
//! *tenure*, a period in which it wants to be the primary. A node that has chosen another node
//! *follows* it: the follower stops acting as the primary, and sends a *vote* for the tenure. The
//! vote names the data that the follower has.
//!
//! The tenure is *established*, and its node may act as the primary, once that node has enough
//! votes and the data that they name:
//!
//! - Without `primary-quorum`, it needs the votes of all connected nodes of the group.
//! - With `primary-quorum`, it needs those of a majority of the *voters*, a stored set of the
//!   group's nodes. A majority also has to confirm each reply.
//!
//! The primary asks for confirmations with a *probe*. Its replies also wait for each follower to
//! which it has granted a *read lease*.
//!
//! | file | decides |
//! |---|---|
//! | `choice` | which node this one follows, and what it tells its peers of itself |
//! | `tenure` | when this node's tenure begins and ends |
//! | `votes` | for which tenure this node votes, and which probes it confirms |
//! | `majority` | whose majority a primary needs under `primary-quorum` |
//! | `probes` | which commands that majority has confirmed |
//! | `reach` | when this node stops waiting for a primary, and runs updates itself |
//! | `releases` | when slots pass to another group under `primary-quorum` |
//! | `leaving` | when this node may leave the cluster |
//! | `pops` | which popped elements go back after a missed reply |

mod choice;
mod leaving;
mod majority;
mod pops;
mod probes;
mod reach;
mod releases;
mod tenure;
#[cfg(test)]
mod tests;
mod votes;

pub use leaving::{LeaveRefusal, LeaveWait};
pub(crate) use probes::stamp_clock_ms;

use crate::caller::Now;
use crate::effects::Effects;
use crate::facts::Facts;
use crate::peers::{PeerEffect, PeerState};
use crate::quorum::Quorum;
use crate::roster::{Election, NoSuccessor, Roster};
use crate::service::{PrimaryRole, ServiceNotices};
use crate::settings::PrimarySettings;
use crate::ticks::LongStall;
use crate::wire::{Service, VoterRecord};
use choice::Review;
use headcount_base::{MonoMs, NodeId};
use headcount_config::{KeyLevel, KeyLevels};
use leaving::Leaving;
use std::sync::Arc;

/// This node's role in its group, and how far a change of the primary has come.
#[derive(Default)]
pub struct Leadership {
    /// What this node announces about its service. The next tick sends a change to the peers.
    pub notices: ServiceNotices,
    settings: PrimarySettings,
    /// The levels of the keys that are in effect. They differ from the configured ones while a
    /// member runs 0.5.0.
    levels: KeyLevels,
    /// When this node last was the primary of a majority, or heard from the primary.
    served_ms: MonoMs,
    role: Arc<PrimaryRole>,
    roster: Roster,
    review: Review,
    election: Election,
    quorum: Quorum,
    leaving: Option<Leaving>,
}

/// What commands and the peer thread ask and decide. The next tick acts on each decision.
impl Leadership {
    /// Returns a handle by which commands learn which node is the primary of this node's group.
    pub fn primary_role(&self) -> &Arc<PrimaryRole> {
        &self.role
    }

    /// Whether any commands have to run on the primary.
    pub fn wants_primary(&self) -> bool {
        self.settings.is_wanted
    }

    /// Whether a primary under `primary-quorum` may be waiting for this node: it has voted for one,
    /// or has yet to leave the voters of a group of two.
    pub fn has_vote(&self) -> bool {
        self.quorum.follower.as_ref().is_some_and(|it| it.is_for_majority)
            || self.is_needed_by_pair()
    }

    /// Which members are alive, and which are the primaries.
    pub fn roster(&self) -> &Roster {
        &self.roster
    }

    /// Whether this node serves clients, as it tells its peers.
    pub fn own_service(&self) -> Service {
        self.notices.latest().service
    }

    /// Applies the directives that concern the primary.
    pub fn configure(&mut self, settings: PrimarySettings) {
        if settings.priority != self.settings.priority {
            self.election.end_appointment();
        }
        (self.settings, self.review.is_due) = (settings, true);
        self.note_old_members(self.role.has_old_member());
    }

    /// Says whether this node refuses writes because of its disk.
    pub fn set_disk_failing(&mut self, is_failing: bool) {
        self.review.is_due |= self.review.is_disk_failing != is_failing;
        self.review.is_disk_failing = is_failing;
    }

    /// Asks the primary of a group to hand over to the node `to`, or to the best other one.
    ///
    /// # Errors
    /// No such node can take the role.
    pub fn fail_over(
        &mut self,
        group: &str,
        to: Option<NodeId>,
        now: Now,
    ) -> Result<(), NoSuccessor> {
        self.review.appointees.insert(self.roster.successor(group, to)?);
        self.review_soon(now);
        Ok(())
    }

    /// Makes the connected nodes of this group its only voters, and this node their primary.
    pub fn take_over(&mut self, now: Now) {
        self.review.takes_over = true;
        self.review_soon(now);
    }

    /// Tells the primary that this node is about to end. The node should stay as long as it
    /// [`has_vote`](Leadership::has_vote), so that no reply is left in doubt (Q8).
    pub fn stop_voting(&mut self, now: Now) {
        if !std::mem::replace(&mut self.quorum.is_stopping, true) {
            self.review_soon(now);
        }
    }
}

/// What the engine asks and reports.
impl Leadership {
    /// Takes over the notices, the settings and the handle to the role from `before`, the state
    /// that this node had until its data was loaded.
    pub(crate) fn succeed(&mut self, before: Leadership) {
        (self.notices, self.role) = (before.notices.unconnected(), before.role);
        self.configure(before.settings);
    }

    /// The voters of `primary-quorum`, which the journal has to store.
    pub(crate) fn voters(&self) -> &VoterRecord {
        &self.quorum.voters
    }

    pub(crate) fn needs_quorum(&self) -> bool {
        self.settings.needs_quorum && self.sends_probes()
    }

    /// Whether any commands on keys run on the primary.
    fn sends_probes(&self) -> bool {
        self.settings.is_wanted && self.levels.need_primary()
    }

    /// Whether the counts and reads of some keys run on each node, and their other commands on the
    /// primary. Followers then need read leases, and send their counts before they confirm a probe.
    pub(crate) fn has_keys_by_class(&self) -> bool {
        self.settings.is_wanted && self.levels.has(KeyLevel::ByClass)
    }

    /// Makes the keys without a prefix local while there is a member of release 0.5.0.
    fn note_old_members(&mut self, has_old_member: bool) {
        self.role.set_has_old_member(has_old_member);
        let levels = &self.settings.levels;
        self.levels = if has_old_member { levels.with_local_default() } else { levels.clone() };
    }

    /// Whether this node has to refuse a peer of release 0.5.0. That release asks for votes only
    /// under `primary-quorum`. Without that setting, the two nodes could not hand the keys of
    /// `primary-prefix` over to each other.
    pub(crate) fn refuses(&self, peer: &PeerState) -> bool {
        peer.has_oldest_version()
            && !self.settings.needs_quorum
            && self.levels.has(KeyLevel::Primary)
    }

    /// The levels of the keys, if the replies of this node as the primary may show merged writes.
    pub(crate) fn levels_as_primary(&self) -> Option<&KeyLevels> {
        (self.quorum.tenure.is_some() && self.sends_probes()).then_some(&self.levels)
    }

    /// Whether the confirmation of a probe waits for this node's disk. `stored` is the last drain
    /// that is on disk.
    pub(crate) fn awaits_disk(&self, stored: u64) -> bool {
        self.quorum.stored_by > stored
    }

    /// Records that a tick begins. `stall` is set if this node was stalled for so long that its
    /// peers may have chosen another primary.
    pub(crate) fn begin_tick(&mut self, stall: Option<LongStall>, now: Now) {
        self.stay_if_overdue(now);
        if stall.is_some() {
            // The nodes that have voted so far may have followed another node since.
            self.quorum.tenure.take_if(|it| it.awaits_connected_nodes());
        }
        self.review.was_frozen |= stall == Some(LongStall::Frozen);
        self.quorum.probe_ms = None;
    }

    /// Records that a script is running in this tick. No probe can be sent meanwhile, so this time
    /// does not count towards the timeout of a tenure.
    pub(crate) fn note_script(&mut self, now: Now) {
        self.review.script_ms = now.mono_ms;
    }

    /// Ends a tick. A primary without `primary-quorum` extends its *lease*, the time until which it
    /// may begin commands. The node also sends its notice if that has changed. Both steps are safe
    /// while a script runs, unlike a change of the role.
    pub(crate) fn end_tick(&mut self, facts: Facts, now: Now) -> Effects {
        let lacks_majority = self.quorum.tenure.as_ref().is_some_and(|it| !it.needs_majority());
        if lacks_majority && self.role.serves(now.mono_ms) {
            self.role.set_lease(now.mono_ms + facts.settings().lease_ms());
        }
        self.review.urgent_ms = None;
        self.review_reach(facts, now);
        self.send_notice(now)
    }

    fn send_notice(&mut self, now: Now) -> Effects {
        let frame = self.notices.take_changed(now);
        Effects(Vec::from_iter(frame.map(|frame| PeerEffect::SendToAll(frame).into())))
    }

    /// When this part has to be advanced next (monotonic ms), as seen at the end of a tick.
    pub(crate) fn deadline_ms(&self) -> MonoMs {
        if self.is_busy() {
            MonoMs::ZERO
        } else {
            self.review.deadline_ms().min(self.unserved_ms())
        }
    }

    /// When a tick is due even if the last one has just run, because clients wait.
    pub(crate) fn urgent_ms(&self) -> MonoMs {
        let times = [self.quorum.probe_ms, self.review.urgent_ms];
        times.into_iter().flatten().fold(MonoMs::NEVER, MonoMs::min)
    }
}
