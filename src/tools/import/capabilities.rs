//! Capabilities of the target server.

use crate::remote::{Link, RemoteError, ask, longest_argument};
use headcount_client::Reply;
use headcount_rdb::Kind;

/// Types and sizes that a server supports.
#[derive(Clone, Copy, Debug)]
pub struct Abilities {
    /// Maximum length of an argument in bytes. The server closes the connection if one is longer.
    pub argument_bytes_max: usize,
    hashes: bool,
    timed_fields: bool,
    timed_members: bool,
    sorted_sets: bool,
    lists: bool,
    streams: bool,
}

impl Abilities {
    pub fn take(self, kind: Kind) -> bool {
        match kind {
            Kind::String | Kind::Set => true,
            Kind::Hash => self.hashes,
            Kind::SortedSet => self.sorted_sets,
            Kind::List => self.lists,
            Kind::TimedHash => self.hashes && self.timed_fields,
            Kind::TimedSet => self.timed_members,
            Kind::Stream => self.streams,
            Kind::Array
            | Kind::Bitmap
            | Kind::RateLimiter
            | Kind::PathHash
            | Kind::Cron
            | Kind::Module(_) => false,
        }
    }
}

/// Queries the capabilities of a server.
pub fn abilities(link: &mut dyn Link) -> Result<Abilities, RemoteError> {
    const COMMANDS: [&[u8]; 8] = [
        b"COMMAND",
        b"INFO",
        b"HSET",
        b"ZADD",
        b"RPUSH",
        b"HPEXPIREAT",
        b"PEXPIREMEMBERAT",
        b"XADD",
    ];
    let reply = ask(link, &COMMANDS)?;
    let known = |at: usize| match &reply {
        Reply::Array(rows) => matches!(rows.get(at), Some(Reply::Array(_))),
        // The server does not describe its commands, perhaps because COMMAND was renamed. All types
        // are then assumed to be supported, and the server's errors are reported.
        _ => true,
    };
    Ok(Abilities {
        argument_bytes_max: longest_argument(link)?,
        hashes: known(0),
        sorted_sets: known(1),
        lists: known(2),
        timed_fields: known(3),
        timed_members: known(4),
        streams: known(5),
    })
}
