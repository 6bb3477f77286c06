//! The elements that a primary has popped or removed since the last drain, which
//! writes them to `access::pop_records`.

use super::Keyspace;
use crate::key::KeyRef;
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
/// How long a tenure's proofs are needed: until the records of earlier tenures have expired.
pub(crate) const PROOFS_MS: u64 = 2 * POP_RECORD_MS;
/// After so many elements a tenure's proofs cover whole keys, and after so many keys all keys.
const PROOFS_MAX: usize = 100_000;
/// The fingerprint of a proof that covers all keys.
const ALL_KEYS: u64 = 0;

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

/// Says that a tenure has removed an element which an earlier one may have popped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct RemovalProof {
    pub(crate) tenure: Stamp,
    /// One of the element's [`proof_fingerprints`].
    pub(crate) fingerprint: u64,
}

/// No other lock is taken while one of these is held.
#[derive(Default)]
pub(crate) struct PoppedElements {
    has_any: AtomicBool,
    /// The time of the last change, in Unix milliseconds.
    last_ms: AtomicU64,
    /// The encoded elements by the tickets of their pops.
    records: Mutex<BTreeMap<u64, Vec<u8>>>,
    proofs: Mutex<Proofs>,
}

#[derive(Default)]
struct Proofs {
    waiting: BTreeSet<RemovalProof>,
    /// The last tenure that has made a proof, the number of its elements, and its keys.
    tenure: Stamp,
    elements: usize,
    keys: BTreeSet<u64>,
}

/// Notes a proof of what a command removes from one key.
#[derive(Clone, Copy)]
pub(crate) struct RemovalProver<'a> {
    popped: &'a PoppedElements,
    key: &'a KeyRef<'a>,
    pub(crate) tenure: Stamp,
}

/// The fingerprints of an element, of its key, and of all keys. They are stored, and sent to peers.
pub(crate) fn proof_fingerprints(db: u16, key: &[u8], element: &[u8]) -> [u64; 3] {
    let of_key = xxh3_64_with_seed(key, db.into());
    [xxh3_64_with_seed(element, of_key), of_key, ALL_KEYS]
}

impl<'a> RemovalProver<'a> {
    /// Returns `None` unless this node serves the key, and may lack pops of an earlier primary.
    #[inline]
    pub(crate) fn of(keyspace: &'a Keyspace, key: &'a KeyRef<'a>) -> Option<RemovalProver<'a>> {
        let tenure =
            keyspace.quorum_keys.tenure_of(key.name).filter(|it| it.is_in_doubt)?.first_stamp;
        let is_needed = keyspace.last_stamp().ms() < tenure.ms() + PROOFS_MS;
        is_needed.then_some(RemovalProver { popped: &keyspace.popped, key, tenure })
    }

    /// Notes the removal of an element, or of the whole key, while the key is locked.
    #[cold]
    pub(crate) fn note(&self, element: Option<&[u8]>, now_ms: u64) {
        let RemovalProver { popped, key, tenure } = *self;
        let [of_element, of_key, of_all] =
            proof_fingerprints(key.db, key.name, element.unwrap_or(b""));
        let proofs = &mut *popped.proofs.lock();
        if std::mem::replace(&mut proofs.tenure, tenure) != tenure {
            (proofs.elements, proofs.keys) = Default::default();
        }
        let fingerprint = if element.is_some() && proofs.elements < PROOFS_MAX {
            proofs.elements += 1;
            of_element
        } else if proofs.keys.len() > PROOFS_MAX || !proofs.keys.insert(of_key) {
            return;
        } else if proofs.keys.len() > PROOFS_MAX {
            of_all
        } else {
            of_key
        };
        proofs.waiting.insert(RemovalProof { tenure, fingerprint });
        popped.note_change(now_ms);
    }
}

impl PoppedElement {
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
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
}

impl PoppedElements {
    /// Notes an element of a blocking pop, while its key is locked.
    pub(crate) fn note(&self, element: &PoppedElement, ticket: u64, now_ms: u64) {
        element.encode(self.records.lock().entry(ticket).or_default());
        self.note_change(now_ms);
    }

    fn note_change(&self, now_ms: u64) {
        self.last_ms.store(now_ms, SeqCst);
        self.raise_flag();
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

    pub(crate) fn take_proofs(&self) -> BTreeSet<RemovalProof> {
        std::mem::take(&mut self.proofs.lock().waiting)
    }

    /// Appends the `later` record to the `earlier` one. Returns false unless both are still here.
    pub(crate) fn join(&self, earlier: u64, later: u64) -> bool {
        let records = &mut *self.records.lock();
        let more = records.contains_key(&earlier).then(|| records.remove(&later)).flatten();
        records.get_mut(&earlier).zip(more).map(|(record, more)| record.extend(more)).is_some()
    }
}
