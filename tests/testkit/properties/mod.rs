//! What each parser must do with any input. Property tests and fuzz targets supply the inputs.

pub mod log_files;
pub mod payload;
pub mod peer_frame;
pub mod rdb_file;
pub mod records;
pub mod request;
