//! The column of the command table that says where a command is executed if several groups of
//! nodes divide the keys.

use super::{Command, CommandGroup};

/// Where the requests for a command are executed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Route {
    /// On the client's node. The command concerns the connection, the node, or the keys of the
    /// node's group.
    Local,
    /// In the group that has the keys, which have to be in one slot. A request without keys is
    /// executed on the client's node.
    ByKey,
    /// In each group that has some of the keys, with these keys.
    Split(Split),
    /// On the client's node, and on a node of every other group.
    AllGroups(Needs),
    /// In the client's group or, with `single-server-view`, in all groups.
    Browse(Browse),
    /// Nowhere, for this reason.
    Refused(&'static str),
}

/// How a command covers the keys of all groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Browse {
    /// The replies are added up (DBSIZE).
    Sum,
    /// The replies are joined (KEYS).
    Union,
    /// One reply is drawn (RANDOMKEY).
    Random,
    /// The cursor names the group (SCAN).
    Cursor,
}

/// How a request is split by its keys, and how its reply follows from those of the groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Split {
    /// Every argument is a key, and the replies are added up (DEL).
    Sum,
    /// Every argument is a key, and the reply has a value for each (MGET).
    Values,
    /// Keys and values alternate, and the reply is OK (MSET).
    Pairs,
    /// Each key has two more arguments, and the reply has a result or an error for each key
    /// (BACKUP.LOAD).
    Triples,
}

impl Split {
    /// Number of arguments for each key, including the key.
    pub(crate) fn step(self) -> usize {
        match self {
            Split::Sum | Split::Values => 1,
            Split::Pairs => 2,
            Split::Triples => 3,
        }
    }
}

/// Where a command for all groups has to succeed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Needs {
    /// In all groups (FLUSHALL). A transaction or script cannot provide that.
    All,
    /// On the client's node. For the other groups it only updates a cache (SCRIPT LOAD).
    Own,
}

impl Route {
    /// Whether the keys of a request decide where it is executed.
    pub(crate) const fn follows_keys(self) -> bool {
        matches!(self, Route::ByKey | Route::Split(_))
    }

    /// Whether the command reads or changes all keys of a database.
    pub(crate) fn covers_database(self) -> bool {
        matches!(self, Route::Browse(_) | Route::AllGroups(Needs::All) | Route::Refused(_))
    }

    /// Why a transaction or script cannot run the command if there are several groups.
    pub(crate) fn refusal_when_nested(self) -> Option<&'static str> {
        match self {
            Route::Refused(reason) => Some(reason),
            Route::AllGroups(Needs::All) => Some("a transaction or script runs in one group only"),
            _ => None,
        }
    }
}

/// Stops the compilation if a row has inherited a route that does not fit its keys. Panics if a
/// command with keys is not routed by them, or one without keys is.
pub(crate) const fn check_routes(mut rows: &[Command]) {
    while let [row, rest @ ..] = rows {
        // Shard channels only look like keys to cluster clients.
        let has_keys = !row.keys.is_empty() && !matches!(row.group, CommandGroup::PubSub);
        let is_container = !row.subcommands.is_empty();
        assert!(is_container || has_keys == row.route.follows_keys(), "{}", row.name);
        check_routes(row.subcommands);
        rows = rest;
    }
}
