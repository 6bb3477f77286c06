//! Changes by external writers (`crdt/key/external.rs`), mixed with those of the nodes.

use headcount_base::{Stamp, Tag};
use headcount_crdt::{
    ExternalWrite, Field, Key, List, ListElement, ListWriter, MemberDeadline, Mergeable, Score,
    Write,
};
use proptest::prelude::*;

/// The node id of the external writer, which is the same on all nodes.
const EXTERNAL: u32 = 9;

#[derive(Clone, Debug)]
pub enum ExternalOp {
    Add(i64),
    SetString(&'static str),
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
pub fn ops() -> impl Strategy<Value = (ExternalOp, u64)> {
    let names = 0u8..4;
    let strings = prop::sample::select(vec!["7", "1.5", "text"]);
    let op = prop_oneof![
        3 => (-9i64..10).prop_map(ExternalOp::Add),
        3 => strings.clone().prop_map(ExternalOp::SetString),
        2 => names.clone().prop_map(ExternalOp::Insert),
        2 => names.clone().prop_map(ExternalOp::Remove),
        1 => (names.clone(), -9i64..10).prop_map(|(name, by)| ExternalOp::CountField(name, by)),
        1 => (names.clone(), strings).prop_map(|(name, string)| ExternalOp::WriteField(name, string)),
        1 => (names.clone(), 0u8..9).prop_map(|(name, to)| ExternalOp::WriteScore(name, to.into())),
        1 => names.prop_map(ExternalOp::Push),
        1 => prop::option::of(1u64..300).prop_map(ExternalOp::Expire),
        2 => Just(ExternalOp::Delete),
    ];
    (op, prop_oneof![Just(0u64), 0u64..200])
}

/// Merges a change as the replica of `write`.
pub fn apply(key: &mut Key, op: &ExternalOp, age_ms: u64, write: &Write) {
    let me = write.replica();
    let write = Write { tag: Tag::new(write.stamp(), me.of_guest(EXTERNAL)), ..*write };
    let as_of = Stamp::at_ms(write.now_ms.saturating_sub(age_ms)).min(write.stamp());
    let (external, write) = (ExternalWrite { write, as_of }, &write);
    match op {
        ExternalOp::Add(by) => {
            key.edit_string_external(write, |part| part.add(write.tag, i128::from(*by)));
        }
        ExternalOp::SetString(string) => key.set_string_external(&external, string.as_bytes()),
        ExternalOp::Insert(name) => key.edit_members_external::<()>(write, |set| {
            set.put_external(write, me, &[*name], MemberDeadline::Keep, |()| {});
        }),
        ExternalOp::Remove(name) => {
            key.edit_members_external::<()>(write, |set| set.remove_external(write, me, &[*name]));
        }
        ExternalOp::CountField(name, by) => key.edit_members_external(write, |hash| {
            let edit = |field: &mut Field| field.add(write.tag, i128::from(*by));
            hash.put_external(write, me, &[*name], MemberDeadline::Keep, edit);
        }),
        ExternalOp::WriteField(name, string) => key.edit_members_external(write, |hash| {
            let edit = |field: &mut Field| {
                field.write(external.tag_after(field.max_stamp()), string.as_bytes());
            };
            hash.put_external(write, me, &[*name], MemberDeadline::Set(None), edit);
        }),
        ExternalOp::WriteScore(name, to) => key.edit_members_external(write, |set| {
            let edit = |score: &mut Score| score.write(external.tag_after(score.max_stamp()), *to);
            set.put_external(write, me, &[*name], MemberDeadline::Keep, edit);
        }),
        ExternalOp::Push(name) => key.edit_members_external(write, |list: &mut List| {
            let place = ListWriter::new(*write).pushed(list, headcount_crdt::End::Right);
            let edit = |item: &mut ListElement| item.write(&[*name]);
            list.put_external(write, me, &place, MemberDeadline::Keep, edit);
        }),
        ExternalOp::Expire(left_ms) => {
            key.expire_external(&external, left_ms.map(|left_ms| write.now_ms + left_ms));
        }
        ExternalOp::Delete => key.delete_external(write, me),
    }
}
