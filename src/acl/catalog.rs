//! The commands and ACL categories that rules can name.

use super::command_set::CommandSet;
use hashbrown::HashMap;
use std::ops::Range;

/// Every command and subcommand, identified by its number, and the categories by name.
pub struct Catalog {
    commands: Vec<Listed>,
    numbers: HashMap<String, usize, foldhash::fast::FixedState>,
    categories: Vec<Category>,
}

/// One command or subcommand.
struct Listed {
    name: String,
    subcommands: Range<usize>,
    is_subcommand: bool,
}

/// An ACL category and the numbers of the commands in it.
pub struct Category {
    pub name: &'static str,
    pub(crate) members: Vec<usize>,
    /// The same commands as `members`.
    pub(crate) set: CommandSet,
}

impl Category {
    fn add(&mut self, command: usize) {
        self.members.push(command);
        self.set.put(command, true);
    }
}

impl Catalog {
    /// Builds the catalog. `commands` lists every command followed by its subcommands, each with
    /// its full name in lower case (`config|get`) and its categories.
    pub fn new(
        categories: &[&'static str],
        commands: impl IntoIterator<Item = (String, Vec<&'static str>)>,
    ) -> Catalog {
        let empty =
            |name: &&'static str| Category { name, members: Vec::new(), set: CommandSet::NONE };
        let mut catalog = Catalog {
            commands: Vec::new(),
            numbers: HashMap::default(),
            categories: categories.iter().map(empty).collect(),
        };
        let mut container = 0;
        for (name, of) in commands {
            let number = catalog.commands.len();
            let is_subcommand = name.contains('|');
            if is_subcommand {
                if let Some(container) = catalog.commands.get_mut(container) {
                    container.subcommands.end = number + 1;
                }
            } else {
                container = number;
            }
            catalog.numbers.insert(name.clone(), number);
            let subcommands = number + 1..number + 1;
            catalog.commands.push(Listed { name, subcommands, is_subcommand });
            let belongs = |category: &&mut Category| of.contains(&category.name);
            let categories = catalog.categories.iter_mut().filter(belongs);
            categories.for_each(|category| category.add(number));
        }
        // A rule on a category without commands must be remembered, because a later version may add
        // some. A reserved number stands for these future commands.
        let next = catalog.commands.len()..;
        let empty = catalog.categories.iter_mut().filter(|category| category.members.is_empty());
        empty.zip(next).for_each(|(category, number)| category.add(number));
        catalog
    }

    /// Returns the number of a command (`get`) or subcommand (`config|get`), in any letter case.
    pub(crate) fn find(&self, name: &[u8]) -> Option<usize> {
        let name = std::str::from_utf8(name).ok()?.to_ascii_lowercase();
        self.numbers.get(&name).copied()
    }

    /// Returns the category with this name, in any letter case.
    pub(crate) fn category(&self, name: &[u8]) -> Option<&Category> {
        self.categories.iter().find(|category| category.name.as_bytes().eq_ignore_ascii_case(name))
    }

    pub fn categories(&self) -> &[Category] {
        &self.categories
    }

    pub(crate) fn name(&self, command: usize) -> &str {
        self.commands.get(command).map_or("", |listed| &listed.name)
    }

    /// Returns the numbers of a command's subcommands.
    pub(crate) fn subcommands(&self, command: usize) -> Range<usize> {
        self.commands.get(command).map_or(0..0, |listed| listed.subcommands.clone())
    }

    pub(crate) fn is_subcommand(&self, command: usize) -> bool {
        self.commands.get(command).is_some_and(|listed| listed.is_subcommand)
    }

    /// Returns the numbers of all commands and subcommands.
    pub(crate) fn commands(&self) -> Range<usize> {
        0..self.commands.len()
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::{RuleContext, UnknownNames, User};

    pub(crate) fn user(rules: &str) -> User {
        let catalog = catalog();
        let words: Vec<&[u8]> = rules.split(' ').map(str::as_bytes).collect();
        let rules =
            RuleContext { catalog: &catalog, all_channels: false, unknown: UnknownNames::Refused };
        User::new(false).with_rules(&words, rules).expect("they are rules")
    }

    pub(crate) fn catalog() -> Catalog {
        let commands = [
            ("get", vec!["read", "string", "fast"]),
            ("set", vec!["write", "string", "slow"]),
            ("incr", vec!["write", "string", "fast"]),
            ("mget", vec!["read", "string", "fast"]),
            ("exists", vec!["read", "fast"]),
            ("type", vec!["read", "fast"]),
            ("ttl", vec!["read", "fast"]),
            ("config", vec!["slow"]),
            ("config|get", vec!["admin", "slow"]),
            ("config|set", vec!["admin", "slow"]),
            ("debug", vec!["admin", "slow"]),
            ("save", vec!["admin", "slow"]),
            ("shutdown", vec!["admin", "slow"]),
            ("select", vec!["fast"]),
            ("publish", vec!["fast"]),
        ];
        let categories = ["read", "write", "string", "fast", "slow", "admin", "stream"];
        Catalog::new(&categories, commands.map(|(name, of)| (name.to_owned(), of)))
    }

    #[test]
    fn commands_are_found_with_their_subcommands() {
        let catalog = catalog();
        let config = catalog.find(b"CONFIG").expect("it is there");
        let names: Vec<&str> =
            catalog.subcommands(config).map(|number| catalog.name(number)).collect();
        assert_eq!(names, ["config|get", "config|set"]);
        assert!(catalog.find(b"config|").is_none() && catalog.find(b"\xff").is_none());
        let get = catalog.find(b"get").expect("it is there");
        assert!(catalog.subcommands(get).is_empty() && !catalog.is_subcommand(get));
        assert!(catalog.find(b"Config|Get").is_some_and(|get| catalog.is_subcommand(get)));
    }

    #[test]
    fn an_empty_category_has_a_number_of_its_own() {
        let catalog = catalog();
        let stream = catalog.category(b"Stream").expect("it is there");
        assert_eq!(stream.members, [catalog.commands().end]);
    }
}
