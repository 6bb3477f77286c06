//! Any records of the log, and any states of a snapshot: `tests/fuzz/run record`.

#![no_main]


use headcount_testkit::properties::records as properties;
use libfuzzer_sys::fuzz_target;

fuzz_target!(|input: (Vec<(u8, Vec<u8>)>, Vec<u8>, u32)| {
    let (records, states, count) = input;
    properties::are_taken_or_refused(&records);
    properties::states_are_taken_or_refused(&states, count);
});
