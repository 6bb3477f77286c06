//! Checks a request against the rules of a user.

use super::patterns::AccessMode;
use super::selector::Selector;
use super::user::User;

/// The parts of a request that ACL rules refer to.
pub struct AclRequest<'r> {
    /// The command's number in the catalog.
    pub command: usize,
    /// Whether every user may run the command, whatever the rules say (AUTH, HELLO).
    pub is_for_all: bool,
    /// The first argument after the command's name, to which rules such as `+select|0` refer.
    pub first_arg: Option<&'r [u8]>,
    pub keys: &'r [KeyUse<'r>],
    pub channels: &'r [ChannelUse<'r>],
}

/// A key that a request names, and the access that the command needs to it.
pub struct KeyUse<'r> {
    /// Index of the key among the arguments.
    pub at: usize,
    pub key: &'r [u8],
    pub needed: AccessMode,
}

/// A channel, or a pattern of channels, that a request names.
pub struct ChannelUse<'r> {
    pub at: usize,
    pub channel: &'r [u8],
    pub is_pattern: bool,
}

/// Why a request is refused. If several selectors refuse it, the greatest reason is reported, as in
/// Redis: a denied key takes precedence over a denied command, and a later key over an earlier one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Denied {
    Command,
    /// The user may not access the key at this argument index.
    Key(usize),
    /// The user may not access the channel at this argument index.
    Channel(usize),
}

impl User {
    /// Checks whether one of the user's selectors allows the whole request.
    pub fn check(&self, request: &AclRequest<'_>) -> Result<(), Denied> {
        let mut reason = Denied::Command;
        for selector in self.all_selectors() {
            match selector.check(request) {
                Ok(()) => return Ok(()),
                Err(denied) => reason = reason.max(denied),
            }
        }
        Err(reason)
    }

    /// Whether one selector allows the request and also this access to every key.
    pub fn check_with_any_key(&self, request: &AclRequest<'_>, needed: AccessMode) -> bool {
        let allows = |one: &Selector| one.check(request).is_ok() && one.keys.allow_any(needed);
        self.all_selectors().any(allows)
    }

    /// Whether some selector allows reading this key.
    pub fn reads_key(&self, key: &[u8]) -> bool {
        self.all_selectors().any(|one| one.keys.allow(key, AccessMode::READ))
    }

    /// Whether one pattern allows reading all keys that begin with a prefix.
    pub fn reads_all_below(&self, prefix: &[u8]) -> bool {
        self.all_selectors().any(|one| one.keys.allow_below(prefix, AccessMode::READ))
    }

    /// Whether some selector allows this channel, or this pattern of channels.
    pub fn allows_channel(&self, channel: &[u8], is_pattern: bool) -> bool {
        self.all_selectors().any(|one| one.channels.allow(channel, is_pattern))
    }

    /// Whether `old` could use channels that this user cannot. Existing subscriptions must then be
    /// checked again.
    pub fn has_lost_channels_of(&self, old: &User) -> bool {
        if self.all_selectors().any(|one| one.channels.is_all()) {
            return false;
        }
        let kept = |channel: &Vec<u8>| {
            self.all_selectors().any(|one| one.channels.listed().contains(channel))
        };
        old.all_selectors().any(|one| one.channels.is_all())
            || !old.all_selectors().flat_map(|one| one.channels.listed()).all(kept)
    }
}

impl Selector {
    fn check(&self, request: &AclRequest<'_>) -> Result<(), Denied> {
        if !request.is_for_all
            && !self.commands.contains(request.command)
            && !self.allows_first_arg(request)
        {
            return Err(Denied::Command);
        }
        for key in request.keys {
            if !self.keys.allow(key.key, key.needed) {
                return Err(Denied::Key(key.at));
            }
        }
        for channel in request.channels {
            if !self.channels.allow(channel.channel, channel.is_pattern) {
                return Err(Denied::Channel(channel.at));
            }
        }
        Ok(())
    }

    fn allows_first_arg(&self, request: &AclRequest<'_>) -> bool {
        let allowed = self.first_args.get(&request.command);
        let is_said = |word: &[u8]| {
            allowed.is_some_and(|words| words.iter().any(|known| known.eq_ignore_ascii_case(word)))
        };
        request.first_arg.is_some_and(is_said)
    }
}

#[cfg(test)]
mod tests {
    use super::super::catalog::tests::{catalog, user};
    use super::*;

    fn check(user: &User, command: &str, keys: &[(&str, AccessMode)]) -> Result<(), Denied> {
        let command = catalog().find(command.as_bytes()).expect("it is known");
        let uses = |(at, (key, needed)): (usize, &(&'static str, AccessMode))| KeyUse {
            at: at + 1,
            key: key.as_bytes(),
            needed: *needed,
        };
        let keys: Vec<(&'static str, AccessMode)> =
            keys.iter().map(|(key, access)| (&*key.to_string().leak(), *access)).collect();
        let keys: Vec<KeyUse<'_>> = keys.iter().enumerate().map(uses).collect();
        let first_arg = Some(&b"0"[..]);
        let request =
            AclRequest { command, is_for_all: false, first_arg, keys: &keys, channels: &[] };
        user.check(&request)
    }

    const WRITE: AccessMode = AccessMode { read: false, write: true };

    #[test]
    fn commands_and_keys_must_be_allowed_together() {
        let user = user("(+get %R~r*) (+set %W~w*) +select|0");
        assert_eq!(check(&user, "get", &[("r1", AccessMode::READ)]), Ok(()));
        assert_eq!(check(&user, "get", &[("w1", AccessMode::READ)]), Err(Denied::Key(1)));
        assert_eq!(check(&user, "set", &[("w1", WRITE)]), Ok(()));
        assert_eq!(check(&user, "set", &[("w1", AccessMode::BOTH)]), Err(Denied::Key(1)));
        assert_eq!(check(&user, "set", &[("w", WRITE), ("r", WRITE)]), Err(Denied::Key(2)));
        assert_eq!(check(&user, "incr", &[]), Err(Denied::Command));
        assert_eq!(check(&user, "select", &[]), Ok(()));
        assert_eq!(check(&user, "get", &[("r", AccessMode::default())]), Ok(()));
    }

    #[test]
    fn a_pattern_of_channels_is_allowed_as_it_is_written() {
        let user = user("&news:* &one");
        assert!(user.allows_channel(b"news:1", false) && user.allows_channel(b"news:*", true));
        assert!(!user.allows_channel(b"news:1", true) && !user.allows_channel(b"two", false));
    }

    #[test]
    fn lost_channels_are_noticed() {
        let lost = |old: &str, new: &str| user(new).has_lost_channels_of(&user(old));
        assert!(lost("&a &b", "&a") && lost("&*", "&a") && lost("(&a)", "on"));
        assert!(!lost("&a", "&a &b") && !lost("&a", "&*") && !lost("&a", "(&a)"));
    }
}
