//! Tests that need their own build of the store, with the locks of the model checker and one more
//! data type.
//!
//! `cargo model`

mod interleavings;
mod trial;
