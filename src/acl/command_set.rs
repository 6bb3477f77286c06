//! The set of commands that a selector allows.

/// A set of commands, by their index in the command table. It can include commands that only later
/// versions have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct CommandSet {
    /// One bit for each command.
    words: Vec<u64>,
    /// Whether the set contains all commands that have no bit in `words`.
    contains_rest: bool,
}

impl CommandSet {
    pub(crate) const NONE: CommandSet = CommandSet { words: Vec::new(), contains_rest: false };
    pub(crate) const ALL: CommandSet = CommandSet { words: Vec::new(), contains_rest: true };

    pub(crate) fn contains(&self, command: usize) -> bool {
        self.word(command / 64) >> (command % 64) & 1 == 1
    }

    fn word(&self, at: usize) -> u64 {
        self.words.get(at).copied().unwrap_or(if self.contains_rest { u64::MAX } else { 0 })
    }

    /// The number of commands that are also in `listed`, which has no commands of later versions.
    pub(crate) fn count_common(&self, listed: &CommandSet) -> usize {
        let common = listed.words.iter().enumerate().map(|(at, word)| word & self.word(at));
        common.map(|word| word.count_ones() as usize).sum()
    }

    /// Whether both sets have the same commands, however many words each stores.
    pub(crate) fn has_same(&self, other: &CommandSet) -> bool {
        (0..=self.words.len().max(other.words.len())).all(|at| self.word(at) == other.word(at))
    }

    pub(crate) fn put(&mut self, command: usize, is_member: bool) {
        let at = command / 64;
        if at >= self.words.len() {
            self.words.resize(at + 1, if self.contains_rest { u64::MAX } else { 0 });
        }
        let bit = 1 << (command % 64);
        if let Some(word) = self.words.get_mut(at) {
            *word = if is_member { *word | bit } else { *word & !bit };
        }
    }

    /// Whether the set contains commands that only later versions have.
    pub(crate) fn has_future(&self) -> bool {
        self.contains_rest
    }

    /// Whether the set contains every command.
    pub(crate) fn is_all(&self) -> bool {
        self.contains_rest && self.words.iter().all(|word| *word == u64::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn putting_one_command_leaves_all_others_as_they_were() {
        for (mut set, contains_rest) in [(CommandSet::ALL, true), (CommandSet::NONE, false)] {
            assert_eq!(set.is_all(), contains_rest);
            set.put(70, !contains_rest);
            let changed: Vec<usize> =
                (0..300).filter(|number| set.contains(*number) != contains_rest).collect();
            assert_eq!(changed, [70]);
            assert!(!set.is_all() && set.has_future() == contains_rest);
            set.put(70, contains_rest);
            assert_eq!(set.is_all(), contains_rest);
        }
    }
}
