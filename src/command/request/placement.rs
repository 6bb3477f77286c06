//! Decides whether a request has to run on the primary of its group (`primary-prefix`).

use crate::ResolvedRequest;
use crate::request::queue::Queue;
use crate::shared::sort_options;
use crate::table::{Reach, Route};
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

    #[inline]
    pub(crate) fn of(request: &ResolvedRequest<'_>, config: &Config) -> Placement {
        match request.entry.only_key.and_then(|at| request.args.get(at)) {
            Some(key) => Placement::of_key(key, config),
            None if request.entry.command.route == Route::Local => Placement::default(),
            None => Placement::of_any(request, config),
        }
    }

    #[inline(never)]
    fn of_any(request: &ResolvedRequest<'_>, config: &Config) -> Placement {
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
        keys.map(|key| Placement::of_key(key, config)).fold(Placement::default(), Placement::join)
    }

    fn of_key(key: &[u8], config: &Config) -> Placement {
        let needs_primary = config.is_on_primary(key);
        Placement { needs_primary, has_local_keys: !needs_primary }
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
