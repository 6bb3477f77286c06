//! Access control lists as in Redis: users, their passwords and their permissions.
//!
//! A [`User`] is built from rules (`+@read ~cache:* >secret`) and can be written as rules again. A
//! [`Catalog`] provides the commands that rules can name. The module is pure: it knows no
//! connections, files or clocks.
#![warn(unreachable_pub)]

mod catalog;
mod check;
mod command_set;
mod describe;
mod file;
mod foreign;
mod history;
mod log;
mod password;
mod patterns;
mod rules;
mod selector;
mod unknown;
mod user;

pub use catalog::Catalog;
pub use check::{AclRequest, ChannelUse, Denied, KeyUse};
pub use file::{Users, parse_file, write_file};
pub use history::{NOT_IN_FILE, UserChange, UserHistory};
pub use log::{AclLog, Denial, DenialContext, LogEntry, Reason};
pub use patterns::AccessMode;
pub use rules::{RuleContext, UnknownNames, is_valid_name, merge_selectors};
pub use selector::Selector;
pub use user::User;

/// The name of the user that every new connection is authenticated as.
pub const DEFAULT_USER: &[u8] = b"default";
