//! Translates a node's state of a key into the history: which increments, strings and members it
//! contains. The value that a client must see follows from them.

use super::super::keys::{KeyId, counter_of, show};
use super::history::{DeadlineWrite, Effect, EventId, History, IncarnationId, WriteId};
use headcount_base::number::parse_i64;
use headcount_crdt::{Counter, Incarnation, Key, Kind};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// What one incarnation of a key contains.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct IncarnationContents {
    pub id: IncarnationId,
    pub deadline: DeadlineWrite,
    pub base: Option<EventId>,
    pub adds: BTreeSet<EventId>,
    pub inserts: BTreeSet<EventId>,
    /// The inserts that the node has removed as expired. They stay away if its clock is set back.
    pub purged: BTreeSet<EventId>,
    /// The stamps at which the incarnation last took on each type.
    pub created: BTreeMap<Kind, u64>,
}

/// What a key contains: its incarnations in the order of their ids.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KeyContents {
    pub incarnations: Vec<IncarnationContents>,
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

impl IncarnationContents {
    pub fn is_past(&self, now_ms: u64) -> bool {
        self.deadline.at_ms.is_some_and(|at_ms| at_ms <= now_ms)
    }

    pub fn is_string(&self) -> bool {
        self.base.is_some() || !self.adds.is_empty()
    }

    /// The members that are present, each with the deadline that was set last. That does not apply
    /// if the member was added again after it had passed.
    pub fn members(&self, history: &History, now_ms: u64) -> BTreeMap<u8, Option<u64>> {
        let mut additions = BTreeMap::<u8, Vec<(u64, WriteId, Option<u64>)>>::new();
        for event in self.inserts.difference(&self.purged).map(|id| history.event(*id)) {
            let Effect::Insert(write_id, member, at_ms) = event.effect else { continue };
            let set_at = event.member_deadlines.get(&self.id.write_id).copied().unwrap_or(0);
            additions.entry(member).or_default().push((set_at, write_id, at_ms));
        }
        let deadlines = additions.into_iter().filter_map(|(member, all)| {
            let (set_at, _, set_ms) = *all.iter().max()?;
            let (_, added, own_ms) = *all.iter().max_by_key(|(_, write_id, _)| write_id)?;
            let had_passed =
                added.stamp > set_at && set_ms.is_some_and(|it| it <= added.stamp >> 16);
            Some((member, if had_passed { own_ms } else { set_ms }))
        });
        deadlines.filter(|(_, at_ms)| at_ms.is_none_or(|at| at > now_ms)).collect()
    }

    pub fn events(&self) -> impl Iterator<Item = EventId> {
        self.base.iter().chain(&self.adds).chain(&self.inserts).copied()
    }
}

impl KeyContents {
    /// Reads a state. An error describes something impossible, such as an increment that was
    /// counted twice or a write that no command made.
    pub fn of(history: &History, key_id: KeyId, key: &Key) -> Result<KeyContents, String> {
        let mut incarnations = Vec::new();
        for incarnation in key.incarnations() {
            let seen = read_incarnation(history, key_id, incarnation);
            incarnations.push(seen.map_err(|error| format!("{}: {error}", show(key_id)))?);
        }
        Ok(KeyContents { incarnations })
    }

    /// Drops the incarnations without a value or a deadline, as garbage collection does. They no
    /// longer hide the deadline of an older one then.
    pub fn collected(mut self, history: &History, now_ms: u64) -> KeyContents {
        self.incarnations.retain(|it| {
            it.is_string() || !it.members(history, now_ms).is_empty() || it.deadline.at_ms.is_some()
        });
        self
    }

    /// Checks that no member was removed as expired whose deadline is later than `latest_ms`.
    pub fn check_purged(&self, history: &History, latest_ms: u64) -> Result<(), String> {
        for incarnation in &self.incarnations {
            let purged = IncarnationContents {
                id: incarnation.id,
                inserts: incarnation.purged.clone(),
                ..Default::default()
            };
            let early = purged.members(history, latest_ms);
            if !early.is_empty() {
                return Err(format!("{early:?} have expired by {latest_ms}"));
            }
        }
        Ok(())
    }

    pub fn newest(&self) -> Option<&IncarnationContents> {
        self.incarnations.last()
    }

    /// The incarnations that clients see.
    pub fn present(&self, now_ms: u64) -> impl DoubleEndedIterator<Item = &IncarnationContents> {
        self.incarnations.iter().filter(move |incarnation| !incarnation.is_past(now_ms))
    }

    /// All events that the key contains, each with its incarnation.
    pub fn events(&self) -> BTreeSet<(IncarnationId, EventId)> {
        let of = |incarnation: &IncarnationContents| {
            incarnation.events().map(|id| (incarnation.id, id)).collect::<Vec<_>>()
        };
        self.incarnations.iter().flat_map(of).collect()
    }

    pub fn view(&self, history: &History, now_ms: u64) -> View {
        let mut living = Vec::new();
        for incarnation in self.present(now_ms) {
            let created = |kind| incarnation.created.get(&kind).copied().unwrap_or_default();
            if incarnation.is_string() {
                living.push((created(Kind::String), Kind::String));
            }
            if !incarnation.members(history, now_ms).is_empty() {
                living.push((created(Kind::Set), Kind::Set));
            }
        }
        let deadline = self
            .present(now_ms)
            .map(|incarnation| incarnation.deadline)
            .max_by_key(|deadline| deadline.write_id);
        let at_ms = deadline.and_then(|deadline| deadline.at_ms);
        match living.into_iter().max() {
            None => View::Nothing,
            Some((_, Kind::String)) => View::Text(self.text(history, now_ms), at_ms),
            Some((_, _)) => View::Members(self.members(history, now_ms), at_ms),
        }
    }

    /// The members of all incarnations, each with its deadline in the newest one.
    pub fn members(&self, history: &History, now_ms: u64) -> BTreeMap<u8, Option<u64>> {
        self.present(now_ms).flat_map(|incarnation| incarnation.members(history, now_ms)).collect()
    }

    fn text(&self, history: &History, now_ms: u64) -> Vec<u8> {
        let mut base: Option<(&WriteId, &[u8])> = None;
        let mut sum = None;
        for incarnation in self.present(now_ms) {
            for id in &incarnation.adds {
                if let Effect::Add(by) = history.event(*id).effect {
                    *sum.get_or_insert(0) += by;
                }
            }
            if let Some(Effect::Base(write_id, text)) =
                incarnation.base.map(|id| &history.event(id).effect)
            {
                base = base.max(Some((write_id, text)));
            }
        }
        let text = base.map_or(&b"0"[..], |(_, text)| text);
        match (parse_i64(text), sum) {
            (Some(number), Some(sum)) => (i128::from(number) + sum).to_string().into_bytes(),
            _ => text.to_vec(),
        }
    }
}

fn read_incarnation(
    history: &History,
    key_id: KeyId,
    incarnation: &Incarnation,
) -> Result<IncarnationContents, String> {
    let mut seen = IncarnationContents {
        deadline: deadline_of(incarnation),
        ..IncarnationContents::default()
    };
    let counter = counter_of(key_id, incarnation);
    read_counter(history, key_id, &counter, &mut seen)?;
    if let Some(set) = incarnation.set() {
        for (name, tag, _) in set.additions() {
            let member = *name.first().ok_or("a member has no name")?;
            let id = history.insert_of(key_id, member, tag.into());
            let id = id.ok_or_else(|| format!("nobody added member {member} at {tag:?}"))?;
            seen.inserts.insert(id);
            seen.purged.extend(set.deadline_ms(name).is_none().then_some(id));
        }
        seen.created.insert(Kind::Set, set.created().0);
    }
    seen.created.insert(Kind::String, counter.created().0);
    let write_id = incarnation.id().into();
    seen.id =
        IncarnationId { write_id, reopened: which_incarnation(history, key_id, write_id, &seen)? };
    for id in seen.events() {
        let incarnations = &history.event(id).incarnations;
        let is_late = history.is_loose(id)
            && incarnations.iter().any(|incarnation| incarnation.write_id == write_id);
        if !incarnations.contains(&seen.id) && !is_late {
            return Err(format!("in incarnation {:?}: {}", seen.id, history.show(id)));
        }
    }
    Ok(seen)
}

fn read_counter(
    history: &History,
    key_id: KeyId,
    counter: &Counter,
    seen: &mut IncarnationContents,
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

/// Determines the `reopened` count of an incarnation from its content.
fn which_incarnation(
    history: &History,
    key_id: KeyId,
    write_id: WriteId,
    seen: &IncarnationContents,
) -> Result<u32, String> {
    let of = |id: EventId| {
        let incarnations = history.event(id).incarnations.iter();
        incarnations
            .filter(|incarnation| incarnation.write_id == write_id)
            .map(|incarnation| incarnation.reopened)
            .max()
    };
    let sure: BTreeSet<u32> =
        seen.events().filter(|id| !history.is_loose(*id)).filter_map(of).collect();
    let ended = history.reopened_by_deadline(key_id, write_id, seen.deadline);
    match sure.len() {
        0 => {
            let late = seen.events().filter_map(of).max();
            let ended = ended.filter(|(_, is_reset)| !is_reset).map(|(it, _)| it);
            Ok(ended.or(late).unwrap_or_else(|| history.latest_reopened(key_id, write_id)))
        }
        // A reset deadline has ended nothing, and may remain when the key is begun again.
        1 if ended.is_none_or(|(it, is_reset)| is_reset || sure.contains(&it)) => {
            Ok(sure.into_iter().next().unwrap_or_default())
        }
        _ => Err(format!("events of different incarnations are in one: {seen:?}")),
    }
}

/// The last write of an incarnation's deadline. To wait for that of another one is no write.
pub fn deadline_of(incarnation: &Incarnation) -> DeadlineWrite {
    let deadline = incarnation.deadline();
    match incarnation.shares_deadline_of() {
        Some(_) => DeadlineWrite::default(),
        None => DeadlineWrite { write_id: deadline.tag().into(), at_ms: deadline.at_ms() },
    }
}
