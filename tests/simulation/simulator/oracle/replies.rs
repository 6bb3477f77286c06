//! What one server would show of a string or a set, with or without deadlines.

use super::super::keys::{KeyId, Use, show, use_of};
use super::super::plan::NodeIndex;
use super::super::world::World;
use super::contents::View;
use super::history::{Effect, EventId};
use super::recorder::Intent;
use headcount_base::number::parse_i64;
use headcount_crdt::{Deadline, MemberDeadline};
use std::collections::BTreeMap;

/// What a client has seen of a key around a command.
#[derive(Clone, Debug)]
pub struct Replied {
    /// The last event of the command on the key.
    pub id: EventId,
    /// The Unix time by the clock of the node.
    pub now_ms: u64,
    pub before: View,
    pub after: View,
}

impl Intent {
    /// Whether the key, or one of its members, gets a deadline.
    pub fn sets_deadline(&self) -> bool {
        match self {
            Intent::Base(_, Deadline::At(_)) | Intent::Expire(Some(_)) => true,
            Intent::Insert(members) => members.iter().any(|(_, it)| deadline(*it, None).is_some()),
            _ => false,
        }
    }
}

/// The deadline of a member that is added. `present` is its deadline so far, if it exists.
fn deadline(given: MemberDeadline, present: Option<Option<u64>>) -> Option<u64> {
    match given {
        MemberDeadline::Keep | MemberDeadline::Repeat(_) => present.flatten(),
        MemberDeadline::Set(at_ms) | MemberDeadline::Change(at_ms) => at_ms,
        MemberDeadline::IfNew(at_ms) => present.unwrap_or(Some(at_ms)),
    }
}

impl View {
    fn expires_at_ms(&self) -> Option<u64> {
        match self {
            View::Nothing => None,
            View::Text(_, at_ms) | View::Members(_, at_ms) => *at_ms,
        }
    }

    fn of_members(members: BTreeMap<u8, Option<u64>>, at_ms: Option<u64>) -> View {
        if members.is_empty() { View::Nothing } else { View::Members(members, at_ms) }
    }

    /// What is left of the value at a Unix time.
    fn at(self, now_ms: u64) -> View {
        let lasts = |at_ms: &Option<u64>| at_ms.is_none_or(|at_ms| at_ms > now_ms);
        match self {
            _ if !lasts(&self.expires_at_ms()) => View::Nothing,
            View::Members(mut members, at_ms) => {
                members.retain(|_, at_ms| lasts(at_ms));
                View::of_members(members, at_ms)
            }
            other => other,
        }
    }

    /// The value after a write.
    fn after(self, intent: &Intent) -> View {
        let at_ms = self.expires_at_ms();
        let (text, mut members) = match self {
            View::Nothing => (None, BTreeMap::new()),
            View::Text(text, _) => (Some(text), BTreeMap::new()),
            View::Members(members, _) => (None, members),
        };
        match intent {
            Intent::Add(by) => {
                let number = text.and_then(|text| parse_i64(&text)).unwrap_or(0);
                View::Text((i128::from(number) + by).to_string().into_bytes(), at_ms)
            }
            Intent::Zero => View::Text(b"0".to_vec(), None),
            Intent::Base(text, Deadline::Keep) => View::Text(text.clone(), at_ms),
            Intent::Base(text, Deadline::Clear) => View::Text(text.clone(), None),
            Intent::Base(text, Deadline::At(at_ms)) => View::Text(text.clone(), Some(*at_ms)),
            Intent::Insert(added) => {
                for (member, given) in added {
                    members.insert(*member, deadline(*given, members.get(member).copied()));
                }
                View::of_members(members, at_ms)
            }
            Intent::Remove(member) => {
                members.remove(member);
                View::of_members(members, at_ms)
            }
            Intent::Expire(at_ms) => match text {
                Some(text) => View::Text(text, *at_ms),
                None => View::of_members(members, *at_ms),
            },
            Intent::Unset | Intent::Delete => View::Nothing,
        }
    }
}

impl Replied {
    /// Checks that a command has done on its own node what it does on one server. If a write that
    /// keeps the deadline has created the key with one, returns that deadline for
    /// [`World::check_kept_deadline`].
    pub fn check(&self, key_id: KeyId, intents: &[Intent]) -> Result<Option<u64>, String> {
        let Replied { before, after, .. } = self;
        let keeps = matches!(
            intents,
            [Intent::Add(_) | Intent::Zero | Intent::Insert(_) | Intent::Base(_, Deadline::Keep)]
        );
        let kept_ms = after.expires_at_ms().filter(|_| keeps && *before == View::Nothing);
        let kept = kept_ms.map(|at_ms| Intent::Expire(Some(at_ms)));
        let expected = intents.iter().chain(&kept).fold(before.clone(), View::after);
        // A set hides a string that another node has written at the same time, until it is empty.
        let is_revealed = use_of(key_id) == Use::Mixed
            && matches!(
                (intents, &expected, after),
                ([Intent::Remove(_)], View::Nothing, View::Text(..))
            );
        match *after == expected || is_revealed {
            true => Ok(kept_ms),
            false => {
                Err(format!("{} shows {after:?} after {intents:?} on {before:?}", show(key_id)))
            }
        }
    }
}

impl World {
    /// Checks a deadline that a key had as soon as a client of a node had created it, in the
    /// event `first` or later. On one server the key would have existed with that deadline. So an
    /// earlier command must have seen the deadline, and the node must lack an earlier write.
    pub fn check_kept_deadline(
        &self,
        (node, first): (NodeIndex, EventId),
        (key_id, at_ms): (KeyId, u64),
    ) -> Result<(), String> {
        let earlier = || self.history.of(key_id).filter(|(id, _)| *id < first);
        let of_typed = earlier().filter_map(|(_, event)| match &event.effect {
            Effect::Typed(done) => done.after.expires_at_ms,
            _ => None,
        });
        let replies = self.history.replies(key_id).iter().filter(|it| it.id < first);
        let mut seen = replies.filter_map(|it| it.after.expires_at_ms()).chain(of_typed);
        match seen.any(|it| it == at_ms)
            && !earlier().all(|(id, _)| self.is_known_to_have(node, id))
        {
            true => Ok(()),
            false => Err(format!("{} is created with the deadline {at_ms}", show(key_id))),
        }
    }

    /// Checks the last value of a key with deadlines. Each of those is one that a client has seen
    /// before. If no command has raced another, the value is that of one server.
    pub fn check_replies(&self, key_id: KeyId, view: &View) -> Result<(), String> {
        let replies = self.history.replies(key_id);
        let is_known = |at_ms| replies.iter().any(|it| it.after.expires_at_ms() == at_ms);
        let follows = |two: &[Replied]| {
            two[0].after.clone().at(two[1].now_ms) == two[1].before
                && two[0].now_ms <= two[1].now_ms
        };
        let has_seen_all = |(at, later): (usize, &Replied)| {
            replies[..at].iter().all(|earlier| self.has_seen(later.id, earlier.id))
        };
        let is_serial = replies.windows(2).all(follows)
            && replies.iter().enumerate().all(has_seen_all)
            && replies
                .iter()
                .all(|it| self.is_certain(it.id) && !self.history.event(it.id).is_alone);
        let expected =
            replies.last().map_or(View::Nothing, |it| it.after.clone().at(self.wall_ms()));
        let is_right = match is_serial {
            true => *view == expected,
            false => view.expires_at_ms().is_none() || is_known(view.expires_at_ms()),
        };
        is_right
            .then_some(())
            .ok_or_else(|| format!("{} shows {view:?} after {replies:#?}", show(key_id)))
    }
}
