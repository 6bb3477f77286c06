//! Applies an external writer's changes to the list elements that it has written.

use headcount_base::Replica;
use headcount_crdt::{End, List, ListElement, ListWriter, MemberDeadline, Side, Write};

/// Adds an element at a position of the list, for an external writer.
pub(crate) fn put_element(
    list: &mut List,
    write: &Write,
    me: Replica,
    position: &[u8],
    element: &[u8],
) {
    list.put_external(write, me, position, MemberDeadline::Keep, |item: &mut ListElement| {
        item.write(element)
    });
}

/// Removes the elements that an external writer has popped. Each is compared with the writer's
/// outermost element here. If they differ, a client here has already popped it, and nothing is
/// removed.
pub(crate) fn pop(list: &mut List, write: &Write, me: Replica, end: End, elements: &[&[u8]]) {
    let mut passed = 0;
    for element in elements {
        let outermost = (passed..list.len()).find_map(|nth| {
            let index = match end {
                End::Left => nth,
                End::Right => list.len() - 1 - nth,
            };
            let position = list.position(index)?;
            list.has_write_by(&position, write.replica().node).then_some((nth, position))
        });
        let Some((nth, position)) = outermost else { return };
        passed = nth;
        if list.get(&position).is_some_and(|item| item.bytes() == *element) {
            list.remove_external(write, me, &position);
        }
    }
}

/// Replaces the external writer's elements `removed` by `inserted`. The first one to remove follows
/// `skipped` of that writer's elements. If clients here have removed some of those, it is the
/// nearest equal element before that position.
pub(crate) fn splice(
    list: &mut List,
    write: &Write,
    me: Replica,
    skipped: usize,
    removed: &[&[u8]],
    inserted: &[&[u8]],
) {
    let node = write.replica().node;
    let own = (0..list.len()).filter_map(|index| {
        let position = list.position(index)?;
        list.has_write_by(&position, node).then_some((index, position))
    });
    let own: Vec<_> = own.take(skipped + removed.len()).collect();
    // The index in `own` of the element after which the new ones are inserted.
    let mut after = skipped.min(own.len()).checked_sub(1);
    let mut from = None;
    for (nth, element) in removed.iter().enumerate() {
        let is_it = |at: &usize| {
            let position = own.get(*at).map(|(_, position)| position);
            position
                .and_then(|position| list.get(position))
                .is_some_and(|item| item.bytes() == *element)
        };
        let upto = (skipped + removed.len()).min(own.len());
        let nearest = match from {
            None => (0..upto.min(skipped + nth + 1)).rev().find(is_it),
            Some(from) => (from..upto).find(is_it),
        };
        if let Some((at, (_, position))) = nearest.and_then(|at| Some((at, own.get(at)?))) {
            list.remove_external(write, me, position);
            if from.replace(at + 1).is_none() {
                after = at.checked_sub(1);
            }
        }
    }
    let mut writer = ListWriter::new(*write);
    // Only later elements were removed, so the list index of that element is unchanged.
    let mut index = after.and_then(|at| own.get(at)).map(|(index, _)| *index);
    for element in inserted {
        let position = match index {
            Some(index) => writer.inserted(list, index, Side::After),
            None => writer.inserted(list, 0, Side::Before),
        };
        put_element(list, write, me, &position, element);
        index = Some(index.map_or(0, |index| index + 1));
    }
}
