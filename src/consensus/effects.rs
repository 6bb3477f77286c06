//! Executes the router's effects in an order that is safe: nothing is sent before the records that
//! it reflects are durable. The consensus thread uses this code, and so do simulations with virtual
//! disks, networks and clocks.

use super::store::VoterLog;
use headcount_base::is_planted;
use headcount_log::Storage;
use headcount_paxos::Outcome;
use headcount_paxos::envelope::Envelope;
use headcount_paxos::message::VoterRecord;
use headcount_paxos::router::{BatchId, Effect, PeerId, Router};
use headcount_paxos::settings::Now;

/// The network, the clients and the clock. The server and the simulations each provide their own.
pub trait Runtime {
    /// The current time, read again after each write.
    fn now(&mut self) -> Now;

    /// Sends an envelope to one peer, or to all if `to` is `None`.
    fn send(&mut self, to: Option<PeerId>, envelope: &Envelope);

    /// Flushes the envelopes passed to [`send`](Runtime::send), because a disk write may follow.
    fn flush(&mut self) {}

    fn reply(&mut self, batch: BatchId, outcomes: Vec<Outcome>);
}

/// Executes all effects, and those that follow from them. Envelopes are sent before records are
/// written, so that the other voters write at the same time.
///
/// `store` is `None` after a failed write: the node then does not vote until it is restarted.
///
/// # Errors
/// The records could not be written. The router has stopped voting.
pub fn run_effects<S: Storage + Clone>(
    router: &mut Router,
    mut store: Option<&mut VoterLog<S>>,
    runtime: &mut impl Runtime,
) -> Result<(), String> {
    let mut failed = Ok(());
    loop {
        let effects = router.take_effects();
        if effects.is_empty() {
            return failed;
        }
        let mut written = Vec::new();
        for effect in effects {
            match effect {
                Effect::Send { to, envelope } => runtime.send(to, &envelope),
                Effect::Reply { batch, outcomes } => runtime.reply(batch, outcomes),
                Effect::Persist { position, records } => written.push((position, records)),
            }
        }
        runtime.flush();
        let (Some((position, _)), Some(log)) = (written.last(), &mut store) else { continue };
        let records = written.iter().flat_map(|(_, records): &(_, Vec<VoterRecord>)| records);
        match log.write(records) {
            Ok(()) => router.persisted(*position, runtime.now()),
            Err(_) if is_planted!(VotesAfterFailure) => router.persisted(*position, runtime.now()),
            Err(error) => {
                (store, failed) = (None, Err(error));
                router.stop_voting();
            }
        }
    }
}
