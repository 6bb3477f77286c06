//! Scores as the values of a sorted set's members.

use super::{Score, ScoreOrder};
use crate::wire::{Decoder, Encoder};
use crate::{
    Collection, DeliveredWrites, Index, Key, LocalContribution, MemberDeadline, Packer, Unpacker,
    Value, Write,
};
use headcount_base::codec::Malformed;
use headcount_base::{Replica, Stamp};

/// A sorted set: members with scores, in the order of their scores.
pub type SortedSet = Collection<Score>;

impl Value for Score {
    const COUNTS: bool = true;

    type Index = ScoreOrder;
    type Series = ();

    fn joined(key: &Key, write: &Write) -> Box<SortedSet> {
        let mut joined = Box::<SortedSet>::default();
        for set in key.members::<Score>(write.now_ms) {
            for name in set.iter() {
                if let Some(score) = key.score(write.now_ms, name) {
                    let deadline = MemberDeadline::Set(set.deadline_ms(name).flatten());
                    joined.change(write, name, deadline, |value| value.write(write.tag, score));
                }
            }
        }
        joined
    }

    fn has_value(&self) -> bool {
        self.get().is_some()
    }

    fn is_blank(&self) -> bool {
        Score::is_blank(self)
    }

    fn reset(&mut self) {
        Score::reset(self);
    }

    fn merge(&mut self, other: &Score) {
        Score::merge(self, other);
    }

    fn collect(&mut self) {
        Score::collect(self);
    }

    fn tombstones_hash(&self) -> u64 {
        Score::tombstones_hash(self)
    }

    fn only_tombstones(&self) -> Score {
        Score::only_tombstones(self)
    }

    fn digest(&self, seed: u64) -> u64 {
        Score::digest(self, seed)
    }

    fn max_stamp(&self) -> Stamp {
        Score::max_stamp(self)
    }

    fn own(&self, me: Replica) -> LocalContribution {
        LocalContribution {
            score: Score::own(self, me).map(Box::new),
            ..LocalContribution::default()
        }
    }

    fn undelivered(&self, delivered: &DeliveredWrites<'_>, theirs: Option<&Score>) -> Score {
        Score::undelivered(self, delivered, theirs)
    }

    fn written_by(&self, node: u32) -> Score {
        Score::written_by(self, node)
    }

    fn exceeds(&self, me: Replica, known: Option<&Score>) -> bool {
        Score::exceeds(self, me, known)
    }

    fn heap_bytes(&self) -> usize {
        Score::heap_bytes(self)
    }

    fn encode(&self, out: &mut Encoder) {
        Score::encode(self, out);
    }

    fn pack(&self, out: &mut Packer<'_>) -> Option<u8> {
        self.pack_form(out)
    }

    fn unpack(from: &Unpacker<'_>) -> Score {
        Score::unpack_form(from)
    }

    fn decode(from: &mut Decoder<'_>) -> Result<Score, Malformed> {
        Score::decode(from)
    }
}

impl Index<Score> for ScoreOrder {
    fn add_member(&mut self, name: &[u8], score: &Score) {
        if let Some(score) = score.get() {
            self.insert(score, name);
        }
    }

    fn remove_member(&mut self, name: &[u8], score: &Score) {
        if let Some(score) = score.get() {
            self.remove(score, name);
        }
    }

    fn heap_bytes(&self) -> usize {
        ScoreOrder::heap_bytes(self)
    }
}
