//! The oracle's tolerance. An *allowance* lets a check accept a result that breaks a promise within
//! a documented limit. `docs/design/oracle.md` explains how allowances are counted and bounded.

mod budget;
pub mod census;
mod table;
mod tolerance;

pub use budget::{Series, Usage};
pub use table::{Allowance, Cause};
pub use tolerance::Tolerance;
