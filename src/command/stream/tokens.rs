//! Idempotency tokens of entries: the IDMP options of XADD, and XCFGSET.

use super::ids::parse_id;
use crate::{Args, Call, CommandError};
use headcount_base::number::parse_i64;
use headcount_crdt::{PartName, TokenSettings};
use headcount_resp::KnownError;
use headcount_store::{EntryId, Missing, StreamEdit};
use std::borrow::Cow;
use xxhash_rust::xxh3::xxh3_128;

const NO_PRODUCER: CommandError =
    CommandError::fixed("ERR syntax error, IDMP requires a non-empty producer ID");
const NO_PRODUCER_FOR_AUTO: CommandError =
    CommandError::fixed("ERR syntax error, IDMPAUTO requires a non-empty producer ID");
const NO_TOKEN: CommandError =
    CommandError::fixed("ERR syntax error, IDMP requires a non-empty idempotent ID");
const EMPTY_PRODUCER: CommandError = CommandError::fixed("ERR producer ID must be non-empty");
const EMPTY_TOKEN: CommandError = CommandError::fixed("ERR idempotent ID must be non-empty");
const NO_ENTRY: CommandError = CommandError::fixed(KnownError::NoStreamEntry.text());
const OTHER_ENTRY: CommandError =
    CommandError::fixed("ERR IID already exists for this producer with a different stream ID");
const NOTHING_TO_SET: CommandError =
    CommandError::fixed("ERR At least one parameter must be specified");
const WRONG_DURATION: CommandError =
    CommandError::fixed("ERR IDMP-DURATION must be between 1 and 86400 seconds");
const WRONG_SIZE: CommandError =
    CommandError::fixed("ERR IDMP-MAXSIZE must be between 1 and 10000 entries");

/// What identifies an entry if its producer sends it again.
pub(super) struct Token<'a> {
    producer: &'a [u8],
    /// `None` if the entry's fields identify it (IDMPAUTO).
    token: Option<&'a [u8]>,
}

impl<'a> Token<'a> {
    /// Parses the option at the start of `args`. Returns the token and the number of words, or
    /// `None` if it is another option.
    pub(crate) fn parse(args: Args<'a>) -> Result<Option<(Token<'a>, usize)>, CommandError> {
        let is = |name: &[u8]| args.get(0).is_some_and(|word| word.eq_ignore_ascii_case(name));
        let words = match args.len() {
            2.. if is(b"idmpauto") => 2,
            3.. if is(b"idmp") => 3,
            _ => return Ok(None),
        };
        let (producer, token) = (&args.get(1).unwrap_or_default(), args.first(words).get(2));
        if producer.is_empty() {
            return Err(if token.is_some() { NO_PRODUCER } else { NO_PRODUCER_FOR_AUTO });
        }
        if token.is_some_and(<[u8]>::is_empty) {
            return Err(NO_TOKEN);
        }
        Ok(Some((Token { producer, token }, words)))
    }

    /// Returns the id of the entry that was added with the token, if it is still known. `body` has
    /// the fields of the new one.
    pub(crate) fn find(&self, stream: &mut StreamEdit<'_>, body: &[u8]) -> Option<EntryId> {
        let token = self.text(body);
        let part = PartName::Token { producer: self.producer, token: &token };
        let id = EntryId::of_bytes(stream.view().all().find_part(part)?.body());
        edit_settings(stream, |it| it.duplicates = it.duplicates.saturating_add(1));
        Some(id)
    }

    /// Remembers the id of a new entry.
    pub(crate) fn remember(
        &self,
        stream: &mut StreamEdit<'_>,
        body: &[u8],
        id: EntryId,
        now_ms: u64,
    ) {
        let settings = edit_settings(stream, |it| it.added = it.added.saturating_add(1));
        let token = self.text(body);
        let part = PartName::Token { producer: self.producer, token: &token };
        let expires_at_ms = now_ms.saturating_add(settings.duration_s.saturating_mul(1_000));
        stream.put_until(part, &id.to_bytes(), Some(expires_at_ms));
        let oldest: Vec<_> = {
            let view = stream.view();
            let mine = view.all().index().tokens().of_producer(self.producer);
            let excess = mine.len().saturating_sub(settings.max as usize);
            mine.take(excess).cloned().collect()
        };
        for token in oldest {
            stream.drop_part(PartName::Token { producer: self.producer, token: &token });
        }
    }

    fn text(&self, body: &[u8]) -> Cow<'a, [u8]> {
        match self.token {
            Some(token) => token.into(),
            None => xxh3_128(body).to_le_bytes().to_vec().into(),
        }
    }
}

/// Changes the settings of a stream, and returns them.
fn edit_settings(
    stream: &mut StreamEdit<'_>,
    edit: impl FnOnce(&mut TokenSettings),
) -> TokenSettings {
    let mut settings = stream.view().all().token_settings().unwrap_or_default();
    edit(&mut settings);
    stream.put(PartName::Settings, &settings.encoded());
    settings
}

/// XIDMPRECORD, by which Redis restores the tokens of entries that exist.
pub(super) fn xidmprecord(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let text = |at| call.args.get(at).unwrap_or_default();
    let id = parse_id(text(4), 0)?;
    let (producer, token) = (text(2), text(3));
    if producer.is_empty() {
        return Err(EMPTY_PRODUCER);
    }
    if token.is_empty() {
        return Err(EMPTY_TOKEN);
    }
    let recorded = call.keys.edit_stream(call.key(1), Missing::Skip, |stream| {
        let known = {
            let view = stream.view();
            if view.all().entries().find(id).is_none() {
                return Err(NO_ENTRY);
            }
            let part = view.all().find_part(PartName::Token { producer, token });
            part.map(|part| EntryId::of_bytes(part.body()))
        };
        match known {
            Some(known) if known != id => return Err(OTHER_ENTRY),
            Some(_) => {}
            None => Token { producer, token: Some(token) }.remember(stream, &[], id, id.ms),
        }
        Ok(())
    })?;
    recorded.ok_or(CommandError::NO_SUCH_KEY)??;
    call.reply.ok();
    Ok(())
}

pub(super) fn xcfgset(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let (mut duration_s, mut max) = (None, None);
    let options = call.args.from(2);
    if options.is_empty() {
        return Err(NOTHING_TO_SET);
    }
    for at in (0..options.len()).step_by(2) {
        let number = |most: i64, refusal: CommandError| {
            let number = options.get(at + 1).ok_or(CommandError::SYNTAX)?;
            let number = parse_i64(number).ok_or(CommandError::NOT_INTEGER)?;
            if (1..=most).contains(&number) { Ok(Some(number as u64)) } else { Err(refusal) }
        };
        match options.get(at).unwrap_or_default().to_ascii_lowercase().as_slice() {
            b"idmp-duration" => duration_s = number(86_400, WRONG_DURATION)?,
            b"idmp-maxsize" => max = number(10_000, WRONG_SIZE)?,
            _ => return Err(CommandError::SYNTAX),
        }
    }
    let set = call.keys.edit_stream(call.key(1), Missing::Skip, |stream| {
        let before = stream.view().all().token_settings().unwrap_or_default();
        let after = edit_settings(stream, |settings| {
            settings.duration_s = duration_s.unwrap_or(settings.duration_s);
            settings.max = max.unwrap_or(settings.max);
        });
        if after == before {
            return;
        }
        // As in Redis, the tokens that were kept by other settings are dropped.
        let known: Vec<_> = {
            let view = stream.view();
            let known = view.all().tokens();
            known.map(|(producer, token, _)| (producer.to_vec(), token.to_vec())).collect()
        };
        for (producer, token) in known {
            stream.drop_part(PartName::Token { producer: &producer, token: &token });
        }
    })?;
    set.ok_or(CommandError::NO_SUCH_KEY)?;
    call.reply.ok();
    Ok(())
}
