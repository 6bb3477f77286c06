//! A request with its command and its keys. They are found once, and everything that needs them is
//! passed this: permissions, locks, linearizable keys, tracking and HOTKEYS.

use crate::Args;
use crate::registry::CommandEntry;
use crate::request::key_positions::{KeyArguments, find_keys};
use crate::request::placement::Placement;
use headcount_store::KeyRef;
use std::cell::Cell;

pub struct ResolvedRequest<'a> {
    pub(crate) entry: &'static CommandEntry,
    pub(crate) args: Args<'a>,
    pub(crate) key_arguments: KeyArguments,
    /// The hash of the request's only key, if it is known.
    pub(crate) hash: Option<u64>,
    /// The kinds of its keys, once the dispatcher has asked for them.
    pub(crate) placement: Cell<Option<Placement>>,
}

impl<'a> ResolvedRequest<'a> {
    /// Finds the keys of a request for the command of `entry`.
    pub fn new(entry: &'static CommandEntry, args: Args<'a>) -> ResolvedRequest<'a> {
        ResolvedRequest::with_hash(entry, args, None)
    }

    /// Like [`ResolvedRequest::new`], with the hash of the only key, if there is one.
    pub(crate) fn with_hash(
        entry: &'static CommandEntry,
        args: Args<'a>,
        hash: Option<u64>,
    ) -> ResolvedRequest<'a> {
        let key_arguments = find_keys(entry, args);
        ResolvedRequest { entry, args, key_arguments, hash, placement: Cell::new(None) }
    }

    /// Returns the keys in the order of the arguments, including duplicates.
    pub(crate) fn keys(&self) -> impl Iterator<Item = &'a [u8]> + Clone {
        let args = self.args;
        self.key_arguments.iter().filter_map(move |key| args.get(key.at))
    }

    /// Returns the request's only key and its argument index, if its hash is known.
    pub(crate) fn only_key(&self, db: u16) -> Option<(usize, KeyRef<'a>)> {
        let (at, hash) = (self.entry.only_key?, self.hash?);
        Some((at, KeyRef { db, name: self.args.get(at)?, hash }))
    }
}
