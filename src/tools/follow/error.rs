//! Errors of `headcount follow`.

use crate::cli::ServerAddress;
use crate::import::ImportError;
use crate::remote::{RemoteError, grouped};
use std::io;
use std::path::PathBuf;

/// Why a server cannot be followed. The text is shown to the user.
#[derive(Debug, thiserror::Error)]
pub enum FollowError {
    #[error(transparent)]
    Remote(#[from] RemoteError),
    #[error(
        "{0} is not a Headcount server. --host and --port name the Headcount server, and redis://HOST:PORT the Redis \
         server"
    )]
    NotHeadcount(ServerAddress),
    #[error(
        "The cluster of {0} divides its keys over groups of nodes, and `headcount follow` needs a node that has all of \
         them. Give its group all slots by `headcount rebalance --drain`, and spread them again afterwards"
    )]
    Divided(ServerAddress),
    /// Unlike [`FollowError::Remote`], this error is not retried, because the copy of the source's
    /// data is already ahead of Headcount.
    #[error(
        "Headcount does not take the next changes. {0}\nNone of them is lost: remove the cause, and start `headcount \
         follow` again"
    )]
    Rejected(RemoteError),
    #[error("Cannot load the other server's data: {0}")]
    Import(#[from] ImportError),
    #[error(
        "The other server does not accept a replica: {0}. If its provider forbids PSYNC, export a backup there and import \
         it: headcount import dump.rdb"
    )]
    Refused(String),
    /// The other server will accept a replica later.
    #[error("The other server is not ready for a replica yet: {0}")]
    NotReady(String),
    #[error("The other server has sent invalid data: {0}")]
    Protocol(String),
    #[error(
        "Cannot keep a copy of the other server's data in {}: {error}. --dir names another directory",
        path.display()
    )]
    Spool { path: PathBuf, error: io::Error },
    #[error("Another `headcount follow` uses {}", .0.display())]
    InUse(PathBuf),
    #[error(
        "HOME is not set, so --dir has to name a directory for a copy of the other server's data"
    )]
    NoSpool,
    #[error(
        "Headcount has data of this server, but the copy that an earlier `headcount follow` has kept is not in {}. It is \
         needed to find out what has changed since. If it is in another directory, name that by --dir. Otherwise copy \
         everything from scratch with --again: this replaces keys, including what clients of Headcount have counted in them",
        .0.display()
    )]
    SpoolMissing(PathBuf),
    #[error(
        "The copy of the other server's data takes more than the {} bytes of memory that --memory allows",
        grouped(*.0)
    )]
    Memory(u64),
    #[error(
        "This Headcount server is older than `headcount follow` and cannot merge what another server writes. Update it first"
    )]
    OldTarget,
    #[error(
        "{key} has members that expire, and {server} cannot expire them. They would stay there for ever once this \
         subcommand has ended. --accept-loss copies them all the same, and --pattern selects other keys"
    )]
    MemberDeadlines { server: ServerAddress, key: String },
    /// The server may accept writes later.
    #[error("{server} does not accept writes: {reason}")]
    NotWritten { server: ServerAddress, reason: String },
    #[error(
        "`headcount follow` still copies the changes of {0} to Headcount. In both directions at once they would run in a \
         circle: stop it first"
    )]
    Circle(ServerAddress),
    #[error(
        "Headcount lacks {} of {} sampled keys of {server}. Has it lost its data? Nothing was deleted. --pattern, \
         --prefix and --db-map have to be the same as when the data was moved to Headcount. If the keys were deleted on \
         purpose, delete them in {server} too, and start again",
        grouped(*missing), grouped(*looked)
    )]
    LostData { server: ServerAddress, missing: u64, looked: u64 },
    #[error("{0} has no slots in its Redis Cluster. Run one `--back` for each master")]
    NoSlots(ServerAddress),
    #[error(
        "{server} has sent all its data again, and lacks {} of {} keys that it had. Has it lost its data? Nothing was deleted \
         in Headcount. To accept the loss, start again with --again: this deletes the missing keys in Headcount too. To keep \
         them, delete the key {position} in Headcount, and start again without --again",
        grouped(*missing), grouped(*looked)
    )]
    SourceLostData { server: ServerAddress, missing: u64, looked: u64, position: String },
    #[error(
        "The move is not complete. These keys and writes were left out:{0}\n`headcount compare` lists the keys that differ"
    )]
    LeftOut(String),
    #[error(
        "Stopped, but not in step: changes may be missing. To go on, run the same command again. `headcount compare` lists \
         the keys that differ"
    )]
    Behind,
    #[error("Cannot start: {0}")]
    Start(io::Error),
    #[error("The file cannot be written: {0}")]
    Write(io::Error),
}
