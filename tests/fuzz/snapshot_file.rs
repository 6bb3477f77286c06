//! Any bytes as a snapshot, and any blocks with right checksums:
//! `tests/fuzz/run snapshot_file`.

#![no_main]


use headcount_testkit::properties::log_files as properties;
use libfuzzer_sys::fuzz_target;

fuzz_target!(|input: (Vec<u8>, Vec<(u8, u8, u32, Vec<u8>)>)| {
    let (bytes, blocks) = input;
    properties::snapshot_is_read_or_refused(&bytes);
    properties::snapshot_is_read_or_refused(&properties::forged_snapshot(&blocks));
});
