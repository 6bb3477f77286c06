//! Assertions of the numbered rules in docs/design/replication.md and docs/design/paxos.md.
//!
//! An assertion is placed where a node acts, and does not reuse the function that has decided to
//! act. So a broken rule shows at once, even in a schedule in which it does no visible harm.

/// Panics if a rule is broken. The condition is evaluated only in builds with debug assertions.
#[macro_export]
macro_rules! assert_rule {
    ($rule:literal, $holds:expr, $($message:tt)+) => {
        if cfg!(debug_assertions) && $crate::planted::are_rules_asserted() {
            assert!($holds, "{} is broken: {}", $rule, format_args!($($message)+));
        }
    };
}
