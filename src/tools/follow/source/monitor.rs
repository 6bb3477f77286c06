//! Polls INFO of the source on a separate connection.
//!
//! A thread reads the source's replication offset many times a second. So `follow` knows whether
//! Headcount has everything, and the earliest time at which a change can have been made, even if
//! the change arrives much later.
//!
//! The replication stream has no timestamps. A command after an offset was written after the last
//! answer that did not exceed that offset, and GUEST carries the age of that moment. So a write of
//! a Headcount client since that moment counts as later. That is usually a window of 20 ms, but it
//! includes all the time for which `follow` was not connected or the source did not answer INFO.
//! The age leaves out the time until Headcount executes the transaction. If Headcount stalls, the
//! changes of that one transaction count as made that much later.

use crate::cli::Login;
use crate::follow::checkpoint::ReplicationOffset;
use crate::remote;
use headcount_client::Client;
use headcount_node::clock::unix_ms;
use headcount_resp::info_text::field;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

const INTERVAL: Duration = Duration::from_millis(20);
/// Number of polls after which the source's eviction policy is read again.
const ASK_MEMORY: u32 = 50;
const TIMEOUT: Duration = Duration::from_secs(2);
/// Number of unanswered polls after which the source counts as silent.
const SILENT: u32 = 10;
/// Maximum number of answers that are remembered.
const SAMPLES_MAX: usize = 10_000;

/// The latest statistics of the source. The polling thread ends when this is dropped.
pub(crate) struct SourceMonitor(Arc<Mutex<SourceState>>);

struct SourceState {
    /// The replication id of the stream that is followed. Others have other offsets.
    id: String,
    /// The source's replication offset at the latest poll.
    produced: Option<u64>,
    /// Number of polls in a row that the source has not answered.
    unanswered: u32,
    /// Whether the source may evict keys.
    evicts: bool,
    samples: OffsetSamples,
}

/// Times of polls (Unix ms), each with the replication offset. Of samples with the same offset only
/// the latest is kept.
#[derive(Default)]
struct OffsetSamples(VecDeque<(u64, u64)>);

impl SourceMonitor {
    pub(crate) fn start(login: &Login) -> SourceMonitor {
        let state = SourceState {
            id: String::new(),
            produced: None,
            unanswered: 0,
            evicts: true,
            samples: OffsetSamples::default(),
        };
        let state = Arc::new(Mutex::new(state));
        let (shared, login) = (Arc::downgrade(&state), login.clone());
        thread::spawn(move || {
            let (mut client, mut count) = (None, 0u32);
            while let Some(state) = shared.upgrade() {
                poll(&login, &mut client, count.is_multiple_of(ASK_MEMORY), &state);
                count = count.wrapping_add(1);
                drop(state);
                thread::sleep(INTERVAL);
            }
        });
        SourceMonitor(state)
    }

    pub(crate) fn produced(&self) -> Option<u64> {
        self.0.lock().produced
    }

    /// Whether the source does not say how much it has produced, for instance because the user may
    /// not run INFO.
    pub(crate) fn is_silent(&self) -> bool {
        self.0.lock().unanswered >= SILENT
    }

    pub(crate) fn evicts(&self) -> bool {
        self.0.lock().evicts
    }

    /// Returns a lower bound (Unix ms) for when the source produced what follows `offset`, or
    /// `None` if there is no sample for it.
    pub(crate) fn produced_after(&self, offset: u64) -> Option<u64> {
        self.0.lock().samples.before(offset)
    }

    /// Begins with the stream after a position. What follows was produced after `since_ms`.
    pub(crate) fn begin(&self, since_ms: u64, position: &ReplicationOffset) {
        let mut state = self.0.lock();
        state.id.clone_from(&position.id);
        state.samples = OffsetSamples(VecDeque::from([(since_ms, position.offset)]));
        state.produced = None;
    }

    /// Continues with the same stream under another replication id.
    pub(crate) fn rename(&self, id: &str) {
        id.clone_into(&mut self.0.lock().id);
    }
}

impl OffsetSamples {
    fn record(&mut self, asked_ms: u64, produced: u64) {
        match self.0.back_mut() {
            Some((at_ms, known)) if *known == produced => *at_ms = asked_ms,
            _ => self.0.push_back((asked_ms, produced)),
        }
        if self.0.len() > SAMPLES_MAX {
            // Fewer answers only make the result less precise.
            let mut nth = 0;
            self.0.retain(|_| {
                nth += 1;
                nth % 2 == 1
            });
        }
    }

    fn before(&mut self, offset: u64) -> Option<u64> {
        while self.0.get(1).is_some_and(|(_, produced)| *produced <= offset) {
            self.0.pop_front();
        }
        self.0.front().filter(|(_, produced)| *produced <= offset).map(|(at_ms, _)| *at_ms)
    }
}

fn poll(login: &Login, client: &mut Option<Client>, asks_memory: bool, state: &Mutex<SourceState>) {
    if client.is_none() {
        *client = remote::connect(login).ok();
        if let Some(client) = client {
            // Without a limit, a stalled connection would keep this thread for ever.
            let _ = client.set_timeout(Some(TIMEOUT));
        }
    }
    let asked_ms = unix_ms();
    let replication = section(client, "replication").unwrap_or_default();
    let offset = field(&replication, "master_repl_offset").parse().ok();
    let memory = if asks_memory { section(client, "memory") } else { None };
    let mut state = state.lock();
    let is_same = ["", &state.id].contains(&field(&replication, "master_replid"));
    let produced = offset.filter(|_| is_same);
    state.produced = produced;
    state.unanswered = if produced.is_some() { 0 } else { state.unanswered.saturating_add(1) };
    if let Some(produced) = produced {
        state.samples.record(asked_ms, produced);
    }
    if let Some(memory) = memory {
        let has_limit = field(&memory, "maxmemory") != "0";
        state.evicts = has_limit && field(&memory, "maxmemory_policy") != "noeviction";
    }
}

/// Returns a section of INFO, or `None` if the connection is broken or the user may not run INFO.
fn section(client: &mut Option<Client>, name: &str) -> Option<String> {
    remote::info(client.as_mut()?, name).inspect_err(|_| *client = None).ok()?
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_was_made_after_the_last_look_that_did_not_show_it() {
        let mut samples = OffsetSamples::default();
        for (asked_ms, produced) in [(100, 10), (120, 10), (140, 30), (160, 50)] {
            samples.record(asked_ms, produced);
        }
        assert_eq!(samples.before(5), None, "from before the first sample");
        assert_eq!((samples.before(10), samples.before(29)), (Some(120), Some(120)));
        assert_eq!((samples.before(30), samples.before(70)), (Some(140), Some(160)));
    }
}
