//! Receives the source's stream into a segment, and acknowledges what Headcount has of it.

use super::source::replica_link::ReplicaLink;
use super::spool::segment::SpoolSegment;
use crate::remote::RemoteError;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::thread;
use std::time::Duration;

/// Time between two attempts to write to a full disk.
const FULL_DISK: Duration = Duration::from_secs(1);

/// State that the thread which receives the stream shares with the one which applies it.
#[derive(Default)]
pub(crate) struct ReceiverState {
    /// The position in the source's stream up to which Headcount has all changes.
    pub(crate) applied: AtomicU64,
    /// Whether the source has asked for that position.
    pub(crate) is_asked: AtomicBool,
    /// Whether everything that the source has sent so far is in the segment.
    pub(crate) is_drained: AtomicBool,
    /// Whether the receiving thread has to end.
    pub(crate) must_end: AtomicBool,
}

/// Receives the stream until the connection breaks, and returns the error. Returns `None` if
/// [`ReceiverState::must_end`] ended it.
pub(crate) fn receive(
    mut source: ReplicaLink,
    segment: &SpoolSegment,
    shared: &ReceiverState,
) -> Option<RemoteError> {
    let mut arrived = Vec::new();
    let error = loop {
        if shared.must_end.load(Relaxed) {
            break None;
        }
        let is_asked = shared.is_asked.swap(false, Relaxed);
        if let Err(error) = source.acknowledge(shared.applied.load(Relaxed), is_asked) {
            break Some(error);
        }
        match source.receive_changes(&mut arrived) {
            Ok(is_all) => shared.is_drained.store(is_all, Relaxed),
            Err(error) => break Some(error),
        }
        if !arrived.is_empty() && !store(&mut arrived, segment, shared) {
            break None;
        }
    };
    segment.set_open(false);
    error
}

/// Appends what has arrived to the segment, and waits while the disk is full. The source closes the
/// connection if that takes too long, and sends the rest later. Returns `false` if the thread was
/// told to end meanwhile.
fn store(arrived: &mut Vec<u8>, segment: &SpoolSegment, shared: &ReceiverState) -> bool {
    let mut is_reported = false;
    while let Err(error) = segment.append(arrived) {
        if !is_reported {
            eprintln!("Cannot write to {}: {error}. Changes wait", segment.path().display());
            is_reported = true;
        }
        if shared.must_end.load(Relaxed) {
            return false;
        }
        thread::sleep(FULL_DISK);
    }
    arrived.clear();
    true
}
