//! What commands do with the keys that they have locked. Each data type has a file, in which it
//! implements the trait of `data_type`, and all collections share `members`. `direct` serves the
//! short commands of a pipeline without opening a scope. All other features are types of their own,
//! whose accessors are in `parts`. `recorded`, `event_streams` and `feed_repair` read and write
//! events, and `buckets` and the files `history_…` histories.

mod age;
mod buckets;
mod cells;
mod claims;
mod count_note;
mod data_type;
mod databases;
mod digest;
mod direct;
mod direct_sums;
mod direct_write;
mod event_streams;
mod eviction;
mod exported;
mod external;
mod external_change;
mod external_lists;
mod external_names;
mod feed_repair;
mod flushing;
mod hash;
mod history_reads;
mod history_trimming;
mod history_writes;
mod key_deadlines;
mod large_copies;
mod limit;
mod list;
mod listing;
mod member_deadlines;
mod members;
pub mod once_tokens;
mod overwrites;
mod parts;
mod pop_records;
mod recorded;
mod registers;
mod reload;
mod restore_receipts;
mod retries;
mod set;
mod sorted_set;
mod stream;
mod stream_value;
mod string;
mod token_pages;
#[cfg(feature = "trial")]
mod trial;
mod unfetched;
mod user_changes;
mod value_elements;
mod value_snapshot;

pub use age::KeyUsage;
pub use buckets::{Aggregation, Period, Resolution};
pub use claims::{Claimant, ScopeClaims};
pub use count_note::Counted;
pub use databases::Databases;
pub use digest::{Digest, Digester};
pub use direct::{DIRECT_MAX_KEYS, DirectAccess, DirectKey};
pub use eviction::{Evictor, Room};
pub use exported::ExportedValue;
pub use external::{ExternalWriter, ExternalWrites, StringWriters};
pub use external_change::ExternalChange;
pub use feed_repair::{FeedVerdict, MemberEvent};
pub use flushing::Flusher;
pub use hash::{HashEdit, HashView};
pub use history_reads::{HistoryExtent, KeyHistory, Series};
pub use history_trimming::Confirmation;
pub use history_writes::{Histories, ScopeHistory, score_fraction};
pub use limit::LimitReport;
pub use list::ListEdit;
pub use listing::{Listing, SCAN_CURSOR_BITS};
pub use member_deadlines::{MemberDeadlines, MemberExpiry};
pub use members::Missing;
pub use pop_records::{PopRecords, ReclaimedPop};
pub use recorded::{ComparisonCursor, Difference, RecordedKeys, SurveyFinding};
pub use retries::Retries;
pub use set::{SetEdit, SetView};
pub use sorted_set::{AnySet, SortedEdit, SortedView};
pub use stream::{EntryIds, StreamEdit, StreamView};
pub use token_pages::{FoundRecord, ScopeTokens};
pub use value_snapshot::{Copies, Value};
