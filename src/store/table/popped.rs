//! The elements that a primary with a quorum has popped since the last drain, which writes them to
//! `access::pop_records`.

use headcount_base::codec::{Malformed, Reader, put_bytes, put_varint};
use headcount_base::{Name, Stamp};
use headcount_crdt::End;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicU64};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// How long after a blocking pop its elements can be returned.
pub const POP_RECORD_MS: u64 = 3_600_000;
/// How long a tenure's marks are needed: until the records of earlier tenures have expired.
pub(crate) const MARKS_MS: u64 = 2 * POP_RECORD_MS;
/// After so many elements, a tenure marks whole keys.
const ELEMENT_MARKS_MAX: u64 = 100_000;

/// An element of a list or a member of a sorted set that a client was to get.
#[derive(Clone, Debug, PartialEq)]
pub struct PoppedElement {
    pub db: u16,
    pub key: Name,
    /// The position of an element of a list, or the member of a sorted set.
    pub name: Name,
    pub source: PopSource,
    /// The stamps of the element's write, of its pop, and of the beginning of that pop's tenure.
    pub(crate) written: Stamp,
    pub popped: Stamp,
    pub(crate) tenure: Stamp,
}

/// What it takes to return an element.
#[derive(Clone, Debug, PartialEq)]
pub enum PopSource {
    List { end: End, value: Vec<u8> },
    Sorted { score: f64 },
}

/// Says that a tenure has handed out an element from before its beginning.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct HandOutMark {
    pub(crate) tenure: Stamp,
    /// The fingerprint of the element, or that of its key.
    pub(crate) fingerprint: u64,
}

/// No other lock is taken while one of these is held.
#[derive(Default)]
pub(crate) struct PoppedElements {
    has_any: AtomicBool,
    /// The time of the last pop, in Unix milliseconds.
    last_ms: AtomicU64,
    /// The encoded elements by the tickets of their pops.
    records: Mutex<BTreeMap<u64, Vec<u8>>>,
    marks: Mutex<Marks>,
}

#[derive(Default)]
struct Marks {
    waiting: BTreeSet<HandOutMark>,
    /// The last tenure that has made a mark, and the number of its marks.
    tenure: Stamp,
    count: u64,
}

impl PoppedElement {
    /// The fingerprints of the element and of its key. They are stored, and sent to peers.
    pub(crate) fn fingerprints(&self) -> [u64; 2] {
        let of_key = xxh3_64_with_seed(&self.key, self.db.into());
        [xxh3_64_with_seed(&self.name, of_key ^ self.written.0), of_key]
    }

    fn encode(&self, out: &mut Vec<u8>) {
        put_varint(out, self.db.into());
        put_bytes(out, &self.key);
        put_bytes(out, &self.name);
        [self.written, self.popped, self.tenure].iter().for_each(|it| put_varint(out, it.0));
        match &self.source {
            PopSource::List { end, value } => {
                out.push(u8::from(*end == End::Right));
                put_bytes(out, value);
            }
            PopSource::Sorted { score } => {
                out.push(2);
                out.extend(score.to_le_bytes());
            }
        }
    }

    /// Reads the elements of a record, in the order in which they were popped.
    pub(crate) fn decode_all(record: &[u8]) -> Result<Vec<PoppedElement>, Malformed> {
        let (mut reader, mut elements) = (Reader::new(record), Vec::new());
        while !reader.is_empty() {
            let db = u16::try_from(reader.varint()?).map_err(|_| Malformed("a database"))?;
            let (key, name) =
                (Name::from_slice(reader.bytes()?), Name::from_slice(reader.bytes()?));
            let [written, popped, tenure] =
                [reader.varint()?, reader.varint()?, reader.varint()?].map(Stamp);
            let source = match reader.byte()? {
                0 => PopSource::List { end: End::Left, value: reader.bytes()?.to_vec() },
                1 => PopSource::List { end: End::Right, value: reader.bytes()?.to_vec() },
                2 => PopSource::Sorted { score: f64::from_le_bytes(reader.array()?) },
                _ => return Err(Malformed("the source of a popped element")),
            };
            elements.push(PoppedElement { db, key, name, source, written, popped, tenure });
        }
        Ok(elements)
    }

    fn needs_mark(&self) -> bool {
        self.written < self.tenure && self.popped.ms() < self.tenure.ms() + MARKS_MS
    }
}

impl PoppedElements {
    /// Notes an element while its key is locked. Only a blocking pop has a ticket.
    pub(crate) fn note(&self, element: &PoppedElement, ticket: Option<u64>, now_ms: u64) {
        self.last_ms.store(now_ms, SeqCst);
        if let Some(ticket) = ticket {
            element.encode(self.records.lock().entry(ticket).or_default());
            self.has_any.store(true, SeqCst);
        }
        if element.needs_mark() {
            let (mut marks, tenure) = (self.marks.lock(), element.tenure);
            marks.count = if marks.tenure == tenure { marks.count + 1 } else { 1 };
            let fingerprint = element.fingerprints()[usize::from(marks.count > ELEMENT_MARKS_MAX)];
            marks.tenure = tenure;
            marks.waiting.insert(HandOutMark { tenure, fingerprint });
            self.has_any.store(true, SeqCst);
        }
    }

    pub(crate) fn has_any(&self) -> bool {
        self.has_any.load(SeqCst)
    }

    /// Whether anything may have been noted since the last call.
    pub(crate) fn take_flag(&self) -> bool {
        self.has_any() && self.has_any.swap(false, SeqCst)
    }

    pub(crate) fn last_ms(&self) -> u64 {
        self.last_ms.load(SeqCst)
    }

    pub(crate) fn raise_flag(&self) {
        self.has_any.store(true, SeqCst);
    }

    pub(crate) fn take_records(&self) -> BTreeMap<u64, Vec<u8>> {
        std::mem::take(&mut self.records.lock())
    }

    pub(crate) fn take_marks(&self) -> BTreeSet<HandOutMark> {
        std::mem::take(&mut self.marks.lock().waiting)
    }
}
