//! Nodes of a stream: listpacks of entries whose ids and field names refer to those of the first.

use super::error::Problem;
use super::packed::{ListpackWriter, PackedFormat, PackedValue};
use headcount_base::EntryId;
use headcount_base::codec::{Reader, put_bytes};
use headcount_base::number::parse_i64;

/// Flags of an entry.
const DELETED: i64 = 1;
/// The entry has the field names with which the node begins.
const SAME_FIELDS: i64 = 2;

/// Number of times that the names of a node may be repeated for each of its bytes. It keeps a small
/// file from taking much memory. Redis begins a new node after 100 entries.
const REPETITIONS_MAX: usize = 1_000;
/// Limits of the nodes that are written, which are Redis's.
const ENTRIES_MAX: i64 = 100;
const NODE_BYTES_MAX: usize = 4_096;

const WRONG: Problem = Problem::Packed("stream");

#[derive(Debug)]
pub(crate) struct StreamNode {
    first: EntryId,
    items: Items,
    /// The field names with which the node begins, encoded like the fields of an entry.
    names: Vec<u8>,
    /// Number of bytes that may still be repeated.
    repeatable: usize,
}

impl StreamNode {
    pub(crate) fn open(first: EntryId, bytes: Vec<u8>) -> Result<StreamNode, Problem> {
        let repeatable = bytes.len().saturating_mul(REPETITIONS_MAX);
        let mut items =
            Items { packed: PackedValue::open(PackedFormat::Listpack, bytes)?, item: Vec::new() };
        // The numbers of present and of deleted entries.
        items.number()?;
        items.number()?;
        let mut names = Vec::new();
        for _ in 0..items.count()? {
            put_bytes(&mut names, items.next()?);
        }
        // A zero ends the names.
        items.number()?;
        Ok(StreamNode { first, items, names, repeatable })
    }

    /// Returns the buffer for reuse.
    pub(crate) fn into_bytes(self) -> Vec<u8> {
        self.items.packed.into_bytes()
    }

    /// Reads the fields of the next entry into `fields`. Returns its id, or `None` after the last
    /// entry.
    pub(crate) fn next(&mut self, fields: &mut Vec<u8>) -> Result<Option<EntryId>, Problem> {
        let items = &mut self.items;
        while items.packed.next(&mut items.item)? {
            let flags = parse_i64(&items.item).ok_or(WRONG)?;
            let (ms, seq) = (items.number()?, items.number()?);
            let id = EntryId {
                ms: self.first.ms.wrapping_add(ms.cast_unsigned()),
                seq: self.first.seq.wrapping_add(seq.cast_unsigned()),
            };
            fields.clear();
            if flags & SAME_FIELDS != 0 {
                self.repeatable = self.repeatable.checked_sub(self.names.len()).ok_or(WRONG)?;
                let mut names = Reader::new(&self.names);
                while let Ok(name) = names.bytes() {
                    put_bytes(fields, name);
                    put_bytes(fields, items.next()?);
                }
            } else {
                for _ in 0..items.count()?.checked_mul(2).ok_or(WRONG)? {
                    put_bytes(fields, items.next()?);
                }
            }
            // The number of items that the entry takes.
            items.number()?;
            if flags & DELETED == 0 {
                return Ok(Some(id));
            }
        }
        Ok(None)
    }
}

/// The items of a listpack.
#[derive(Debug)]
struct Items {
    packed: PackedValue,
    item: Vec<u8>,
}

impl Items {
    /// Returns the next item, of which there has to be one.
    fn next(&mut self) -> Result<&[u8], Problem> {
        if self.packed.next(&mut self.item)? { Ok(&self.item) } else { Err(Problem::Odd("stream")) }
    }

    fn number(&mut self) -> Result<i64, Problem> {
        parse_i64(self.next()?).ok_or(WRONG)
    }

    fn count(&mut self) -> Result<u64, Problem> {
        u64::try_from(self.number()?).map_err(|_| WRONG)
    }
}

/// An entry that is written: its id and its fields.
pub(crate) type Entry<'a> = (EntryId, &'a [u8]);

/// Encodes the first entries as a node, and removes them from `entries`. Returns the id to which
/// the others refer, and the listpack; `None` if there are no entries.
pub(crate) fn write_node(entries: &mut &[Entry<'_>]) -> Option<(EntryId, Vec<u8>)> {
    let (first, fields) = *entries.first()?;
    let (names, mut body) = (names(fields), ListpackWriter::default());
    let mut count = 0;
    while let Some(((id, fields), rest)) = entries.split_first()
        && count < ENTRIES_MAX
        && (count == 0 || body.len() < NODE_BYTES_MAX)
    {
        write_entry(&mut body, first, &names, *id, &texts(fields));
        (*entries, count) = (rest, count + 1);
    }
    let mut node = ListpackWriter::default();
    [count, 0, names.len() as i64].into_iter().for_each(|number| node.integer(number));
    names.iter().for_each(|name| node.text(name));
    node.integer(0);
    node.append(&body);
    Some((first, node.finish()))
}

fn write_entry(
    out: &mut ListpackWriter,
    first: EntryId,
    names: &[&[u8]],
    id: EntryId,
    fields: &[&[u8]],
) {
    let has_same = fields.iter().step_by(2).eq(names);
    let written: Vec<&[u8]> = match has_same {
        true => fields.iter().skip(1).step_by(2).copied().collect(),
        false => fields.to_vec(),
    };
    out.integer(if has_same { SAME_FIELDS } else { 0 });
    out.integer(id.ms.wrapping_sub(first.ms).cast_signed());
    out.integer(id.seq.wrapping_sub(first.seq).cast_signed());
    if !has_same {
        out.integer(fields.len() as i64 / 2);
    }
    written.iter().for_each(|text| out.text(text));
    // The items of the entry, without this one.
    out.integer(written.len() as i64 + if has_same { 3 } else { 4 });
}

fn names(fields: &[u8]) -> Vec<&[u8]> {
    texts(fields).into_iter().step_by(2).collect()
}

fn texts(fields: &[u8]) -> Vec<&[u8]> {
    let mut reader = Reader::new(fields);
    std::iter::from_fn(|| reader.bytes().ok()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Unlimited repetition of field names would let a small file take all memory.
    #[test]
    fn long_names_are_not_repeated_without_end() {
        const ENTRIES: i64 = 5_000;
        let mut node = ListpackWriter::default();
        [ENTRIES, 0, 1].into_iter().for_each(|number| node.integer(number));
        node.text(&[b'n'; 30_000]);
        node.integer(0);
        for _ in 0..ENTRIES {
            [SAME_FIELDS, 0, 0, 1, 4].into_iter().for_each(|number| node.integer(number));
        }
        let mut node = StreamNode::open(EntryId::MIN, node.finish()).expect("a node");
        let mut fields = Vec::new();
        let read = (0..ENTRIES).find_map(|_| node.next(&mut fields).err());
        assert_eq!(read, Some(WRONG));
    }

    #[test]
    fn nodes_are_read_as_they_were_written() {
        let fields = |texts: &[&str]| {
            let mut fields = Vec::new();
            texts.iter().for_each(|text| put_bytes(&mut fields, text.as_bytes()));
            fields
        };
        let long = "x".repeat(20_000);
        let different = [
            fields(&["a", "1", "b", &long[..63]]),
            fields(&["a", &long[..64], "b", "-70000"]),
            fields(&["b", &long[..4_095], "a", ""]),
            fields(&["a", &long[..4_096]]),
            fields(&[&long, &long[..16_378]]),
        ];
        let id = |at: usize| EntryId { ms: (1 << 40) + at as u64 * 40_000, seq: at as u64 % 3 };
        let entries: Vec<Entry<'_>> =
            (0..300).map(|at| (id(at), &different[at * at % different.len()][..])).collect();
        let (mut left, mut read) = (&entries[..], Vec::new());
        while let Some((first, bytes)) = write_node(&mut left) {
            let (mut node, mut fields) =
                (StreamNode::open(first, bytes).expect("a node"), Vec::new());
            while let Some(id) = node.next(&mut fields).expect("an entry") {
                read.push((id, fields.clone()));
            }
        }
        let read: Vec<Entry<'_>> = read.iter().map(|(id, fields)| (*id, &fields[..])).collect();
        assert_eq!(read, entries);
    }
}
