//! Statistics that a connection publishes about itself, for CLIENT LIST and memory limits.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU8, AtomicU16, AtomicU32, AtomicU64, AtomicUsize};

/// Statistics that a connection publishes about itself. Only its serving thread writes them, by
/// relaxed stores.
#[derive(Default)]
pub struct Activity {
    /// When the last request arrived, in Unix milliseconds.
    pub last_interaction_ms: AtomicU64,
    pub db: AtomicU16,
    /// The version of RESP: 2 or 3.
    pub protocol: AtomicU8,
    /// Bytes of the arguments of the current request; of an incomplete one, those that were parsed.
    pub argument_bytes: AtomicUsize,
    /// Bytes in the read buffer, without the parsed part of an incomplete request.
    pub query_bytes: AtomicUsize,
    /// Unused capacity of the read buffer.
    pub query_free_bytes: AtomicUsize,
    /// Bytes of output that the client has not received yet.
    pub output_bytes: AtomicUsize,
    /// Memory of the buffer that holds the unsent output.
    pub output_capacity_bytes: AtomicUsize,
    /// Memory of the requests that other nodes execute, and of replies that wait for those or for
    /// a majority.
    pub held_bytes: AtomicUsize,
    /// Commands that the client has sent since it connected.
    pub commands: AtomicU64,
    pub read_bytes: AtomicU64,
    pub written_bytes: AtomicU64,
    /// Number of commands queued for EXEC, plus 1; 0 outside of MULTI.
    queued: AtomicU32,
    /// Memory of the commands queued for EXEC.
    pub queued_bytes: AtomicUsize,
    /// The last command's index in the registry, plus 1; 0 before the first command.
    last_command: AtomicU32,
}

impl Activity {
    /// Records the last command by its index in the registry.
    pub fn set_last_command(&self, index: usize) {
        self.last_command.store(u32::try_from(index + 1).unwrap_or(0), Relaxed);
    }

    /// Records the sizes of the request that is being executed. CLIENT LIST shows a request in
    /// the read buffer while it runs, so its encoded length is computed from the lengths of
    /// its arguments.
    pub fn set_request(&self, lengths: impl ExactSizeIterator<Item = usize>) {
        let line = |number: usize| number.checked_ilog10().unwrap_or(0) as usize + 4;
        let header = line(lengths.len());
        let add = |(all, sent): (usize, usize), len| (all + len, sent + line(len) + len + 2);
        let (bytes, sent_bytes) = lengths.fold((0, header), add);
        self.argument_bytes.store(bytes, Relaxed);
        self.query_bytes.store(sent_bytes, Relaxed);
    }

    /// Records that the request has been executed, so it takes no memory any more.
    pub fn end_request(&self) {
        self.argument_bytes.store(0, Relaxed);
        self.query_bytes.store(0, Relaxed);
    }

    /// Records the queue of a transaction: its number of commands, and their memory.
    pub fn set_queued(&self, commands: usize, bytes: usize) {
        self.queued.store(u32::try_from(commands + 1).unwrap_or(u32::MAX), Relaxed);
        self.queued_bytes.store(bytes, Relaxed);
    }

    /// Records that the client is not in a transaction any more.
    pub fn set_queueless(&self) {
        self.queued.store(0, Relaxed);
        self.queued_bytes.store(0, Relaxed);
    }

    /// Number of commands queued for EXEC; `None` outside of MULTI.
    pub fn queued(&self) -> Option<u32> {
        self.queued.load(Relaxed).checked_sub(1)
    }

    /// The last command's index in the registry; `None` before the first command.
    pub fn last_command(&self) -> Option<usize> {
        (self.last_command.load(Relaxed) as usize).checked_sub(1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_counts_as_it_is_sent() {
        let activity = Activity::default();
        activity.set_request([6, 4].into_iter());
        let sent = "*2\r\n$6\r\nclient\r\n$4\r\nlist\r\n".len();
        assert_eq!(activity.query_bytes.load(Relaxed), sent);
        assert_eq!(activity.argument_bytes.load(Relaxed), 10);
    }

    #[test]
    fn the_last_command_is_known() {
        let activity = Activity::default();
        assert_eq!(activity.last_command(), None);
        activity.set_last_command(0);
        assert_eq!(activity.last_command(), Some(0));
    }
}
