//! The periods into which repeated increments are divided, by when their tokens expire.
//!
//! Each period has its own cancelling cell, whose sums can be computed only from all repeated
//! increments of the period. So nodes remember these until the period is over. A *short* period
//! ends soon after its tokens. But a counter with repeated commands at all times would gain a cell
//! for each, so its writer falls back to periods of a day.
//!
//! Only a token in a page gets a short period. A writer also falls back to days once it has seen
//! 8,192 short cancelling replicas, because each keeps a `ReplicaIndex`.
//!
//! A node that lacks writes forgets later, by the age of its data and at most by a day, because a
//! round brings the tokens long before the counts. A run stays as long as an earlier one that is
//! cancelled for it. Otherwise a restarted node would leave the earlier one out of its sums.

use headcount_base::Stamp;
use headcount_crdt::RepeatedCell;

const DAY_MS: u64 = 86_400_000;
/// The longest time for which a period is remembered after its end, so that all nodes learn of its
/// repeated increments. A shorter period is remembered for its length.
const MARGIN_MAX_MS: u64 = 3_600_000;
/// A short period is at most this fraction of the retention.
const PART_OF_RETENTION: u64 = 8;
/// The least and the greatest length of a short period, which is a power of two.
const SHORT_MIN_MS: u64 = 1 << 12;
const SHORT_MAX_MS: u64 = 1 << 26;
/// The number of a short period has the logarithm of its length above this many bits. That of a
/// day has 0 there.
const INDEX_BITS: u32 = 56;
/// The number of cells up to which a new counter gets short periods. It rises by one each day.
const CELLS_MAX: u64 = 128;

/// The number of the day on which a token expires.
pub(super) fn day(expires_at_ms: u64) -> u64 {
    expires_at_ms / DAY_MS
}

/// The number of the short period in which a token expires.
pub(super) fn short(ran_ms: u64, expires_at_ms: u64) -> u64 {
    let length_ms = expires_at_ms.saturating_sub(ran_ms) / PART_OF_RETENTION;
    let logarithm = length_ms.clamp(SHORT_MIN_MS, SHORT_MAX_MS).ilog2();
    u64::from(logarithm) << INDEX_BITS | expires_at_ms >> logarithm
}

pub(super) fn is_short(cell: RepeatedCell) -> bool {
    cell.period >> INDEX_BITS != 0
}

/// Whether a counter with so many cells may gain the cell of another short period, for a writer's
/// cell that was `opened` at this stamp.
pub(crate) fn has_room_for_short_period(cells: usize, opened: Stamp, now_ms: u64) -> bool {
    (cells as u64) < CELLS_MAX + now_ms.saturating_sub(opened.ms()) / DAY_MS
}

/// The time until which all nodes remember the repeated increments of a counter cell.
pub(super) fn remembered_until_ms(cell: RepeatedCell) -> u64 {
    let length_ms = match is_short(cell) {
        true => 2u64.saturating_pow((cell.period >> INDEX_BITS) as u32),
        false => DAY_MS,
    };
    let index = cell.period % (1 << INDEX_BITS);
    (index + 1).saturating_mul(length_ms).saturating_add(length_ms.min(MARGIN_MAX_MS))
}
