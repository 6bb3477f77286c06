//! Simulated clients. They run commands on a node's store as the server does, check what they see,
//! and record the commands in the history.

use super::allowances::Tolerance;
use super::keys::{FIELD, KEY_IDS, KeyId, PAIR_KEY_IDS, Use, key_ids_in, key_of, show, use_of};
use super::oracle::replies::Replied;
use super::oracle::{Author, Effect, Event, History, Intent, KeyContents, View, record};
use super::pairs::pair;
use super::plan::{Command, MemberTtl};
use super::reading::{look, state};
use headcount_base::decimal::Decimal;
use headcount_base::number::parse_i64;
use headcount_crdt::{Deadline, Key, MemberDeadline};
use headcount_store::{AccessError, HashEdit, Keys, Keyspace, Missing, Mode, Scope, SetEdit};
use std::collections::BTreeMap;

/// Number of different members in sets. Commands name members by a mask with one bit for each.
pub const MEMBERS: u8 = 6;

/// A client of one node.
pub struct Client<'a> {
    pub keyspace: &'a Keyspace,
    pub history: &'a mut History,
    pub tolerance: &'a Tolerance,
    pub author: Author,
    /// The latest stamp that the node has given.
    pub last_stamp: &'a mut u64,
    /// Whether a node that has one batch of a process also has all earlier ones.
    pub delivers_in_order: bool,
    /// The missing keys that a write has created with a deadline of which the command said nothing.
    pub kept_deadlines: Vec<(KeyId, u64)>,
}

/// The changes that a command should make to each key.
pub type Intents = Vec<(KeyId, Vec<Intent>)>;

/// The value that clients of the node see in each key that a command names.
type Views = BTreeMap<KeyId, View>;

impl Client<'_> {
    /// Runs a command and records it. An error describes a violated guarantee.
    pub fn run(&mut self, command: &Command) -> Result<(), String> {
        match *command {
            Command::Typed { key_id, dice, ttl_max_ms } => {
                return self.run_typed(key_id, dice, ttl_max_ms);
            }
            Command::TouchPair { key_id } => return self.touch_pair(key_id),
            _ => {}
        }
        let flushed = self.seen_by_flush(command)?;
        let key_ids = key_ids_of(command).into_iter();
        let before: BTreeMap<KeyId, Key> =
            key_ids.map(|key_id| (key_id, self.state(key_id))).collect();
        let views = self.views(&before)?;
        let intents = self.intents(command, &views);
        if intents.is_empty() && flushed.is_empty() {
            return Ok(());
        }
        self.execute(command, &views, &intents)?;
        self.write_flush_down(flushed)?;
        let last_stamp = *self.last_stamp;
        for (key_id, intents) in &intents {
            let after = self.state(*key_id);
            self.check_stamp(*key_id, &before[key_id], &after, last_stamp)?;
            if intents.iter().any(Intent::sets_deadline) {
                self.history.note_deadline(*key_id);
            }
            if self.history.has_deadlines(*key_id) {
                self.record_unseen(*key_id, intents);
            } else {
                record(self.history, self.author, *key_id, intents, &before[key_id], &after)?;
                self.check_view(*key_id, &after)?;
            }
            let (id, now_ms) = (self.history.len() - 1, self.author.now_ms);
            let after = look(self.keyspace, *key_id, now_ms)?;
            let replied = Replied { id, now_ms, before: views[key_id].clone(), after };
            self.kept_deadlines.extend(replied.check(*key_id, intents)?.map(|it| (*key_id, it)));
            self.history.record_reply(*key_id, replied);
        }
        Ok(())
    }

    /// Records a command on a key with deadlines, without looking at the key's state.
    fn record_unseen(&mut self, key_id: KeyId, intents: &[Intent]) {
        let effect = match intents {
            [Intent::Add(by)] => Effect::Add(*by),
            _ => Effect::Other,
        };
        let event = Event::new(self.author.origin, key_id, effect);
        self.history.record(Event { is_alone: self.author.is_alone, ..event });
    }

    fn views(&self, states: &BTreeMap<KeyId, Key>) -> Result<Views, String> {
        let view = |(key_id, key): (&KeyId, &Key)| {
            if !self.history.has_deadlines(*key_id) {
                self.check_view(*key_id, key)?;
            }
            Ok((*key_id, look(self.keyspace, *key_id, self.author.now_ms)?))
        };
        states.iter().map(view).collect()
    }

    /// Returns the changes that the command should make, given what its client sees. Empty if the
    /// command is refused.
    fn intents(&self, command: &Command, views: &Views) -> Intents {
        let now_ms = self.author.now_ms;
        let one = |key_id: KeyId, intent: Option<Intent>| -> Intents {
            intent.map(|intent| (key_id, vec![intent])).into_iter().collect()
        };
        match *command {
            Command::Count { key_id, down } | Command::CountFloat { key_id, down } => {
                one(key_id, self.count(key_id, down, &views[&key_id]))
            }
            Command::CountZero { key_id } => {
                one(key_id, (views[&key_id] == View::Nothing).then_some(Intent::Zero))
            }
            Command::Set { key_id, text, ends } => {
                one(key_id, Some(Intent::Base(text.into(), absolute(ends, now_ms))))
            }
            Command::Append { key_id } => one(key_id, append(&views[&key_id])),
            Command::Insert { key_id, members, ends } => {
                let ends = member_ends(ends, now_ms);
                let members = members_of(members).map(|member| (member, ends)).collect();
                let is_open = !matches!(views[&key_id], View::Text(..));
                one(key_id, is_open.then_some(Intent::Insert(members)))
            }
            Command::Remove { key_id, .. } if use_of(key_id) == Use::Hash => {
                one(key_id, (views[&key_id] != View::Nothing).then_some(Intent::Unset))
            }
            Command::Remove { key_id, member } => {
                one(key_id, member_in(&views[&key_id], member).map(|_| Intent::Remove(member)))
            }
            Command::Pop { key_id, pick } => {
                one(key_id, nth_member(&views[&key_id], pick).map(Intent::Remove))
            }
            Command::ExpireMember { key_id, member, in_ms } => {
                let ends = MemberDeadline::Set(in_ms.map(|ms| now_ms + ms));
                let insert = Intent::Insert(vec![(member, ends)]);
                one(key_id, member_in(&views[&key_id], member).map(|_| insert))
            }
            Command::Expire { key_id, in_ms } => {
                let expire = Intent::Expire(in_ms.map(|ms| now_ms + ms));
                one(key_id, (views[&key_id] != View::Nothing).then_some(expire))
            }
            Command::Delete { key_id } => one(key_id, Some(Intent::Delete)),
            _ => self.intents_of_many(command, views),
        }
    }

    fn intents_of_many(&self, command: &Command, views: &Views) -> Intents {
        match *command {
            Command::Copy { from, to } | Command::Rename { from, to } => {
                let mut intents: Intents =
                    writes_to_copy(&views[&from]).map(|put| (to, put)).into_iter().collect();
                if !intents.is_empty() && matches!(command, Command::Rename { .. }) {
                    intents.push((from, vec![Intent::Delete]));
                }
                intents
            }
            Command::Store { key_id, members } => {
                let members: Vec<_> =
                    members_of(members).map(|m| (m, MemberDeadline::Set(None))).collect();
                vec![(key_id, vec![Intent::Delete, Intent::Insert(members)])]
            }
            Command::Flush { db } => deletions(key_ids_in(db), views),
            Command::FlushAll => deletions(0..KEY_IDS, views),
            Command::Swap => swap(views),
            Command::SetPair { number } => {
                let text = number.to_string().into_bytes();
                pair(|_| Some(Intent::Base(text.clone(), Deadline::Clear)))
            }
            Command::CountPair => pair(|key_id| self.count(key_id, false, &views[&key_id])),
            Command::DeletePair => pair(|_| Some(Intent::Delete)),
            _ => Vec::new(),
        }
    }

    /// The effect of an increment, or `None` if the value is not a number.
    fn count(&self, key_id: KeyId, down: bool, view: &View) -> Option<Intent> {
        let is_number = match view {
            View::Nothing => true,
            View::Text(text, _) => parse_i64(text).is_some(),
            View::Members(..) => false,
        };
        let weight = self.history.next_weight(key_id).filter(|_| is_number)?;
        Some(Intent::Add(if down { -weight } else { weight }))
    }

    fn execute(
        &mut self,
        command: &Command,
        views: &Views,
        intents: &Intents,
    ) -> Result<(), String> {
        let now_ms = self.author.now_ms;
        match *command {
            Command::Flush { .. } | Command::FlushAll | Command::Swap => {
                let mut keys = self.keyspace.open(Scope::All(&[0, 1]), Mode::Exclusive, now_ms);
                match *command {
                    Command::Flush { db } => keys.databases().flush(db),
                    Command::Swap => keys.databases().swap(0, 1),
                    _ => (0..self.keyspace.databases()).for_each(|db| keys.databases().flush(db)),
                }
                Ok(())
            }
            Command::CountFloat { key_id, .. } => {
                let Some(Intent::Add(by)) = intents[0].1.first() else { return Ok(()) };
                let to = Decimal::from(number(&views[&key_id]) + by).to_string();
                if use_of(key_id) == Use::Hash {
                    let move_to = |hash: &mut HashEdit<'_>| hash.move_to(FIELD, &to);
                    let moved = self.exclusive(&[key_id]).edit_hash(
                        key_of(key_id),
                        Missing::Create,
                        move_to,
                    );
                    return match moved {
                        Ok(Some(Ok(()))) => Ok(()),
                        other => Err(format!("HINCRBYFLOAT of {}: {other:?}", show(key_id))),
                    };
                }
                let moved = self.exclusive(&[key_id]).move_number_to(key_of(key_id), &to);
                moved.map_err(|error| format!("INCRBYFLOAT of {}: {error:?}", show(key_id)))
            }
            Command::Count { key_id, .. } | Command::CountZero { key_id } => {
                let by = match intents[0].1.first() {
                    Some(Intent::Add(by)) => *by,
                    _ => 0,
                };
                self.add(key_id, by, number(&views[&key_id]) + by)
            }
            Command::CountPair => {
                let mut keys = self.exclusive(&PAIR_KEY_IDS);
                for (key_id, intents) in intents {
                    let Some(Intent::Add(by)) = intents.first() else { continue };
                    let by = i64::try_from(*by).map_err(|error| error.to_string())?;
                    keys.add(key_of(*key_id), by).map_err(|error| format!("{error:?}"))?;
                }
                Ok(())
            }
            _ => {
                let key_ids: Vec<KeyId> = key_ids_of(command);
                let mut keys = self.exclusive(&key_ids);
                execute_on(&mut keys, command, intents)
            }
        }
    }

    /// Runs INCRBY as the dispatcher does: first with a shared lock of the shard, and with an
    /// exclusive one only if that is needed.
    fn add(&self, key_id: KeyId, by: i128, expected: i128) -> Result<(), String> {
        let by = i64::try_from(by).map_err(|error| error.to_string())?;
        let (key, now_ms) = (key_of(key_id), self.author.now_ms);
        if use_of(key_id) == Use::Hash {
            let add = |hash: &mut HashEdit<'_>| hash.add(FIELD, by);
            let reply = self.exclusive(&[key_id]).edit_hash(key, Missing::Create, add);
            return match reply {
                Ok(Some(Ok(reply))) if i128::from(reply) == expected => Ok(()),
                other => Err(format!("HINCRBY {} {by}: {other:?}, not {expected}", show(key_id))),
            };
        }
        let shared = self.keyspace.open(key, Mode::Shared, now_ms).add(key, by);
        let reply = match shared {
            Err(AccessError::NeedsExclusive) => {
                self.keyspace.open(key, Mode::Exclusive, now_ms).add(key, by)
            }
            done => done,
        };
        match reply {
            Ok(reply) if i128::from(reply) == expected => Ok(()),
            other => Err(format!("INCRBY {} {by}: {other:?}, not {expected}", show(key_id))),
        }
    }

    pub fn exclusive(&self, key_ids: &[KeyId]) -> Keys<'_> {
        let keys: Vec<_> = key_ids.iter().map(|key_id| key_of(*key_id)).collect();
        self.keyspace.open(&*keys, Mode::Exclusive, self.author.now_ms)
    }

    fn state(&self, key_id: KeyId) -> Key {
        state(self.keyspace, key_id, self.author.now_ms)
    }

    /// Checks that the new stamp is later than all that the key held and all that the node had
    /// given before.
    fn check_stamp(
        &mut self,
        key_id: KeyId,
        before: &Key,
        after: &Key,
        last_stamp: u64,
    ) -> Result<(), String> {
        let (known, new) = (before.max_stamp().0, after.max_stamp().0);
        if new == known {
            return Ok(());
        }
        *self.last_stamp = new.max(*self.last_stamp);
        match new > known.max(last_stamp) {
            true => Ok(()),
            false => Err(format!(
                "{}: stamps went back to {new} from {known} of the key, {last_stamp} of the node",
                show(key_id)
            )),
        }
    }

    fn check_view(&self, key_id: KeyId, state: &Key) -> Result<(), String> {
        let expected = KeyContents::of(self.history, key_id, state)?.view(self.history);
        let seen = look(self.keyspace, key_id, self.author.now_ms)?;
        match seen == expected {
            true => Ok(()),
            false => Err(format!("{} shows {seen:?}, not {expected:?}", show(key_id))),
        }
    }
}

fn execute_on(keys: &mut Keys<'_>, command: &Command, intents: &Intents) -> Result<(), String> {
    let mut done = true;
    match *command {
        Command::Copy { from, to } => done = keys.copies().copy(key_of(from), key_of(to)),
        Command::Rename { from, to } => done = keys.copies().rename(key_of(from), key_of(to)),
        Command::Store { key_id, members } => {
            let names: Vec<[u8; 1]> = members_of(members).map(|member| [member]).collect();
            keys.replace_set(key_of(key_id), names.iter().map(|name| &name[..]));
        }
        Command::Append { key_id } => {
            let text = keys.string(key_of(key_id)).ok().flatten();
            let len = text.map_or(0, |text| text.len());
            let written = keys.overwrite(key_of(key_id), len, APPENDED);
            done = written == Ok(len + APPENDED.len());
        }
        _ => {
            for (key_id, intents) in intents {
                for intent in intents {
                    done &= write(keys, *key_id, intent);
                }
            }
        }
    }
    if done { Ok(()) } else { Err(format!("{command:?} was refused: {intents:?}")) }
}

/// Makes one change through the store. Returns false if the store refused it.
fn write(keys: &mut Keys<'_>, key_id: KeyId, intent: &Intent) -> bool {
    let key = key_of(key_id);
    match intent {
        Intent::Base(text, _) if use_of(key_id) == Use::Hash => {
            let set = |hash: &mut HashEdit<'_>| {
                hash.set(FIELD, text, MemberDeadline::Set(None));
            };
            return keys.edit_hash(key, Missing::Create, set).is_ok();
        }
        Intent::Base(text, ends) => keys.set_string(key, text, *ends),
        Intent::Insert(members) => {
            let add = |set: &mut SetEdit<'_>| {
                for (member, ends) in members {
                    set.insert(&[*member], *ends);
                }
            };
            return keys.edit_set(key, Missing::Create, add).is_ok();
        }
        Intent::Remove(member) => {
            let removed = keys.edit_set(key, Missing::Skip, |set| set.remove(&[*member]));
            return removed == Ok(Some(true));
        }
        Intent::Unset => {
            return keys.edit_hash(key, Missing::Skip, |hash| hash.remove(FIELD)) == Ok(Some(true));
        }
        Intent::Expire(at_ms) => return keys.set_deadline(key, *at_ms),
        // Deleting a key that clients do not see removes what is left of it, and replies that there
        // was none.
        Intent::Delete => drop(keys.delete(key)),
        Intent::Add(_) | Intent::Zero => return false,
    }
    true
}

const APPENDED: &[u8] = b"y";

fn append(view: &View) -> Option<Intent> {
    let mut text = match view {
        View::Nothing => Vec::new(),
        View::Text(text, _) => text.clone(),
        View::Members(..) => return None,
    };
    text.extend_from_slice(APPENDED);
    Some(Intent::Base(text, Deadline::Keep))
}

fn number(view: &View) -> i128 {
    match view {
        View::Text(text, _) => parse_i64(text).map_or(0, i128::from),
        _ => 0,
    }
}

fn member_in(view: &View, member: u8) -> Option<()> {
    match view {
        View::Members(members, _) => members.contains_key(&member).then_some(()),
        _ => None,
    }
}

fn nth_member(view: &View, pick: u8) -> Option<u8> {
    match view {
        View::Members(members, _) => {
            members.keys().nth(usize::from(pick) % members.len().max(1)).copied()
        }
        _ => None,
    }
}

/// The writes that make another key look like this one.
fn writes_to_copy(view: &View) -> Option<Vec<Intent>> {
    match view {
        View::Nothing => None,
        View::Text(text, at_ms) => {
            let ends = at_ms.map_or(Deadline::Clear, Deadline::At);
            Some(vec![Intent::Base(text.clone(), ends)])
        }
        View::Members(members, at_ms) => {
            let members = members.iter().map(|(m, at_ms)| (*m, MemberDeadline::Set(*at_ms)));
            let mut intents = vec![Intent::Delete, Intent::Insert(members.collect())];
            intents.extend(at_ms.map(|at_ms| Intent::Expire(Some(at_ms))));
            Some(intents)
        }
    }
}

/// Returns a deletion for each key that has a visible value.
fn deletions(key_ids: impl Iterator<Item = KeyId>, views: &Views) -> Intents {
    let seen = key_ids.filter(|key_id| views[key_id] != View::Nothing);
    seen.map(|key_id| (key_id, vec![Intent::Delete])).collect()
}

fn swap(views: &Views) -> Intents {
    let mut intents = Vec::new();
    for (a, b) in key_ids_in(0).zip(key_ids_in(1)) {
        for (key_id, other) in [(a, b), (b, a)] {
            let mut writes = deletions([key_id].into_iter(), views);
            let mut writes = writes.pop().map(|(_, writes)| writes).unwrap_or_default();
            writes.extend(writes_to_copy(&views[&other]).unwrap_or_default());
            if !writes.is_empty() {
                intents.push((key_id, writes));
            }
        }
    }
    intents
}

/// Returns the keys that a command names.
fn key_ids_of(command: &Command) -> Vec<KeyId> {
    match *command {
        Command::Copy { from, to } | Command::Rename { from, to } => vec![from, to],
        Command::SetPair { .. } | Command::CountPair | Command::DeletePair => PAIR_KEY_IDS.into(),
        Command::Count { key_id, .. }
        | Command::CountFloat { key_id, .. }
        | Command::CountZero { key_id }
        | Command::Set { key_id, .. }
        | Command::Append { key_id }
        | Command::Insert { key_id, .. }
        | Command::Remove { key_id, .. }
        | Command::Pop { key_id, .. }
        | Command::ExpireMember { key_id, .. }
        | Command::Expire { key_id, .. }
        | Command::Delete { key_id }
        | Command::Store { key_id, .. } => vec![key_id],
        Command::Flush { db } => key_ids_in(db).collect(),
        Command::Swap => key_ids_in(0).chain(key_ids_in(1)).collect(),
        Command::FlushAll => (0..KEY_IDS).collect(),
        Command::Typed { key_id, .. } | Command::TouchPair { key_id } => vec![key_id],
        Command::Delivery { .. } => Vec::new(),
    }
}

fn members_of(mask: u8) -> impl Iterator<Item = u8> {
    (0..MEMBERS).filter(move |member| mask & (1 << member) != 0)
}

fn absolute(ends: Deadline, now_ms: u64) -> Deadline {
    match ends {
        Deadline::At(in_ms) => Deadline::At(now_ms + in_ms),
        other => other,
    }
}

fn member_ends(ends: MemberTtl, now_ms: u64) -> MemberDeadline {
    match ends {
        MemberTtl::Keep => MemberDeadline::Keep,
        MemberTtl::In(in_ms) => MemberDeadline::Set(in_ms.map(|ms| now_ms + ms)),
        MemberTtl::IfNew(in_ms) => MemberDeadline::IfNew(now_ms + in_ms),
    }
}
