//! Prefixes of clients that track changes in BCAST mode.
//!
//! Such a client receives invalidations for every changed key with one of its prefixes. Changes are
//! collected by prefix, so that a client gets one message per prefix for all that a thread has
//! changed in one turn of its event loop.

use headcount_base::Name;
use parking_lot::{Mutex, RwLock};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::Bound::{Included, Unbounded};
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::thread::{self, ThreadId};

/// Number of changed keys of one prefix at which they are sent, even if the turn is not over.
const MAX_KEYS: usize = 1024;

/// Changed keys, with the client that changed each one last (0: no client).
pub(crate) type Changed = BTreeMap<Name, u64>;

/// The registered prefixes, and the changes that have not yet been sent to their clients.
#[derive(Default)]
pub(crate) struct Prefixes {
    index: RwLock<Index>,
    /// Number of distinct prefixes in the index.
    count: AtomicUsize,
    /// The changes that each thread has yet to send. Another thread would send half of a command.
    unsent: Mutex<HashMap<ThreadId, Unsent>>,
}

/// The changes of one thread that were not sent yet.
#[derive(Default)]
struct Unsent {
    by_prefix: BTreeMap<Box<[u8]>, Changed>,
    /// Whether the changes were already waiting at the last [`Prefixes::adopt_overdue`].
    is_overdue: bool,
}

/// Prefixes and clients, indexed both ways.
#[derive(Default)]
struct Index {
    by_prefix: BTreeMap<Box<[u8]>, Vec<u64>>,
    by_client: HashMap<u64, BTreeSet<Box<[u8]>>>,
}

/// A prefix that a client may not add, because it would receive some invalidations twice.
#[derive(Debug, PartialEq, Eq)]
pub struct Overlap {
    /// The prefix that the client wants to add.
    pub prefix: Box<[u8]>,
    /// The prefix that it overlaps with.
    pub other: Box<[u8]>,
    /// Whether the client has registered `other` before, or gives both prefixes in one command.
    pub is_existing: bool,
}

impl Prefixes {
    /// Registers prefixes of a client. Returns the memory that the new ones take.
    pub(crate) fn add(&self, prefixes: Vec<Box<[u8]>>, client: u64) -> usize {
        let mut index = self.index.write();
        let Index { by_prefix, by_client } = &mut *index;
        let known = by_client.entry(client).or_default();
        let mut bytes = 0;
        for prefix in prefixes {
            if known.insert(prefix.clone()) {
                bytes += prefix.len() + size_of::<Box<[u8]>>();
                by_prefix.entry(prefix).or_default().push(client);
            }
        }
        self.count.store(by_prefix.len(), Relaxed);
        bytes
    }

    /// Removes all prefixes of a client.
    pub(crate) fn remove(&self, client: u64) {
        let mut index = self.index.write();
        for prefix in index.by_client.remove(&client).unwrap_or_default() {
            let Some(clients) = index.by_prefix.get_mut(&prefix) else { continue };
            clients.retain(|id| *id != client);
            if clients.is_empty() {
                index.by_prefix.remove(&prefix);
            }
        }
        self.count.store(index.by_prefix.len(), Relaxed);
    }

    /// Number of distinct prefixes.
    pub(crate) fn len(&self) -> usize {
        self.count.load(Relaxed)
    }

    /// The prefixes of a client, sorted.
    pub(crate) fn of(&self, client: u64) -> Vec<Box<[u8]>> {
        let index = self.index.read();
        index.by_client.get(&client).into_iter().flatten().cloned().collect()
    }

    /// The first of the `given` prefixes that overlaps with a registered one of the client, or with
    /// a later one in `given`.
    pub(crate) fn overlap(&self, given: &[&[u8]], client: u64) -> Option<Overlap> {
        let among_given = first_overlap(given);
        let checked = among_given.map_or(given.len(), |(at, _)| at + 1);
        let index = self.index.read();
        let existing = index.by_client.get(&client).and_then(|known| {
            let mut checked = given.iter().take(checked);
            checked.find_map(|prefix| Some((*prefix, overlapping(known, prefix)?)))
        });
        let overlap = |(prefix, other): (&[u8], &[u8]), is_existing| Overlap {
            prefix: prefix.into(),
            other: other.into(),
            is_existing,
        };
        let among_given = among_given.and_then(|(at, other)| Some((*given.get(at)?, other)));
        existing
            .map(|found| overlap(found, true))
            .or_else(|| among_given.map(|found| overlap(found, false)))
    }

    /// Records that a key has changed. Returns true if so many are waiting that they must be sent.
    pub(crate) fn note(&self, key: &[u8], by: u64) -> bool {
        if self.len() == 0 {
            return false;
        }
        let mut is_much = false;
        let index = self.index.read();
        for prefix in prefixes_of(&index.by_prefix, key) {
            let mut unsent = self.unsent.lock();
            let changed = &mut unsent.entry(thread::current().id()).or_default().by_prefix;
            let keys = match changed.get_mut(prefix) {
                Some(keys) => keys,
                None => changed.entry(prefix.into()).or_default(),
            };
            keys.insert(Name::from_slice(key), by);
            is_much |= keys.len() >= MAX_KEYS;
        }
        is_much
    }

    /// Takes over the changes that other threads have not sent since the last call. These threads
    /// serve no clients, or run a long script.
    pub(crate) fn adopt_overdue(&self) {
        let mut unsent = self.unsent.lock();
        let overdue = unsent.extract_if(|_, it| std::mem::replace(&mut it.is_overdue, true));
        let overdue: Vec<_> = overdue.flat_map(|(_, it)| it.by_prefix).collect();
        for (prefix, keys) in overdue {
            let own = unsent.entry(thread::current().id()).or_default();
            let own = own.by_prefix.entry(prefix).or_default();
            for (key, by) in keys {
                // Which of two clients was the last is not known, so both are notified.
                own.entry(key).and_modify(|other| *other = 0).or_insert(by);
            }
        }
    }

    /// Calls `tell` for each prefix, with its clients and the keys that this thread has changed.
    pub(crate) fn tell(&self, mut tell: impl FnMut(&[u64], &Changed)) {
        if self.len() == 0 {
            return;
        }
        let Some(own) = self.unsent.lock().remove(&thread::current().id()) else { return };
        let index = self.index.read();
        for (prefix, keys) in own.by_prefix {
            if let Some(clients) = index.by_prefix.get(&prefix) {
                tell(clients, &keys);
            }
        }
    }
}

/// The registered prefixes that a key begins with, the longest first.
///
/// The greatest entry up to the key shares at least as many leading bytes with it as any other
/// entry before the key. So if that entry is not a prefix itself, no prefix can be longer than
/// what they share.
fn prefixes_of<'m, T>(
    known: &'m BTreeMap<Box<[u8]>, T>,
    key: &[u8],
) -> impl Iterator<Item = &'m [u8]> {
    let mut rest = Some(key);
    std::iter::from_fn(move || {
        loop {
            let upto = rest?;
            let (found, _) = known.range::<[u8], _>((Unbounded, Included(upto))).next_back()?;
            let shared = found.iter().zip(upto).take_while(|(one, other)| one == other).count();
            if shared == found.len() {
                rest = shared.checked_sub(1).and_then(|shorter| upto.get(..shorter));
                return Some(&**found);
            }
            rest = upto.get(..shared);
        }
    })
}

/// The first prefix in `known` that begins with `prefix`, or with which `prefix` begins. Among
/// the known ones only the empty prefix may overlap with others, because BCAST without PREFIX
/// adds it unchecked.
fn overlapping<'k>(known: &'k BTreeSet<Box<[u8]>>, prefix: &[u8]) -> Option<&'k [u8]> {
    let empty = known.first().filter(|first| first.is_empty());
    let before = known.range::<[u8], _>((Unbounded, Included(prefix))).next_back();
    let after = || known.range::<[u8], _>((Included(prefix), Unbounded)).next();
    empty
        .or_else(|| before.filter(|before| prefix.starts_with(before)))
        .or_else(|| after().filter(|after| after.starts_with(prefix)))
        .map(|found| &**found)
}

/// The index of the first prefix that overlaps with a later one, and the first such later one.
fn first_overlap<'g>(given: &[&'g [u8]]) -> Option<(usize, &'g [u8])> {
    let mut sorted: Vec<(&[u8], usize)> = given.iter().copied().zip(0..).collect();
    sorted.sort_unstable();
    // In sorted order a prefix is followed by all that begin with it.
    let mut first: Option<usize> = None;
    let mut shortest: Option<(&[u8], usize)> = None;
    for (prefix, at) in sorted {
        match shortest {
            Some((shorter, other)) if prefix.starts_with(shorter) => {
                first = Some(first.map_or(at, |first| first.min(at)).min(other));
            }
            _ => shortest = Some((prefix, at)),
        }
    }
    let (at, prefix) = first.and_then(|at| Some((at, *given.get(at)?)))?;
    let overlaps = |other: &&&[u8]| other.starts_with(prefix) || prefix.starts_with(other);
    given.iter().skip(at + 1).find(overlaps).map(|other| (at, *other))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Clients, and their changed keys with the client that changed each.
    type Told = Vec<(Vec<u64>, Vec<(Vec<u8>, u64)>)>;

    fn told(prefixes: &Prefixes) -> Told {
        let mut told = Told::new();
        prefixes.tell(|clients, changed| {
            let keys = changed.iter().map(|(key, by)| (key.to_vec(), *by)).collect();
            told.push((clients.to_vec(), keys));
        });
        told
    }

    #[test]
    fn each_prefix_is_told_once_of_all_that_has_changed() {
        let prefixes = Prefixes::default();
        assert!(!prefixes.note(b"a1", 1) && told(&prefixes).is_empty());
        prefixes.add(vec![b"a"[..].into(), b"b"[..].into()], 7);
        prefixes.add(vec![b""[..].into()], 8);
        assert_eq!(prefixes.len(), 3);
        for (key, by) in [(b"b1", 1), (b"a2", 1), (b"a1", 1), (b"c1", 1), (b"a2", 0)] {
            assert!(!prefixes.note(key, by));
        }
        let a: Vec<(Vec<u8>, u64)> = vec![(b"a1".to_vec(), 1), (b"a2".to_vec(), 0)];
        let b: Vec<(Vec<u8>, u64)> = vec![(b"b1".to_vec(), 1)];
        let all = [&a[..], &b[..], &[(b"c1".to_vec(), 1)]].concat();
        assert_eq!(told(&prefixes), [(vec![8], all), (vec![7], a), (vec![7], b)]);
        assert!(told(&prefixes).is_empty());
        prefixes.remove(7);
        assert_eq!((prefixes.len(), prefixes.of(7).len(), prefixes.of(8).len()), (1, 0, 1));
    }

    #[test]
    fn the_changes_of_another_thread_are_sent_only_once_they_are_overdue() {
        let prefixes = Prefixes::default();
        prefixes.add(vec![b"a"[..].into()], 7);
        thread::scope(|scope| _ = scope.spawn(|| prefixes.note(b"a1", 1)));
        prefixes.adopt_overdue();
        assert!(told(&prefixes).is_empty(), "the command may change more keys");
        prefixes.adopt_overdue();
        assert_eq!(told(&prefixes), [(vec![7], vec![(b"a1".to_vec(), 1)])]);
    }

    #[test]
    fn a_key_is_found_by_all_its_prefixes() {
        let texts: Vec<&[u8]> = vec![b"", b"a", b"aab", b"ab", b"abc", b"abd", b"b", b"abcdz"];
        let known: BTreeMap<Box<[u8]>, ()> =
            texts.iter().map(|text| ((*text).into(), ())).collect();
        for key in [&b""[..], b"a", b"aa", b"aaa", b"aac", b"ab", b"abcde", b"abcdzz", b"abe", b"c"]
        {
            let mut expected: Vec<&[u8]> = texts.clone();
            expected.retain(|text| key.starts_with(text));
            expected.sort_by_key(|text| std::cmp::Reverse(text.len()));
            assert_eq!(prefixes_of(&known, key).collect::<Vec<_>>(), expected, "{key:?}");
        }
    }

    /// The result is that of Redis, which compares each prefix with all later ones.
    #[test]
    fn the_first_overlap_is_found() {
        let texts: [&[u8]; 6] = [b"", b"a", b"ab", b"b", b"ba", b"c"];
        let lists = (0..6usize.pow(4)).map(|n| [n, n / 6, n / 36, n / 216].map(|n| texts[n % 6]));
        for given in lists {
            let pairs = (0..4).flat_map(|one| (one + 1..4).map(move |other| (one, other)));
            let overlaps = |(one, other): &(usize, usize)| {
                given[*one].starts_with(given[*other]) || given[*other].starts_with(given[*one])
            };
            let expected = pairs.into_iter().find(overlaps).map(|(one, other)| (one, given[other]));
            assert_eq!(first_overlap(&given), expected, "{given:?}");
        }
    }

    /// `benches/instructions` checks that this does not compare all pairs.
    #[test]
    fn many_prefixes_are_checked_and_added() {
        let prefixes = Prefixes::default();
        let names: Vec<String> = (0..40_000).map(|number| format!("{number}:")).collect();
        for name in &names {
            assert_eq!(prefixes.overlap(&[name.as_bytes()], 1), None);
            assert!(prefixes.add(vec![name.as_bytes().into()], 1) > 0);
            assert!(!prefixes.note(name.as_bytes(), 1));
        }
        let all: Vec<&[u8]> = names.iter().map(|name| name.as_bytes()).collect();
        assert_eq!(prefixes.overlap(&all, 2), None);
        let overlap = prefixes.overlap(&[b"x", b"39999:a"], 1).expect("an overlap");
        assert_eq!((&*overlap.other, overlap.is_existing), (&b"39999:"[..], true));
    }

    #[test]
    fn what_waits_is_bounded() {
        let prefixes = Prefixes::default();
        prefixes.add(vec![b""[..].into()], 1);
        let much = (0..MAX_KEYS).position(|number| prefixes.note(&number.to_le_bytes(), 1));
        assert_eq!(much, Some(MAX_KEYS - 1));
    }
}
