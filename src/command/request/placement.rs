//! Decides what a request needs of the primary of its group, by its class and the levels of its
//! keys (docs/design/primary.md).

use crate::registry::CommandEntry;
use crate::request::queue::Queue;
use crate::shared::{lua, sort_options};
use crate::table::class::Class;
use crate::table::{Flags, Reach, Route};
use crate::{Args, ResolvedRequest};
use headcount_config::{KeyLevel, KeyLevels};
use headcount_node::Scripts;
use headcount_replication::{PrimaryRole, SlotTable};

/// What a request or transaction needs, and the kinds of keys that it may use.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Placement {
    pub(crate) class: Class,
    /// Whether it may use keys whose counts run on other nodes than the primary.
    pub(crate) has_keys_by_class: bool,
    /// Whether it may use keys whose other commands all run on the client's node.
    pub(crate) has_local_keys: bool,
    /// Whether it may write keys of `primary-prefix`, for `min-replicas-to-write`.
    pub(crate) writes_primary_keys: bool,
    /// Whether it names a key that has moved to this group, but that the old one has not released.
    pub(crate) has_unreleased_keys: bool,
    /// Whether running it twice may do harm.
    pub(crate) is_unrepeatable: bool,
}

impl Placement {
    /// The placement of a request that runs on this node in any case.
    pub(crate) const NONE: Placement = Placement {
        class: Class::Count,
        has_keys_by_class: false,
        has_local_keys: false,
        writes_primary_keys: false,
        has_unreleased_keys: false,
        is_unrepeatable: false,
    };

    pub(crate) fn join(self, other: Placement) -> Placement {
        Placement {
            class: self.class.max(other.class),
            has_keys_by_class: self.has_keys_by_class || other.has_keys_by_class,
            has_local_keys: self.has_local_keys || other.has_local_keys,
            writes_primary_keys: self.writes_primary_keys || other.writes_primary_keys,
            has_unreleased_keys: self.has_unreleased_keys || other.has_unreleased_keys,
            is_unrepeatable: self.is_unrepeatable || other.is_unrepeatable,
        }
    }

    /// Whether the request runs on the primary while there is one.
    pub(crate) fn needs_primary(self) -> bool {
        self.class >= Class::Update
    }

    /// Whether the request may use local keys on the primary.
    pub(crate) fn is_mixed(self) -> bool {
        self.class != Class::Count && self.has_local_keys
    }
}

/// All that placements depend on, besides the requests.
#[derive(Clone, Copy)]
pub(crate) struct Placer<'n> {
    pub(crate) levels: &'n KeyLevels,
    pub(crate) role: &'n PrimaryRole,
    pub(crate) slot_table: &'n SlotTable,
    pub(crate) scripts: &'n Scripts,
    pub(crate) now_ms: u64,
}

impl Placer<'_> {
    #[inline]
    pub(crate) fn place(self, request: &ResolvedRequest<'_>) -> Placement {
        match request.entry.only_key.and_then(|at| request.args.get(at)) {
            Some(key) => self.place_on_key(request.entry, request.args, key),
            None if request.entry.command.route == Route::Local => Placement::NONE,
            None => self.place_any(request),
        }
    }

    /// Places a request whose only key is `key`.
    #[inline]
    pub(crate) fn place_on_key(
        self,
        entry: &CommandEntry,
        args: Args<'_>,
        key: &[u8],
    ) -> Placement {
        self.at_key(entry, entry.command.class_of(args, self.now_ms), key)
    }

    /// The placement of a request for the command of `entry`, as far as it depends on one key.
    #[inline]
    fn at_key(self, entry: &CommandEntry, class: Class, key: &[u8]) -> Placement {
        let placement = at_level(entry, class, self.role.level_of(key, self.levels));
        let has_unreleased_keys = self.slot_table.is_unreleased(key);
        Placement { has_unreleased_keys, ..placement }
    }

    #[inline(never)]
    fn place_any(self, request: &ResolvedRequest<'_>) -> Placement {
        let (entry, args, command) = (request.entry, request.args, request.entry.command);
        let class = match command.route {
            Route::Browse(_) => Class::Update,
            _ if command.script.is_some() && !lua::may_write(self.scripts, entry, args) => {
                Class::Read
            }
            _ => command.class_of(args, self.now_ms),
        };
        let may_use_any_key = match command.route {
            route if route.covers_database() => true,
            _ if command.reach == Reach::Patterns => sort_options::has_patterns(args),
            _ => command.script.is_some() && request.key_arguments.is_empty(),
        };
        if !may_use_any_key {
            let placements = request.keys().map(|key| self.at_key(entry, class, key));
            return placements.fold(Placement::NONE, Placement::join);
        }
        let levels = [KeyLevel::Local, KeyLevel::ByClass, KeyLevel::Primary].into_iter();
        let levels = levels.filter(|level| self.role.has_level(*level, self.levels));
        let placement =
            levels.map(|it| at_level(entry, class, it)).fold(Placement::NONE, Placement::join);
        // A whole database is that of the primary, so that the cursor of SCAN works on every node.
        match command.route {
            Route::Browse(_) => Placement { class, ..placement },
            route if route.covers_database() => {
                Placement { class: placement.class.max(Class::Update), ..placement }
            }
            _ => placement,
        }
    }

    pub(crate) fn place_queue(self, queue: &Queue) -> Placement {
        let requests = queue.requests().iter();
        let requests = requests.map(|it| ResolvedRequest::new(it.entry, queue.args(it)));
        requests.map(|it| self.place(&it)).fold(Placement::NONE, Placement::join)
    }

    /// Places a transaction as far as it depends on its watched `keys` (D4).
    pub(crate) fn place_watch<'k>(self, keys: impl Iterator<Item = &'k [u8]>) -> Placement {
        let levels = keys.map(|key| self.role.level_of(key, self.levels));
        levels.map(|it| Placement::at(Class::Decision, it)).fold(Placement::NONE, Placement::join)
    }

    /// Places a transaction as far as it depends on keys that another node watches for it.
    pub(crate) fn place_remote_watch(self) -> Placement {
        let has_keys_by_class = self.role.has_level(KeyLevel::ByClass, self.levels);
        Placement { class: Class::Decision, has_keys_by_class, ..Placement::NONE }
    }
}

impl Placement {
    /// The placement of a request of a class on one key of a level.
    #[inline]
    fn at(class: Class, level: KeyLevel) -> Placement {
        match level {
            KeyLevel::Local => Placement { has_local_keys: true, ..Placement::NONE },
            KeyLevel::ByClass => Placement { class, has_keys_by_class: true, ..Placement::NONE },
            KeyLevel::Primary => Placement { class: Class::Decision, ..Placement::NONE },
        }
    }
}

/// The placement of a request for the command of `entry` on keys of one level.
#[inline]
fn at_level(entry: &CommandEntry, class: Class, level: KeyLevel) -> Placement {
    let flags = entry.command.flags;
    let may_write = flags.has(Flags::WRITE) || flags.has(Flags::MAY_WRITE);
    Placement {
        writes_primary_keys: level == KeyLevel::Primary && flags.has(Flags::WRITE),
        is_unrepeatable: may_write
            && !(level == KeyLevel::ByClass && entry.command.is_repeatable(class)),
        ..Placement::at(class, level)
    }
}
