//! The store's side of the data type that exists only in tests (`crdt/trial.rs`).

use super::data_type::DataType;
use super::digest::{Digest, mix_type, xor};
use super::members::Missing;
use crate::forms::{AccessError, Entry};
use crate::key::KeyRef;
use crate::scope::Keys;
use headcount_crdt::{Highest, MemberDeadline};

impl Keys<'_> {
    /// Raises a member's number to `number`, unless it is higher.
    pub fn report(
        &mut self,
        key: KeyRef<'_>,
        member: &[u8],
        number: u64,
        deadline: MemberDeadline,
    ) -> Result<(), AccessError> {
        self.edit_members::<Highest, _>(key, Missing::Create, |members| {
            members.change(member, deadline, |highest| highest.0 = highest.0.max(number))
        })?;
        Ok(())
    }

    /// The highest number that was reported for a member.
    pub fn highest(&self, key: KeyRef<'_>, member: &[u8]) -> Result<Option<u64>, AccessError> {
        let members = self.members::<Highest>(key)?;
        Ok(members.and_then(|members| members.value(member)).map(|highest| highest.0))
    }
}

impl DataType for Highest {
    fn mix_into(digest: &mut Digest, entry: &Entry, now_ms: u64) -> Option<()> {
        let members = entry.members::<Highest>(now_ms).ok()??;
        mix_type(digest, 65);
        for name in members.iter() {
            xor(digest, &[name, &members.value(name)?.0.to_be_bytes()].concat());
        }
        Some(())
    }
}
