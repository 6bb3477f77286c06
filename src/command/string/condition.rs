//! The conditions under which SET and MSETEX write.

use crate::CommandError;
use crate::shared::linearizable_command::value;
use headcount_paxos::comparison::{Comparison, Relation};
use headcount_paxos::operation::SetIf;
use headcount_paxos::register::Value;
use headcount_store::{KeyRef, Keys};
use std::mem::discriminant;

const NOT_A_DIGEST: CommandError =
    CommandError::fixed("ERR must be exactly 16 hexadecimal characters");

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SetCondition<'a> {
    Always,
    /// NX: only if the key does not exist.
    IfMissing,
    /// XX: only if the key exists.
    IfPresent,
    /// IFEQ, IFNE, IFDEQ or IFDNE: only if the value meets the comparison.
    IfValue(Comparison<&'a [u8]>),
}

impl<'a> SetCondition<'a> {
    /// Parses the option `word`, taking its value from `following`. Returns `None` if `word` is
    /// another option. Fails if the option lacks its value.
    pub(super) fn parse(
        word: &[u8],
        following: &mut impl Iterator<Item = &'a [u8]>,
    ) -> Result<Option<SetCondition<'a>>, CommandError> {
        if word.eq_ignore_ascii_case(b"NX") {
            return Ok(Some(SetCondition::IfMissing));
        }
        if word.eq_ignore_ascii_case(b"XX") {
            return Ok(Some(SetCondition::IfPresent));
        }
        let Some(relation) = Relation::named(word) else { return Ok(None) };
        let expected = following.next().ok_or(CommandError::SYNTAX)?;
        Ok(Some(SetCondition::IfValue(Comparison { relation, expected })))
    }

    /// Whether the condition holds only for a key that exists.
    pub(super) fn needs_key(self) -> bool {
        match self {
            SetCondition::IfValue(it) => {
                matches!(it.relation, Relation::Equal | Relation::DigestEqual)
            }
            other => other == SetCondition::IfPresent,
        }
    }

    /// Whether both are the same option. Only such options may be used together, and then the last
    /// one counts, as in Redis.
    pub(super) fn has_option_of(&self, other: &SetCondition<'_>) -> bool {
        match (self, other) {
            (SetCondition::IfValue(one), SetCondition::IfValue(other)) => {
                one.relation == other.relation
            }
            _ => discriminant(self) == discriminant(other),
        }
    }

    /// Converts the condition for an operation on a linearizable key. Fails if the expected digest
    /// is invalid.
    pub(super) fn to_operation(self) -> Result<SetIf, CommandError> {
        Ok(match self {
            SetCondition::Always => SetIf::Always,
            SetCondition::IfMissing => SetIf::Missing,
            SetCondition::IfPresent => SetIf::Present,
            SetCondition::IfValue(comparison) => SetIf::Value(owned(comparison)?),
        })
    }

    /// Whether the condition holds now. As in Redis, an invalid digest is an error only if there is
    /// a value to compare. Fails if a value should be compared, but the key is no string, or the
    /// expected digest is invalid.
    pub(super) fn holds(self, keys: &Keys<'_>, key: KeyRef<'_>) -> Result<bool, CommandError> {
        match self {
            SetCondition::Always => Ok(true),
            SetCondition::IfMissing => Ok(!keys.exists(key)?),
            SetCondition::IfPresent => Ok(keys.exists(key)?),
            SetCondition::IfValue(comparison) if keys.exists(key)? => {
                let string = keys.string(key)?;
                Ok(checked(comparison)?.holds(string.as_deref()))
            }
            SetCondition::IfValue(comparison) => Ok(comparison.holds(None)),
        }
    }
}

/// Converts a comparison for an operation on a linearizable key. Fails if the expected digest is
/// invalid.
pub(super) fn owned(comparison: Comparison<&[u8]>) -> Result<Comparison<Value>, CommandError> {
    let Comparison { relation, expected } = checked(comparison)?;
    Ok(Comparison { relation, expected: value(expected) })
}

fn checked(comparison: Comparison<&[u8]>) -> Result<Comparison<&[u8]>, CommandError> {
    if comparison.is_valid() { Ok(comparison) } else { Err(NOT_A_DIGEST) }
}
