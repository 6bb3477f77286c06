//! Baselines record what this node had contributed to keys before a batch changed them.

use crate::wire::batch::DbKey;
use headcount_base::codec::{Malformed, Reader, put_bytes, put_varint, put_varint_128};
use headcount_base::{Name, Stamp};
use headcount_crdt::{Delta, Kind, LocalContribution};
use headcount_store::Baseline;

/// The baselines of a batch. They are packed, because under load a batch has 100,000 of them, which
/// are nearly always dropped unread.
#[derive(Debug, Default)]
pub(crate) struct Baselines {
    packed: Vec<u8>,
    len: usize,
    /// The contributions that are not plain integers, in the order of their keys.
    others: Vec<LocalContribution>,
}

/// The byte that follows the last member of a key, in place of a type.
const NO_MEMBER: u8 = Kind::String as u8;

impl Baselines {
    /// Records the baseline of a key, and those of the members in its `delta`.
    pub(crate) fn note(&mut self, db: u16, name: &[u8], before: &Baseline, delta: &Delta<'_>) {
        put_varint(&mut self.packed, db.into());
        put_bytes(&mut self.packed, name);
        self.packed.extend_from_slice(&before.since.0.to_le_bytes());
        self.put(&before.own);
        delta.for_each_baseline(|kind, name, own| {
            self.packed.push(kind as u8);
            put_bytes(&mut self.packed, name);
            self.put(own);
        });
        self.packed.push(NO_MEMBER);
        self.len += 1;
    }

    fn put(&mut self, own: &LocalContribution) {
        let has_more = own.float.is_some() || own.score.is_some() || own.members.is_some();
        self.packed.push(u8::from(has_more));
        if has_more {
            self.others.push(own.clone());
        } else {
            self.packed.extend_from_slice(&own.opened.0.to_le_bytes());
            put_varint_128(&mut self.packed, own.added);
            put_varint_128(&mut self.packed, own.subtracted);
        }
    }

    /// Number of keys.
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    /// The keys and their baselines, in the order in which they were recorded.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (DbKey, Baseline)> {
        let (mut reader, mut others) = (Reader::new(&self.packed), self.others.iter());
        std::iter::from_fn(move || read(&mut reader, &mut others).ok())
    }

    /// Approximate heap bytes.
    pub(crate) fn heap_bytes(&self) -> usize {
        let others = self.others.iter();
        let others = others.map(|own| size_of::<LocalContribution>() + own.members_bytes());
        self.packed.capacity() + others.sum::<usize>()
    }
}

/// Decodes the next baseline that [`Baselines::note`] has packed, and fails after the last one.
fn read<'o>(
    reader: &mut Reader<'_>,
    others: &mut impl Iterator<Item = &'o LocalContribution>,
) -> Result<(DbKey, Baseline), Malformed> {
    let db = reader.varint()? as u16;
    let name = Name::from_slice(reader.bytes()?);
    let since = Stamp(u64::from_le_bytes(reader.array()?));
    let mut own = read_contribution(reader, others)?;
    loop {
        let kind = Some(reader.byte()?).filter(|kind| *kind != NO_MEMBER);
        let Some(kind) = kind.and_then(|kind| Kind::ALL.get(usize::from(kind))) else {
            return Ok(((db, name), Baseline { own, since }));
        };
        own.note_member(*kind, reader.bytes()?, &read_contribution(reader, others)?);
    }
}

/// Reads what [`Baselines::put`] has packed.
fn read_contribution<'o>(
    reader: &mut Reader<'_>,
    others: &mut impl Iterator<Item = &'o LocalContribution>,
) -> Result<LocalContribution, Malformed> {
    if reader.byte()? != 0 {
        return Ok(others.next().cloned().unwrap_or_default());
    }
    Ok(LocalContribution {
        opened: Stamp(u64::from_le_bytes(reader.array()?)),
        added: reader.varint_128()?,
        subtracted: reader.varint_128()?,
        ..LocalContribution::default()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn baselines_come_back_as_they_were_noted() {
        let counts = LocalContribution {
            opened: Stamp(1 << 60),
            added: u128::MAX,
            subtracted: 7,
            ..LocalContribution::default()
        };
        let mut of_fields = counts.clone();
        of_fields.note_member(Kind::Hash, b"field", &counts);
        let noted = [LocalContribution::default(), of_fields, counts];
        let noted = (0..).zip(noted).map(|(at, own)| {
            let key = (at * 300, Name::from_slice(&vec![b'k'; usize::from(at) * 100]));
            (key, Baseline { own, since: Stamp(u64::from(at)) })
        });
        let mut baselines = Baselines::default();
        for ((db, name), before) in noted.clone() {
            baselines.note(db, &name, &before, &Delta::Removed);
        }
        assert!(baselines.iter().eq(noted));
        assert_eq!(baselines.len(), 3);
    }
}
