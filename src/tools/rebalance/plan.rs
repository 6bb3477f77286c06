//! Plans which key slots have to move so that each group has its share.

/// A group of nodes, as the server describes it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct GroupSlots {
    pub(crate) name: String,
    /// The id of one of the group's nodes, or empty if the group has none.
    pub(crate) node: String,
    /// The key slots that the group owns.
    pub(crate) slots: Vec<u16>,
}

/// Slots that move from one group to another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SlotTransfer {
    pub(crate) from: usize,
    pub(crate) to: usize,
    pub(crate) slots: Vec<u16>,
}

/// Divides `total` slots among the groups in proportion to their weights, by the largest remainder
/// method. Returns `None` if all weights are 0.
pub(crate) fn shares(weights: &[u64], total: usize) -> Option<Vec<usize>> {
    let (sum, total) = (weights.iter().sum::<u64>(), total as u64);
    if sum == 0 {
        return None;
    }
    let mut shares: Vec<u64> = weights.iter().map(|weight| total * weight / sum).collect();
    let mut order: Vec<usize> = (0..weights.len()).collect();
    order.sort_by_key(|at| std::cmp::Reverse(total * weights[*at] % sum));
    let rest = total - shares.iter().sum::<u64>();
    order.iter().take(rest as usize).for_each(|at| shares[*at] += 1);
    Some(shares.into_iter().map(|share| share as usize).collect())
}

/// Returns the fewest moves after which each group has its share. Groups give away their last
/// slots, so that the slots they keep stay contiguous.
pub(crate) fn transfers(groups: &[GroupSlots], shares: &[usize]) -> Vec<SlotTransfer> {
    let mut transfers = Vec::new();
    let mut lacking: Vec<usize> = groups
        .iter()
        .zip(shares)
        .map(|(group, share)| share.saturating_sub(group.slots.len()))
        .collect();
    for (from, group) in groups.iter().enumerate() {
        let mut given = group.slots.get(shares[from]..).unwrap_or_default();
        for (to, lacks) in lacking.iter_mut().enumerate() {
            let (slots, rest) = given.split_at(given.len().min(*lacks));
            if !slots.is_empty() {
                transfers.push(SlotTransfer { from, to, slots: slots.to_vec() });
            }
            (*lacks, given) = (*lacks - slots.len(), rest);
        }
    }
    transfers
}

/// Joins consecutive slots to ranges, each with its first and last slot.
pub(crate) fn ranges(slots: &[u16]) -> Vec<(u16, u16)> {
    slots.chunk_by(|one, next| one + 1 == *next).map(|run| (run[0], run[run.len() - 1])).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn group(slots: impl IntoIterator<Item = u16>) -> GroupSlots {
        GroupSlots { slots: slots.into_iter().collect(), ..GroupSlots::default() }
    }

    #[test]
    fn shares_follow_the_weights() {
        assert_eq!(shares(&[1, 1, 1], 16_384), Some(vec![5_462, 5_461, 5_461]));
        assert_eq!(shares(&[3, 0, 1], 16_384), Some(vec![12_288, 0, 4_096]));
        assert_eq!(shares(&[0, 0], 16_384), None);
    }

    #[test]
    fn only_what_is_too_much_moves() {
        let groups = [group(0..=9), group(10..=11), group([])];
        let moved = transfers(&groups, &[4, 4, 4]);
        let moved: Vec<_> = moved.iter().map(|it| (it.from, it.to, ranges(&it.slots))).collect();
        assert_eq!(moved, [(0, 1, vec![(4, 5)]), (0, 2, vec![(6, 9)])]);
        assert_eq!(transfers(&groups, &[10, 2, 0]), []);
        assert_eq!(ranges(&[1, 2, 4, 7, 8, 9]), [(1, 2), (4, 4), (7, 9)]);
    }
}
