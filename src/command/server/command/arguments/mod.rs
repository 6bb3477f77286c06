//! Derives the argument tree that COMMAND DOCS reports from the synopsis in a command's row. Tools
//! such as redis-cli show hints from this tree.

mod names;
mod synopsis;
mod tree;

use crate::registry::CommandEntry;

/// An argument, or a group of arguments.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Argument {
    pub name: String,
    pub kind: ArgumentKind,
    /// The name in the synopsis. `None` for groups, which the synopsis does not name.
    pub display_text: Option<String>,
    /// Index of the command's key spec that describes this argument, if it is a key.
    pub key_spec: Option<usize>,
    /// The literal that precedes the argument, or that it consists of.
    pub token: Option<&'static str>,
    /// The first version of Redis with this argument, if the command is older.
    pub since: Option<&'static str>,
    pub deprecated_since: Option<&'static str>,
    pub(crate) optional: bool,
    pub(crate) multiple: bool,
    /// Whether the token is repeated before each occurrence.
    pub(crate) multiple_token: bool,
    /// The members of a group.
    pub arguments: Vec<Argument>,
}

/// The type of an argument.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ArgumentKind {
    String,
    Integer,
    Double,
    Key,
    Pattern,
    UnixTime,
    /// A literal without a value.
    PureToken,
    /// A choice between the members of the group.
    OneOf,
    /// A sequence of all members of the group.
    Block,
}

impl ArgumentKind {
    /// The types that `facts.txt` names.
    const OF_VALUES: [ArgumentKind; 5] = [
        ArgumentKind::String,
        ArgumentKind::Integer,
        ArgumentKind::Double,
        ArgumentKind::Pattern,
        ArgumentKind::UnixTime,
    ];

    /// Returns the type of a value that COMMAND DOCS calls `name`.
    fn named(name: &str) -> Option<ArgumentKind> {
        ArgumentKind::OF_VALUES.into_iter().find(|kind| kind.name() == name)
    }

    /// Returns the name that COMMAND DOCS uses for the type.
    pub const fn name(self) -> &'static str {
        match self {
            ArgumentKind::String => "string",
            ArgumentKind::Integer => "integer",
            ArgumentKind::Double => "double",
            ArgumentKind::Key => "key",
            ArgumentKind::Pattern => "pattern",
            ArgumentKind::UnixTime => "unix-time",
            ArgumentKind::PureToken => "pure-token",
            ArgumentKind::OneOf => "oneof",
            ArgumentKind::Block => "block",
        }
    }
}

impl Argument {
    /// Returns the flags that are set, as COMMAND DOCS names them.
    pub fn flags(&self) -> Vec<&'static str> {
        let all = [
            (self.optional, "optional"),
            (self.multiple, "multiple"),
            (self.multiple_token, "multiple_token"),
        ];
        all.into_iter().filter(|(set, _)| *set).map(|(_, name)| name).collect()
    }
}

/// Returns the arguments of a command, or those of a subcommand after its name.
pub fn arguments(entry: &CommandEntry) -> Vec<Argument> {
    tree::read(entry)
}
