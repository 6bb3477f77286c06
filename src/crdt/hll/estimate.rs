//! The estimate of a HyperLogLog's cardinality.

use super::{RANK_LIMIT, RANK_MAX, REGISTERS, Ranks};
use crate::vector::count_equal;

/// 1 / (2 ln 2), with the digits that Redis uses.
const ALPHA: f64 = 0.721_347_520_444_481_7;

/// The number of registers of each rank.
pub(super) type Histogram = [u32; RANK_LIMIT as usize + 1];

/// The approximate number of distinct elements that were added.
pub fn estimate(ranks: &Ranks) -> u64 {
    // Few ranks occur, so a pass for each rank is faster than an increment for each register.
    let (mut histogram, mut left): (Histogram, u32) = ([0; _], REGISTERS as u32);
    for (rank, count) in (0..).zip(&mut histogram) {
        *count = count_equal(ranks, rank);
        left -= *count;
        if left == 0 {
            break;
        }
    }
    estimate_by(&histogram)
}

pub(super) fn estimate_by(histogram: &Histogram) -> u64 {
    let registers = REGISTERS as f64;
    let top = usize::from(RANK_MAX);
    let mut sum = registers * tau((registers - f64::from(histogram[top])) / registers);
    for count in histogram[1..top].iter().rev() {
        sum = (sum + f64::from(*count)) * 0.5;
    }
    sum += registers * sigma(f64::from(histogram[0]) / registers);
    (ALPHA * registers * registers / sum).round() as u64
}

fn sigma(mut x: f64) -> f64 {
    if x == 1.0 {
        return f64::INFINITY;
    }
    let (mut y, mut sum) = (1.0, x);
    loop {
        x *= x;
        let before = sum;
        sum += x * y;
        y += y;
        if before == sum {
            return sum;
        }
    }
}

fn tau(mut x: f64) -> f64 {
    if x == 0.0 || x == 1.0 {
        return 0.0;
    }
    let (mut y, mut sum) = (1.0, 1.0 - x);
    loop {
        x = x.sqrt();
        let before = sum;
        y *= 0.5;
        sum -= (1.0 - x) * (1.0 - x) * y;
        if before == sum {
            return sum / 3.0;
        }
    }
}
