//! Directives of memory limits, eviction, idempotency tokens and expiry.

use super::Mutability::AtRunTime;
use super::{
    Directive, DirectiveSection, INT_MAX, LONG_MAX, ULONG_MAX, ValueKind, choice, number, yes_no,
};
use crate::number::Unit;
use crate::{MaxmemoryPolicy, MemoryAmount};

pub(crate) const MEMORY: DirectiveSection = DirectiveSection {
    title: "Memory",
    directives: &[
        Directive::new(
            "lfu-decay-time",
            AtRunTime,
            number!(eviction.lfu_decay_minutes, Plain, 0..=INT_MAX),
            "Minutes after which the access frequency counter of an idle key is decremented; 0 for never.",
        ),
        Directive::new(
            "lfu-log-factor",
            AtRunTime,
            number!(eviction.lfu_log_factor, Plain, 0..=INT_MAX),
            "How slowly the access frequency counter of a key grows: higher values need more accesses.",
        ),
        Directive::new(
            "maxmemory",
            AtRunTime,
            number!(maxmemory_bytes, Memory, 0..=ULONG_MAX),
            "Maximum memory for the data; 0 for no limit.
Sizes may have a unit: 1k is 1000 bytes, 1kb is 1024 bytes; likewise m, mb, g and gb.",
        ),
        Directive::new(
            "maxmemory-clients",
            AtRunTime,
            ValueKind::Text {
                get: |config| config.maxmemory_clients.text().into(),
                set: |config, text| {
                    config.maxmemory_clients = MemoryAmount::parse(text)?;
                    Ok(())
                },
            },
            "Maximum memory for all client connections together; 0 for no limit.
Either a size or a percentage of maxmemory (5%). Above it, the connections that use the most memory
are closed, except those with CLIENT NO-EVICT on.",
        ),
        Directive::new(
            "maxmemory-policy",
            AtRunTime,
            choice!(maxmemory_policy, MaxmemoryPolicy),
            "What happens to writes when maxmemory is reached.
noeviction refuses the write. The other policies evict keys, either among those with an expiration
time (volatile) or among all (allkeys): the least recently used (lru), the least frequently used
(lfu), the next to expire (ttl) or random ones (random). The least recently modified (lrm) is
taken to be the least recently used. With a cluster-port nothing is evicted,
whatever the policy, because the keys would disappear from all nodes.",
        ),
        Directive::new(
            "maxmemory-samples",
            AtRunTime,
            number!(eviction.samples, Plain, 1..=INT_MAX),
            "Number of keys that are sampled to choose one for eviction.",
        ),
        Directive::new(
            "once-retention",
            AtRunTime,
            number!(once.retention_s, Plain, 1..=INT_MAX),
            "Seconds for which a ONCE token is kept. The option RETENTION of ONCE can choose a shorter time.
A later retry executes the command again.",
        ),
        Directive::new(
            "once-tokens-max",
            AtRunTime,
            number!(once.tokens_max, Plain, 0..=LONG_MAX),
            "Maximum number of ONCE tokens that are kept; with 0, every new token is refused.
At the limit, new tokens are refused. A user who has stored less than half of this number on the
node is exempt. Each node counts the tokens separately, ten
times a second, so the limit can be exceeded slightly.",
        ),
        Directive::new(
            "once-tokens-max-memory",
            AtRunTime,
            number!(once.tokens_max_bytes, Memory, 0..=ULONG_MAX),
            "Maximum memory for the tokens of ONCE, including the tokens that other nodes have accepted.
Tokens never get more than half of maxmemory, and with 0 that is the only limit. At the limit, new
tokens are refused. The last eighth of the memory is reserved for users who have few tokens.",
        ),
    ],
};

pub(crate) const BACKGROUND: DirectiveSection = DirectiveSection {
    title: "Background work",
    directives: &[
        Directive::new(
            "active-expire-effort",
            AtRunTime,
            number!(background.active_expire_effort, Plain, 1..=10),
            "How much effort the server spends on finding expired keys that no client reads.
Higher values find them sooner, but leave less time for clients.",
        ),
        Directive::new(
            "hz",
            AtRunTime,
            ValueKind::Number {
                unit: Unit::Plain,
                range: 0..=INT_MAX,
                get: |config| config.background.hz.into(),
                set: |config, value| {
                    value.clamp(1, 500).try_into().map(|value| config.background.hz = value).is_ok()
                },
            },
            "How many times per second background tasks run.
Values below 1 are raised to 1, and values above 500 are lowered to 500.",
        ),
        Directive::new(
            "lazyfree-lazy-eviction",
            AtRunTime,
            yes_no!(background.lazyfree_lazy.eviction),
            LAZYFREE,
        ),
        Directive::new(
            "lazyfree-lazy-expire",
            AtRunTime,
            yes_no!(background.lazyfree_lazy.expire),
            LAZYFREE,
        ),
        Directive::new(
            "lazyfree-lazy-server-del",
            AtRunTime,
            yes_no!(background.lazyfree_lazy.server_del),
            LAZYFREE,
        ),
        Directive::new(
            "lazyfree-lazy-user-del",
            AtRunTime,
            yes_no!(background.lazyfree_lazy.user_del),
            "Whether DEL frees large values in a background thread, as UNLINK does.",
        ),
        Directive::new(
            "lazyfree-lazy-user-flush",
            AtRunTime,
            yes_no!(background.lazyfree_lazy.user_flush),
            "Whether FLUSHDB and FLUSHALL without ASYNC or SYNC free memory in a background thread.",
        ),
    ],
};

const LAZYFREE: &str = "Accepted for compatibility with Redis configuration files; has no effect.";
