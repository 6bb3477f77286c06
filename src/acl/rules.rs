//! What the parsing of ACL rules needs: its context, its errors, and the joining of selectors.

use super::catalog::Catalog;

/// What the meaning of a rule depends on besides its text.
#[derive(Clone, Copy)]
pub struct RuleContext<'c> {
    pub catalog: &'c Catalog,
    /// Whether a new user may access all channels (`acl-pubsub-default`).
    pub all_channels: bool,
    pub unknown: UnknownNames,
}

/// What becomes of rules on commands and categories that this server lacks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UnknownNames {
    Refused,
    /// Only the names of Redis and Valkey are kept, because these servers may have saved the file.
    /// Any other name is misspelt, and would leave allowed what it was meant to forbid.
    KeptIfForeign,
    /// All are kept, because a peer has accepted them, which may run another release.
    Kept,
}

/// Why a rule was refused, worded as in Redis.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RuleError {
    #[error("Syntax error")]
    Syntax,
    #[error("Unknown command or category name in ACL")]
    Unknown,
    #[error(
        "Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does not \
         have any effect. Try 'resetkeys' to start with an empty list of patterns"
    )]
    AfterAllKeys,
    #[error(
        "Adding a pattern after the * pattern (or the 'allchannels' flag) is not valid and does \
         not have any effect. Try 'resetchannels' to start with an empty list of channels"
    )]
    AfterAllChannels,
    #[error("Rules on databases are not supported")]
    Databases,
    #[error("The password you are trying to remove from the user does not exist")]
    NoSuchPassword,
    #[error(
        "The password hash must be exactly 64 characters and contain only lowercase hexadecimal \
         characters"
    )]
    BadHash,
    #[error("Allowing first-arg of a subcommand is not supported")]
    FirstArgOfSubcommand,
}

/// Whether a text contains neither blanks nor NUL, so that it can be written as one word of a rule.
pub(super) fn is_plain(text: &[u8]) -> bool {
    !text.iter().any(|byte| matches!(byte, b' ' | b'\t' | b'\n' | b'\r' | 0x0b | 0x0c | 0))
}

/// Whether a user can have this name.
pub fn is_valid_name(name: &[u8]) -> bool {
    is_plain(name)
}

/// Joins the words of each selector into one rule. Without quotes, a selector such as `(+get ~a)`
/// arrives as several arguments.
///
/// # Errors
/// Returns the word whose opening parenthesis is never closed.
pub fn merge_selectors<'r>(words: &[&'r [u8]]) -> Result<Vec<Vec<u8>>, &'r [u8]> {
    let mut merged = Vec::with_capacity(words.len());
    let mut open: Option<(&[u8], Vec<u8>)> = None;
    for word in words {
        if open.is_none() && word.starts_with(b"(") && !word.ends_with(b")") {
            open = Some((word, word.to_vec()));
            continue;
        }
        match &mut open {
            None => merged.push(word.to_vec()),
            Some((_, selector)) => {
                selector.push(b' ');
                selector.extend_from_slice(word);
                if word.ends_with(b")") {
                    merged.extend(open.take().map(|(_, selector)| selector));
                }
            }
        }
    }
    open.map_or(Ok(merged), |(first, _)| Err(first))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_words_of_a_selector_are_joined() {
        let words: [&[u8]; 6] = [b"on", b"(~a", b"+get", b")", b"(+set)", b"off"];
        let merged = merge_selectors(&words).expect("they are closed");
        assert_eq!(merged, [&b"on"[..], b"(~a +get )", b"(+set)", b"off"]);
        assert_eq!(merge_selectors(&[b"on", b"(a", b"b"]), Err(&b"(a"[..]));
    }
}
