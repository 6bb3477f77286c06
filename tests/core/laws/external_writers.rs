//! Writes of guests, which `crdt/key/external.rs` explains, among those of the nodes.

use headcount_base::{Stamp, Tag};
use headcount_crdt::{
    Field, GuestWrite, Item, Key, List, MemberDeadline, Score, Value, Write, Writer,
};
use proptest::prelude::*;

/// The node id of the guest, which is the same on all nodes.
const GUEST: u32 = 9;

#[derive(Clone, Debug)]
pub enum GuestOp {
    Add(i64),
    SetText(&'static str),
    Insert(u8),
    Remove(u8),
    CountField(u8, i64),
    WriteField(u8, &'static str),
    WriteScore(u8, f64),
    Push(u8),
    /// Sets the deadline to so many milliseconds from now, or removes it.
    Expire(Option<u64>),
    Delete,
}

/// Changes, and how many milliseconds ago they were made.
pub fn ops() -> impl Strategy<Value = (GuestOp, u64)> {
    let names = 0u8..4;
    let texts = prop::sample::select(vec!["7", "1.5", "text"]);
    let op = prop_oneof![
        3 => (-9i64..10).prop_map(GuestOp::Add),
        3 => texts.clone().prop_map(GuestOp::SetText),
        2 => names.clone().prop_map(GuestOp::Insert),
        2 => names.clone().prop_map(GuestOp::Remove),
        1 => (names.clone(), -9i64..10).prop_map(|(name, by)| GuestOp::CountField(name, by)),
        1 => (names.clone(), texts).prop_map(|(name, text)| GuestOp::WriteField(name, text)),
        1 => (names.clone(), 0u8..9).prop_map(|(name, to)| GuestOp::WriteScore(name, to.into())),
        1 => names.prop_map(GuestOp::Push),
        1 => prop::option::of(1u64..300).prop_map(GuestOp::Expire),
        2 => Just(GuestOp::Delete),
    ];
    (op, prop_oneof![Just(0u64), 0u64..200])
}

/// Merges a change as the replica of `write`.
pub fn apply(key: &mut Key, op: &GuestOp, age_ms: u64, write: &Write) {
    let me = write.replica();
    let write = Write { tag: Tag::new(write.stamp(), me.of_guest(GUEST)), ..*write };
    let as_of = Stamp::at_ms(write.now_ms.saturating_sub(age_ms)).min(write.stamp());
    let (guest, write) = (GuestWrite { write, as_of }, &write);
    match op {
        GuestOp::Add(by) => {
            key.edit_text_as_guest(write, |part| part.add(write.tag, i128::from(*by)));
        }
        GuestOp::SetText(text) => key.set_text_as_guest(&guest, text.as_bytes()),
        GuestOp::Insert(name) => key.edit_members_as_guest::<()>(write, |set| {
            set.put_as_guest(write, me, &[*name], MemberDeadline::Keep, |()| {});
        }),
        GuestOp::Remove(name) => {
            key.edit_members_as_guest::<()>(write, |set| set.remove_as_guest(write, me, &[*name]));
        }
        GuestOp::CountField(name, by) => key.edit_members_as_guest(write, |hash| {
            let edit = |field: &mut Field| field.add(write.tag, i128::from(*by));
            hash.put_as_guest(write, me, &[*name], MemberDeadline::Keep, edit);
        }),
        GuestOp::WriteField(name, text) => key.edit_members_as_guest(write, |hash| {
            let edit = |field: &mut Field| {
                field.write(guest.tag_after(field.max_stamp()), text.as_bytes());
            };
            hash.put_as_guest(write, me, &[*name], MemberDeadline::Set(None), edit);
        }),
        GuestOp::WriteScore(name, to) => key.edit_members_as_guest(write, |set| {
            let edit = |score: &mut Score| score.write(guest.tag_after(score.max_stamp()), *to);
            set.put_as_guest(write, me, &[*name], MemberDeadline::Keep, edit);
        }),
        GuestOp::Push(name) => key.edit_members_as_guest(write, |list: &mut List| {
            let place = Writer::new(*write).pushed(list, headcount_crdt::End::Right);
            let edit = |item: &mut Item| item.write(&[*name]);
            list.put_as_guest(write, me, &place, MemberDeadline::Keep, edit);
        }),
        GuestOp::Expire(left_ms) => {
            key.expire_as_guest(&guest, left_ms.map(|left_ms| write.now_ms + left_ms));
        }
        GuestOp::Delete => key.delete_as_guest(write, me),
    }
}
