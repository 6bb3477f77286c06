//! Moves old minutes of a history into their hours and days, and removes old buckets.
//!
//! A move subtracts from the minute what it adds to the hour and the day (H5). Readers add the
//! minutes to those, so no move changes a total: if two recorders move one minute, it becomes
//! negative, and is moved again. So is a minute that gets late increments or cancellations. Only
//! the removal of a minute can lose something, and it has to wait (H6).

use super::buckets::{Bucket, FieldName, GAUGE, HistoryField, Resolution};
use super::hash::{HashEdit, HashView};
use super::members::Missing;
use super::recorded::RecordedKeys;
use super::set::SetEdit;
use crate::key::{KeyRef, TOKENS, TRIM_HORIZONS};
use crate::table::{MINUTE_MS, TrimHorizons, TrimTimes};
use headcount_base::decimal::Decimal;
use headcount_base::is_planted;
use headcount_base::number::parse_i64;
use headcount_crdt::MemberDeadline::Keep;
use smallvec::SmallVec;

/// Number of fields that are moved or removed under one lock.
const TRIMMED_AT_ONCE: usize = 512;
/// An empty minute is removed only this long after its last change, when the logs have that.
const SETTLED_MS: u64 = MINUTE_MS;

/// Which nodes of the group have all that the recorder had written before its poll.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Confirmation {
    Minority,
    Majority,
    /// A majority has it, and all nodes have answered.
    NobodyAway,
}

/// What has to be done with an old field.
enum Trim {
    Remove,
    /// Move the sum of the minute that begins at this Unix time.
    Move(u64),
}

impl RecordedKeys<'_> {
    /// Moves or removes some fields that are older than their retention (H3). Returns the numbers
    /// of the fields that the history had, and of the changes. It has to be called again unless
    /// there were none.
    pub fn trim_history(&self, history: KeyRef<'_>, confirmation: Confirmation) -> (usize, usize) {
        let mut keys = self.open(&[history]);
        let Ok(Some(hash)) = keys.hash(history) else { return (0, 0) };
        // Readers whose clocks are a little behind still expect the buckets of the last minute.
        let kept_from_ms = Resolution::ALL
            .map(|it| it.kept_from_ms(self.rules, self.now_ms.saturating_sub(MINUTE_MS)));
        let trim_of = |field: &[u8]| match HistoryField::parse(field) {
            Some(HistoryField::LoneMinute(at_ms)) if at_ms < kept_from_ms[0] => {
                self.trim_of_minute(&hash, field, at_ms, confirmation)
            }
            Some(HistoryField::Bucket(_, it)) if !it.is_kept(&kept_from_ms) => Some(Trim::Remove),
            _ => (field == GAUGE && hash.len() == 1).then_some(Trim::Remove),
        };
        let old = hash.iter().filter_map(|it| Some((trim_of(it)?, FieldName::from(it))));
        let (fields, old) = (hash.len(), old.take(TRIMMED_AT_ONCE).collect::<Vec<_>>());
        let horizon_ms = self.keyspace.recording.trim_horizons.get(self.now_ms);
        let mut trimmed_ms = horizon_ms;
        for Bucket { resolution, period } in old.iter().flat_map(|(_, it)| self.buckets_of(it)) {
            if period.end_ms <= kept_from_ms[resolution as usize] {
                trimmed_ms[resolution as usize] =
                    period.end_ms.max(trimmed_ms[resolution as usize]);
            }
        }
        if trimmed_ms != horizon_ms {
            drop(keys);
            self.mark_trimmed(trimmed_ms);
            return (fields, 1);
        }
        for (trim, field) in &old {
            _ = keys.edit_hash(history, Missing::Skip, |hash| match *trim {
                Trim::Remove => _ = hash.remove(field),
                Trim::Move(at_ms) => {
                    let [_, longer @ ..] = Bucket::all_at(at_ms, &self.rules.history_zone);
                    let kept = longer.iter().filter(|it| it.is_kept(&kept_from_ms));
                    hash.move_sum(field, kept.map(Bucket::field));
                }
            });
        }
        (fields, old.len())
    }

    /// The buckets to which readers add a field.
    fn buckets_of(&self, field: &[u8]) -> SmallVec<Bucket, 3> {
        match HistoryField::parse(field) {
            Some(HistoryField::LoneMinute(at_ms)) => {
                Bucket::all_at(at_ms, &self.rules.history_zone).into()
            }
            Some(HistoryField::Bucket(_, bucket)) => SmallVec::from([bucket]),
            None => SmallVec::new(),
        }
    }

    /// Replaces the horizons of what was removed, before it is (H7).
    fn mark_trimmed(&self, trimmed_ms: TrimTimes) {
        let (set, new) = (KeyRef::new(TOKENS, TRIM_HORIZONS), TrimHorizons::members(trimmed_ms));
        let new: Vec<_> = new.collect();
        // No client can give this key another type.
        let _ = self.open(&[set]).edit_members(set, Missing::Create, |all: &mut SetEdit<'_>| {
            let old: Vec<_> = all.view().iter().map(<[u8]>::to_vec).collect();
            new.iter().for_each(|member| _ = all.change(member, Keep, |()| {}));
            old.iter().filter(|it| !new.contains(it)).for_each(|member| _ = all.remove(member));
        });
    }

    fn trim_of_minute(
        &self,
        hash: &HashView<'_>,
        field: &[u8],
        at_ms: u64,
        confirmation: Confirmation,
    ) -> Option<Trim> {
        if Decimal::parse(&hash.get(field)?).is_some_and(|sum| !sum.is_zero()) {
            return Some(Trim::Move(at_ms));
        }
        if !self.keyspace.has_peers() {
            return Some(Trim::Remove);
        }
        let changed_ms = hash.latest_tag(field)?.stamp.ms();
        // A node that is away may have repeated one of the minute's increments with ONCE.
        let tokens_end_ms = at_ms + MINUTE_MS + self.keyspace.recording.token_retention_ms();
        let is_final = match confirmation {
            Confirmation::Minority => false,
            Confirmation::Majority => tokens_end_ms < self.now_ms,
            Confirmation::NobodyAway => true,
        };
        (is_final && changed_ms + SETTLED_MS <= self.now_ms).then_some(Trim::Remove)
    }
}

impl HashEdit<'_> {
    /// Subtracts the value of a field from it, and adds that to other fields.
    fn move_sum(&mut self, from: &[u8], to: impl Iterator<Item = FieldName>) {
        let Some(value) = self.view().get(from).map(|value| value.to_vec()) else { return };
        let Some(sum) = Decimal::parse(&value) else { return };
        let (tag, integer) = (self.write.tag, parse_i64(&value).map(i128::from));
        match integer {
            _ if is_planted!(MovedMinuteRemovedAtOnce) => _ = self.remove(from),
            Some(sum) => self.add_to_sum(from, -sum),
            None => {
                let opposite = &Decimal::default() - &sum;
                self.change(from, Keep, |it| it.add_decimal(tag, &opposite));
            }
        }
        // A client may have written a value that increments do not change.
        if self.view().get(from).is_some_and(|after| *after == *value && integer.is_none()) {
            self.remove(from);
        }
        for field in to {
            match integer {
                Some(sum) => self.add_to_sum(&field, sum),
                None => _ = self.change(&field, Keep, |it| it.add_decimal(tag, &sum)),
            }
        }
    }
}
