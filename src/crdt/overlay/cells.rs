//! What an overlay has to know about its kind of cells: bits, or registers.

use crate::ReplicaMap;
use crate::wire::{Decoder, Encoder};
use headcount_base::codec::Malformed;
use headcount_base::{Replica, Stamp};
use std::fmt::Debug;
use std::hash::Hash;

/// The visible cells of an overlay, without tags.
pub trait OverlayCells: Clone + Debug + Default + PartialEq + Eq {
    /// The identity of an unstable cell. For bits it is the position, and the later write wins. For
    /// registers it is the position and the writer, and the highest rank of all writers is visible.
    type Key: Copy + Ord + Hash + Debug + Default;
    /// What a cell writes.
    type Value: Clone + Debug + PartialEq;
    /// The highest valid position.
    const POSITION_MAX: u64;
    /// The lowest position of a wide cell, whose value writes many positions.
    const WIDE_MIN: u64;
    /// Whether a new value replaces the old one. Otherwise the higher of the two is visible.
    const REPLACES: bool;

    fn key(position: u64, writer: Replica) -> Self::Key;
    fn position(key: Self::Key) -> u64;
    /// Whether `value` lacks something that another value of the same cell has.
    fn is_below(value: &Self::Value, other: &Self::Value) -> bool;
    /// The byte that encodes a value; `None` for that of a wide cell.
    fn to_byte(value: &Self::Value) -> Option<u8>;
    /// The value that `to_byte` has converted.
    fn of_byte(byte: u8) -> Self::Value;
    /// Makes a value visible.
    fn put(&mut self, position: u64, value: &Self::Value);
    /// The positions at which `put` writes.
    fn positions(position: u64, value: &Self::Value) -> impl Iterator<Item = u64>;
    /// Removes the visible value.
    fn clear(&mut self, position: u64);
    /// Adds the visible cells of `other`. Where both have a value, `later` may decide which one
    /// wins.
    fn join(&mut self, other: &Self, later: Option<Later>);
    fn is_empty(&self) -> bool;
    /// Prefetches the cells, if they are few.
    fn load(&self);
    /// The sum of the hashes of all cells, which is the same in every process.
    fn digest(&self) -> u64;
    fn heap_bytes(&self) -> usize;
    /// The heap bytes of a value.
    fn value_bytes(value: &Self::Value) -> usize;
    fn encode(&self, out: &mut Encoder);
    /// Reads what `encode` wrote.
    fn decode(from: &mut Decoder<'_>) -> Result<Self, Malformed>;
    fn encode_value(value: &Self::Value, out: &mut Encoder);
    /// Reads what `encode_value` wrote for a cell at `position`.
    fn decode_value(position: u64, from: &mut Decoder<'_>) -> Result<Self::Value, Malformed>;
}

/// Which of two merged states has seen strictly more than the other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Later {
    Mine,
    Theirs,
}

impl Later {
    /// Compares what two states have seen. Returns `None` if neither is later.
    pub(super) fn of(mine: &ReplicaMap<Stamp>, theirs: &ReplicaMap<Stamp>) -> Option<Later> {
        match (mine.covers(theirs), theirs.covers(mine)) {
            (true, false) => Some(Later::Mine),
            (false, true) => Some(Later::Theirs),
            _ => None,
        }
    }
}
