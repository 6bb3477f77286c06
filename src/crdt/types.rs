//! The list of data types.
//!
//! A key of every type but strings is a [`Collection`](super::Collection), whose members carry the
//! type's [`Value`](super::Value). A type's flag in files and in the peer protocol follows from its
//! position in the list.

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
