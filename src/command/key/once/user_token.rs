//! Looks up and stores the records of a token for one user.

use super::ANOTHER_COMMAND;
use super::record::Record;
use crate::CommandError;
use headcount_node::Account;
use headcount_store::{
    Deadline, FoundRecord, KeyRef, Keys, MemberDeadline, Missing, RECORD_HEAD_BYTES, TOKENS,
    TokenRecord, once_tokens,
};

const RESERVED: CommandError = CommandError::fixed("ERR the token begins with a reserved prefix");
const UNCONFIRMED: CommandError = CommandError::fixed(
    "UNCONFIRMED the command has run on a former primary, and its effect is kept. Its reply is \
     withheld, because another client may have got the same lock, id or job. For a new one, use a \
     new token",
);

/// A token, and the user who has sent it. [`once_tokens`] says where the records are.
pub(crate) struct UserToken<'a> {
    token: &'a [u8],
    /// The name of a user who may not write all keys. All others count as one user.
    pub(crate) user: Option<&'a [u8]>,
    /// The name of the hash with the records of single users.
    pub(crate) of_users: Vec<u8>,
}

impl<'a> UserToken<'a> {
    pub(crate) fn new(
        token: &'a [u8],
        account: &'a Account,
    ) -> Result<UserToken<'a>, CommandError> {
        if once_tokens::is_reserved(token) {
            return Err(RESERVED);
        }
        let user = (!account.writes_all_keys()).then_some(&*account.name);
        Ok(UserToken { token, user, of_users: once_tokens::name_of_users(token) })
    }

    /// Returns the record of the request with this hash, which another user may have sent. Without
    /// one the request has to run. Fails if the user has sent another command under this token.
    pub(crate) fn find(
        &self,
        keys: &mut Keys<'_>,
        hash: u64,
    ) -> Result<Option<TokenRecord>, CommandError> {
        let (paged, user) = (keys.tokens().find(self.token), self.user.unwrap_or_default());
        // A large reply has a record without it, if its command was a decision.
        let of_large = keys.tokens().find(&self.of_users);
        let is_same = |it: &&FoundRecord| it.record.is_of_request(hash);
        if let Some(known) = paged.iter().filter(is_same).find(|it| !it.is_unconfirmed) {
            return Ok(Some(known.record.clone()));
        }
        let latest_large = of_large.iter().filter(is_same).max_by_key(|it| it.record.decided_at);
        if latest_large.or(paged.iter().find(is_same)).is_some_and(|it| it.is_unconfirmed) {
            return Err(UNCONFIRMED);
        }
        let is_own = |it: &FoundRecord| it.record.is_of_user(user) && !is_same(&it);
        if paged.iter().any(is_own) {
            return Err(ANOTHER_COMMAND);
        }
        let Some(known) = self.find_in_keys(keys, hash)? else { return Ok(None) };
        let Record { protocol, reply, .. } = Record::read(&known).ok_or(ANOTHER_COMMAND)?;
        Ok(Some(TokenRecord::new(user, hash, protocol, reply.to_vec())))
    }

    /// As [`UserToken::find`], among the keys that a token can have of its own.
    fn find_in_keys(
        &self,
        keys: &mut Keys<'_>,
        hash: u64,
    ) -> Result<Option<Vec<u8>>, CommandError> {
        keys.purge_expired(self.of_users());
        let is_same = |text: &[u8]| Record::read(text).is_some_and(|known| known.request == hash);
        let of_users = keys.hash(self.of_users())?;
        if let Some(own) = self.user.and_then(|user| of_users.as_ref()?.get(user)) {
            return if is_same(&own) { Ok(Some(own.to_vec())) } else { Err(ANOTHER_COMMAND) };
        }
        let Some(shared) = keys.string(once_tokens::shared(self.token))? else { return Ok(None) };
        if is_same(&shared) {
            return Ok(Some(shared.to_vec()));
        }
        // Only the headers are compared, because 0.5.0 may have dropped either record's reply.
        let is_shared =
            |one: &[u8]| one.get(..RECORD_HEAD_BYTES) == shared.get(..RECORD_HEAD_BYTES);
        let is_of_user =
            || of_users.iter().flat_map(|all| all.fields()).any(|(_, one)| is_shared(&one));
        if self.user.is_some() || is_of_user() { Ok(None) } else { Err(ANOTHER_COMMAND) }
    }

    /// Stores the record of a request that has just run, in keys of the token's own.
    pub(crate) fn store(
        &self,
        keys: &mut Keys<'_>,
        record: &[u8],
        expires_at_ms: u64,
    ) -> Result<(), CommandError> {
        let shared = once_tokens::shared(self.token);
        if let Some(user) = self.user {
            let deadline = MemberDeadline::Set(Some(expires_at_ms));
            keys.edit_hash(self.of_users(), Missing::Create, |all| {
                all.set(user, record, deadline)
            })?;
            if keys.exists(shared)? {
                return Ok(());
            }
        }
        keys.set_string(shared, record, Deadline::At(expires_at_ms));
        Ok(())
    }

    fn of_users(&self) -> KeyRef<'_> {
        KeyRef::new(TOKENS, &self.of_users)
    }
}
