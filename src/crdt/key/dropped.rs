//! What garbage collection has dropped of a key, in the form in which a log records it.
//!
//! A replay drops the same at the same point. Otherwise it would hold all tombstones since the last
//! snapshot at once. docs/design/file-format.md has the encoding.

use super::Key;
use crate::wire::{Decoder, Encoder};
use crate::{CollectedMembers, Due, Generation, Kind};
use headcount_base::codec::Malformed;
use headcount_base::{Name, Stamp, Tag};
use smallvec::SmallVec;

/// The codes of the parts. That of members is `MEMBERS` plus the number of their type.
const GENERATION: u64 = 0;
const RESETS: u64 = 1;
const TABLE: u64 = 2;
const MEMBERS: u64 = 3;

/// The parts that were dropped, each with the id of its generation.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Dropped(pub(super) SmallVec<(Tag, DroppedPart), 1>);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum DroppedPart {
    Generation,
    /// All that was reset, apart from the tombstones of members.
    Resets,
    /// The table with this id, which a large deletion has left.
    Table(Stamp),
    Members(Kind, Vec<Name>),
}

impl Dropped {
    /// The whole generation with this id.
    pub fn generation(id: Tag) -> Dropped {
        Dropped([(id, DroppedPart::Generation)].into())
    }

    /// Parts of the only collection of the generation with this id.
    pub fn members(id: Tag, kind: Kind, collected: CollectedMembers) -> Dropped {
        let CollectedMembers { removed, has_resets } = collected;
        let members = (!removed.is_empty()).then_some(DroppedPart::Members(kind, removed));
        let parts = members.into_iter().chain(has_resets.then_some(DroppedPart::Resets));
        Dropped(parts.map(|part| (id, part)).collect())
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The ids of the generations of which something was dropped.
    pub fn ids(&self) -> impl Iterator<Item = Tag> {
        self.0.iter().map(|(id, _)| *id)
    }

    pub fn encode(&self, out: &mut Encoder) {
        out.varint(self.0.len() as u64);
        for (id, part) in &self.0 {
            out.tag(*id);
            match part {
                DroppedPart::Generation => out.varint(GENERATION),
                DroppedPart::Resets => out.varint(RESETS),
                DroppedPart::Table(id) => {
                    out.varint(TABLE);
                    out.stamp(*id);
                }
                DroppedPart::Members(kind, names) => {
                    out.varint(MEMBERS + *kind as u64);
                    out.varint(names.len() as u64);
                    names.iter().for_each(|name| out.bytes(name));
                }
            }
        }
    }

    /// Reads what [`Dropped::encode`] has written.
    pub fn decode(from: &mut Decoder<'_>) -> Result<Dropped, Malformed> {
        let parts = (0..from.varint()?).map(|_| Ok((from.tag()?, decode_part(from)?)));
        parts.collect::<Result<_, _>>().map(Dropped)
    }
}

fn decode_part(from: &mut Decoder<'_>) -> Result<DroppedPart, Malformed> {
    Ok(match from.varint()? {
        GENERATION => DroppedPart::Generation,
        RESETS => DroppedPart::Resets,
        TABLE => DroppedPart::Table(from.stamp()?),
        code => {
            let kind = Kind::ALL.iter().find(|kind| MEMBERS + **kind as u64 == code);
            let kind = *kind.ok_or(Malformed("a data type of a later release"))?;
            let names = (0..from.varint()?).map(|_| from.bytes().map(Name::from_slice));
            DroppedPart::Members(kind, names.collect::<Result<_, _>>()?)
        }
    })
}

impl Key {
    /// Drops what garbage collection had dropped of this state, whatever has expired since.
    pub fn drop_again(&mut self, dropped: &Dropped) {
        for (id, part) in &dropped.0 {
            let Ok(at) = self.generations.binary_search_by_key(id, Generation::id) else {
                continue;
            };
            match part {
                DroppedPart::Generation => drop(self.generations.remove(at)),
                DroppedPart::Resets => _ = self.generations[at].collect(Due::NOTHING, true),
                DroppedPart::Table(id) => {
                    self.generations[at].collections.each_mut().for_each(|it| it.drop_table(*id));
                }
                DroppedPart::Members(kind, names) => {
                    let all = self.generations[at].collections.each_mut();
                    for members in all.filter(|members| members.kind() == *kind) {
                        names.iter().for_each(|name| members.drop_known(name));
                    }
                }
            }
        }
    }
}
