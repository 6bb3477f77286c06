//! The error replies that callers tell apart: the subcommands, the HTTP interface, and nodes that
//! forward requests.
//!
//! Callers decide by [`ErrorCode`], which is the first word of a reply. Where a code has several
//! meanings, as `ERR` does, the command that writes a reply and the caller that reads it share a
//! [`KnownError`].

use std::fmt;

macro_rules! error_codes {
    ($($(#[$doc:meta])* $name:ident = $word:literal,)*) => {
        /// The first word of an error reply of Headcount, Redis or Valkey.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum ErrorCode {
            $($(#[$doc])* $name,)*
        }

        impl ErrorCode {
            const ALL: &[ErrorCode] = &[$(ErrorCode::$name),*];

            /// Returns the code as replies spell it.
            pub(crate) const fn word(self) -> &'static str {
                match self {
                    $(ErrorCode::$name => $word,)*
                }
            }
        }
    };
}

error_codes! {
    Busy = "BUSY",
    ClusterDown = "CLUSTERDOWN",
    Denied = "DENIED",
    Generic = "ERR",
    Loading = "LOADING",
    MasterDown = "MASTERDOWN",
    /// The server cannot write to its disk.
    Misconfigured = "MISCONF",
    Moved = "MOVED",
    NoAuth = "NOAUTH",
    NoMasterLink = "NOMASTERLINK",
    NoPermission = "NOPERM",
    NoQuorum = "NOQUORUM",
    NotBusy = "NOTBUSY",
    /// Writes may be missing, so SYNCED has not run its command.
    NotSynced = "NOTSYNCED",
    OutOfMemory = "OOM",
    /// The command may or may not have taken effect.
    OutcomeUnknown = "UNKNOWN",
    ReadOnly = "READONLY",
    TryAgain = "TRYAGAIN",
    /// The nodes that have the keys do not answer, and the command has not run.
    Unavailable = "UNAVAILABLE",
    WrongPassword = "WRONGPASS",
    WrongType = "WRONGTYPE",
}

impl ErrorCode {
    /// Returns the code of an error, which may be encoded as a reply. Returns `None` for the codes
    /// that no caller tells apart.
    pub fn of(error: impl AsRef<[u8]>) -> Option<ErrorCode> {
        let word = without_sign(error.as_ref()).split(u8::is_ascii_whitespace).next()?;
        ErrorCode::ALL.iter().copied().find(|code| code.word().as_bytes() == word)
    }

    /// Whether an error has this code.
    pub fn matches(self, error: impl AsRef<[u8]>) -> bool {
        ErrorCode::of(error) == Some(self)
    }
}

impl fmt::Display for ErrorCode {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(self.word())
    }
}

/// Defines errors as `"before" ["phrase"] "after"`. An error is recognised by its phrase: at the
/// start of the reply if the phrase comes first, and otherwise anywhere in it. The first match
/// counts.
macro_rules! known_errors {
    ($($(#[$doc:meta])* $name:ident = $($before:literal)? [$phrase:literal] $($after:literal)?,)*) => {
        /// An error that its code alone does not identify.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum KnownError {
            $($(#[$doc])* $name,)*
        }

        impl KnownError {
            /// Each error with its phrase, and whether the phrase can be anywhere in a reply.
            const PHRASES: &[(KnownError, &str, bool)] =
                &[$((KnownError::$name, $phrase, !concat!($($before)?).is_empty())),*];

            /// Returns the reply, or its beginning if the rest depends on the request.
            pub const fn text(self) -> &'static str {
                match self {
                    $(KnownError::$name => concat!($($before,)? $phrase $(, $after)?),)*
                }
            }
        }
    };
}

// Released servers and Redis send these phrases, so a phrase must never change.
known_errors! {
    // This error comes first because it quotes the request, which may contain any other phrase.
    UnknownCommand = ["ERR unknown command"] " '",
    Syntax = ["ERR syntax error"],
    NoSuchDatabase = ["ERR DB index"] " is out of range",
    /// Only a node of a Redis Cluster sends this error.
    SelectInCluster = ["ERR SELECT is not allowed"] " in cluster mode",
    /// Only Redis sends this error, to a replica.
    CannotSync = ["ERR Can't SYNC"],
    NoPasswordSet = ["ERR AUTH "] "<password> called without any password configured for the \
        default user. Are you sure your configuration is correct?",
    NoStreamEntry = ["ERR No such message in stream"],
    HotKeysRunning = ["ERR hotkey tracking session already in progress"],
    NoLinearizableKeys = ["ERR there are no linearizable keys"] ": linearizable-prefix is not set",
    /// The command cannot be used on a linearizable key in this context.
    LinearizableKey = ["ERR linearizable keys "],
    MergeNeedsTombstones = ["ERR MERGE needs"] " a node that keeps tombstones: set appendonly or \
        cluster-port",
    /// The server has dropped tombstones since DUMP, so the key may have been deleted.
    PayloadTooOld = ["STALE the payload may"] " bring back deleted data, because it is too old to \
        merge. RESTORE without MERGE writes it as new data",
    /// The cluster has removed a node since DUMP.
    PayloadOfRemovedNode = ["STALE the payload cannot"] " be merged: ",
    /// The reply also says by how much.
    PayloadAhead = "ERR the payload is " ["ahead of this node's clock"],
    DeletionsUnknown = ["TRYAGAIN this node has yet to learn"] " from its peers what they have \
        deleted: try again in a moment",
    LoadingFromPeers = ["LOADING Headcount is loading"] " the dataset from its peers",
    LoadingFromDisk = ["LOADING Redis is loading"] " the dataset in memory",
    GroupDown = ["CLUSTERDOWN no node of group"],
    /// EXECABORT quotes this error.
    LeaveWaits = ["TRYAGAIN this node is leaving"] ", and waits for ",
    LeaveWaitsForVote = ["TRYAGAIN this node can leave after CLUSTER VOTER REMOVE"],
    CrossSlot = "CROSSSLOT " ["Keys in request don't hash"] " to the same slot",
    /// FUNCTION LOAD puts the name of the library before this text.
    AlreadyExists = " " ["already exists"],
    NotInteger = "ERR value is " ["not an integer"] " or out of range",
    NotFloat = ["ERR value is not a valid float"],
    Overflow = "ERR increment or decrement " ["would overflow"],
    TokenReused = "ERR another command has run " ["under this token"],
    /// The limit of tokens for linearizable keys has the same phrase.
    TooManyTokens = "ERR once" ["-tokens-max"] " is reached: the command was not run",
}

impl KnownError {
    /// Identifies an error, which may be encoded as a reply.
    pub fn of(error: impl AsRef<[u8]>) -> Option<KnownError> {
        let error = without_sign(error.as_ref());
        let has = |phrase: &[u8], is_anywhere| match is_anywhere {
            true => error.windows(phrase.len()).any(|window| window == phrase),
            false => error.starts_with(phrase),
        };
        let mut phrases = KnownError::PHRASES.iter();
        phrases
            .find(|(_, phrase, is_anywhere)| has(phrase.as_bytes(), *is_anywhere))
            .map(|found| found.0)
    }

    /// Whether an error is this one.
    pub fn matches(self, error: impl AsRef<[u8]>) -> bool {
        KnownError::of(error) == Some(self)
    }
}

fn without_sign(error: &[u8]) -> &[u8] {
    error.strip_prefix(b"-").unwrap_or(error)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_code_is_the_whole_first_word() {
        assert_eq!(ErrorCode::of("BUSY running a script"), Some(ErrorCode::Busy));
        assert_eq!(ErrorCode::of("-NOTBUSY\r\n"), Some(ErrorCode::NotBusy));
        assert_eq!(["BUSYKEY exists", "+BUSY", ""].map(ErrorCode::of), [None; 3]);
    }

    #[test]
    fn no_error_is_taken_for_another() {
        for (error, ..) in KnownError::PHRASES {
            assert_eq!(KnownError::of(error.text()), Some(*error));
        }
        assert!(KnownError::UnknownCommand.matches("ERR unknown command 'would overflow'"));
        assert!(KnownError::NotInteger.matches("ERR hash value is not an integer"));
        assert_eq!(KnownError::of("ERR not an ERR syntax error"), None);
    }
}
