//! Commands on keys of any type and on databases, and MEMORY.

mod browse;
mod copy;
mod database;
mod dump;
mod expire;
mod expire_condition;
mod guest;
mod index;
mod linearizable;
mod memory;
mod memory_doctor;
mod memory_report;
mod object;
pub(crate) mod once;
mod presence;
mod redis_payload;
mod rename;
mod restore;
mod sort;
mod synced;
mod ttl;
mod wait;

use super::table::{Command, KeyPositions};

pub(crate) const ROWS: &[Command] = &[
    presence::DEL,
    presence::UNLINK,
    presence::EXISTS,
    presence::TOUCH,
    presence::TYPE,
    expire::EXPIRE,
    expire::PEXPIRE,
    expire::EXPIREAT,
    expire::PEXPIREAT,
    ttl::TTL,
    ttl::PTTL,
    ttl::EXPIRETIME,
    ttl::PEXPIRETIME,
    ttl::PERSIST,
    browse::KEYS,
    browse::SCAN,
    browse::RANDOMKEY,
    browse::DBSIZE,
    rename::RENAME,
    rename::RENAMENX,
    copy::COPY,
    copy::MOVE,
    dump::DUMP,
    restore::RESTORE,
    restore::RESTORE_ASKING,
    restore::BACKUP_LOAD,
    database::SELECT,
    database::SWAPDB,
    database::FLUSHDB,
    database::FLUSHALL,
    object::OBJECT,
    memory::MEMORY,
    once::ONCE,
    synced::SYNCED,
    guest::GUEST,
    sort::SORT,
    sort::SORT_RO,
    wait::WAIT,
    wait::WAITAOF,
];

/// Positions of the keys in requests of this family.
const FIRST: KeyPositions = KeyPositions::Range { first: 1, last: 1, step: 1 };
const SECOND: KeyPositions = KeyPositions::Range { first: 2, last: 2, step: 1 };
const EVERY: KeyPositions = KeyPositions::Range { first: 1, last: -1, step: 1 };
