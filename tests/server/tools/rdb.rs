//! Redis's RDB files: reading every encoding, and importing the data.

use headcount_testkit::properties::rdb_file as properties;

mod any_bytes;
mod damage;
mod dump_file;
mod encodings;
mod fixtures;
mod imports;
mod logs;
mod migrate;
mod newer;
mod originals;
