//! Applies the source's replication stream to a copy of its data, and collects what that changes
//! for Headcount.

use super::capture::ChangeCapture;
use super::error::FollowError;
use super::external_writes::ExternalWrites;
use super::left_out::LeftOut;
use super::spool::SpoolOffset;
use super::spool::segment::SpoolSegment;
use crate::remote::{self};
use crate::transfer::{concerns, run_on, run_replicated, with_absolute_deadline};
use headcount_command::Args;
use headcount_command::LocalClient;
use headcount_node::clock::unix_ms;
use headcount_resp::{Limits, RequestParser, Span};
use std::time::Duration;

/// Maximum number of commands whose effects go to Headcount in one transaction. Those of a
/// transaction of the source stay together even if there are more.
const COMMANDS: usize = 500;
/// Number of bytes that are read at once.
const READ_BYTES: usize = 1 << 20;

/// A copy of the source's data, to which the stream is applied.
pub(crate) struct StreamApplier {
    pub(crate) copy: LocalClient,
    /// The position up to which the stream is applied.
    pub(crate) spool_offset: SpoolOffset,
    /// Bytes of the stream that were read and not applied yet.
    input: Vec<u8>,
    /// Whether the source has asked for the position.
    pub(crate) is_asked: bool,
    /// Whether the source has sent a relative deadline, as Redis up to 6.2 does.
    has_relative_deadlines: bool,
}

/// Collects what the commands of the stream have changed.
pub(crate) struct CaptureSink<'e, 'm> {
    pub(crate) writes: &'e mut ExternalWrites<'m>,
    /// Whether the source may delete a key to free memory.
    pub(crate) evicts: bool,
    /// Counts the commands that Headcount cannot run.
    pub(crate) left_out: &'e LeftOut,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum ApplyOutcome {
    Applied,
    /// Nothing has arrived.
    Idle,
    /// Nothing will follow in this segment.
    End,
}

impl StreamApplier {
    pub(crate) fn new(copy: LocalClient) -> StreamApplier {
        let (spool_offset, input) = (SpoolOffset::default(), Vec::new());
        StreamApplier { copy, spool_offset, input, is_asked: false, has_relative_deadlines: false }
    }

    /// Begins with the next segment.
    pub(crate) fn begin(&mut self, segment: &SpoolSegment) {
        self.spool_offset = SpoolOffset { segment: segment.number, offset: 0 };
        self.input.clear();
        if let Some(db) = segment.db {
            remote::select(&mut self.copy, db).ok();
        }
    }

    /// Applies the next commands of the segment up to `limit`, and waits for a while if there are
    /// none. Without `effects` only the copy changes, because Headcount already has these changes.
    pub(crate) fn step(
        &mut self,
        segment: &SpoolSegment,
        limit: u64,
        wait: Duration,
        mut effects: Option<CaptureSink<'_, '_>>,
    ) -> Result<ApplyOutcome, FollowError> {
        let mut is_open = true;
        let mut commands = self.commands()?;
        if commands.is_empty() {
            let read = self.spool_offset.offset + self.input.len() as u64;
            let max = usize::try_from(limit.saturating_sub(read)).unwrap_or(READ_BYTES);
            let before = self.input.len();
            is_open = segment
                .read(read, max.min(READ_BYTES), wait, &mut self.input)
                .map_err(|error| FollowError::Spool { path: segment.path().to_owned(), error })?;
            if self.input.len() == before {
                return Ok(if is_open && max > 0 { ApplyOutcome::Idle } else { ApplyOutcome::End });
            }
            commands = self.commands()?;
        }
        let Some((_, end)) = commands.last() else {
            return Ok(if is_open { ApplyOutcome::Applied } else { ApplyOutcome::End });
        };
        let end = *end;
        let input = std::mem::take(&mut self.input);
        for (spans, _) in &commands {
            self.run(Args::new(&input, spans), effects.as_mut());
        }
        self.input = input;
        self.input.drain(..end);
        self.spool_offset.offset += end as u64;
        Ok(ApplyOutcome::Applied)
    }

    /// Parses the complete commands of the input, up to the limit, and returns the arguments and
    /// the end of each. A transaction counts as complete with its EXEC.
    fn commands(&mut self) -> Result<Vec<(Vec<Span>, usize)>, FollowError> {
        let (mut parser, mut taken) = (RequestParser::default(), 0);
        let limits = Limits { authenticated: true, ..Limits::default() };
        let (mut requests, mut complete, mut is_in_transaction) = (Vec::new(), 0, false);
        while complete < COMMANDS {
            let mut spans = Vec::new();
            let parsed = parser.next(&mut self.input, &mut taken, &limits, &mut spans);
            let parsed = parsed.map_err(|error| FollowError::Protocol(format!("{error:?}")))?;
            if parsed.is_none() {
                break;
            }
            let name = spans.first().map(|span| span.slice(&self.input)).unwrap_or_default();
            is_in_transaction = match &name.to_ascii_lowercase()[..] {
                b"multi" => true,
                b"exec" => false,
                _ => is_in_transaction,
            };
            requests.push((spans, taken));
            if !is_in_transaction {
                complete = requests.len();
            }
        }
        requests.truncate(complete);
        Ok(requests)
    }

    fn run(&mut self, args: Args<'_>, sink: Option<&mut CaptureSink<'_, '_>>) {
        let Some(first) = args.get(0) else { return };
        let name = String::from_utf8_lossy(first).to_ascii_lowercase();
        match name.as_str() {
            "ping" | "multi" | "exec" => return,
            "replconf" => {
                self.is_asked = true;
                return;
            }
            _ => {}
        }
        let now_ms = unix_ms();
        self.has_relative_deadlines |= with_absolute_deadline(&name, args, now_ms).is_some();

        let Some(CaptureSink { writes, evicts, left_out }) = sink else {
            // A command that fails here was counted as left out when it was first applied.
            run_replicated(&mut self.copy, args, now_ms, run_on).ok();
            return;
        };
        if let Some(label) = ["publish", "spublish", "function"].into_iter().find(|it| *it == name)
        {
            // An error of the copy is ignored, because Headcount reports the same one.
            writes.plain(0, label, &args.iter().collect::<Vec<_>>());
            run_on(&mut self.copy, args).ok();
            return;
        }
        let (evicts, has_relative_deadlines) = (*evicts, self.has_relative_deadlines);
        let result = run_replicated(&mut self.copy, args, now_ms, |copy, args| {
            ChangeCapture { copy, writes, now_ms, evicts, has_relative_deadlines }.run(args)
        });
        if let Err(reason) = result
            && concerns(writes.map, args)
        {
            left_out.report(&format!("{}: {reason}", name.to_uppercase()));
        }
    }
}
