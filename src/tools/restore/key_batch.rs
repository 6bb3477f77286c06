//! The commands that restore ordinary keys, and what their replies say of each key.
//!
//! BACKUP.LOAD restores many keys. If the server refuses it, as release 0.5.0 does, each key gets a
//! RESTORE between two EXISTS. A key that a client consumes at once then counts as deleted.

use crate::remote::{CommandBatch, CommandRunner, JoinedArguments, RemoteError};
use crate::remote::{is_lasting, receive, unexpected};
use headcount_client::Reply;
use headcount_resp::{ErrorCode, KnownError};

const LOAD: &[u8] = b"BACKUP.LOAD";

/// The modes of a key that is merged. Any other mode is the deadline of a key that is replaced.
pub(super) const MERGE: &[u8] = b"MERGE";
pub(super) const LOST: &[u8] = b"LOST";

#[derive(Clone, Copy)]
pub(super) struct RestoredKey<'a> {
    pub(super) name: &'a [u8],
    pub(super) mode: &'a [u8],
    pub(super) payload: &'a [u8],
}

/// What has happened to a key.
pub(super) enum KeyResult {
    Added,
    /// The key has existed before.
    Changed,
    /// The key does not exist afterwards. Merging a deleted key succeeds, and leaves it deleted.
    Missing,
    Refused(Vec<u8>),
}

#[derive(Default)]
pub(super) struct KeyBatch {
    /// The tag of a RESTORE is the mode of its key.
    commands: CommandBatch<Vec<u8>>,
    joined: JoinedArguments,
    /// Whether keys get RESTORE, because the server or the user cannot run BACKUP.LOAD.
    pub(super) lacks_load: bool,
}

impl KeyBatch {
    pub(super) fn push(&mut self, key: RestoredKey<'_>) {
        let RestoredKey { name, mode, payload } = key;
        if !self.lacks_load {
            if !self.joined.has_room(name.len() + payload.len()) {
                self.joined.move_to(&mut self.commands, Vec::new(), LOAD);
            }
            return self.joined.push(&[name, mode, payload]);
        }
        let restore: &[&[u8]] = match mode {
            MERGE => &[b"RESTORE", name, b"0", payload, MERGE],
            LOST => &[b"RESTORE", name, b"0", payload, MERGE, LOST],
            deadline => &[b"RESTORE", name, deadline, payload, b"REPLACE", b"ABSTTL"],
        };
        self.commands.push(Vec::new(), &[b"EXISTS", name]);
        self.commands.push(mode.to_vec(), restore);
        self.commands.push(Vec::new(), &[b"EXISTS", name]);
    }

    pub(super) fn is_full(&self) -> bool {
        self.commands.is_full()
    }

    /// Sends all keys. The caller has to read the replies before it sends anything else.
    pub(super) fn send(&mut self, runner: &mut dyn CommandRunner) -> Result<SentKeys, RemoteError> {
        self.joined.move_to(&mut self.commands, Vec::new(), LOAD);
        self.commands.send(runner)?;
        Ok(SentKeys(self.commands.take()))
    }
}

/// Commands whose replies are outstanding.
pub(super) struct SentKeys(CommandBatch<Vec<u8>>);

/// What the replies to a batch have said.
#[derive(Default)]
pub(super) struct KeyResults<'a> {
    pub(super) of_keys: Vec<(RestoredKey<'a>, KeyResult)>,
    /// The keys that have to be sent by RESTORE, whose errors concern one key each.
    pub(super) unloaded: Vec<RestoredKey<'a>>,
    /// Whether a further BACKUP.LOAD would probably be refused, too.
    pub(super) lacks_load: bool,
}

impl SentKeys {
    pub(super) fn read(
        &self,
        runner: &mut dyn CommandRunner,
    ) -> Result<KeyResults<'_>, RemoteError> {
        let mut results = KeyResults::default();
        for (mode, words) in self.0.iter() {
            match &words.all()[..] {
                [LOAD, triples @ ..] => results.add_loaded(triples, receive(runner)?)?,
                [b"RESTORE", name, _, payload, ..] => {
                    let result = match [receive(runner)?, receive(runner)?, receive(runner)?] {
                        [_, Reply::Error(text), _] => KeyResult::Refused(text),
                        [.., Reply::Error(text)] if is_lasting(&text) => KeyResult::Refused(text),
                        [.., Reply::Integer(0)] => KeyResult::Missing,
                        [Reply::Integer(0), ..] => KeyResult::Added,
                        _ => KeyResult::Changed,
                    };
                    results.of_keys.push((RestoredKey { name, mode, payload }, result));
                }
                _ => {}
            }
        }
        Ok(results)
    }
}

impl<'a> KeyResults<'a> {
    fn add_loaded(&mut self, triples: &[&'a [u8]], reply: Reply) -> Result<(), RemoteError> {
        let triples = triples.as_chunks().0.iter();
        let keys = triples.map(|[name, mode, payload]| RestoredKey { name, mode, payload });
        let replies = match reply {
            Reply::Array(replies) if replies.len() == keys.len() => replies,
            Reply::Error(text) if concerns_all_keys(&text) => vec![Reply::Error(text); keys.len()],
            Reply::Error(text) => {
                self.lacks_load |= KnownError::UnknownCommand.matches(&text)
                    || ErrorCode::NoPermission.matches(&text);
                self.unloaded.extend(keys);
                return Ok(());
            }
            other => return Err(unexpected(&other)),
        };
        for (key, reply) in keys.zip(replies) {
            let result = match reply {
                Reply::Integer(1) => KeyResult::Added,
                Reply::Integer(0) => KeyResult::Changed,
                Reply::Integer(-1) => KeyResult::Missing,
                // The key was forwarded to a node of release 0.5.0.
                Reply::Error(text) if KnownError::UnknownCommand.matches(&text) => {
                    self.lacks_load = true;
                    self.unloaded.push(key);
                    continue;
                }
                Reply::Error(text) => KeyResult::Refused(text),
                other => return Err(unexpected(&other)),
            };
            self.of_keys.push((key, result));
        }
        Ok(())
    }
}

/// Whether RESTORE would have got the same error for each key of a command.
fn concerns_all_keys(error: &[u8]) -> bool {
    is_lasting(error)
        || matches!(ErrorCode::of(error), Some(ErrorCode::TryAgain | ErrorCode::NoQuorum))
}
