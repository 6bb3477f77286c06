//! ONCE: a push that is recorded under a token. A command that finds the record replies what it
//! says and pushes nothing.

use super::list::{changed, text};
use super::{Acted, Atom, Task};
use headcount_crdt::Deadline;
use headcount_store::{End, KeyRef, Missing, TOKENS};

const NAMES: [&[u8]; 3] = [b"a", b"b", b"c"];

/// The tokens that clients use.
pub fn tokens() -> impl Iterator<Item = KeyRef<'static>> {
    NAMES.into_iter().map(|name| KeyRef::new(TOKENS, name))
}

pub fn act(task: &mut Task<'_, '_>) -> Acted {
    let record = task.keys.string(task.token).map_err(|error| format!("{error:?}"))?;
    if let Some(record) = record {
        let record = str::from_utf8(&record).ok().and_then(|record| record.parse().ok());
        task.answered = Some(record.ok_or("a record that nobody wrote")?);
        return Ok(None);
    }
    let atom = Atom::from(task.number) * 10;
    let push = |list: &mut headcount_store::ListEdit<'_>| list.push(End::Right, &text(atom));
    let pushed = task.keys.edit_list(task.key, Missing::Create, push);
    pushed.map_err(|error| format!("{error:?}"))?;
    task.keys.set_string(task.token, &text(atom), Deadline::Clear);
    let mut order = task.seen.order.clone();
    order.push(atom);
    Ok(changed(&task.seen, order))
}
