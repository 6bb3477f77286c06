//! XGROUP.

use super::consume::touch;
use super::ids::parse_bound;
use super::notify;
use crate::{Args, Call, CommandError, subcommand_refused};
use headcount_base::number::parse_i64;
use headcount_crdt::{Delivered, GroupProgress, PartName};
use headcount_store::{EntryId, Missing, StreamEdit};

const NO_STREAM: CommandError = CommandError::fixed(
    "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the MKSTREAM \
     option to create an empty stream automatically.",
);
const BUSY: CommandError = CommandError::fixed("BUSYGROUP Consumer Group name already exists");
const NEGATIVE_READ: CommandError =
    CommandError::fixed("ERR value for ENTRIESREAD must be positive or -1");

/// Returns the error for a consumer group that does not exist.
pub(super) fn no_such_group(key: &[u8], group: &[u8]) -> CommandError {
    let [key, group] = [key, group].map(String::from_utf8_lossy);
    CommandError::text(format!("NOGROUP No such consumer group '{group}' for key name '{key}'"))
}

/// Parses the options of a request for CREATE or SETID: `[MKSTREAM] [ENTRIESREAD entries-read]`.
fn parse(args: Args<'_>, may_create: bool) -> Result<(bool, Option<u64>), CommandError> {
    let (mut creates, mut read, mut at) = (false, None, 5);
    while let Some(word) = args.get(at) {
        match (word.to_ascii_lowercase().as_slice(), args.get(at + 1)) {
            (b"mkstream", _) if may_create => (creates, at) = (true, at + 1),
            (b"entriesread", Some(number)) => {
                let number = parse_i64(number).ok_or(CommandError::NOT_INTEGER)?;
                if number < -1 {
                    return Err(NEGATIVE_READ);
                }
                (read, at) = (u64::try_from(number).ok(), at + 2);
            }
            _ => return Err(subcommand_refused("XGROUP", &args[1])),
        }
    }
    Ok((creates, read))
}

/// Makes a consumer group begin to read after an entry. It cannot have read more than there ever
/// was.
fn begin(stream: &mut StreamEdit<'_>, group: &[u8], after: EntryId, read: Option<u64>) {
    let read = read.map(|read| read.min(stream.view().all().added()));
    let delivered = Delivered { floor: after, ..Delivered::default() };
    let since = stream.write.stamp().0;
    let progress = GroupProgress { since, delivered, read, is_concurrent: false };
    stream.put(PartName::Group { group }, &progress.to_body());
}

/// Parses the id of an entry, or `$` for the last one.
fn parse_start(text: &[u8]) -> Result<Option<EntryId>, CommandError> {
    if text == b"$" { Ok(None) } else { parse_bound(text, 0).map(Some) }
}

pub(super) fn create(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let (creates, read) = parse(call.args, true)?;
    let (key, group) = (call.key(2), call.args.get(3).unwrap_or_default());
    let is_there = call.keys.stream(key)?.is_some();
    if !is_there && !creates {
        return Err(NO_STREAM);
    }
    let start = parse_start(&call.args[4])?;
    let created = call.keys.edit_stream(key, Missing::Create, |stream| {
        if stream.view().all().has_group(group) {
            return false;
        }
        if !is_there {
            // The stream stays when the consumer group is destroyed.
            stream.edit_ledger(|_| {});
        }
        let start = start.unwrap_or_else(|| stream.view().last_id());
        begin(stream, group, start, read);
        true
    })?;
    if created != Some(true) {
        return Err(BUSY);
    }
    notify(call, "xgroup-create", key);
    call.reply.ok();
    Ok(())
}

/// Runs `edit` on the stream whose key is the second argument, which must exist.
fn edit<R>(
    call: &mut Call<'_, '_>,
    edit: impl FnOnce(&mut StreamEdit<'_>) -> R,
) -> Result<R, CommandError> {
    let key = call.key(2);
    call.keys.edit_stream(key, Missing::Skip, edit)?.ok_or(NO_STREAM)
}

pub(super) fn set_id(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let (_, read) = parse(call.args, false)?;
    let (key, group) = (call.key(2), call.args.get(3).unwrap_or_default());
    if call.keys.stream(key)?.is_none() {
        return Err(NO_STREAM);
    }
    let start = parse_start(&call.args[4]);
    let set = edit(call, |stream| {
        if !stream.view().all().has_group(group) {
            return Ok(false);
        }
        let start = start?.unwrap_or_else(|| stream.view().last_id());
        begin(stream, group, start, read);
        Ok::<bool, CommandError>(true)
    })?;
    if !set? {
        return Err(no_such_group(key.name, group));
    }
    notify(call, "xgroup-setid", key);
    call.reply.ok();
    Ok(())
}

pub(super) fn destroy(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let (key, group) = (call.key(2), call.args.get(3).unwrap_or_default());
    let destroyed = edit(call, |stream| {
        let names = stream.view().all().names_in_group(group);
        let is_there = stream.drop_part(PartName::Group { group });
        names.iter().for_each(|name| _ = stream.remove(name));
        is_there
    })?;
    if destroyed {
        notify(call, "xgroup-destroy", key);
    }
    call.reply.integer(destroyed.into());
    Ok(())
}

pub(super) fn create_consumer(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let (key, now_ms) = (call.key(2), call.now_ms());
    let [group, consumer] = [3, 4].map(|at| call.args.get(at).unwrap_or_default());
    let is_new = edit(call, |stream| match stream.view().all().consumer(group, consumer) {
        Some(_) => Some(false),
        None => touch(stream, group, consumer, now_ms, false),
    })?;
    let is_new = is_new.ok_or_else(|| no_such_group(key.name, group))?;
    if is_new {
        notify(call, "xgroup-createconsumer", key);
    }
    call.reply.integer(is_new.into());
    Ok(())
}

pub(super) fn delete_consumer(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let key = call.key(2);
    let [group, consumer] = [3, 4].map(|at| call.args.get(at).unwrap_or_default());
    let deleted = edit(call, |stream| {
        let pending: Vec<EntryId> = {
            let view = stream.view();
            let group = view.all().group(group)?;
            group.pending_of(consumer, EntryId::MIN..=EntryId::MAX).map(|(id, _)| id).collect()
        };
        pending.iter().for_each(|id| _ = stream.drop_part(PartName::Pending { group, id: *id }));
        let was_there = stream.drop_part(PartName::Consumer { group, consumer });
        Some((was_there, pending.len()))
    })?;
    let (was_there, pending) = deleted.ok_or_else(|| no_such_group(key.name, group))?;
    if was_there {
        notify(call, "xgroup-delconsumer", key);
    }
    call.reply.integer(pending as i64);
    Ok(())
}
