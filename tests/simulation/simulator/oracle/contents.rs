//! Translates a node's state of a key into the history: which increments, strings and members it
//! contains. The value that a client must see follows from them.

use super::super::keys::{KeyId, counter_of, show};
use super::history::{Effect, EventId, History};
use headcount_base::number::parse_i64;
use headcount_crdt::{Counter, Generation, Key, Kind};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// What a key without deadlines contains.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KeyContents {
    pub base: Option<EventId>,
    pub adds: BTreeSet<EventId>,
    pub inserts: BTreeSet<EventId>,
    /// The stamps at which the key last took on each type.
    pub created: BTreeMap<Kind, u64>,
}

/// What a client sees of a key. Deadlines are in Unix milliseconds.
#[derive(Clone, PartialEq, Eq)]
pub enum View {
    Nothing,
    Text(Vec<u8>, Option<u64>),
    Members(BTreeMap<u8, Option<u64>>, Option<u64>),
}

impl fmt::Debug for View {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            View::Nothing => write!(f, "nothing"),
            View::Text(text, at_ms) => write!(f, "\"{}\" until {at_ms:?}", text.escape_ascii()),
            View::Members(members, at_ms) => write!(f, "{members:?} until {at_ms:?}"),
        }
    }
}

impl KeyContents {
    /// Reads a state. An error describes something impossible, such as an increment that was
    /// counted twice or a write that no command made. Nothing is known of a key with deadlines.
    pub fn of(history: &History, key_id: KeyId, key: &Key) -> Result<KeyContents, String> {
        let read = match key.generations() {
            _ if history.has_deadlines(key_id) => Ok(KeyContents::default()),
            [] => Ok(KeyContents::default()),
            [generation] => read_generation(history, key_id, generation),
            _ => Err(format!("it has had no deadline, and is {key:?}")),
        };
        read.map_err(|error| format!("{}: {error}", show(key_id)))
    }

    pub fn is_string(&self) -> bool {
        self.base.is_some() || !self.adds.is_empty()
    }

    pub fn events(&self) -> BTreeSet<EventId> {
        self.base.iter().chain(&self.adds).chain(&self.inserts).copied().collect()
    }

    /// The additions of a member.
    pub fn inserts_of(&self, history: &History, member: u8) -> BTreeSet<EventId> {
        self.inserts.iter().copied().filter(|id| member_of(history, *id) == Some(member)).collect()
    }

    /// Of a string and a set, clients see the one that was created later.
    pub fn view(&self, history: &History) -> View {
        let created = |kind| (self.created.get(&kind).copied().unwrap_or_default(), kind);
        let string = self.is_string().then(|| created(Kind::String));
        match string.max((!self.inserts.is_empty()).then(|| created(Kind::Set))) {
            None => View::Nothing,
            Some((_, Kind::String)) => View::Text(self.text(history), None),
            Some(_) => {
                let members = self.inserts.iter().filter_map(|id| member_of(history, *id));
                View::Members(members.map(|member| (member, None)).collect(), None)
            }
        }
    }

    fn text(&self, history: &History) -> Vec<u8> {
        let text = match self.base.map(|id| &history.event(id).effect) {
            Some(Effect::Base(_, text)) => text,
            _ => &b"0"[..],
        };
        let amounts = self.adds.iter().filter_map(|id| match history.event(*id).effect {
            Effect::Add(by) => Some(by),
            _ => None,
        });
        match parse_i64(text).filter(|_| !self.adds.is_empty()) {
            Some(number) => (i128::from(number) + amounts.sum::<i128>()).to_string().into_bytes(),
            None => text.to_vec(),
        }
    }
}

/// The member that an event has added.
pub fn member_of(history: &History, id: EventId) -> Option<u8> {
    match history.event(id).effect {
        Effect::Insert(_, member) => Some(member),
        _ => None,
    }
}

fn read_generation(
    history: &History,
    key_id: KeyId,
    generation: &Generation,
) -> Result<KeyContents, String> {
    let (mut seen, counter) = (KeyContents::default(), counter_of(key_id, generation));
    read_counter(history, key_id, &counter, &mut seen)?;
    if let Some(set) = generation.set() {
        for (name, tag, _) in set.additions() {
            let member = *name.first().ok_or("a member has no name")?;
            let id = history.insert_of(key_id, member, tag.into());
            seen.inserts
                .insert(id.ok_or_else(|| format!("nobody added member {member} at {tag:?}"))?);
        }
        seen.created.insert(Kind::Set, set.created().0);
    }
    seen.created.insert(Kind::String, counter.created().0);
    Ok(seen)
}

fn read_counter(
    history: &History,
    key_id: KeyId,
    counter: &Counter,
    seen: &mut KeyContents,
) -> Result<(), String> {
    let mut sum: i128 = counter.cells().map(|(_, slot)| slot.value()).sum();
    for (_, slot) in counter.floats() {
        // All numbers are whole, because increments can only be told apart in whole numbers.
        let value = slot.value().to_string().parse::<i128>();
        sum += value.map_err(|error| format!("{:?}: {error}", slot.value()))?;
    }
    if let Some((tag, text)) = counter.base().get() {
        let id = history.base_of(key_id, tag.into());
        let id = id.ok_or_else(|| format!("nobody set {:?} at {tag:?}", text.escape_ascii()))?;
        if !matches!(&history.event(id).effect, Effect::Base(_, written) if **written == *text) {
            return Err(format!("{} reads {}", history.show(id), text.escape_ascii()));
        }
        seen.base = Some(id);
    }
    seen.adds = digits(history, key_id, sum)?;
    Ok(())
}

/// Splits a sum into increments. The i-th increment of a key is 4^i or -4^i.
fn digits(history: &History, key_id: KeyId, sum: i128) -> Result<BTreeSet<EventId>, String> {
    let (mut left, mut adds) = (sum, BTreeSet::new());
    for digit in 0.. {
        if left == 0 {
            break;
        }
        let count = match left.rem_euclid(4) {
            3 => -1,
            count => count,
        };
        left = (left - count) / 4;
        if count == 0 {
            continue;
        }
        let id = history.add_of(key_id, digit);
        let id = id.ok_or_else(|| format!("{sum} holds 4^{digit}, which nobody counted"))?;
        if history.event(id).effect != Effect::Add(count * 4i128.pow(digit as u32)) {
            return Err(format!("{sum} holds {count} times 4^{digit}: {}", history.show(id)));
        }
        adds.insert(id);
    }
    Ok(adds)
}
