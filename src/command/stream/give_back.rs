//! XNACK: a consumer gives entries back, so that others can claim them at once.

use super::consume::no_group;
use super::ids::parse_ids;
use crate::{Args, Call, CommandError};
use headcount_base::number::parse_i64;
use headcount_crdt::{PartName, PendingEntry};
use headcount_store::{EntryId, Missing, StreamEdit};

const UNKNOWN_MODE: CommandError = CommandError::fixed("ERR mode must be SILENT, FAIL, or FATAL");
const NO_NUMBER: CommandError = CommandError::fixed("ERR numids must be a positive integer");
const WRONG_NUMBER: CommandError = CommandError::fixed("ERR number of IDs doesn't match numids");
const NO_IDS: CommandError = CommandError::fixed("ERR syntax error, expected IDS keyword");
const NEGATIVE_COUNT: CommandError =
    CommandError::fixed("ERR Invalid RETRYCOUNT value, must be >= 0");

/// Why an entry is given back. This decides what becomes of the number of its deliveries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mode {
    /// The delivery does not count.
    Silent,
    /// The consumer has failed. Another one may succeed.
    Fail,
    /// No consumer can process the entry.
    Fatal,
}

struct XnackOptions {
    mode: Mode,
    ids: Vec<EntryId>,
    /// The number of deliveries, instead of what the mode says.
    count: Option<u64>,
    /// Whether entries that were not delivered are given back, too.
    force: bool,
}

pub(super) fn xnack(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let (key, group) = (call.key(1), call.args.get(2).unwrap_or_default());
    if call.keys.stream(key)?.is_none_or(|stream| stream.all().group(group).is_none()) {
        return Err(no_group(key.name, group, ""));
    }
    let options = XnackOptions::parse(call.args)?;
    let returned = call.keys.edit_stream(key, Missing::Skip, |stream| {
        options.ids.iter().filter(|id| options.give_back(stream, group, **id)).count()
    })?;
    let returned = returned.unwrap_or(0);
    if returned > 0 {
        call.keys.watchers().recall_claimers(key);
    }
    call.reply.integer(returned as i64);
    Ok(())
}

impl XnackOptions {
    /// Parses `key group <SILENT | FAIL | FATAL> IDS numids id [id ...] [RETRYCOUNT count]
    /// [FORCE]`.
    fn parse(args: Args<'_>) -> Result<XnackOptions, CommandError> {
        let mode = match args.get(3).unwrap_or_default().to_ascii_lowercase().as_slice() {
            b"silent" => Mode::Silent,
            b"fail" => Mode::Fail,
            b"fatal" => Mode::Fatal,
            _ => return Err(UNKNOWN_MODE),
        };
        let (mut ids, mut count, mut force, mut at) = (None, None, false, 4);
        while let Some(word) = args.get(at) {
            let rest = args.from(at + 1);
            match (word.to_ascii_lowercase().as_slice(), rest.len()) {
                (b"ids", 1..) => {
                    let number =
                        parse_i64(&rest[0]).and_then(|number| usize::try_from(number).ok());
                    let number = number.filter(|number| *number > 0).ok_or(NO_NUMBER)?;
                    if number >= rest.len() {
                        return Err(WRONG_NUMBER);
                    }
                    (ids, at) = (Some(rest.from(1).first(number)), at + 2 + number);
                }
                (b"retrycount", 1..) => {
                    let number = parse_i64(&rest[0]).ok_or(CommandError::NOT_INTEGER)?;
                    count = Some(u64::try_from(number).map_err(|_| NEGATIVE_COUNT)?);
                    at += 2;
                }
                (b"force", _) => (force, at) = (true, at + 1),
                _ => {
                    let word = String::from_utf8_lossy(word);
                    return Err(CommandError::text(format!(
                        "ERR Unrecognized XNACK option '{word}'"
                    )));
                }
            }
        }
        Ok(XnackOptions { mode, ids: parse_ids(ids.ok_or(NO_IDS)?.iter())?, count, force })
    }

    /// Returns false if the entry does not wait for acknowledgement, and is not forced to.
    fn give_back(&self, stream: &mut StreamEdit<'_>, group: &[u8], id: EntryId) -> bool {
        let delivered = {
            let view = stream.view();
            let is_there = || view.all().entries().find(id).is_some();
            match view.all().pending_entry(group, id) {
                Some(of) => of.count,
                None if self.force && is_there() => 0,
                None => return false,
            }
        };
        let count = self.count.unwrap_or(match self.mode {
            Mode::Silent => delivered.saturating_sub(1),
            Mode::Fail => delivered,
            Mode::Fatal => PendingEntry::COUNT_MAX,
        });
        let returned = PendingEntry { count, ..PendingEntry::default() };
        stream.put(PartName::Pending { group, id }, &returned.encoded());
        true
    }
}
