//! Counts the ones in a bitmap by carry-save adders (Harley and Seal; Muła, Kurz and Lemire,
//! "Faster population counts using AVX2 instructions", 2018).
//!
//! Adders of whole words combine 16 of them into one, so that only every 16th is counted bit by
//! bit. The instructions are those that every processor has.

/// Words that the compiler adds at once.
type Lanes = [u64; 4];

const BLOCK_BYTES: usize = 16 * size_of::<Lanes>();

pub(crate) fn count_ones(bytes: &[u8]) -> u64 {
    let (blocks, rest) = bytes.as_chunks::<BLOCK_BYTES>();
    let (mut ones, mut twos, mut fours, mut eights) = ([0; 4], [0; 4], [0; 4], [0; 4]);
    let mut sixteens = 0;
    for block in blocks {
        let (words, _) = block.as_chunks::<{ size_of::<Lanes>() }>();
        let mut four = |at: usize| {
            let low = add(&mut ones, load(&words[at]), load(&words[at + 1]));
            let high = add(&mut ones, load(&words[at + 2]), load(&words[at + 3]));
            add(&mut twos, low, high)
        };
        let low = add(&mut fours, four(0), four(4));
        let high = add(&mut fours, four(8), four(12));
        sixteens += count_each(&add(&mut eights, low, high));
    }
    let left = 8 * count_each(&eights) + 4 * count_each(&fours);
    let left = left + 2 * count_each(&twos) + count_each(&ones);
    let (words, bytes) = rest.as_chunks::<8>();
    let words = words.iter().map(|word| u64::from(u64::from_ne_bytes(*word).count_ones()));
    let bytes = bytes.iter().map(|byte| u64::from(byte.count_ones()));
    16 * sixteens + left + words.chain(bytes).sum::<u64>()
}

fn load(bytes: &[u8; size_of::<Lanes>()]) -> Lanes {
    let (words, _) = bytes.as_chunks::<8>();
    std::array::from_fn(|at| u64::from_ne_bytes(words[at]))
}

/// Adds two bits to each bit of `sum`, and returns what is carried.
fn add(sum: &mut Lanes, one: Lanes, other: Lanes) -> Lanes {
    std::array::from_fn(|at| {
        let (a, b, c) = (one[at], other[at], sum[at]);
        sum[at] = a ^ b ^ c;
        a & b | (a ^ b) & c
    })
}

fn count_each(words: &Lanes) -> u64 {
    words.iter().map(|word| u64::from(word.count_ones())).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn as_many_as_one_by_one() {
        let bytes: Vec<u8> = (0..3_000_u32).map(|at| (at * at / 8) as u8).collect();
        for range in [0..0, 0..7, 1..600, 0..512, 3..2_999, 0..3_000] {
            let each = bytes[range.clone()].iter().map(|byte| u64::from(byte.count_ones()));
            assert_eq!(count_ones(&bytes[range]), each.sum::<u64>());
        }
        assert_eq!(count_ones(&[0xff; 4_000]), 32_000);
    }
}
