//! Streams that a consumer group reads and trims.

use headcount_crdt::{ConsumerActivity, EntryId, GroupProgress, PartName, put_fields};
use headcount_store::{KeyRef, Keys, Missing};

const GROUP: &[u8] = b"workers";

pub fn add(keys: &mut Keys<'_>, key: KeyRef<'_>) -> EntryId {
    let (ids, now_ms) = (keys.entry_ids(), keys.now_ms());
    let added = keys.edit_stream(key, Missing::Create, |stream| {
        if stream.view().is_empty() {
            stream.put(PartName::Group { group: GROUP }, &GroupProgress::default().to_body());
        }
        let id = ids.next(stream.view().last_id(), now_ms).expect("an id");
        stream.add_entry(id, &put_fields([&b"job"[..], b"mail"].into_iter()), ids);
        id
    });
    added.ok().flatten().expect("a stream")
}

/// Delivers all new entries, and then deletes all but the last `kept` delivered ones.
pub fn consume(keys: &mut Keys<'_>, key: KeyRef<'_>, kept: usize) -> Vec<EntryId> {
    let (gap_cycle, seen_ms) = (keys.gap_cycle(), keys.now_ms());
    let read = keys.edit_stream(key, Missing::Skip, |stream| {
        let view = stream.view();
        let mut group = view.all().group(GROUP)?;
        let new: Vec<_> =
            group.deliverable(gap_cycle).map(|it| (it.id(), it.tag().replica)).collect();
        group.deliver(new.iter().copied());
        let (progress, node) = (group.progress, stream.write.replica().node);
        stream.put(PartName::Progress { group: GROUP, node }, &progress.to_body());
        let activity = ConsumerActivity { seen_ms, active_ms: None };
        stream.put(PartName::Consumer { group: GROUP, consumer: b"worker" }, &activity.to_body());
        let mut done = stream.ids(EntryId::MIN..=EntryId::MAX);
        done.retain(|id| !stream.view().all().is_needed(*id));
        stream.delete(done.into_iter().rev().skip(kept).rev(), false);
        Some(new.into_iter().map(|(id, _)| id).collect())
    });
    read.expect("a stream").flatten().unwrap_or_default()
}

/// The number of entries that were ever added, and the last id.
pub fn totals(keys: &mut Keys<'_>, key: KeyRef<'_>) -> (u64, EntryId) {
    let stream = keys.stream(key).ok().flatten().expect("a stream");
    (stream.all().added(), stream.last_id())
}
