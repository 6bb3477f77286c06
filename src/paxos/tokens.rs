//! Idempotency tokens, which a register stores so that retries run only once (rule 11).
//!
//! No timer removes expired tokens. Their memory is freed by the next operation on the key that has
//! a token, or when the key's tombstone is collected.

use super::operation::{OperationError, Reply};
use super::register::STAMP_AHEAD_MAX_MS;
use super::settings::TokenLimits;
use headcount_base::is_planted;
use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

/// Maximum length of a token.
pub const TOKEN_BYTES_MAX: usize = 128;

/// A register whose tokens have replies of this size takes no new ones. GETSET and its like reply
/// with whole values, and a register has to fit into one message.
const REPLIES_BYTES_MAX: usize = 64 << 20;

/// The client's name for an operation. A retry under the same name is answered without running
/// again.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Token {
    pub name: Arc<[u8]>,
    /// Hash of the whole command. The token is refused for any other command.
    pub command_hash: u64,
}

/// A used token and the reply of its operation.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct UsedToken {
    pub token: Token,
    pub reply: Reply,
    /// Stamp of the register when the token was used.
    pub stamp_ms: u64,
}

/// The tokens of a register, in order of use.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Tokens(pub(super) VecDeque<UsedToken>);

impl Tokens {
    pub fn len(&self) -> usize {
        self.0.len()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the reply that was given under this token, if it was used before. Fails if it was
    /// used for another command.
    pub(super) fn find(&self, token: &Token) -> Result<Option<&Reply>, OperationError> {
        match self.0.iter().find(|used| used.token.name == token.name) {
            None => Ok(None),
            Some(used) if used.token.command_hash == token.command_hash => Ok(Some(&used.reply)),
            Some(_) => Err(OperationError::TokenOfAnotherCommand),
        }
    }

    /// Whether another token can be stored. Tokens are only removed by age, never to make room: a
    /// retry would then count twice.
    pub(super) fn has_room(&self, limits: &TokenLimits) -> bool {
        self.0.len() < limits.max && self.replies_bytes() < REPLIES_BYTES_MAX
    }

    pub(super) fn replies_bytes(&self) -> usize {
        let bytes = |used: &UsedToken| match &used.reply {
            Reply::Text(value) => value.len(),
            _ => 0,
        };
        self.0.iter().map(bytes).sum()
    }

    /// Adds the live tokens of a backup that are missing, and returns whether there were any. They
    /// get `stamp_ms`, because tokens are ordered by their stamps. After a failure the caller has
    /// to discard the tokens.
    pub(super) fn adopt(
        &mut self,
        saved: &Tokens,
        limits: &TokenLimits,
        now_ms: u64,
        stamp_ms: u64,
    ) -> Result<bool, OperationError> {
        self.age(limits, now_ms);
        let mut names: BTreeSet<_> = self.0.iter().map(|used| used.token.name.clone()).collect();
        let live = saved.0.iter().filter(|used| !is_old(used, limits, now_ms));
        let missing = live.filter(|used| names.insert(used.token.name.clone()));
        let mut missing: Vec<_> = missing.map(|it| UsedToken { stamp_ms, ..it.clone() }).collect();
        let Some(last) = missing.pop() else { return Ok(false) };
        self.0.extend(missing);
        if !self.has_room(limits) {
            return Err(OperationError::TokensFull);
        }
        self.0.push_back(last);
        Ok(true)
    }

    /// Whether a token has not expired yet.
    pub(super) fn any_live(&self, limits: &TokenLimits, now_ms: u64) -> bool {
        self.0.back().is_some_and(|used| !is_old(used, limits, now_ms))
    }

    pub(super) fn remember(&mut self, token: &Token, reply: &Reply, stamp_ms: u64) {
        if is_planted!(TokensForgotten) {
            return;
        }
        self.0.push_back(UsedToken { token: token.clone(), reply: reply.clone(), stamp_ms });
    }

    /// Removes expired tokens.
    pub(super) fn age(&mut self, limits: &TokenLimits, now_ms: u64) {
        let wrong_ms = now_ms.saturating_add(STAMP_AHEAD_MAX_MS);
        if !self.has_room(limits) && self.0.front().is_some_and(|used| used.stamp_ms > wrong_ms) {
            // These tokens were stamped by a clock that was far ahead, and would block the register
            // until that time. When they were used is unknown, so they are treated as new.
            self.0.iter_mut().for_each(|used| used.stamp_ms = used.stamp_ms.min(now_ms));
        }
        while self.0.front().is_some_and(|used| is_old(used, limits, now_ms)) {
            self.0.pop_front();
        }
    }

    /// Returns the difference to `base`: the number of its oldest tokens that were removed, and the
    /// tokens that were added.
    pub(super) fn since(&self, base: &Tokens) -> (usize, Vec<UsedToken>) {
        let first = self.0.front();
        let gone = base.0.iter().take_while(|old| Some(*old) != first).count();
        let kept = base.0.len() - gone;
        (gone, self.0.iter().skip(kept).cloned().collect())
    }

    /// Applies a difference. `gone` may exceed the number of tokens stored.
    pub(super) fn change(&mut self, gone: usize, new: &[UsedToken]) {
        self.0.drain(..gone.min(self.0.len()));
        self.0.extend(new.iter().cloned());
    }
}

fn is_old(used: &UsedToken, limits: &TokenLimits, now_ms: u64) -> bool {
    used.stamp_ms.saturating_add(limits.age_ms) < now_ms
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMITS: TokenLimits = TokenLimits { max: 2, age_ms: 100 };

    fn token(name: &str, command_hash: u64) -> Token {
        Token { name: name.as_bytes().into(), command_hash }
    }

    fn tokens(used: &[(&str, u64)]) -> Tokens {
        let mut tokens = Tokens::default();
        used.iter().for_each(|(name, at)| tokens.remember(&token(name, 1), &Reply::Ok, *at));
        tokens
    }

    #[test]
    fn the_same_token_is_answered_once_and_for_one_command() {
        let tokens = tokens(&[("a", 5)]);
        assert_eq!(tokens.find(&token("a", 1)), Ok(Some(&Reply::Ok)));
        assert_eq!(tokens.find(&token("b", 1)), Ok(None));
        assert_eq!(tokens.find(&token("a", 2)), Err(OperationError::TokenOfAnotherCommand));
    }

    #[test]
    fn only_age_makes_room() {
        let mut tokens = tokens(&[("a", 5), ("b", 50)]);
        assert!(!tokens.has_room(&LIMITS));
        tokens.age(&LIMITS, 105);
        assert_eq!(tokens.len(), 2);
        tokens.age(&LIMITS, 106);
        assert_eq!(tokens.len(), 1);
        assert!(tokens.has_room(&LIMITS));
    }

    #[test]
    fn large_replies_fill_a_register_until_they_expire() {
        let limits = TokenLimits { max: 1_000, ..LIMITS };
        let (mut tokens, reply) = (Tokens::default(), Reply::Text(vec![0; 1 << 20].into()));
        for at_ms in 0..64 {
            assert!(tokens.has_room(&limits));
            tokens.remember(&token(&at_ms.to_string(), 1), &reply, at_ms);
        }
        assert!(!tokens.has_room(&limits));
        assert!(tokens.find(&token("0", 1)) == Ok(Some(&reply)));
        tokens.age(&limits, 101);
        assert!(tokens.has_room(&limits));
    }

    #[test]
    fn tokens_of_a_clock_that_was_far_ahead_make_room_after_their_age() {
        const YEAR_MS: u64 = 31_536_000_000;
        let before = tokens(&[("a", YEAR_MS), ("b", YEAR_MS)]);
        let mut tokens = before.clone();
        tokens.age(&LIMITS, 50);
        assert_eq!(tokens.len(), 2);
        let (gone, new) = tokens.since(&before);
        let mut changed = before;
        changed.change(gone, &new);
        assert_eq!(changed, tokens);
        tokens.age(&LIMITS, 151);
        assert!(tokens.is_empty());
    }

    #[test]
    fn a_change_leads_from_one_to_the_other() {
        let ends = [tokens(&[]), tokens(&[("a", 1), ("b", 2)]), tokens(&[("b", 2), ("c", 3)])];
        for (base, end) in [(0, 0), (0, 1), (1, 2), (1, 1), (1, 0), (2, 0)] {
            let (mut changed, end) = (ends[base].clone(), &ends[end]);
            let (gone, new) = end.since(&changed);
            changed.change(gone, &new);
            assert_eq!(&changed, end);
        }
    }
}
