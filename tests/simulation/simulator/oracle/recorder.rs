//! Records the effects of a command in the history. They are derived from the state that the node
//! had before, and from the semantics of the command. The state that the node has afterwards must
//! agree with them.

use super::super::keys::{KeyId, counter_of, show};
use super::contents::{KeyContents, member_of};
use super::history::{Effect, Event, EventId, History, Origin, WriteId};
use headcount_base::Replica;
use headcount_crdt::{Deadline, Generation, Key, Kind, MemberDeadline};
use std::collections::BTreeSet;

/// What a command, or a part of it, does to one key. Times are in Unix milliseconds.
#[derive(Clone, Debug)]
pub enum Intent {
    Add(i128),
    /// INCRBY 0 of a missing key, which sets it to 0.
    Zero,
    /// SET.
    Base(Vec<u8>, Deadline),
    Insert(Vec<(u8, MemberDeadline)>),
    Remove(u8),
    /// HDEL of the only field.
    Unset,
    Expire(Option<u64>),
    Delete,
}

/// The origin and the time of a write.
#[derive(Clone, Copy, Debug)]
pub struct Author {
    pub origin: Origin,
    pub replica: Replica,
    pub now_ms: u64,
    /// Whether the node has not met any other node yet.
    pub is_alone: bool,
}

/// Records the effects of one command on one key.
struct Recorder<'a> {
    history: &'a mut History,
    author: Author,
    key_id: KeyId,
    /// The state after the command. Only stamps are taken from it.
    after: Option<&'a Generation>,
    /// The expected contents of the key, according to the semantics of the commands.
    contents: KeyContents,
}

/// Records that a command has applied `intents` to a key without deadlines, and changed its state
/// from `before` to `after`. An error means that `after` does not follow from `before`.
pub fn record(
    history: &mut History,
    author: Author,
    key_id: KeyId,
    intents: &[Intent],
    before: &Key,
    after: &Key,
) -> Result<(), String> {
    let (contents, first) = (KeyContents::of(history, key_id, before)?, history.len());
    let mut recorder = Recorder { history, author, key_id, after: after.newest(), contents };
    intents.iter().try_for_each(|intent| recorder.write(intent))?;
    let (expected, seen) =
        (recorder.contents.events(), KeyContents::of(history, key_id, after)?.events());
    if expected == seen {
        return Ok(());
    }
    let written: Vec<String> = (first..history.len()).map(|id| history.show(id)).collect();
    let (key, written) = (show(key_id), written.join("\n"));
    Err(format!("{key} has {seen:?} after {intents:?}, not {expected:?}\n{written}"))
}

impl Recorder<'_> {
    fn write(&mut self, intent: &Intent) -> Result<(), String> {
        let (none, all) = (BTreeSet::new(), self.contents.events());
        match intent {
            Intent::Add(by) => self.apply(Effect::Add(*by), none),
            Intent::Zero => self.apply(Effect::Base(self.base_write_id()?, b"0".to_vec()), none),
            Intent::Base(text, _) => {
                self.apply(Effect::Base(self.base_write_id()?, text.clone()), all)
            }
            Intent::Insert(members) => {
                for (member, _) in members {
                    let effect = Effect::Insert(self.addition_write_id(*member)?, *member);
                    self.apply(effect, self.own_inserts(*member));
                }
            }
            Intent::Remove(member) => {
                self.apply(Effect::Other, self.contents.inserts_of(self.history, *member));
            }
            Intent::Unset | Intent::Delete => self.apply(Effect::Other, all),
            Intent::Expire(_) => self.apply(Effect::Other, none),
        }
        Ok(())
    }

    /// Finds the earlier additions of a member by this writer, which its next one replaces.
    fn own_inserts(&self, member: u8) -> BTreeSet<EventId> {
        let Replica { node, epoch } = self.author.replica;
        let is_own = |(id, event): &(EventId, &Event)| {
            member_of(self.history, *id) == Some(member)
                && event.origin.epoch == epoch
                && matches!(event.effect, Effect::Insert(write_id, _) if write_id.node == node)
        };
        self.history.of(self.key_id).filter(is_own).map(|(id, _)| id).collect()
    }

    fn base_write_id(&self) -> Result<WriteId, String> {
        let counter = self.after.map(|generation| counter_of(self.key_id, generation));
        let base = counter.as_ref().and_then(|counter| counter.base().get());
        Ok(base.ok_or("the string that was set is missing")?.0.into())
    }

    fn addition_write_id(&self, member: u8) -> Result<WriteId, String> {
        let mut added =
            self.after.and_then(Generation::set).into_iter().flat_map(|it| it.additions());
        let own = added.find(|(name, tag, _)| {
            tag.replica == self.author.replica && name.first() == Some(&member)
        });
        Ok(own.ok_or_else(|| format!("member {member} was added and is missing"))?.1.into())
    }

    /// A type, and the stamp at which the key has taken it on.
    fn created(&self, kind: Kind) -> Option<(Kind, u64)> {
        let created = self.after.and_then(|generation| match kind {
            Kind::String => Some(counter_of(self.key_id, generation).created()),
            _ => generation.set().map(|set| set.created()),
        });
        Some((kind, created.unwrap_or_default().0))
    }

    /// Adds an event to the history and applies it to the expected contents.
    fn apply(&mut self, effect: Effect, resets: BTreeSet<EventId>) {
        let (birth, inherited) = match effect {
            Effect::Add(_) if self.contents.is_string() => (None, self.created(Kind::String)),
            Effect::Add(_) | Effect::Base(..) => (self.created(Kind::String), None),
            Effect::Insert(..) if self.contents.inserts.is_empty() => {
                (self.created(Kind::Set), None)
            }
            Effect::Insert(..) => (None, self.created(Kind::Set)),
            Effect::Other | Effect::Typed(_) => (None, None),
        };
        let (contents, id) = (&mut self.contents, self.history.len());
        contents.adds.retain(|id| !resets.contains(id));
        contents.inserts.retain(|id| !resets.contains(id));
        contents.base = contents.base.filter(|id| !resets.contains(id));
        match effect {
            Effect::Add(_) => _ = contents.adds.insert(id),
            Effect::Base(..) => contents.base = Some(id),
            Effect::Insert(..) => _ = contents.inserts.insert(id),
            Effect::Other | Effect::Typed(_) => {}
        }
        let (event, is_alone) =
            (Event::new(self.author.origin, self.key_id, effect), self.author.is_alone);
        self.history.record(Event { birth, inherited, resets, is_alone, ..event });
    }
}
