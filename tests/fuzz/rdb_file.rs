//! Any bytes as an RDB file, and any entries with a right header: `tests/fuzz/run rdb_file`.

#![no_main]


use headcount_testkit::properties::rdb_file as properties;
use libfuzzer_sys::fuzz_target;

fuzz_target!(|input: (Vec<u8>, Vec<(u8, Vec<u8>)>)| {
    let (bytes, entries) = input;
    properties::is_read_or_refused(&bytes);
    properties::is_read_or_refused(&properties::forged(17, &entries));
    properties::is_read_or_refused(&properties::forged(82, &entries));
});
