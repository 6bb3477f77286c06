//! What a node derives from the stored tokens of ONCE (docs/design/once.md). `page` is the format
//! that holds many tokens in one key, and `index` finds a token in these pages. `run` describes one
//! execution of a counting command, `increments` orders those of a counter, `repeated` decides
//! which are cancelled, and `repeats` has these decisions for all keys, until their `period` is
//! over. `takes` finds what was handed out twice all the same.

mod count;
mod increments;
mod index;
mod page;
mod period;
mod repeated;
mod repeats;
mod run;
mod tag_table;
mod takes;
mod watch;

pub use count::Increment;
pub(crate) use count::{Count, Part};
pub use page::TokenRecord;
pub(crate) use page::{Digest, PAGE_BYTES, Page, PageId, PagedCount, PagedToken, digest_of};
pub(crate) use period::has_room_for_short_period;
pub(crate) use run::{Fact, Run, user_id};
pub use watch::{TokenState, TokenUsage, Tokens};
