//! A list of members with its latest events, and what a viewer gets of it next.

use super::names::{Names, bytes_of};
use crate::error::Failure;
use crate::json::text;
use crate::recorded::MemberEvent;
use serde::Serialize;
use serde_json::json;
use std::borrow::Cow;
use std::collections::VecDeque;
use std::ops::Bound::{Excluded, Unbounded};

/// A page ends with the member that reaches this size. It has at most 1,000 members.
const PAGE_BYTES: usize = 64_000;
/// Maximum size of the events that are kept for slow viewers.
const EVENTS_BYTES_MAX: usize = 256 << 10;

/// What the viewers of a key share.
pub(super) struct MemberList {
    /// Whether the key could be read; `None` until the first scan has ended.
    pub(super) status: Option<Result<(), Failure>>,
    pub(super) members: Names,
    /// The latest events that have changed `members`, the oldest first.
    events: VecDeque<MemberEvent>,
    events_bytes: usize,
    /// The number of the first of `events`. A viewer with a lower number needs the list.
    first_event: u64,
}

/// How far a viewer has read.
#[derive(Default)]
pub(super) struct Position {
    /// The last member that was sent, while further pages follow.
    page_end: Option<Vec<u8>>,
    next_event: u64,
}

/// The data of a message with members.
#[derive(Serialize)]
struct Page<'a> {
    first: bool,
    key: &'a str,
    last: bool,
    members: Vec<Cow<'a, str>>,
}

impl Position {
    pub(super) fn is_in_list(&self) -> bool {
        self.page_end.is_some()
    }
}

impl MemberList {
    pub(super) fn new(members: Names) -> MemberList {
        let events = VecDeque::new();
        MemberList { status: None, members, events, events_bytes: 0, first_event: 1 }
    }

    /// Applies an event. One that changes nothing is not sent to viewers.
    pub(super) fn apply(&mut self, event: MemberEvent) -> Result<(), Failure> {
        let has_changed = match event.is_join {
            true => self.members.insert(&event.member)?,
            false => self.members.remove(&event.member),
        };
        if has_changed {
            self.events_bytes += bytes_of(&event.member);
            self.events.push_back(event);
        }
        while self.events_bytes > EVENTS_BYTES_MAX
            && let Some(oldest) = self.events.pop_front()
        {
            self.events_bytes -= bytes_of(&oldest.member);
            self.first_event += 1;
        }
        Ok(())
    }

    /// Removes a member that is in the list, or adds one that is not. There is no event for that,
    /// so all viewers get the list again.
    pub(super) fn correct(&mut self, member: &[u8]) -> Result<(), Failure> {
        if !self.members.remove(member) {
            self.members.insert(member)?;
        }
        self.first_event = self.next_event() + 1;
        self.events.clear();
        self.events_bytes = 0;
        Ok(())
    }

    fn next_event(&self) -> u64 {
        self.first_event + self.events.len() as u64
    }

    /// Returns the name and the data of a viewer's next message; `None` if it is up to date.
    ///
    /// The list may change between two pages, so all events since the first page follow the last.
    pub(super) fn advance(
        &self,
        key: &str,
        position: &mut Position,
    ) -> Option<(&'static str, String)> {
        if !position.is_in_list() {
            if let Some(index) = position.next_event.checked_sub(self.first_event) {
                let event = self.events.get(usize::try_from(index).ok()?)?;
                position.next_event += 1;
                let data = json!({ "key": key, "member": text(&event.member), "at": event.at_ms });
                return Some((event.name(), data.to_string()));
            }
            position.next_event = self.next_event();
        }
        Some(("members", serde_json::to_string(&self.page(key, position)).ok()?))
    }

    fn page<'a>(&'a self, key: &'a str, position: &mut Position) -> Page<'a> {
        let after = position.page_end.take();
        let start = after.as_deref().map_or(Unbounded, Excluded);
        let mut rest = self.members.range::<[u8], _>((start, Unbounded));
        let (mut members, mut bytes) = (Vec::new(), 0);
        while let Some(member) = rest.next() {
            members.push(String::from_utf8_lossy(member));
            bytes += bytes_of(member);
            if bytes >= PAGE_BYTES {
                position.page_end = rest.next().map(|_| member.to_vec());
                break;
            }
        }
        Page { first: after.is_none(), key, last: !position.is_in_list(), members }
    }
}

#[cfg(test)]
mod tests {
    use super::super::names::Budget;
    use super::*;
    use serde_json::Value;
    use std::collections::BTreeSet;

    /// Applies up to `count` messages, as a page does.
    fn read(list: &MemberList, at: &mut Position, shown: &mut BTreeSet<Vec<u8>>, count: usize) {
        let bytes = |member: &Value| member.as_str().expect("a name").as_bytes().to_vec();
        for (name, data) in std::iter::from_fn(|| list.advance("k", at)).take(count) {
            let data: Value = serde_json::from_str(&data).expect("JSON");
            match name {
                "join" => shown.extend([bytes(&data["member"])]),
                "leave" => shown.retain(|member| *member != bytes(&data["member"])),
                _ => {
                    shown.retain(|_| data["first"] == false);
                    shown.extend(data["members"].as_array().expect("names").iter().map(bytes));
                }
            }
        }
    }

    #[test]
    fn a_viewer_of_any_speed_ends_up_with_the_list() {
        for changes_per_message in [1, 2, 7, 50, 400] {
            let mut list = MemberList::new(Names::new(&Budget::default()));
            let (mut position, mut shown) = (Position::default(), BTreeSet::new());
            for step in 1..=600 {
                // Four of these members fill a page, and 16 events the queue.
                let member = vec![b'A' + (step * 7 % 31) as u8; PAGE_BYTES / 4];
                match step % 190 {
                    0 => list.correct(&member),
                    _ => list.apply(MemberEvent { member, is_join: step % 3 > 0, at_ms: 0 }),
                }
                .expect("room");
                assert!(list.events.len() <= 16);
                read(&list, &mut position, &mut shown, (step % changes_per_message == 0).into());
                if step % 100 == 0 {
                    read(&list, &mut position, &mut shown, usize::MAX);
                    let members = list.members.iter().map(|it| &**it);
                    assert!(shown.iter().eq(members), "{changes_per_message}, step {step}");
                }
            }
        }
    }
}
