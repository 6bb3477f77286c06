//! Counts in all the types that have counter cells.

use crate::life::cluster::SimulatedCluster;
use headcount_store::{AccessError, KeyRef, Keys, Missing};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shape {
    Integer,
    Decimal,
    Field,
    Score,
}

pub const SHAPES: [Shape; 4] = [Shape::Integer, Shape::Decimal, Shape::Field, Shape::Score];

/// A count and its number. Three fields or scores share a key.
#[derive(Clone, Copy, Debug)]
pub struct Count(pub Shape, pub usize);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verb {
    Read,
    Increment,
    Delete,
}

impl Count {
    pub fn key(self) -> String {
        let Count(shape, number) = self;
        format!(
            "{shape:?}:{}",
            if matches!(shape, Shape::Field | Shape::Score) { number / 3 } else { number }
        )
    }

    /// Returns the value before the request; `None` if the node serves no clients.
    pub fn run(
        self,
        cluster: &mut SimulatedCluster,
        node: usize,
        verb: Verb,
    ) -> Option<Option<i64>> {
        cluster.with_key(node, &self.key(), |keys, key| {
            self.execute(keys, key, verb).expect("a count")
        })
    }

    fn execute(
        self,
        keys: &mut Keys<'_>,
        key: KeyRef<'_>,
        verb: Verb,
    ) -> Result<Option<i64>, AccessError> {
        let member = &[b'a' + (self.1 % 3) as u8];
        let parse = |bytes: &[u8]| String::from_utf8_lossy(bytes).parse().expect("an integer");
        let before = match self.0 {
            Shape::Integer | Shape::Decimal => keys.string(key)?.map(|it| parse(&it)),
            Shape::Field => keys.hash(key)?.and_then(|it| it.get(member).map(|it| parse(&it))),
            Shape::Score => keys.sorted(key)?.and_then(|it| it.score(member)).map(|it| it as i64),
        };
        let (next, new) = (before.unwrap_or(0) + 1, Missing::Create);
        match (verb, self.0) {
            (Verb::Read, _) => {}
            (Verb::Increment, Shape::Integer) => _ = keys.add(key, 1)?,
            (Verb::Increment, Shape::Decimal) => keys.move_number_to(key, &next.to_string())?,
            (Verb::Increment, Shape::Field) => {
                _ = keys.edit_hash(key, new, |it| it.add(member, 1))?
            }
            (Verb::Increment, Shape::Score) => {
                _ = keys.edit_sorted(key, new, |it| it.count_to(member, next as f64))?
            }
            (Verb::Delete, Shape::Field) => {
                _ = keys.edit_hash(key, Missing::Skip, |it| it.remove(member))?
            }
            (Verb::Delete, Shape::Score) => {
                _ = keys.edit_sorted(key, Missing::Skip, |it| it.remove(member))?
            }
            (Verb::Delete, _) => _ = keys.delete(key),
        }
        Ok(before)
    }
}
