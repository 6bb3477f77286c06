//! Scores as the values of a sorted set's members.

use super::share::{ScoreCell, ScoreShare};
use super::{Score, ScoreForm, ScoreOrder, restored, retired};
use crate::canonical::hash_with_tag;
use crate::wire::{Decoder, Encoder};
use crate::{
    Ages, Collection, FoldChange, Key, LocalContribution, LocalScore, Packer, Unpacker, Value,
    Write,
};
use crate::{Counting, Mergeable, Packable, PackedValue};
use headcount_base::codec::Malformed;
use headcount_base::{Replica, Stamp, Tag};

/// A sorted set: members with scores, in the order of their scores.
pub type SortedSet = Collection<Score>;

impl Score {
    /// Whether no replica has written the value.
    pub(super) fn is_blank(&self) -> bool {
        matches!(&self.0, ScoreForm::Shared(shares) if shares.is_empty())
    }

    /// The increments of the replica `me` alone.
    pub fn own(&self, me: Replica) -> LocalContribution {
        let cell = self.shares(|shares| shares.get(me).map(|share| share.cell));
        let score = cell.filter(ScoreCell::exists).map(|ScoreCell { opened, seq, sum, .. }| {
            Box::new(LocalScore { opened, seq, sum: sum.bits() })
        });
        LocalContribution { score, ..LocalContribution::default() }
    }
}

impl Value for Score {
    type Index = ScoreOrder;
    type Series = ();

    fn joined(key: &Key, write: &Write) -> Box<SortedSet> {
        Collection::joined(key, write, |name, _, all: &mut Score| {
            all.write(write.tag, key.score(write.now_ms, name).unwrap_or_default());
        })
    }
}

impl Mergeable for Score {
    fn reset(&mut self) {
        self.change(|shares| shares.values_mut().for_each(ScoreShare::reset));
    }

    fn merge(&mut self, other: &Score) {
        match (&self.0, &other.0) {
            (ScoreForm::Written { tag: mine, .. }, ScoreForm::Written { tag, .. })
                if mine.replica == tag.replica && !tag.replica.is_for_folds() =>
            {
                if tag.stamp > mine.stamp {
                    self.clone_from(other);
                }
                return;
            }
            (
                _,
                ScoreForm::Written { tag: Tag { replica, .. }, .. }
                | ScoreForm::Counted { replica, .. },
            ) if self.is_blank() && !replica.is_for_folds() => {
                return self.clone_from(other);
            }
            _ if *self == *other => return,
            _ => {}
        }
        self.change(|mine| {
            mine.reserve(other.cell_count().saturating_sub(mine.len()));
            other
                .for_each_share(|by, theirs| mine.get_or_insert_with(by, || *theirs).merge(theirs));
            if mine.has_folds() {
                retired::reset_void_proposals(mine);
            }
        });
    }

    fn digest(&self, seed: u64) -> u64 {
        let living = |share: &ScoreShare| {
            let mut share = *share;
            share.collect().then_some(share)
        };
        self.digest_of(seed, living)
    }

    fn max_stamp(&self) -> Stamp {
        let mut latest = Stamp::NEVER;
        self.for_each_share(|_, share| latest = latest.max(share.max_stamp()));
        latest
    }

    fn keep_writes_of(&mut self, is_kept: &dyn Fn(Replica) -> bool) {
        self.change(|shares| shares.retain(|replica, _| is_kept(replica)));
    }
}

impl Counting for Score {
    const COUNTS: bool = true;

    #[inline]
    fn has_value(&self) -> bool {
        match &self.0 {
            ScoreForm::Written { .. } | ScoreForm::Counted { .. } => true,
            ScoreForm::Shared(shares) => shares.iter().any(|(_, share)| share.has_value()),
        }
    }

    fn reset_expired(&mut self, at: Stamp) {
        self.change(|shares| shares.values_mut().for_each(|share| share.reset_before(at)));
    }

    fn collect(&mut self) {
        if self.has_tombstones() {
            self.change(|shares| {
                shares.values_mut().for_each(|share| _ = share.collect());
                shares.retain(|_, share| share.has_value());
            });
        }
    }

    fn tombstones_hash(&self) -> u64 {
        if !self.has_tombstones() {
            return 0;
        }
        self.digest_of(0, |share| share.has_tombstones().then(|| share.tombstone())).max(1)
    }

    #[inline]
    fn reset_mark(&self) -> u64 {
        let ScoreForm::Shared(shares) = &self.0 else { return 0 };
        let reset = shares.iter().filter(|(_, share)| share.has_tombstones());
        reset.fold(0, |hash, (replica, share)| {
            let ScoreShare { base, cell } = share.tombstone();
            let hash = hash_with_tag(hash, Tag::new(base.stamp, replica));
            match cell.exists() {
                true => hash_with_tag(hash ^ cell.seq_reset, Tag::new(cell.opened, replica)),
                false => hash,
            }
        })
    }

    fn only_tombstones(&self) -> Score {
        let ScoreForm::Shared(shares) = &self.0 else { return Score::default() };
        let dead = shares.iter().map(|(replica, share)| (replica, share.tombstone()));
        Score::of(dead.filter(|(_, dead)| *dead != ScoreShare::default()).collect())
    }

    fn ages(&self) -> Option<Ages> {
        self.shares(restored::ages)
    }

    fn for_each_base(&self, visit: &mut dyn FnMut(Tag)) {
        match &self.0 {
            ScoreForm::Written { tag, .. } => visit(*tag),
            ScoreForm::Counted { .. } => {}
            ScoreForm::Shared(shares) => {
                let live = shares.iter().filter(|(_, share)| share.base.score.is_some());
                live.for_each(|(replica, share)| visit(Tag::new(share.base.stamp, replica)));
            }
        }
    }

    fn drop_reset_bases(&mut self, is_meant: &dyn Fn(Tag) -> bool) {
        self.change(|shares| {
            shares.retain(|replica, ScoreShare { base, cell }| {
                base.score.is_some() || cell.exists() || !is_meant(Tag::new(base.stamp, replica))
            });
        });
    }

    fn restored(&self, theirs: &Score, after: Stamp) -> Score {
        self.shares(|mine| theirs.shares(|theirs| restored::restored(mine, theirs, after)))
    }

    fn unrestored(&self, theirs: &Score, upto: Stamp) -> Score {
        self.shares(|mine| theirs.shares(|theirs| restored::unrestored(mine, theirs, upto)))
    }

    fn fold_change(&self, change: FoldChange<'_>, other: &Score) -> Option<Score> {
        retired::change_of(self, change, other)
    }

    fn exceeds(&self, me: Replica, known: Option<&Score>) -> bool {
        let cell = |score: &Score| score.shares(|shares| shares.get(me).map(|share| share.cell));
        let known = known.and_then(cell);
        cell(self).is_some_and(|cell| match known {
            None => !cell.is_reset(),
            Some(known) => (cell.opened, cell.seq) > (known.opened, known.seq),
        })
    }
}

impl Packable for Score {
    const SCORE_OF: Option<fn(PackedValue<'_>) -> f64> = Some(Score::of_packed);

    fn for_each_writer(&self, visit: &mut dyn FnMut(Replica)) {
        match &self.0 {
            ScoreForm::Written { tag: Tag { replica, .. }, .. }
            | ScoreForm::Counted { replica, .. } => visit(*replica),
            ScoreForm::Shared(shares) => shares.iter().for_each(|(replica, _)| visit(replica)),
        }
    }

    fn heap_bytes(&self) -> usize {
        match &self.0 {
            ScoreForm::Written { .. } | ScoreForm::Counted { .. } => 0,
            ScoreForm::Shared(shares) => shares.heap_bytes(),
        }
    }

    fn encode(&self, out: &mut Encoder) {
        Score::encode(self, out);
    }

    fn pack(&self, out: &mut Packer<'_>) -> Option<u8> {
        self.pack_form(out)
    }

    #[inline]
    fn packs_resets(&self) -> bool {
        self.has_tombstones()
    }

    fn unpack(from: &Unpacker<'_>) -> Score {
        Score::unpack_form(from)
    }

    fn decode(from: &mut Decoder<'_>) -> Result<Score, Malformed> {
        Score::decode(from)
    }
}
