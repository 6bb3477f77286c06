//! Any bytes, in any pieces, through the request parser: `tests/fuzz/run request`.

#![no_main]


use headcount_testkit::properties::request as properties;
use libfuzzer_sys::fuzz_target;

fuzz_target!(|input: (Vec<u8>, Vec<u8>)| {
    let (bytes, piece_lens) = input;
    properties::pieces_make_no_difference(&bytes, &piece_lens);
});
