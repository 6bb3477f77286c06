//! The digests by which nodes compare their users.

use crate::Access;
use headcount_acl::{Catalog, User};
use headcount_replication::{UserDigest, UserDigests};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Number of users that a health report names. One digest covers all others.
const NAMED_USERS: usize = 100;
/// Length up to which a user's name is reported.
const NAME_BYTES: usize = 64;

/// The digest of each user as of the last check, because describing permissions is slow.
#[derive(Default)]
pub(crate) struct DigestCache {
    secret: String,
    known: BTreeMap<Vec<u8>, (Arc<User>, UserDigest)>,
}

impl DigestCache {
    /// Returns the digests of the current users. `secret` is the value of `cluster-secret`.
    pub(crate) fn refresh(
        &mut self,
        access: &Access,
        catalog: &Catalog,
        secret: &str,
    ) -> UserDigests {
        let mut before = std::mem::take(&mut self.known);
        if self.secret != secret {
            before.clear();
            secret.clone_into(&mut self.secret);
        }
        let mut digests = UserDigests::default();
        for account in access.all() {
            let (name, user) = (&account.name, account.user());
            let digest = match before.get(name) {
                Some((known, digest)) if Arc::ptr_eq(known, &user) => *digest,
                _ => digest(name, &user, catalog, secret),
            };
            if digests.named.len() < NAMED_USERS && name.len() <= NAME_BYTES {
                digests.named.insert(name.clone(), digest);
            } else {
                digests.others.permissions ^= digest.permissions;
                digests.others.passwords ^= digest.passwords;
            }
            self.known.insert(name.clone(), (user, digest));
        }
        digests
    }
}

/// The digest ignores what has no effect: the order of rules, and the flag `sanitize-payload`.
fn digest(name: &[u8], user: &User, catalog: &Catalog, secret: &str) -> UserDigest {
    let (root, further) = user.selectors();
    let selectors = [root].into_iter().chain(further).map(|it| {
        let rules = [it.describe_keys(), it.describe_channels(), it.describe_commands(catalog)];
        let words = rules.iter().flat_map(|rules| rules.split(|byte| *byte == b' '));
        join_sorted(words.map(<[u8]>::to_vec), b' ')
    });
    let permissions = selectors.chain(user.is_enabled().then(|| b"on".to_vec()));
    let passwords = user.password_hashes().map(String::into_bytes);
    let passwords = passwords.chain(user.needs_no_password().then(|| b"nopass".to_vec()));
    UserDigest::new(secret, name, &join_sorted(permissions, b'\n'), &join_sorted(passwords, b' '))
}

fn join_sorted(words: impl Iterator<Item = Vec<u8>>, separator: u8) -> Vec<u8> {
    let mut words: Vec<Vec<u8>> = words.collect();
    words.sort_unstable();
    words.dedup();
    words.join(&separator)
}
