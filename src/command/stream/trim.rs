//! Removing entries: XTRIM, and how XADD, XDELEX and XACKDEL treat entries that groups still need.

use super::ids::parse_id;
use super::nodes::NodeLimits;
use super::notify;
use crate::{Args, Call, CommandError};
use headcount_base::number::parse_i64;
use headcount_crdt::Stream;
use headcount_node::Node;
use headcount_store::{EntryId, Missing, StreamEdit, StreamView};
use smallvec::SmallVec;

const TWO_THRESHOLDS: CommandError = CommandError::fixed(
    "ERR syntax error, MAXLEN and MINID options at the same time are not compatible",
);
const NO_THRESHOLD: CommandError = CommandError::fixed(
    "ERR syntax error, LIMIT cannot be used without specifying a trimming strategy",
);
const NOTHING_TO_DO: CommandError = CommandError::fixed(
    "ERR syntax error, XTRIM must be called with at least one trimming strategy",
);
const EXACT_LIMIT: CommandError =
    CommandError::fixed("ERR syntax error, LIMIT cannot be used without the special ~ option");
const NEGATIVE_LENGTH: CommandError = CommandError::fixed("ERR The MAXLEN argument must be >= 0.");
const NEGATIVE_LIMIT: CommandError = CommandError::fixed("ERR The LIMIT argument must be >= 0.");

/// What happens to the references of groups to an entry that is removed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum References {
    /// KEEPREF: the references are kept.
    #[default]
    Keep,
    /// DELREF: the references are removed, too.
    Delete,
    /// ACKED: the entry is removed only if there are no references.
    Acknowledged,
}

impl References {
    pub(crate) fn parse(word: &[u8]) -> Option<References> {
        let names: [(&[u8], _); 3] = [
            (b"keepref", References::Keep),
            (b"delref", References::Delete),
            (b"acked", References::Acknowledged),
        ];
        let known = names.into_iter().find(|(name, _)| word.eq_ignore_ascii_case(name));
        known.map(|(_, references)| references)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Threshold {
    /// MAXLEN: more entries than that are removed.
    Length(usize),
    /// MINID: entries before that one are removed.
    Id(EntryId),
}

/// Which of the oldest entries are removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Trim {
    threshold: Threshold,
    /// `~`: some more entries may stay, which is cheaper. Only whole nodes are removed.
    nodes: Option<NodeLimits>,
    /// The most entries that are removed.
    limit: usize,
}

/// The options of XTRIM, which XADD shares.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct TrimOptions {
    threshold: Option<Threshold>,
    is_approximate: bool,
    limit: Option<usize>,
    pub(crate) references: Option<References>,
}

impl TrimOptions {
    /// Parses the option at the start of `args`. Returns the number of its words, or `None` if it
    /// is another one.
    pub(crate) fn take(&mut self, args: Args<'_>) -> Result<Option<usize>, CommandError> {
        let word = args.get(0).unwrap_or_default();
        if let (Some(references), None) = (References::parse(word), self.references) {
            self.references = Some(references);
            return Ok(Some(1));
        }
        let is = |name: &[u8]| args.len() > 1 && word.eq_ignore_ascii_case(name);
        if is(b"limit") {
            self.limit = Some(parse_count(args.get(1), NEGATIVE_LIMIT)?);
            return Ok(Some(2));
        }
        let is_length = is(b"maxlen");
        if !is_length && !is(b"minid") {
            return Ok(None);
        }
        if self.threshold.is_some() {
            return Err(TWO_THRESHOLDS);
        }
        let sign = args.get(1).filter(|sign| args.len() > 2 && matches!(*sign, b"~" | b"="));
        let at = 1 + usize::from(sign.is_some());
        let threshold = match is_length {
            true => Threshold::Length(parse_count(args.get(at), NEGATIVE_LENGTH)?),
            false => Threshold::Id(parse_id(args.get(at).unwrap_or_default(), 0)?),
        };
        (self.threshold, self.is_approximate) = (Some(threshold), sign == Some(b"~"));
        Ok(Some(at + 1))
    }

    /// Returns how to trim, if that was asked for.
    pub(crate) fn finish(&self, node: &Node) -> Result<Option<Trim>, CommandError> {
        match (self.threshold, self.limit) {
            (None, Some(limit)) if limit > 0 => Err(NO_THRESHOLD),
            (None, _) => Ok(None),
            (Some(_), Some(_)) if !self.is_approximate => Err(EXACT_LIMIT),
            (Some(threshold), limit) => {
                let nodes = self.is_approximate.then(|| NodeLimits::of(&node.config()));
                let limit = limit.or(nodes.map(NodeLimits::default_limit));
                let limit = limit.filter(|limit| *limit > 0).unwrap_or(usize::MAX);
                Ok(Some(Trim { threshold, nodes, limit }))
            }
        }
    }
}

fn parse_count(text: Option<&[u8]>, negative: CommandError) -> Result<usize, CommandError> {
    let count = text.and_then(parse_i64).ok_or(CommandError::NOT_INTEGER)?;
    usize::try_from(count).map_err(|_| negative)
}

pub(super) fn xtrim(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let (mut options, mut at) = (TrimOptions::default(), 2);
    while at < call.args.len() {
        at += options.take(call.args.from(at))?.ok_or(CommandError::SYNTAX)?;
    }
    let trim = options.finish(call.node)?.ok_or(NOTHING_TO_DO)?;
    let key = call.key(1);
    let references = options.references.unwrap_or_default();
    let trimmed =
        call.keys.edit_stream(key, Missing::Skip, |stream| trim.run(stream, references))?;
    let count = trimmed.unwrap_or(0);
    if count > 0 {
        notify(call, "xtrim", key);
    }
    call.reply.integer(count as i64);
    Ok(())
}

impl Trim {
    /// Removes entries, and returns their number.
    pub(crate) fn run(&self, stream: &mut StreamEdit<'_>, references: References) -> usize {
        if let Threshold::Length(max) = self.threshold
            && stream.view().length() <= max
        {
            return 0;
        }
        let ids = self.removed(&stream.view(), references);
        if references == References::Delete {
            ids.iter().for_each(|id| stream.drop_references(*id));
        }
        stream.delete(ids.into_iter(), false)
    }

    /// Returns the ids of the entries to be removed: the oldest ones, except for those that groups
    /// need if `references` protects them.
    fn removed(&self, stream: &StreamView<'_>, references: References) -> SmallVec<EntryId, 4> {
        let is_protected = references == References::Acknowledged;
        let last = if is_protected { stream.all().last_read_by_all() } else { EntryId::MAX };
        let ids = stream.entries_in(EntryId::MIN..=last).map(|entry| entry.id);
        let ids = ids.take_while(|id| !matches!(self.threshold, Threshold::Id(min) if *id >= min));
        let excess = match self.threshold {
            Threshold::Length(max) => stream.length().saturating_sub(max),
            Threshold::Id(_) => ids.clone().take(self.limit).count(),
        };
        let count =
            self.nodes.map_or(excess, |it| self.approximate(stream.all(), it, excess, references));
        ids.filter(|id| !is_protected || !stream.all().is_needed(*id)).take(count).collect()
    }

    /// Returns how many of `excess` entries Redis would remove with `~`. It begins no node that
    /// would exceed the limit, and with KEEPREF none of which an entry has to stay.
    fn approximate(
        &self,
        stream: &Stream,
        nodes: NodeLimits,
        excess: usize,
        references: References,
    ) -> usize {
        let most = if references == References::Keep { self.limit.min(excess) } else { self.limit };
        let mut count = 0;
        for length in nodes.lengths(stream, most) {
            if count >= excess || count + length > most {
                break;
            }
            count += length;
        }
        count.min(excess)
    }
}
