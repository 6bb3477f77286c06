//! Requests on keys and members that come into use, expire, are deleted, and fall out of use.

use headcount_store::{
    AccessError, Deadline, End, KeyRef, Keys, MemberDeadline, MemberExpiry, Missing,
};
use headcount_testkit::random::Random;

/// The number of names that get most of the requests.
const RECENT: usize = 24;

#[derive(Clone, Copy, Debug)]
enum Shape {
    Counter,
    Session,
    Queue,
    Room,
    Member,
    Field,
    Score,
}

#[derive(Clone, Copy, Debug)]
enum Verb {
    Read,
    Write,
    /// Sets a deadline in so many milliseconds, after a write or only if the name exists.
    WriteFor(u64),
    Renew(u64),
    Delete,
}

#[derive(Debug)]
pub struct Request {
    pub number: usize,
    shape: Shape,
    verb: Verb,
}

#[derive(Default)]
pub struct Names {
    requests: usize,
}

impl Names {
    pub fn draw(&mut self, random: &mut Random) -> Request {
        self.requests += 1;
        let among = if random.chance(300) { self.count() } else { RECENT };
        let number = self.count() - 1 - random.index(among);
        let most_ms = random.pick(&[1_000, 1_000, 5_000, 20_000]);
        let ttl_ms = random.between(200, most_ms);
        let verbs =
            [Verb::Read, Verb::Write, Verb::WriteFor(ttl_ms), Verb::Renew(ttl_ms), Verb::Delete];
        Request::new(number, verbs[random.weighted(&[1, 2, 4, 1, 2])])
    }

    pub fn reads(&self) -> impl Iterator<Item = Request> + use<> {
        (0..self.count()).map(|number| Request::new(number, Verb::Read))
    }

    fn count(&self) -> usize {
        RECENT + self.requests / 8
    }
}

impl Request {
    fn new(number: usize, verb: Verb) -> Request {
        use Shape::{Counter, Field, Member, Queue, Room, Score, Session};
        let shapes = [Counter, Session, Queue, Room, Member, Field, Score];
        Request { number, shape: shapes[number % shapes.len()], verb }
    }

    fn is_of_member(&self) -> bool {
        matches!(self.shape, Shape::Member | Shape::Field | Shape::Score)
    }

    pub fn key(&self) -> String {
        format!(
            "{:?}:{}",
            self.shape,
            if self.is_of_member() { self.number / 60 } else { self.number }
        )
    }

    /// Returns what the client sees before and after the request.
    pub fn run(&self, keys: &mut Keys<'_>, key: KeyRef<'_>) -> String {
        let member = self.number.to_string();
        let mut run = |member: &[u8]| -> Result<String, AccessError> {
            let before = self.read(keys, key, member)?;
            match self.verb {
                Verb::Write | Verb::WriteFor(_) => self.write(keys, key, member)?,
                Verb::Delete => self.delete(keys, key, member)?,
                Verb::Read | Verb::Renew(_) => {}
            }
            if let Verb::WriteFor(ttl_ms) | Verb::Renew(ttl_ms) = self.verb {
                let at_ms = Some(keys.now_ms() + ttl_ms);
                if self.is_of_member() {
                    keys.edit_deadlines(key, |all| all.set_deadline(member, at_ms))?;
                } else if keys.exists(key)? {
                    keys.set_deadline(key, at_ms);
                }
            }
            Ok(format!("{before:?}, then {:?}", self.read(keys, key, member)?))
        };
        run(member.as_bytes()).expect("the right type")
    }

    fn write(
        &self,
        keys: &mut Keys<'_>,
        key: KeyRef<'_>,
        member: &[u8],
    ) -> Result<(), AccessError> {
        let (now_ms, new) = (keys.now_ms(), Missing::Create);
        let (value, soon) = (now_ms.to_string(), MemberDeadline::Set(Some(now_ms + 1_500)));
        match self.shape {
            Shape::Counter => _ = keys.add(key, 1)?,
            Shape::Session => keys.set_string(key, value.as_bytes(), Deadline::Keep),
            Shape::Queue => {
                _ = keys.edit_list(key, new, |list| list.push(End::Right, value.as_bytes()))?
            }
            Shape::Room => {
                _ = keys.edit_set(key, new, |set| set.insert(&[(now_ms % 3) as u8], soon))?
            }
            Shape::Member => {
                _ = keys.edit_set(key, new, |set| set.insert(member, MemberDeadline::Keep))?
            }
            Shape::Field => _ = keys.edit_hash(key, new, |hash| hash.add(member, 1))?,
            Shape::Score => {
                keys.edit_sorted(key, new, |set| {
                    let score = set.view().score(member).unwrap_or(0.0);
                    set.count_to(member, score + 1.0)
                })?;
            }
        }
        Ok(())
    }

    fn delete(
        &self,
        keys: &mut Keys<'_>,
        key: KeyRef<'_>,
        member: &[u8],
    ) -> Result<(), AccessError> {
        match self.shape {
            Shape::Member => _ = keys.edit_set(key, Missing::Skip, |it| it.remove(member))?,
            Shape::Field => _ = keys.edit_hash(key, Missing::Skip, |it| it.remove(member))?,
            Shape::Score => _ = keys.edit_sorted(key, Missing::Skip, |it| it.remove(member))?,
            _ => _ = keys.delete(key),
        }
        Ok(())
    }

    /// The value and its deadline.
    fn read(
        &self,
        keys: &Keys<'_>,
        key: KeyRef<'_>,
        member: &[u8],
    ) -> Result<Option<(String, Option<u64>)>, AccessError> {
        let deadline =
            match self.is_of_member().then(|| keys.member_expiry_of(key, member)).transpose()? {
                None => keys.deadline(key)?,
                Some(None | Some(MemberExpiry::NotIn)) => None,
                Some(Some(MemberExpiry::Never)) => Some(None),
                Some(Some(MemberExpiry::At(at_ms))) => Some(Some(at_ms)),
            };
        let text = |bytes: &[u8]| bytes.escape_ascii().to_string();
        let value = match self.shape {
            Shape::Counter | Shape::Session => keys.string(key)?.map(|it| text(&it)),
            Shape::Queue => keys.list(key)?.map(|list| list.len().to_string()),
            Shape::Room => keys.set(key)?.map(|set| set.len().to_string()),
            Shape::Member => Some(String::new()),
            Shape::Field => keys.hash(key)?.and_then(|hash| hash.get(member).map(|it| text(&it))),
            Shape::Score => {
                keys.sorted(key)?.and_then(|set| set.score(member)).map(|it| it.to_string())
            }
        };
        Ok(value.zip(deadline))
    }
}
