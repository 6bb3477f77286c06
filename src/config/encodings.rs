//! Limits up to which values have a compact encoding.

/// Redis's limits for compact encodings. Most affect only the reply of OBJECT ENCODING.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Encodings {
    /// Maximum length of a sparse HyperLogLog in bytes.
    pub hll_sparse_max_bytes: u64,
    pub set_max_intset_entries: u64,
    pub set_max_listpack_entries: u64,
    /// Maximum length of a member in bytes.
    pub set_max_listpack_value: u64,
    pub hash_max_listpack_entries: u64,
    /// Maximum length of a field or value in bytes.
    pub hash_max_listpack_value: u64,
    pub zset_max_listpack_entries: u64,
    /// Maximum length of a member in bytes.
    pub zset_max_listpack_value: u64,
    /// Maximum number of entries. Negative numbers stand for a maximum size, from -1 for 4 kB to -5
    /// for 64 kB.
    pub list_max_listpack_size: i64,
    /// Maximum size of the stream entries that approximate trimming removes together; 0 means any.
    pub stream_node_max_bytes: u64,
    /// Maximum number of stream entries that approximate trimming removes together; 0 means any.
    pub stream_node_max_entries: u64,
}

impl Default for Encodings {
    fn default() -> Encodings {
        Encodings {
            hll_sparse_max_bytes: 3_000,
            set_max_intset_entries: 512,
            set_max_listpack_entries: 128,
            set_max_listpack_value: 64,
            hash_max_listpack_entries: 512,
            hash_max_listpack_value: 64,
            zset_max_listpack_entries: 128,
            zset_max_listpack_value: 64,
            list_max_listpack_size: -2,
            stream_node_max_bytes: 4_096,
            stream_node_max_entries: 100,
        }
    }
}
