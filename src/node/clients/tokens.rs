//! The number of idempotency tokens that ONCE has stored, for their limit.

use parking_lot::Mutex;
use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

/// Approximate maximum number of buckets in which a user's tokens are counted. A bucket expires as
/// a whole.
const BUCKETS: u64 = 64;

/// The estimated number of tokens: the last count by a timer, plus the tokens that this node has
/// added since. For each user, only the tokens stored on this node are counted.
#[derive(Debug, Default)]
pub struct TokenCount {
    counted: AtomicU64,
    added: AtomicU64,
    of_users: Mutex<BTreeMap<Vec<u8>, VecDeque<ExpiryBucket>>>,
}

/// Tokens that were stored about the same time.
#[derive(Debug)]
struct ExpiryBucket {
    first_ms: u64,
    expires_at_ms: u64,
    tokens: u64,
}

impl TokenCount {
    /// Whether a user may store another token if `max` are allowed. At the limit, only users who
    /// have stored less than half of it may, so that no user can lock the others out.
    pub fn has_room(&self, max: u64, user: &[u8], now_ms: u64) -> bool {
        self.count() < max || self.of_user(user, now_ms).saturating_mul(2) < max
    }

    /// The estimated number of tokens.
    pub(crate) fn count(&self) -> u64 {
        self.counted.load(Relaxed).saturating_add(self.added.load(Relaxed))
    }

    /// Counts a token that a user has added on this node.
    pub fn note(&self, user: &[u8], now_ms: u64, expires_at_ms: u64) {
        self.added.fetch_add(1, Relaxed);
        let mut of_users = self.of_users.lock();
        if !of_users.contains_key(user) {
            // Users are few, but may have been deleted since.
            of_users.retain(|_, buckets| {
                buckets.back().is_some_and(|last| last.expires_at_ms > now_ms)
            });
            of_users.insert(user.to_vec(), VecDeque::new());
        }
        let Some(buckets) = of_users.get_mut(user) else { return };
        let span_ms = expires_at_ms.saturating_sub(now_ms) / BUCKETS;
        match buckets.back_mut() {
            Some(last) if now_ms.saturating_sub(last.first_ms) <= span_ms => {
                last.expires_at_ms = last.expires_at_ms.max(expires_at_ms);
                last.tokens += 1;
            }
            _ => buckets.push_back(ExpiryBucket { first_ms: now_ms, expires_at_ms, tokens: 1 }),
        }
        drop_expired(buckets, now_ms);
    }

    /// Replaces the estimate by an exact count.
    pub fn counted(&self, tokens: u64) {
        self.added.store(0, Relaxed);
        self.counted.store(tokens, Relaxed);
    }

    fn of_user(&self, user: &[u8], now_ms: u64) -> u64 {
        let mut of_users = self.of_users.lock();
        let Some(buckets) = of_users.get_mut(user) else { return 0 };
        drop_expired(buckets, now_ms);
        buckets.iter().map(|bucket| bucket.tokens).sum()
    }
}

fn drop_expired(buckets: &mut VecDeque<ExpiryBucket>, now_ms: u64) {
    while buckets.front().is_some_and(|first| first.expires_at_ms <= now_ms) {
        buckets.pop_front();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nobody_takes_all_the_room() {
        let tokens = TokenCount::default();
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
        let tokens = TokenCount::default();
        for now_ms in 0..100_000 {
            tokens.note(b"user", now_ms, now_ms + 10_000);
        }
        let buckets = tokens.of_users.lock()[&b"user"[..]].len() as u64;
        assert!(buckets <= BUCKETS + 2, "{buckets}");
        assert!((10_000..=10_400).contains(&tokens.of_user(b"user", 100_000)));
    }
}
