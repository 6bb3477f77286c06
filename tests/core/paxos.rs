//! Linearizable keys. `tests/simulation` runs them under faults.

mod linearizability;
mod router;
