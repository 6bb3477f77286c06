//! Direct commands: short functions for the frequent cases of a few commands.
//!
//! The dispatcher runs them for several requests of a pipeline at once, and locks their keys as
//! the row's `direct_mode` says; see `dispatch/direct.rs`. The functions of the table rows remain
//! the reference. A direct function either does the same, or returns an error before any effect.
//! Then the function of the row runs, and produces the reply or the error.

use crate::Args;
use headcount_resp::ReplyWriter;
use headcount_store::{AccessError, DirectKey};

/// One request being run directly.
pub(crate) struct DirectCall<'c, 'k> {
    /// The command's only key.
    pub(crate) key: &'c mut DirectKey<'k>,
    pub(crate) args: Args<'c>,
    pub(crate) reply: ReplyWriter<'c>,
}

/// What a direct command did, for the statistics.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DirectEffect {
    /// A write has changed the key.
    Changed,
    /// A write has changed nothing.
    Unchanged,
    /// A read has found the key.
    Hit,
    /// A read has not found the key.
    Miss,
}

/// The direct function of a command.
pub(crate) type RunDirectly = fn(&mut DirectCall<'_, '_>) -> Result<DirectEffect, AccessError>;

impl DirectEffect {
    /// The effect of a command that reads its key.
    pub(crate) fn of_read(is_found: bool) -> DirectEffect {
        if is_found { DirectEffect::Hit } else { DirectEffect::Miss }
    }
}

/// Leaves a request whose arguments are invalid to the function of its row, which says why.
#[inline]
pub(crate) fn valid<T, E>(parsed: Result<T, E>) -> Result<T, AccessError> {
    parsed.map_err(|_| AccessError::NeedsExclusive)
}
