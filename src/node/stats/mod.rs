//! Statistics of the server, for INFO.
//!
//! Every serving thread counts in a block of its own. As its only writer, the thread needs no
//! atomic additions, only plain loads and stores. Readers sum the blocks. CONFIG RESETSTAT does not
//! set the blocks to 0, because a thread that is counting could overwrite the 0. Instead, it
//! records the current sums as a baseline, which readers subtract.

pub(crate) mod hot_keys;
pub mod latency;
pub(crate) mod memory;
pub(crate) mod rates;
pub mod slowlog;
pub(crate) mod timers;

use crossbeam::utils::CachePadded;
use headcount_base::{LATENCY_BUCKETS, Latencies};
use parking_lot::Mutex;
use rates::{RateSample, Rates, Sampler};
use std::cell::Cell;
use std::collections::BTreeMap;
use std::marker::PhantomData;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};

/// Maximum number of error codes with a counter of their own. Other errors only count in the total.
const MAX_ERROR_CODES: usize = 128;
/// Maximum length of an error code. A longer first word, which only scripts produce, is no code and
/// only counts in the total.
const MAX_ERROR_CODE_BYTES: usize = 128;

/// A counter with a single writer.
#[derive(Default)]
struct ThreadCounter(AtomicU64);

impl ThreadCounter {
    fn add(&self, by: u64) {
        self.0.store(self.0.load(Relaxed).wrapping_add(by), Relaxed);
    }

    fn get(&self) -> u64 {
        self.0.load(Relaxed)
    }
}

#[derive(Default)]
struct CommandBlock {
    calls: ThreadCounter,
    duration_ns: ThreadCounter,
    rejected: ThreadCounter,
    failed: ThreadCounter,
    latencies: Buckets,
}

/// The counters of a latency histogram.
struct Buckets([ThreadCounter; LATENCY_BUCKETS]);

impl Default for Buckets {
    fn default() -> Buckets {
        Buckets(std::array::from_fn(|_| ThreadCounter::default()))
    }
}

#[derive(Default)]
struct Block {
    connections: ThreadCounter,
    refused_connections: ThreadCounter,
    reads: ThreadCounter,
    read_bytes: ThreadCounter,
    writes: ThreadCounter,
    written_bytes: ThreadCounter,
    hits: ThreadCounter,
    misses: ThreadCounter,
    limits_allowed: ThreadCounter,
    limits_refused: ThreadCounter,
    changes: ThreadCounter,
    /// The calls of all commands. Each sample of the rates would otherwise read every command.
    calls: ThreadCounter,
    commands: Box<[CommandBlock]>,
}

/// The counters of one thread, which is their only writer.
pub struct ThreadStats {
    block: Arc<CachePadded<Block>>,
    /// See [`Stats::track_latencies`].
    tracks_latencies: Arc<AtomicBool>,
    /// Makes the type `!Sync`, because a second writer would lose counts.
    single_writer: PhantomData<Cell<()>>,
}

impl ThreadStats {
    pub fn accepted_connection(&self) {
        self.block.connections.add(1);
    }

    /// Counts a connection that was refused because of `maxclients`.
    pub fn refused_connection(&self) {
        self.block.refused_connections.add(1);
    }

    /// Counts a read from a client's socket.
    pub fn read(&self, bytes: usize) {
        self.block.reads.add(1);
        self.block.read_bytes.add(bytes as u64);
    }

    /// Counts a write to a client's socket.
    pub fn wrote(&self, bytes: usize) {
        self.block.writes.add(1);
        self.block.written_bytes.add(bytes as u64);
    }

    /// Counts `calls` runs of the command with this index in the registry. They took `duration_ns`
    /// together, and `failed` of them replied with an error.
    #[inline]
    pub fn ran(&self, command: usize, calls: u64, failed: u64, duration_ns: u64) {
        let Some(block) = self.block.commands.get(command) else { return };
        self.block.calls.add(calls);
        block.calls.add(calls);
        block.failed.add(failed);
        block.duration_ns.add(duration_ns);
        let bucket = block.latencies.0.get(Latencies::bucket_of(duration_ns / calls.max(1)));
        if let Some(bucket) = bucket.filter(|_| self.tracks_latencies.load(Relaxed)) {
            bucket.add(calls);
        }
    }

    /// Counts an error reply of a command that [`ThreadStats::ran`] has already counted as
    /// successful. A blocked command gets such a reply from CLIENT UNBLOCK … ERROR.
    pub fn failed(&self, command: usize) {
        if let Some(block) = self.block.commands.get(command) {
            block.failed.add(1);
        }
    }

    /// Counts a command that has changed visible data.
    #[inline]
    pub fn changed(&self) {
        self.block.changes.add(1);
    }

    /// Counts keys that a command looked up: found (`hits`) and missing (`misses`).
    #[inline]
    pub fn looked_up(&self, hits: u32, misses: u32) {
        self.block.hits.add(hits.into());
        self.block.misses.add(misses.into());
    }

    /// Counts a request that has asked limits for an amount, and was allowed or refused.
    pub fn asked_limit(&self, is_allowed: bool) {
        let block = &self.block;
        if is_allowed { &block.limits_allowed } else { &block.limits_refused }.add(1);
    }

    /// Counts a command that was refused before it ran (arity, no authentication, out of memory).
    pub fn rejected(&self, command: usize) {
        if let Some(block) = self.block.commands.get(command) {
            block.rejected.add(1);
        }
    }
}

/// The sums over all threads and commands since the start or the last CONFIG RESETSTAT.
#[derive(Clone, Copy, Debug, Default)]
pub struct Totals {
    /// Number of accepted connections.
    pub connections: u64,
    /// Number of connections refused because of `maxclients`.
    pub refused_connections: u64,
    /// Number of reads from clients' sockets.
    pub reads: u64,
    pub read_bytes: u64,
    /// Number of writes to clients' sockets.
    pub writes: u64,
    pub written_bytes: u64,
    /// Number of keys that commands looked up and found.
    pub hits: u64,
    /// Number of keys that commands looked up and did not find.
    pub misses: u64,
    /// Number of requests that limits have let pass.
    pub limits_allowed: u64,
    /// Number of requests that limits have refused.
    pub limits_refused: u64,
    /// Number of commands that ran.
    pub calls: u64,
}

/// The sums of one command.
#[derive(Clone, Debug, Default)]
pub struct CommandTotals {
    pub calls: u64,
    /// Total time that the calls took.
    pub duration_ns: u64,
    /// Calls that were refused before the command ran.
    pub rejected: u64,
    /// Calls that replied with an error.
    pub failed: u64,
    /// Latencies of the calls that were made while `latency-tracking` was on.
    pub latencies: Latencies,
}

impl Totals {
    fn add(&mut self, block: &Block) {
        self.connections += block.connections.get();
        self.refused_connections += block.refused_connections.get();
        self.reads += block.reads.get();
        self.read_bytes += block.read_bytes.get();
        self.writes += block.writes.get();
        self.written_bytes += block.written_bytes.get();
        self.hits += block.hits.get();
        self.misses += block.misses.get();
        self.limits_allowed += block.limits_allowed.get();
        self.limits_refused += block.limits_refused.get();
        self.calls += block.calls.get();
    }

    fn subtract(&mut self, base: &Totals) {
        self.connections -= base.connections;
        self.refused_connections -= base.refused_connections;
        self.reads -= base.reads;
        self.read_bytes -= base.read_bytes;
        self.writes -= base.writes;
        self.written_bytes -= base.written_bytes;
        self.hits -= base.hits;
        self.misses -= base.misses;
        self.limits_allowed -= base.limits_allowed;
        self.limits_refused -= base.limits_refused;
        self.calls -= base.calls;
    }
}

impl CommandTotals {
    fn add(&mut self, block: &CommandBlock) {
        self.calls += block.calls.get();
        self.duration_ns += block.duration_ns.get();
        self.rejected += block.rejected.get();
        self.failed += block.failed.get();
        for (total, bucket) in self.latencies.0.iter_mut().zip(&block.latencies.0) {
            *total += bucket.get();
        }
    }

    fn subtract(&mut self, base: &CommandTotals) {
        self.calls -= base.calls;
        self.duration_ns -= base.duration_ns;
        self.rejected -= base.rejected;
        self.failed -= base.failed;
        for (total, base) in self.latencies.0.iter_mut().zip(&base.latencies.0) {
            *total -= base;
        }
    }
}

pub struct Stats {
    command_count: usize,
    blocks: Mutex<Vec<Arc<CachePadded<Block>>>>,
    baseline: Mutex<Baseline>,
    errors: Mutex<Errors>,
    sampler: Mutex<Sampler>,
    tracks_latencies: Arc<AtomicBool>,
}

/// The sums at the last CONFIG RESETSTAT.
#[derive(Default)]
struct Baseline {
    totals: Totals,
    /// The commands that had been used, by their indexes in ascending order.
    commands: Vec<(usize, CommandTotals)>,
}

#[derive(Default)]
struct Errors {
    total: u64,
    by_code: BTreeMap<String, u64>,
}

impl Stats {
    /// Creates statistics for as many commands as the registry has.
    pub(crate) fn new(commands: usize) -> Stats {
        Stats {
            command_count: commands,
            blocks: Mutex::default(),
            baseline: Mutex::default(),
            errors: Mutex::default(),
            sampler: Mutex::default(),
            tracks_latencies: Arc::new(AtomicBool::new(true)),
        }
    }

    /// Turns latency histograms of commands on or off (`latency-tracking`).
    pub fn track_latencies(&self, on: bool) {
        self.tracks_latencies.store(on, Relaxed);
    }

    /// Returns counters for one more thread. Their sums count as long as the node runs, so the
    /// thread continues those of a writer that has ended, if there is one.
    pub fn for_thread(&self) -> ThreadStats {
        let mut blocks = self.blocks.lock();
        let unused =
            blocks.iter_mut().find_map(|it| Arc::get_mut(it).is_some().then(|| it.clone()));
        let block = unused.unwrap_or_else(|| {
            let block = self.new_block();
            blocks.push(block.clone());
            block
        });
        self.writer_of(block)
    }

    /// Returns counters that no sum includes, for the commands that the server itself issues.
    pub fn uncounted(&self) -> ThreadStats {
        self.writer_of(self.new_block())
    }

    fn new_block(&self) -> Arc<CachePadded<Block>> {
        let commands = (0..self.command_count).map(|_| CommandBlock::default()).collect();
        Arc::new(CachePadded::new(Block { commands, ..Block::default() }))
    }

    fn writer_of(&self, block: Arc<CachePadded<Block>>) -> ThreadStats {
        let tracks_latencies = self.tracks_latencies.clone();
        ThreadStats { block, tracks_latencies, single_writer: PhantomData }
    }

    /// Counts an error reply by its code, which is the first word of `text`.
    pub fn error(&self, text: &str) {
        // Line breaks end the code too, because the reply shows them as spaces.
        let code = text.split([' ', '\r', '\n']).next().unwrap_or(text);
        let mut errors = self.errors.lock();
        errors.total += 1;
        if let Some(count) = errors.by_code.get_mut(code) {
            *count += 1;
        } else if errors.by_code.len() < MAX_ERROR_CODES && code.len() <= MAX_ERROR_CODE_BYTES {
            errors.by_code.insert(code.to_owned(), 1);
        }
    }

    /// The number of error replies, and the number for each code.
    pub fn errors(&self) -> (u64, BTreeMap<String, u64>) {
        let errors = self.errors.lock();
        (errors.total, errors.by_code.clone())
    }

    /// The counts since the start or the last CONFIG RESETSTAT.
    pub fn totals(&self) -> Totals {
        // The baseline is locked before the blocks are summed. Otherwise a reset in between could
        // make it exceed the sums.
        let baseline = self.baseline.lock();
        let mut totals = self.sums();
        totals.subtract(&baseline.totals);
        totals
    }

    /// The counts of each command since the start or the last CONFIG RESETSTAT, by its index in the
    /// registry.
    pub fn commands(&self) -> Vec<CommandTotals> {
        self.some_commands(0..self.command_count)
    }

    /// As [`Stats::commands`], for the commands with these indexes.
    pub fn some_commands(&self, indexes: impl Iterator<Item = usize>) -> Vec<CommandTotals> {
        let (baseline, blocks) = (self.baseline.lock(), self.blocks.lock());
        let since_reset = |index| {
            let mut totals = command_sum(&blocks, index)?;
            if let Ok(at) = baseline.commands.binary_search_by_key(&index, |(index, _)| *index) {
                totals.subtract(&baseline.commands[at].1);
            }
            Some(totals)
        };
        indexes.map(|index| since_reset(index).unwrap_or_default()).collect()
    }

    /// Number of commands that have changed visible data since the start. CONFIG RESETSTAT does not
    /// reset it, because save points depend on it.
    pub fn changes(&self) -> u64 {
        self.blocks.lock().iter().map(|block| block.changes.get()).sum()
    }

    /// Adds a sample for [`Stats::rates`]. A timer calls this a few times a second.
    pub fn sample(&self, unix_ms: u64) {
        let sums = self.sums();
        self.sampler.lock().add(RateSample {
            unix_ms,
            commands: sums.calls,
            read_bytes: sums.read_bytes,
            written_bytes: sums.written_bytes,
        });
    }

    /// Commands and bytes per second, computed from the last samples.
    pub fn rates(&self) -> Rates {
        self.sampler.lock().rates()
    }

    /// Resets the counts to 0 (CONFIG RESETSTAT).
    pub fn reset(&self) {
        *self.baseline.lock() = Baseline { totals: self.sums(), commands: self.command_sums() };
        *self.errors.lock() = Errors::default();
    }

    /// The counts since the start of the server.
    fn sums(&self) -> Totals {
        let mut totals = Totals::default();
        self.blocks.lock().iter().for_each(|block| totals.add(block));
        totals
    }

    /// The counts of each command that has been used since the start of the server.
    fn command_sums(&self) -> Vec<(usize, CommandTotals)> {
        let blocks = self.blocks.lock();
        let sum = |index| Some((index, command_sum(&blocks, index)?));
        (0..self.command_count).filter_map(sum).collect()
    }
}

/// The counts of a command since the start of the server; `None` if it has never been used, as
/// most have not.
#[inline]
fn command_sum(blocks: &[Arc<CachePadded<Block>>], index: usize) -> Option<CommandTotals> {
    let is_used = |it: &&CommandBlock| it.calls.get() | it.rejected.get() | it.failed.get() != 0;
    let mut used = blocks.iter().filter_map(|it| it.commands.get(index)).filter(is_used).peekable();
    used.peek()?;
    let mut totals = CommandTotals::default();
    used.for_each(|block| totals.add(block));
    Some(totals)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn totals_cover_all_threads_since_the_last_reset() {
        let stats = Stats::new(3);
        let threads = [stats.for_thread(), stats.for_thread()];
        for thread_stats in &threads {
            thread_stats.ran(1, 1, 0, 1_500);
            thread_stats.ran(1, 1, 1, 500);
            thread_stats.rejected(2);
            thread_stats.read(10);
        }
        let (totals, commands) = (stats.totals(), stats.commands());
        assert_eq!((totals.calls, totals.reads, totals.read_bytes), (4, 2, 20));
        assert_eq!((commands[1].failed, commands[1].duration_ns), (2, 4_000));
        assert_eq!(commands[2].rejected, 2);
        stats.reset();
        threads[0].ran(1, 1, 0, 7);
        let (totals, commands) = (stats.totals(), stats.commands());
        assert_eq!((totals.calls, commands[1].duration_ns), (1, 7));
        assert_eq!((commands[1].failed, totals.read_bytes), (0, 0));
    }

    /// Each snapshot and each scheduled backup runs commands with counters of its own.
    #[test]
    fn writers_that_have_ended_leave_their_sums_but_take_no_more_memory() {
        let stats = Stats::new(3);
        let _running = stats.for_thread();
        (0..10).for_each(|_| stats.for_thread().ran(1, 1, 0, 7));
        assert_eq!((stats.totals().calls, stats.blocks.lock().len()), (10, 2));
    }

    #[test]
    fn totals_do_not_underflow_during_a_reset() {
        let stats = Stats::new(500);
        let thread_stats = stats.for_thread();
        std::thread::scope(|scope| {
            let reader = scope.spawn(|| {
                for _ in 0..2_000 {
                    assert!(stats.totals().calls < u64::MAX / 2);
                    assert!(stats.commands().iter().all(|it| it.calls < u64::MAX / 2));
                }
            });
            while !reader.is_finished() {
                (0..500).for_each(|command| thread_stats.ran(command, 1, 0, 7));
                stats.reset();
            }
        });
    }

    #[test]
    fn errors_are_counted_by_code_up_to_a_limit() {
        let stats = Stats::new(0);
        stats.error("ERR syntax error");
        stats.error("ERR no such key");
        stats.error("NOAUTH\r\n+OK");
        stats.error(&"x".repeat(1 << 20));
        let (total, by_code) = stats.errors();
        assert_eq!((total, by_code.len(), by_code["ERR"], by_code["NOAUTH"]), (4, 2, 2, 1));
        (0..1000).for_each(|code| stats.error(&format!("CODE{code} text")));
        let (total, by_code) = stats.errors();
        assert_eq!((total, by_code.len()), (1004, MAX_ERROR_CODES));
    }
}
