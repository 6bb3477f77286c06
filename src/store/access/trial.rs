//! The store's side of the data type that exists only in tests (`crdt/trial.rs`).

use super::data_type::DataType;
use super::digest::{Digest, mix_type, xor};
use crate::forms::Entry;
use headcount_crdt::Highest;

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
