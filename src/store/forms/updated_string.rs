//! A string that SET with XX has written in a cluster, which needs the tag of its origin.

use super::access_error::AccessError;
use super::form::{Form, FormContext};
use headcount_base::Tag;
use headcount_crdt::Counter;
use headcount_crdt::StringValue;

#[derive(Debug)]
pub(crate) struct UpdatedString {
    origin: Tag,
    tag: Tag,
    bytes: Box<[u8]>,
}

impl UpdatedString {
    /// Returns `None` unless the counter has a live update and nothing else.
    pub(super) fn of(counter: &Counter) -> Option<UpdatedString> {
        let (tag, bytes) = counter.base().get().filter(|_| counter.base().is_update())?;
        let has_more = counter.cells().len() > 0 || counter.has_floats() || counter.has_overlays();
        (!has_more && counter.created() == tag.stamp).then(|| UpdatedString {
            origin: counter.base().origin(),
            tag,
            bytes: bytes.into(),
        })
    }
}

impl Form for UpdatedString {
    fn string(&self, _now_ms: u64) -> Result<Option<StringValue<'_>>, AccessError> {
        Ok(Some(StringValue::Borrowed(&self.bytes)))
    }

    fn to_counter(&self, _context: &FormContext) -> Counter {
        let mut counter = Counter::default();
        counter.write(self.tag, &self.bytes);
        counter.set_origin(self.origin);
        counter
    }

    fn heap_bytes(&self) -> usize {
        size_of::<UpdatedString>() + self.bytes.len()
    }
}
