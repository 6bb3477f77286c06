//! The users of this node (ACL), and the log of requests that were denied.

use headcount_acl::{AclLog, DEFAULT_USER, Denial, LogEntry, Reason, User, UserChange, Users};
use parking_lot::{Mutex, RwLock};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::{Acquire, Relaxed, Release};
use std::sync::atomic::{AtomicBool, AtomicU64};
use tokio::sync::Notify;

/// A user as connections refer to it. Its permissions can change while clients are connected.
pub struct Account {
    pub name: Vec<u8>,
    /// Whether the user may do everything, so that no permission has to be checked.
    unrestricted: AtomicBool,
    user: RwLock<Arc<User>>,
    /// Notified (all waiters) after the user's rules have changed.
    pub changed: Notify,
}

impl Account {
    pub fn new(name: &[u8], user: User) -> Account {
        let unrestricted = AtomicBool::new(user.is_unrestricted());
        let user = RwLock::new(Arc::new(user));
        Account { name: name.to_vec(), unrestricted, user, changed: Notify::new() }
    }

    /// Whether the user may do everything. This costs one atomic load.
    #[inline]
    pub fn is_unrestricted(&self) -> bool {
        self.unrestricted.load(Acquire)
    }

    /// Whether there is no key that the user may not write.
    pub fn writes_all_keys(&self) -> bool {
        self.is_unrestricted() || self.user().writes_all_keys()
    }

    /// The user's current permissions.
    pub fn user(&self) -> Arc<User> {
        self.user.read().clone()
    }

    /// Changes the user's permissions, and returns the former ones.
    pub fn replace(&self, user: User) -> Arc<User> {
        let mut current = self.user.write();
        self.unrestricted.store(user.is_unrestricted(), Release);
        let old = std::mem::replace(&mut *current, Arc::new(user));
        self.changed.notify_waiters();
        old
    }

    /// Removes all permissions of a deleted user. Its clients are denied everything until their
    /// connections are closed.
    fn retire(&self) {
        self.replace(User::new(false));
    }
}

/// Digests of what a node's files say about its users.
#[derive(Clone, Debug, Default)]
pub struct FileDigests {
    /// The digest of each user's line.
    pub lines: BTreeMap<Vec<u8>, u64>,
    /// The digest of `requirepass`.
    pub password: u64,
}

/// How far a node follows the changes of users that hold in its cluster.
#[derive(Default)]
pub struct Followed {
    pub files: FileDigests,
    /// The changes that are in force, by the names of their users.
    pub applied: BTreeMap<Vec<u8>, UserChange>,
}

/// All users, and the log of requests that were denied.
pub struct Access {
    /// Taken before any key, and before the accounts.
    pub followed: Mutex<Followed>,
    /// The version of the store's changes of users that is applied.
    pub followed_version: AtomicU64,
    accounts: RwLock<BTreeMap<Vec<u8>, Arc<Account>>>,
    /// The user that every new connection has. Rules of this account change, but the account is
    /// never replaced.
    default: Arc<Account>,
    /// Whether new connections are authenticated at once, as the default user.
    open: AtomicBool,
    log: Mutex<AclLog>,
    /// Number of denied requests by reason, in the order of [`Reason::ALL`].
    denied: [AtomicU64; Reason::ALL.len()],
}

impl Access {
    /// Creates only the default user, who may do everything. `password` is the value of
    /// `requirepass`.
    pub fn new(password: Option<&[u8]>) -> Access {
        let default = Arc::new(Account::new(DEFAULT_USER, User::default_user(password)));
        let access = Access {
            followed: Mutex::default(),
            followed_version: AtomicU64::new(0),
            accounts: RwLock::new(BTreeMap::from([(DEFAULT_USER.to_vec(), default.clone())])),
            default,
            open: AtomicBool::new(true),
            log: Mutex::default(),
            denied: Default::default(),
        };
        access.note_default();
        access
    }

    /// The user that every new connection has.
    pub fn default_account(&self) -> &Arc<Account> {
        &self.default
    }

    /// Whether new connections are authenticated at once, as the default user.
    pub fn is_open(&self) -> bool {
        self.open.load(Relaxed)
    }

    pub fn get(&self, name: &[u8]) -> Option<Arc<Account>> {
        self.accounts.read().get(name).cloned()
    }

    /// Returns the user with this name if it may log in with this password.
    pub fn admit(&self, name: &[u8], password: &[u8]) -> Option<Arc<Account>> {
        self.get(name).filter(|account| account.user().admits(password))
    }

    /// All users, sorted by name.
    pub fn all(&self) -> Vec<Arc<Account>> {
        self.accounts.read().values().cloned().collect()
    }

    /// Creates or changes a user: `change` gets the existing one, if any, and returns the new one.
    /// Returns the account and its previous state.
    ///
    /// # Errors
    /// Returns the error of `change`; the users are unchanged then.
    pub fn change<E>(
        &self,
        name: &[u8],
        change: impl FnOnce(Option<&User>) -> Result<User, E>,
    ) -> Result<(Arc<Account>, Option<Arc<User>>), E> {
        let mut accounts = self.accounts.write();
        let known = accounts.get(name).cloned();
        let user = change(known.as_ref().map(|account| account.user()).as_deref())?;
        let result = match known {
            Some(account) => {
                let old = account.replace(user);
                (account, Some(old))
            }
            None => {
                let account = Arc::new(Account::new(name, user));
                accounts.insert(name.to_vec(), account.clone());
                (account, None)
            }
        };
        self.note_default();
        Ok(result)
    }

    /// Sets the password of the default user after `requirepass` has changed.
    pub fn set_default_password(&self, password: Option<&[u8]>) {
        let mut user = User::clone(&self.default.user());
        user.set_only_password(password);
        self.default.replace(user);
        self.note_default();
    }

    /// Deletes a user and returns its account; the caller closes its connections. The default user
    /// cannot be deleted.
    pub fn remove(&self, name: &[u8]) -> Option<Arc<Account>> {
        let removed =
            (name != DEFAULT_USER).then(|| self.accounts.write().remove(name)).flatten()?;
        removed.retire();
        Some(removed)
    }

    /// Replaces all users by `users`, and adds the default user if it is missing. Returns the
    /// accounts that existed before, except the default one.
    pub fn replace_all(&self, mut users: Users) -> Vec<Arc<Account>> {
        let default = users.remove(DEFAULT_USER).unwrap_or_else(|| User::default_user(None));
        let enter = |(name, user): (Vec<u8>, User)| {
            let account = Arc::new(Account::new(&name, user));
            (name, account)
        };
        let mut new: BTreeMap<Vec<u8>, Arc<Account>> = users.into_iter().map(enter).collect();
        new.insert(DEFAULT_USER.to_vec(), self.default.clone());
        let mut accounts = self.accounts.write();
        self.default.replace(default);
        self.note_default();
        let old = std::mem::replace(&mut *accounts, new);
        let gone: Vec<Arc<Account>> =
            old.into_values().filter(|account| !Arc::ptr_eq(account, &self.default)).collect();
        gone.iter().for_each(|account| account.retire());
        gone
    }

    fn note_default(&self) {
        let user = self.default.user();
        self.open.store(user.is_enabled() && user.needs_no_password(), Relaxed);
    }

    /// Counts and logs a denied request; the log keeps at most `max` entries.
    pub fn refused(&self, denial: Denial, now_ms: u64, max: usize) {
        let at = Reason::ALL.iter().position(|reason| *reason == denial.reason);
        if let Some(count) = at.and_then(|at| self.denied.get(at)) {
            count.fetch_add(1, Relaxed);
        }
        self.log.lock().record(denial, now_ms, max);
    }

    /// Number of denied requests for each reason.
    pub fn refusals(&self) -> impl Iterator<Item = (Reason, u64)> {
        Reason::ALL.into_iter().zip(self.denied.iter().map(|count| count.load(Relaxed)))
    }

    /// At most `count` entries of the log of denied requests, the latest first.
    pub fn log(&self, count: usize) -> Vec<LogEntry> {
        self.log.lock().latest(count)
    }

    /// Deletes the log of denied requests (ACL LOG RESET).
    pub fn clear_log(&self) {
        self.log.lock().clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_user_says_who_is_let_in() {
        let access = Access::new(Some(b"secret"));
        assert!(!access.is_open() && access.default_account().is_unrestricted());
        access.set_default_password(None);
        assert!(access.is_open());
        let off = |_: Option<&User>| Ok::<_, ()>(User::new(false));
        assert!(access.change(DEFAULT_USER, off).is_ok());
        assert!(!access.is_open() && !access.default_account().is_unrestricted());
        assert!(access.remove(DEFAULT_USER).is_none());
    }

    #[test]
    fn who_was_removed_may_do_nothing_any_more() {
        let access = Access::new(None);
        let all = |_: Option<&User>| Ok::<_, ()>(User::default_user(None));
        let (ann, old) = access.change(b"ann", all).expect("it does not fail");
        assert!(old.is_none() && ann.is_unrestricted());
        let gone = access.replace_all(Users::new());
        assert!(gone.iter().any(|account| Arc::ptr_eq(account, &ann)) && gone.len() == 1);
        assert!(!ann.is_unrestricted() && access.get(b"ann").is_none());
        assert!(access.default_account().is_unrestricted(), "it is never lost");
    }
}
