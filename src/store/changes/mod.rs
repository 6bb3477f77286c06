//! The store's side of replication and persistence. `drain` takes out this node's changes, `merge`
//! and `load` bring in those of peers and of the log, and `collect` drops the tombstones that
//! nobody needs any more. `parts` has the accessors of all jobs but draining and merging.

mod backup_reader;
mod cancelling;
mod change_replica_id;
mod collect;
mod contests;
mod deadline_rules;
mod diffs;
mod drain;
mod entry_cursor;
mod folding;
mod garbage_meter;
mod gc_cycles;
mod large_collections;
mod load;
mod merge;
mod merge_cells;
mod merge_hooks;
mod merge_key;
mod old_names;
mod parts;
mod patches;
mod restore;
mod restored_tokens;
mod saving;
mod states;

pub use backup_reader::{BackupReader, NoMoment};
pub use change_replica_id::Converter;
pub use collect::{
    CollectionStep, ConfirmedBySide, ConfirmedGarbage, ExpiredKey, TombstoneCollector,
};
pub use contests::Contests;
pub use deadline_rules::Repair;
pub use drain::{DrainExtent, DrainTarget, Drained};
pub use folding::{FoldScan, Foldable};
pub use garbage_meter::GarbageMeter;
pub use gc_cycles::EndedGcCycle;
pub use large_collections::{CollectionId, Extent, LargeKey};
pub use load::{LoadPartition, LoadedState, Loader};
pub use merge::Readers;
pub use old_names::{NameScan, OldNames};
pub use restore::{BackupState, NotMerged, Restorer};
pub use saving::Saver;
pub use states::{ScopeStates, States};
