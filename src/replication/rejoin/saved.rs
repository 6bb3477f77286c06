//! Serde encodings for those parts of a `ReplicaState` whose types have
//! none.

use headcount_base::Stamp;
use headcount_base::codec::Malformed;
use headcount_crdt::Key;
use headcount_crdt::wire::{Decoder, Encoder};
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// Encodes the name of a key.
pub(crate) mod name {
    use headcount_base::Name;
    use serde::{Deserialize, Deserializer, Serializer};

    pub(crate) fn serialize<S: Serializer>(name: &Name, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(name)
    }

    pub(crate) fn deserialize<'d, D: Deserializer<'d>>(deserializer: D) -> Result<Name, D::Error> {
        Ok(Name::from_slice(<&[u8]>::deserialize(deserializer)?))
    }
}

/// The state of a key in its encoded form, which takes a tenth of the memory.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct EncodedKey(Box<[u8]>);

impl EncodedKey {
    pub(crate) fn of(key: &Key) -> EncodedKey {
        let mut encoder = Encoder::new(Stamp::NEVER);
        encoder.key(key);
        EncodedKey(encoder.finish().into())
    }

    /// Fails if the bytes are damaged, which cannot happen after deserializing, because that checks
    /// them.
    pub(crate) fn decode(&self) -> Result<Key, Malformed> {
        Decoder::new(&self.0)?.key()
    }
}

impl Serialize for EncodedKey {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(&self.0)
    }
}

impl<'d> Deserialize<'d> for EncodedKey {
    fn deserialize<D: Deserializer<'d>>(deserializer: D) -> Result<EncodedKey, D::Error> {
        let key = EncodedKey(<&[u8]>::deserialize(deserializer)?.into());
        key.decode().map_err(D::Error::custom)?;
        Ok(key)
    }
}

/// Encodes a shared value as the value itself.
pub(crate) mod shared {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};
    use std::sync::Arc;

    pub(crate) fn serialize<T, S>(value: &Arc<T>, serializer: S) -> Result<S::Ok, S::Error>
    where
        T: Serialize,
        S: Serializer,
    {
        T::serialize(value, serializer)
    }

    pub(crate) fn deserialize<'d, T, D>(deserializer: D) -> Result<Arc<T>, D::Error>
    where
        T: Deserialize<'d>,
        D: Deserializer<'d>,
    {
        T::deserialize(deserializer).map(Arc::new)
    }
}
