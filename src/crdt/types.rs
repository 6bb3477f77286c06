//! The list of data types.
//!
//! A key of every type but strings is a [`Collection`](super::Collection), whose members carry the
//! type's [`Value`](super::Value). A type's flag in files and in the peer protocol follows from its
//! position in the list.

use crate::Structure;

/// Passes the list of collection types to a macro. Each line has the name of the type's field in
/// [`Collections`](super::Collections), the value of a member, the variant of [`Kind`], and the
/// name that TYPE replies.
///
/// Files and peers identify a type by its position in the list, so a new type comes last.
#[macro_export]
macro_rules! for_collection_types {
    ($then:ident) => {
        $then! {
            set: () = Set, "set";
            hash: $crate::Field = Hash, "hash";
            sorted: $crate::Score = SortedSet, "zset";
            list: $crate::ListElement = List, "list";
            stream: $crate::StreamPart = Stream, "stream";
            limit: $crate::HeldAmounts = Limit, "limit";
            #[cfg(feature = "trial")]
            highest: $crate::Highest = Highest, "highest";
        }
    };
}

/// How the rest of the server treats the keys of a type. The rules follow from the type's
/// [`Structure`], so that no other code has to test for the type.
#[derive(Clone, Copy, Debug)]
pub struct TypeRules {
    /// Whether a key may be evicted when `maxmemory` is reached.
    pub is_evictable: bool,
    /// Whether EXPIRE and PERSIST apply to a key.
    pub takes_deadline: bool,
    /// Whether the expiry of members causes keyspace events. If not, a key that loses its last
    /// member causes `expired` instead of `del`.
    pub announces_expired_members: bool,
    /// Whether nodes agree on when a key became this type, so that fingerprints include that stamp.
    pub(crate) has_creation_stamp: bool,
    /// Whether an external writer can have written a part of a key.
    pub(crate) takes_external_writes: bool,
}

impl TypeRules {
    /// The rules of the types that Redis has.
    const USUAL: TypeRules = TypeRules {
        is_evictable: true,
        takes_deadline: true,
        announces_expired_members: true,
        has_creation_stamp: true,
        takes_external_writes: true,
    };

    const OF_RESERVATIONS: TypeRules = TypeRules {
        // A limit that lost its reservations would let too many requests pass.
        is_evictable: false,
        // Each reservation expires by itself, and the key with the last of them.
        takes_deadline: false,
        // Users do not see the holders as members.
        announces_expired_members: false,
        // Each node drops a limit, with its stamp, as soon as all of it has expired there.
        has_creation_stamp: false,
        // Redis has no limits.
        takes_external_writes: false,
    };

    const fn of(structure: Structure) -> TypeRules {
        match structure {
            Structure::Reservations => TypeRules::OF_RESERVATIONS,
            Structure::Map | Structure::Sequence | Structure::Stream => TypeRules::USUAL,
        }
    }
}

macro_rules! kind {
    ($($(#[$only:meta])* $field:ident: $value:ty = $kind:ident, $name:literal;)*) => {
        /// The type of a key, as users see it.
        #[derive(
            Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash,
            serde::Serialize, serde::Deserialize,
        )]
        pub enum Kind {
            String,
            $($(#[$only])* $kind,)*
        }

        impl Kind {
            pub const ALL: &[Kind] = &[Kind::String, $($(#[$only])* Kind::$kind,)*];

            /// The name that TYPE replies.
            pub fn name(self) -> &'static str {
                match self {
                    Kind::String => "string",
                    $($(#[$only])* Kind::$kind => $name,)*
                }
            }

            /// How the rest of the server treats the keys of this type.
            pub const fn rules(self) -> TypeRules {
                match self {
                    Kind::String => TypeRules::USUAL,
                    $($(#[$only])* Kind::$kind => const {
                        TypeRules::of(<$value as $crate::Value>::STRUCTURE)
                    },)*
                }
            }
        }
    };
}
for_collection_types!(kind);

impl Kind {
    /// Finds a type by its name, ignoring case.
    pub fn named(name: &[u8]) -> Option<Kind> {
        Kind::ALL.iter().copied().find(|kind| kind.name().as_bytes().eq_ignore_ascii_case(name))
    }
}
