//! The collections of one generation of a key: at most one of each type.

use super::collection::Value;
use super::members::FullMembers;
use super::wire::Decoder;
use super::{Collection, CollectionDelta, Kind, Members, Tombstones, Write};
use crate::for_collection_types;
use headcount_base::codec::Malformed;
use headcount_base::{Replica, Stamp};

macro_rules! collections {
    ($($(#[$only:meta])* $field:ident: $value:ty = $kind:ident, $name:literal;)*) => {
        /// The collections of a generation, `None` for each type that it does not have.
        #[derive(Clone, Debug, Default, PartialEq, Eq)]
        pub struct Collections {
            $($(#[$only])* $field: Option<Box<Collection<$value>>>,)*
        }

        impl Collections {
            #[inline]
            pub(crate) fn is_empty(&self) -> bool {
                ![$($(#[$only])* self.$field.is_some(),)*].contains(&true)
            }

            pub fn each(&self) -> impl Iterator<Item = (Kind, &dyn FullMembers)> {
                fn any<V: Value>(of: &Option<Box<Collection<V>>>) -> Option<(Kind, &dyn FullMembers)> {
                    of.as_deref().map(|members| (V::KIND, members as &dyn FullMembers))
                }
                [$($(#[$only])* any(&self.$field),)*].into_iter().flatten()
            }

            pub(crate) fn each_mut(&mut self) -> impl Iterator<Item = &mut dyn FullMembers> {
                fn any<V: Value>(of: &mut Option<Box<Collection<V>>>) -> Option<&mut dyn FullMembers> {
                    of.as_deref_mut().map(|members| members as &mut dyn FullMembers)
                }
                [$($(#[$only])* any(&mut self.$field),)*].into_iter().flatten()
            }

            /// Merges each type. Returns false if a delta has a causal gap ([`Collection::merge`]).
            pub(super) fn merge(&mut self, other: &Collections, tombstones: Tombstones) -> bool {
                let all = [$($(#[$only])* merge(&mut self.$field, &other.$field, tombstones),)*];
                !all.contains(&false)
            }

            /// The delta of each collection for the batch log of `me` ([`Collection::take_delta`]).
            pub(super) fn take_delta(&mut self, me: Replica) -> Collections {
                Collections {
                    $($(#[$only])* $field: {
                        self.$field.as_mut().map(|members| Box::new(members.take_delta(me)))
                    },)*
                }
            }

            /// Applies [`Collection::part`] to each type that is also in `delta`.
            pub(super) fn part(&self, delta: &Collections) -> Collections {
                Collections { $($(#[$only])* $field: part(&self.$field, &delta.$field),)* }
            }

            pub(super) fn without(&self, is_left_out: &dyn Fn(&dyn Members) -> bool) -> Collections {
                Collections {
                    $($(#[$only])* $field: {
                        self.$field.as_ref().filter(|it| !is_left_out(&***it)).cloned()
                    },)*
                }
            }

            pub(super) fn without_context(&self) -> Collections {
                Collections { $($(#[$only])* $field: map(&self.$field, Collection::without_context),)* }
            }

            pub(super) fn only_tombstones(&self) -> Collections {
                let only = Collections {
                    $($(#[$only])* $field: map(&self.$field, Collection::only_tombstones),)*
                };
                only.without_blank()
            }

            pub(super) fn tombstones_to_send(&self) -> Collections {
                let only = Collections {
                    $($(#[$only])* $field: map(&self.$field, Collection::tombstones_to_send),)*
                };
                only.without_blank()
            }

            /// Whether `other` has increments of the replica `me` that `mine` lacks.
            pub(super) fn is_behind_on(
                mine: Option<&Collections>,
                me: Replica,
                other: &Collections,
            ) -> bool {
                let each = [$($(#[$only])* is_behind::<$value>(mine, me, other),)*];
                each.contains(&true)
            }

            /// Whether a writer other than `node` has added a live member of any collection.
            pub(super) fn has_other_writers(&self, node: u32) -> bool {
                let each = [$($(#[$only])* {
                    self.$field.as_ref().is_some_and(|it| it.has_other_writers(node))
                },)*];
                each.contains(&true)
            }

            /// Whether the external writer `node` has written a live member of any collection.
            pub(super) fn has_external_writes(&self, node: u32) -> bool {
                let each = [$($(#[$only])* {
                    const { Kind::$kind.rules() }.takes_external_writes
                        && self.$field.as_ref().is_some_and(|it| it.has_external_writes(node))
                },)*];
                each.contains(&true)
            }

            /// Removes from each collection what the external writer of `write` has written.
            pub(super) fn reset_external(&mut self, write: &Write, me: Replica) {
                $($(#[$only])* if const { Kind::$kind.rules() }.takes_external_writes {
                    self.$field.iter_mut().for_each(|it| it.reset_external(write, me));
                })*
            }

            /// Drops the collections that hold nothing, not even tombstones.
            pub(super) fn drop_blank(&mut self) {
                $($(#[$only])* self.$field.take_if(|members| members.is_blank());)*
            }

            /// Reads the collections of the types for which `has` returns true.
            pub(super) fn decode(
                from: &mut Decoder<'_>,
                has: impl Fn(Kind) -> bool,
            ) -> Result<Collections, Malformed> {
                let mut collections = Collections::default();
                $($(#[$only])* if has(Kind::$kind) {
                    collections.$field = Some(Box::new(CollectionDelta::decode(from)?.into_collection()));
                })*
                Ok(collections)
            }
        }

        $($(#[$only])* impl InCollections for $value {
            const KIND: Kind = Kind::$kind;

            fn among(collections: &Collections) -> &Option<Box<Collection<Self>>> {
                &collections.$field
            }

            fn among_mut(collections: &mut Collections) -> &mut Option<Box<Collection<Self>>> {
                &mut collections.$field
            }

            fn delta_in<'d, 'a>(delta: &'d MembersDelta<'a>) -> Option<&'d CollectionDelta<'a, Self>> {
                match delta {
                    MembersDelta::$kind(delta) => Some(delta),
                    _ => None,
                }
            }
        })*

        /// A decoded delta or state of a collection of any type.
        #[derive(Clone, Debug)]
        pub enum MembersDelta<'a> {
            $($(#[$only])* $kind(CollectionDelta<'a, $value>),)*
        }

        impl<'a> MembersDelta<'a> {
            /// A delta of a type that has nothing yet; `None` for strings.
            #[inline]
            pub(super) fn empty(kind: Kind) -> Option<Self> {
                match kind {
                    Kind::String => None,
                    $($(#[$only])* Kind::$kind => Some(Self::$kind(CollectionDelta::default())),)*
                }
            }

            /// Fills an empty delta.
            pub(super) fn read(&mut self, from: &mut Decoder<'a>) -> Result<(), Malformed> {
                match self {
                    $($(#[$only])* Self::$kind(delta) => delta.read(from),)*
                }
            }

            pub fn kind(&self) -> Kind {
                match self {
                    $($(#[$only])* Self::$kind(_) => Kind::$kind,)*
                }
            }

            /// Visits the names of the delta's members, live or removed.
            pub fn for_each_name<'d>(&'d self, visit: &mut dyn FnMut(&'d [u8])) {
                match self {
                    $($(#[$only])* Self::$kind(delta) => delta.names().for_each(visit),)*
                }
            }

            /// Whether any member of the delta has expired at `now_ms`.
            pub fn has_expired(&self, now_ms: u64) -> bool {
                match self {
                    $($(#[$only])* Self::$kind(delta) => delta.has_expired(now_ms),)*
                }
            }

            pub(super) fn has_counts_of(&self, writer: Replica) -> bool {
                match self {
                    $($(#[$only])* Self::$kind(delta) => delta.has_counts_of(writer),)*
                }
            }

            /// The stamp at which the key last became this type.
            #[inline]
            pub fn created(&self) -> Stamp {
                match self {
                    $($(#[$only])* Self::$kind(delta) => delta.created,)*
                }
            }

            pub(super) fn max_stamp(&self) -> Stamp {
                match self {
                    $($(#[$only])* Self::$kind(delta) => delta.max_stamp(),)*
                }
            }

            pub(super) fn into_collections(self) -> Collections {
                match self {
                    $($(#[$only])* Self::$kind(delta) => Box::new(delta.into_collection()).into(),)*
                }
            }
        }
    };
}
for_collection_types!(collections);

fn map<V: Value>(
    of: &Option<Box<Collection<V>>>,
    change: impl FnOnce(&Collection<V>) -> Collection<V>,
) -> Option<Box<Collection<V>>> {
    of.as_deref().map(|members| Box::new(change(members)))
}

fn part<V: Value>(
    of: &Option<Box<Collection<V>>>,
    delta: &Option<Box<Collection<V>>>,
) -> Option<Box<Collection<V>>> {
    Some(Box::new(of.as_ref()?.part(delta.as_ref()?)))
}

fn merge<V: Value>(
    mine: &mut Option<Box<Collection<V>>>,
    theirs: &Option<Box<Collection<V>>>,
    tombstones: Tombstones,
) -> bool {
    theirs.as_ref().is_none_or(|theirs| mine.get_or_insert_default().merge(theirs, tombstones))
}

fn is_behind<V: Value>(mine: Option<&Collections>, me: Replica, other: &Collections) -> bool {
    let nothing = Collection::default();
    let mine = mine.and_then(Collections::get::<V>).unwrap_or(&nothing);
    V::COUNTS && other.get::<V>().is_some_and(|theirs| mine.is_behind_on(me, theirs))
}

impl Collections {
    /// The only collection, or `None` if there are none or several.
    pub fn only(&self) -> Option<&dyn Members> {
        let mut each = self.each();
        each.next().filter(|_| each.next().is_none()).map(|(_, members)| members as _)
    }

    /// Removes and returns the collection whose values are of type `V`.
    #[must_use]
    pub fn take<V: Value>(&mut self) -> Option<Box<Collection<V>>> {
        V::among_mut(self).take()
    }

    /// The collection whose values are of type `V`.
    pub(crate) fn get<V: Value>(&self) -> Option<&Collection<V>> {
        V::among(self).as_deref()
    }

    pub(super) fn get_mut<V: Value>(&mut self) -> Option<&mut Collection<V>> {
        V::among_mut(self).as_deref_mut()
    }

    fn without_blank(mut self) -> Collections {
        self.drop_blank();
        self
    }
}

impl<V: Value> From<Box<Collection<V>>> for Collections {
    fn from(members: Box<Collection<V>>) -> Collections {
        let mut collections = Collections::default();
        *V::among_mut(&mut collections) = Some(members);
        collections
    }
}

/// Finds the collection of one type in [`Collections`].
pub trait InCollections: Sized {
    /// The type of the keys whose members carry such values.
    const KIND: Kind;

    fn among(collections: &Collections) -> &Option<Box<Collection<Self>>>
    where
        Self: Value;

    fn among_mut(collections: &mut Collections) -> &mut Option<Box<Collection<Self>>>
    where
        Self: Value;

    /// The delta, if it is of this type.
    fn delta_in<'d, 'a>(delta: &'d MembersDelta<'a>) -> Option<&'d CollectionDelta<'a, Self>>;
}
