//! Adds increments to the history of their key. One that is imported was not made now, and is left
//! out.

use crate::Call;
use headcount_base::decimal::Decimal;
use headcount_base::long_double::LongDouble;
use headcount_store::KeyRef;

/// Records an increment that has taken a counter to `value`.
#[inline(always)]
pub(crate) fn record_integer(call: &mut Call<'_, '_>, key: KeyRef<'_>, by: i64, value: i64) {
    if !call.session.execution.is_own {
        call.keys.history().record_count(key, by, value);
    }
}

/// Records an increment of a hash field.
#[inline(always)]
pub(crate) fn record_field(call: &mut Call<'_, '_>, key: KeyRef<'_>, by: i64) {
    if is_recorded(call, key) {
        call.keys.history().record_increment(key, by);
    }
}

/// Records an increment of a counter or a hash field. The key is held exclusively.
pub(crate) fn record_float(call: &mut Call<'_, '_>, key: KeyRef<'_>, by: LongDouble) {
    if is_recorded(call, key)
        && let Some(by) = float_fraction(by)
    {
        call.keys.history().record_decimal(key, &by);
    }
}

/// A floating-point increment as it is recorded.
pub(crate) fn float_fraction(by: LongDouble) -> Option<Decimal> {
    Decimal::parse(by.to_redis_string().as_bytes())
}

/// Records an increment of a score, unless it is infinite. The key is held exclusively.
#[inline(always)]
pub(crate) fn record_score(call: &mut Call<'_, '_>, key: KeyRef<'_>, by: f64) {
    if is_recorded(call, key) {
        call.keys.history().record_score(key, by);
    }
}

#[inline(always)]
pub(crate) fn is_recorded(call: &Call<'_, '_>, key: KeyRef<'_>) -> bool {
    call.node.keyspace.recording.has_history(key.name) && !call.session.execution.is_own
}
