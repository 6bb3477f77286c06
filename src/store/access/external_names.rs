//! Applies an external writer's changes that only name members: removals and new deadlines.

use crate::forms::with_data_type;
use headcount_base::Replica;
use headcount_crdt::{Key, Kind, MemberDeadline, Write};

#[derive(Clone, Copy)]
pub(super) enum NameEdit {
    Remove,
    Expire(Option<u64>),
}

pub(super) fn edit_names(
    key: &mut Key,
    kind: Kind,
    write: &Write,
    me: Replica,
    names: &[&[u8]],
    edit: NameEdit,
) {
    let node = write.replica().node;
    with_data_type!(kind, T => key.edit_members_external::<T>(write, |members| {
        for name in names {
            match edit {
                NameEdit::Remove => members.remove_external(write, me, name),
                // A deadline does not bring back what others have removed.
                NameEdit::Expire(at_ms) if members.has_write_by(name, node) => {
                    members.put_external(write, me, name, MemberDeadline::Set(at_ms), |_| {});
                }
                NameEdit::Expire(_) => {}
            }
        }
    }));
}
