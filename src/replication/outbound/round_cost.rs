//! Estimates whether an anti-entropy round would cost a peer much less than the batches that it
//! lacks. That is so if these write the same keys or members again and again.
//!
//! The number of distinct ones is estimated from a sample of the batches (Chao: "Nonparametric
//! estimation of the number of classes in a population", 1984).

use super::BatchLog;
use crate::settings::PageSize;
use crate::wire::batch::{self, DbKey, Deltas};
use crate::wire::{EncodedFrame, decompress};
use headcount_base::{Name, Stamp};
use headcount_store::Keyspace;
use rand::rngs::SmallRng;
use std::collections::BTreeMap;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The limits of the sample.
const BATCHES_MAX: usize = 1_024;
const BYTES_MAX: usize = 1 << 20;
const ITEMS_MAX: usize = 8_192;
/// The number of items whose present size is measured.
const MEASURED_MAX: usize = 64;
/// What a round takes to find an item that differs.
const FINDING_BYTES: usize = 30;

/// A key, or a member of a large collection.
enum Item {
    Key(DbKey),
    Member,
}

#[derive(Default)]
struct Sample {
    /// The items by their hashes, each with the number of batches that have it.
    items: BTreeMap<u64, (Item, usize)>,
    writes: usize,
    /// The size of the batches, and their size after compression.
    bytes: usize,
    sent_bytes: usize,
}

impl Sample {
    fn add(&mut self, frame: &EncodedFrame, keyspace: &Keyspace, page: PageSize) -> Option<()> {
        let payload = match frame.is_compressed() {
            true => decompress(frame.payload(), BYTES_MAX).ok()?,
            false => (frame.len() <= BYTES_MAX).then(|| frame.payload().to_vec())?,
        };
        let mut count = |hash, item| {
            self.items.entry(hash).or_insert((item, 0)).1 += 1;
            self.writes += 1;
        };
        for batch::ReceivedState { db, name, state } in batch::read_batch(&payload).ok()?.1 {
            let key = xxh3_64_with_seed(&name, db.into());
            let mut member = |name: &[u8]| count(xxh3_64_with_seed(name, key), Item::Member);
            match (keyspace.states().large_key(db, &name, page.small_max()), &state) {
                (Some(_), state) => state.for_each_member_name(&mut member),
                (None, _) => count(key, Item::Key((db, Name::from_slice(&name)))),
            }
        }
        (self.bytes, self.sent_bytes) = (self.bytes + payload.len(), self.sent_bytes + frame.len());
        Some(())
    }

    /// The number of distinct items in `scale` times as many batches.
    fn distinct(&self, scale: f64) -> f64 {
        let seen = |times| self.items.values().filter(|(_, count)| *count == times).count() as f64;
        let unseen = (seen(1) * seen(1) / (2.0 * (seen(2) + 1.0))).min(seen(1) * (scale - 1.0));
        self.items.len() as f64 + unseen
    }

    /// What a round takes for an average item.
    fn item_bytes(&self, keyspace: &Keyspace) -> f64 {
        let (mut keys, mut bytes, mut count) = (Deltas::new(Stamp::NEVER), 0, 0);
        for (item, _) in self.items.values().take(MEASURED_MAX) {
            match item {
                _ if keys.bytes() > BYTES_MAX => break,
                Item::Key((db, name)) => {
                    keyspace.states().read(*db, name, |it| keys.push(*db, name, it))
                }
                Item::Member => bytes += self.bytes / self.writes,
            }
            (bytes, count) = (bytes + FINDING_BYTES, count + 1);
        }
        (bytes + keys.bytes()) as f64 / f64::from(count.max(1))
    }
}

/// Whether a round would cost at most half as much as the batches from `first` on.
pub(crate) fn is_round_cheaper(
    (batch_log, first): (&BatchLog, u64),
    keyspace: &Keyspace,
    page: PageSize,
    rng: &mut SmallRng,
) -> bool {
    let (count, mut sample) =
        ((batch_log.last() + 1).saturating_sub(first) as usize, Sample::default());
    for offset in rand::seq::index::sample(rng, count, count.min(BATCHES_MAX)) {
        let frame = batch_log.frame(first + offset as u64, super::BatchAudience::OwnGroup);
        let is_added = frame.and_then(|frame| sample.add(&frame, keyspace, page)).is_some();
        if !is_added || sample.bytes >= BYTES_MAX || sample.writes >= ITEMS_MAX {
            break;
        }
    }
    let scale = batch_log.sent_bytes_from(first) as f64 / sample.sent_bytes.max(1) as f64;
    // Scanning a key on both nodes takes about as long as sending a byte on a slow network link.
    let keys: u64 = keyspace.databases_in_use().iter().map(|db| keyspace.visible_keys(*db)).sum();
    let round_bytes = keys as f64 + sample.distinct(scale) * sample.item_bytes(keyspace);
    2.0 * round_bytes < sample.bytes as f64 * scale
}
