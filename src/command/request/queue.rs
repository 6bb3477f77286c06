//! The queue of a transaction: requests between MULTI and EXEC, copied into one buffer.

use crate::registry::CommandEntry;
use crate::table::{Flags, Needs, Reach, Route};
use crate::{Args, ResolvedRequest};
use headcount_base::number::parse_i64;
use headcount_resp::Span;
use std::cell::Cell;

/// Maximum size of a queue whose buffers are kept for the thread's next transaction.
const KEPT_BYTES: usize = 64 * 1024;

pub struct Queue {
    bytes: Vec<u8>,
    /// The arguments of all requests.
    spans: Vec<Span>,
    requests: Vec<Queued>,
    /// The initial database, then each one that a queued SELECT names. A SELECT may still fail at
    /// EXEC, so a later request may run in any of them.
    databases: Vec<u16>,
    /// The flags that at least one of the commands has.
    some: Flags,
    /// The flags that all of the commands have.
    all: Flags,
    is_doomed: bool,
}

#[derive(Clone, Copy)]
pub(crate) struct Queued {
    pub(crate) entry: &'static CommandEntry,
    /// The hash of the request's only key.
    pub(crate) hash: Option<u64>,
    /// The number of entries of `databases` in which the request may run.
    databases: u16,
    /// Whether the transaction is forwarded to the primary of this node's group.
    is_for_primary: bool,
    first_span: u32,
    spans: u32,
}

impl Queued {
    /// Whether the client's node has to run the command even if another group has the
    /// transaction's keys.
    pub(crate) fn stays_local(&self) -> bool {
        match self.entry.command.route {
            route if route.covers_database() => !self.is_for_primary,
            // FCALL depends on FUNCTION, whose libraries reach all nodes from wherever it runs.
            route => !route.follows_keys() && self.entry.command.reach != Reach::Script,
        }
    }

    /// Whether the node that has the transaction's keys has to run the command. Both nodes run
    /// those on which later commands depend: SELECT, and changes of the script cache.
    pub(crate) fn goes_with_keys(&self) -> bool {
        let command = self.entry.command;
        !self.stays_local()
            || command.route == Route::AllGroups(Needs::Own)
            || command.flags.has(Flags::SELECTS)
    }
}

thread_local! {
    /// The buffers of the last transaction on this thread, kept for reuse.
    static SPARE: Cell<Option<Box<Queue>>> = const { Cell::new(None) };
}

impl Queue {
    /// Lets the commands on whole databases run where the keys are, because that is in this group.
    pub(crate) fn address_to_primary(&mut self) {
        self.requests.iter_mut().for_each(|request| request.is_for_primary = true);
    }

    /// Creates an empty queue for a client whose database is `db`.
    pub(crate) fn begin(db: u16) -> Box<Queue> {
        let mut queue = SPARE.take().unwrap_or_else(|| {
            Box::new(Queue {
                bytes: Vec::new(),
                spans: Vec::new(),
                requests: Vec::new(),
                databases: Vec::new(),
                some: Flags::NONE,
                all: Flags::NONE,
                is_doomed: false,
            })
        });
        queue.databases.clear();
        queue.databases.push(db);
        (queue.some, queue.all) = (Flags::NONE, Flags::EVERY);
        queue.is_doomed = false;
        queue
    }

    /// Returns the buffers to this thread for reuse.
    pub(crate) fn end(mut self: Box<Queue>) {
        if self.memory_bytes() <= KEPT_BYTES {
            self.bytes.clear();
            self.spans.clear();
            self.requests.clear();
            SPARE.set(Some(self));
        }
    }

    /// Appends a request. Returns false if the queue would exceed what 32-bit offsets can address.
    pub(crate) fn push(&mut self, request: &ResolvedRequest<'_>, databases: u16) -> bool {
        let ResolvedRequest { entry, args, hash, .. } = *request;
        let flags = entry.command.flags;
        (self.some, self.all) = (self.some.or(flags), self.all.and(flags));
        let first_span = self.spans.len();
        for word in args.iter() {
            let (Ok(start), Ok(len)) = (u32::try_from(self.bytes.len()), u32::try_from(word.len()))
            else {
                return false;
            };
            self.spans.push(Span { start, len });
            self.bytes.extend_from_slice(word);
        }
        let Ok(first_span) = u32::try_from(first_span) else { return false };
        let spans = args.len() as u32;
        let known = self.databases.len() as u16;
        self.requests.push(Queued {
            entry,
            hash,
            databases: known,
            is_for_primary: false,
            first_span,
            spans,
        });
        if flags.has(Flags::SELECTS) {
            let index = args.get(1).and_then(parse_i64).and_then(|index| u16::try_from(index).ok());
            let is_new = |index: &u16| *index < databases && !self.databases.contains(index);
            self.databases.extend(index.filter(is_new));
        }
        true
    }

    /// Marks the transaction as failed, so that EXEC refuses it. This happens when a request was
    /// answered with an error instead of QUEUED.
    pub(crate) fn doom(&mut self) {
        self.is_doomed = true;
    }

    pub(crate) fn is_doomed(&self) -> bool {
        self.is_doomed
    }

    pub(crate) fn requests(&self) -> &[Queued] {
        &self.requests
    }

    /// Whether `is_such` holds for any request.
    pub(crate) fn any(&self, is_such: impl Fn(&Queued, Args<'_>) -> bool) -> bool {
        self.requests.iter().any(|request| is_such(request, self.args(request)))
    }

    /// Returns the databases in which a request may run.
    pub(crate) fn databases_of(&self, request: &Queued) -> &[u16] {
        self.databases.get(..usize::from(request.databases)).unwrap_or_default()
    }

    pub(crate) fn args(&self, request: &Queued) -> Args<'_> {
        let first = request.first_span as usize;
        let spans = self.spans.get(first..first + request.spans as usize);
        Args::new(&self.bytes, spans.unwrap_or_default())
    }

    /// Returns the flags that apply to a request after MULTI. EXEC combines the flags of its
    /// commands. Every queued command counts as using memory, because it is stored.
    pub(crate) fn flags_of(&self, entry: &CommandEntry) -> Flags {
        let flags = entry.command.flags;
        if !entry.is_exec() {
            let ends = flags.has(Flags::ENDS_TRANSACTION);
            return if ends { flags } else { flags.or(Flags::DENYOOM) };
        }
        let effects = self.some.and(Flags::WRITE.or(Flags::DENYOOM));
        flags.or(effects).and(self.all.or(Flags::LOADING.not()))
    }

    /// Returns the size of the stored requests in bytes.
    pub(crate) fn memory_bytes(&self) -> usize {
        self.bytes.len() + size_of_val(&self.spans[..]) + size_of_val(&self.requests[..])
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::args::tests::Request;
    use crate::registry;

    fn push(queue: &mut Queue, line: &str) {
        let words: Vec<&str> = line.split(' ').collect();
        let request = Request::new(words.iter());
        let entry = registry::find(words[0].as_bytes()).expect("a known command");
        assert!(queue.push(&ResolvedRequest::new(entry, request.args()), 16));
    }

    #[test]
    fn requests_come_back_as_they_were_said_each_with_its_databases() {
        let mut queue = Queue::begin(2);
        let lines = ["set a 1", "select 3", "get b", "select 16", "select 2", "dbsize"];
        lines.iter().for_each(|line| push(&mut queue, line));
        let said = |request: &Queued| {
            let words: Vec<&[u8]> = queue.args(request).iter().collect();
            let words = String::from_utf8(words.join(&b' ')).expect("the words of the test");
            (queue.databases_of(request), words)
        };
        let all: Vec<(&[u16], String)> = queue.requests().iter().map(said).collect();
        let databases: [&[u16]; 6] = [&[2], &[2], &[2, 3], &[2, 3], &[2, 3], &[2, 3]];
        let expected: Vec<(&[u16], String)> =
            databases.into_iter().zip(lines.map(str::to_owned)).collect();
        assert_eq!(all, expected);
    }

    #[test]
    fn nothing_is_left_for_the_next_transaction() {
        let mut queue = Queue::begin(0);
        push(&mut queue, "set a 1");
        queue.doom();
        queue.end();
        let queue = Queue::begin(1);
        assert!(queue.requests().is_empty() && !queue.is_doomed());
        assert_eq!(queue.memory_bytes(), 0);
    }

    #[test]
    fn exec_does_what_its_commands_do() {
        let exec = registry::find(b"exec").expect("known");
        let mut queue = Queue::begin(0);
        assert!(queue.flags_of(exec).has(Flags::LOADING));
        push(&mut queue, "echo a");
        assert!(queue.flags_of(exec).has(Flags::LOADING));
        push(&mut queue, "get a");
        let flags = queue.flags_of(exec);
        assert!(!flags.has(Flags::LOADING) && !flags.has(Flags::WRITE));
        push(&mut queue, "set a 1");
        assert!(queue.flags_of(exec).has(Flags::WRITE.or(Flags::DENYOOM)));
        let get = registry::find(b"get").expect("known");
        assert!(queue.flags_of(get).has(Flags::DENYOOM), "it takes memory until EXEC");
    }
}
