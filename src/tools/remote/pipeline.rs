//! Pipelining: commands are sent in batches, and their replies are read afterwards.

use super::{CommandRunner, RemoteError};
use headcount_client::Reply;
use headcount_resp::{Protocol, ReplyWriter};
use smallvec::SmallVec;
use std::mem;
use std::ops::Range;

/// Number of commands at which a batch is full. `FULL_BYTES` is the same limit in bytes.
const FULL_COMMANDS: usize = 1_536;
const FULL_BYTES: usize = 256 * 1024;

/// Maximum number of keys in one command, all of which the server locks at once. `JOINED_BYTES` is
/// the maximum length of their arguments.
const JOINED_KEYS: usize = 64;
const JOINED_BYTES: usize = 64 * 1024;

/// Encoded commands. Each has a tag, which tells the caller what the command's reply means.
pub(crate) struct CommandBatch<T> {
    bytes: Vec<u8>,
    /// The position of each word in `bytes`.
    words: Vec<Range<usize>>,
    /// The tag of each command, and its range in `words`.
    commands: Vec<(T, Range<usize>)>,
}

impl<T> Default for CommandBatch<T> {
    fn default() -> CommandBatch<T> {
        CommandBatch { bytes: Vec::new(), words: Vec::new(), commands: Vec::new() }
    }
}

impl<T> CommandBatch<T> {
    pub(crate) fn push(&mut self, tag: T, words: &[&[u8]]) {
        ReplyWriter::new(&mut self.bytes, Protocol::Resp2).array(words.len());
        for word in words {
            ReplyWriter::new(&mut self.bytes, Protocol::Resp2).bulk(word);
            let end = self.bytes.len() - "\r\n".len();
            self.words.push(end - word.len()..end);
        }
        self.commands.push((tag, self.words.len() - words.len()..self.words.len()));
    }

    /// Returns the tag and the words of each command.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&T, CommandWords<'_>)> {
        self.commands.iter().map(|(tag, words)| {
            (tag, CommandWords { bytes: &self.bytes, positions: &self.words[words.clone()] })
        })
    }

    /// Takes all commands, and leaves room for a batch like this one.
    pub(crate) fn take(&mut self) -> CommandBatch<T> {
        let next = CommandBatch {
            bytes: Vec::with_capacity(self.bytes.capacity().min(2 * FULL_BYTES)),
            words: Vec::with_capacity(self.words.capacity()),
            commands: Vec::with_capacity(self.commands.capacity()),
        };
        mem::replace(self, next)
    }

    pub(crate) fn tags(&self) -> impl Iterator<Item = &T> {
        self.commands.iter().map(|(tag, _)| tag)
    }

    pub(crate) fn last_tag(&mut self) -> Option<&mut T> {
        self.commands.last_mut().map(|(tag, _)| tag)
    }

    pub(crate) fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.commands.is_empty()
    }

    pub(crate) fn is_full(&self) -> bool {
        self.commands.len() >= FULL_COMMANDS || self.bytes.len() >= FULL_BYTES
    }

    /// Sends all commands in one write. The caller then has to [`receive`] a reply for each.
    pub(crate) fn send(&self, runner: &mut dyn CommandRunner) -> Result<(), RemoteError> {
        runner.send(&self.bytes).map_err(RemoteError::Broken)
    }

    /// Sends all commands and returns their replies.
    pub(crate) fn run(&self, runner: &mut dyn CommandRunner) -> Result<Vec<Reply>, RemoteError> {
        self.send(runner)?;
        self.commands.iter().map(|_| receive(runner)).collect()
    }
}

/// The arguments of a command for many keys, which are collected key by key.
#[derive(Default)]
pub(crate) struct JoinedArguments {
    bytes: Vec<u8>,
    positions: Vec<Range<usize>>,
    keys: usize,
}

impl JoinedArguments {
    /// Adds the arguments for a key.
    pub(crate) fn push(&mut self, arguments: &[&[u8]]) {
        for argument in arguments {
            self.positions.push(self.bytes.len()..self.bytes.len() + argument.len());
            self.bytes.extend_from_slice(argument);
        }
        self.keys += 1;
    }

    /// Whether the command may get a further key, whose arguments have this length.
    pub(crate) fn has_room(&self, bytes: usize) -> bool {
        self.keys < JOINED_KEYS && self.bytes.len() + bytes <= JOINED_BYTES
    }

    /// Moves the arguments to a batch, as a command with this name, unless there are none.
    pub(crate) fn move_to<T>(&mut self, batch: &mut CommandBatch<T>, tag: T, name: &[u8]) {
        if mem::take(&mut self.keys) > 0 {
            let arguments = self.positions.drain(..).map(|at| &self.bytes[at]);
            batch.push(tag, &Vec::from_iter([name].into_iter().chain(arguments)));
            self.bytes.clear();
        }
    }
}

/// The words of a command in a [`CommandBatch`].
#[derive(Clone, Copy)]
pub(crate) struct CommandWords<'b> {
    bytes: &'b [u8],
    positions: &'b [Range<usize>],
}

impl<'b> CommandWords<'b> {
    /// Returns a word, which the command must have. Its name is the word 0.
    pub(crate) fn at(self, index: usize) -> &'b [u8] {
        &self.bytes[self.positions[index].clone()]
    }

    pub(crate) fn all(self) -> SmallVec<&'b [u8], 8> {
        (0..self.positions.len()).map(|index| self.at(index)).collect()
    }
}

impl<'w, C: AsRef<[&'w [u8]]>> FromIterator<C> for CommandBatch<()> {
    fn from_iter<I: IntoIterator<Item = C>>(commands: I) -> CommandBatch<()> {
        let mut batch = CommandBatch::default();
        commands.into_iter().for_each(|words| batch.push((), words.as_ref()));
        batch
    }
}

/// Two batches: the server executes one while the caller fills the other, so that neither waits.
pub(crate) struct Pipeline<T> {
    pub(crate) filling: CommandBatch<T>,
    in_flight: CommandBatch<T>,
}

impl<T> Default for Pipeline<T> {
    fn default() -> Pipeline<T> {
        Pipeline { filling: CommandBatch::default(), in_flight: CommandBatch::default() }
    }
}

impl<T> Pipeline<T> {
    /// Sends the batch that was being filled. Returns the batch before it, whose replies the caller
    /// has to [`receive`] next.
    pub(crate) fn advance(
        &mut self,
        runner: &mut dyn CommandRunner,
    ) -> Result<CommandBatch<T>, RemoteError> {
        self.filling.send(runner)?;
        Ok(mem::replace(&mut self.in_flight, self.filling.take()))
    }

    /// Returns the batch that was sent last. No reply is outstanding once the caller has received
    /// those of this batch.
    pub(crate) fn take_in_flight(&mut self) -> CommandBatch<T> {
        mem::take(&mut self.in_flight)
    }
}

/// Returns the next reply, which may be an error reply.
pub(crate) fn receive(runner: &mut dyn CommandRunner) -> Result<Reply, RemoteError> {
    runner.receive().map_err(RemoteError::Broken)
}

/// Runs a command that has a key as its only argument for each of the keys.
pub(crate) fn ask_each(
    runner: &mut dyn CommandRunner,
    command: &[u8],
    keys: &[impl AsRef<[u8]>],
) -> Result<Vec<Reply>, RemoteError> {
    CommandBatch::from_iter(keys.iter().map(|key| [command, key.as_ref()])).run(runner)
}
