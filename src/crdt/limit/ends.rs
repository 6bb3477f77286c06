//! What was taken from a limit by all takers together, so that a request need not read them all.

use super::taken::Taken;
use super::taker::Taker;
use crate::base::limit::Portion;
use crate::base::{Name, Replica};
use crate::crdt::Index;
use std::collections::BTreeMap;

/// The sum of all portions that end at the same time, by that time; and the windows.
///
/// Requests to limits with a large maximum share their ends ([`LimitRequest::ends_ms`]), so there
/// are few of them.
///
/// [`LimitRequest::ends_ms`]: crate::base::limit::LimitRequest::ends_ms
#[derive(Clone, Debug, Default)]
pub struct Ends {
    sums: BTreeMap<u64, u128>,
    windows: Vec<Name>,
}

impl Ends {
    /// The portions, in the order of their ends.
    pub fn iter(&self) -> impl Iterator<Item = Portion> + Clone {
        self.sums.iter().map(|(ends_ms, amount)| Portion {
            ends_ms: *ends_ms,
            amount: u64::try_from(*amount).unwrap_or(u64::MAX),
        })
    }

    /// The name of a replica's window.
    #[must_use]
    pub fn window_of(&self, me: Replica) -> Option<&Name> {
        self.windows.iter().find(|name| Taker::is_window_of(name, me))
    }
}

impl Index<Taken> for Ends {
    fn add_member(&mut self, name: &[u8], taken: &Taken) {
        for Portion { ends_ms, amount } in taken.portions().filter(|portion| portion.amount > 0) {
            *self.sums.entry(ends_ms).or_default() += u128::from(amount);
        }
        if matches!(Taker::of(name), Some(Taker::Window { .. })) {
            self.windows.push(Name::from_slice(name));
        }
    }

    fn remove_member(&mut self, name: &[u8], taken: &Taken) {
        for Portion { ends_ms, amount } in taken.portions().filter(|portion| portion.amount > 0) {
            if let Some(sum) = self.sums.get_mut(&ends_ms) {
                *sum = sum.saturating_sub(u128::from(amount));
                if *sum == 0 {
                    self.sums.remove(&ends_ms);
                }
            }
        }
        self.windows.retain(|known| **known != *name);
    }

    fn heap_bytes(&self) -> usize {
        self.sums.len() * 2 * size_of::<(u64, u128)>() + self.windows.capacity() * size_of::<Name>()
    }
}
