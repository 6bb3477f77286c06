//! Validates the parts of a stream that a client has sent. Decoding alone treats their names and
//! contents as opaque bytes.

use super::{
    ConsumerActivity, EntryId, GroupProgress, NodeLedger, PartKind, PartName, PendingEntry, Stream,
    TokenSettings,
};
use headcount_base::Name;
use headcount_base::codec::{Malformed, Reader};

impl Stream {
    /// Checks every write of every live part.
    ///
    /// The parts are not compared with each other, because merges leave pending entries without
    /// their group or consumer, and tokens without their entry.
    pub fn validate(&self) -> Result<(), Malformed> {
        let entries = self.ids().map(|id| PartName::Entry(id).to_name());
        let others = self.other_names().into_iter().map(Name::from_slice);
        for name in entries.chain(self.ledger_names()).chain(others) {
            let part = self.get(&name).unwrap_or_default();
            part.writes().try_for_each(|(_, body)| validate_part(&name, body))?;
        }
        Ok(())
    }
}

/// Checks the name and the contents of a part. Unknown kinds of parts pass, because a later release
/// may add them.
pub fn validate_part(name: &[u8], body: &[u8]) -> Result<(), Malformed> {
    if name.first().is_some_and(|kind| *kind > PartKind::Token as u8) {
        return Ok(());
    }
    let known = PartName::of(name).filter(|known| *known.to_name() == *name);
    match known.ok_or(Malformed("the name of a stream's part"))? {
        PartName::Entry(EntryId::MIN) => Err(Malformed("an entry with the id 0-0")),
        PartName::Entry(_) => validate_fields(body),
        PartName::Ledger { .. } => NodeLedger::of_body(body).map(drop),
        PartName::Group { .. } | PartName::Progress { .. } => {
            GroupProgress::of_body(body).map(drop)
        }
        PartName::Consumer { .. } => ConsumerActivity::of_body(body).map(drop),
        PartName::Pending { .. } => PendingEntry::of_body(body).map(drop),
        PartName::Settings => TokenSettings::of_body(body).map(drop),
        PartName::Token { .. } => Reader::new(body).array::<{ EntryId::BYTES }>().map(drop),
    }
}

/// Checks that an entry consists of one or more fields, each with its value.
fn validate_fields(body: &[u8]) -> Result<(), Malformed> {
    let mut reader = Reader::new(body);
    loop {
        let (_field, _value) = (reader.bytes()?, reader.bytes()?);
        if reader.is_empty() {
            return Ok(());
        }
    }
}
