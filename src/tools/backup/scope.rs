//! Says whose keys a backup has. It is stored in the eight bytes of the header that have the
//! incarnation in a snapshot, and that all readers of format 1 otherwise ignore.

use headcount_log::FileHeader;

/// The characters of a group's name, as the digits 1 to 64. The digit 65 marks an omission.
const DIGITS: &str = "-0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ_abcdefghijklmnopqrstuvwxyz…";
const BASE: u64 = 66;
/// Number of digits that fit into the header.
const DIGITS_MAX: usize = 10;
/// A longer name loses its middle from here on, because names tend to differ at their ends.
const CUT_AT: usize = 5;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum BackupScope {
    /// The file was written by 795faf89 or earlier.
    Unknown,
    /// The file was written by `headcount dump`.
    Dump,
    /// The file has only this node group, as a scheduled backup does.
    Group(String),
}

impl BackupScope {
    pub(crate) fn encode(&self) -> u64 {
        let name = match self {
            BackupScope::Unknown => return 0,
            BackupScope::Dump => return u64::MAX,
            BackupScope::Group(name) => name,
        };
        let mut letters: Vec<char> = name.chars().collect();
        if letters.len() > DIGITS_MAX {
            letters.splice(CUT_AT..letters.len() - (DIGITS_MAX - CUT_AT - 1), ['…']);
        }
        let digits =
            letters.iter().filter_map(|letter| DIGITS.chars().position(|it| it == *letter));
        digits.rev().fold(0, |number, digit| number * BASE + digit as u64 + 1)
    }

    fn decode(number: u64) -> BackupScope {
        let rests = std::iter::successors(Some(number), |rest| Some(rest / BASE));
        let letter = |rest: u64| DIGITS.chars().nth((rest % BASE).checked_sub(1)? as usize);
        match number {
            0 => BackupScope::Unknown,
            u64::MAX => BackupScope::Dump,
            _ => BackupScope::Group(rests.map_while(letter).collect()),
        }
    }
}

/// Returns a sentence that says whose backup has this header.
pub(crate) fn describe_origin(header: &FileHeader) -> String {
    match BackupScope::decode(header.identity.incarnation) {
        BackupScope::Unknown => "It does not say which groups it covers".to_owned(),
        BackupScope::Dump => {
            "It was written by `headcount dump`, which reads all groups".to_owned()
        }
        BackupScope::Group(name) => format!("It is a scheduled backup of group '{name}'"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_read_back_and_a_long_one_by_its_ends() {
        let group = |name: &str| BackupScope::Group(name.to_owned());
        for scope in [BackupScope::Unknown, BackupScope::Dump, group("-"), group("zzzzzzzzzz")] {
            assert_eq!(BackupScope::decode(scope.encode()), scope);
        }
        assert_eq!(BackupScope::decode(group("europe-West_12").encode()), group("europ…t_12"));
    }
}
