//! What a guest does to the elements of its lists.

use headcount_base::Replica;
use headcount_crdt::{Collection, End, List, ListElement, ListWriter, MemberDeadline, Side, Write};

/// Adds an element at a place.
pub fn put_element(list: &mut List, write: &Write, me: Replica, position: &[u8], element: &[u8]) {
    list.put_as_guest(write, me, position, MemberDeadline::Keep, |item: &mut ListElement| {
        item.write(element)
    });
}

/// Removes elements that the guest has taken from an end of its list. Of its elements that are left
/// here, the outermost is the one that it took, or else somebody has taken that one here already.
pub fn pop(
    list: &mut Collection<ListElement>,
    write: &Write,
    me: Replica,
    end: End,
    elements: &[&[u8]],
) {
    let mut passed = 0;
    for element in elements {
        let outermost = (passed..list.len()).find_map(|nth| {
            let index = match end {
                End::Left => nth,
                End::Right => list.len() - 1 - nth,
            };
            let position = list.position(index)?;
            list.is_of_guest(position, write.replica().node).then(|| (nth, position.clone()))
        });
        let Some((nth, position)) = outermost else { return };
        passed = nth;
        if list.get(&position).is_some_and(|item| item.bytes() == *element) {
            list.remove_as_guest(write, me, &position);
        }
    }
}

/// Replaces elements of the guest by others. If none of its elements were taken here, the first to
/// remove is behind `skipped` others. Otherwise it is the nearest equal one before that place.
pub fn splice(
    list: &mut Collection<ListElement>,
    write: &Write,
    me: Replica,
    skipped: usize,
    removed: &[&[u8]],
    inserted: &[&[u8]],
) {
    let node = write.replica().node;
    let own = (0..list.len()).filter_map(|index| {
        let position = list.position(index)?;
        list.is_of_guest(position, node).then(|| (index, position.clone()))
    });
    let own: Vec<_> = own.take(skipped + removed.len()).collect();
    // The new elements go behind this one of the guest's elements.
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
            list.remove_as_guest(write, me, position);
            if from.replace(at + 1).is_none() {
                after = at.checked_sub(1);
            }
        }
    }
    let mut writer = ListWriter::new(*write);
    // All removed elements were behind that one, so its index is still the same.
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
