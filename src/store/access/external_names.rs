//! Applies an external writer's changes that only name members: removals and new deadlines.

use super::data_type::with_data_type;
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
    fn each<V: headcount_crdt::Value>(
        key: &mut Key,
        write: &Write,
        me: Replica,
        names: &[&[u8]],
        edit: NameEdit,
    ) {
        let node = write.replica().node;
        key.edit_members_external::<V>(write, |members| {
            for name in names {
                match edit {
                    NameEdit::Remove => members.remove_external(write, me, name),
                    // A deadline does not bring back what others have removed.
                    NameEdit::Expire(at_ms) if members.has_write_by(name, node) => {
                        let deadline = MemberDeadline::Set(at_ms);
                        members.put_external(write, me, name, deadline, |_| {});
                    }
                    NameEdit::Expire(_) => {}
                }
            }
        });
    }
    with_data_type!(kind, T => each::<T>(key, write, me, names, edit));
}
