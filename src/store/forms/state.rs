//! The forms in which an entry holds the state of its key.

use super::based_count::BasedCount;
use super::brief_string::BriefString;
use super::counted::Counted;
use super::deleted::{Deleted, DeletedString};
use super::emptied::EmptiedMembers;
use super::entry::NEVER_EXPIRES;
use super::expiring_count::{ExpiringCount, ShortDeadline};
use super::form::Form;
use super::growing_string::GrowingString;
use super::merged_count::{MergedAny, MergedRising};
use super::own_count::OwnCount;
use super::packed_number::PackedNumber;
use super::rising_counter::RisingCounter;
use super::short_number::ShortNumber;
use super::small_count::SmallCount;
use super::stamped_string::StampedString;
use super::updated_string::UpdatedString;
use super::whole::Whole;
use headcount_base::{ShortStamp, Stamp};
use headcount_crdt::{
    Collections, Compact, Emptied, Key, Kind, LongList, Members, Value, for_collection_types,
};

/// Strings up to this length are copied when they change, so that they need no spare capacity.
const COPIED_MAX_BYTES: usize = 256;

/// The types whose collections an entry can hold without a whole [`Key`].
pub(crate) trait StoredType: Value {
    /// The collection in a state; `None` unless the state holds only a collection of this type.
    fn of(state: &State) -> Option<&Compact<Self>>;

    fn of_mut(state: &mut State) -> Option<&mut Compact<Self>>;

    fn state(members: Compact<Self>) -> State;
}

macro_rules! state {
    ($($(#[$only:meta])* $field:ident: $value:ty = $kind:ident, $name:literal;)*) => {
        /// The state of a key, in one of the forms. All but the last two are compact: they can hold
        /// only one generation.
        #[derive(Debug)]
        pub(crate) enum State {
            Rising { counter: RisingCounter, created: ShortStamp },
            OwnCount(Box<OwnCount>),
            Small { count: Box<SmallCount>, created: ShortStamp },
            MergedRising { count: Box<MergedRising>, created: ShortStamp },
            Merged { count: Box<MergedAny>, created: ShortStamp },
            /// `Rising` with the deadline of its entry. Only the entry converts between the two.
            ExpiringRising { count: Box<ExpiringCount<RisingCounter>>, deadline: ShortDeadline },
            /// The same for `Small`.
            ExpiringSmall { count: Box<ExpiringCount<SmallCount>>, deadline: ShortDeadline },
            /// The same for `MergedRising`.
            ExpiringMerged { count: Box<ExpiringCount<MergedRising>>, deadline: ShortDeadline },
            Based(Box<BasedCount>),
            Short { number: Box<ShortNumber>, created: ShortStamp },
            Packed(PackedNumber),
            /// A string of ordinary length that was set and never incremented.
            String(StampedString),
            /// Such a string that needs no suffix, and fits into 16 bytes only without its stamp.
            Brief { string: Box<BriefString>, created: ShortStamp },
            /// A string that is long or being appended to, with spare capacity.
            Growing(Box<GrowingString>),
            Updated(Box<UpdatedString>),
            Deleted(Deleted),
            DeletedString(DeletedString),
            $($(#[$only])* $kind(Compact<$value>),)*
            /// A list on a node without peers that is too long for one block.
            LongList(Box<LongList>),
            Emptied(Box<EmptiedMembers>),
            Counted(Box<Counted>),
            Whole(Box<Whole>),
        }

        /// Evaluates an expression with the [`Form`] that holds a state.
        macro_rules! with_form {
            ($state:expr, $form:ident => $result:expr) => {
                match $state {
                    State::Rising { counter: $form, .. } => $result,
                    State::OwnCount($form) => $result,
                    State::Small { count: $form, .. } => $result,
                    State::MergedRising { count: $form, .. } => $result,
                    State::Merged { count: $form, .. } => $result,
                    State::ExpiringRising { count: $form, .. } => $result,
                    State::ExpiringSmall { count: $form, .. } => $result,
                    State::ExpiringMerged { count: $form, .. } => $result,
                    State::Based($form) => $result,
                    State::Short { number: $form, .. } => $result,
                    State::Packed($form) => $result,
                    State::String($form) => $result,
                    State::Brief { string: $form, .. } => $result,
                    State::Growing($form) => $result,
                    State::Updated($form) => $result,
                    State::Deleted($form) => $result,
                    State::DeletedString($form) => $result,
                    $($(#[$only])* State::$kind($form) => $result,)*
                    State::LongList($form) => $result,
                    State::Emptied($form) => $result,
                    State::Counted($form) => $result,
                    State::Whole($form) => $result,
                }
            };
        }
        pub(super) use with_form;

        /// Evaluates an expression with `$type` as the value type of a kind of collection. The
        /// result is `None` for strings.
        macro_rules! with_data_type {
            ($of:expr, $type:ident => $result:expr) => {
                match $of {
                    headcount_crdt::Kind::String => None,
                    $($(#[$only])* headcount_crdt::Kind::$kind => {
                        type $type = $value;
                        Some($result)
                    })*
                }
            };
        }
        pub(crate) use with_data_type;

        impl State {
            pub(crate) fn members(&self) -> Option<&dyn Members> {
                match self {
                    $($(#[$only])* State::$kind(members) => Some(members),)*
                    State::LongList(list) => Some(&**list),
                    State::Emptied(emptied) => Some(&*emptied.0),
                    _ => None,
                }
            }

            pub(crate) fn members_mut(&mut self) -> Option<&mut dyn Members> {
                match self {
                    $($(#[$only])* State::$kind(members) => Some(members),)*
                    State::LongList(list) => Some(&mut **list),
                    State::Emptied(emptied) => Some(&mut *emptied.0),
                    _ => None,
                }
            }

            /// Encodes a collection that has only tombstones, at most `max` ([`Emptied::of`]).
            pub(super) fn to_emptied(&self, max: usize) -> Option<EmptiedMembers> {
                match self {
                    $($(#[$only])* State::$kind(Compact::Full(full)) => {
                        Some(EmptiedMembers(Box::new(Emptied::of(full, max)?)))
                    })*
                    _ => None,
                }
            }

            /// Moves the collection out of a state that holds nothing else. Returns any other state
            /// as the error.
            pub(crate) fn into_members(self) -> Result<Collections, State> {
                match self {
                    $($(#[$only])* State::$kind(members) => Ok(members.into()),)*
                    State::LongList(list) => Ok(Members::to_collections(&*list)),
                    other => Err(other),
                }
            }
        }

        $($(#[$only])* impl StoredType for $value {
            fn of(state: &State) -> Option<&Compact<Self>> {
                match state {
                    State::$kind(members) => Some(members),
                    _ => None,
                }
            }

            fn of_mut(state: &mut State) -> Option<&mut Compact<Self>> {
                match state {
                    State::$kind(members) => Some(members),
                    _ => None,
                }
            }

            fn state(members: Compact<Self>) -> State {
                State::$kind(members)
            }
        })*
    };
}
for_collection_types!(state);

impl State {
    /// A placeholder for a state that was moved out.
    pub(crate) const NOTHING: State = State::Deleted(Deleted::NOTHING);

    /// The compact form of a key that holds only members of one type.
    pub(crate) fn of_members(kind: Kind, mut collections: Collections) -> Option<State> {
        with_data_type!(kind, T => T::state(collections.take()?.into()))
    }

    /// An empty collection of a type; `None` for strings.
    pub(crate) fn empty(kind: Kind) -> Option<State> {
        with_data_type!(kind, T => T::state(Compact::default()))
    }

    /// The form of a string that was set.
    pub(crate) fn string(stamp: Stamp, string: &[u8]) -> State {
        if let Some(brief) = BriefString::of(string)
            && let Some(created) = ShortStamp::new(stamp)
        {
            return State::Brief { string: Box::new(brief), created };
        }
        match string.len() <= StampedString::MAX_LEN {
            true => State::String(StampedString::new(stamp, string, &[])),
            false => State::Growing(Box::new(GrowingString::new(stamp, string.to_vec()))),
        }
    }

    /// The form of a string that was edited in place, and will probably be edited again.
    pub(crate) fn edited(stamp: Stamp, string: Vec<u8>) -> State {
        match string.len() <= COPIED_MAX_BYTES {
            true => State::string(stamp, &string),
            false => State::Growing(Box::new(GrowingString::new(stamp, string))),
        }
    }

    /// Wraps a key without looking for a compact form, and without computing when it expires.
    pub(crate) fn whole(key: Key) -> State {
        State::Whole(Box::new(Whole::new(key, NEVER_EXPIRES)))
    }

    /// The stamp at which the counter or string was created, for forms that cannot tell it alone.
    pub(crate) fn created(&self) -> Stamp {
        match self {
            State::Rising { created, .. }
            | State::Small { created, .. }
            | State::MergedRising { created, .. }
            | State::Short { created, .. }
            | State::Brief { created, .. }
            | State::Merged { created, .. } => created.stamp(),
            State::ExpiringRising { count, deadline } => count.times(*deadline).created,
            State::ExpiringSmall { count, deadline } => count.times(*deadline).created,
            State::ExpiringMerged { count, deadline } => count.times(*deadline).created,
            _ => Stamp::NEVER,
        }
    }

    /// The bytes of a plain string, which has neither increments nor overlay cells.
    pub(crate) fn only_string(&self) -> Option<&[u8]> {
        match self {
            State::String(string) => Some(string.bytes()),
            State::Brief { string, .. } => Some(string.bytes()),
            State::Growing(string) => Some(string.bytes()),
            _ => None,
        }
    }

    /// The whole key, if the state holds one. It may lack this replica's latest increments.
    pub(crate) fn as_whole(&self) -> Option<&Whole> {
        match self {
            State::Counted(counted) => Some(&counted.whole),
            State::Whole(whole) => Some(whole),
            _ => None,
        }
    }

    pub(crate) fn as_whole_mut(&mut self) -> Option<&mut Whole> {
        match self {
            State::Counted(counted) => Some(&mut counted.whole),
            State::Whole(whole) => Some(whole),
            _ => None,
        }
    }

    /// A digest of the state's tombstones; see [`Form::tombstones`].
    pub(crate) fn tombstones(&self) -> u64 {
        with_form!(self, form => form.tombstones())
    }

    /// Whether a single replica wrote everything in the form. The entry records which one.
    pub(crate) fn has_one_writer(&self) -> bool {
        matches!(
            self,
            State::Rising { .. }
                | State::ExpiringRising { .. }
                | State::OwnCount(_)
                | State::Based(_)
                | State::Short { .. }
                | State::String(_)
                | State::Brief { .. }
                | State::Growing(_)
                | State::Deleted(_)
        )
    }
}
