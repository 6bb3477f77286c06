//! Feeds arbitrary bytes to the server as a DUMP payload, alone and with a valid header with a
//! valid checksum. Run it with `tests/fuzz/run payload`.

#![no_main]


use headcount_testkit::properties::payload as properties;
use libfuzzer_sys::fuzz_target;

fuzz_target!(|bytes: &[u8]| {
    properties::is_usable_or_refused(bytes);
    properties::is_usable_or_refused(&properties::forged(bytes));
});
