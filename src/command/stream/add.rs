//! XADD.
//!
//! Of two entries with one id, the later write remains. Nodes of a cluster never generate the same
//! id, so this affects only explicit ids, and ids that two nodes without a `cluster-port` generated
//! in the same millisecond before they joined.

use super::ids::NewId;
use super::notify;
use super::reply::reply_id;
use super::tokens::Token;
use super::trim::{Trim, TrimOptions};
use crate::{Args, Call, CommandError};
use headcount_crdt::encode_fields;
use headcount_store::{EntryId, EntryIds, Missing, StreamEdit};

const ZERO: CommandError =
    CommandError::fixed("ERR The ID specified in XADD must be greater than 0-0");
const TOO_SMALL: CommandError = CommandError::fixed(
    "ERR The ID specified in XADD is equal or smaller than the target stream top item",
);
const EXHAUSTED: CommandError = CommandError::fixed(
    "ERR The stream has exhausted the last possible ID, unable to add more items",
);
const TWO_TOKENS: CommandError =
    CommandError::fixed("ERR syntax error, IDMP/IDMPAUTO specified multiple times");
const TOKEN_WITH_ID: CommandError =
    CommandError::fixed("ERR syntax error, IDMP/IDMPAUTO can be used only with auto-generated IDs");

struct XaddOptions<'a> {
    /// Whether a missing stream is created.
    creates: bool,
    trim: TrimOptions,
    token: Option<Token<'a>>,
    id: NewId,
    fields: Args<'a>,
}

struct Added {
    id: EntryId,
    /// Whether the entry is new, and not a retry that its token has identified.
    is_new: bool,
    trimmed: usize,
}

pub(super) fn xadd(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let options = XaddOptions::parse(call.args, call.session.execution.is_own)?;
    let trim = options.trim.finish(call.node)?;
    if options.fields.len() < 2 || options.fields.len() % 2 == 1 {
        return Err(CommandError::arity("xadd"));
    }
    if options.id == NewId::Given(EntryId::MIN) {
        return Err(ZERO);
    }
    let (key, now_ms, ids) = (call.key(1), call.now_ms(), call.keys.entry_ids());
    let missing = if options.creates { Missing::Create } else { Missing::Skip };
    let add = |stream: &mut StreamEdit<'_>| options.add(stream, trim, ids, now_ms);
    let Some(added) = call.keys.edit_stream(key, missing, add)?.transpose()? else {
        call.reply.null();
        return Ok(());
    };
    if let NewId::Given(_) = options.id {
        call.keys.claims().claimant(key).note_explicit_id();
    }
    if added.is_new {
        notify(call, "xadd", key);
    }
    if added.trimmed > 0 {
        notify(call, "xtrim", key);
    }
    reply_id(&mut call.reply, added.id);
    Ok(())
}

impl<'a> XaddOptions<'a> {
    /// `is_replay` says whether the command was run before, on a server that has chosen the id.
    fn parse(args: Args<'a>, is_replay: bool) -> Result<XaddOptions<'a>, CommandError> {
        let (mut creates, mut trim, mut token) = (true, TrimOptions::default(), None);
        let mut at = 2;
        loop {
            let rest = args.from(at);
            let word = rest.get(0).ok_or_else(|| CommandError::arity("xadd"))?;
            if word.eq_ignore_ascii_case(b"nomkstream") {
                (creates, at) = (false, at + 1);
            } else if let Some((given, words)) = Token::parse(rest)? {
                if token.is_some() {
                    return Err(TWO_TOKENS);
                }
                (token, at) = (Some(given), at + words);
            } else if let Some(words) = trim.take(rest)? {
                at += words;
            } else {
                let id = NewId::parse(word)?;
                if token.is_some() && id != NewId::Auto && !is_replay {
                    return Err(TOKEN_WITH_ID);
                }
                return Ok(XaddOptions { creates, trim, token, id, fields: rest.from(1) });
            }
        }
    }

    fn add(
        &self,
        stream: &mut StreamEdit<'_>,
        trim: Option<Trim>,
        ids: EntryIds,
        now_ms: u64,
    ) -> Result<Added, CommandError> {
        let body = encode_fields(self.fields.iter());
        if let Some(token) = self.token.as_ref().filter(|_| self.id == NewId::Auto)
            && let Some(id) = token.find(stream, &body)
        {
            return Ok(Added { id, is_new: false, trimmed: 0 });
        }
        let last = stream.view().last_id();
        if last == EntryId::MAX {
            return Err(EXHAUSTED);
        }
        let id = match self.id {
            NewId::Given(id) => Some(id),
            NewId::Auto => ids.next(last, now_ms),
            NewId::AutoNumber { ms } => {
                let after = (ms == last.ms).then_some(last.seq);
                ids.number_after(after).map(|seq| EntryId { ms, seq })
            }
        };
        let id = id.filter(|id| *id > last).ok_or(TOO_SMALL)?;
        stream.add_entry(id, &body, ids);
        if let Some(token) = &self.token {
            let given_ms = if self.id == NewId::Auto { now_ms } else { id.ms };
            token.remember(stream, &body, id, given_ms);
        }
        let references = self.trim.references.unwrap_or_default();
        let trimmed = trim.map_or(0, |trim| trim.run(stream, references));
        Ok(Added { id, is_new: true, trimmed })
    }
}
