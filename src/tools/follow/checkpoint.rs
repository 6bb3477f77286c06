//! The checkpoint, which says up to where Headcount has the changes of a source.
//!
//! Headcount itself stores the checkpoint, in the same transaction as the changes. So each change
//! is applied once, even if `headcount follow` or the server is killed and restarted.
//!
//! The key is `headcount:follow:SOURCE`, followed by the options that select keys. Its value is:
//!
//! ```text
//! replication-id offset database server-id copy-id segment offset-in-segment made-after-ms
//! ```
//!
//! After its own restart, `follow` rebuilds its copy up to the checkpoint, and sends everything
//! after the checkpoint to Headcount. If Headcount returns with an older checkpoint, `follow`
//! rebuilds its copy as of that one.
//!
//! One group has to have all slots, because the checkpoint and the changes are one transaction. The
//! checkpoint also belongs to one node. Another node may not have received the last changes yet,
//! and they would count twice if `follow` continued there.

use super::spool::SpoolOffset;
use crate::cli::{KeyMap, ServerAddress};
use crate::remote::{CommandRunner, RemoteError, call};
use crate::transfer::CHECKPOINT_PREFIX;
use headcount_client::Reply;

/// A position in the source's replication stream.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ReplicationOffset {
    /// Redis's replication id, which names a history of the data.
    pub(crate) id: String,
    /// Number of bytes of the stream before the position.
    pub(crate) offset: u64,
    /// The database that the next command concerns. Redis names it only when it changes.
    pub(crate) db: u64,
}

/// The point up to which Headcount has the changes of a source.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Checkpoint {
    /// The position in the source's stream.
    pub(crate) source: ReplicationOffset,
    /// The id of the external writer under which Headcount merges what the source writes.
    pub(crate) external_id: u32,
    /// The id of the spool that has the copy of the source's data.
    pub(crate) copy: u64,
    /// The position in the segments of that spool.
    pub(crate) spool_offset: SpoolOffset,
    /// A lower bound (Unix ms) for when the source made the changes after the checkpoint, or 0.
    pub(crate) made_after_ms: u64,
}

/// The content of a checkpoint's key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum StoredCheckpoint {
    Nothing,
    /// The key was written by 7d72417, which kept no copy of the source's data.
    WithoutSpool,
    Current(Checkpoint),
}

impl StoredCheckpoint {
    /// Returns the id of the spool to which the checkpoint belongs, once the full sync is complete.
    pub(crate) fn copy(&self) -> Option<u64> {
        match self {
            StoredCheckpoint::Current(checkpoint) if checkpoint.spool_offset.segment > 0 => {
                Some(checkpoint.copy)
            }
            _ => None,
        }
    }
}

/// Returns the name of the checkpoint's key. Each source and selection of keys has its own.
pub(crate) fn key_of(source: &ServerAddress, map: &KeyMap) -> Vec<u8> {
    format!("{CHECKPOINT_PREFIX}{source}{map}").into_bytes()
}

/// Reads the checkpoint that an earlier process or connection has stored.
pub(crate) fn read(
    runner: &mut dyn CommandRunner,
    key: &[u8],
) -> Result<StoredCheckpoint, RemoteError> {
    call(runner, &[b"SELECT", b"0"])?;
    Ok(match call(runner, &[b"GET", key])? {
        Reply::Bulk(text) => Checkpoint::decode(&String::from_utf8_lossy(&text))
            .map_or(StoredCheckpoint::WithoutSpool, StoredCheckpoint::Current),
        _ => StoredCheckpoint::Nothing,
    })
}

/// Reads the checkpoint, and watches its key until the next transaction.
pub(crate) fn watch(
    runner: &mut dyn CommandRunner,
    key: &[u8],
) -> Result<StoredCheckpoint, RemoteError> {
    call(runner, &[b"SELECT", b"0"])?;
    call(runner, &[b"WATCH", key])?;
    read(runner, key)
}

impl Checkpoint {
    /// Returns the value of the checkpoint's key. It begins with the replication offset, which is
    /// all that 7d72417 has stored.
    pub(crate) fn encode(&self) -> Vec<u8> {
        let Checkpoint {
            source: ReplicationOffset { id, offset: at, db }, external_id, copy, ..
        } = self;
        let (SpoolOffset { segment, offset }, made_after_ms) =
            (self.spool_offset, self.made_after_ms);
        format!("{id} {at} {db} {external_id} {copy} {segment} {offset} {made_after_ms}")
            .into_bytes()
    }

    fn decode(text: &str) -> Option<Checkpoint> {
        let mut words = text.split(' ');
        let id = words.next()?.to_owned();
        let mut number = || words.next()?.parse::<u64>().ok();
        let source = ReplicationOffset { id, offset: number()?, db: number()? };
        let external_id = u32::try_from(number()?).ok()?;
        let copy = number()?;
        let spool_offset = SpoolOffset { segment: number()?, offset: number()? };
        Some(Checkpoint {
            source,
            external_id,
            copy,
            spool_offset,
            made_after_ms: number().unwrap_or(0),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_checkpoint_is_read_as_it_was_written() {
        let source = ReplicationOffset { id: "abc".to_owned(), offset: 7, db: 3 };
        let spool_offset = SpoolOffset { segment: 2, offset: 99 };
        let checkpoint =
            Checkpoint { source, external_id: 5, copy: 6, spool_offset, made_after_ms: 1_000 };
        let text = String::from_utf8(checkpoint.encode()).expect("a text");
        assert_eq!(text, "abc 7 3 5 6 2 99 1000");
        assert_eq!(Checkpoint::decode(&text), Some(checkpoint.clone()));
        let without_time = Checkpoint { made_after_ms: 0, ..checkpoint };
        assert_eq!(Checkpoint::decode("abc 7 3 5 6 2 99"), Some(without_time));
        assert_eq!(Checkpoint::decode("abc 7 3"), None, "without a spool");
    }
}
