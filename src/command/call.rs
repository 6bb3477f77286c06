//! The context in which a command function runs.

use super::{Args, CommandError, Session};
use headcount_node::{Node, ThreadStats};
use headcount_resp::ReplyWriter;
use headcount_store::{KeyRef, Keys, Keyspace, Mode};

/// One command being executed: its arguments, its locked keys, and where its reply goes.
///
/// A command function is synchronous and never touches a socket. It either writes a whole reply or
/// returns an error; the dispatcher then discards what the function had written.
pub(crate) struct Call<'c, 'k> {
    /// The state that all connections share: configuration, registry of clients, statistics.
    pub(crate) node: &'k Node,
    pub(crate) thread_stats: &'k ThreadStats,
    pub(crate) session: &'c mut Session,
    pub(crate) args: Args<'c>,
    /// The command's only key, already hashed, and its argument index. `None` if the command may
    /// have several keys.
    pub(crate) only_key: Option<(usize, KeyRef<'c>)>,
    /// The keys that the command's table row names, locked as the row demands.
    pub(crate) keys: &'c mut Keys<'k>,
    pub(crate) reply: ReplyWriter<'c>,
}

/// Maximum number of members that a command changes on a serving thread, whose other clients wait
/// meanwhile.
pub(crate) const MANY: usize = 5_000;

/// The function that implements a command.
pub(crate) type CommandFn = fn(&mut Call<'_, '_>) -> Result<(), CommandError>;

impl<'c> Call<'c, '_> {
    /// Returns the key at argument `index` (which the arity guarantees) in the connection's
    /// database.
    pub(crate) fn key(&self, index: usize) -> KeyRef<'c> {
        if let Some((at, key)) = self.only_key
            && at == index
            && key.db == self.session.db
        {
            return key;
        }
        let name = self.args.get(index).unwrap_or_default();
        KeyRef::new(self.session.db, name)
    }

    /// Returns the time at which the command runs, in Unix milliseconds.
    pub(crate) fn now_ms(&self) -> u64 {
        self.keys.now_ms()
    }

    /// Hands the command over to the script thread if it is about to remove so many members that
    /// the other clients of this thread would wait. The command must call this before any change or
    /// reply.
    pub(crate) fn check_load(&self, members: usize) -> Result<(), CommandError> {
        match members > MANY && self.session.can_repeat() {
            true => Err(CommandError::Heavy),
            false => Ok(()),
        }
    }

    /// Writes the pub/sub messages and other pushes that are queued for this client. A command
    /// calls this if its reply must follow them. In a transaction they are sent after EXEC's reply
    /// instead, because nothing may interrupt that reply.
    pub(crate) fn write_queued_messages(&mut self) {
        if self.session.execution.in_exec {
            return;
        }
        while let Some(message) = self.session.client.pop() {
            self.reply.written(&message);
        }
    }

    /// Parses argument `index` as a 64-bit integer.
    pub(crate) fn integer(&self, index: usize) -> Result<i64, CommandError> {
        let text = self.args.get(index).ok_or(CommandError::SYNTAX)?;
        headcount_base::number::parse_i64(text).ok_or(CommandError::NOT_INTEGER)
    }
}

/// Access to keys for the commands of [`Reach::Engine`](crate::table::Reach::Engine).
impl<'k> Call<'_, 'k> {
    /// Lets `read` look at a key, which is locked meanwhile unless the command's transaction or
    /// script holds it.
    pub(crate) fn with_key<R>(&mut self, key: KeyRef<'_>, read: impl FnOnce(&Keys<'_>) -> R) -> R {
        match self.keys.is_of_script() {
            true => self.keys.without_touching(read),
            false => read(&self.node.keyspace.open(key, Mode::Exclusive, self.now_ms())),
        }
    }

    /// Returns the keyspace for a change in which the engine locks any key and drains all writes.
    /// Such a change would split a transaction or script, so it is refused there.
    pub(crate) fn unlocked_keyspace(&self) -> Result<&'k Keyspace, CommandError> {
        let nested = CommandError::fixed("ERR Command not allowed inside a transaction or script");
        if self.keys.is_of_script() { Err(nested) } else { Ok(&self.node.keyspace) }
    }
}
