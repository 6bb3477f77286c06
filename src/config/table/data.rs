//! Directives of persistence and of value encodings.

use super::Mutability::{AtRunTime, AtStart, Protected};
use super::text::{path_bytes, path_of};
use super::{Directive, DirectiveSection, LONG_MAX, UINT_MAX, ValueKind, choice, number, yes_no};
use crate::number::Unit;
use crate::special::SAVE;
use crate::{AppendFsync, Config};

/// Range of a 32-bit integer.
const INT_RANGE: std::ops::RangeInclusive<i128> = i32::MIN as i128..=i32::MAX as i128;

pub(crate) const PERSISTENCE: DirectiveSection = DirectiveSection {
    title: "Persistence",
    directives: &[
        Directive::new(
            "appendfsync",
            AtRunTime,
            choice!(appendfsync, AppendFsync),
            "When the log is flushed to disk, with appendonly yes.
always: before a write is acknowledged; concurrent clients share one fsync. everysec: once a second,
so a crash of the machine can lose about the last second. no: after 32 MB, and every 30 seconds.",
        ),
        Directive::new(
            "appendonly",
            AtRunTime,
            yes_no!(appendonly),
            "Whether every write is appended to a log in `dir`, which is replayed at startup.
With `no`, the data is saved in snapshots at the `save` points and at shutdown, and a crash loses
the writes since the last one. When the log is switched on at run time, it starts with a snapshot of
all data; until INFO shows aof_rewrite_in_progress:0, a crash can lose as much as before.
The files have Headcount's own format: docs/design/file-format.md.",
        ),
        Directive::new(
            "backup-dir",
            AtStart,
            ValueKind::Text {
                get: |config| path_bytes(&config.backups.dir),
                set: |config, value| {
                    config.backups.dir = path_of(value);
                    Ok(())
                },
            },
            "Directory for the backups of backup-interval, relative to `dir`. It is created if it is missing.",
        ),
        Directive::new(
            "backup-interval",
            AtStart,
            number!(backups.interval_s, Plain, 0..=UINT_MAX),
            "Seconds between two backups, which `headcount restore` reads; 0 for none.",
        ),
        Directive::new(
            "backup-keep",
            AtStart,
            number!(backups.keep, Plain, 1..=UINT_MAX),
            "Number of backups to keep. Older ones are removed when a new one is complete.",
        ),
        Directive::new(
            "dbfilename",
            Protected,
            ValueKind::Text { get: |config| path_bytes(&config.redis_files.dbfilename), set: set_dbfilename },
            "Name of the Redis snapshot file that import-redis-data reads and export-redis-data writes.
Headcount's own snapshots have other names.",
        ),
        Directive::new(
            "dir",
            Protected,
            ValueKind::Text {
                get: |config| path_bytes(&config.dir),
                set: |config, value| {
                    config.dir = path_of(value);
                    Ok(())
                },
            },
            "Working directory, which holds all persistent data. It is created if it is missing.
A name that has blanks around it, or begins with `~`, `#`, `$`, `=`, `--` or a quote, has to exist.
Only one server can store its data in a directory, and CONFIG SET cannot change `dir` while the
server does so. If `dir` is not set, a server without persistence and without a cluster-port stays
in the directory in which it was started.",
        ),
        Directive::new(
            "export-redis-data",
            AtRunTime,
            yes_no!(redis_files.are_exported),
            "Whether the data is also written as an RDB file, `dbfilename` in `dir`, for backup jobs that copy dump.rdb.
BGSAVE, SAVE and save points create the file, and while it exists every snapshot updates it.
With no, the file stays as it is. `headcount export` writes such a file at any time.",
        ),
        Directive::new(
            "import-redis-data",
            AtStart,
            yes_no!(redis_files.are_imported),
            "Whether a server without data imports the files that Redis or Valkey has left in `dir`.
With appendonly yes it prefers the append-only file, otherwise dbfilename; if that one is missing,
it imports the other. Clients get LOADING until the import is complete. Nodes of a cluster do not
import: see docs/operate/migrate.md.",
        ),
        Directive::new(
            "save",
            AtRunTime,
            ValueKind::Words(SAVE),
            "When snapshots are taken automatically: pairs of seconds and changes.
\"3600 1 60 10000\": an hour after the last snapshot if there was any write, and a minute after it
if there were at least 10000 write commands. If `save` is not set, Redis's save points (3600 1 300
100 60 10000) apply with appendonly no, and none with appendonly yes: the log has every write, and
is replaced by a snapshot whenever it has grown as large as the last one (and to at least 64 MB).
With appendonly no and save \"\", nothing is persisted: all data is lost when the server stops.",
        ),
        Directive::new(
            "stop-writes-on-bgsave-error",
            AtRunTime,
            yes_no!(stop_writes_on_bgsave_error),
            "Whether writes are refused (MISCONF) if the last snapshot failed. Only applies with save points.",
        ),
    ],
};

/// Sets `dbfilename`. Like Redis, this refuses a name that contains a directory.
fn set_dbfilename(config: &mut Config, value: &[u8]) -> Result<(), &'static str> {
    if value.iter().any(|byte| b"/\\".contains(byte)) {
        return Err("dbfilename can't be a path, just a filename");
    }
    config.redis_files.dbfilename = path_of(value);
    Ok(())
}

pub(crate) const ENCODINGS: DirectiveSection = DirectiveSection {
    title: "Encodings",
    directives: &[
        Directive::new(
            "hash-max-listpack-entries",
            AtRunTime,
            number!(encodings.hash_max_listpack_entries, Plain, 0..=LONG_MAX),
            "Maximum number of fields in a hash that OBJECT ENCODING reports as listpack.
HSCAN returns a hash of up to this size in one page.",
        )
        .aliases(&["hash-max-ziplist-entries"]),
        Directive::new(
            "hash-max-listpack-value",
            AtRunTime,
            number!(encodings.hash_max_listpack_value, Memory, 0..=LONG_MAX),
            "Maximum size in bytes of a field or value in a hash that OBJECT ENCODING reports as listpack.",
        )
        .aliases(&["hash-max-ziplist-value"]),
        Directive::new(
            "hll-sparse-max-bytes",
            AtRunTime,
            number!(encodings.hll_sparse_max_bytes, Memory, 0..=LONG_MAX),
            "Maximum bytes of a sparse HyperLogLog, header included; a larger one becomes dense (12 kB).
With cluster-port, the limit is always 3000.",
        ),
        Directive::new(
            "list-max-listpack-size",
            AtRunTime,
            number!(encodings.list_max_listpack_size, Plain, INT_RANGE),
            "Maximum size of a list that OBJECT ENCODING reports as listpack.
Positive values are a number of elements; -1 to -5 stand for 4, 8, 16, 32 and 64 kB. Nothing else
depends on this directive.",
        )
        .aliases(&["list-max-ziplist-size"]),
        Directive::new(
            "set-max-intset-entries",
            AtRunTime,
            number!(encodings.set_max_intset_entries, Plain, 0..=LONG_MAX),
            "Maximum number of members in a set of integers that OBJECT ENCODING reports as intset.
Only the reply of OBJECT ENCODING depends on this directive and the other `set-max-…` ones.",
        ),
        Directive::new(
            "set-max-listpack-entries",
            AtRunTime,
            number!(encodings.set_max_listpack_entries, Plain, 0..=LONG_MAX),
            "Maximum number of members in a set that OBJECT ENCODING reports as listpack.",
        ),
        Directive::new(
            "set-max-listpack-value",
            AtRunTime,
            number!(encodings.set_max_listpack_value, Plain, 0..=LONG_MAX),
            "Maximum size in bytes of a member in a set that OBJECT ENCODING reports as listpack.",
        ),
        Directive::new(
            "stream-node-max-bytes",
            AtRunTime,
            number!(encodings.stream_node_max_bytes, Memory, 0..=LONG_MAX),
            "Maximum size in bytes of the stream entries that approximate trimming (`~`) removes together; 0 means any size.",
        ),
        Directive::new(
            "stream-node-max-entries",
            AtRunTime,
            number!(encodings.stream_node_max_entries, Plain, 0..=LONG_MAX),
            "Maximum number of stream entries that approximate trimming (`~`) removes together; 0 means any number.",
        ),
        Directive::new(
            "zset-max-listpack-entries",
            AtRunTime,
            number!(encodings.zset_max_listpack_entries, Plain, 0..=LONG_MAX),
            "Maximum number of members in a sorted set that OBJECT ENCODING reports as listpack.
ZSCAN returns such a sorted set in one page.",
        )
        .aliases(&["zset-max-ziplist-entries"]),
        Directive::new(
            "zset-max-listpack-value",
            AtRunTime,
            number!(encodings.zset_max_listpack_value, Memory, 0..=LONG_MAX),
            "Maximum size in bytes of a member in a sorted set that OBJECT ENCODING reports as listpack.",
        )
        .aliases(&["zset-max-ziplist-value"]),
    ],
};
