//! Loops over long arrays of bytes, which the compiler turns into vector instructions.
//!
//! A program that runs on every processor may use only the oldest of those instructions. So each
//! loop is compiled once for each family of processors, and the newest one that works is called.

/// Evaluates an expression with the vector instructions of this processor. Only what is inlined
/// into the expression uses them.
macro_rules! vectorized {
    ($work:expr) => {
        fearless_simd::dispatch!(fearless_simd::Level::new(), _ => $work)
    };
}
pub(crate) use vectorized;

/// The number of bits that are 1.
pub fn count_ones(bytes: &[u8]) -> u64 {
    let (words, rest) = bytes.as_chunks::<8>();
    let of_word = |word: &[u8; 8]| u64::from(u64::from_ne_bytes(*word).count_ones());
    let of_rest: u64 = rest.iter().map(|byte| u64::from(byte.count_ones())).sum();
    of_rest + vectorized!(words.iter().map(of_word).sum::<u64>())
}

/// The index of the first byte that differs from `usual`.
pub fn find_other(bytes: &[u8], usual: u8) -> Option<usize> {
    const ROW: usize = 256;
    let skipped = vectorized!({
        let mut skipped = 0;
        for row in bytes.as_chunks::<ROW>().0 {
            if row.iter().fold(0, |other, byte| other | (byte ^ usual)) != 0 {
                break;
            }
            skipped += ROW;
        }
        skipped
    });
    bytes[skipped..].iter().position(|byte| *byte != usual).map(|at| skipped + at)
}

/// Replaces each of `bytes` by `operation` of that byte and the one at the same index in `other`.
/// Bytes beyond the end of `other` stay.
#[inline]
pub fn combine(bytes: &mut [u8], other: &[u8], operation: impl Fn(u8, u8) -> u8) {
    vectorized!({
        for (byte, other) in bytes.iter_mut().zip(other) {
            *byte = operation(*byte, *other);
        }
    });
}

/// The number of bytes that equal `wanted`.
pub(crate) fn count_equal(bytes: &[u8; crate::hll::REGISTERS], wanted: u8) -> u32 {
    // Each lane sums at most 128 bytes, so a byte can hold its sum.
    const LANES: usize = 128;
    vectorized!({
        let mut sums = [0_u8; LANES];
        for row in bytes.as_chunks::<LANES>().0 {
            for (sum, byte) in sums.iter_mut().zip(row) {
                *sum += u8::from(*byte == wanted);
            }
        }
        sums.into_iter().map(u32::from).sum::<u32>()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn as_many_ones_as_one_by_one() {
        let bytes: Vec<u8> = (0..3_000_u32).map(|at| (at * at / 8) as u8).collect();
        for range in [0..0, 0..7, 1..600, 0..512, 3..2_999, 0..3_000] {
            let each = bytes[range.clone()].iter().map(|byte| u64::from(byte.count_ones()));
            assert_eq!(count_ones(&bytes[range]), each.sum::<u64>());
        }
        assert_eq!(count_ones(&[0xff; 4_000]), 32_000);
    }

    #[test]
    fn the_first_other_byte_is_found_in_any_row() {
        assert_eq!(find_other(&[0xff; 600], 0xff), None);
        for at in [0, 255, 256, 511, 512, 599] {
            let mut bytes = [0; 600];
            (bytes[at], bytes[599]) = (4, 1);
            assert_eq!(find_other(&bytes, 0), Some(at));
        }
    }

    #[test]
    fn all_bytes_may_be_equal() {
        assert_eq!(count_equal(&[7; crate::hll::REGISTERS], 7), 16_384);
    }
}
