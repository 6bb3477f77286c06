//! Collects what each side takes in each turn.

use crate::group::Group;
use crate::tools::{median, spread};
use std::io;

/// The values of each side, one for each turn. The first side is Redis, and the second the nodes.
pub struct Turns(pub Vec<Vec<f64>>);

impl Turns {
    pub fn new(sides: usize) -> Turns {
        Turns(vec![Vec::new(); sides])
    }

    /// Returns the columns with both medians, and with the median and range of the turns' ratios.
    pub fn columns(&self) -> [String; 3] {
        let [redis, nodes] = [0, 1].map(|side| format!("{:.2}", median(&self.0[side])));
        let ratios = self.0[1].iter().zip(&self.0[0]).map(|(ours, theirs)| ours / theirs);
        [redis, nodes, spread(&ratios.collect::<Vec<f64>>())]
    }
}

/// Reads a rising counter of each side, and records how much it rises in each turn.
pub struct Meter<'g> {
    groups: Vec<&'g Group>,
    read: fn(&Group) -> io::Result<u64>,
    /// The counters at the end of the last turn.
    last: Vec<u64>,
    pub turns: Turns,
}

impl<'g> Meter<'g> {
    /// Begins the first turn.
    ///
    /// # Errors
    /// Fails if `read` does.
    pub fn start(groups: &[&'g Group], read: fn(&Group) -> io::Result<u64>) -> io::Result<Self> {
        let last = groups.iter().map(|group| read(group)).collect::<io::Result<_>>()?;
        Ok(Meter { groups: groups.to_vec(), read, last, turns: Turns::new(groups.len()) })
    }

    /// Records the rise divided by `divisor`, and begins the next turn.
    ///
    /// # Errors
    /// Fails if a counter cannot be read.
    pub fn end_turn(&mut self, divisor: f64) -> io::Result<()> {
        for (side, group) in self.groups.iter().enumerate() {
            let now = (self.read)(group)?;
            self.turns.0[side].push((now as f64 - self.last[side] as f64) / divisor);
            self.last[side] = now;
        }
        Ok(())
    }
}
