//! The estimate of a HyperLogLog's cardinality.

use super::{RANK_LIMIT, RANK_MAX, REGISTERS, Ranks};

/// 1 / (2 ln 2), with the digits that Redis uses.
const ALPHA: f64 = 0.721_347_520_444_481_7;

/// The number of registers of each rank.
pub(super) type Histogram = [u32; RANK_LIMIT as usize + 1];

/// The approximate number of distinct elements that were added.
pub fn estimate(ranks: &Ranks) -> u64 {
    // Neighbouring registers often have equal ranks. In a single histogram, each increment would
    // wait for the previous one.
    let mut parts = [[0_u32; RANK_LIMIT as usize + 1]; 4];
    for ranks in ranks.chunks(parts.len()) {
        for (part, rank) in parts.iter_mut().zip(ranks) {
            part[usize::from(rank & RANK_LIMIT)] += 1;
        }
    }
    estimate_by(&std::array::from_fn(|rank| parts.iter().map(|part| part[rank]).sum()))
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
