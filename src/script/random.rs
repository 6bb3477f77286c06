//! `math.random` as in Redis: `lrand48`, which produces the same numbers for a seed on every
//! platform.

use super::outcome::{Outcome, bad_argument, number, one};
use mlua::{Lua, MultiValue, Value};
use std::cell::Cell;

// The constants of `lrand48`, which multiplies its 48-bit state and adds the increment.
const MULTIPLIER: u64 = 0x5DEE_CE66D;
const INCREMENT: u64 = 0xB;
/// The lowest 16 bits of the state after `srand48`. The seed fills the others.
const LOW_OF_SEED: u64 = 0x330E;
const MASK: u64 = (1 << 48) - 1;
/// Redis takes each number modulo `MAX` and divides the remainder by `MAX`, so the result is less
/// than 1.
const MAX: u64 = i32::MAX as u64;

/// The generator's 48-bit state.
#[derive(Debug)]
pub(crate) struct Random(Cell<u64>);

impl Random {
    pub(crate) fn new(seed: u64) -> Random {
        Random(Cell::new(seed & MASK))
    }

    /// Seeds the generator like `srand48`.
    pub(crate) fn seed(&self, seed: f64) {
        let seed = seed as i64 as u32;
        self.0.set(u64::from(seed) << 16 | LOW_OF_SEED);
    }

    /// Returns a number from 0 to less than 1.
    pub(crate) fn next(&self) -> f64 {
        let state = self.0.get().wrapping_mul(MULTIPLIER).wrapping_add(INCREMENT) & MASK;
        self.0.set(state);
        ((state >> 17) % MAX) as f64 / MAX as f64
    }
}

impl Random {
    /// Implements `math.random([low,] high)`.
    pub(crate) fn between(&self, lua: &Lua, args: &MultiValue) -> Outcome {
        let r = self.next();
        let bound = |at: usize| {
            let wrong = || bad_argument(at + 1, "random", "number", args.get(at));
            let value = args.get(at).and_then(|value| number(lua, value)).ok_or_else(wrong)?;
            // C truncates the number when it converts it to an integer.
            Ok::<f64, String>(value.trunc())
        };
        let (low, high) = match args.len() {
            0 => return Ok(one(Value::Number(r))),
            1 => (1.0, bound(0)?),
            2 => (bound(0)?, bound(1)?),
            _ => return Err("wrong number of arguments".to_owned()),
        };
        if low > high {
            let at = args.len();
            return Err(format!("bad argument #{at} to 'random' (interval is empty)"));
        }
        Ok(one(Value::Number((r * (high - low + 1.0)).floor() + low)))
    }

    /// Implements `math.randomseed(seed)`.
    pub(crate) fn set_seed(&self, lua: &Lua, args: &MultiValue) -> Outcome {
        let wrong = || bad_argument(1, "randomseed", "number", args.front());
        self.seed(args.front().and_then(|seed| number(lua, seed)).ok_or_else(wrong)?);
        Ok(MultiValue::new())
    }
}

#[cfg(test)]
mod tests {
    use super::Random;

    // The result of `math.randomseed(7) return math.random(100)` in Redis 7.0.15.
    #[test]
    fn a_seed_gives_the_numbers_of_redis() {
        let random = Random::new(0);
        random.seed(7.0);
        assert_eq!((random.next() * 100.0).floor() + 1.0, 27.0);
    }
}
