//! Reads a stream element by element.

use super::error::{Damage, Problem};
use super::input::{ByteSource, RdbInput, Result};
use super::stream::{StreamElement, StreamForm};
use super::stream_node::StreamNode;
use headcount_base::EntryId;
use std::collections::BTreeMap;

/// What is known of an entry that waits for acknowledgement: the time of its last delivery, and the
/// number of deliveries.
type Delivery = (u64, u64);

/// Reads a stream. The counts of unread items determine which part of the stream comes next.
#[derive(Debug)]
pub(crate) struct StreamReader {
    form: StreamForm,
    nodes: u64,
    node: Option<(StreamNode, u64)>,
    /// The ids of the first entry and of the last one that there ever was, and the length.
    ends: (Option<EntryId>, EntryId),
    length: u64,
    has_totals: bool,
    groups: u64,
    consumers: u64,
    /// Number of entries that wait for the current consumer.
    owned: u64,
    /// The entries of the current group that wait for acknowledgement, and whose consumers have not
    /// been read yet.
    pending: BTreeMap<EntryId, Delivery>,
    /// Whether the group ends with the ids of entries that were given back.
    has_returned: bool,
    /// How long, and how many, tokens are kept. Known once the groups have been read.
    limits: Option<(u64, u64)>,
    producers: u64,
    tokens: u64,
    is_over: bool,
    /// Buffers for the current element.
    id: EntryId,
    delivery: Delivery,
    fields: Vec<u8>,
    group: Vec<u8>,
    /// Name of a consumer or producer.
    name: Vec<u8>,
    token: Vec<u8>,
}

/// An element whose texts are in the buffers.
enum BufferedElement {
    Entry,
    Totals { max_deleted: EntryId, added: u64 },
    Group { read: Option<u64> },
    Consumer { seen_ms: u64, active_ms: Option<u64> },
    Pending,
    TokenLimits { duration_s: u64, max: u64 },
    Token { expires_at_ms: u64 },
    TokenSettings { duration_s: u64, max: u64, added: u64, duplicates: u64 },
}

impl StreamReader {
    /// Begins to read a stream at the input's position.
    pub(crate) fn open<S: ByteSource>(
        form: StreamForm,
        input: &mut RdbInput<S>,
    ) -> Result<StreamReader, S> {
        Ok(StreamReader {
            form,
            nodes: input.length()?,
            node: None,
            ends: (None, EntryId::MIN),
            length: 0,
            has_totals: false,
            groups: 0,
            consumers: 0,
            owned: 0,
            pending: BTreeMap::new(),
            has_returned: false,
            limits: None,
            producers: 0,
            tokens: 0,
            is_over: false,
            id: EntryId::MIN,
            delivery: (0, 0),
            fields: Vec::new(),
            group: Vec::new(),
            name: Vec::new(),
            token: Vec::new(),
        })
    }

    /// Reads the next element. Returns `None` after the last one.
    pub(crate) fn next<S: ByteSource>(
        &mut self,
        input: &mut RdbInput<S>,
    ) -> Result<Option<StreamElement<'_>>, S> {
        let Some(step) = self.step(input)? else { return Ok(None) };
        let (id, group, name) = (self.id, &self.group[..], &self.name[..]);
        Ok(Some(match step {
            BufferedElement::Entry => StreamElement::Entry { id, fields: &self.fields },
            BufferedElement::Totals { max_deleted, added } => {
                StreamElement::Totals { last: id, max_deleted, added }
            }
            BufferedElement::Group { read } => StreamElement::Group { name: group, last: id, read },
            BufferedElement::Consumer { seen_ms, active_ms } => {
                StreamElement::Consumer { group, name, seen_ms, active_ms }
            }
            BufferedElement::Pending => {
                let (delivered_ms, count) = self.delivery;
                StreamElement::Pending { group, consumer: name, id, delivered_ms, count }
            }
            BufferedElement::TokenLimits { duration_s, max } => {
                StreamElement::TokenLimits { duration_s, max }
            }
            BufferedElement::Token { expires_at_ms } => {
                StreamElement::Token { producer: name, token: &self.token, id, expires_at_ms }
            }
            BufferedElement::TokenSettings { duration_s, max, added, duplicates } => {
                StreamElement::TokenSettings { duration_s, max, added, duplicates }
            }
        }))
    }

    fn step<S: ByteSource>(
        &mut self,
        input: &mut RdbInput<S>,
    ) -> Result<Option<BufferedElement>, S> {
        if self.next_entry(input)? {
            return Ok(Some(BufferedElement::Entry));
        }
        if !std::mem::replace(&mut self.has_totals, true) {
            return self.totals(input).map(Some);
        }
        if self.next_pending(input)? {
            return Ok(Some(BufferedElement::Pending));
        }
        if take_one(&mut self.consumers) {
            return self.consumer(input).map(Some);
        }
        if let Some((id, delivery)) = self.pending.pop_first() {
            self.name.clear();
            (self.id, self.delivery) = (id, delivery);
            return Ok(Some(BufferedElement::Pending));
        }
        if std::mem::take(&mut self.has_returned) {
            input.skip_each(|input| input.skip(EntryId::BYTES as u64))?;
        }
        if take_one(&mut self.groups) {
            return self.group(input).map(Some);
        }
        if self.form < StreamForm::V4 || self.is_over {
            return Ok(None);
        }
        self.token(input).map(Some)
    }

    /// Reads what follows the groups since Redis 8.6.
    fn token<S: ByteSource>(&mut self, input: &mut RdbInput<S>) -> Result<BufferedElement, S> {
        let Some((duration_s, max)) = self.limits else {
            let (duration_s, max) = (input.length()?, input.length()?);
            self.producers = input.length()?;
            self.limits = Some((duration_s, max));
            return Ok(BufferedElement::TokenLimits { duration_s, max });
        };
        while !take_one(&mut self.tokens) {
            if !take_one(&mut self.producers) {
                self.is_over = true;
                let (added, duplicates) = (input.length()?, input.length()?);
                return Ok(BufferedElement::TokenSettings { duration_s, max, added, duplicates });
            }
            input.text(&mut self.name)?;
            self.tokens = input.length()?;
        }
        input.text(&mut self.token)?;
        self.id = id(input)?;
        let expires_at_ms = self.id.ms.saturating_add(duration_s.saturating_mul(1_000));
        Ok(BufferedElement::Token { expires_at_ms })
    }

    fn next_entry<S: ByteSource>(&mut self, input: &mut RdbInput<S>) -> Result<bool, S> {
        loop {
            if let Some((node, offset)) = &mut self.node {
                let damage = |problem| Damage { offset: *offset, problem };
                if let Some(id) = node.next(&mut self.fields).map_err(damage)? {
                    self.id = id;
                    self.ends.0.get_or_insert(id);
                    return Ok(true);
                }
            }
            let mut bytes = self.node.take().map(|(node, _)| node.into_bytes()).unwrap_or_default();
            if !take_one(&mut self.nodes) {
                return Ok(false);
            }
            let offset = input.offset();
            let damage = |problem| Damage { offset, problem };
            input.text(&mut bytes)?;
            let id = <[u8; EntryId::BYTES]>::try_from(&bytes[..]);
            let first = EntryId::of_bytes(&id.map_err(|_| damage(Problem::StreamId))?);
            let offset = input.offset();
            let damage = |problem| Damage { offset, problem };
            input.text(&mut bytes)?;
            self.node = Some((StreamNode::open(first, bytes).map_err(damage)?, offset));
        }
    }

    fn totals<S: ByteSource>(&mut self, input: &mut RdbInput<S>) -> Result<BufferedElement, S> {
        let length = input.length()?;
        self.id = id(input)?;
        (self.length, self.ends.1) = (length, self.id);
        let (mut max_deleted, mut added) = (EntryId::MIN, length);
        if self.form >= StreamForm::V2 {
            // The first entry.
            id(input)?;
            (max_deleted, added) = (id(input)?, input.length()?);
        }
        self.groups = input.length()?;
        Ok(BufferedElement::Totals { max_deleted, added })
    }

    fn group<S: ByteSource>(&mut self, input: &mut RdbInput<S>) -> Result<BufferedElement, S> {
        input.text(&mut self.group)?;
        self.id = id(input)?;
        let read = match self.form >= StreamForm::V2 {
            true => Some(input.length()?).filter(|read| *read != u64::MAX),
            false => self.read_upto(self.id),
        };
        for _ in 0..input.length()? {
            let id = EntryId::of_bytes(&input.array::<{ EntryId::BYTES }>()?);
            let delivered_ms = u64::from_le_bytes(input.array()?);
            self.pending.insert(id, (delivered_ms, input.length()?));
        }
        self.consumers = input.length()?;
        self.has_returned = self.form >= StreamForm::V5;
        Ok(BufferedElement::Group { read })
    }

    /// Number of entries up to `id`, which the oldest layout does not have, as far as Redis derives
    /// it.
    fn read_upto(&self, id: EntryId) -> Option<u64> {
        let (first, last) = self.ends;
        match first {
            None => Some(0),
            Some(_) if id == last => Some(self.length),
            Some(first) if id <= first => Some(u64::from(id == first)),
            Some(_) => None,
        }
    }

    fn consumer<S: ByteSource>(&mut self, input: &mut RdbInput<S>) -> Result<BufferedElement, S> {
        input.text(&mut self.name)?;
        let seen_ms = u64::from_le_bytes(input.array()?);
        let active_ms = match self.form >= StreamForm::V3 {
            true => u64::from_le_bytes(input.array()?),
            false => seen_ms,
        };
        self.owned = input.length()?;
        // A negative number means never.
        let active_ms = Some(active_ms).filter(|active_ms| active_ms.cast_signed() >= 0);
        Ok(BufferedElement::Consumer { seen_ms, active_ms })
    }

    fn next_pending<S: ByteSource>(&mut self, input: &mut RdbInput<S>) -> Result<bool, S> {
        if !take_one(&mut self.owned) {
            return Ok(false);
        }
        let offset = input.offset();
        self.id = EntryId::of_bytes(&input.array::<{ EntryId::BYTES }>()?);
        let delivery = self.pending.remove(&self.id);
        self.delivery = delivery.ok_or(Damage { offset, problem: Problem::StreamId })?;
        Ok(true)
    }
}

/// Counts down; returns false at zero.
fn take_one(left: &mut u64) -> bool {
    let fewer = left.checked_sub(1);
    *left = fewer.unwrap_or_default();
    fewer.is_some()
}

fn id<S: ByteSource>(input: &mut RdbInput<S>) -> Result<EntryId, S> {
    Ok(EntryId { ms: input.length()?, seq: input.length()? })
}
