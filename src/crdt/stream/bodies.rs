//! The encoded contents (*bodies*) of the parts of a stream. They are part of the files and the
//! peer protocol, so a later release may only append to them.

use super::EntryId;
use crate::ReplicaMap;
use headcount_base::codec::{Malformed, Reader, put_bytes, put_varint};
use headcount_base::{Name, Replica, Scratch};

/// Returns the body that `put` writes, in a buffer that takes no allocation.
pub(super) fn encode(put: impl FnOnce(&mut Vec<u8>)) -> Scratch {
    let mut body = Scratch::new();
    put(&mut body);
    body
}

/// Writes the fields and values of an entry.
pub fn put_fields<'f>(fields: impl Iterator<Item = &'f [u8]>) -> Vec<u8> {
    encode_fields(fields).to_vec()
}

/// As [`put_fields`], for a caller that does not keep the body.
pub fn encode_fields<'f>(fields: impl Iterator<Item = &'f [u8]>) -> Scratch {
    encode(|body| fields.for_each(|string| put_bytes(body, string)))
}

/// The fields and values in the body of an entry, alternating.
pub fn fields(body: &[u8]) -> impl Iterator<Item = &[u8]> + Clone {
    let mut reader = Reader::new(body);
    std::iter::from_fn(move || reader.bytes().ok())
}

pub(super) fn put_id(out: &mut Vec<u8>, id: EntryId) {
    put_varint(out, id.ms);
    put_varint(out, id.seq);
}

pub(super) fn read_id(reader: &mut Reader<'_>) -> Result<EntryId, Malformed> {
    Ok(EntryId { ms: reader.varint()?, seq: reader.varint()? })
}

/// Writes an optional number: 0 for `None`, and otherwise the number plus 1.
fn put_known(out: &mut Vec<u8>, number: Option<u64>) {
    put_varint(out, number.map_or(0, |number| number.saturating_add(1)));
}

fn read_known(reader: &mut Reader<'_>) -> Result<Option<u64>, Malformed> {
    Ok(reader.varint()?.checked_sub(1))
}

/// For each writer, the id up to which a consumer group has delivered its entries. Partitioned
/// nodes add entries whose ids interleave, so a single id would hide those that arrive later.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Delivered {
    /// The id up to which the entries of all writers are delivered.
    pub floor: EntryId,
    pub writers: ReplicaMap<EntryId>,
}

impl Delivered {
    pub fn upto(&self, writer: Replica) -> EntryId {
        self.writers.get(writer).map_or(self.floor, |upto| self.floor.max(*upto))
    }

    /// The highest delivered id, which XINFO reports.
    pub fn last(&self) -> EntryId {
        self.writers
            .iter()
            .map(|(_, upto)| *upto)
            .max()
            .map_or(self.floor, |last| last.max(self.floor))
    }

    pub(crate) fn raise(&mut self, writer: Replica, id: EntryId) {
        let upto = self.writers.get_or_insert_with(writer, EntryId::default);
        *upto = id.max(*upto);
    }

    /// Whether everything that `other` has delivered is delivered here, too.
    pub(crate) fn includes(&self, other: &Delivered) -> bool {
        self.floor >= other.floor && other.writers.iter().all(|(by, upto)| self.upto(by) >= *upto)
    }

    pub(crate) fn merge(&mut self, other: &Delivered) {
        self.floor = self.floor.max(other.floor);
        self.writers.merge_with(&other.writers, |mine, theirs| *mine = (*mine).max(*theirs));
    }

    fn put(&self, out: &mut Vec<u8>) {
        put_id(out, self.floor);
        put_varint(out, self.writers.len() as u64);
        for (writer, upto) in self.writers.iter() {
            put_varint(out, writer.node.into());
            put_varint(out, writer.epoch.into());
            put_id(out, *upto);
        }
    }

    fn read(reader: &mut Reader<'_>) -> Result<Delivered, Malformed> {
        let mut delivered = Delivered { floor: read_id(reader)?, writers: ReplicaMap::default() };
        for _ in 0..reader.count(4)? {
            let writer = Replica { node: reader.varint()? as u32, epoch: reader.varint()? as u32 };
            delivered.writers.push(writer, read_id(reader)?)?;
        }
        Ok(delivered)
    }
}

/// How far a consumer group has read. The group's own part holds its starting point, and the part
/// of each node holds what that node has delivered since.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GroupProgress {
    /// The stamp of the last XGROUP CREATE or SETID. Progress with another stamp is ignored.
    pub since: u64,
    pub delivered: Delivered,
    /// The number of entries up to the last delivered one, or `None` if deletions have made that
    /// uncertain.
    pub read: Option<u64>,
    /// Whether nodes have added or delivered entries concurrently, so that `read` is not reliable.
    pub is_concurrent: bool,
}

impl GroupProgress {
    pub fn to_body(&self) -> Vec<u8> {
        self.encoded().to_vec()
    }

    /// The body, for a caller that does not keep it.
    pub fn encoded(&self) -> Scratch {
        encode(|body| {
            put_varint(body, self.since);
            self.delivered.put(body);
            put_known(body, self.read);
            body.extend(self.is_concurrent.then_some(1));
        })
    }

    /// Decodes the body of a group or progress part.
    pub fn of_body(body: &[u8]) -> Result<GroupProgress, Malformed> {
        let mut reader = Reader::new(body);
        let since = reader.varint()?;
        let delivered = Delivered::read(&mut reader)?;
        let read = read_known(&mut reader)?;
        Ok(GroupProgress { since, delivered, read, is_concurrent: reader.byte() == Ok(1) })
    }
}

/// The times of a consumer's last activity, in Unix milliseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ConsumerActivity {
    /// The time at which the consumer last asked for entries or claimed some.
    pub seen_ms: u64,
    /// The time at which the consumer last received an entry.
    pub active_ms: Option<u64>,
}

impl ConsumerActivity {
    pub fn to_body(&self) -> Vec<u8> {
        self.encoded().to_vec()
    }

    /// The body, for a caller that does not keep it.
    pub fn encoded(&self) -> Scratch {
        encode(|body| {
            put_varint(body, self.seen_ms);
            put_known(body, self.active_ms);
        })
    }

    /// Decodes the body of a consumer part.
    pub fn of_body(body: &[u8]) -> Result<ConsumerActivity, Malformed> {
        let mut reader = Reader::new(body);
        Ok(ConsumerActivity { seen_ms: reader.varint()?, active_ms: read_known(&mut reader)? })
    }
}

/// An entry that was delivered but not acknowledged. If its consumer has returned it (XNACK), it
/// has neither a consumer nor a time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PendingEntry {
    pub consumer: Name,
    /// The time of the last delivery, in Unix milliseconds.
    pub delivered_ms: u64,
    /// The number of deliveries.
    pub count: u64,
}

impl PendingEntry {
    /// The highest number of deliveries, where counting stops. XNACK FATAL sets it, to mark entries
    /// that no consumer can process.
    pub const COUNT_MAX: u64 = i64::MAX as u64;

    /// Whether the entry's consumer has returned it (XNACK).
    pub fn is_returned(&self) -> bool {
        self.consumer.is_empty() && self.delivered_ms == 0
    }

    /// The state of the pending entry after it is delivered again.
    pub fn redelivered(&self, consumer: &Name, delivered_ms: u64) -> PendingEntry {
        let count = self.count.saturating_add(1).min(PendingEntry::COUNT_MAX);
        PendingEntry { consumer: consumer.clone(), delivered_ms, count }
    }

    pub fn to_body(&self) -> Vec<u8> {
        self.encoded().to_vec()
    }

    /// The body, for a caller that does not keep it.
    pub fn encoded(&self) -> Scratch {
        encode(|body| {
            put_bytes(body, &self.consumer);
            put_varint(body, self.delivered_ms);
            put_varint(body, self.count);
        })
    }

    /// Reads the consumer from the body of a pending part. Returns `None` if the entry was
    /// returned, or if the bytes are malformed.
    pub fn consumer_in(body: &[u8]) -> Option<&[u8]> {
        let mut reader = Reader::new(body);
        let (consumer, delivered_ms) = (reader.bytes().ok()?, reader.varint().ok()?);
        (!consumer.is_empty() || delivered_ms != 0).then_some(consumer)
    }

    /// Decodes the body of a pending part.
    pub fn of_body(body: &[u8]) -> Result<PendingEntry, Malformed> {
        let mut reader = Reader::new(body);
        let consumer = Name::from_slice(reader.bytes()?);
        Ok(PendingEntry { consumer, delivered_ms: reader.varint()?, count: reader.varint()? })
    }
}

/// How many idempotency tokens are kept for each producer and for how long (XCFGSET), with
/// statistics on their use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TokenSettings {
    pub duration_s: u64,
    pub max: u64,
    /// The number of entries that were added with a token.
    pub added: u64,
    /// The number of entries that were not added because their token was known.
    pub duplicates: u64,
}

impl Default for TokenSettings {
    fn default() -> TokenSettings {
        TokenSettings { duration_s: 100, max: 100, added: 0, duplicates: 0 }
    }
}

impl TokenSettings {
    pub fn to_body(&self) -> Vec<u8> {
        self.encoded().to_vec()
    }

    /// The body, for a caller that does not keep it.
    pub fn encoded(&self) -> Scratch {
        encode(|body| {
            for number in [self.duration_s, self.max, self.added, self.duplicates] {
                put_varint(body, number);
            }
        })
    }

    /// Decodes the body of the settings part.
    pub fn of_body(body: &[u8]) -> Result<TokenSettings, Malformed> {
        let mut reader = Reader::new(body);
        let (duration_s, max) = (reader.varint()?, reader.varint()?);
        Ok(TokenSettings { duration_s, max, added: reader.varint()?, duplicates: reader.varint()? })
    }
}
