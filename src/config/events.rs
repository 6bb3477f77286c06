//! Keyspace notifications: the event classes selected by `notify-keyspace-events`.

/// Set of event classes, and of the kinds of channels on which the events are published.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct EventClasses(pub u32);

impl EventClasses {
    pub(crate) const NONE: EventClasses = EventClasses(0);
    /// Events are published on `__keyspace@<db>__:<key>`.
    pub const KEYSPACE: EventClasses = EventClasses(1);
    /// Events are published on `__keyevent@<db>__:<event>`.
    pub const KEYEVENT: EventClasses = EventClasses(1 << 1);
    pub const GENERIC: EventClasses = EventClasses(1 << 2);
    pub const STRING: EventClasses = EventClasses(1 << 3);
    pub const LIST: EventClasses = EventClasses(1 << 4);
    pub const SET: EventClasses = EventClasses(1 << 5);
    pub const HASH: EventClasses = EventClasses(1 << 6);
    pub const SORTED_SET: EventClasses = EventClasses(1 << 7);
    pub const EXPIRED: EventClasses = EventClasses(1 << 8);
    pub const EVICTED: EventClasses = EventClasses(1 << 9);
    pub const STREAM: EventClasses = EventClasses(1 << 10);
    pub const MODULE: EventClasses = EventClasses(1 << 11);
    /// A key was created.
    pub const NEW: EventClasses = EventClasses(1 << 12);
    /// A key that does not exist was accessed.
    pub const KEY_MISS: EventClasses = EventClasses(1 << 13);

    /// Classes and channels of Redis 8 that are accepted, but have no events: arrays, overwritten
    /// keys, changed types, and the four channels for the fields of hashes.
    const ARRAY: EventClasses = EventClasses(1 << 14);
    const OVERWRITTEN: EventClasses = EventClasses(1 << 15);
    const TYPE_CHANGED: EventClasses = EventClasses(1 << 16);
    const SUBKEYSPACE: EventClasses = EventClasses(1 << 17);
    const SUBKEYEVENT: EventClasses = EventClasses(1 << 18);
    const SUBKEYSPACE_ITEM: EventClasses = EventClasses(1 << 19);
    const SUBKEYSPACE_EVENT: EventClasses = EventClasses(1 << 20);

    /// The classes that the letter `A` stands for.
    const ALL: EventClasses = EventClasses(0b11_1111_1111 << 2);

    pub const fn has(self, other: EventClasses) -> bool {
        self.0 & other.0 == other.0
    }

    /// Parses the directive's letters. Returns `None` if one of them is unknown.
    pub(crate) fn parse(letters: &[u8]) -> Option<EventClasses> {
        letters.iter().try_fold(EventClasses::NONE, |all, letter| {
            let class = match letter {
                b'A' => EventClasses::ALL,
                _ => LETTERS.iter().find(|(known, _)| *known as u8 == *letter)?.1,
            };
            Some(EventClasses(all.0 | class.0))
        })
    }

    /// Returns the letters of events that Redis would publish, and Headcount does not.
    pub(super) fn unpublished(self) -> String {
        let letters =
            LETTERS.iter().filter(|(letter, class)| "ocSTIV".contains(*letter) && self.has(*class));
        letters.map(|(letter, _)| *letter).collect()
    }

    /// Returns the letters in Redis's format, in which `A` also hides `a`, `n`, `o` and `c`.
    pub(crate) fn letters(self) -> String {
        let is_all = self.has(EventClasses::ALL);
        let is_hidden = |letter: char, class: EventClasses| {
            is_all && (EventClasses::ALL.has(class) || "anoc".contains(letter))
        };
        let shown = LETTERS
            .iter()
            .filter(|(letter, class)| self.has(*class) && !is_hidden(*letter, *class));
        let all = is_all.then_some('A').into_iter();
        all.chain(shown.map(|(letter, _)| *letter)).collect()
    }
}

const LETTERS: [(char, EventClasses); 21] = [
    ('g', EventClasses::GENERIC),
    ('$', EventClasses::STRING),
    ('l', EventClasses::LIST),
    ('s', EventClasses::SET),
    ('h', EventClasses::HASH),
    ('z', EventClasses::SORTED_SET),
    ('x', EventClasses::EXPIRED),
    ('e', EventClasses::EVICTED),
    ('t', EventClasses::STREAM),
    ('d', EventClasses::MODULE),
    ('a', EventClasses::ARRAY),
    ('n', EventClasses::NEW),
    ('o', EventClasses::OVERWRITTEN),
    ('c', EventClasses::TYPE_CHANGED),
    ('K', EventClasses::KEYSPACE),
    ('E', EventClasses::KEYEVENT),
    ('m', EventClasses::KEY_MISS),
    ('S', EventClasses::SUBKEYSPACE),
    ('T', EventClasses::SUBKEYEVENT),
    ('I', EventClasses::SUBKEYSPACE_ITEM),
    ('V', EventClasses::SUBKEYSPACE_EVENT),
];

#[cfg(test)]
mod tests {
    use super::*;

    // The expected letters are those of redis-server 7.0.15, and of 8.8 for letters that are new.
    #[test]
    fn letters_are_shown_in_the_order_of_redis() {
        let shown = [
            ("", ""),
            ("KEA", "AKE"),
            ("AKEnm", "AKEm"),
            ("KEAAn$mdt", "AKEm"),
            ("Kgx", "gxK"),
            ("n$KE", "$nKE"),
            ("g$lshzxetdK", "AK"),
            ("mE", "Em"),
            ("VITSEKcoamnd", "danocKEmSTIV"),
            ("AKEnmoc", "AKEm"),
            ("g$lshzxetdaK", "AK"),
        ];
        for (letters, expected) in shown {
            let classes = EventClasses::parse(letters.as_bytes()).expect("known letters");
            assert_eq!(classes.letters(), expected, "{letters}");
        }
        assert_eq!(EventClasses::parse(b"gKq"), None);
        assert_eq!(EventClasses::parse("gé".as_bytes()), None);
    }
}
