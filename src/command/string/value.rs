//! Commands that return a whole value. Some of them also delete or change the key.

use super::expiry_options::ExpiryOptions;
use crate::shared::key_deadline::end_at;
use crate::{Call, CommandError};
use headcount_store::{Deadline, EventClasses, KeyRef};
use std::cell::RefCell;
use std::ops::ControlFlow;

/// Replies with the key's value or null, and returns whether the key exists. Fails if the key has
/// another type. Nothing has been written to the reply then.
pub(super) fn reply_string(call: &mut Call<'_, '_>, key: KeyRef) -> Result<bool, CommandError> {
    let reply = RefCell::new(&mut call.reply);
    let begin = |len| {
        reply.borrow_mut().begin_bulk(len);
        0..len
    };
    let is_there = call.keys.read_pieces(key, begin, |_, piece| {
        reply.borrow_mut().bulk_piece(piece);
        ControlFlow::Continue(())
    })?;
    match is_there {
        true => call.reply.end_bulk(),
        false => call.reply.null(),
    }
    Ok(is_there)
}

pub(super) fn get(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    reply_string(call, call.key(1))?;
    if call.session.execution.in_script {
        call.keys.claims().note_string_read(call.key(1));
    }
    Ok(())
}

pub(super) fn strlen(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let len = call.keys.string_len(call.key(1))?.unwrap_or(0);
    call.reply.integer(len as i64);
    Ok(())
}

pub(super) fn getdel(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let key = call.key(1);
    if reply_string(call, key)? {
        call.keys.claims().claim_count(key);
        call.keys.take_string(key, None);
        call.keys.notify_deleted(true, key);
    }
    call.keys.notify_missed(true);
    Ok(())
}

pub(super) fn getset(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let key = call.key(1);
    reply_string(call, key)?;
    call.keys.notify_missed(true);
    call.keys.claims().claim_count(key);
    call.keys.take_string(key, Some(&call.args[2]));
    call.keys.notify(EventClasses::STRING, "set", key);
    Ok(())
}

/// Implements GETEX. As in Redis, a missing key is answered before the option's number is checked.
pub(super) fn getex(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let key = call.key(1);
    let mut expiry = ExpiryOptions::of_update();
    let mut words = call.args.from(2).iter();
    while let Some(word) = words.next() {
        expiry.take(word, &mut words)?;
    }
    if !reply_string(call, key)? {
        call.keys.notify_missed(true);
        return Ok(());
    }
    match expiry.deadline("getex", call.now_ms())? {
        Deadline::Keep => {}
        // Like PERSIST, this publishes no event for a key without a deadline.
        Deadline::Clear => {
            if call.keys.deadline(key)?.flatten().is_some() {
                end_at(call.keys, key, None);
            }
        }
        Deadline::At(at_ms) => {
            end_at(call.keys, key, Some(at_ms));
        }
    }
    Ok(())
}
