//! The merge rules, stated over sets of events instead of merged states. What a user sees follows
//! from the events that a node has seen, and from what each of these events had seen.

use headcount_base::Tag;
use headcount_crdt::Kind;
use std::collections::{BTreeMap, BTreeSet};

/// The events that a node has seen, by their index in the history.
pub type Seen = BTreeSet<usize>;

/// One command, on the node that executed it.
#[derive(Clone, Debug)]
pub struct Event {
    tag: Tag,
    /// Everything that the node had seen before the command.
    seen: Seen,
    what: What,
    /// The key generations that the command wrote to.
    generations: Vec<Tag>,
    /// The key generations whose deadline the command wrote, with the new deadline.
    ends: Vec<(Tag, Option<u64>)>,
    /// The key generations from which the command removed the deadlines that it had seen, by a
    /// write to a key of which nothing was visible.
    silenced: Vec<Tag>,
    /// Whether the key had no value of this type before the command.
    birth: bool,
    /// For each generation in which the command has left a member's deadline alone, the stamp at
    /// which that was set.
    kept: BTreeMap<Tag, u64>,
}

#[derive(Clone, Debug, PartialEq)]
pub enum What {
    Add(i128),
    /// SET: writes a base and resets everything that was seen.
    Base(String),
    /// Writes a base without resetting anything: `INCRBY k 0` on a missing key.
    Zero,
    Insert(u8, Option<u64>),
    /// SEXPIRE: gives a member another deadline, but does not add it.
    ExpireMember(u8, Option<u64>),
    /// The insertions and deadlines of the removed member that the command had seen.
    Remove(Seen),
    Expire,
    Delete,
}

/// What a user sees of a key.
#[derive(Clone, Debug, PartialEq)]
pub enum View {
    Nothing,
    Text(String, Option<u64>),
    /// The members, each with its deadline, and the deadline of the key.
    Members(BTreeMap<u8, Option<u64>>, Option<u64>),
}

/// The generations that a command wrote to, those whose deadline it wrote, and those whose
/// deadline it removed.
type Touched = (Vec<Tag>, Vec<(Tag, Option<u64>)>, Vec<Tag>);

/// Every event on every node.
#[derive(Default)]
pub struct History {
    events: Vec<Event>,
}

impl History {
    pub fn view(&self, seen: &Seen, now_ms: u64) -> View {
        let mut living = Vec::new();
        for generation in self.present(seen, now_ms) {
            if self.is_string(seen, generation) {
                living.push((self.created(seen, generation, Kind::String), Kind::String));
            }
            if !self.members(seen, generation, now_ms).is_empty() {
                living.push((self.created(seen, generation, Kind::Set), Kind::Set));
            }
        }
        let expires_at_ms = self.expires_at_ms(seen, now_ms);
        match living.into_iter().max() {
            None => View::Nothing,
            Some((_, Kind::String)) => View::Text(self.string(seen, now_ms), expires_at_ms),
            Some((_, _)) => View::Members(self.union(seen, now_ms), expires_at_ms),
        }
    }

    /// Records an INCRBY.
    pub fn add(&mut self, tag: Tag, now_ms: u64, seen: &mut Seen, by: i128) {
        let what = match by == 0 && self.view(seen, now_ms) == View::Nothing {
            true => What::Zero,
            false => What::Add(by),
        };
        let (generation, ends) = self.writable(seen, now_ms);
        let birth = what == What::Zero || !self.is_string(seen, generation);
        let silenced = self.begun(seen, now_ms);
        self.happen(tag, seen, what, (vec![generation], ends, silenced), birth);
    }

    /// Records a SET. With [`Ends::Keep`] the deadline stays (KEEPTTL).
    pub fn set(&mut self, tag: Tag, now_ms: u64, seen: &mut Seen, string: &str, ends: Ends) {
        let (generation, mut written) = self.writable(seen, now_ms);
        if let Ends::Write(at_ms) = ends {
            written = self
                .present(seen, now_ms)
                .into_iter()
                .map(|generation| (generation, at_ms))
                .collect();
            if !written.iter().any(|(known, _)| *known == generation) {
                written.push((generation, at_ms));
            }
        }
        let silenced = self.begun(seen, now_ms);
        self.happen(
            tag,
            seen,
            What::Base(string.into()),
            (vec![generation], written, silenced),
            true,
        );
    }

    /// Records a SADD or SADDEX.
    pub fn insert(
        &mut self,
        tag: Tag,
        now_ms: u64,
        seen: &mut Seen,
        name: u8,
        deadline: InsertEnds,
    ) {
        let present = self.union(seen, now_ms).get(&name).copied();
        let at_ms = match (deadline, present) {
            (InsertEnds::Keep, present) => present.flatten(),
            (InsertEnds::Set(at_ms), _) => at_ms,
            (InsertEnds::IfNew(_), Some(present)) => present,
            (InsertEnds::IfNew(at_ms), None) => Some(at_ms),
        };
        // The member is written in every generation that shows it, so that its latest deadline
        // counts in all of them.
        let mut generations = self.present(seen, now_ms);
        generations
            .retain(|generation| self.members(seen, *generation, now_ms).contains_key(&name));
        let (generation, ends) = self.writable(seen, now_ms);
        let birth = self.members(seen, generation, now_ms).is_empty();
        if !generations.contains(&generation) {
            generations.push(generation);
        }
        let silenced = self.begun(seen, now_ms);
        let kept = generations.iter().filter_map(|of| {
            let had = self.members(seen, *of, now_ms).remove(&name);
            let set_at = self.writes(seen, *of, name).map(|it| it.0).max().unwrap_or(0);
            let clears = matches!(deadline, InsertEnds::Set(_)) && set_at > 0;
            // A new member overrides the deadlines that its node has seen.
            let set_at = set_at + u64::from(had.is_none() && set_at > 0);
            (had.flatten() == at_ms && !clears).then_some((*of, set_at))
        });
        let (kept, id) = (kept.collect(), self.events.len());
        self.happen(tag, seen, What::Insert(name, at_ms), (generations, ends, silenced), birth);
        self.events[id].kept = kept;
    }

    /// Records a SEXPIRE or SPERSIST, which have no effect on what is no member.
    pub fn expire_member(
        &mut self,
        tag: Tag,
        now_ms: u64,
        seen: &mut Seen,
        name: u8,
        at_ms: Option<u64>,
    ) {
        let mut generations = self.present(seen, now_ms);
        generations
            .retain(|generation| self.members(seen, *generation, now_ms).contains_key(&name));
        let touched = (generations, Vec::new(), Vec::new());
        self.happen(tag, seen, What::ExpireMember(name, at_ms), touched, false);
    }

    /// Records a SREM.
    pub fn remove(&mut self, tag: Tag, now_ms: u64, seen: &mut Seen, name: u8) {
        let mut generations = self.present(seen, now_ms);
        generations
            .retain(|generation| self.members(seen, *generation, now_ms).contains_key(&name));
        let is_it = |id: &usize| match self.events[*id].what {
            What::Insert(of, _) | What::ExpireMember(of, _) => of == name,
            _ => false,
        };
        let removed = seen.iter().copied().filter(is_it).collect();
        self.happen(tag, seen, What::Remove(removed), (generations, Vec::new(), Vec::new()), false);
    }

    /// Records an EXPIRE or PERSIST.
    pub fn expire(&mut self, tag: Tag, now_ms: u64, seen: &mut Seen, at_ms: Option<u64>) {
        let ends =
            self.present(seen, now_ms).into_iter().map(|generation| (generation, at_ms)).collect();
        self.happen(tag, seen, What::Expire, (Vec::new(), ends, Vec::new()), false);
    }

    /// Records a DEL.
    pub fn delete(&mut self, tag: Tag, seen: &mut Seen) {
        self.happen(tag, seen, What::Delete, (Vec::new(), Vec::new(), Vec::new()), false);
    }

    fn happen(
        &mut self,
        tag: Tag,
        seen: &mut Seen,
        what: What,
        (generations, ends, silenced): Touched,
        birth: bool,
    ) {
        let seen_before = seen.clone();
        self.events.push(Event {
            tag,
            seen: seen_before,
            what,
            generations,
            ends,
            silenced,
            birth,
            kept: BTreeMap::new(),
        });
        seen.insert(self.events.len() - 1);
    }

    fn heard<'h>(&'h self, seen: &'h Seen) -> impl Iterator<Item = (usize, &'h Event)> {
        seen.iter().map(|id| (*id, &self.events[*id]))
    }

    /// Returns the generation that a write goes to, and the deadline that the write copies if it
    /// opens this generation.
    fn writable(&self, seen: &Seen, now_ms: u64) -> (Tag, Vec<(Tag, Option<u64>)>) {
        let Some(newest) = self.generations(seen).last().copied() else {
            return (Tag::NEVER, Vec::new());
        };
        if !self.is_past(seen, newest, now_ms) {
            return (newest, Vec::new());
        }
        let opened = self.deadline(seen, newest).map_or(Tag::NEVER, |(tag, _)| tag);
        let beside =
            self.expires_at_ms(seen, now_ms).filter(|_| self.begun(seen, now_ms).is_empty());
        (opened, beside.map(|at_ms| (opened, Some(at_ms))).into_iter().collect())
    }

    /// Returns the generations that a write starts again without a deadline: all of them if
    /// nothing of the key is visible.
    fn begun(&self, seen: &Seen, now_ms: u64) -> Vec<Tag> {
        match self.view(seen, now_ms) {
            View::Nothing => self.present(seen, now_ms),
            _ => Vec::new(),
        }
    }

    fn generations(&self, seen: &Seen) -> BTreeSet<Tag> {
        let written = |(_, event): (usize, &Event)| {
            let ends: Vec<Tag> = event.ends.iter().map(|(generation, _)| *generation).collect();
            event.generations.iter().copied().chain(ends).collect::<Vec<_>>()
        };
        self.heard(seen).flat_map(written).collect()
    }

    fn present(&self, seen: &Seen, now_ms: u64) -> Vec<Tag> {
        let mut generations: Vec<Tag> = self.generations(seen).into_iter().collect();
        generations.retain(|generation| !self.is_past(seen, *generation, now_ms));
        generations
    }

    fn is_past(&self, seen: &Seen, generation: Tag, now_ms: u64) -> bool {
        self.deadline(seen, generation)
            .is_some_and(|(_, at_ms)| at_ms.is_some_and(|at| at <= now_ms))
    }

    /// Returns the latest deadline of a generation and the tag of the command that wrote it. The
    /// deadline is `None` if a deletion that had seen it removed it.
    fn deadline(&self, seen: &Seen, generation: Tag) -> Option<(Tag, Option<u64>)> {
        let on_life = |event: &Event| event.ends.iter().find(|(id, _)| *id == generation).copied();
        let words = self.heard(seen);
        let (id, tag, at_ms) = words
            .filter_map(|(id, event)| Some((id, event.tag, on_life(event)?.1)))
            .max_by_key(|(_, tag, _)| *tag)?;
        let silenced = self
            .heard(seen)
            .any(|(_, event)| event.silenced.contains(&generation) && event.seen.contains(&id));
        Some((tag, if silenced { None } else { at_ms }))
    }

    fn expires_at_ms(&self, seen: &Seen, now_ms: u64) -> Option<u64> {
        let present = self.present(seen, now_ms);
        let words = present
            .into_iter()
            .map(|generation| self.deadline(seen, generation).unwrap_or_default());
        words.max_by_key(|(tag, _)| *tag)?.1
    }

    /// Whether a DEL, SET or SREM that the node has seen had itself seen the event.
    fn is_reset(&self, seen: &Seen, id: usize) -> bool {
        self.heard(seen).any(|(_, event)| match &event.what {
            What::Delete | What::Base(_) => event.seen.contains(&id),
            What::Remove(removed) => {
                let shared = self.events[id]
                    .generations
                    .iter()
                    .any(|generation| event.generations.contains(generation));
                shared && removed.contains(&id)
            }
            _ => false,
        })
    }

    fn base<'h>(&'h self, seen: &'h Seen, generation: Tag) -> Option<(Tag, &'h str)> {
        let string = |what: &'_ What| matches!(what, What::Base(_) | What::Zero);
        let bases = self.heard(seen).filter(|(_, event)| event.generations.contains(&generation));
        let (id, event) =
            bases.filter(|(_, event)| string(&event.what)).max_by_key(|(_, event)| event.tag)?;
        let string = match &event.what {
            What::Base(string) => string.as_str(),
            _ => "0",
        };
        (!self.is_reset(seen, id)).then_some((event.tag, string))
    }

    /// Returns the increments in a generation that are not reset.
    fn counted(&self, seen: &Seen, generation: Tag) -> Vec<i128> {
        let counted = |(id, event): (usize, &Event)| match event.what {
            What::Add(by) if by != 0 && event.generations.contains(&generation) => {
                (!self.is_reset(seen, id)).then_some(by)
            }
            _ => None,
        };
        self.heard(seen).filter_map(counted).collect()
    }

    fn is_string(&self, seen: &Seen, generation: Tag) -> bool {
        self.base(seen, generation).is_some() || !self.counted(seen, generation).is_empty()
    }

    fn string(&self, seen: &Seen, now_ms: u64) -> String {
        let generations = self.present(seen, now_ms);
        let sum: i128 =
            generations.iter().flat_map(|generation| self.counted(seen, *generation)).sum();
        let counted =
            generations.iter().any(|generation| !self.counted(seen, *generation).is_empty());
        let base = generations.iter().filter_map(|generation| self.base(seen, *generation)).max();
        match base {
            Some((_, string)) => match string.parse::<i64>() {
                Ok(base) if counted => (i128::from(base) + sum).to_string(),
                _ => string.into(),
            },
            None => sum.to_string(),
        }
    }

    /// The writes of a member that are not reset: when the deadline was set, the command's tag, the
    /// deadline, and whether the command has added the member.
    fn writes<'h>(
        &'h self,
        seen: &'h Seen,
        generation: Tag,
        name: u8,
    ) -> impl Iterator<Item = (u64, Tag, Option<u64>, bool)> {
        self.heard(seen).filter_map(move |(id, event)| {
            let (What::Insert(of, at_ms) | What::ExpireMember(of, at_ms)) = event.what else {
                return None;
            };
            let set_at = event.kept.get(&generation).copied().unwrap_or(event.tag.stamp.0);
            let adds = matches!(event.what, What::Insert(..));
            let replica = if adds { event.tag.replica } else { event.tag.replica.for_deadlines() };
            (of == name && event.generations.contains(&generation) && !self.is_reset(seen, id))
                .then_some((set_at, Tag { replica, ..event.tag }, at_ms, adds))
        })
    }

    /// Returns the members of a generation that have not expired at `now_ms`. The deadline that
    /// was set last counts, unless the member was added after it had passed.
    fn members(&self, seen: &Seen, generation: Tag, now_ms: u64) -> BTreeMap<u8, Option<u64>> {
        let names = self.heard(seen).filter_map(|(_, event)| match event.what {
            What::Insert(name, _) => Some(name),
            _ => None,
        });
        let words = names.collect::<BTreeSet<_>>().into_iter().filter_map(|name| {
            let writes: Vec<_> = self.writes(seen, generation, name).collect();
            let added = writes.iter().filter(|it| it.3).map(|it| it.1.stamp).max()?;
            let (set_at, _, at_ms, _) = *writes.iter().max()?;
            let had_passed = added.0 > set_at && at_ms.is_some_and(|it| it <= added.ms());
            Some((name, if had_passed { writes.iter().max_by_key(|it| it.1)?.2 } else { at_ms }))
        });
        words.filter(|(_, at_ms)| at_ms.is_none_or(|at| at > now_ms)).collect()
    }

    fn union(&self, seen: &Seen, now_ms: u64) -> BTreeMap<u8, Option<u64>> {
        let present = self.present(seen, now_ms);
        present.into_iter().flat_map(|generation| self.members(seen, generation, now_ms)).collect()
    }

    /// Returns when a generation last took on a type.
    fn created(&self, seen: &Seen, generation: Tag, kind: Kind) -> headcount_base::Stamp {
        let births = self.heard(seen).filter(|(_, event)| {
            let string = matches!(event.what, What::Add(_) | What::Base(_) | What::Zero);
            let set = matches!(event.what, What::Insert(..));
            event.birth
                && event.generations.contains(&generation)
                && (if kind == Kind::String { string } else { set })
        });
        births.map(|(_, event)| event.tag.stamp).max().unwrap_or_default()
    }
}

/// What SET does with the deadline of the key.
#[derive(Clone, Copy)]
pub enum Ends {
    Keep,
    Write(Option<u64>),
}

/// What SADD and SADDEX do with the deadline of the member.
#[derive(Clone, Copy)]
pub enum InsertEnds {
    Keep,
    Set(Option<u64>),
    IfNew(u64),
}
