//! The number and the memory of the idempotency tokens that ONCE has stored, for their limits.

use headcount_config::Config;
use headcount_store::TokenUsage;
use parking_lot::Mutex;
use std::collections::{BTreeMap, VecDeque};

/// Approximate maximum number of buckets in which a user's tokens of one retention are counted. A
/// bucket expires as a whole.
const BUCKETS: u64 = 64;
/// The memory that a token is taken to need while there are too few to tell.
const USUAL_TOKEN_BYTES: u64 = 100;
const FEW_TOKENS: u64 = 1_000;
/// This fraction of the memory is kept for users who have less than [`LIGHT_USER_PART`] of it.
const RESERVED_PART: u64 = 8;
const LIGHT_USER_PART: u64 = 64;
/// The growth of the tokens is averaged over this time, from one sample in each second.
const TREND_MS: u64 = 60_000;
const SAMPLE_MS: u64 = 1_000;

/// The directive that limits the tokens.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TokenLimit {
    Number,
    Memory,
}

/// The estimated number of tokens: the last count by a timer, plus the tokens that this node has
/// added since. For each user, only the tokens stored on this node are counted.
#[derive(Debug, Default)]
pub struct TokenCount(Mutex<Counts>);

#[derive(Debug, Default)]
struct Counts {
    counted: TokenUsage,
    added: u64,
    /// Earlier counts with their times, the oldest first.
    samples: VecDeque<(u64, TokenUsage)>,
    of_users: BTreeMap<Vec<u8>, VecDeque<ExpiryBucket>>,
}

/// The tokens of all nodes, and how they develop.
#[derive(Clone, Copy, Debug, Default)]
pub struct TokenStatistics {
    pub tokens: u64,
    /// Their memory, and the part of it that large replies take.
    pub bytes: u64,
    reply_bytes: u64,
    /// By how many the tokens have grown in the last [`TREND_MS`].
    growth: u64,
    /// The number at which they level off, if new ones keep coming as in that time.
    level: u64,
}

impl TokenStatistics {
    /// The average memory of a token, without large replies.
    fn token_bytes(&self) -> u64 {
        let bytes = self.bytes - self.reply_bytes;
        match self.tokens < FEW_TOKENS {
            true => bytes.div_ceil(FEW_TOKENS).max(USUAL_TOKEN_BYTES),
            false => bytes.div_ceil(self.tokens).max(1),
        }
    }

    /// The limit that a busy user reaches first, and the number of tokens at which that happens.
    pub fn limit(&self, config: &Config) -> (TokenLimit, u64) {
        let reply_bytes = self.reply_bytes.checked_div(self.tokens).unwrap_or(0);
        let fitting = config.tokens_limit_bytes() / (self.token_bytes() + reply_bytes);
        match fitting - fitting / RESERVED_PART {
            unreserved if unreserved < config.once.tokens_max => (TokenLimit::Memory, unreserved),
            _ => (TokenLimit::Number, config.once.tokens_max),
        }
    }

    /// The time until there are `max` tokens; `None` if they level off before.
    pub(crate) fn time_left_ms(&self, max: u64) -> Option<u64> {
        let left = max.saturating_sub(self.tokens).saturating_mul(TREND_MS);
        left.checked_div(self.growth).filter(|_| self.level > max)
    }
}

impl Counts {
    fn statistics(&self) -> TokenStatistics {
        let TokenUsage { tokens, bytes, reply_bytes, token_seconds } = self.counted;
        let first = self.samples.front().map_or(self.counted, |(_, first)| *first);
        let level = token_seconds.wrapping_sub(first.token_seconds) / (TREND_MS / 1000);
        let (bytes, growth) = (bytes + reply_bytes, tokens.saturating_sub(first.tokens));
        TokenStatistics { tokens, bytes, reply_bytes, growth, level }
    }

    /// The tokens that a user has stored on this node, and the size of their large replies.
    fn of_user(&mut self, user: &[u8], now_ms: u64) -> (u64, u64) {
        let Some(buckets) = self.of_users.get_mut(user) else { return (0, 0) };
        buckets.retain(|bucket| bucket.expires_at_ms > now_ms);
        buckets.iter().fold((0, 0), |sums, it| (sums.0 + it.tokens, sums.1 + it.reply_bytes))
    }
}

/// Tokens of one user that expire at about the same time.
#[derive(Debug)]
struct ExpiryBucket {
    expires_at_ms: u64,
    tokens: u64,
    reply_bytes: u64,
}

impl TokenCount {
    /// Returns the limit that keeps a user from storing another token. No user can lock the others
    /// out: beyond `once-tokens-max`, those who have stored less than half of it go on, and a part
    /// of the memory is reserved.
    pub fn reached_limit(&self, config: &Config, user: &[u8], now_ms: u64) -> Option<TokenLimit> {
        let mut counts = self.0.lock();
        let (tokens, max) = (counts.counted.tokens + counts.added, config.once.tokens_max);
        if tokens >= max && counts.of_user(user, now_ms).0.saturating_mul(2) >= max {
            return Some(TokenLimit::Number);
        }
        let (token_bytes, max_bytes) =
            (counts.statistics().token_bytes(), config.tokens_limit_bytes());
        let bytes_of = |(tokens, reply_bytes): (u64, u64)| tokens * token_bytes + reply_bytes;
        let bytes = bytes_of((tokens, counts.counted.reply_bytes));
        let is_full = bytes >= max_bytes - max_bytes / RESERVED_PART
            && (bytes >= max_bytes
                || bytes_of(counts.of_user(user, now_ms)) >= max_bytes / LIGHT_USER_PART);
        is_full.then_some(TokenLimit::Memory)
    }

    /// The tokens as they were last counted.
    pub fn statistics(&self) -> TokenStatistics {
        self.0.lock().statistics()
    }

    /// Counts a token that a user has added on this node, with the size of its reply if that is
    /// large.
    pub fn note(&self, user: &[u8], reply_bytes: u64, now_ms: u64, expires_at_ms: u64) {
        let Counts { counted, added, of_users, .. } = &mut *self.0.lock();
        *added += 1;
        counted.reply_bytes += reply_bytes;
        if !of_users.contains_key(user) {
            // Users are few, but may have been deleted since.
            of_users.retain(|_, buckets| {
                buckets.back().is_some_and(|last| last.expires_at_ms > now_ms)
            });
            of_users.insert(user.to_vec(), VecDeque::new());
        }
        let Some(buckets) = of_users.get_mut(user) else { return };
        let span_ms = (expires_at_ms.saturating_sub(now_ms) / BUCKETS).next_power_of_two();
        let expires_at_ms = expires_at_ms.next_multiple_of(span_ms);
        match buckets.binary_search_by_key(&expires_at_ms, |bucket| bucket.expires_at_ms) {
            Ok(at) => {
                buckets[at].tokens += 1;
                buckets[at].reply_bytes += reply_bytes;
            }
            Err(at) => buckets.insert(at, ExpiryBucket { expires_at_ms, tokens: 1, reply_bytes }),
        }
        while buckets.front().is_some_and(|first| first.expires_at_ms <= now_ms) {
            buckets.pop_front();
        }
    }

    /// Replaces the estimate by a count. The tokens that a node `is_loading` are no growth.
    pub fn counted(&self, usage: TokenUsage, is_loading: bool, now_ms: u64) {
        let mut counts = self.0.lock();
        (counts.counted, counts.added) = (usage, 0);
        counts.samples.retain(|(at_ms, _)| !is_loading && now_ms.abs_diff(*at_ms) <= TREND_MS);
        if !is_loading
            && counts.samples.back().is_none_or(|(at_ms, _)| now_ms.abs_diff(*at_ms) >= SAMPLE_MS)
        {
            counts.samples.push_back((now_ms, usage));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nobody_takes_all_the_room() {
        let (tokens, mut config) = (TokenCount::default(), Config::default());
        config.once.tokens_max = 10;
        let store = |user: &[u8], now_ms: u64, tries| {
            let mut stored = 0;
            for _ in 0..tries {
                if tokens.reached_limit(&config, user, now_ms).is_none() {
                    tokens.note(user, 0, now_ms, now_ms + 1000);
                    stored += 1;
                }
            }
            stored
        };
        assert_eq!(store(b"greedy", 1, 100), 10);
        assert_eq!(store(b"other", 2, 100), 5, "half of the limit is left to everybody else");
        assert_eq!(store(b"greedy", 1000, 1), 0);
        assert_eq!(store(b"greedy", 1010, 100), 5, "what has expired no longer counts");
    }

    #[test]
    fn the_tokens_of_a_user_take_little_memory() {
        let tokens = TokenCount::default();
        for now_ms in 0..100_000 {
            tokens.note(b"user", 0, now_ms, now_ms + 10_000);
        }
        let buckets = tokens.0.lock().of_users[&b"user"[..]].len() as u64;
        assert!(buckets <= BUCKETS + 2, "{buckets}");
        assert!((10_000..=10_400).contains(&tokens.0.lock().of_user(b"user", 100_000).0));
    }

    #[test]
    fn the_last_of_the_memory_is_left_to_users_with_few_tokens() {
        let (tokens, mut config) = (TokenCount::default(), Config::default());
        config.once.tokens_max_bytes = 6_400 * USUAL_TOKEN_BYTES;
        let fill = |user: &[u8]| {
            let has_room = || tokens.reached_limit(&config, user, 1).is_none();
            (0..).take_while(|_| has_room()).map(|_: u32| tokens.note(user, 0, 1, 1000)).count()
        };
        assert_eq!(fill(b"greedy"), 5_600);
        assert_eq!((0..20).map(|user| fill(&[user])).sum::<usize>(), 800);
        assert_eq!(tokens.reached_limit(&config, b"last", 1), Some(TokenLimit::Memory));
    }

    #[test]
    fn large_replies_take_the_room_of_their_user() {
        let (tokens, mut config) = (TokenCount::default(), Config::default());
        config.once.tokens_max_bytes = 8_000_000;
        let has_room = |user: &[u8]| tokens.reached_limit(&config, user, 1).is_none();
        let stored = (0..100).take_while(|_| has_room(b"greedy"));
        assert_eq!(stored.map(|_| tokens.note(b"greedy", 1_000_000, 1, 1000)).count(), 7);
        assert!(has_room(b"other"));
    }

    /// Each second brings 100 tokens, which are kept for 600 seconds.
    #[test]
    fn there_is_a_time_left_only_if_the_tokens_level_off_beyond_the_limit() {
        let tokens = TokenCount::default();
        for second in 0..=100 {
            let usage = TokenUsage {
                tokens: 100 * second,
                bytes: 1,
                reply_bytes: 0,
                token_seconds: 60_000 * second,
            };
            tokens.counted(usage, false, second * 1000);
        }
        assert_eq!(tokens.statistics().time_left_ms(50_000), Some(400_000));
        assert_eq!(tokens.statistics().time_left_ms(61_000), None);
    }
}
