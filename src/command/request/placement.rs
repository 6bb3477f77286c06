//! Decides whether a request has to run on the primary of its group (`primary-prefix`).

use crate::ResolvedRequest;
use crate::request::queue::Queue;
use crate::shared::sort_options;
use crate::table::Reach;
use headcount_config::Config;

/// The kinds of keys that a request or transaction may use.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Placement {
    pub(crate) needs_primary: bool,
    /// Whether it may use keys whose other commands run on the client's node.
    has_local_keys: bool,
}

impl Placement {
    pub(crate) const PRIMARY: Placement = Placement { needs_primary: true, has_local_keys: false };

    pub(crate) fn of(request: &ResolvedRequest<'_>, config: &Config) -> Placement {
        let command = request.entry.command;
        let may_use_any_key = match command.route {
            route if route.covers_database() => true,
            _ if config.one_address.primary_prefixes.is_empty() => false,
            _ if command.reach == Reach::Patterns => sort_options::has_patterns(request.args),
            _ => command.script.is_some() && request.key_arguments.is_empty(),
        };
        match may_use_any_key {
            true => Placement { needs_primary: true, has_local_keys: !config.is_on_primary(b"") },
            false => Placement::of_keys(request.keys(), config),
        }
    }

    pub(crate) fn of_queue(queue: &Queue, config: &Config) -> Placement {
        let requests = queue.requests().iter();
        let requests = requests.map(|it| ResolvedRequest::new(it.entry, queue.args(it)));
        requests.map(|it| Placement::of(&it, config)).fold(Placement::default(), Placement::join)
    }

    pub(crate) fn of_keys<'k>(keys: impl Iterator<Item = &'k [u8]>, config: &Config) -> Placement {
        let of_key = |needs_primary| Placement { needs_primary, has_local_keys: !needs_primary };
        keys.map(|key| of_key(config.is_on_primary(key)))
            .fold(Placement::default(), Placement::join)
    }

    pub(crate) fn join(self, other: Placement) -> Placement {
        Placement {
            needs_primary: self.needs_primary || other.needs_primary,
            has_local_keys: self.has_local_keys || other.has_local_keys,
        }
    }

    /// Whether the primary uses keys that the client otherwise uses on its own node.
    pub(crate) fn is_mixed(self) -> bool {
        self.needs_primary && self.has_local_keys
    }
}
