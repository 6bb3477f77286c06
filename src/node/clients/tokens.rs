//! The number of idempotency tokens that ONCE has stored, for their limit.

use parking_lot::Mutex;
use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

/// The tokens of a user are counted in at most about this many groups, which expire as a whole.
const GROUPS: u64 = 64;

/// An estimate: the last count of a timer, plus the tokens that this node has added since. For each
/// user, only the tokens stored on this node are counted.
#[derive(Debug, Default)]
pub struct Tokens {
    counted: AtomicU64,
    added: AtomicU64,
    of_users: Mutex<BTreeMap<Vec<u8>, VecDeque<Group>>>,
}

/// Tokens that were stored about the same time.
#[derive(Debug)]
struct Group {
    first_ms: u64,
    ends_ms: u64,
    tokens: u64,
}

impl Tokens {
    /// Whether a user may store another token if `max` are allowed. Once there are so many, only
    /// those users may who have stored less than half of that number: nobody can take all the room.
    pub fn has_room(&self, max: u64, user: &[u8], now_ms: u64) -> bool {
        self.count() < max || self.of_user(user, now_ms).saturating_mul(2) < max
    }

    /// The estimated number of tokens.
    pub fn count(&self) -> u64 {
        self.counted.load(Relaxed).saturating_add(self.added.load(Relaxed))
    }

    /// Counts a token that a user has added on this node.
    pub fn note(&self, user: &[u8], now_ms: u64, ends_ms: u64) {
        self.added.fetch_add(1, Relaxed);
        let mut of_users = self.of_users.lock();
        if !of_users.contains_key(user) {
            // Users are few, but may have been deleted since.
            of_users.retain(|_, groups| groups.back().is_some_and(|last| last.ends_ms > now_ms));
            of_users.insert(user.to_vec(), VecDeque::new());
        }
        let Some(groups) = of_users.get_mut(user) else { return };
        let span_ms = ends_ms.saturating_sub(now_ms) / GROUPS;
        match groups.back_mut() {
            Some(last) if now_ms.saturating_sub(last.first_ms) <= span_ms => {
                last.ends_ms = last.ends_ms.max(ends_ms);
                last.tokens += 1;
            }
            _ => groups.push_back(Group { first_ms: now_ms, ends_ms, tokens: 1 }),
        }
        drop_expired(groups, now_ms);
    }

    /// Replaces the estimate by an exact count.
    pub fn counted(&self, tokens: u64) {
        self.added.store(0, Relaxed);
        self.counted.store(tokens, Relaxed);
    }

    fn of_user(&self, user: &[u8], now_ms: u64) -> u64 {
        let mut of_users = self.of_users.lock();
        let Some(groups) = of_users.get_mut(user) else { return 0 };
        drop_expired(groups, now_ms);
        groups.iter().map(|group| group.tokens).sum()
    }
}

fn drop_expired(groups: &mut VecDeque<Group>, now_ms: u64) {
    while groups.front().is_some_and(|first| first.ends_ms <= now_ms) {
        groups.pop_front();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nobody_takes_all_the_room() {
        let tokens = Tokens::default();
        let store = |user: &[u8], now_ms: u64, tries| {
            let mut stored = 0;
            for _ in 0..tries {
                if tokens.has_room(10, user, now_ms) {
                    tokens.note(user, now_ms, now_ms + 1000);
                    stored += 1;
                }
            }
            stored
        };
        assert_eq!(store(b"greedy", 1, 100), 10);
        assert_eq!(store(b"other", 2, 100), 5, "half of the limit is left to everybody else");
        assert_eq!(store(b"greedy", 1000, 1), 0);
        assert_eq!(store(b"greedy", 1001, 100), 5, "what has expired no longer counts");
    }

    #[test]
    fn the_tokens_of_a_user_take_little_memory() {
        let tokens = Tokens::default();
        for now_ms in 0..100_000 {
            tokens.note(b"user", now_ms, now_ms + 10_000);
        }
        let groups = tokens.of_users.lock()[&b"user"[..]].len() as u64;
        assert!(groups <= GROUPS + 2, "{groups}");
        assert!((10_000..=10_400).contains(&tokens.of_user(b"user", 100_000)));
    }
}
