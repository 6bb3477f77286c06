//! ONCE with INCRBY, HINCRBY and ZINCRBY. Token *i* adds or subtracts 16^i, so a value shows how
//! often each token counts.

use super::{Deliveries, Turn, key, text};
use crate::simulator::allowances::Allowance;
use crate::simulator::generate::NEVER_REACHED_MS;
use crate::simulator::oracle::EventId;
use crate::simulator::world::World;
use headcount_base::Name;
use headcount_crdt::Deadline;
use headcount_resp::Protocol;
use headcount_store::{Counted, Increment, KeyRef, Keys, Missing, TokenRecord, once_tokens};

pub(super) const TOKENS: [&str; 12] =
    ["0", "1", "2", "3", "4", "5", "6", "7", "8", "9", "10", "11"];
/// The first tokens have keys of their own, and the others are in pages.
const KEYED_TOKENS: u32 = 4;
/// A token is not repeated once it has counted this often, so that it stays within its digit.
const RUNS_MAX: usize = 7;
pub(super) const NAMES: [&str; 3] = ["{pair:0}string", "{pair:0}hash", "{pair:0}scores"];
const MEMBER: &[u8] = b"member";

fn amount_of(token: u32) -> i64 {
    if token % 4 == 3 { -(16i64.pow(token)) } else { 16i64.pow(token) }
}

fn key_of(token: u32) -> KeyRef<'static> {
    key(NAMES[token as usize % NAMES.len()])
}

impl Deliveries {
    /// Runs ONCE as the command does. Returns false if the node has a record of the token.
    pub(super) fn count(&mut self, turn: &mut Turn<'_, '_>) -> Result<bool, String> {
        let token = turn.random.below(TOKENS.len() as u64) as u32;
        let (name, keys) = (TOKENS[token as usize], &mut *turn.keys);
        let record = once_tokens::shared(name.as_bytes());
        let runs = self.counts.entry(token).or_default();
        let is_paged = !keys.tokens().find(name.as_bytes()).is_empty();
        if runs.len() == RUNS_MAX || is_paged || keys.string(record).map_err(text)?.is_some() {
            return Ok(false);
        }
        let (key, by) = (key_of(token), amount_of(token));
        let amount = match token % 3 {
            0 => keys.add(key, by).map(|_| Increment::String(by)),
            1 => keys
                .edit_hash(key, Missing::Create, |hash| hash.add(MEMBER, by))
                .map(|_| Increment::Field(Name::from_slice(MEMBER), by)),
            _ => keys
                .edit_sorted(key, Missing::Create, |set| {
                    set.count_to(MEMBER, set.score(MEMBER).unwrap_or_default() + by as f64);
                })
                .map(|_| Increment::Score(Name::from_slice(MEMBER), by as f64)),
        };
        let expires_at_ms = keys.now_ms() + NEVER_REACHED_MS;
        let amount = amount.map_err(text)?;
        if token < KEYED_TOKENS {
            keys.set_string(record, b"reply", Deadline::At(expires_at_ms));
            keys.tokens().note_count(
                name.as_bytes(),
                b"",
                Counted::new(key, amount),
                expires_at_ms,
            );
        } else {
            let record = TokenRecord::new(b"", 0, Protocol::Resp2, b"reply".to_vec());
            keys.tokens().add(
                name.as_bytes(),
                record,
                Some(Counted::new(key, amount)),
                expires_at_ms,
            );
        }
        runs.push(turn.id);
        Ok(true)
    }

    /// Runs DEL on one of the keys. Returns false if the node does not have it.
    pub(super) fn delete_counts(&mut self, turn: &mut Turn<'_, '_>) -> bool {
        let at = turn.random.index(NAMES.len());
        let is_deleted = turn.keys.delete(key(NAMES[at]));
        self.deleted.extend(is_deleted.then_some((at, turn.id)));
        is_deleted
    }
}

impl World {
    /// Checks that each token counts once, unless it was deleted. Where nodes compare their keys
    /// one by one, a node that loses its data may have sent only the count, or only its record.
    pub(super) fn check_counts(&self, keys: &Keys<'_>) -> Result<(), String> {
        let mut left = sum(keys)?;
        for token in 0..TOKENS.len() as u32 {
            let digit = (left + 8).rem_euclid(16) - 8;
            left = (left - digit) / 16;
            let runs = self.deliveries.counts.get(&token).map_or(&[][..], Vec::as_slice);
            let runs = &Vec::from_iter(runs.iter().copied().filter(|id| !self.is_lost(*id)));
            let open = runs.iter().filter(|id| !self.has_survived(**id)).count();
            let right = match open {
                0 => runs.len().min(1)..=runs.len().min(1),
                _ if self.sends_whole_commands(runs)
                    || !self.tolerance.allows(Allowance::CountWithoutRecord) =>
                {
                    (runs.len() - open).min(1)..=1
                }
                _ => 0..=(open + 1).min(runs.len()),
            };
            let right = if self.may_be_deleted(token, runs) { 0..=*right.end() } else { right };
            let times = digit * amount_of(token).signum();
            if !usize::try_from(times).is_ok_and(|times| right.contains(&times)) {
                return Err(format!("token {token} counts {times} times after commands {runs:?}"));
            }
        }
        Ok(())
    }

    /// Whether a DEL may have removed the count that remains of these `runs` of a token.
    fn may_be_deleted(&self, token: u32, runs: &[EventId]) -> bool {
        let deleted = self.deliveries.deleted.get(&(token as usize % NAMES.len()));
        deleted.is_some_and(|del| runs.iter().any(|id| id < del))
            && self.tolerance.allows(Allowance::MaybeDeleted)
    }

    /// Whether nodes get the count and the record of each of these `runs` together. A node that is
    /// met after a command gets no batch with it.
    fn sends_whole_commands(&self, runs: &[EventId]) -> bool {
        let is_unmet = |id: &EventId| {
            !self.has_survived(*id)
                && *id < self.last_meeting(self.history.event(*id).origin.process)
        };
        self.delivers_in_order()
            && self.survival.losses() <= 1
            && !self.history.has_unmet_nodes()
            && !runs.iter().any(is_unmet)
    }
}

/// The sum of the string, the field and the score.
fn sum(keys: &Keys<'_>) -> Result<i64, String> {
    let number = |text: &[u8]| String::from_utf8_lossy(text).parse::<i64>();
    let string = keys.string(key_of(0)).map_err(text)?.map_or(Ok(0), |it| number(&it));
    let hash = keys.hash(key_of(1)).map_err(text)?;
    let field = hash.as_ref().and_then(|hash| hash.get(MEMBER)).map_or(Ok(0), |it| number(&it));
    let score = keys.sorted(key_of(2)).map_err(text)?.and_then(|set| set.score(MEMBER));
    Ok(string.map_err(text)? + field.map_err(text)? + score.unwrap_or_default() as i64)
}
