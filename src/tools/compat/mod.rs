//! What the subcommands do only for servers of earlier releases, which docs/operate/upgrading.md
//! lists.

mod overview;

pub(crate) use overview::overview;
#[cfg(test)]
pub(crate) use overview::parse;

/// Why `restore --lost` fails on nodes up to 4b6f60f8, whose RESTORE lacks the option LOST.
pub(crate) const CANNOT_RESTORE_LOST: &str = "the group's nodes run an earlier release, which \
    cannot restore a lost group. Upgrade them, and restore again";

/// Why nodes up to 795faf89 get neither the tokens nor the linearizable keys of a backup.
pub(crate) const CANNOT_RESTORE_SECTION: &str =
    "the server runs an earlier release. Upgrade it, and restore again";
